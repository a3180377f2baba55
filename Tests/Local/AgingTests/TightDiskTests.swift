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
    private typealias Node = TightDiskNode

    private static func definition(_ strategy: String) -> TableDefinition {
        AgingEngine.definition(AgingScenario(workload: .inserts, pace: .fast, strategy: strategy, flushCount: 1))
    }

    static func run(
        seed: UInt64 = 1, shardCount: Int, diskByteCount: Int?, strategy: String = "Unified",
        _ body: @escaping @Sendable (TightDiskNode) async throws -> Void
    ) throws {
        let world = SimulatedWorld(seed: seed)
        let machine = world.makeHost(name: "a", loopCount: shardCount)
        let (host, disk) = (machine.host, machine.disk)
        // Suspended tasks keep the disk alive, with every file that a power failure could bring back.
        let blank = disk.image()
        defer {
            machine.kill()
            disk.restore(blank)
        }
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
    @Test(
        arguments: cases(
            [(9, 2, "Unified")], long: [(4, 2, "Unified"), (1, 1, "SizeTiered"), (1, 1, "Leveled"), (1, 4, "Unified")]))
    func overwritesAtFullSpeedAreNeverRefused(seed: UInt64, shardCount: Int, strategy: String) throws {
        let diskByteCount = max(48, 16 * shardCount) << 20
        try Self.run(seed: seed, shardCount: shardCount, diskByteCount: diskByteCount, strategy: strategy) { node in
            let count = diskByteCount * 7 / 10 / Node.rowByteCount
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
        let diskByteCount = max(64, 8 * shardCount) << 20
        try Self.run(shardCount: shardCount, diskByteCount: diskByteCount) { node in
            #expect(try await node.fill().description.contains("are kept for compaction"))
            #expect(node.keys.count * Node.rowByteCount > diskByteCount * 8 / 10)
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

    /// Each seed has its own shards, strategy and compaction rate. A restart interrupts the compactions at any point. When they
    /// hold half of the floor, the operator stops them and another program takes half of what is free.
    @Test(arguments: seeds(1, long: 8)) func aNodeAlwaysWorksItsWayOut(seed: UInt64) throws {
        var choices = SeededGenerator(seed: seed)
        let shardCount = try #require([1, 2, 2, 4].randomElement(using: &choices))
        let strategy = try #require(["Unified", "Unified", "SizeTiered", "Leveled"].randomElement(using: &choices))
        let rate = Int.random(in: 1...8, using: &choices) << 20
        let diskByteCount = max(Int.random(in: 32...48, using: &choices), 16 * shardCount) << 20
        let count = diskByteCount * 3 / 4 / Node.rowByteCount
        let total = count * 3 / 2
        let world = SimulatedWorld(seed: seed)
        let machine = world.makeHost(name: "a", loopCount: shardCount)
        let (disk, definition) = (machine.disk, Self.definition(strategy))
        let restart = Int.random(in: count..<total, using: &choices)
        for (first, end) in [(0, restart), (restart, total)] {
            let host = first == 0 ? machine.host : machine.restart()
            try world.run(on: host.loops[0], timeLimit: .seconds(86_400)) {
                let node = try await Node(host, disk, definition)
                if first == 0 { disk.faults.capacityByteCount = disk.usedByteCount + diskByteCount }
                (node.random, node.timestamp) = (SeededGenerator(seed: seed + UInt64(first)), Int64(first))
                node.keys = Set(0..<count)
                node.engine.rates.setCompactionRate(rate)
                var isDisturbed = false
                for index in first..<end {
                    let key = index < count ? index : Int(node.random.next(upperBound: UInt64(count)))
                    try await node.write(key, within: .seconds(600))
                    let balance = try await node.engine.ledger.measure()
                    guard balance.freeByteCount < balance.floorByteCount / 2, !isDisturbed else { continue }
                    isDisturbed = true
                    disk.faults.capacityByteCount? -= balance.freeByteCount / 2
                    _ = try await node.engine.stopCompactions(kind: nil, id: nil)
                }
                if end == total { try await node.checkRows() }
                await node.engine.close()
            }
            machine.kill()
        }
    }

    /// Stops a compaction of three SSTables when most of it is done, and leaves less space than finishing it would need.
    /// Returns the size of the table a few minutes later. Its rows take 12 MiB.
    private static func byteCountAfterInterruption(on node: Node) async throws -> Int {
        try await node.engine.setAutoCompactionEnabled(false, tables: [node.definition.id])
        for first in [0, 250, 500] { try await node.writeSSTable(of: first..<first + 250) }
        node.disk.faults.capacityByteCount = node.disk.usedByteCount + (40 << 20)
        let table = try #require(node.engine.shards[0].table(node.definition.id))
        let earlierByteCount = table.counters.compactedByteCount
        let compaction = node.host.background.run("compact", on: table.shard.loop) {
            await #expect(throws: StorageError.cancelled) { try await node.engine.compact(table: node.definition.id) }
        }
        while table.counters.compactedByteCount < earlierByteCount + (8 << 20) {
            try await node.host.time.sleep(for: .milliseconds(10))
        }
        #expect(try await node.engine.stopCompactions(kind: nil, id: nil) == 1)
        await compaction.wait()
        node.disk.faults.capacityByteCount = node.disk.usedByteCount + (1_200 << 10)
        try await node.engine.setAutoCompactionEnabled(true, tables: [node.definition.id])
        table.shard.maintenance.disk.requestRenewal()
        try await node.host.time.sleep(for: .seconds(180))
        return table.sstableByteCount
    }

    @Test func theSpaceOfAnInterruptedCompactionIsReclaimed() throws {
        try Self.run(shardCount: 1, diskByteCount: nil) { node in
            let byteCount = try await Self.byteCountAfterInterruption(on: node)
            #expect(byteCount < 13 << 20 && node.engine.health.writeRejection == nil)
        }
    }

    /// Writes and then deletions take all that they may, on disks from 1 GiB to 128 TiB and beside a stream. A merge needs about one
    /// SSTable of each sorted run, and those up to twice the size of a piece are not split.
    @Test func whatWritesLeaveHoldsASplitAndSeveralRuns() {
        var random = SeededGenerator(seed: 1)
        for _ in 0..<1_000 {
            let disk = Int(exp2(Double.random(in: 30...47, using: &random)))
            var balance = DiskBalance(freeByteCount: disk, tableByteCount: 0)
            balance.largestSSTableByteCount = disk / Int.random(in: 16...1_024, using: &random)
            balance.ingestByteCount = Bool.random(using: &random) ? 0 : Int.random(in: 0..<disk, using: &random)
            let free = (0..<disk).bisect {
                (balance.freeByteCount, balance.tableByteCount) = ($0, disk - $0)
                return balance.pressure != .full
            }
            (balance.freeByteCount, balance.tableByteCount) = (free, disk - free)
            #expect(balance.sharedRewriteLimit >= balance.largestSSTableByteCount, "\(balance)")
            #expect(balance.sharedRewriteLimit >= 5 * 2 * balance.pieceByteLimit, "\(balance)")
        }
    }

    /// A plan that expects the space later than it comes would count it twice, and reserve too little for the pieces after it.
    @Test func anInputFreesItsSpaceAfterItsLastPartition() throws {
        try Self.run(shardCount: 1, diskByteCount: nil) { node in
            try await node.engine.setAutoCompactionEnabled(false, tables: [node.definition.id])
            try await node.writeSSTable(of: 1..<250)
            try await node.write(0)
            try await node.engine.flush()
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            let small = try #require(table.sstables.min { $0.byteCount < $1.byteCount })
            let plan = IncrementalCompaction(
                table.sstables, sizes: [:], pieceByteLimit: 1 << 16, of: table, in: table.shard)
            let lastPiece = try #require(plan.pieceTokens.last)
            #expect(small.entry.tokens.overlaps(lastPiece) && small.table.tokens?.overlaps(lastPiece) == false)
            #expect(plan.peakByteCount < table.sstableByteCount - small.byteCount / 2)
            let alone = IncrementalCompaction([small], sizes: [:], pieceByteLimit: 1 << 10, of: table, in: table.shard)
            #expect(alone.isInPieces && alone.peakByteCount == small.byteCount)
            #expect(try alone.nextPieceEnd >= #require(small.table.tokens).upperBound)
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
            for _ in 0..<3 { try await node.writeSSTable(of: 0..<500) }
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
        InjectedBug.active = .keepGarbage
        try Self.run(shardCount: 1, diskByteCount: nil) { node in
            let byteCount = try await Self.byteCountAfterInterruption(on: node)
            #expect(byteCount > 18 << 20)
        }
    }
    #endif
}
