import Environment
import Primitives

/// Persists a shard's leaf hashes across restarts and crashes.
///
///     hashes-NUMBER   the leaves that were valid when it was written
///     manifest        NUMBER, and which of these leaves have changed since
///
/// The manifest records changed leaves in the same edit that makes SSTables live, so the remaining leaves are valid
/// whenever the process exits. A missing or corrupt file only costs rereading the tables.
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
    /// Saves the leaf hashes of all shards immediately.
    package func saveHashes() async throws(StorageError) {
        try await onEachShard("save hashes") { (shard) throws(StorageError) in
            await shard.maintenance.hashSaver.saveHashes()
        }
    }

    /// Limits the row bytes hashed per second; 0 for no limit.
    package func setHashThroughput(_ bytesPerSecond: Int) {
        rates.setHashRate(bytesPerSecond)
    }

    /// Sets which tombstones compactions keep regardless of age. If nil, only `gc_grace_seconds` applies.
    package func setPurgeRule(_ rule: PurgeRule?) async throws(StorageError) {
        try await onEachShard("change what is purged") { (shard) throws(StorageError) in
            shard.maintenance.compactor.purgeRule = rule
        }
    }

    /// Keeps compactions from expiring cells by a wrong clock. The function returns nil while the clock is correct.
    package func setAgreedSeconds(_ seconds: @escaping @Sendable () -> Int64?) async throws(StorageError) {
        try await onEachShard("set the clock of compactions") { (shard) throws(StorageError) in
            shard.maintenance.compactor.agreedSeconds = seconds
        }
    }
}
