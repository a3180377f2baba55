import NodeCore
import Primitives
import SimulatedHost
import Testing

@testable import Simulation

@Suite struct OperatorConsoleTests {
    @Test func theOperatorRebuildsRetainedRanges() throws {
        let cluster = try SimulatedCluster(seed: 1, nodeCount: 2, shardCount: 1, settings: ["auto_bootstrap": "false"])
        let clock = HistoryClock(cluster.world, keepsLines: false)
        let driver = FaultDriver(cluster, SimulatedNodeSupervisor(cluster, clock), clock)
        let console = OperatorConsole(cluster, driver, clock, SeededGenerator(seed: 1), hasFaults: false)
        try cluster.run(timeLimit: .seconds(300)) { _ in
            cluster.removeMember(1)
            try await cluster.nodes[0].start()
            try await console.execute(
                "CREATE KEYSPACE sim WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
            try await console.execute("CREATE TABLE sim.t (id int PRIMARY KEY)")
            cluster.addMember(1)
            try await cluster.nodes[1].start()
            console.mayRetainRanges = true
            try await console.command(.work, "/cleanup")
        }
        #expect(console.journal.contains { $0.hasSuffix("as /cleanup asks") }, "\(console.journal)")
    }
}
