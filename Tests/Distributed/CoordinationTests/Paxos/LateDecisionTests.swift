import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Storage
import Synchronization
import Testing

/// Decisions that reach a replica long after they were made, when tombstones may have been purged.
@Suite struct LateDecisionTests {
    private static let key: [UInt8] = Array("a".utf8)
    /// Longer than any request takes.
    private static let longTime: Duration = .seconds(130)

    @Test(arguments: [0, 2]) func aCatchUpDoesNotUndoADeletionThatFormerOptionsHavePurged(coordinator: Int) throws {
        try PaxosWorld(seed: 1).run { test in
            try await Self.decide(test, acceptedBy: [0, 1], committedBy: [0, 1])
            try await Self.deleteAndPurge(test)
            try await Self.alter(test) { $0.gcGraceSeconds = 864_000 }
            test.replicas.kill(1)
            #expect(try await test.serialRead("a", through: try #require(test.node(coordinator))) == nil)
            #expect(try await test.node(2)?.own("a") == nil)
            #expect(try await test.serialRead("a", through: try #require(test.node(coordinator))) == nil)
        }
    }

    @Test(arguments: ["repair", "timeout", "immediate", "disabled"], [0, 2])
    func aDecisionThatOneReplicaHasAppliedSurvivesACatchUp(mode: String, coordinator: Int) throws {
        try PaxosWorld(seed: 2).run { test in
            try await Self.decide(test, acceptedBy: [0, 1], committedBy: [0])
            await test.replicas.pause(Self.longTime)
            test.replicas.kill(1)
            try await Self.alter(test) { ($0.gcGraceSeconds, $0.tombstoneGC) = (0, ["mode": mode]) }
            #expect(try await test.serialRead("a", through: try #require(test.node(coordinator))) == "x")
            #expect(try await test.node(2)?.own("a") == "x")
            try await test.replicas.restart(1)
            test.replicas.kill(0)
            await test.replicas.pause(.seconds(1))
            #expect(try await test.serialRead("a", through: try #require(test.node(1))) == "x")
        }
    }

    @Test(arguments: [3, 130]) func aPausedCoordinatorDoesNotUndoALaterDecision(seconds: Int) throws {
        let wereFinishedByOthers = try [50, 100, 200, 400, 800, 1_600].map { microseconds in
            try PaxosWorld(seed: 1, nodes: 4).run {
                try await Self.pauseCoordinator(after: .microseconds(microseconds), for: seconds, $0)
            }
        }
        #expect(wereFinishedByOthers.contains(true))
    }

    private final class Acknowledgement: @unchecked Sendable {
        var isGiven = false
    }

    /// Returns whether the pause began between the proposal and the commit.
    private static func pauseCoordinator(after delay: Duration, for seconds: Int, _ test: PaxosWorld) async throws
        -> Bool
    {
        let owners = try #require(test.node(0)).plan("a", try #require(test.node(0)).shard("a")).set
        let outsider = try #require((0..<4).first { !owners.contains(ReplicaWorld.id($0)) })
        let coordinator = try #require(test.node(outsider))
        let replicas = (0..<4).filter { $0 != outsider }.compactMap(test.node)
        try await alter(test) { $0.gcGraceSeconds = 0 }
        let late = Acknowledgement()
        let (loop, start) = (replicas[0].host.loops[0], test.now)
        let write = coordinator.host.background.run("write", on: coordinator.host.loops[0]) {
            let change = try? await test.change("a", through: coordinator) { _, _ in
                // A later ballot must not write again.
                guard test.now - start < 300_000_000 else { return nil }
                _ = loop.schedule(after: delay) { test.replicas.machines[outsider].suspend() }
                return "x"
            }
            // After so long, the others may have recorded it without its rows.
            if test.now - start > 100_000_000_000 { late.isGiven = change?.written != nil }
        }
        try await replicas[0].host.time.sleep(for: .milliseconds(300))
        let wasCommitted = try await replicas[0].own("a") != nil
        let isFinished = try await test.serialRead("a", through: replicas[0]) == "x"
        let indexes = (0..<4).filter { $0 != outsider }
        try await replicas[0].host.time.sleep(for: .milliseconds(300))
        try await decide(test, deletion(replicas[0]), acceptedBy: indexes, committedBy: indexes)
        try await replicas[0].host.time.sleep(for: .seconds(seconds))
        for node in replicas {
            try await node.engine.flush()
            try await node.engine.compact(table: ReplicaWorld.table)
        }
        test.replicas.machines[outsider].resume()
        await write.wait()
        try await replicas[0].host.time.sleep(for: .seconds(1))
        for node in replicas { #expect(try await node.own("a") == nil) }
        #expect(wasCommitted || !late.isGiven)
        return isFinished && !wasCommitted
    }

    @Test func aCatchUpBringsADeletionThatTheOthersHavePurged() throws {
        try PaxosWorld(seed: 3).run { test in
            let node = try #require(test.node(0))
            try await node.write("a", "old", at: 1, .all)
            try await Self.decide(test, Self.deletion(node), acceptedBy: [0, 1], committedBy: [0, 1])
            try await Self.purge(test)
            test.replicas.kill(1)
            _ = try await test.serialRead("a", through: node)
            #expect(try await node.own("a") == nil)
            #expect(try await test.node(2)?.own("a") == nil)
        }
    }

    @Test func aDecisionWhoseRowsWereCleanedUpIsAppliedAgain() throws {
        try PaxosWorld(seed: 4).run { test in
            try await Self.decide(test, acceptedBy: [0, 1], committedBy: [0])
            let node = try #require(test.node(0))
            try await node.engine.assign([ReplicaWorld.table: RangeMap(RangeAssignment(.former(.handover)))], epoch: 1)
            try await node.engine.releaseRanges(of: [ReplicaWorld.table])
            try await node.engine.cleanup()
            try await node.engine.assign(
                [ReplicaWorld.table: RangeMap(RangeAssignment(.owner(mayStartEmpty: true)))], epoch: 2)
            #expect(try await node.own("a") == nil)
            await test.replicas.pause(Self.longTime)
            test.replicas.kill(1)
            #expect(try await test.serialRead("a", through: node) == "x")
        }
    }

    @Test func aDecisionThatWasStreamedWithoutItsRowsIsApplied() throws {
        try PaxosWorld(seed: 4).run { test in
            try await Self.decide(test, acceptedBy: [0, 1], committedBy: [0])
            try await Self.streamState(test)
            test.replicas.kill(0)
            let change = try await test.change("a", through: try #require(test.node(1))) { seen, _ in
                seen == nil ? "y" : nil
            }
            #expect(change.written == nil && change.seen == "x")
        }
    }

    @Test(arguments: [false, true]) func aStreamedDecisionDoesNotUndoAPurgedDeletion(wasImmediate: Bool) throws {
        try PaxosWorld(seed: 5).run { test in
            try await Self.decide(test, acceptedBy: [0, 1], committedBy: [0])
            try await Self.deleteAndPurge(test)
            try await Self.streamState(test)
            let now: Int64 = try #require(test.node(0)).host.time.wallMicroseconds
            try await Self.alter(test) { options in
                guard wasImmediate else { return }
                options.gcGraceSeconds = 864_000
                var former: TableOptions = options
                former.tombstoneGC = ["mode": "immediate"]
                options.noteFormerGrace(of: former, atMicroseconds: now)
            }
            test.replicas.kill(0)
            #expect(try await test.serialRead("a", through: try #require(test.node(1))) == nil)
        }
    }

    @Test(arguments: ["repair", "timeout", "immediate", "disabled"], [false, true])
    func anUnfinishedValueIsAppliedUnlessARepairHasCoveredIt(mode: String, isRepaired: Bool) throws {
        try PaxosWorld(seed: 6).run { test in
            try await Self.decide(test, acceptedBy: [0, 1], committedBy: [0])
            try await isRepaired ? Self.deleteAndPurge(test) : Self.purge(test)
            try await Self.alter(test) { $0.tombstoneGC = ["mode": mode] }
            for case let node? in test.replicas.nodes where isRepaired {
                let seconds: Int64 = node.host.time.wallSeconds - 10
                node.watermark.seconds.store(seconds, ordering: .relaxed)
            }
            test.replicas.kill(0)
            #expect(try await test.serialRead("a", through: try #require(test.node(1))) == (isRepaired ? nil : "x"))
        }
    }

    @Test func aRecentUnfinishedValueWaitsIfARepairHasCoveredIt() throws {
        try PaxosWorld(seed: 6).run { test in
            try await Self.decide(test, acceptedBy: [0, 1], committedBy: [0])
            try await Self.deleteAndPurge(test, after: .seconds(20))
            for case let node? in test.replicas.nodes {
                let seconds: Int64 = node.host.time.wallSeconds - 10
                node.watermark.seconds.store(seconds, ordering: .relaxed)
            }
            test.replicas.kill(0)
            let node = try #require(test.node(1))
            await #expect(throws: CoordinationFailure.self) { try await test.serialRead("a", through: node) }
            await test.replicas.pause(Self.longTime)
            #expect(try await test.serialRead("a", through: node) == nil)
        }
    }

    @Test(arguments: [false, true]) func aSupersededProposalDoesNotOutliveALoweredGracePeriod(isRaisedAgain: Bool)
        throws
    {
        try PaxosWorld(seed: 7).run { test in
            try await Self.alter(test) { $0.gcGraceSeconds = 864_000 }
            try await Self.decide(test, acceptedBy: [0], committedBy: [])
            await test.replicas.pause(.seconds(1))
            try await Self.alter(test) { $0.gcGraceSeconds = 3_600 }
            // A serial read that has found no row.
            try await Self.decide(test, [], acceptedBy: [1, 2], committedBy: [])
            let now: Int64 = try #require(test.node(0)).host.time.wallMicroseconds
            try await Self.alter(test) { options in
                guard isRaisedAgain else { return }
                let former: TableOptions = options
                options.gcGraceSeconds = 864_000
                options.noteFormerGrace(of: former, atMicroseconds: now)
            }
            for machine in test.replicas.machines { machine.time.jump(byMicroseconds: 4 * 3_600_000_000) }
            test.replicas.kill(2)
            #expect(try await test.serialRead("a", through: try #require(test.node(1))) == nil)
        }
    }

    @Test func anUnfinishedValueIsKeptForTheGracePeriod() throws {
        try PaxosWorld(seed: 8).run { test in
            try await Self.alter(test) { $0.gcGraceSeconds = 864_000 }
            try await Self.decide(test, acceptedBy: [0, 2], committedBy: [])
            for machine in test.replicas.machines { machine.time.jump(byMicroseconds: 4 * 3_600_000_000) }
            test.replicas.kill(2)
            #expect(try await test.serialRead("a", through: try #require(test.node(1))) == "x")
        }
    }

    // MARK: Steps

    /// Leaves a decision as a coordinator does whose messages have reached only some nodes. By default it writes "x".
    private static func decide(
        _ test: PaxosWorld, _ mutation: [UInt8]? = nil, acceptedBy: [Int], committedBy: [Int]
    ) async throws {
        let now: Int64 = try #require(test.node(0)).host.time.wallMicroseconds
        let value = PaxosProposal(
            ballot: Ballot(microseconds: now, tie: 1), mutation: mutation ?? ReplicaWorld.mutation("a", "x", at: now))
        for index in acceptedBy {
            let node = try #require(test.node(index))
            let shard: Int = node.shard("a")
            let replica: PaxosReplica = test.acceptors(node)[shard]
            try await node.replica.run(on: shard) { _ in
                let stamp = PlacementStamp(epoch: 0, fingerprint: try node.plan("a", shard).set.fingerprint)
                let refusedBy: Ballot? = try await replica.propose(
                    PaxosPropose(placement: stamp, table: ReplicaWorld.table, key: key, proposal: value, decision: nil))
                #expect(refusedBy == nil)
                guard committedBy.contains(index) else { return }
                try await replica.commit(PaxosCommitMessage(table: ReplicaWorld.table, key: key, decision: value))
            }
        }
    }

    private static func deletion(_ node: ReplicaNode) -> [UInt8] {
        let bytes: [UInt8] = key
        let deletion = Deletion(timestamp: node.host.time.wallMicroseconds, localSeconds: node.host.time.wallSeconds)
        var writer = ByteWriter()
        var mutation = MutationWriter(
            table: ReplicaWorld.table, token: Token(ofKey: bytes.span.bytes), key: bytes.span.bytes, to: &writer)
        mutation.beginRows(&writer)
        let none: [UInt8] = []
        let start: Int = mutation.beginRow(clustering: none.span.bytes, to: &writer)
        RowWriter(marker: nil, baseTimestamp: deletion.timestamp, deletion: deletion, to: &writer).finish(&writer)
        mutation.endBody(start, &writer)
        mutation.beginRanges(&writer)
        mutation.finish(&writer)
        return writer.array()
    }

    private static func deleteAndPurge(_ test: PaxosWorld, after time: Duration = longTime) async throws {
        await test.replicas.pause(.seconds(1))
        for case let node? in test.replicas.nodes { try await node.replica.apply(deletion(node)) }
        try await purge(test, after: time)
    }

    /// Lets time pass and compacts without a grace period.
    private static func purge(_ test: PaxosWorld, after time: Duration = longTime) async throws {
        try await alter(test) { $0.gcGraceSeconds = 0 }
        await test.replicas.pause(time)
        for case let node? in test.replicas.nodes {
            try await node.engine.flush()
            try await node.engine.compact(table: ReplicaWorld.table)
        }
    }

    private static func alter(_ test: PaxosWorld, _ change: (inout TableOptions) -> Void) async throws {
        for case let node? in test.replicas.nodes {
            let found: TableDefinition? = try await node.replica.run(on: 0) {
                $0.store.table(ReplicaWorld.table)?.definition
            }
            var definition: TableDefinition = try #require(found)
            change(&definition.options)
            try await node.engine.alterTable(definition)
        }
    }

    /// Gives the other nodes the first one's row of `system.paxos`, as the stream of another keyspace does.
    private static func streamState(_ test: PaxosWorld) async throws {
        let source = try #require(test.node(0))
        let bytes: [UInt8] = key
        let page: ReadPage = try await source.replica.page(
            PageRequest(
                table: PaxosWorld.definition.id,
                command: ReadCommand(partitions: .one(token: Token(ofKey: bytes.span.bytes), key: bytes)),
                nowSeconds: source.host.time.wallSeconds, graceStart: 0, rowLimit: 10))
        // The only fragment, after its length.
        for index in 1...2 { try await test.node(index)?.replica.apply(Array(page.fragments.dropFirst(4))) }
    }
}
