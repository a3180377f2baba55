import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Storage
import TestSupport
import Testing

/// Replicas whose commit log syncs slowly.
@Suite struct SlowDiskTests {
    @Test func hintsArriveAlthoughASyncForEachWouldOutlastTheirBatch() throws {
        try CoordinatedWorld(seed: 1).run { test in
            test.kill(2)
            for index in 0..<200 { try await test.nodes[0]?.write("\(index)", "x", at: test.time, .one) }
            await test.pause(.seconds(2))
            try await test.restart(2)
            test.machines[2].disk.faults.latency = SimulatedLatency(
                minimum: .milliseconds(200), maximum: .milliseconds(200))
            try await test.wait(until: "the hints are delivered", within: .seconds(30)) {
                await test.nodes[0]?.hints.backlog() == []
            }
            #expect(try await test.nodes[2]?.own("199") == "x")
        }
    }

    @Test func aWriteThatWaitsAgainDoesNotShortenTheTimeoutsOfOthers() throws {
        try CoordinatedWorld(seed: 2, loops: 1).run { test in
            try await test.nodes[0]?.write("a", "connects", at: test.time, .all)
            test.machines[2].disk.faults.latency = SimulatedLatency(minimum: .seconds(60), maximum: .seconds(60))
            try await test.nodes[0]?.write("a", "waits", at: test.time, .quorum, timeoutMilliseconds: 10_000)
            await test.pause(.seconds(5))
            let start: Int64 = test.time
            await #expect(throws: CoordinationFailure.self) {
                try await test.nodes[2]?.write("b", "x", at: test.time, .all, timeoutMilliseconds: 2_000)
            }
            #expect(test.time - start >= 2_000_000)
        }
    }
}
