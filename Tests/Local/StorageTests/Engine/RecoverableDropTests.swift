import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Storage
@testable import Tables

/// Rows that the node removes although no user deleted them.
@Suite struct RecoverableDropTests {
    private static let half = TokenRanges([Token.minimum...Token(0)])
    private static let all: [UInt8] = Array(0..<40)
    private static let kept: [UInt8] = all.filter {
        half.contains(EngineChange(key: [$0], kind: .deletePartition, timestamp: 0, nowSeconds: 0).token)
    }

    enum Way: CaseIterable {
        case background, cleanup, compaction
    }

    private static func drop(_ test: EngineUnderTest, _ way: Way) async throws {
        try await test.write(0..<40)
        try await test.engine.onEachShard("keep") { (shard) throws(StorageError) in
            guard let table = shard.table(EngineChange.table) else { return }
            try await shard.keepRecoverable(TokenRanges.all.subtracting(half), of: table)
        }
        try await test.engine.setOwnedRanges(half, tables: nil)
        switch way {
        case .background: try await test.host.time.sleep(for: .seconds(5))
        case .cleanup: try await test.engine.cleanup()
        case .compaction: try await test.engine.compact(table: EngineChange.table)
        }
        try await test.engine.setOwnedRanges(nil, tables: nil)
    }

    @Test(arguments: Way.allCases) func unconfirmedRowsInTheMemtableAreRemovedAndStayImportableForADay(way: Way) throws
    {
        var node = RestartedEngine()
        node.options.isCompactionEnabled = way == .background
        try node.run { test in
            try await RecoverableDropTests.drop(test, way)
            #expect(try await test.liveKeys() == RecoverableDropTests.kept)
            let snapshot: Snapshot = try #require(try await test.engine.snapshots().first)
            let ttlMilliseconds: Int64 = try #require(snapshot.expiresMilliseconds) - snapshot.createdMilliseconds
            #expect(snapshot.name.hasPrefix("cleanup-") && (86_400_000...90_000_000).contains(ttlMilliseconds))
            try await test.restore(snapshot)
            #expect(try await test.liveKeys() == RecoverableDropTests.all)
        }
    }

    @Test func concurrentCompactionsOfAShardShareASnapshot() throws {
        try RestartedEngine().run { test in
            try await test.write(0..<40)
            try await test.engine.flush()
            let shard: ShardStore = test.engine.shards[0]
            let writers: [LoopWork<Void, any Error>] = (0..<4).map { _ in
                LoopWork("keep", on: shard.loop, of: test.host) {
                    guard let table = shard.table(EngineChange.table) else { return }
                    try await shard.backups.keepRecoverable(table.sstables, of: table, for: .cleanup)
                }
            }
            for writer in writers { try await writer.value() }
            #expect(try await test.engine.snapshots().count == 1)
        }
    }

    @Test func aLateWriteToAForeignRangeIsRemovedWithItsFlush() throws {
        var node = RestartedEngine()
        node.options.isCompactionEnabled = true
        try node.run { test in
            try await test.engine.setOwnedRanges(RecoverableDropTests.half, tables: nil)
            try await test.write(0..<40)
            try await test.engine.flush()
            try await test.host.time.sleep(for: .seconds(5))
            #expect(try await test.liveKeys() == RecoverableDropTests.kept)
            #expect(try await test.engine.snapshots().isEmpty)
        }
    }

    @Test func onlyTheAutomaticSnapshotGivesWayWhenTheDiskIsShort() throws {
        let node = RestartedEngine()
        let disk: SimulatedDisk = node.machine.disk
        try node.run { test in
            try await RecoverableDropTests.drop(test, .cleanup)
            try await test.engine.snapshot(named: "cleanup-mine", ttlMilliseconds: 60_000)
            try await test.engine.reclaimDiskSpace()
            #expect(try await test.engine.snapshots().count == 2)
            disk.faults.capacityByteCount = disk.usedByteCount + (1 << 20)
            try await test.engine.reclaimDiskSpace()
            #expect(try await test.engine.snapshots().map(\.name) == ["cleanup-mine"])
        }
    }

    @Test func theNodeCountsUnderANewIDAfterACleanupAndAfterARestart() throws {
        var node = RestartedEngine()
        node.tables = [
            EngineChange.definition.replacingColumns(
                EngineChange.definition.columns + [ColumnDefinition(name: "n", id: 9, kind: .regular, type: .counter)])
        ]
        let host = UUID(high: 1, low: 2)
        let original = UUID(high: 1, low: 2 ^ EngineChange.table.high ^ EngineChange.table.low)
        try node.run { test in
            #expect(test.engine.shards[0].table(EngineChange.table)?.counterID(of: host) == original)
            try await RecoverableDropTests.drop(test, .cleanup)
        }
        try node.run { test in
            let table: TableStore = try #require(test.engine.shards[0].table(EngineChange.table))
            #expect(table.counterID(of: host) != original)
        }
    }

    @Test func theNodeCountsUnderANewIDAfterATruncation() throws {
        var node = RestartedEngine()
        node.tables = [
            EngineChange.definition.replacingColumns(
                EngineChange.definition.columns + [ColumnDefinition(name: "n", id: 9, kind: .regular, type: .counter)])
        ]
        let host = UUID(high: 1, low: 2)
        let original = UUID(high: 1, low: 2 ^ EngineChange.table.high ^ EngineChange.table.low)
        try node.run { test in try await test.engine.truncate(id: EngineChange.table) }
        try node.run { test in
            let table: TableStore = try #require(test.engine.shards[0].table(EngineChange.table))
            #expect(table.counterID(of: host) != original)
        }
    }

    @Test func aNewDataDirectoryKeepsAnOldCommitLogWithoutReplayingIt() throws {
        var node = RestartedEngine()
        try node.run(closes: false) { test in try await test.write(0..<10) }
        node.options.dataDirectory = "/var/other"
        try node.run { test in
            let keys: [UInt8] = try await test.liveKeys()
            #expect(keys.isEmpty)
            #expect(test.engine.startupMessages.contains { $0.contains("/var/log/orphaned-") })
        }
        #expect(node.machine.disk.files().contains { $0.hasPrefix("/var/log/orphaned-") })
        try node.run { _ in }
        node.options.dataDirectory = "/var/data"
        let refusal = #expect(throws: StorageError.self) { try node.run { _ in } }
        #expect("\(String(describing: refusal))".contains("/var/log/orphaned-"))
    }

    @Test func anotherNumberOfShardsReusesNoGeneration() throws {
        let node = RestartedEngine()
        try node.run { test in
            for key in UInt8(0)..<3 {
                try await test.write(key..<key + 1)
                try await test.engine.flush()
            }
        }
        let host: Host = node.machine.restart()
        let generations: [UInt64] = try node.world.run(on: host.loops[0]) {
            let folders = ShardFolders(disk: host.disk, dataDirectory: "/var/data", health: StorageHealth())
            return try await folders.open(shardCount: 2).manifests.flatMap(\.tables).flatMap(\.files).map(\.generation)
        }
        #expect(!generations.isEmpty && generations.allSatisfy { $0 > 3 })
    }

    @Test func incrementalBackupsHaveWhatWasReplayed() throws {
        var node = RestartedEngine()
        node.options.hasIncrementalBackups = true
        try node.run(closes: false) { test in try await test.write(0..<10) }
        try node.run { _ in }
        #expect(node.machine.disk.files(under: "/var/data/backups").count == 1)
    }

    @Test func incrementalBackupsHaveTheSchemaAlsoOfWhatWasReplayed() throws {
        var node = RestartedEngine()
        node.options.hasIncrementalBackups = true
        let disk: SimulatedDisk = node.machine.disk
        try node.run(closes: false) { test in try await test.write(0..<10) }
        try node.run { test in
            test.engine.describeTables { _ in "first" }
            try await test.engine.setBackups(true)
        }
        let path: String = try #require(disk.files(under: "/var/data/backups").first { $0.hasSuffix("/schema.cql") })
        #expect(disk.contents(of: path) == Array("first\n".utf8))
        try node.run { test in
            test.engine.describeTables { _ in "second" }
            try await test.write(10..<20)
            try await test.engine.flush()
        }
        #expect(disk.contents(of: path) == Array("second\n".utf8))
    }

    /// The manifest is put back as if the process had ended between the link and the edit.
    @Test func aBackupNameThatACrashLeftBehindOmitsNoSSTable() throws {
        var node = RestartedEngine()
        node.options.hasIncrementalBackups = true
        let disk: SimulatedDisk = node.machine.disk
        try node.run { test in
            try await test.write(0..<10)
            try await test.engine.flush()
        }
        let manifests: [(String, [UInt8])] = disk.files(under: "/var/data/shards-1")
            .filter { $0.contains("/manifest") }.map { ($0, disk.contents(of: $0) ?? []) }
        for _ in 0..<2 {
            try node.run { test in
                try await test.write(10..<20)
                try await test.engine.flush()
                #expect(test.engine.health.count(of: .backup) == 0)
            }
            for (path, bytes) in manifests { disk.putFile(bytes, at: path) }
        }
        #expect(disk.files(under: "/var/data/backups").count >= 3)
    }
}
