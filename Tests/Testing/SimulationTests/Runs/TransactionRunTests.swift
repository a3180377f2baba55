import Simulation
import TestSupport
import Testing

@Suite struct TransactionRunTests {
    static let lostMessages: [FaultEvent] = [
        FaultEvent(
            startMilliseconds: 0, durationMilliseconds: 20_000,
            fault: .breakingConnections(nodes: [0, 1], probability: 0.04))
    ]

    @Test(arguments: cases([ClusterShape.Layout.plain], long: [.single, .datacenters]))
    func transactionsAreStrictlySerializableUnderFaults(layout: ClusterShape.Layout) throws {
        var options = RunOptions()
        (options.layout, options.workloads, options.lengthMilliseconds) = (layout, [.transactions], 8_000)
        let report = try SimulationRun(seed: 1, options: options).report()
        #expect(report.hasPassed, "\(report.text)")
    }

    @Test(arguments: seeds(1, long: 2)) func transactionsStayAtomicWhenCommitsAreLost(seed: UInt64) throws {
        var options = RunOptions()
        (options.nodeCount, options.spareCount, options.layout, options.workloads) = (4, 0, .single, [.transactions])
        (options.plan, options.lengthMilliseconds) = (FaultPlan(Self.lostMessages), 20_000)
        let report = try SimulationRun(seed: seed, options: options).report()
        #expect(report.hasPassed, "\(report.text)")
    }

    @Test(.enabled(if: runsLongTests)) func transactionsOutlastTheOperator() throws {
        var options = OperatorOptions()
        (options.layout, options.actions, options.workloads) = (
            .pair, [.join, .truncate, .replication], [.transactions]
        )
        let report = try OperatorRun(seed: 1, options: options).report()
        #expect(report.hasPassed, "\(report.text)")
    }
}
