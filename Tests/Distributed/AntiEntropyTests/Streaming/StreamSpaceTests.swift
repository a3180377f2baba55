import Cluster
import DataModel
import Environment
import Primitives
import SimulatedHost
import Storage
import Testing

@testable import AntiEntropy
@testable import Coordination
@testable import CoordinationTests

/// A stream is refused if it cannot fit, and only then.
@Suite struct StreamSpaceTests {
    @Test(arguments: [1, 3], [1, 3]) func aNearlyFullNodeIsReplacedOnAnEqualDisk(versionCount: Int, shardCount: Int)
        throws
    {
        let test = StreamWorld(seed: 1)
        (test.settings.entireSSTableByteCount, test.settings.chunkByteCount) = (0, 64 << 10)
        try test.run(shards: [2, 1, shardCount]) { test in
            let changes = test.partitions(0..<200, byteCount: 2_000)
            for _ in 0..<versionCount { try await test.nodes[0].store(changes) }
            try await test.nodes[1].store(changes)
            try await test.nodes[2].store(Array(changes[..<3]))
            test.leaveFree(try await test.nodes[1].storedByteCount() * 100 / 85, on: 2)
            try await test.pullToLast()
            #expect(try await test.nodes[2].rows().count == 200)
            #expect((test.requestCounts[.streamFile] != nil) == (versionCount == 1))
        }
    }

    /// The clustering ranges of the SSTables show the size of a time series, unless each also has the first row.
    @Test(arguments: [false, true]) func aTimeSeriesThatCannotFitIsTriedAtMostOnce(isHidden: Bool) throws {
        let test = StreamWorld(seed: 4)
        test.settings.chunkByteCount = 16 << 10
        try test.run(shards: [1, 1]) { test in
            for day in 0..<8 {
                try await test.nodes[0].store(
                    test.partitions(0..<10, rows: (10 * day)..<(10 * day + 10), byteCount: 8_000)
                        + (isHidden ? test.partitions(0..<10) : []))
            }
            test.leaveFree(4_000_000, on: 1)
            if isHidden { await #expect(throws: StreamFailure.self) { try await test.pullToLast() } }
            let failure = await #expect(throws: StreamFailure.self) { try await test.pullToLast() }
            #expect(failure?.description.hasPrefix("Not enough disk space") == true && test.wireByteCount < 10_000)
            test.leaveFree(8_000_000, on: 1)
            try await test.pullToLast()
            #expect(try await test.nodes[1].repairHash() == test.nodes[0].repairHash())
        }
    }

    private static func halves(_ test: StreamWorld) -> StreamReceiver.Pull {
        var pull = test.pull([.wholeRing])
        pull.parts = [Token(ordinal: 1)...Token(-1), Token(0)...Token.maximum].map {
            StreamReceiver.Part(tables: [StreamWorld.table], ranges: TokenRanges([$0]), sources: [StreamWorld.id(0)])
        }
        return pull
    }

    @Test func theDuplicatesOfOnePartDoNotTakeTheSpaceOfTheNext() throws {
        let test = StreamWorld(seed: 7)
        (test.settings.partCount, test.settings.chunkByteCount, test.settings.entireSSTableByteCount) = (1, 16 << 10, 0)
        try test.run(shards: [2, 1]) { test in
            let changes = test.partitions(0..<400, byteCount: 2_000)
            try await test.nodes[0].store(changes)
            try await test.nodes[0].store(Array(changes[..<100]))
            try await test.nodes[1].store([])
            test.leaveFree(1_000_000, on: 1)
            try await test.nodes[1].receiver.pull(Self.halves(test)) { _, _ in }
            #expect(try await test.nodes[1].rows().count == 400 && test.requestCounts[.streamFile] == nil)
        }
    }

    @Test func aComparisonIsNotRefusedForWhatItsSourceHasNotCompacted() throws {
        try StreamWorld(seed: 8).run(shards: [1, 1]) { test in
            let (kept, deleted) = (
                test.partitions(0..<100, byteCount: 2_000), test.partitions(100..<400, byteCount: 2_000)
            )
            let deletions = deleted.map {
                RepairChange(key: $0.key, kinds: [.deletePartition], timestamp: 20, nowSeconds: 1)
            }
            try await test.nodes[0].store(kept + deleted)
            try await test.nodes[0].store(deletions)
            try await test.nodes[1].store(kept + deletions)
            test.leaveFree(50_000, on: 1)
            try await test.nodes[1].receiver.pull(Self.halves(test)) { _, _ in }
            #expect(test.nodes[1].receivedRowCount == 0)
        }
    }

    @Test func partsThatFitOnlyOneByOneAreRefusedBeforeAnyIsStored() throws {
        let test = StreamWorld(seed: 5)
        (test.settings.partCount, test.settings.chunkByteCount) = (1, 16 << 10)
        try test.run(shards: [1, 2]) { test in
            try await test.nodes[0].store(test.partitions(0..<400, byteCount: 2_000))
            try await test.nodes[1].store([])
            let pull = Self.halves(test)
            test.leaveFree(600_000, on: 1)
            for _ in 0..<2 {
                let failure = await #expect(throws: StreamFailure.self) {
                    try await test.nodes[1].receiver.pull(pull) { _, _ in }
                }
                #expect(failure?.description.hasPrefix("Not enough disk space to stream all tables") == true)
                #expect(test.requestCounts[.streamOpen] == 2 && test.requestCounts[.streamRows] == nil)
            }
            test.leaveFree(1_000_000, on: 1)
            try await test.nodes[1].receiver.pull(pull) { _, _ in }
            #expect(try await test.nodes[1].rows().count == 400)
        }
    }

    @Test(arguments: ["overwrites", "static rows", "rows", "ranges", "partitions"])
    func aSourceThatHasMissedChangesTakesNoSpace(kind: String) throws {
        let test = StreamWorld(seed: 6)
        test.settings.chunkByteCount = 16 << 10
        try test.run(shards: [1, 1, 2]) { test in
            let old = test.partitions(0..<200, byteCount: 2_000).map { row in
                guard kind == "static rows", case .row(_, let value, _) = row.kinds[0] else { return row }
                return RepairChange(key: row.key, kinds: [.setStatic(value)], timestamp: 10, nowSeconds: 1)
            }
            let change: RepairChange.Kind =
                switch kind {
                case "overwrites": .row("r10000", value: "new")
                case "static rows": .setStatic("new")
                case "rows": .deleteRow("r10000")
                case "ranges": .deleteRange("r1", "r2")
                default: .deletePartition
                }
            let missed = old.map { RepairChange(key: $0.key, kinds: [change], timestamp: 20, nowSeconds: 1) }
            let (shared, own) = (test.partitions(200..<400, byteCount: 2_000), test.partitions(400..<402))
            try await test.nodes[0].store(old + shared + missed)
            try await test.nodes[1].store(old + shared + own)
            try await test.nodes[2].store([])
            test.leaveFree(600_000, on: 2)
            try await test.pullToLast()
            try await test.nodes[0].store(own)
            #expect(try await test.nodes[2].repairHash() == test.nodes[0].repairHash())
            #expect(try await test.nodes[2].storedByteCount() < 500_000)
        }
    }

    @Test func anSSTableThatShardsShareIsStoredOnce() throws {
        let test = StreamWorld(seed: 2)
        test.settings.entireSSTableByteCount = 0
        try test.run(shards: [1, 3, 1]) { test in
            try await test.nodes[0].store(test.partitions(0..<200, byteCount: 1_000))
            for index in [1, 2] {
                try await test.nodes[index].store([])
                try await test.nodes[index].receiver.pull(test.pull([.wholeRing], sources: [index - 1])) { _, _ in }
            }
            #expect(try await test.nodes[2].rows().count == 200)
            #expect(try await test.nodes[2].storedByteCount() < test.nodes[0].storedByteCount() * 11 / 10)
        }
    }

    @Test func streamsAndCompactionsLeaveTheSpaceOfARunningStream() throws {
        try StreamWorld(seed: 3).run(shards: [1, 1]) { test in
            let target = test.nodes[1]
            try await test.nodes[0].store(test.partitions(0..<200, byteCount: 1_000))
            for _ in 0..<2 { try await target.store(test.partitions(200..<260, byteCount: 1_000)) }
            test.leaveFree(270_000, on: 1)
            @Sendable func copy() async throws {
                _ = try await target.receiver.salvage(
                    StreamWorld.table, .all, from: StreamWorld.id(0), title: "", duplicates: .all)
            }
            test.watch = { verb, _ in
                guard verb == .streamRows else { return }
                test.watch = { _, _ in }
                let failure = await #expect(throws: StreamFailure.self) { try await copy() }
                #expect(
                    failure?.description.hasPrefix("Not enough disk space to stream ks.t from node 1: it needs") == true
                )
                #expect(test.requestCounts[.streamRows] == 1)
                await #expect(throws: StorageError.self) { try await target.engine.compact(table: StreamWorld.table) }
                target.receiver.cancelPulls(of: [StreamWorld.table], outside: .none)
            }
            await #expect(throws: StreamFailure.cancelled) { try await copy() }
            try await copy()
            #expect(try await target.rows().count == 260)
        }
    }
}
