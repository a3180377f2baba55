import Driver
import Primitives
import SimulatedHost

/// The options of a run, in addition to its seed.
package struct RunOptions: Sendable {
    /// The number of nodes. If nil, the seed decides.
    package var nodeCount: Int?
    /// The topology and replication factors. If nil, the seed decides.
    package var layout: ClusterShape.Layout?
    /// The duration of the phase with clients and faults.
    package var lengthMilliseconds = 20_000
    package var clientCount = 6
    /// The number of extra nodes that join and leave while clients work. If nil, the seed decides, unless `nodeCount`
    /// or `layout` is set.
    package var spareCount: Int?
    /// The faults. If nil, the seed decides.
    package var plan: FaultPlan?
    /// Whether one node's files are corrupted, provided that other replicas exist. If nil, the seed decides.
    package var injectsCorruption: Bool?
    /// The workloads. If nil, the seed decides.
    package var workloads: [WorkloadKind]?
    /// Whether the report includes the full trace.
    package var keepsLines = false
    /// Keys of `conf/martlet.yaml`, for all nodes.
    package var settings: [String: String] = [:]

    package init() {}
}

/// One simulation run: a cluster with clients and faults, a quiet period, and the final checks.
///
///     start ─▶ schema ─▶ clients and faults ─▶ all heal ─▶ hints ─▶ reads at ALL ─▶ final reads ─▶ checkers
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class SimulationRun: @unchecked Sendable {
    package let cluster: SimulatedCluster
    package let plan: FaultPlan
    let options: RunOptions
    let clock: HistoryClock
    let supervisor: SimulatedNodeSupervisor
    let driver: FaultDriver
    /// Nil if the run has no ring changes.
    let mover: RingMover?
    let shape: ClusterShape
    let kinds: [WorkloadKind]
    /// The workloads whose replicas can be queried individually.
    let rows: [RowWorkload]
    /// Nil if the run has no schema workload.
    let schema: SchemaWorkload?
    let workloads: [any Workload]
    /// The weighted list from which a client picks its next workload.
    private let weightedWorkloads: [any Workload]
    var clients: [WorkloadClient] = []
    /// Violations found before the histories are checked.
    var violations: [Violation] = []
    private var isStopping = false

    package init(seed: UInt64, options: RunOptions = RunOptions()) throws {
        var generator = SeededGenerator(seed: seed)
        // A separate generator chooses the configuration, independently of the run's events.
        var choices = SeededGenerator(seed: seed ^ 0x5EED_0F5A_4A7E_5EED)
        var nodeCount: Int = options.nodeCount ?? 3 + [0, 0, 0, 1, 2, 2, 4][generator.below(7)]
        // Favor four and seven nodes, where coordinators are often not replicas.
        if options.nodeCount == nil, options.layout == nil, choices.oneIn(3) { nodeCount = choices.oneIn(2) ? 4 : 7 }
        var spareCount: Int = options.spareCount ?? 0
        var settings: [String: String] = SimulationRun.settings(seed)
        if options.nodeCount == nil, options.layout == nil {
            if options.spareCount == nil, choices.oneIn(3) { spareCount = 1 + choices.below(2) }
            if choices.oneIn(4) { settings.merge(SimulationRun.continuousRepairSettings) { $1 } }
        }
        let shape = ClusterShape.drawn(
            &choices, nodeCount: nodeCount, spareCount: spareCount, isFixed: options.nodeCount != nil,
            layout: options.layout)
        let kinds: [WorkloadKind] = options.workloads ?? WorkloadKind.drawn(&choices)
        let drawn = FaultPlan.drawn(
            &generator, nodeCount: shape.nodeCount, racks: shape.racks, lengthMilliseconds: options.lengthMilliseconds)
        var plan: FaultPlan = options.plan ?? drawn
        var corruptionGenerator = SeededGenerator(seed: seed ^ 0xDA3A_6ED0_F11E_5EED)
        let corruptsFiles: Bool =
            options.injectsCorruption
            ?? (corruptionGenerator.oneIn(5) && options.plan == nil && options.nodeCount == nil
                && options.layout == nil)
        if corruptsFiles, shape.survivesLoss, spareCount == 0 {
            plan = plan.addingCorruption(
                &corruptionGenerator, nodeCount: shape.nodeCount, lengthMilliseconds: options.lengthMilliseconds)
        }
        (self.options, self.plan, self.shape, self.kinds) = (options, plan, shape, kinds)
        if kinds.contains(.access) { settings.merge(AccessWorkload.settings) { $1 } }
        settings.merge(options.settings) { $1 }
        let cluster = try SimulatedCluster(
            seed: seed, shape: shape, shardCount: NodeShape(seed: seed).shardCount, settings: settings)
        if kinds.contains(.access) { cluster.clients.credentials = AccessWorkload.administrator }
        for node in cluster.nodes { node.rotation = .drawn(from: seed, keepsKeys: false) }
        self.cluster = cluster
        let clock = HistoryClock(cluster.world, keepsLines: options.keepsLines)
        self.clock = clock
        self.supervisor = SimulatedNodeSupervisor(cluster, clock)
        self.mover =
            spareCount == 0
            ? nil
            : RingMover(cluster, shape, clock, SeededGenerator(seed: seed ^ 0x4164_6421), spareCount: spareCount)
        let driver = FaultDriver(cluster, supervisor, clock)
        self.driver = driver
        // The weighted list follows the order of the kinds.
        let selected: [(kind: WorkloadKind, workload: any Workload)] = WorkloadKind.allCases.filter(kinds.contains).map
        {
            ($0, SimulationRun.make($0, clock, cluster, driver, shape, plan))
        }
        self.workloads = selected.map(\.workload)
        self.weightedWorkloads = selected.flatMap { Array(repeating: $0.workload, count: $0.kind.weight) }
        self.rows = workloads.compactMap { $0 as? RowWorkload }
        self.schema = workloads.lazy.compactMap { $0 as? SchemaWorkload }.first
        for number in 1...max(1, options.clientCount) {
            clients.append(
                WorkloadClient(number, cluster, generator.split(), timeout: .milliseconds(3_000)))
        }
    }

    static func make(
        _ kind: WorkloadKind, _ clock: HistoryClock, _ cluster: SimulatedCluster, _ driver: FaultDriver,
        _ shape: ClusterShape, _ plan: FaultPlan
    ) -> any Workload {
        let settling: Int = plan.settlingMilliseconds
        switch kind {
        case .rows: return RowWorkload(clock, shape, hasStatic: false)
        case .statics: return RowWorkload(clock, shape, hasStatic: true)
        case .queues: return RowWorkload(clock, shape, hasStatic: false, isQueue: true, partitionCount: 2)
        case .registers: return ConditionalWorkload(clock, shape)
        case .contention: return ConditionalWorkload(clock, shape, table: "contended", keyCount: 1, burstLength: 6)
        case .transactions:
            return TransactionWorkload(clock, shape, hasSteadyClocks: plan.hasCorrectClocks)
        case .counters: return CounterWorkload(clock)
        case .schema: return SchemaWorkload(clock, cluster)
        case .batches: return BatchWorkload(clock)
        case .expiry: return ExpiryWorkload(clock) { driver.clocks }
        case .times: return TimeWorkload(clock, isQuiet: plan.hasOnlyClockFaults) { driver.clocks }
        case .scans: return ScanWorkload(clock, .plain, settlingMilliseconds: settling)
        case .truncation: return ScanWorkload(clock, .truncating, settlingMilliseconds: settling)
        case .indexes: return ScanWorkload(clock, .indexed, settlingMilliseconds: settling)
        case .search: return ScanWorkload(clock, .searched, settlingMilliseconds: settling)
        case .columns: return ColumnWorkload(clock, propagationMilliseconds: settling)
        case .access: return AccessWorkload(clock, cluster, settlingMilliseconds: settling + 3_000)
        case .overload: return OverloadWorkload(clock, cluster)
        case .cancels: return CancelWorkload(clock, cluster)
        case .metrics: return MetricHistoryWorkload(clock, cluster, driver)
        case .changes: return ChangeWorkload(clock, cluster, hasCorrectClocks: plan.hasCorrectClocks)
        }
    }

    /// The settings for runs with continuous repair.
    private static let continuousRepairSettings: [String: String] = [
        "continuous_repair": "true", "continuous_repair_window": "30s", "repair_throughput": "0MiB/s",
    ]

    /// Returns the node settings, with a compaction strategy chosen by the seed.
    static func settings(_ seed: UInt64) -> [String: String] {
        var compactions = SeededGenerator(seed: seed ^ 0xC0_4BAC_7104)
        return settings.merging(["default_compaction": DrawnCompaction.setting(&compactions)]) { $1 }
    }

    /// Short timeouts, so that many of them fire in a run, and little memory, so that memtables are flushed.
    private static let settings: [String: String] = [
        // Most runs test what hints alone achieve. RepairRunTests cover repair.
        "continuous_repair": "false",
        "write_request_timeout": "1000ms", "read_request_timeout": "1000ms", "range_request_timeout": "1500ms",
        "counter_write_request_timeout": "1000ms", "cas_contention_timeout": "1000ms", "request_timeout": "2000ms",
        "memtable_heap_space": "1MiB", "commitlog_segment_size": "1MiB", "file_cache_size": "4MiB",
        "memory_budget": "256MiB", "hints_flush_period": "1s", "truncate_request_timeout": "2000ms",
    ]

    /// Executes the run and returns its report.
    ///
    /// A stalled world, caused by a harness bug or a hung node, is reported as a violation.
    package func report() throws -> RunReport {
        do {
            try cluster.run(timeLimit: .seconds(600)) { [self] _ in try await run() }
            if violations.isEmpty { violations = workloads.flatMap { $0.violations() } }
        } catch {
            violations.append(
                Violation(.clusterRecovers, subject: "cluster", reason: "the run did not end: \(error)", history: []))
        }
        return RunReport(
            seed: cluster.world.seed, shape: shape, work: kinds, operationCount: clock.operationCount, plan: plan,
            violations: violations, undecided: workloads.flatMap(\.undecided),
            trace: cluster.world.traceHash ^ cluster.clients.record.hash,
            lines: clock.lines + (options.keepsLines ? nodeLines : []),
            nanoseconds: cluster.world.nowNanoseconds)
    }

    private var nodeLines: [String] {
        cluster.nodes.flatMap { node in node.logLines.map { "\(node.machine.name): \($0)" } }
    }

    private func run() async throws {
        for node in cluster.present { try await cluster.nodes[node].start() }
        try await makeSchema()
        clock.note("the cluster is ready")
        await withTaskGroup(of: Void.self) { group in
            group.addTask { [self] in await supervisor.run() }
            if let mover { group.addTask { [self] in await mover.run { self.isStopping } } }
            group.addTask { [self] in
                await withTaskGroup(of: Void.self) { inner in
                    for client in clients { inner.addTask { await self.work(client) } }
                    inner.addTask { await self.driver.run(self.plan) }
                    inner.addTask { await self.sleep(milliseconds: self.options.lengthMilliseconds) }
                    // The clients continue until both the faults and the configured duration have ended.
                    var remainingTaskCount: Int = 2
                    for await _ in inner {
                        remainingTaskCount -= 1
                        if remainingTaskCount == 0 { isStopping = true }
                    }
                }
                await settle()
                supervisor.stop()
            }
        }
        for client in clients { client.close() }
    }

    func sleep(milliseconds: Int) async {
        try? await cluster.clients.sleep(for: .milliseconds(milliseconds))
    }

    private func makeSchema() async throws {
        let connection = try await cluster.clients.connect(to: cluster.node)
        _ = try await connection.query("CREATE KEYSPACE sim WITH replication = \(shape.replication)")
        _ = try await connection.query("USE sim")
        for statement in workloads.flatMap(\.schema) { _ = try await connection.query(statement) }
        let tableIDs = try await connection.query("SELECT id FROM system_schema.tables WHERE keyspace_name = 'sim'")
        schema?.busyTables = workloads.flatMap(\.schema).compactMap { statement in
            let words: [Substring] = statement.split(separator: " ")
            guard statement.hasPrefix("CREATE TABLE "), words.count > 2 else { return nil }
            return words[2].hasPrefix("sim.") ? String(words[2]) : "sim.\(words[2])"
        }
        for row in tableIDs.rows { if let id = try row[0, as: UUID.self] { driver.tables.append(id) } }
        connection.close()
    }

    private func work(_ client: WorkloadClient) async {
        while !isStopping {
            if !weightedWorkloads.isEmpty {
                await client.generator.pick(weightedWorkloads).act(client)
            }
            // Only one client changes the schema.
            if let schema, client.number == 1, weightedWorkloads.isEmpty || client.generator.oneIn(12) {
                await schema.act(client)
            }
            await client.sleep(40)
        }
    }
}
