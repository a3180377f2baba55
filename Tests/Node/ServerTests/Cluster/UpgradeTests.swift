import AdminProtocol
import Cluster
import NodeCore
import SimulatedHost
import Simulation
import Testing

extension FormatVersion {
    /// Those of a release to come.
    fileprivate static let next = FormatVersion(rawValue: newest.rawValue + 1)
}

/// Nodes of this release and of one to come in one cluster: when it goes on to newer formats, and who is refused after that.
@Suite struct UpgradeTests {
    private static let present = Int(FormatVersion.newest.rawValue)

    /// Three nodes, those of `newer` of the release to come and the others of this one.
    private static func started(newer: [Int]) throws -> SimulatedCluster {
        let cluster = try SimulatedCluster(seed: 8, nodeCount: 3, settings: ["upgrade_delay": "60s"])
        for index in newer { cluster.nodes[index].configuration.formats = .next }
        try cluster.start()
        return cluster
    }

    private static func report(_ cluster: SimulatedCluster, at node: Int) async throws -> UpgradeReport {
        try await AdminClient("127.0.0.1", port: 7_199, host: cluster.nodes[node].machine.host)
            .get("/upgrade", as: UpgradeReport.self)
    }

    private static func restart(_ node: SimulatedNode, _ formats: FormatVersion) async throws {
        await node.stop()
        node.configuration.formats = formats
        try await node.restart()
    }

    @Test func theClusterGoesOnByItselfOnceAllNodesAreNew() throws {
        let cluster = try Self.started(newer: [1])
        try cluster.world.run(for: .seconds(600))
        try cluster.run { cluster in
            let mixed: UpgradeReport = try await Self.report(cluster, at: 1)
            #expect(mixed.written == Self.present && mixed.canRollBack && mixed.switchTime == nil)
            #expect(mixed.nodes.map(\.blocksUpgrade) == [true, false, true])
            // One node goes back and comes again.
            for formats in [FormatVersion.newest, .next] { try await Self.restart(cluster.nodes[1], formats) }
            for index in [0, 2] { try await Self.restart(cluster.nodes[index], .next) }
        }
        try cluster.run { cluster in
            try await cluster.waitUntil("the upgrade is scheduled", within: 10) {
                try await Self.report(cluster, at: 0).switchTime != nil
            }
            let waiting: UpgradeReport = try await Self.report(cluster, at: 0)
            #expect(waiting.written == Self.present && waiting.canRollBack && waiting.switchTime != nil)
            #expect(waiting.nodes.allSatisfy { !$0.blocksUpgrade })
        }
        try cluster.run { cluster in
            try await cluster.waitUntil("the formats are upgraded", within: 70) {
                try await Self.report(cluster, at: 0).written != Self.present
            }
            try await cluster.waitUntilMembersAgree()
            for index in 0..<3 {
                let done: UpgradeReport = try await Self.report(cluster, at: index)
                #expect(
                    done.written == Self.present + 1 && !done.canRollBack && done.switchTime == nil, "node \(index)")
            }
        }
    }

    @Test func clocksThatAreSetAheadDoNotTakeTheWayBackAway() throws {
        let cluster = try Self.started(newer: [])
        try cluster.run { cluster in
            for node in cluster.nodes { try await Self.restart(node, .next) }
        }
        for node in cluster.nodes { node.machine.time.jump(byMicroseconds: 3_600_000_000) }
        try cluster.world.run(for: .seconds(30))
        let early: Int = try cluster.run { cluster in try await Self.report(cluster, at: 0).written }
        #expect(early == Self.present)
        try cluster.run { cluster in
            try await cluster.waitUntil("the formats are upgraded", within: 60) {
                try await Self.report(cluster, at: 0).written != Self.present
            }
        }
        let late: Int = try cluster.run { cluster in try await Self.report(cluster, at: 0).written }
        #expect(late == Self.present + 1)
    }

    @Test func aNodeThatGoesBackTooLateIsToldWhatToDo() throws {
        let cluster = try Self.started(newer: [0, 1, 2])
        try cluster.run { cluster in
            #expect(try await Self.report(cluster, at: 2).written == Self.present + 1)
            let failure = await #expect(throws: MetadataError.self) {
                try await Self.restart(cluster.nodes[2], .newest)
            }
            #expect(failure?.description.contains("Start it with that release") == true)
            try await Self.restart(cluster.nodes[2], .next)
        }
    }

    @Test func aNewNodeOfAnEarlierReleaseIsToldWhatToDo() throws {
        let cluster = try SimulatedCluster(seed: 9, nodeCount: 2)
        cluster.nodes[0].configuration.formats = .next
        try cluster.run { cluster in
            try await cluster.nodes[0].start()
            let failure = await #expect(throws: MetadataFailure.self) { try await cluster.nodes[1].start() }
            #expect(failure?.description.contains("start it with the release of the other nodes") == true)
        }
    }

    /// A cluster is upgraded node by node while things go wrong; one node goes back meanwhile.
    @Test(arguments: [UInt64(71), 72]) func clustersOfTwoReleasesHoldAllRulesUnderFaults(seed: UInt64) throws {
        func event(_ start: Int, _ fault: Fault) -> FaultEvent {
            FaultEvent(startMilliseconds: start, durationMilliseconds: 500, fault: fault)
        }
        var options = RunOptions()
        (options.nodeCount, options.layout, options.lengthMilliseconds) = (3, .plain, 10_000)
        options.workloads = [.rows, .registers, .counters, .batches, .schema]
        options.settings = ["upgrade_delay": "1s"]
        options.plan = FaultPlan([
            event(500, .release(node: 0, formats: .next)), event(1_500, .split(nodes: [1])),
            event(2_500, .kill(node: 2)), event(3_500, .release(node: 0, formats: .newest)),
            event(4_500, .unreliableMessages(probability: 0.1)), event(5_500, .release(node: 1, formats: .next)),
            event(6_500, .release(node: 0, formats: .next)), event(7_500, .release(node: 2, formats: .next)),
        ])
        let run = try SimulationRun(seed: seed, options: options)
        let report: RunReport = try run.report()
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.operationCount > 100)
        try run.cluster.run { cluster in
            try await cluster.waitUntil("all nodes have logged the upgrade", within: 10) {
                cluster.nodes.allSatisfy { $0.logLines.contains { $0.contains("upgraded its formats: nodes") } }
            }
        }
    }
}
