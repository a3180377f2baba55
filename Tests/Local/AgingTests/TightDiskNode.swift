import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Storage

/// An engine with one table of large rows, and the keys that it must hold.
final class TightDiskNode: @unchecked Sendable {
    static let rowByteCount = 16 << 10

    let (host, disk): (Host, SimulatedDisk)
    let definition: TableDefinition
    var engine: StorageEngine
    var random = SeededGenerator(seed: 1)
    /// The rows that were acknowledged and not deleted.
    var keys: Set<Int> = []
    private let pool: [UInt8]
    var timestamp: Int64 = 0

    init(_ host: Host, _ disk: SimulatedDisk, _ definition: TableDefinition) async throws {
        (self.host, self.disk, self.definition) = (host, disk, definition)
        engine = try await Self.open(host, definition)
        pool = random.bytes(4 << 20)
    }

    static func open(_ host: Host, _ definition: TableDefinition) async throws -> StorageEngine {
        var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
        (options.segmentByteCount, options.logSpaceByteCount) = (256 << 10, 1 << 20)
        (options.memtableByteCount, options.compactionByteCountPerSecond) = (8 << 20, 8 << 20)
        return try await StorageEngine.open(options, host: host, tables: [definition])
    }

    /// Waits while the write is throttled.
    func write(_ key: Int, deletes: Bool = false) async throws(StorageError) {
        timestamp += 1
        let now = host.time.wallSeconds
        let row = AgingRow(
            key: UInt64(key), timestamp: timestamp, deletionSeconds: deletes ? now : .max, isTombstone: deletes)
        let offset = Int(random.next(upperBound: UInt64(pool.count - Self.rowByteCount)))
        let mutation = AgingEngine.encode(row, Array(pool[offset..<offset + Self.rowByteCount]), at: now)
        let shard = engine.shard(of: row.token)
        try await LoopCall<Void>("write", on: shard.loop, of: host) { [host, definition] () throws(StorageError) in
            guard let table = shard.table(definition.id) else { throw .closed }
            while true {
                do throws(StorageError) {
                    _ = try shard.apply(mutation.span.bytes, to: table)
                    return
                } catch .overloaded { try? await host.time.sleep(for: .milliseconds(20)) }
            }
        }.value()
        if deletes { keys.remove(key) } else { keys.insert(key) }
    }

    /// Repeats a refused write for that long.
    func write(_ key: Int, within limit: Duration) async throws {
        for _ in 0..<limit.components.seconds {
            do throws(StorageError) { return try await write(key) } catch {
                guard case .outOfSpace = error else { throw error }
                try await host.time.sleep(for: .seconds(1))
            }
        }
        try await write(key)
    }

    /// Adds one SSTable to the first shard. Automatic compaction must be disabled.
    func writeSSTable(of keys: Range<Int>) async throws {
        let table = try #require(engine.shards[0].table(definition.id))
        let older = table.sstables.map(\.generation)
        for key in keys { try await write(key) }
        try await engine.flush()
        try await table.shard.maintenance.compactor.compact(table, .compaction) { files in
            files.filter { !older.contains($0.generation) }
        }
    }

    /// Inserts rows until one is refused.
    func fill() async throws -> StorageError {
        while true {
            do throws(StorageError) { try await write(keys.count) } catch { return error }
        }
    }

    func checkRows() async throws {
        let counts = try await engine.fromEachShardAsync("count") { [host, definition] shard in
            guard let table = shard.table(definition.id) else { return -1 }
            return (try? await AgingEngine.liveRowCount(table, at: host.time.wallSeconds)) ?? -1
        }
        #expect(counts.reduce(0, +) == keys.count)
    }
}
