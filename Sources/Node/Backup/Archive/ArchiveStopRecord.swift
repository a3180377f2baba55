import Cluster
import Environment
import Logging
import Primitives

/// Proves that a node has acknowledged no write since its logs ended, so that a clean restart leaves no gap.
///
///     payload := (archive ID (16) · end of its log i64)*
struct ArchiveStopRecord: Sendable {
    private let record: DurableRecord
    private let disk: any Disk
    private let directory: String

    init(disk: any Disk, directory: String) {
        self.record = DurableRecord(disk: disk, directory: directory, name: "archive", magic: 0x4D4C_4153)
        self.disk = disk
        self.directory = directory
    }

    func store(_ ends: [UUID: Int64], log: Logger) async {
        if ends.isEmpty { return }
        var writer: ByteWriter = ByteWriter()
        for (id, end) in ends.sorted(by: { $0.key.description < $1.key.description }) {
            writer.write(id.bytes)
            writer.write(end)
        }
        do { try await record.store(writer.array()) } catch { warn(error, log) }
    }

    /// Reads the record and removes it durably: after a later crash it would hide lost writes.
    func consume(log: Logger) async throws -> [UUID: Int64] {
        var ends: [UUID: Int64] = [:]
        do {
            guard let payload = try await record.load() else { return [:] }
            ends = try ArchiveStopRecord.decode(payload)
        } catch { warn(error, log) }
        try await record.remove()
        try await disk.syncDirectory(directory)
        return ends
    }

    private static func decode(_ payload: [UInt8]) throws(DecodingError) -> [UUID: Int64] {
        var ends: [UUID: Int64] = [:]
        var reader: ByteReader = ByteReader(payload.span.bytes)
        while !reader.isAtEnd {
            let id: UUID = UUID(high: try reader.readUInt64(), low: try reader.readUInt64())
            ends[id] = max(0, try reader.readInt64())
        }
        return ends
    }

    private func warn(_ error: any Error, _ log: Logger) {
        log.warning("This node's archive has a gap for its restart", metadata: ["reason": "\(error)"])
    }
}
