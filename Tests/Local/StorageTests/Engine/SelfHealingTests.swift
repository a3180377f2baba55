import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Storage
@testable import Tables

/// Which rows of healthy SSTables survive when a lost one is replaced from other replicas.
@Suite struct SelfHealingTests {
    /// Heals with replicas that have nothing, and that were last repaired at a given second.
    private static func heal(_ test: EngineUnderTest, repairedAt seconds: Int64?) async throws {
        let file: QuarantinedSSTable = try #require(test.engine.health.quarantinedSSTables.first)
        try await test.engine.heal(file) { (lost, _) throws(StorageError) in
            guard let seconds else { return HealingProof() }
            return HealingProof(runs: lost.runs.map { HealingProof.Run(tokens: $0, purgedBeforeSeconds: seconds) })
        }
        #expect(test.engine.health.incompleteTables.isEmpty)
    }

    /// Writes rows 0 to 9 and then tombstones of them, 100 seconds later rows 10 to 19, and loses the tombstones.
    ///
    /// - Returns: a second between the tombstones and the later rows.
    private static func loseTombstones(_ node: RestartedEngine, compacts: Bool = false) throws -> Int64 {
        let start: Int64 = node.machine.host.time.wallSeconds
        try node.run { test in
            try await test.write(0..<10)
            try await test.engine.flush()
            try await test.host.time.sleep(for: .seconds(1))
            try await test.write(0..<10, .deleteRow(row: 1))
            try await test.engine.flush()
            try await test.host.time.sleep(for: .seconds(100))
            try await test.write(10..<15)
            try await test.write(15..<20, at: 5)
            try await test.engine.flush()
            guard compacts else { return }
            let paths: [String] = try #require(test.engine.shards[0].table(EngineChange.table)).sstables
                .filter { $0.table.statistics.tombstoneCount == 0 }.map(\.table.path)
            #expect(try await test.engine.compact(files: paths).isEmpty)
        }
        node.machine.disk.deleteFile(node.sstables[compacts ? 0 : 1])
        return start + 50
    }

    @Test func withoutARepairNoRowIsDropped() throws {
        let node = RestartedEngine()
        _ = try SelfHealingTests.loseTombstones(node)
        try node.run { test in
            try await SelfHealingTests.heal(test, repairedAt: nil)
            #expect(try await test.liveKeys() == Array(0..<20))
        }
    }

    @Test func rowsFromBeforeTheRepairAreReplacedAndLaterOnesStayWhateverTheirTimestamps() throws {
        let node = RestartedEngine()
        let repaired: Int64 = try SelfHealingTests.loseTombstones(node)
        try node.run { test in
            try await SelfHealingTests.heal(test, repairedAt: repaired)
            #expect(try await test.liveKeys() == Array(10..<20))
            let snapshot: Snapshot = try #require(try await test.engine.snapshots().first)
            #expect(snapshot.name.hasPrefix("self-healing-"))
            try await test.restore(snapshot)
            #expect(try await test.liveKeys() == Array(0..<20))
        }
    }

    @Test func rangesStayIncompleteIfTheRowsThatWereCutOffCannotBeFetchedAgain() throws {
        let node = RestartedEngine()
        let repaired: Int64 = try SelfHealingTests.loseTombstones(node)
        try node.run(closes: false) { test in
            let file = try #require(test.engine.health.quarantinedSSTables.first)
            await #expect(throws: StorageError.cancelled) {
                try await test.engine.heal(file) { (lost, request) throws(StorageError) in
                    if request == .refill { throw .cancelled }
                    return HealingProof(
                        runs: lost.runs.map { HealingProof.Run(tokens: $0, purgedBeforeSeconds: repaired) })
                }
            }
        }
        try node.run {
            #expect($0.engine.health.quarantinedSSTables.contains { $0.generation == nil && $0.kind == .lost })
        }
    }

    @Test func newRowsStayInAnSSTableThatAlsoHasOldOnes() throws {
        let node = RestartedEngine()
        let repaired: Int64 = try SelfHealingTests.loseTombstones(node, compacts: true)
        try node.run { test in
            try await SelfHealingTests.heal(test, repairedAt: repaired)
            let keys: [UInt8] = try await test.liveKeys()
            #expect(keys.starts(with: 10..<15))
        }
    }

    @Test(arguments: [EngineChange.Kind.deleteRow(row: 1), .insert(row: 1, value: 20, ttl: 1), .deletePartition])
    func healthyTombstonesGoOnShadowingRowsThatArrivedAfterTheRepair(deletion: EngineChange.Kind) throws {
        let node = RestartedEngine()
        let start: Int64 = node.machine.host.time.wallSeconds
        try node.run { test in
            try await test.write(0..<10, deletion)
            try await test.engine.flush()
            try await test.write(10..<20, .deletePartition)
            try await test.engine.flush()
            try await test.host.time.sleep(for: .seconds(100))
            try await test.write(0..<10, at: 5)
        }
        node.machine.disk.deleteFile(node.sstables[1])
        try node.run { test in
            try await SelfHealingTests.heal(test, repairedAt: start + 50)
            #expect(try await test.liveKeys().isEmpty)
        }
    }

    @Test func aLostWriteThatReplacedATombstoneInTheMemtableUncoversNothing() throws {
        let node = RestartedEngine()
        let start: Int64 = node.machine.host.time.wallSeconds
        try node.run { test in
            try await test.write(0..<10, at: 5)
            try await test.engine.flush()
            try await test.write(0..<10, .deleteRow(row: 1))
            try await test.host.time.sleep(for: .seconds(100))
            try await test.write(0..<10, .deleteRow(row: 1))
        }
        node.machine.disk.deleteFile(node.sstables[1])
        try node.run { test in
            try await SelfHealingTests.heal(test, repairedAt: start + 50)
            #expect(try await test.liveKeys().isEmpty)
        }
    }

    @Test(arguments: [Int64(0), 600], [false, true])
    func aTimestampAheadOfTheClockDoesNotDelayThePurge(leadSeconds: Int64, compacts: Bool) throws {
        var node = RestartedEngine()
        node.options.isCompactionEnabled = !compacts
        try node.run { test in
            try await test.engine.setPurgeRule { _ in { _, now in now } }
            try await test.write(0..<10, .deleteRow(row: 1), at: (test.host.time.wallSeconds + leadSeconds) * 1_000_000)
            try await test.engine.flush()
            try await test.host.time.sleep(for: .seconds(400))
            if compacts { try await test.engine.compact(table: EngineChange.table) }
            #expect(try await test.engine.statistics(of: EngineChange.table).sstableCount == 0)
        }
    }

    @Test func anSSTableWithoutTombstonesCostsNoOtherRowEvenAfterARepair() throws {
        let node = RestartedEngine()
        try node.run { test in
            try await test.write(0..<10)
            try await test.engine.flush()
            try await test.write(10..<20)
        }
        node.machine.disk.deleteFile(node.sstables[1])
        try node.run { test in
            try await SelfHealingTests.heal(test, repairedAt: test.host.time.wallSeconds + 10)
            #expect(try await test.liveKeys() == Array(0..<10))
            #expect(try await test.engine.snapshots().isEmpty)
        }
    }

    @Test func deletedRowsFromAnIncompleteReplicaDoNotComeBack() throws {
        let node = RestartedEngine()
        try node.run { test in try await test.write(0..<10, at: 5) }
        node.machine.disk.deleteFile(node.sstables[0])
        try node.run { test in
            let file: QuarantinedSSTable = try #require(test.engine.health.quarantinedSSTables.first)
            try await test.engine.heal(file) { (lost, request) throws(StorageError) in
                try await test.write(0..<10, at: 5)
                // The incomplete replica has lost the tombstones of these, and the complete one has purged them.
                if request == .differences {
                    try await test.engine.noteIncompleteSource(for: file)
                    try await test.write(10..<20, at: 5)
                }
                let seconds: Int64 = test.host.time.wallSeconds + 1
                return HealingProof(
                    runs: lost.runs.map { HealingProof.Run(tokens: $0, purgedBeforeSeconds: seconds) })
            }
            #expect(try await test.liveKeys() == Array(0..<10))
        }
    }

    @Test(arguments: [true, false])
    func anSSTableThatReturnsDoesNotVouchForRowsOfAnIncompleteReplica(returnsWhileRunning: Bool) throws {
        let node: RestartedEngine = RestartedEngine()
        let disk: SimulatedDisk = node.machine.disk
        try node.run { test in try await test.write(0..<10) }
        let path: String = node.sstables[0]
        let bytes: [UInt8] = try #require(disk.contents(of: path))
        disk.deleteFile(path)
        try node.run { test in
            try await test.engine.noteIncompleteSource(for: try #require(test.engine.health.quarantinedSSTables.first))
        }
        if !returnsWhileRunning { disk.putFile(bytes, at: path) }
        try node.run { test in
            try await test.host.time.sleep(for: .seconds(10))
            if returnsWhileRunning { disk.putFile(bytes, at: path) }
            _ = try await test.engine.scrub(table: EngineChange.table) { _ in .pending("a replica is down") }
            #expect(test.engine.health.incompleteTables == ["ks.t"])
            try await SelfHealingTests.heal(test, repairedAt: nil)
            #expect(try await test.liveKeys() == Array(0..<10))
        }
    }

    @Test func anSSTableThatReturnsCorruptDoesNotVouchForItsReadableTokens() throws {
        let node: RestartedEngine = RestartedEngine()
        let disk: SimulatedDisk = node.machine.disk
        try node.run { test in try await test.write(0..<200) }
        let path: String = node.sstables[0]
        let bytes: [UInt8] = try #require(disk.contents(of: path))
        disk.deleteFile(path)
        try node.run { test in
            try await test.engine.noteIncompleteSource(for: try #require(test.engine.health.quarantinedSSTables.first))
        }
        disk.putFile(bytes, at: path)
        disk.flipBit(0, ofByte: bytes.count / 4, in: path)
        try node.run { test in
            try await test.host.time.sleep(for: .seconds(10))
            _ = try await test.engine.verify(table: EngineChange.table)
            try await test.host.time.sleep(for: .seconds(10))
            let files: [QuarantinedSSTable] = test.engine.health.quarantinedSSTables
            let returned: QuarantinedSSTable = try #require(files.first { $0.path == path })
            #expect(!returned.incompleteRanges.contains(returned.tokens))
            #expect(test.engine.health.incompleteRanges(of: EngineChange.table) == .wholeRing)
            try await SelfHealingTests.heal(test, repairedAt: nil)
        }
    }

    @Test func aShardFolderThatComesBackIsIncomplete() throws {
        let node = RestartedEngine()
        let disk: SimulatedDisk = node.machine.disk
        try node.run { test in
            try await test.engine.recordOrigin(cluster: RestartedEngine.cluster, schemaEpoch: 3)
            try await test.write(0..<10)
        }
        let old: [(String, [UInt8])] = disk.files(under: "/var/data/shards-1").map { ($0, disk.contents(of: $0) ?? []) }
        for (path, _) in old { disk.deleteFile(path) }
        try node.run { test in
            try await test.engine.recordOrigin(cluster: RestartedEngine.cluster, schemaEpoch: 3)
            try await SelfHealingTests.heal(test, repairedAt: nil)
            try await test.write(10..<20)
        }
        for path in disk.files(under: "/var/data/shards-1") { disk.deleteFile(path) }
        for (path, bytes) in old { disk.putFile(bytes, at: path) }
        try node.run { test in #expect(test.engine.health.incompleteTables == ["ks.t"]) }
    }

    @Test(arguments: [true, false]) func aLostShardReplaysItsLogUnlessTheTableWasTruncated(isTruncated: Bool) throws {
        var node = RestartedEngine()
        try node.run(closes: false) { test in
            try await test.engine.recordOrigin(cluster: RestartedEngine.cluster, schemaEpoch: 3)
            try await test.write(0..<10)
            if isTruncated { try await test.engine.truncate(id: EngineChange.table) }
        }
        if isTruncated { node.options.truncationTimes = [EngineChange.table: node.machine.host.time.wallMicroseconds] }
        for path in node.machine.disk.files(under: "/var/data/shards-1") { node.machine.disk.deleteFile(path) }
        try node.run { test in
            try await SelfHealingTests.heal(test, repairedAt: nil)
            #expect(try await test.liveKeys().count == (isTruncated ? 0 : 10))
        }
    }

    @Test func aLostShardSkipsTruncatedRecordsAlsoAfterAnInterruptedStart() throws {
        var node = RestartedEngine()
        let disk: SimulatedDisk = node.machine.disk
        try node.run(closes: false) { test in
            try await test.engine.recordOrigin(cluster: RestartedEngine.cluster, schemaEpoch: 3)
            try await test.write(0..<10)
            try await test.engine.truncate(id: EngineChange.table)
        }
        node.options.truncationTimes = [EngineChange.table: node.machine.host.time.wallMicroseconds]
        for path in disk.files(under: "/var/data/shards-1") { disk.deleteFile(path) }
        let host: Host = node.machine.restart()
        try node.world.run(on: host.loops[0]) { [options = node.options, tables = node.tables] in
            var folders = ShardFolders(disk: host.disk, dataDirectory: "/var/data", health: StorageHealth())
            folders.origin = try await DataOrigin.read(in: "/var/data", host.disk)
            folders.loss = ShardLoss(
                options: options, host: host, tables: tables, origin: folders.origin, logLoss: { _ in .healable })
            _ = try await folders.open(shardCount: host.loops.count)
        }
        try node.run { test in
            try await SelfHealingTests.heal(test, repairedAt: nil)
            #expect(try await test.liveKeys().isEmpty)
        }
    }

    @Test(arguments: [true, false]) func aShardFolderThatComesBackLosesOnlyTruncatedRows(isLater: Bool) throws {
        var node = RestartedEngine()
        let disk: SimulatedDisk = node.machine.disk
        let before: Int64 = node.machine.host.time.wallMicroseconds
        try node.run { test in
            try await test.engine.recordOrigin(cluster: RestartedEngine.cluster, schemaEpoch: 3)
            try await test.write(0..<10)
            try await test.engine.flush()
            try await test.host.time.sleep(for: .seconds(5))
        }
        let old: [(String, [UInt8])] = disk.files(under: "/var/data/shards-1").map { ($0, disk.contents(of: $0) ?? []) }
        for (path, _) in old { disk.deleteFile(path) }
        try node.run { test in try await test.engine.recordOrigin(cluster: RestartedEngine.cluster, schemaEpoch: 3) }
        node.options.truncationTimes = [EngineChange.table: isLater ? node.machine.host.time.wallMicroseconds : before]
        for path in disk.files(under: "/var/data/shards-1") { disk.deleteFile(path) }
        for (path, bytes) in old { disk.putFile(bytes, at: path) }
        try node.run { test in
            try await SelfHealingTests.heal(test, repairedAt: nil)
            #expect(try await test.liveKeys().count == (isLater ? 0 : 10))
        }
    }

    @Test(arguments: [true, false]) func aLostShardFolderLeavesItsTablesIncomplete(isFolderLeft: Bool) throws {
        let node = RestartedEngine()
        try node.run { test in
            try await test.engine.recordOrigin(cluster: RestartedEngine.cluster, schemaEpoch: 3)
            try await test.write(0..<10)
        }
        for path in node.machine.disk.files(under: "/var/data/shards-1") { node.machine.disk.deleteFile(path) }
        if !isFolderLeft {
            node.machine.disk.deleteFile("/var/data/origin")
            let host: Host = node.machine.restart()
            try node.world.run(on: host.loops[0]) {
                try await host.disk.remove("/var/data/shards-1/0")
                try await host.disk.syncDirectory("/var/data/shards-1")
            }
        }
        // The second start must still know.
        for _ in 0..<2 {
            try node.run { test in
                #expect(test.engine.health.incompleteTables == ["ks.t"])
                await #expect(throws: StorageError.self) { try await test.liveKeys() }
            }
        }
    }
}
