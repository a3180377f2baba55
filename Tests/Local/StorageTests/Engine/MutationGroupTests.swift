import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Storage

/// Mutations of two tables in one record of the commit log.
@Suite struct MutationGroupTests {
    private static let other = UUID(high: 5, low: 5)

    private static func node(_ sync: StorageOptions.Sync) -> RestartedEngine {
        var node = RestartedEngine()
        var second: TableDefinition = EngineChange.definition
        second.id = other
        second.name = "other"
        node.tables.append(second)
        node.options.sync = sync
        node.options.commitFailurePolicy = .ignore
        node.logLoss = .final
        return node
    }

    private static func mutation(_ table: UUID, value: UInt8) -> [UInt8] {
        EngineChange(key: [1], kind: .insert(row: 1, value: value, ttl: 0), timestamp: 10, nowSeconds: 1_000)
            .encoded(table: table)
    }

    private static func apply(_ second: [UInt8], to test: EngineUnderTest) async throws {
        let shard: ShardStore = test.engine.shards[0]
        let position: LogPosition = try shard.apply(together: [
            (mutation(EngineChange.table, value: 20), try #require(shard.table(EngineChange.table))),
            (second, try #require(shard.table(other))),
        ])
        try await test.waiters[0].wait(for: position, shard.log)
    }

    private static func counts(_ test: EngineUnderTest) async throws -> [Int] {
        [try await test.liveKeys().count, try await test.visible(table: other, now: test.host.time.wallSeconds).count]
    }

    @Test func eachTableOfAGroupRecordsItsWriteLatency() throws {
        try MutationGroupTests.node(.batch).run { test in
            try await MutationGroupTests.apply(
                MutationGroupTests.mutation(MutationGroupTests.other, value: 77), to: test)
            for id in [EngineChange.table, MutationGroupTests.other] {
                #expect(test.engine.shards[0].table(id)?.meters.writeNanoseconds.count == 1)
            }
        }
    }

    @Test(arguments: [StorageOptions.Sync.batch, .periodic(milliseconds: 100)])
    func aGroupIsReplayedAlsoAfterOneOfItsTablesWasFlushed(sync: StorageOptions.Sync) throws {
        let node: RestartedEngine = MutationGroupTests.node(sync)
        try node.run(closes: false) { test in
            try await MutationGroupTests.apply(
                MutationGroupTests.mutation(MutationGroupTests.other, value: 77), to: test)
            // Enough to fill several segments, none of which may be recycled before the group's.
            for first: UInt8 in stride(from: 0, to: 200, by: 25) {
                try await test.write(first..<(first + 25), .insert(row: 1, value: 200, ttl: 0))
                try await test.engine.flush(tables: [EngineChange.table])
            }
        }
        try node.run { test in
            #expect(test.engine.startupMessages.isEmpty)
            let counts: [Int] = try await MutationGroupTests.counts(test)
            #expect(counts == [200, 1])
        }
    }

    @Test(arguments: [true, false]) func aGroupIsReplayedWholeOrNotAtAll(isTorn: Bool) throws {
        let node: RestartedEngine = MutationGroupTests.node(.batch)
        try node.run(closes: false) { test in
            try await MutationGroupTests.apply(
                MutationGroupTests.mutation(MutationGroupTests.other, value: 77), to: test)
        }
        for path in node.machine.disk.files(under: "/var/log") where isTorn {
            guard let place = node.machine.disk.contents(of: path)?.firstRange(of: EngineChange.value(77)) else {
                continue
            }
            node.machine.disk.flipBit(0, ofByte: place.lowerBound, in: path)
        }
        try node.run { test in
            let counts: [Int] = try await MutationGroupTests.counts(test)
            #expect(counts == (isTorn ? [0, 0] : [1, 1]))
        }
    }

    @Test func oneInvalidMutationRefusesTheGroup() throws {
        try MutationGroupTests.node(.batch).run { test in
            let cut: [UInt8] = MutationGroupTests.mutation(MutationGroupTests.other, value: 77).dropLast(9)
            await #expect(throws: StorageError.self) { try await MutationGroupTests.apply(cut, to: test) }
            let counts: [Int] = try await MutationGroupTests.counts(test)
            #expect(counts == [0, 0])
        }
    }
}
