import AdminProtocol
import AntiEntropy
import Cluster
import DataModel
import Environment
import NodeCore
import NodeRuntime
import Primitives
import Storage

/// Runs one repair requested by an operator: plans it, starts its job, and reports and saves its progress.
struct ManualRepair: Sendable {
    private static let pollInterval: Duration = .milliseconds(250)
    /// Checkpoints are two seconds apart, and further if they are large.
    private static let pollsPerCheckpoint: Int = 8
    private static let checkpointRangesPerPoll: Int = 2_000
    private static let savingText: String = "The repair has ended, and waits for this node's disk to save its progress"

    let options: RepairOptions
    let services: any RepairServices
    private let coordinator: RepairCoordinator
    private let keyspaces: [String]
    private let tableIDs: Set<UUID>

    /// - Throws: `.invalid` for invalid options, so that they are rejected before any waiting.
    init(
        _ options: RepairOptions, _ tables: [RepairTable], _ services: any RepairServices,
        _ coordinator: RepairCoordinator
    ) throws(AdminFailure) {
        self.options = options
        self.services = services
        self.coordinator = coordinator
        self.keyspaces = Set(tables.map(\.keyspace)).sorted()
        self.tableIDs = Set(tables.map(\.id))
        _ = try plan()
    }

    /// Runs a repair that cannot be resumed.
    func run(_ operation: Job) async throws -> JSONValue {
        let job: RepairJob = try await start(operation, after: nil)
        while try await poll(at: job, operation) {}
        return try await result(job.report, operation, advice: nil)
    }

    /// Runs the remainder of a cluster repair, and keeps its checkpoint up to date.
    func run(_ operation: Job, from first: RepairCheckpoint, in slot: ClusterRepairSlot) async throws -> JSONValue {
        var checkpoint: RepairCheckpoint = first
        checkpoint.rangeCount = try plan().targets.count
        try await slot.save(checkpoint, services)
        let job: RepairJob = try await start(operation, after: first.progress)
        // If a checkpoint fails, so does the operation, and the job must not outlive it.
        defer { job.cancel() }
        var pollCount: Int = 0
        var isRunning: Bool = true
        while isRunning {
            isRunning = try await poll(at: job, operation)
            let report: RepairReport = job.report
            pollCount += 1
            let pollsUntilCheckpoint: Int =
                ManualRepair.pollsPerCheckpoint + report.doneRangeCount / ManualRepair.checkpointRangesPerPoll
            if isRunning, pollCount < pollsUntilCheckpoint || report.doneRangeCount == checkpoint.doneRangeCount {
                continue
            }
            pollCount = 0
            (checkpoint.rangeCount, checkpoint.doneRangeCount) = (report.rangeCount, report.doneRangeCount)
            checkpoint.progress = job.progress
            if !isRunning { operation.note(wait: ManualRepair.savingText) }
            try await slot.save(report.state == .completed ? nil : checkpoint, services)
        }
        return try await result(
            job.report, operation, advice: "Fix the cause, then run 'nodetool repair --resume' on this node.")
    }

    private func plan() throws(AdminFailure) -> RepairPlan {
        guard let topology = services.repair.topology() else { throw .unavailable("The node is starting.") }
        let tables: [RepairTable] = services.repair.tables().filter { tableIDs.contains($0.id) }
        let liveness: Liveness = services.gossip.liveness
        do throws(RepairRefusal) {
            return try RepairPlan(options, tables: tables, topology: topology, local: NodeID(services.local.hostID)) {
                liveness.isAlive($0)
            }
        } catch { throw .invalid(error.description) }
    }

    /// Waits until no ALTER KEYSPACE is moving the tables' data, and then starts the repair job.
    private func start(_ operation: Job, after progress: RepairProgress?) async throws -> RepairJob {
        while let metadata = services.metadata.current,
            let keyspace = keyspaces.first(where: { metadata.isChangingReplication(of: $0) })
        {
            try operation.checkCancellation()
            // Changes of replication take turns.
            for changing in metadata.changes.compactMap(\.target?.keyspace) + [keyspace] {
                try await services.requireNoLoss(in: changing, metadata)
            }
            operation.note(wait: "Waiting for the replication change of \(keyspace) to end; see nodetool ringchanges")
            try await services.host.time.sleep(for: ManualRepair.pollInterval)
        }
        try await services.waitForNewRanges(of: keyspaces, operation)
        let first: RepairPlan = try plan()
        // Planning fails once a selected host or datacenter has left. The old plan then stays in use, and its failed
        // ranges name the node.
        let continuation: RepairContinuation? = progress.map {
            RepairContinuation(after: $0, epoch: { services.metadata.current?.epoch }, plan: { try? plan() })
        }
        let history: RepairHistory = services.history(of: options)
        let job: RepairJob = try coordinator.start(
            options, first, for: operation, continuation: continuation, ended: { await history.note($0) },
            finished: { await history.finish($0) })
        history.begin(job.report, first.remainder(after: progress ?? RepairProgress()))
        return job
    }

    /// Reports the progress and sleeps briefly. Returns false once the job has finished.
    private func poll(at job: RepairJob, _ operation: Job) async throws -> Bool {
        let report: RepairReport = job.report
        guard report.state == .running else { return false }
        ManualRepair.note(report, operation)
        if job.isPaused { operation.note(wait: "Repair is paused; 'nodetool resumerepair' resumes it") }
        try await services.host.time.sleep(for: ManualRepair.pollInterval)
        return true
    }

    private func result(_ report: RepairReport, _ operation: Job, advice: String?) async throws -> JSONValue {
        // Persist the hashes, so that they need not be recomputed after a restart. A stop does not wait for that.
        operation.note(wait: ManualRepair.savingText)
        if report.state != .cancelled { try await services.engine.saveHashes() }
        ManualRepair.note(report, operation)
        switch report.state {
        case .cancelled: throw CancellationError()
        case .failed:
            throw AdminFailure.unavailable(ManualRepair.failureText(report) + (advice.map { "\n" + $0 } ?? ""))
        case .completed, .running: return report.detailedJSON(services.metadata.current)
        }
    }

    private static func note(_ report: RepairReport, _ operation: Job) {
        operation.note(
            done: report.doneRangeCount + report.failedRangeCount, of: report.rangeCount, unit: "ranges")
        var text =
            "\(report.id) \(Int(report.doneShare * 1_000)) \(report.counts.rowsCompared) \(report.counts.rowsStreamed) "
            + "\(report.counts.bytesStreamed)"
        if let remainingMilliseconds = report.remainingMilliseconds { text += " \(remainingMilliseconds)" }
        operation.note(text)
    }

    private static func failureText(_ report: RepairReport) -> String {
        var lines: [String] = [
            "\(report.failedRangeCount) of \(report.rangeCount) ranges were not repaired (repair \(report.id)):"
        ]
        for group in report.failureGroups.sorted(by: { $0.rangeCount > $1.rangeCount }).prefix(10) {
            let count: String = group.rangeCount == 1 ? "1 range" : "\(group.rangeCount) ranges"
            lines.append("  \(group.message): \(count) not repaired")
        }
        let omittedCount: Int = report.failureGroups.count - 10
        if omittedCount > 0 { lines.append("  and \(omittedCount) more reasons") }
        if !report.findings.tables.isEmpty {
            lines.append("Differences were found; 'nodetool repair_admin summarize \(report.id)' shows them.")
        }
        return lines.joined(separator: "\n")
    }
}
