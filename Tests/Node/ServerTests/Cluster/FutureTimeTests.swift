import Cluster
import Coordination
import DataModel
import Driver
import Environment
import NodeCore
import SimulatedHost
import Simulation
import Testing

/// Lightweight transactions and hints among timestamps and clocks that are ahead.
@Suite struct FutureTimeTests {
    private static let future = SimulatedTime.startMicroseconds + 3_600_000_000

    @Test func oneThatFollowsATruncationReachesAReplicaWhoseClockIsAhead() throws {
        try WriteFixture.started().run { cluster in
            cluster.nodes[2].machine.time.jump(byMicroseconds: 300_000)
            for _ in 0..<5 {
                try await cluster.execute("TRUNCATE k.t", at: 1)
                try await cluster.execute("INSERT INTO k.t (id, c) VALUES (1, 1) IF NOT EXISTS")
                try await cluster.letTimePass(.milliseconds(15_130))
                #expect(try await cluster.execute("SELECT c FROM k.t", at: 2, .nodeLocal) == ["1"])
            }
        }
    }

    @Test func oneFromANodeWhoseClockIsAheadDoesNotOutliveATruncation() throws {
        try WriteFixture.started().run { cluster in
            cluster.nodes[0].machine.time.jump(byMicroseconds: 450_000)
            try await cluster.waitUntil("the skew is measured", within: 10) {
                cluster.nodes[0].running?.services.coordination.services.clock.data.skew.correctionMicroseconds != 0
            }
            cluster.delay(from: 0, to: 2, milliseconds: 400)
            try await cluster.execute("INSERT INTO k.t (id, c) VALUES (1, 1) IF NOT EXISTS")
            try await cluster.execute("TRUNCATE k.t", at: 1)
            cluster.nodes[0].kill()
            try await cluster.letTimePass(.seconds(1))
            try await cluster.execute("INSERT INTO k.t (id, c) VALUES (1, 2) IF NOT EXISTS", at: 1)
            #expect(try await cluster.execute("SELECT c FROM k.t", at: 1) == ["2"])
        }
    }

    @Test func oneIsLaterThanAnExpiredTombstoneThatAReplicaHasMissed() throws {
        let settings = ["hinted_handoff_enabled": "false"]
        try WriteFixture.started(options: " WITH gc_grace_seconds = 0", settings: settings).run { cluster in
            cluster.nodes[2].kill()
            for id in 0..<12 {
                try await cluster.execute("DELETE FROM k.t USING TIMESTAMP \(Self.future) WHERE id = \(id)")
            }
            try await cluster.nodes[2].restart()
            cluster.nodes[1].kill()
            try await cluster.waitUntilSeenDown([1])
            try await cluster.waitUntilMembersAgree()
            for id in 0..<12 {
                let insert = "INSERT INTO k.t (id, c) VALUES (\(id), 1) IF NOT EXISTS"
                #expect(try await cluster.execute(insert) == ["true"])
                #expect(try await cluster.execute(insert) == ["false"])
            }
        }
    }

    @Test func aSerialReadOnANodeThatIsAnHourAheadLetsNoRowOutliveATruncation() throws {
        try WriteFixture.started().run { cluster in
            cluster.nodes[0].machine.time.jump(byMicroseconds: 3_600_000_000)
            try await cluster.waitUntilClockIsMeasured(of: 0)
            try await cluster.execute("SELECT c FROM k.t WHERE id = 1", .serial)
            cluster.nodes[0].machine.time.jump(byMicroseconds: -3_600_000_000)
            try await cluster.nodes[0].restart()
            cluster.nodes[2].kill()
            try await cluster.waitUntilSeenDown([2])
            try await cluster.waitUntilMembersAgree()
            try await cluster.execute("INSERT INTO k.t (id, c) VALUES (1, 1) IF NOT EXISTS", at: 1)
            try await cluster.nodes[2].restart()
            try await cluster.waitUntilMembersAgree()
            try await cluster.waitUntilNoHintsAreLeft()
            try await cluster.execute("TRUNCATE k.t", at: 1)
            #expect(try await cluster.execute("SELECT c FROM k.t WHERE id = 1", at: 2, .serial) == [])
        }
    }

    @Test func hintsOfANodeWhoseClockWasAnHourAheadDoNotOutliveATruncation() throws {
        try WriteFixture.started(settings: ["hinted_handoff_throttle": "16KiB"]).run { cluster in
            cluster.nodes[0].machine.time.jump(byMicroseconds: 3_600_000_000)
            try await cluster.waitUntilClockIsMeasured(of: 0)
            try await cluster.execute("SELECT c FROM k.t WHERE id = 1", .serial)
            cluster.nodes[0].machine.time.jump(byMicroseconds: -3_600_000_000)
            cluster.nodes[2].kill()
            try await cluster.waitUntilSeenDown([2])
            try await cluster.waitUntilClockIsMeasured(of: 0)
            let value = String(repeating: "x", count: 4_000)
            for id in 0..<200 { try await cluster.execute("INSERT INTO k.t (id, c, v) VALUES (\(id), 1, '\(value)')") }
            await cluster.nodes[0].stop()
            for node in [0, 2] { try await cluster.nodes[node].restart() }
            // The truncation falls within the throttled delivery.
            try await cluster.letTimePass(.seconds(3))
            #expect(try await cluster.execute("SELECT c FROM k.t", at: 2, .nodeLocal).count < 200)
            try await cluster.execute("TRUNCATE k.t", at: 1)
            try await cluster.waitUntilNoHintsAreLeft()
            #expect(try await cluster.execute("SELECT c FROM k.t", .all) == [])
        }
    }

    @Test func aStaticColumnDoesNotInheritTheTimestampOfARow() throws {
        try WriteFixture.started().run { cluster in
            try await cluster.execute("ALTER TABLE k.t ADD s int STATIC")
            try await cluster.execute("INSERT INTO k.t (id, c) VALUES (1, 1) USING TIMESTAMP \(Self.future)")
            #expect(try await cluster.execute("UPDATE k.t SET s = 1 WHERE id = 1 IF s = null") == ["true"])
            try await cluster.execute("UPDATE k.t SET s = 2 WHERE id = 1")
            #expect(try await cluster.execute("SELECT s FROM k.t") == ["2"])
            #expect(try await cluster.execute("DELETE FROM k.t WHERE id = 1 AND c = 1 IF s = 2") == ["true"])
            #expect(try await cluster.execute("SELECT c FROM k.t WHERE id = 1 AND c = 1") == [])
        }
    }
}
