import DataModel
import Environment
import Glibc
import Primitives
import SimulatedHost
import TestSupport
import Testing

@testable import Storage

/// The real engine on a disk that its table nearly or entirely fills.
@Suite struct TightDiskTests {
    private static let rowByteCount = 16 << 10

    private final class Node: @unchecked Sendable {
        let (host, disk): (Host, SimulatedDisk)
        let definition: TableDefinition
        var engine: StorageEngine
        var random = SeededGenerator(seed: 1)
        /// The rows that were acknowledged and not deleted.
        var keys: Set<Int> = []
        private let pool: [UInt8]
        private var timestamp: Int64 = 0

        init(_ host: Host, _ disk: SimulatedDisk, _ definition: TableDefinition) async throws {
            (self.host, self.disk, self.definition) = (host, disk, definition)
            engine = try await Node.open(host, definition)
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
            let offset = Int(random.next(upperBound: UInt64(pool.count - rowByteCount)))
            let mutation = AgingEngine.encode(row, Array(pool[offset..<offset + rowByteCount]), at: now)
            let shard = engine.shard(of: row.token)
            try await LoopCall<Void>("write", on: shard.loop, of: host) { [host, definition] () throws(StorageError) in
                guard let table = shard.table(definition.id) else { throw .closed }
                while true {
                    do throws(StorageError) {
                        _ = try shard.apply(mutation.span.bytes, to: table)
                        return
                    } catch .overloaded { try? await host.time.sleep(for: .milliseconds(5)) }
                }
            }.value()
            if deletes { keys.remove(key) } else { keys.insert(key) }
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

    private static func definition(_ strategy: String) -> TableDefinition {
        AgingEngine.definition(AgingScenario(workload: .inserts, pace: .fast, strategy: strategy, flushCount: 1))
    }

    private static func run(
        shardCount: Int, diskByteCount: Int?, strategy: String = "Unified",
        _ body: @escaping @Sendable (Node) async throws -> Void
    ) throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a", loopCount: shardCount)
        let (host, disk) = (machine.host, machine.disk)
        try world.run(on: host.loops[0], timeLimit: .seconds(86_400)) {
            let node = try await Node(host, disk, definition(strategy))
            disk.faults.capacityByteCount = diskByteCount.map { disk.usedByteCount + $0 }
            try await body(node)
            try await node.checkRows()
            await node.engine.close()
            #expect(node.engine.ledger.lines.isEmpty)
        }
    }

    /// The client is as fast as the node lets it be, so only throttling keeps it from outrunning compaction.
    @Test(arguments: cases([(2, "Unified")], long: [(1, "SizeTiered"), (1, "Leveled"), (4, "Unified")]))
    func overwritesAtFullSpeedAreNeverRefused(shardCount: Int, strategy: String) throws {
        let diskByteCount = max(48, 16 * shardCount) << 20
        try Self.run(shardCount: shardCount, diskByteCount: diskByteCount, strategy: strategy) { node in
            let count = diskByteCount * 7 / 10 / Self.rowByteCount
            for key in 0..<count { try await node.write(key) }
            for _ in 0..<count {
                try await node.write(Int(node.random.next(upperBound: UInt64(count))))
            }
            let statistics = try await node.engine.statistics(of: node.definition.id)
            puts(
                "Aging, \(shardCount) shards at 70%: \(statistics.compactedByteCount * 10 / statistics.flushedByteCount) tenths"
            )
            #expect(node.engine.health.count(of: .refusal) == 0 && node.engine.health.count(of: .flush) == 0)
        }
    }

    @Test(arguments: cases([2], long: [1, 32])) func aFullNodeCompactsAndTakesDeletions(shardCount: Int) throws {
        let diskByteCount = max(32, 8 * shardCount) << 20
        try Self.run(shardCount: shardCount, diskByteCount: diskByteCount) { node in
            #expect(try await node.fill().description.contains("are kept for compaction"))
            #expect(node.keys.count * Self.rowByteCount > diskByteCount * 8 / 10)
            try await node.engine.flush()
            try await node.engine.compact(table: node.definition.id)
            try await node.checkRows()
            // Whatever the compaction has freed is filled again.
            _ = try await node.fill()
            for key in node.keys.sorted() where key % 2 == 0 { try await node.write(key, deletes: true) }
            try await node.host.time.sleep(for: .seconds(3_600))
            #expect(node.engine.health.writeRejection == nil && node.engine.health.count(of: .flush) == 0)
            for key in 0..<node.keys.count / 4 { try await node.write(2 * key) }
        }
    }

    @Test func deletionsFromBeforeTheFloorWasReachedAreFlushed() throws {
        try Self.run(shardCount: 1, diskByteCount: 32 << 20) { node in
            for key in 0..<1_000 { try await node.write(key) }
            try await node.engine.flush()
            try await node.host.time.sleep(for: .seconds(60))
            for key in 0..<800 { try await node.write(key, deletes: true) }
            for _ in 0..<5 {
                let floor = try await node.engine.ledger.measure().floorByteCount
                node.disk.faults.capacityByteCount = node.disk.usedByteCount + floor * 15 / 16
            }
            #expect(try await node.engine.ledger.measure().pressure == .onlyDeletions)
            try await node.host.time.sleep(for: .seconds(60))
            #expect(try #require(node.engine.shards[0].table(node.definition.id)).memtable == nil)
        }
    }

    /// Another program fills the disk, so that a flush fails.
    @Test func writesResumeAfterTheTableThatCouldNotBeFlushedIsTruncated() throws {
        try Self.run(shardCount: 1, diskByteCount: 16 << 20) { node in
            for key in 0..<50 { try await node.write(key) }
            node.disk.faults.capacityByteCount = node.disk.usedByteCount + 100_000
            await #expect(throws: StorageError.self) { try await node.engine.flush() }
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            try await table.shard.truncate(table, isDropped: false)
            node.keys = []
            node.disk.faults.capacityByteCount = node.disk.usedByteCount + (3 << 20)
            try await node.host.time.sleep(for: .seconds(2))
            #expect(try await node.fill().description.contains("are kept for compaction") && node.keys.count > 100)
        }
    }

    /// Release 1.21 left large SSTables with several versions of each row, and no free space.
    @Test func aDiskThatIsEntirelyFullRecoversOnceItsLargestSSTableFits() throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a")
        let (first, disk, definition) = (machine.host, machine.disk, Self.definition("Unified"))
        let largest = try world.run(on: first.loops[0]) {
            let node = try await Node(first, disk, definition)
            try await node.engine.setAutoCompactionEnabled(false, tables: [definition.id])
            let table = try #require(node.engine.shards[0].table(definition.id))
            for _ in 0..<3 {
                let older = table.sstables.map(\.generation)
                for key in 0..<500 { try await node.write(key) }
                try await node.engine.flush()
                try await table.shard.maintenance.compactor.compact(table, .compaction) { files in
                    files.filter { !older.contains($0.generation) }
                }
            }
            #expect(table.sstables.count == 3)
            await node.engine.close()
            return table.sstables[0].byteCount
        }
        machine.kill()
        disk.faults.capacityByteCount = disk.usedByteCount - (8 << 20)
        let host = machine.restart()
        try world.run(on: host.loops[0], timeLimit: .seconds(86_400)) {
            let node = try await Node(host, disk, definition)
            node.keys = Set(0..<500)
            try await host.time.sleep(for: .seconds(60))
            await #expect(throws: StorageError.self) { try await node.write(0) }
            await #expect(throws: StorageError.self) { try await node.engine.compact(table: definition.id) }
            disk.faults.capacityByteCount = disk.usedByteCount + largest * 5 / 4
            try await host.time.sleep(for: .seconds(10))
            try await node.engine.compact(table: definition.id)
            #expect(try await node.engine.statistics(of: definition.id).diskByteCount < largest * 11 / 10)
            try await node.write(0)
            try await node.checkRows()
        }
    }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfDiskSpaceIsFound() throws {
        defer { InjectedBug.active = nil }
        InjectedBug.active = .writesTakeFloor
        try Self.run(shardCount: 1, diskByteCount: 32 << 20) { node in
            _ = try await node.fill()
            #expect(node.engine.health.count(of: .flush) > 0)
        }
    }
    #endif
}
