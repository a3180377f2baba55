import Cluster
import DataModel
import Environment
import Primitives
import SimulatedHost

@testable import AntiEntropy
@testable import CommitLog
@testable import Coordination
@testable import CoordinationTests
@testable import Storage

extension StreamWorld {
    static func token(_ key: String) -> Token {
        let bytes = Array(key.utf8)
        return Token(ofKey: bytes.span.bytes)
    }

    /// Returns partitions with values that LZ4 cannot compress.
    func partitions(_ keys: Range<Int>, rows: Range<Int> = 0..<1, byteCount: Int = 70, at timestamp: Int64 = 10)
        -> [RepairChange]
    {
        keys.map { key in
            let kinds: [RepairChange.Kind] = rows.map { row in
                .row(
                    "r\(10_000 + row)",
                    value: String(decoding: generator.bytes(byteCount).map { $0 & 0x7F }, as: UTF8.self))
            }
            return RepairChange(key: "key\(key)", kinds: kinds, timestamp: timestamp, nowSeconds: 1)
        }
    }

    /// Pulls the table to the last node from all others, and returns the bytes on the wire.
    @discardableResult
    func pullToLast() async throws -> Int {
        wireByteCount = 0
        try await nodes.last?.receiver.pull(pull([.wholeRing], sources: Array(nodes.indices.dropLast()))) { _, _ in }
        return wireByteCount
    }

    func leaveFree(_ byteCount: Int, on index: Int) {
        machines[index].disk.faults.capacityByteCount = machines[index].disk.usedByteCount + byteCount
    }
}

extension StreamNode {
    /// Writes SSTables that are not compacted.
    func store(_ changes: [RepairChange]) async throws {
        try await engine.setAutoCompactionEnabled(false, tables: [StreamWorld.table])
        let mutations = changes.map { (token: StreamWorld.token($0.key), bytes: $0.encoded(table: StreamWorld.table)) }
        _ = try await onShards { shard, table in
            for (token, bytes) in mutations where shard.tokens.contains(token) {
                // The commit log pushes back until it has written its buffers.
                while (try? shard.apply(bytes.span.bytes, to: table)) == nil {
                    try await shard.host.time.sleep(for: .milliseconds(50))
                }
            }
        }
        try await engine.flush()
    }

    func onShards<Value: Sendable>(_ body: @escaping @Sendable (ShardStore, TableStore) async throws -> Value)
        async throws -> [Value]
    {
        var values: [Value] = []
        for shard in engine.shards {
            let work = LoopWork<Value, any Error>("test", on: shard.loop, of: host) {
                guard let table = shard.table(StreamWorld.table) else { throw StorageError.closed }
                return try await body(shard, table)
            }
            values.append(try await work.value())
        }
        return values
    }

    /// Hashes the table as a repair does, which caches the leaves.
    @discardableResult
    func repairHash(purgeSeconds: Int64 = .min) async throws -> LeafHash {
        let frame = HashFrame(nowSeconds: host.time.wallSeconds, purgeSeconds: purgeSeconds)
        let hashes = try await onShards { shard, table in
            let tokens = shard.tokens.clamped(to: Token(ordinal: 1)...Token.maximum)
            return try await table.hash(LeafGrid(tokens: tokens, depth: 5).leaves(), frame, .fresh, deadline: .max)
                .hashes
        }
        return hashes.joined().reduce(into: LeafHash.empty) { $0.add($1) }
    }

    func storedByteCount() async throws -> Int {
        let capture = try await engine.capture(table: StreamWorld.table, ranges: .all, entireSSTableByteCount: 0)
        return capture?.files.reduce(0) { $0 + $1.byteCount } ?? 0
    }

    var receivedRowCount: Int { receiver.progress().reduce(0) { $0 + $1.rowCount } }

    func refuseComparisons() {
        for verb in [Verb.streamSize, .streamLeaves, .streamHashes] {
            handlers[verb] = { _ in throw Refusal(code: TransportFailure.noHandler, reason: "") }
        }
    }
}
