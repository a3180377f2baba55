import AdminProtocol
import Cluster
import DataModel
import Environment
import Primitives
import Storage

/// Stores which tokens of each backed-up node a staging table has, so that a restarted node does not load them twice.
struct RestoreProgress {
    private static let magic: UInt32 = 0x4D52_5350

    private let folder: String
    private let disk: any Disk

    init(in dataDirectory: String, on disk: any Disk) {
        self.folder = dataDirectory + "/restore-progress"
        self.disk = disk
    }

    /// The rows must be durable already.
    func save(_ loaded: [NodeID: TokenRanges], of table: UUID) async throws {
        let copies: [JSONValue] = loaded.sorted { $0.key < $1.key }.map {
            .record(["nodes": .nodes([$0.key]), "tokens": .tokens($0.value)])
        }
        try await disk.createDurableDirectory(folder)
        try await file(of: table).write(Array(JSONValue.array(copies).compactText.utf8))
    }

    func load(_ table: UUID) async throws -> [NodeID: TokenRanges] {
        guard let bytes = try await file(of: table).read() else { return [:] }
        var loaded: [NodeID: TokenRanges] = [:]
        for copy in try JSONValue(parsing: String(decoding: bytes, as: UTF8.self)).elements {
            let record: JSONRecord = try JSONRecord(copy)
            for node in try record.nodes("nodes") { loaded[node] = try record.tokens("tokens") }
        }
        return loaded
    }

    func removeAll(except tables: [UUID]) async throws {
        guard try await disk.kind(of: folder) != nil else { return }
        let kept: Set<String> = Set(tables.map(\.description))
        let names: [String] = try await disk.list(folder).filter { !kept.contains($0) }
        for name in names { try await disk.remove("\(folder)/\(name)") }
        if !names.isEmpty { try await disk.syncDirectory(folder) }
    }

    private func file(of table: UUID) -> ManifestFile {
        ManifestFile(path: "\(folder)/\(table)", magic: Self.magic, disk: disk)
    }
}
