import Cluster
import DataModel
import Environment
import Primitives
import Storage
import Testing

@testable import AntiEntropy
@testable import Coordination
@testable import CoordinationTests

/// A stream never undoes a DELETE or a TRUNCATE, and never passes off an incomplete replica as a complete one.
@Suite struct StreamedDeletionTests {
    private static let silent: @Sendable (Int, TokenRanges) async -> Void = { _, _ in }

    private static func token(_ key: [UInt8]) -> Token { Token(ofKey: key.span.bytes) }

    /// Deletes a partition so long ago that its tombstone is past the grace period.
    private static func delete(_ number: Int, on node: StreamNode) async throws {
        let bytes: [UInt8] = RepairChange(key: "key\(number)", kinds: [.deletePartition], timestamp: 20, nowSeconds: 1)
            .encoded(table: StreamWorld.table)
        let shard: ShardStore = node.engine.shard(of: token(StreamedTable.key(number)))
        try await LoopWork<Void, any Error>("delete", on: shard.loop, of: node.host) {
            guard let table = shard.table(StreamWorld.table) else { throw StorageError.closed }
            _ = try shard.apply(bytes.span.bytes, to: table)
        }.value()
    }

    /// The source compacts and restarts after the n-th request, when some files or rows have arrived and others have not.
    @Test(arguments: 1..<14) func aResumedStreamDoesNotBringBackPurgedRows(_ requestCount: Int) throws {
        let test = StreamWorld(seed: UInt64(requestCount))
        test.settings.entireSSTableByteCount = 1
        try test.run(shards: [1, 1 + requestCount % 2]) { test in
            let (source, target) = (test.nodes[0], test.nodes[1])
            try await source.engine.setAutoCompactionEnabled(false, tables: [StreamWorld.table])
            for number in 0..<10 { try await source.write(number) }
            try await source.engine.flush()
            for number in 0..<10 { try await StreamedDeletionTests.delete(number, on: source) }
            for number in 100..<200 { try await source.write(number, rows: 0..<20) }
            try await source.engine.flush()
            var untilRestart: Int = requestCount
            test.watch = { verb, node in
                guard verb == .streamFile || verb == .streamRows else { return }
                untilRestart -= 1
                guard untilRestart == 0 else { return }
                await #expect(throws: Never.self) { try await node.engine.compact(table: StreamWorld.table) }
                node.makeStreams()
            }
            try await target.receiver.pull(test.pull([.wholeRing]), held: StreamedDeletionTests.silent)
            let expected: [[UInt8]: Int] = try await source.rows()
            #expect(expected.count == 100)
            #expect(try await target.rows() == expected)
        }
    }

    /// The SSTable whose tombstone is gone travels whole or as rows.
    @Test(arguments: [1, 1_000], [false, true])
    func streamedSSTablesKeepTheirDeletionSummaries(entireSSTableByteCount: Int, isOlderSource: Bool) throws {
        let test = StreamWorld(seed: 30)
        test.settings.entireSSTableByteCount = entireSSTableByteCount
        try test.run(shards: [1, 1]) { test in
            let (source, target) = (test.nodes[0], test.nodes[1])
            try await source.write(0)
            try await StreamedDeletionTests.delete(1, on: source)
            try await source.engine.compact(table: StreamWorld.table)
            for number in 100..<200 { try await source.write(number, rows: 0..<20) }
            if isOlderSource {
                source.handlers[.streamDeletions] = { _ in throw Refusal(code: TransportFailure.noHandler, reason: "") }
            }
            try await target.receiver.pull(test.pull([.wholeRing]), held: StreamedDeletionTests.silent)
            let capture = try await target.engine.capture(
                table: StreamWorld.table, ranges: .all, entireSSTableByteCount: 1)
            #expect(capture?.deletions.map(\.firstDeletionSeconds).sorted() == [isOlderSource ? .max : 1, .max, .max])
        }
    }

    @Test func aTombstoneFromOneSourceStaysUntilTheOthersHaveSentTheirRows() throws {
        try StreamWorld(seed: 20).run(shards: [1, 1, 1]) { test in
            let target: StreamNode = test.nodes[2]
            let (watermarks, time): (RepairWatermarks, any TimeSource) = (target.watermarks, target.host.time)
            try await target.engine.setPurgeRule { table in
                TombstonePurge(mode: .timeout, graceSeconds: 0).start(
                    table.id, watermarks, nowSeconds: time.wallSeconds)
            }
            try await StreamedDeletionTests.delete(1, on: test.nodes[0])
            try await test.nodes[1].write(1)
            test.watch = { verb, node in
                guard verb == .streamOpen, node === test.nodes[1] else { return }
                await #expect(throws: Never.self) { try await target.engine.compact(table: StreamWorld.table) }
            }
            try await target.receiver.pull(
                test.pull([.wholeRing], sources: [0, 1]), held: StreamedDeletionTests.silent)
            #expect(try await target.rows().isEmpty)
            try await target.engine.compact(table: StreamWorld.table)
            #expect(try await target.engine.statistics(of: StreamWorld.table).sstableCount == 0)
        }
    }

    /// The source forgets who has fetched from it, as after a restart, so it does not tell the receiver to truncate again.
    @Test func aSourceThatHasNotFinishedATruncationYetIsWaitedFor() throws {
        try StreamWorld(seed: 21).run(shards: [1, 1]) { test in
            let (source, target) = (test.nodes[0], test.nodes[1])
            let stamp: Int64 = target.host.time.wallMicroseconds
            @Sendable func truncate(_ node: StreamNode) async throws {
                _ = try await node.truncations.begin(StreamWorld.table, stamp: stamp, at: stamp)
                try await node.engine.truncate(id: StreamWorld.table)
                node.truncations.finish(StreamWorld.table, stamp: stamp)
            }
            try await source.write(1)
            try await LoopWork("truncate", on: target.host.loops[0], of: target.host) { try await truncate(target) }
                .value()
            let late = LoopWork<Void, any Error>("truncate", on: source.host.loops[0], of: source.host) {
                try await source.host.time.sleep(for: .seconds(3))
                try await truncate(source)
            }
            try await target.receiver.pull(test.pull([.wholeRing]), held: StreamedDeletionTests.silent)
            try await late.value()
            #expect(try await target.rows().isEmpty)
        }
    }

    @Test func aTruncationDoesNotWaitForAFetcherThatHasLeftTheRing() throws {
        try StreamWorld(seed: 25).run(shards: [1, 1]) { test in
            let (source, target) = (test.nodes[0], test.nodes[1])
            try await source.write(1)
            try await target.receiver.pull(test.pull([.wholeRing]), held: StreamedDeletionTests.silent)
            target.isDead = true
            await #expect(throws: MessageFailure.self) { try await source.truncate() }
            source.source.ignoreFetchers { $0 == StreamWorld.id(1) }
            try await source.truncate()
        }
    }

    @Test func aSalvageThatIsCancelledWhileItCommitsFails() throws {
        try StreamWorld(seed: 23).run(shards: [1, 1]) { test in
            let (source, target) = (test.nodes[0], test.nodes[1])
            try await source.write(0)
            try await source.engine.markIncomplete(
                TokenRanges([Token.maximum...Token.maximum]), tables: [StreamWorld.table], .lost)
            await #expect(throws: StreamFailure.cancelled) {
                try await target.receiver.salvage(StreamWorld.table, .all, from: source.id, title: "Self-healing") {
                    target.receiver.cancelPulls(of: [StreamWorld.table], outside: .none)
                }
            }
        }
    }

    @Test func aSourceReportsTheFailedCheckOfARejectedSSTable() throws {
        let world = StreamWorld(seed: 24)
        world.settings.entireSSTableByteCount = 1
        try world.run(shards: [1, 1]) { test in
            let (source, target) = (test.nodes[0], test.nodes[1])
            for number in 0..<50 { try await source.write(number, rows: 0..<30) }
            try await source.engine.flush()
            let token: Token = StreamedDeletionTests.token(StreamedTable.key(0))
            let path: String = try #require(try await source.engine.files(of: StreamWorld.table, holding: token).first)
            let file: any DiskFile = try await source.host.disk.open(path, .update)
            try await file.write([UInt8](repeating: 0x55, count: 8), at: file.byteCount / 3)
            await file.close()
            await #expect(throws: StreamFailure.self) {
                try await target.receiver.pull(test.pull([.wholeRing]), held: StreamedDeletionTests.silent)
            }
            try await source.host.time.sleep(for: .seconds(5))
            #expect(source.unverifiedPaths == [path])
        }
    }

    @Test func aCorruptSourceRefusesAPullAndGivesWhatItHasToASalvage() throws {
        try StreamWorld(seed: 22).run(shards: [1, 2]) { test in
            let (source, target) = (test.nodes[0], test.nodes[1])
            for number in 0..<200 {
                try await source.write(number, rows: 0..<30)
                if number % 50 == 49 { try await source.engine.flush() }
            }
            try await source.engine.compact(table: StreamWorld.table)
            let token: Token = StreamedDeletionTests.token(StreamedTable.key(0))
            let paths: [String] = try await source.engine.files(of: StreamWorld.table, holding: token)
            let path: String = try #require(paths.first)
            let file: any DiskFile = try await source.host.disk.open(path, .update)
            try await file.write([UInt8](repeating: 0x55, count: 8), at: file.byteCount / 3)
            await file.close()
            #expect(try await source.engine.verify(table: StreamWorld.table).corruptions.count == 1)
            let failure = await #expect(throws: StreamFailure.self) {
                try await target.receiver.pull(test.pull([.wholeRing]), held: StreamedDeletionTests.silent)
            }
            #expect(failure?.description.contains("has lost data") == true)
            #expect(try await target.rows().isEmpty)
            let salvaged: SalvagedRanges = try await target.receiver.salvage(
                StreamWorld.table, .all, from: source.id, title: "Self-healing")
            let rows: [[UInt8]: Int] = try await target.rows()
            let whole: [[UInt8]] = (0..<200).map(StreamedTable.key).filter {
                !salvaged.lacking.contains(StreamedDeletionTests.token($0))
            }
            #expect((1..<200).contains(whole.count))
            #expect(whole.allSatisfy { rows[$0] == 30 })
        }
    }

    @Test func streamedSSTablesAreLinkedForIncrementalBackups() throws {
        try StreamWorld(seed: 23).run(shards: [1, 1]) { test in
            let target: StreamNode = test.nodes[1]
            try await target.engine.setBackups(true)
            try await test.nodes[0].write(1)
            try await target.receiver.pull(test.pull([.wholeRing]), held: StreamedDeletionTests.silent)
            let folder: String =
                "/data/backups/" + (try #require(try await target.host.disk.list("/data/backups").first))
            let files: [String] = try await target.host.disk.list(folder).map { folder + "/" + $0 }
            try await target.engine.truncate(id: StreamWorld.table)
            try await target.engine.importFiles(files, into: StreamWorld.table, verifies: true)
            #expect(try await target.rows().count == 1)
            #expect(try await target.host.disk.list(folder).count == 2)
        }
    }

    @Test(arguments: [false, true]) func aTruncationOrADropRefusesAnImportInProgress(_ isDropped: Bool) throws {
        try StreamWorld(seed: 24).run(shards: [2]) { test in
            let node: StreamNode = test.nodes[0]
            for number in 0..<300 { try await node.write(number, rows: 0..<20) }
            try await node.engine.snapshot(named: "s", tables: [StreamWorld.table])
            let folder: String = try #require(try await node.engine.snapshots().first?.folder)
            let files: [String] = try await node.host.disk.list(folder).filter { $0.hasSuffix(".sst") }
            // Verifying the same files many times makes the import last.
            let paths: [String] = (0..<20).flatMap { _ in files.map { folder + "/" + $0 } }
            let work = LoopWork<TableIngest.Outcome, any Error>("import", on: node.host.loops[0], of: node.host) {
                try await node.engine.importFiles(paths, into: StreamWorld.table, verifies: true)
            }
            try await node.host.time.sleep(for: .milliseconds(1))
            if isDropped {
                try await node.engine.dropTable(id: StreamWorld.table)
                try await node.engine.createTable(StreamWorld.definition(StreamWorld.table, "t"))
            } else {
                try await node.engine.truncate(id: StreamWorld.table)
            }
            #expect(try await work.value() == (isDropped ? .dropped : .truncated))
            #expect(try await node.rows().isEmpty)
        }
    }
}
