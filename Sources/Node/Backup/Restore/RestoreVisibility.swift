import Cluster
import Coordination
import Environment
import Primitives
import Synchronization

/// Waits until all live nodes serve the tables of a restore. A lagging node would respond from a replaced table, and
/// drivers do not wait for schema agreement after a statement that returns rows.
final class RestoreVisibility: Sendable {
    private let context: BackupContext
    /// All live nodes have been seen to apply this epoch.
    private let confirmedEpoch: Atomic<UInt64> = Atomic(0)

    private static let confirmationTimeout: Duration = .seconds(30)

    init(context: BackupContext) {
        self.context = context
    }

    /// - Returns: a warning for each live node that has not confirmed in time.
    func wait(for job: BackupJob) async throws -> [String] {
        var warnings: [String] = []
        try await context.host.time.poll(every: .milliseconds(100), within: RestoreVisibility.confirmationTimeout) {
            warnings = try await ask(about: job, timeout: .seconds(3))
            return warnings.isEmpty
        }
        return warnings
    }

    /// The jobs as clients see them: a restore is running for as long as `wait` would not return.
    func listed(_ jobs: [BackupJob]) async throws -> [BackupJob] {
        guard jobs.contains(where: isUnconfirmed) else { return jobs }
        return try await context.host.map(jobs, width: jobs.count(where: isUnconfirmed)) { [self] job in
            let warnings: [String] = try await ask(about: job, timeout: .seconds(1))
            guard !warnings.isEmpty, let ended = job.endedMicroseconds else { return job }
            var job: BackupJob = job
            job.outcome.warnings += warnings
            if .microseconds((context.now &- ended).magnitude) < RestoreVisibility.confirmationTimeout {
                (job.state, job.endedMicroseconds) = (.running, nil)
            }
            return job
        }
    }

    private func isUnconfirmed(_ job: BackupJob) -> Bool {
        job.request.kind == .restore && !job.request.isDryRun && job.state == .succeeded
            && job.epoch >= confirmedEpoch.load(ordering: .relaxed)
    }

    /// Asks each live node once, and returns a warning for each that has not confirmed.
    private func ask(about job: BackupJob, timeout: Duration) async throws -> [String] {
        guard isUnconfirmed(job) else { return [] }
        var writer: ByteWriter = ByteWriter()
        writer.write(job.epoch &+ 1)
        let body: [UInt8] = job.id.bytes + writer.array()
        let isApplied: Bool = context.coordination.services.applied.epoch > job.epoch
        let nodes: [NodeID] = context.liveMembers(in: try context.current()).filter {
            $0 != context.local || !isApplied
        }
        let warnings: [[String]] = try await context.host.map(nodes, width: nodes.count) { [context] node in
            do {
                _ = try await context.messenger.request(.backupProgress, body, to: node, timeout: timeout)
                return []
            } catch {
                return [
                    "Node \(context.name(of: node)) may not serve the restored tables yet (\(error)). Do not use "
                        + "them until nodetool describecluster shows one schema version."
                ]
            }
        }
        if warnings.allSatisfy(\.isEmpty) { confirmedEpoch.max(job.epoch &+ 1, ordering: .relaxed) }
        return warnings.flatMap(\.self)
    }

    /// Returns once this node has applied the epoch in a request, if there is one. Runs on loop 0.
    func answer(_ bytes: [UInt8], _ sender: NodeID) async throws {
        if bytes.isEmpty { return }
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        let epoch: UInt64 = try reader.readUInt64()
        context.metadata.observed(epoch: epoch, at: sender)
        let applied: AppliedEpoch = context.coordination.services.applied
        if await applied.wait(for: epoch, within: .seconds(2), on: context.host.loops[0]) { return }
        throw Refusal(code: 1, reason: applied.failure ?? "the node has not applied the restore")
    }
}
