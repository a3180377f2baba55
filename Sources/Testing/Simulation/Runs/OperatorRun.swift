import Driver
import Primitives
import SimulatedHost

/// A run in which an operator changes the cluster step by step, while clients work and faults occur.
///
///     start ─▶ schema ─▶ (action under faults ─▶ stable ring ─▶ audit) for each step ─▶ repair ─▶ last reads ─▶ checkers
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class OperatorRun: @unchecked Sendable {
    private let plan: OperatorPlan
    private let site: OperatorSite
    private let driver: FaultDriver
    private let keepsLines: Bool
    private let views: OperatorViews?

    private var console: OperatorConsole { site.console }

    package init(seed: UInt64, options: OperatorOptions = OperatorOptions()) throws {
        var generator = SeededGenerator(seed: seed ^ 0x09E7_A702_5EED)
        let plan = OperatorPlan(&generator, options)
        var settings: [String: String] = SimulationRun.settings(seed)
        settings["num_tokens"] = "4"
        settings["hinted_handoff_enabled"] = "\(plan.storesHints)"
        settings.merge(options.settings) { $1 }
        let cluster = try SimulatedCluster(
            seed: seed, nodeCount: plan.machineCount, shardCount: NodeShape(seed: seed).shardCount,
            hasMixedNodes: plan.hasMixedNodes,
            settings: settings)
        for node in cluster.nodes { node.rotation = .drawn(from: seed, keepsKeys: true) }
        let clock = HistoryClock(cluster.world, keepsLines: options.keepsLines)
        let supervisor = SimulatedNodeSupervisor(cluster, clock)
        let driver = FaultDriver(cluster, supervisor, clock)
        // Datacenters are added and removed, so the workloads are unaware of them and use QUORUM and SERIAL.
        let shape = ClusterShape(nodeCount: plan.machineCount, replicationFactor: 1)
        let traffic = ClientTraffic(cluster, clock, &generator, kinds: plan.workloads) {
            SimulationRun.make($0, clock, cluster, driver, shape, FaultPlan([]))
        }
        let console = OperatorConsole(cluster, driver, clock, generator.split(), hasFaults: options.hasFaults)
        self.site = try OperatorSite(plan, cluster, console, supervisor, traffic, clock, &generator)
        self.plan = plan
        self.driver = driver
        self.keepsLines = options.keepsLines
        self.views = options.hasViews ? OperatorViews(site: site) : nil
    }

    /// Executes the run and returns its report.
    package func report() -> RunReport {
        let cluster: SimulatedCluster = site.cluster
        do {
            try cluster.run(timeLimit: .seconds(1_000 * (plan.actions.count + 1))) { [self] _ in try await run() }
        } catch let failure as OperatorFailure {
            site.violations.append(failure.violation)
        } catch {
            site.violations.append(
                Violation(.clusterRecovers, subject: "cluster", reason: "the run did not end: \(error)", history: []))
        }
        let nodeLines: [String] = cluster.nodes.flatMap { node in node.logLines.map { "\(node.machine.name): \($0)" } }
        let factors: [ClusterShape.Factor] = plan.layout.datacenters.map {
            .init(datacenter: $0.name, count: $0.factor)
        }
        let locations: [ClusterShape.NodeLocation] = plan.nodeDatacenters.map { .init(datacenter: $0, rack: "rack1") }
        let violations: [Violation] = site.traffic.violations + site.violations
        var report = RunReport(
            seed: cluster.world.seed,
            shape: ClusterShape(locations: locations, factors: factors, isDatacenterAware: true),
            work: plan.workloads, operationCount: site.clock.operationCount, plan: FaultPlan(console.faults),
            violations: violations, undecided: site.traffic.all.flatMap(\.undecided),
            trace: cluster.world.traceHash ^ cluster.clients.record.hash,
            lines: site.clock.lines + (keepsLines ? nodeLines : []), nanoseconds: cluster.world.nowNanoseconds)
        report.actions = plan.actions
        report.journal = console.journal
        return report
    }

    private func run() async throws {
        for node in site.cluster.present { try await site.cluster.nodes[node].start() }
        try await console.execute("CREATE KEYSPACE sim WITH replication = \(site.replication)")
        for statement in site.traffic.all.flatMap(\.schema) { try await console.execute(statement, isNoted: false) }
        try await views?.create()
        console.note(
            "hinted handoff is \(plan.storesHints ? "on" : "off"), nodes have \(NodeShape(seed: site.cluster.world.seed).shardCount) shards"
        )
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { [self] in await site.supervisor.run() }
            group.addTask { [self] in await site.traffic.run() }
            defer { site.supervisor.stop() }
            var failure: (any Error)?
            do {
                for (index, action) in plan.actions.enumerated() {
                    let isThird: Bool = (site.cluster.world.seed &+ UInt64(index)).isMultiple(of: 3)
                    try await step(action, writesAtAny: plan.storesHints && isThird)
                }
            } catch { failure = error }
            await site.traffic.stop()
            if let failure { throw failure }
            try await readEverything()
        }
    }

    private func step(_ action: OperatorAction, writesAtAny: Bool) async throws {
        console.note("== \(action.rawValue)")
        site.traffic.speedUp()
        let rows: [Row] = try await console.read("SELECT id FROM system_schema.tables WHERE keyspace_name = 'sim'")
        driver.tables = try rows.compactMap { try $0[0, as: UUID.self] }
        // This also gives the operator's client a connection to every node.
        for node in site.cluster.present { await site.traffic.ledger.insert(.all, at: node, site.client) }
        await console.sleep(milliseconds: 2_000)
        // `truncate` and `grace` arrange this themselves.
        let fallsBehind: Bool = action == .replication || site.generator.oneIn(2)
        if fallsBehind, action != .truncate, action != .grace { try await site.letReplicaFallBehind() }
        try await console.waitForStableRing()
        let hinted: HintedWrites = HintedWrites(site: site, action: action)
        let mustSurvive: Bool = writesAtAny ? try await hinted.write() : false
        // Views block these actions, so drop them and rebuild them afterward, under load.
        let blockingViews: OperatorViews? = action == .recreate || action == .columns ? views : nil
        try await blockingViews?.drop()
        try await perform(action)
        if let blockingViews { try await console.underFaults { try await blockingViews.create() } }
        try await site.resumeHints()
        try await console.waitForStableRing()
        if console.mayRetainRanges {
            // Audit first, because the rebuild that a cleanup may require would bring lost rows back.
            try await site.audit(site.traffic.ledger, at: [.quorum])
            try await console.command(.work, "/cleanup")
            console.mayRetainRanges = false
        }
        switch site.generator.below(8) {
        case 0: try await site.idle(milliseconds: OperatorSite.cleanupMilliseconds)
        case 1, 2: try await console.command(.work, "/cleanup")
        case 3: try await site.compact()
        default: await console.sleep(milliseconds: 1_000)
        }
        try await site.audit(site.traffic.ledger, at: [.quorum])
        if mustSurvive { try await hinted.audit() }
        site.traffic.ledger.allowLossOfUnreplicatedRows()
        try await views?.audit()
    }

    private func perform(_ action: OperatorAction) async throws {
        let (ring, schema, storage) = (RingActions(site: site), SchemaActions(site: site), StorageActions(site: site))
        switch action {
        case .replication: try await ring.changeReplication()
        case .addDatacenter: try await ring.addDatacenter()
        case .removeDatacenter: try await ring.removeDatacenter()
        case .join: try await ring.join()
        case .emptyJoin: try await ring.joinWithoutData()
        case .decommission: try await ring.decommission()
        case .remove: try await ring.remove()
        case .replace: try await ring.replace()
        case .loseVoters: try await ring.loseVoters()
        case .abort: try await UnusualRingActions(site: site).abort()
        case .unstreamed: try await UnusualRingActions(site: site).skipStreaming()
        case .clone: try await MachineActions(site: site).clone()
        case .oldImage: try await MachineActions(site: site).restoreOldImage()
        case .clusterImages: try await MachineActions(site: site).restoreCluster()
        case .loseJoiner: try await MachineActions(site: site).loseJoiner()
        case .resize: try await PlanActions(site: site).resize()
        case .rebalance: try await PlanActions(site: site).rebalance()
        case .replaceFull: try await MachineActions(site: site).replaceOnEqualDisk()
        case .truncate: try await schema.truncate()
        case .recreate: try await schema.recreate()
        case .columns: try await schema.recreateColumn()
        case .types: try await schema.alterType()
        case .grace: try await schema.shortenGrace(minimumSeconds: views == nil ? 0 : 1)
        case .expiry: try await storage.expire()
        case .restore: try await storage.restore()
        case .nonDurable: try await storage.repairWithoutCommitLog()
        case .loseFiles: try await storage.loseFiles()
        case .loseLog: try await storage.loseLog()
        }
    }

    /// Reads everything after a repair, so that any missing data is permanently lost.
    private func readEverything() async throws {
        console.note("== last reads")
        try await site.repair()
        for workload in site.traffic.all {
            try await console.wait(until: "\(workload.tableNames.joined(separator: ", ")) can be read") {
                await workload.finalRead(site.client) ? nil : "a read fails"
            }
        }
        site.client.close()
    }
}
