import AdminProtocol
import CQL
import DataModel
import Driver
import Environment
import NodeCore
import SimulatedHost
import Simulation
import Testing

/// Hints and Paxos decisions that reach a replica long after they were made.
@Suite struct LateWriteTests {
    private static let insert = "INSERT INTO k.t (id, c, v) VALUES (1, 1, 'old')"
    private static let select = "SELECT c FROM k.t"

    /// Leaves a hint for node 2 on node 1, which is stopped with it; node 2 is up again afterwards.
    private static func holdHint(_ cluster: SimulatedCluster) async throws {
        await cluster.nodes[2].stop()
        try await cluster.waitUntilSeenDown([2])
        try await cluster.execute(insert, at: 1)
        await cluster.nodes[1].stop()
        try await cluster.nodes[2].restart()
        // The hint grows older than a short grace period.
        try await cluster.letTimePass(.seconds(10))
    }

    private static func releaseHint(_ cluster: SimulatedCluster) async throws {
        try await cluster.nodes[1].restart()
        try await cluster.waitUntilMembersAgree()
        try await cluster.waitUntilNoHintsAreLeft()
    }

    /// Lets requests arrive or time out, and waits for the hints and logged batches that they leave.
    private static func deliverLateWrites(_ cluster: SimulatedCluster) async throws {
        try await cluster.letTimePass(.seconds(5))
        try await cluster.waitUntilNoBatchesAreLeft()
        try await cluster.waitUntilNoHintsAreLeft()
    }

    @Test(arguments: [[], [1], [1, 864_000]]) func aHintDoesNotOutliveAnyGracePeriodOfItsTable(graces: [Int]) throws {
        try WriteFixture.started().run { cluster in
            try await Self.holdHint(cluster)
            for grace in graces { try await cluster.execute("ALTER TABLE k.t WITH gc_grace_seconds = \(grace)") }
            await cluster.nodes[2].stop()
            try await cluster.nodes[2].restart()
            try await Self.releaseHint(cluster)
            #expect(try await cluster.execute(Self.select, at: 2, .nodeLocal) == (graces.isEmpty ? ["1"] : []))
        }
    }

    @Test func aHintThatIsYoungerThanARaisedGracePeriodReachesANodeThatWasDown() throws {
        try WriteFixture.started(options: " WITH gc_grace_seconds = 0").run { cluster in
            await cluster.nodes[2].stop()
            try await cluster.execute("ALTER TABLE k.t WITH gc_grace_seconds = 864000")
            try await cluster.execute(Self.insert)
            try await cluster.letTimePass(.seconds(20))
            try await cluster.nodes[2].restart()
            try await cluster.waitUntil("the hint is delivered", within: 60) {
                (try? await cluster.execute(Self.select, at: 2, .nodeLocal)) == ["1"]
            }
            #expect(try await cluster.execute(Self.select, at: 2, .nodeLocal) == ["1"])
        }
    }

    @Test func aCounterTotalFromBeforeATruncationDoesNotSurviveIt() throws {
        try WriteFixture.started().run { cluster in
            try await cluster.execute("CREATE TABLE k.c (id int PRIMARY KEY, n counter)")
            try await cluster.execute("UPDATE k.c SET n = n + 1000 WHERE id = 1", at: 1, .all)
            // The leader hears of the truncation last, and counts once more before it does.
            var slow = LinkBehavior()
            slow.latency = SimulatedLatency(minimum: .milliseconds(400), maximum: .milliseconds(400))
            cluster.world.network.setLink(from: cluster.nodes[0].machine, to: cluster.nodes[1].machine, slow)
            async let truncated: [String] = cluster.execute("TRUNCATE k.c")
            try await cluster.letTimePass(.milliseconds(100))
            _ = try await AccessFixture.refusal {
                try await cluster.execute("UPDATE k.c SET n = n + 1 WHERE id = 1", at: 1)
            }
            _ = try await truncated
            try await Self.deliverLateWrites(cluster)
            #expect(try await cluster.execute("SELECT n FROM k.c", .all).allSatisfy { $0 == "1" })
        }
    }

    @Test func aBatchThatReachesItsKeeperAfterATruncationIsNotReplayed() throws {
        try WriteFixture.started(settings: ["write_request_timeout": "500ms"]).run { cluster in
            var slow = LinkBehavior()
            slow.latency = SimulatedLatency(minimum: .milliseconds(1_500), maximum: .milliseconds(1_500))
            cluster.world.network.setLink(from: cluster.nodes[0].machine, to: cluster.nodes[2].machine, slow)
            // Otherwise the coordinator would stand in for the slow endpoint.
            cluster.nodes[0].machine.disk.faults.isHung = true
            let error = await #expect(throws: CQLError.self) {
                try await cluster.execute(
                    "BEGIN BATCH \(Self.insert); INSERT INTO k.t (id, c) VALUES (2, 2); APPLY BATCH")
            }
            cluster.nodes[0].machine.disk.faults.isHung = false
            #expect(String(describing: error).contains("Operation timed out"))
            try await cluster.execute("TRUNCATE k.t", at: 1)
            try await Self.deliverLateWrites(cluster)
            #expect(try await cluster.execute(Self.select, at: 1, .all) == [])
        }
    }

    @Test func aKeeperThatHasOnlyHeardOfATruncationDoesNotReplayAnOlderBatch() throws {
        try WriteFixture.started(settings: ["write_request_timeout": "200ms"]).run { cluster in
            var slow = LinkBehavior()
            slow.latency = SimulatedLatency(minimum: .milliseconds(1_500), maximum: .milliseconds(1_500))
            cluster.world.network.setLink(from: cluster.nodes[0].machine, to: cluster.nodes[2].machine, slow)
            // Otherwise the coordinator would stand in for the slow endpoint.
            cluster.nodes[0].machine.disk.faults.isHung = true
            let error = await #expect(throws: CQLError.self) {
                try await cluster.execute(
                    "BEGIN BATCH \(Self.insert); INSERT INTO k.t (id, c) VALUES (2, 2); APPLY BATCH")
            }
            cluster.nodes[0].machine.disk.faults.isHung = false
            #expect(String(describing: error).contains("Operation timed out"))
            try await cluster.letTimePass(.milliseconds(1_800))
            async let truncated: [String] = cluster.execute("TRUNCATE k.t")
            try await cluster.letTimePass(.milliseconds(400))
            // The last node hears of the truncation from a replica that refuses this write.
            try await cluster.execute("DELETE FROM k.t WHERE id = 3", at: 2, .one)
            try await cluster.letTimePass(.milliseconds(100))
            _ = try await AdminClient("127.0.0.1", port: 7_199, host: cluster.nodes[2].machine.host)
                .operate("/replaybatchlog", []) { _ in }
            _ = try await truncated
            try await Self.deliverLateWrites(cluster)
            #expect(try await cluster.execute(Self.select, at: 1, .all) == [])
        }
    }

    @Test(arguments: [
        ("v int", "v = 1", "UPDATE k.u SET v = 2 WHERE id = 1 IF EXISTS"),
        ("v counter", "v = v + 1000000", "UPDATE k.u SET v = v + 1 WHERE id = 1"),
    ])
    func whatIsMadeOfRowsDuringATruncationDoesNotSurviveIt(column: String, first: String, update: String) throws {
        try WriteFixture.started().run { cluster in
            try await cluster.execute("CREATE TABLE k.u (id int PRIMARY KEY, \(column))")
            for round in 0..<3 {
                try await cluster.execute("UPDATE k.u SET \(first) WHERE id = 1", .all)
                await withTaskGroup(of: Void.self) { group in
                    for node in 0..<3 {
                        group.addTask { for _ in 0..<30 { _ = try? await cluster.execute(update, at: node) } }
                    }
                    try? await cluster.letTimePass(.milliseconds(10))
                    await #expect(throws: Never.self) { try await cluster.execute("TRUNCATE k.u", at: round) }
                }
                try await Self.deliverLateWrites(cluster)
                let values: [String] = try await cluster.execute("SELECT v FROM k.u", .all)
                #expect(column == "v int" ? values.isEmpty : values.allSatisfy { $0.count < 3 })
            }
        }
    }

    @Test func aHintDoesNotReachATableThatWasCreatedAgainWithItsID() throws {
        try WriteFixture.started().run { cluster in
            let ids: [String] = try await cluster.execute(
                "SELECT id FROM system_schema.tables WHERE keyspace_name = 'k' AND table_name = 't'", .one)
            try await Self.holdHint(cluster)
            try await cluster.execute("DROP TABLE k.t")
            try await cluster.execute("\(WriteFixture.table) WITH ID = \(ids[0])")
            try await cluster.execute("INSERT INTO k.t (id, c) VALUES (1, 2)")
            try await Self.releaseHint(cluster)
            #expect(try await cluster.execute(Self.select, at: 2, .nodeLocal) == ["2"])
            #expect(try await cluster.execute(Self.select, at: 1, .nodeLocal) == ["2"])
        }
    }

    @Test func aPaxosDecisionDoesNotReachATableThatWasCreatedAgainWithItsID() throws {
        try WriteFixture.started(settings: ["hinted_handoff_enabled": "false"]).run { cluster in
            let ids: [String] = try await cluster.execute(
                "SELECT id FROM system_schema.tables WHERE keyspace_name = 'k' AND table_name = 't'", .one)
            try await Self.decideWithoutLastNode(cluster)
            try await cluster.execute("DROP TABLE k.t")
            try await cluster.execute("\(WriteFixture.table) WITH ID = \(ids[0])")
            try await cluster.execute("INSERT INTO k.t (id, c) VALUES (1, 2) IF NOT EXISTS", .all)
            #expect(try await cluster.execute(Self.select, .all) == ["2"])
        }
    }

    private static func decideWithoutLastNode(_ cluster: SimulatedCluster) async throws {
        await cluster.nodes[2].stop()
        try await cluster.waitUntilSeenDown([2])
        try await cluster.execute(insert + " IF NOT EXISTS")
        try await cluster.nodes[2].restart()
        // The decision grows older than a short grace period.
        try await cluster.letTimePass(.seconds(10))
    }

    @Test(arguments: [2, 3_600]) func aReplicaGetsTheRowsOfAMissedPaxosDecisionWhateverTheGracePeriod(grace: Int) throws
    {
        let cluster = try WriteFixture.started(
            options: " WITH gc_grace_seconds = \(grace) AND tombstone_gc = {'mode': 'timeout'}",
            settings: ["hinted_handoff_enabled": "false"])
        try cluster.run { cluster in
            try await Self.decideWithoutLastNode(cluster)
            await cluster.nodes[1].stop()
            try await cluster.waitUntilSeenDown([1])
            try await cluster.execute("INSERT INTO k.t (id, c) VALUES (1, 2) IF NOT EXISTS")
            #expect(try await cluster.execute(Self.select, at: 2, .nodeLocal) == ["1", "2"])
            #expect(try await cluster.execute(Self.select + " WHERE id = 1", .serial) == ["1", "2"])
        }
    }

    @Test(arguments: [false, true]) func aLostHintFileIsNoticedAndItsRowsAreRepaired(isRemoved: Bool) throws {
        try WriteFixture.started(settings: ["continuous_repair": "true"]).run { cluster in
            try await cluster.letTimePass(.seconds(600))
            await cluster.nodes[2].stop()
            try await cluster.waitUntilSeenDown([2])
            try await cluster.execute(Self.insert, at: 1)
            await cluster.nodes[1].stop()
            let disk: SimulatedDisk = cluster.nodes[1].machine.disk
            let path: String = try #require(disk.files().first { $0.hasSuffix(".hints") })
            if isRemoved {
                disk.deleteFile(path)
            } else {
                disk.putFile(Array(disk.contents(of: path)?.dropLast(9) ?? []), at: path)
            }
            try await cluster.nodes[1].restart()
            try await cluster.nodes[2].restart()
            try await cluster.waitUntil("the loss is logged and the row is repaired", within: 120) {
                guard cluster.nodes[1].logLines.contains(where: { $0.contains("The hint file") }) else { return false }
                return (try? await cluster.execute(Self.select, at: 2, .nodeLocal)) == ["1"]
            }
            #expect(cluster.nodes[1].logLines.contains { $0.contains("The hint file") })
            #expect(try await cluster.execute(Self.select, at: 2, .nodeLocal) == ["1"])
        }
    }

    // MARK: Catching up

    /// Replicas that have missed the commit of a lightweight transaction.
    @Test func aReplicaCatchesUpEvenIfThatTakesLongerThanTheContentionTimeout() throws {
        try WriteFixture.started(settings: ["hinted_handoff_enabled": "false"]).run { cluster in
            try await cluster.execute("ALTER TABLE k.t ADD flag int")
            let value = String(repeating: "x", count: 600_000)
            for c in 1...10 {
                try await cluster.execute("INSERT INTO k.t (id, c, v) VALUES (1, \(c), '\(value)')", .all)
            }
            cluster.nodes[2].kill()
            let updates = (1...10).map { "UPDATE k.t SET flag = 1 WHERE id = 1 AND c = \($0);" }.joined()
            try await cluster.execute(
                "BEGIN BATCH INSERT INTO k.t (id, c) VALUES (1, 0) IF NOT EXISTS; \(updates) APPLY BATCH")
            try await cluster.nodes[2].restart()
            cluster.nodes[1].kill()
            try await cluster.waitUntilSeenDown([1])
            try await cluster.waitUntilMembersAgree()
            // A recent decision is sent again as a whole. Only the rows of an older one are copied.
            try await cluster.letTimePass(.seconds(10))
            cluster.delay(from: 2, to: 0, milliseconds: 100)
            let start = cluster.world.nowNanoseconds
            #expect(try await cluster.execute("SELECT c FROM k.t WHERE id = 1 AND c = 0", .serial) == ["0"])
            #expect(cluster.world.nowNanoseconds - start > 2_000_000_000)
        }
    }
}
