import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Storage
import Testing

/// What a replica checks when it applies a mutation.
@Suite struct WriteAdmissionTests {
    private static func hint(_ key: String, _ value: String = "x", at created: Int64, sent: WriteTicket?) -> Hint {
        var hint = Hint(
            createdMicroseconds: created, graceSeconds: 864_000, mutation: ReplicaWorld.mutation(key, value, at: 1))
        hint.sent = sent
        return hint
    }

    private static func truncate(_ test: CoordinatedWorld, from index: Int) async throws {
        try await test.nodes[index]?.truncation.truncate(
            ReplicaWorld.table, members: test.members, timeout: .seconds(60))
    }

    @Test func anAcknowledgedWriteThatReachesAReplicaAfterATruncationIsNotApplied() throws {
        let test = CoordinatedWorld(seed: 1)
        try test.run { test in
            try await test.nodes[0]?.write("a", "first", at: test.time, .all)
            var slow = LinkBehavior()
            slow.latency = SimulatedLatency(minimum: .seconds(1), maximum: .seconds(1))
            test.world.network.setLink(from: test.machines[0], to: test.machines[2], slow)
            try await test.nodes[0]?.write("a", "late", at: test.time, .quorum)
            try await Self.truncate(test, from: 1)
            await test.pause(.seconds(90))
            for node in test.nodes { #expect(try await node?.own("a") == nil) }
        }
    }

    @Test func aCoordinatorThatMissedATruncationStillWrites() throws {
        let test = CoordinatedWorld(seed: 2)
        try test.run { test in
            try await test.nodes[1]?.truncation.truncate(
                ReplicaWorld.table, members: Array(test.members[1...]), timeout: .seconds(60))
            try await test.nodes[0]?.write("a", "x", at: test.time, .all)
            for node in test.nodes { #expect(try await node?.own("a") == "x") }
        }
    }

    @Test(arguments: [false, true]) func aHintThatWasSentBeforeATruncationIsDiscarded(hasTicket: Bool) throws {
        let test = CoordinatedWorld(seed: 3)
        try test.run { test in
            let (sender, replica) = (try #require(test.nodes[0]), try #require(test.nodes[2]))
            let ticket: WriteTicket? = hasTicket ? WriteTicket(.hint, schemaEpoch: 0, truncation: 0) : nil
            let early: Hint = Self.hint("a", at: sender.clock.next(), sent: ticket)
            await test.pause(.milliseconds(10))
            try await Self.truncate(test, from: 1)
            try await replica.replica.apply(early)
            #expect(try await replica.own("a") == nil)
        }
    }

    @Test func aHintFromAFastClockWaitsUntilItsSenderKnowsOfTheTruncation() throws {
        let test = CoordinatedWorld(seed: 4)
        try test.run { test in
            let replica = try #require(test.nodes[2])
            try await Self.truncate(test, from: 1)
            let stamp: Int64 = replica.truncationTimes.started(ReplicaWorld.table)
            await #expect(throws: ReplicaError.truncated(stamp)) {
                try await replica.replica.apply(Self.hint("a", at: stamp + 1, sent: WriteTicket(.hint, truncation: 0)))
            }
            // A sender that knows has compared with its own clock, however slow that is.
            try await replica.replica.apply(Self.hint("b", at: stamp - 1, sent: WriteTicket(.hint, truncation: stamp)))
            #expect(try await replica.own("a") == nil)
            #expect(try await replica.own("b") == "x")
        }
    }

    @Test func anOversizedHintDoesNotBlockThoseBehindIt() throws {
        let test = CoordinatedWorld(seed: 5)
        try test.run { test in
            let (sender, replica) = (try #require(test.nodes[0]), try #require(test.nodes[2]))
            let now: Int64 = sender.clock.next()
            let large: Hint = Self.hint("a", String(repeating: "x", count: 200 << 10), at: now, sent: nil)
            let batch = HintBatch(target: replica.id, hints: [large, Self.hint("b", at: now, sent: nil)])
            _ = try await sender.messages.request(.hint, batch.bytes, to: replica.id, timeout: .seconds(5))
            #expect(try await replica.own("b") == "x")
            #expect(replica.missed.contains(ReplicaWorld.table, replica.token("a")...replica.token("a")))
        }
    }

    @Test(arguments: [true, false]) func aHintForSilentReplicasCountsAtAny(storesHints: Bool) throws {
        let test = CoordinatedWorld(seed: 6)
        try test.run { test in
            let node = try #require(test.nodes[0])
            try await node.write("a", "x", at: test.time, .all)
            var members: [Member] = test.members
            members[0].tokens = []
            try await node.take(members)
            await node.hints.setEnabled(storesHints)
            test.world.network.split([test.machines[0]], from: [test.machines[1], test.machines[2]])
            let timeout: CoordinationFailure = .writeTimedOut(.simple, .any, received: 0, required: 1)
            await PaxosCoordinatorTests.expect(storesHints ? nil : timeout) {
                try await node.write("a", "y", at: test.time, .any)
            }
            #expect(await node.hints.currentCounters().created == (storesHints ? 2 : 0))
        }
    }

    @Test func anOversizedWriteIsRefusedBeforeItBecomesAHint() throws {
        let test = CoordinatedWorld(seed: 6)
        try test.run { test in
            let node = try #require(test.nodes[0])
            await #expect(throws: StorageError.self) {
                try await node.write("a", String(repeating: "x", count: 200 << 10), at: test.time, .any)
            }
            #expect(await node.hints.currentCounters().created == 0)
        }
    }

    @Test func aReplicaWaitsForTheSchemaOfItsCoordinator() throws {
        let test = CoordinatedWorld(seed: 7)
        try test.run { test in
            let (node, behind) = (try #require(test.nodes[0]), try #require(test.nodes[2]))
            for other in test.nodes[0...1] {
                for shard in other?.replica.shards ?? [] { shard.reachSchema(epoch: 5) }
            }
            await #expect(throws: CoordinationFailure.writeTimedOut(.simple, .all, received: 2, required: 3)) {
                try await node.write("a", "x", at: test.time, .all)
            }
            #expect(try await behind.own("a") == nil)
            _ = behind.host.loops[0].schedule(after: .milliseconds(300)) {
                for shard in behind.replica.shards { shard.reachSchema(epoch: 5) }
            }
            try await node.write("b", "y", at: test.time, .all)
            #expect(try await behind.own("b") == "y")
        }
    }

    @Test func aSoleReplicaRefusesAWriteThatWasPlannedByAnotherPlacement() throws {
        let test = CoordinatedWorld(seed: 8)
        try test.run { test in
            let node = try #require(test.nodes[0])
            var ticket = WriteTicket(.client, placementEpoch: node.topology.epoch + 1)
            ticket.isSoleReplica = true
            await #expect(throws: ReplicaError.otherPlacement) {
                try await node.replica.apply(ReplicaWorld.mutation("a", "x", at: 1), ticket)
            }
            ticket.placementEpoch = node.topology.epoch
            try await node.replica.apply(ReplicaWorld.mutation("a", "y", at: 1), ticket)
            #expect(try await node.own("a") == "y")
        }
    }

    @Test func aWriteIsRefusedOnceItsPlacementIsSealed() throws {
        let test = CoordinatedWorld(seed: 9)
        try test.run { test in
            let node = try #require(test.nodes[0])
            await node.messages.requirePlacement(of: 8)
            await #expect(throws: ReplicaError.otherPlacement) {
                try await node.replica.apply(
                    ReplicaWorld.mutation("a", "x", at: 1), WriteTicket(.client, placementEpoch: 7))
            }
            try await node.replica.apply(
                ReplicaWorld.mutation("a", "y", at: 1), WriteTicket(.client, placementEpoch: 8))
            #expect(try await node.own("a") == "y")
        }
    }

    @Test func aBatchOfHintsKeepsItsTickets() throws {
        let ticket = WriteTicket(.hint, schemaEpoch: 7, truncation: 9)
        let batch = HintBatch(target: ReplicaWorld.id(1), hints: [Self.hint("a", at: 5, sent: ticket)])
        let bytes: [UInt8] = batch.bytes
        #expect(try HintBatch(bytes) == batch)
        for count in bytes.indices { #expect(throws: DecodingError.self) { try HintBatch(Array(bytes[..<count])) } }
    }
}
