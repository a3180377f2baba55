import Cluster
import DataModel
import Definitions
import Environment
import NodeCore
import NodeRuntime
import Storage

/// Returns the resident memory of the process and the machine's total memory, in bytes.
typealias MemoryProbe = @Sendable () -> (resident: Int, machine: Int)

/// Assembles the groups of admin routes and their dependencies.
///
/// It exists before the node's components do, so that the admin port can report that the node is starting. To add a
/// group, add an entry to `routes`. Start long-running work with `operations.begin`, and expose it with
/// `AdminRoute.work`.
final class LiveAdministration: NodeAdministration {
    let nodeStatus: any NodeReporting
    let clusterStatus: any ClusterReporting
    let stopAdvisor: any StopAdvising
    let handoffControl: any HandoffControl
    let auditor: (any AdminAuditing)?
    let routes: [AdminRoute]
    let views: SystemViewRows
    let snapshots: SnapshotRoutes
    let settings: LiveSettings
    let certificates = NodeCertificates()
    let stalls = LoopStalls()
    let slowRequests: SlowRequests
    let history: HistoryStore
    let sampler: MetricSampler
    private let lifecycle = NodeLifecycle()
    private let logs: DeferredLog
    private let doctor: DoctorRoutes
    private let jobs: JobRoutes
    private let repairPolicy: RepairPolicyRoutes
    private let rebalance: RebalanceRoutes

    init(_ configuration: NodeConfiguration, _ host: Host, memory: MemoryProbe?, cpu: CPUProbe?) {
        let time: any TimeSource = host.time
        self.slowRequests = SlowRequests(stalls, time)
        self.settings = LiveSettings(configuration)
        self.logs = DeferredLog(time)
        let operations = Operations(host: host) { [logs] in logs.current.addresses.annotated($0) }
        let reports = ClusterReports(source: ServiceSource(lifecycle) { $0 })
        self.jobs = JobRoutes(reports: reports, operations: operations)
        self.repairPolicy = RepairPolicyRoutes(reports: reports)
        let (uptime, draining): (Uptime, DrainState) = (Uptime(time), DrainState())
        let coverage = RepairCoverage(lifecycle)
        let tableRoutes = TableRoutes(lifecycle, time: time, coverage: coverage)
        let statistics = NodeStatistics(lifecycle, settings: settings, tableRoutes: tableRoutes)
        let settingRoutes: SettingRoutes = SettingRoutes(lifecycle, settings: settings, logs: logs)
        let hints = HintRoutes(lifecycle, settings: settingRoutes)
        let cluster = ClusterStatus(lifecycle)
        let membership = MembershipRoutes(lifecycle, operations: operations, draining: draining)
        self.rebalance = RebalanceRoutes(reports: reports, operations: operations, draining: draining)
        let repairs = RepairRoutes(lifecycle, operations: operations, settings: settingRoutes)
        let audit = AuditRoutes(lifecycle, settings: settings)
        self.nodeStatus = NodeStatus(
            lifecycle, uptime: uptime, draining: draining, certificates: certificates, memory: memory,
            coverage: coverage)
        self.history = HistoryStore(time: time, uptime: uptime)
        self.sampler = MetricSampler(statistics: statistics, coverage: coverage, memory: memory, cpu: cpu)
        self.doctor = DoctorRoutes(lifecycle, settings: settings, history: history, draining: draining)
        self.stopAdvisor = StopAdvisor(lifecycle, time: time, draining: draining)
        (self.clusterStatus, self.handoffControl, self.auditor) = (cluster, hints, audit)
        self.views = SystemViewRows(
            lifecycle, time: time, uptime: uptime, logs: logs, statistics: statistics, tableRoutes: tableRoutes,
            hints: hints, cluster: cluster, repairs: repairs, jobs: jobs)
        self.snapshots = SnapshotRoutes(
            lifecycle, time: time, links: SnapshotLinker(settings, on: host), operations: operations, logs: logs)
        let groups: [[AdminRoute]] = [
            snapshots.routes, tableRoutes.routes, statistics.routes, hints.routes, membership.routes,
            audit.routes, EncryptionRoutes(lifecycle, operations: operations).routes,
            KeyVisibility.guarding(repairs.routes + OperationRoutes(operations: operations).routes, lifecycle),
            SSTableRoutes(lifecycle, time: time, operations: operations).routes,
            ImportRoutes(lifecycle, operations: operations, draining: draining).routes,
            MaterializedViewRoutes(lifecycle, operations: operations).routes,
            BackupRoutes(lifecycle, time: time, operations: operations).routes,
            settingRoutes.routes, doctor.routes, jobs.routes, repairPolicy.routes, rebalance.routes,
            SwitchRoutes(
                lifecycle, settings: settings, operations: operations, certificates: certificates, draining: draining
            ).routes,
            MetricsRoutes(
                lifecycle, time: time, uptime: uptime, memory: memory, stalls: stalls, certificates: certificates,
                statistics: statistics
            ).routes,
            NetworkRoutes(lifecycle).routes, HistoryRoutes(lifecycle, draining: draining).routes,
            DashboardRoutes(
                lifecycle, time: time, uptime: uptime, memory: memory, operations: operations,
                slowRequests: slowRequests, statistics: statistics, cluster: cluster, membership: membership,
                repairs: repairs, draining: draining
            ).routes,
        ]
        self.routes = Array(groups.joined())
    }

    /// Called once all of the node's components exist.
    func started(_ services: Node.Services, _ logs: NodeLog) async throws {
        self.logs.attach(logs)
        services.engine.describeTables { [weak log = services.metadata] in
            if $0.isChangeLog { return "-- These SSTables belong to a change log, and cannot be imported." }
            return ViewStatementText.snapshot(of: $0, in: log?.current?.schema)
        }
        services.engine.setSnapshotThrottle(linksPerSecond: settings.current[.snapshotLinksPerSecond])
        try await services.engine.setBackups(settings.current[.incrementalBackups])
        try await CompactionHistory.record(of: services)
        lifecycle.started(services)
        doctor.serve(services.messages.service)
        ClusterReports.serve(
            services.messages.service,
            [
                "jobs": jobs.ownJobs, "stop": jobs.stopOwnJob,
                "repair": { [repairPolicy] _ in try await repairPolicy.ownTables() },
                "sizes": { [rebalance] _ in try await rebalance.ownSizes() },
            ])
    }

    func annotated(_ reason: String) -> String { logs.current.addresses.annotated(reason) }

    func nodeWillStop() {
        lifecycle.nodeWillStop()
    }
}
