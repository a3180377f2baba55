import Environment
import Primitives

/// Which cluster a data directory belongs to, and when a node last opened it (docs/formats/manifest.md).
///
/// The file is written only after every shard has a manifest. Once it exists, a shard without one has lost its data.
struct DataOrigin: Equatable, Sendable {
    var cluster: UUID
    /// The commit log has no write from before this time.
    var openedSeconds: Int64
    /// No table here was created in a later schema epoch.
    var schemaEpoch: UInt64
    /// The layout number and each shard's next generation at that startup. A manifest with a smaller generation comes
    /// from an older copy of the shard's directory.
    var layout: UInt32
    var nextGenerations: [UInt64]

    /// Whether a manifest is older than the one that its shard had at the last startup.
    func supersedes(_ manifest: ShardManifest, in layout: ShardLayout) -> Bool {
        layout.number == self.layout && nextGenerations.indices.contains(manifest.shard)
            && manifest.nextGeneration < nextGenerations[manifest.shard]
    }

    private static let magic: UInt32 = 0x4D52_4F52  // MROR

    private static func file(in directory: String, _ disk: any Disk) -> ManifestFile {
        ManifestFile(path: directory + "/origin", magic: magic, disk: disk)
    }

    /// Returns nil if the file is missing or corrupt, in which case nothing is inferred from it.
    static func read(in directory: String, _ disk: any Disk) async throws(StorageError) -> DataOrigin? {
        let bytes: [UInt8]?
        do throws(StorageError) {
            bytes = try await file(in: directory, disk).read()
        } catch {
            guard case .damaged = error else { throw error }
            return nil
        }
        return bytes.flatMap { try? DataOrigin(decoding: $0) }
    }

    func write(in directory: String, _ disk: any Disk) async throws(StorageError) {
        var writer = ByteWriter(capacity: 32)
        writer.write(cluster.high)
        writer.write(cluster.low)
        writer.write(openedSeconds)
        writer.write(schemaEpoch)
        writer.write(layout)
        for generation in nextGenerations { writer.write(generation) }
        try await DataOrigin.file(in: directory, disk).write(writer.array())
    }
}

extension DataOrigin {
    private init(decoding bytes: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(bytes.span.bytes)
        let high: UInt64 = try reader.readUInt64()
        self.cluster = UUID(high: high, low: try reader.readUInt64())
        self.openedSeconds = try reader.readInt64()
        self.schemaEpoch = try reader.readUInt64()
        self.layout = try reader.readUInt32()
        self.nextGenerations = []
        while !reader.isAtEnd { nextGenerations.append(try reader.readUInt64()) }
    }
}
