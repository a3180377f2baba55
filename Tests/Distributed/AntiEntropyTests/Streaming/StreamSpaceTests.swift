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
                    StreamWorld.table, .all, from: StreamWorld.id(0), title: "", copiesAll: true)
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
