import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Storage
@testable import Tables

@Suite struct StoredRangeStateTests {
    private static func regain(_ test: EngineUnderTest, epoch: UInt64) async throws {
        var assignment = RangeAssignment(.pending)
        assignment.start = .epoch(5, isPresumedKnown: false)
        try await test.engine.assign([EngineChange.table: RangeMap(assignment)], epoch: epoch)
    }

    @Test(arguments: [false, true]) func aNewOwnershipHidesEarlierRowsAndKeepsLaterOnes(compacts: Bool) throws {
        var node = RestartedEngine()
        node.options.manifestFormat = .rangeStates
        node.options.isCompactionEnabled = false
        try node.run(closes: false) { test in
            try await test.write(0..<5)
            try await test.engine.flush()
            try await test.write(5..<10)
            try await Self.regain(test, epoch: 5)
            try await test.write(8..<12, at: 1)
            let key: [UInt8] = [3]
            let table = try #require(test.engine.shards[0].table(EngineChange.table))
            #expect(
                try table.cursor(ReadCommand(partitions: .one(token: Token(ofKey: key.span.bytes), key: key))).step()
                    == .end)
            #expect(try await test.liveKeys() == Array(8..<12))
        }
        try node.run { test in
            #expect(test.engine.health.states(of: EngineChange.table) == RangeMap(.receiving))
            try await Self.regain(test, epoch: 6)
            if compacts {
                try await test.engine.compact(table: EngineChange.table)
            } else {
                try await test.engine.cleanup()
            }
            #expect(try await test.liveKeys() == Array(8..<12))
            #expect(try await test.engine.statistics(of: EngineChange.table).rowCount == 4)
        }
    }

    @Test(arguments: [ShardManifest.Format.records, .rangeStates], [ReplicaState.Reason.unstreamed, .outdated, .lost])
    func incompleteRangesSurviveARestartInEveryFormat(format: ShardManifest.Format, reason: ReplicaState.Reason) throws
    {
        var node = RestartedEngine()
        node.options.manifestFormat = format
        let tokens = TokenRanges([Token(-9)...Token(-5), Token(7)...Token.maximum])
        try node.run(closes: false) { try await $0.engine.markIncomplete(tokens, tables: [EngineChange.table], reason) }
        try node.run { test in
            #expect(test.engine.health.states(of: EngineChange.table).tokens { $0.reason == reason } == tokens)
            await #expect(throws: StorageError.self) { try await test.liveKeys() }
        }
    }

    @Test func nothingIsDeletedAfterAStartUntilItIsReleasedAgain() throws {
        var node = RestartedEngine()
        node.options.manifestFormat = .rangeStates
        node.options.isCompactionEnabled = false
        try node.run { test in
            try await test.engine.setOwnedRanges(TokenRanges.none, tables: nil)
            try await test.write(0..<5)
        }
        try node.run { test in
            try await test.engine.cleanup()
            #expect(try await test.liveKeys() == Array(0..<5))
        }
    }
}
