import DataModel
import Environment
import Primitives
import SimulatedHost
import Synchronization
import TestSupport
import Testing

@testable import CommitLog
@testable import Storage
@testable import Tables

/// What an engine does when its disk fails or is full, and whom it tells.
@Suite struct EngineOutageTests {
    private static func options(_ sync: StorageOptions.Sync = .batch) -> StorageOptions {
        var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
        options.segmentByteCount = 64 << 10
        options.memtableByteCount = 4 << 20
        options.blockCacheByteCount = 1 << 20
        options.isAutoSnapshotEnabled = false
        options.sync = sync
        return options
    }

    private static func insert(_ key: Int, value: UInt8 = 200) -> EngineChange {
        EngineChange(
            key: [UInt8(key >> 8), UInt8(key & 255)], kind: .insert(row: 1, value: value, ttl: 0),
            timestamp: Int64(key) + 10, nowSeconds: 1_000)
    }

    /// What an engine has told.
    private final class Witness: Sendable {
        private let recorded = Mutex<[StorageEvent]>([])
        var events: [StorageEvent] { recorded.withLock { $0 } }
        func hear(_ event: StorageEvent) { recorded.withLock { $0.append(event) } }
    }

    @Test(arguments: [false, true]) func whatAFailedSyncHasLostIsWrittenElsewhere(isFull: Bool) throws {
        for seed in UInt64(1)...8 {
            let world = SimulatedWorld(seed: seed)
            let machine = world.makeHost(name: "a", loopCount: 2)
            var options: StorageOptions = EngineOutageTests.options(.periodic(milliseconds: 50))
            options.commitFailurePolicy = isFull ? .stop : .ignore
            let frozen: StorageOptions = options
            var host: Host = machine.host
            try world.run(on: host.loops[0]) { [host] in
                let test = try await EngineUnderTest.open(frozen, host: host)
                for key in 0..<40 { try await test.write(EngineOutageTests.insert(key)) }
                machine.disk.faults.failingPathPart = "/var/log/commitlog"
                machine.disk.faults.failsAsFull = isFull
                machine.disk.faults.failureProbability = 1
                try await host.time.sleep(for: .milliseconds(60))
                machine.disk.faults.failureProbability = 0
                for key in 40..<60 {
                    while true {
                        do {
                            try await test.write(EngineOutageTests.insert(key))
                            break
                        } catch StorageError.overloaded { try await host.time.sleep(for: .milliseconds(10)) }
                    }
                }
                try await host.time.sleep(for: .seconds(2))
            }
            machine.crash()
            host = machine.restart()
            let found: Int = try world.run(on: host.loops[0]) { [host] in
                let test = try await EngineUnderTest.open(frozen, host: host)
                return try await test.visible(now: host.time.wallSeconds).count
            }
            #expect(found == 60, "seed \(seed)")
        }
    }

    @Test func nothingIsMergedBeforeTheLogIsReplayed() throws {
        let world = SimulatedWorld(seed: 5)
        let machine = world.makeHost(name: "a")
        var options: StorageOptions = EngineOutageTests.options()
        options.isCompactionEnabled = false
        let first: StorageOptions = options
        var host: Host = machine.host
        try world.run(on: host.loops[0]) { [host] in
            let test = try await EngineUnderTest.open(first, host: host)
            for round in 0..<4 {
                for key in 0..<20 { try await test.write(EngineOutageTests.insert(round * 20 + key)) }
                try await test.engine.flush()
            }
            for key in 0..<1_500 { try await test.write(EngineOutageTests.insert(key, value: 255)) }
        }
        machine.kill()
        host = machine.restart()
        options.isCompactionEnabled = true
        options.memtableByteCount = 1 << 20
        options.flushThreshold = 0.1
        let second: StorageOptions = options
        try world.run(on: host.loops[0]) { [host] in
            let folders = ShardFolders(disk: host.disk, dataDirectory: second.dataDirectory, health: StorageHealth())
            let (layout, manifests) = try await folders.open(shardCount: 1)
            let shard = ShardStore(
                index: 0, host: host, options: second, folder: folders.folder(of: 0, in: layout),
                manifest: manifests[0], slices: ShardSlices(count: 1),
                throttles: ShardStore.Throttles(second, host),
                health: StorageHealth())
            shard.addTable(TableStore(EngineChange.definition, isLogged: true, shard: shard))
            let recovery = Recovery(shards: [shard], layout: layout, host: host)
            try await recovery.openFiles()
            var flushCount = 0
            _ = try await LogReplay.run(second.commitLog, host: host) { (batch) async throws(StorageError) in
                try batch.visit { (position, mutation) throws(StorageError) in
                    try recovery.replay(sourceShard: 0, position: position, mutation)
                }
                if recovery.isFull {
                    try await recovery.flush()
                    flushCount += 1
                }
            }
            let table: TableStore = try #require(shard.table(EngineChange.table))
            #expect(flushCount > 1 && table.sstables.count == 4 + flushCount)
            #expect(shard.maintenance.scheduler.runningCompactions.isEmpty && table.counters.compactionCount == 0)
        }
    }

    @Test func aFullDiskIsToldToTheOwnerAndToWhoeverIsRefused() throws {
        let world = SimulatedWorld(seed: 6)
        let machine = world.makeHost(name: "a")
        let witness = Witness()
        let host: Host = machine.host
        var options: StorageOptions = EngineOutageTests.options()
        options.memtableByteCount = 1 << 20
        let frozen: StorageOptions = options
        try world.run(on: host.loops[0]) {
            let engine: StorageEngine = try await StorageEngine.open(
                frozen, host: host, tables: [EngineChange.definition], events: witness.hear)
            let shard: ShardStore = engine.shards[0]
            let table: TableStore = try #require(shard.table(EngineChange.table))
            machine.disk.faults.failingPathPart = "/var/data"
            machine.disk.faults.failsAsFull = true
            machine.disk.faults.failureProbability = 1
            var refusal: StorageError?
            for key in 0..<20_000 where refusal == nil {
                do throws(StorageError) {
                    _ = try shard.apply(EngineOutageTests.insert(key, value: 255).encoded().span.bytes, to: table)
                } catch { if error != .overloaded { refusal = error } }
                if key % 20 == 0 { try await host.time.sleep(for: .milliseconds(5)) }
            }
            guard case .outOfSpace? = refusal else {
                Issue.record("refused with \(String(describing: refusal))")
                return
            }
            #expect(engine.health.writeRejection == refusal)
            #expect(engine.health.count(of: .flush) > 0)
            machine.disk.faults.failureProbability = 0
            try await host.time.sleep(for: .seconds(3))
            #expect(engine.health.writeRejection == nil)
            _ = try shard.apply(EngineOutageTests.insert(1).encoded().span.bytes, to: table)
        }
        #expect(witness.events.contains { if case .writesRejected(.outOfSpace) = $0 { true } else { false } })
        #expect(witness.events.contains(.writesAccepted))
    }

    @Test func mergesWhoseManifestCannotBeWrittenLeaveNothingBehind() throws {
        let world = SimulatedWorld(seed: 7)
        let machine = world.makeHost(name: "a")
        let host: Host = machine.host
        var options: StorageOptions = EngineOutageTests.options()
        options.isCompactionEnabled = false
        let frozen: StorageOptions = options
        try world.run(on: host.loops[0]) {
            let test = try await EngineUnderTest.open(frozen, host: host)
            for round in 0..<3 {
                for key in 0..<20 { try await test.write(EngineOutageTests.insert(round * 20 + key)) }
                try await test.engine.flush()
            }
            machine.disk.faults.failingPathPart = "/manifest"
            machine.disk.faults.failureProbability = 1
            for _ in 0..<3 {
                await #expect(throws: StorageError.self) { try await test.engine.compact(table: EngineChange.table) }
            }
            machine.disk.faults.failureProbability = 0
            try await test.engine.compact(table: EngineChange.table)
            try await test.wait(until: "only the merged file is left", within: .seconds(1)) {
                machine.disk.files().filter { $0.hasSuffix(".sst") }.count == 1
            }
            #expect(try await test.visible(now: host.time.wallSeconds).count == 60)
        }
    }

    @Test func anEngineWithALogToReplayStartsOnAFullDiskAndTablesCanBeEmptied() throws {
        let world = SimulatedWorld(seed: 8)
        let machine = world.makeHost(name: "a", loopCount: 2)
        let options: StorageOptions = EngineOutageTests.options()
        var host: Host = machine.host
        try world.run(on: host.loops[0]) { [host] in
            let test = try await EngineUnderTest.open(options, host: host)
            for key in 0..<400 { try await test.write(EngineOutageTests.insert(key)) }
        }
        machine.kill()
        host = machine.restart()
        // What is set aside is needed too.
        machine.disk.faults.capacityByteCount = machine.disk.usedByteCount - (8 << 20)
        try world.run(on: host.loops[0]) { [host] in
            let test = try await EngineUnderTest.open(options, host: host)
            #expect(try await test.visible(now: host.time.wallSeconds).count == 400)
            guard case .outOfSpace? = test.engine.health.writeRejection else {
                Issue.record("writes are taken on a full disk")
                return
            }
        }
        // The log is still there for the next start, and everything goes on once there is room.
        machine.kill()
        host = machine.restart()
        machine.disk.faults.capacityByteCount = machine.disk.usedByteCount
        try world.run(on: host.loops[0]) { [host] in
            let test = try await EngineUnderTest.open(options, host: host)
            #expect(try await test.visible(now: host.time.wallSeconds).count == 400)
            machine.disk.faults.capacityByteCount = nil
            try await host.time.sleep(for: .seconds(5))
            #expect(test.engine.health.writeRejection == nil)
            #expect(!test.engine.shards[0].keepsReplayed)
            #expect(try await test.engine.statistics(of: EngineChange.table).memtableByteCount == 0)
            for key in 400..<410 { try await test.write(EngineOutageTests.insert(key)) }
            // What is needed to empty a table is set aside while there is room.
            machine.disk.faults.capacityByteCount = machine.disk.usedByteCount
            try await test.engine.truncate(id: EngineChange.table)
            #expect(try await test.visible(now: host.time.wallSeconds).isEmpty)
        }
    }

    @Test func mergesDoNotBeginWithoutRoomForTheirResult() throws {
        let world = SimulatedWorld(seed: 9)
        let machine = world.makeHost(name: "a")
        let host: Host = machine.host
        var options: StorageOptions = EngineOutageTests.options()
        options.isCompactionEnabled = false
        let frozen: StorageOptions = options
        try world.run(on: host.loops[0]) {
            let test = try await EngineUnderTest.open(frozen, host: host)
            for round in 0..<3 {
                for key in 0..<(round == 2 ? 900 : 30) { try await test.write(EngineOutageTests.insert(key)) }
                try await test.engine.flush()
            }
            let table: TableStore = try #require(test.engine.shards[0].table(EngineChange.table))
            let sizes: [Int] = table.sstables.map(\.byteCount).sorted()
            // Room for the small ones together, not for all.
            machine.disk.faults.capacityByteCount = machine.disk.usedByteCount + sizes[0] + sizes[1] + 8_192
            await #expect(throws: StorageError.self) { try await test.engine.compact(table: EngineChange.table) }
            #expect(table.sstables.count == 2)
            machine.disk.faults.capacityByteCount = machine.disk.usedByteCount + 1_000
            let before: Int = machine.disk.usedByteCount
            do {
                try await test.engine.compact(table: EngineChange.table)
                Issue.record("merged without room")
            } catch StorageError.outOfSpace {}
            #expect(machine.disk.usedByteCount <= before)
        }
    }

    @Test func smallMergesGoOnBesideALargeOne() throws {
        let world = SimulatedWorld(seed: 10)
        let host: Host = world.makeHost(name: "a").host
        var other: TableDefinition = EngineChange.definition
        other.id = UUID(high: 5, low: 5)
        let (tables, small): ([TableDefinition], UUID) = ([EngineChange.definition, other], other.id)
        var options: StorageOptions = EngineOutageTests.options()
        options.compactionByteCountPerSecond = 1_000
        let frozen: StorageOptions = options
        try world.run(on: host.loops[0]) {
            let test = try await EngineUnderTest.open(frozen, host: host, tables: tables)
            try await test.engine.setAutoCompactionEnabled(false, tables: [EngineChange.table])
            for _ in 0..<2 {
                for key in 0..<3_000 { try await test.write(EngineOutageTests.insert(key)) }
                try await test.engine.flush()
            }
            let shard: ShardStore = test.engine.shards[0]
            let large = LoopCall<Void>("merge", on: shard.loop, of: host) { () throws(StorageError) in
                try await test.engine.compact(table: EngineChange.table)
            }
            for round in 0..<16 {
                try await test.write(EngineOutageTests.insert(round), table: small)
                try await test.engine.flush(tables: [small])
                try await host.time.sleep(for: .seconds(1))
            }
            #expect(shard.table(EngineChange.table)?.compaction.active.count == 1)
            #expect((shard.table(small)?.sstables.count ?? .max) < 8)
            test.engine.setCompactionThroughput(0)
            try await large.value()
        }
    }
}
