import Cluster
import Coordination
import Environment
import NodeCore
import NodeRuntime
import SimulatedHost
import Simulation
import Testing

@Suite struct DelayedClockTests {
    /// After 400 ms on their way, the messages of a clock that is 763 ms ahead look like those of a synchronized one.
    @Test(arguments: [false, true]) func aWrongClockIsNotFollowedOverASlowLink(isPartitioned: Bool) throws {
        let cluster = try SimulatedCluster(seed: 1, nodeCount: 3, shardCount: 1)
        try cluster.start()
        try cluster.run { cluster in
            let (right, wrong) = (cluster.nodes[0].machine, cluster.nodes[2].machine)
            try await cluster.letTimePass(.seconds(3))
            // The receiver then never learns of the skew.
            if isPartitioned { cluster.world.network.cut(from: right, to: wrong) }
            wrong.time.jump(byMicroseconds: 763_000)
            try await cluster.letTimePass(.seconds(2))
            cluster.world.network.changeLink(from: wrong, to: right) {
                $0.latency = SimulatedLatency(minimum: .milliseconds(400), maximum: .milliseconds(400))
            }
            for _ in 0..<100 {
                try await cluster.letTimePass(.milliseconds(20))
                let clock = try #require(cluster.nodes[0].running).services.messages.clock.data
                #expect(clock.current - right.time.wallMicroseconds < 2_000)
            }
        }
    }
}
