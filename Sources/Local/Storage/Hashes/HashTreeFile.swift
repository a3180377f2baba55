import DataModel
import Environment
import Primitives

/// Keeps what a shard knows of its leaves over a restart and a crash.
///
///     hashes-NUMBER   the leaves that were known when it was written
///     manifest        NUMBER, and which of these leaves have changed since
///
/// The manifest says what has changed in the same step in which files become live, so that what is left is right whenever
/// the process ends. Whatever is wrong with the file costs reading the tables once more, and nothing else.
///
///     body := (table (16) · leaves)*
struct HashTreeFile {
    static let prefix = "hashes-"
    static let magic: UInt32 = 0x4D52_4854  // MRHT

    struct Entry: Equatable {
        var table: UUID
        var tree: HashTree
    }

    static func name(_ number: UInt64) -> String { prefix + String(number) }

    static func decode(_ body: [UInt8]) throws(DecodingError) -> [Entry] {
        var reader = ByteReader(body.span.bytes)
        var entries: [Entry] = []
        while !reader.isAtEnd {
            let high: UInt64 = try reader.readUInt64()
            let table = UUID(high: high, low: try reader.readUInt64())
            entries.append(Entry(table: table, tree: try HashTree(from: &reader)))
        }
        return entries
    }
}

extension StorageEngine {
    /// Keeps what the shards know of their leaves for the next process, at once.
    package func saveHashes() async throws(StorageError) {
        try await onEachShard("save hashes") { (shard) throws(StorageError) in
            await shard.maintenance.hashSaver.saveHashes()
        }
    }

    /// Limits how many bytes of rows a second are hashed; 0 for no limit.
    package func setHashThroughput(_ bytesPerSecond: Int) {
        shards.first?.hashThrottle.bytesPerSecond = bytesPerSecond
    }

    /// Says which tombstones compactions keep, however old they are; nil for the grace alone.
    package func setPurgeRule(_ rule: PurgeRule?) async throws(StorageError) {
        try await onEachShard("change what is purged") { (shard) throws(StorageError) in
            shard.maintenance.compactor.purgeRule = rule
        }
    }

    /// Keeps compactions from expiring values by a wrong clock. The function returns nil while the clock is right.
    package func setAgreedSeconds(_ seconds: @escaping @Sendable () -> Int64?) async throws(StorageError) {
        try await onEachShard("set the clock of compactions") { (shard) throws(StorageError) in
            shard.maintenance.compactor.agreedSeconds = seconds
        }
    }
}
