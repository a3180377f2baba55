import Cluster
import DataModel
import Environment
import Logging
import Primitives
import Synchronization

/// One term of a job, on the node that drives it.
final class JobRun: Sendable {
    private struct State {
        var attempt: Int = 1
        var serial: Int = 0
        var hasAdvanced: Bool = false
        var nodes: [NodeID: BackupProgress] = [:]
    }

    let context: BackupContext
    let id: UUID
    let term: Int
    let request: BackupRequest
    private let shown: Job
    private let state: Mutex<State> = Mutex(State())

    /// The delays before this many retries outlast the restart of a node.
    private static let retryLimit: Int = 9
    /// How long a node that is considered up may fail to respond.
    private static let responseTimeoutNanoseconds: UInt64 = 30_000_000_000

    init(_ job: BackupJob, shownAs shown: Job, _ context: BackupContext) {
        (self.context, self.shown) = (context, shown)
        self.id = job.id
        self.term = job.term
        self.request = job.request
    }

    /// Counts from 1 in each term.
    var attempt: Int { state.withLock(\.attempt) }

    /// What the tasks of the last `perform` have done.
    var doneByteCount: Int { shown.status.done }

    func note(_ text: String) { shown.note(text) }

    /// Retries until the job has finished, or until the task is cancelled because the node stops or the term has ended.
    func drive() async {
        var (backoff, retryCount): (Backoff, Int) = (Backoff(from: .seconds(1), to: .seconds(30)), 0)
        while !Task.isCancelled {
            do {
                return try await request.kind.drive(self, in: try await context.destinations.open(request.destination))
            } catch {
                if Task.isCancelled || error is CancellationError { return }
                let cause: BackupError = BackupError(error)
                let failure: BackupError = BackupError(
                    kind: cause.kind, description: context.annotated(cause.description))
                if state.withLock({ exchange(&$0.hasAdvanced, with: false) }) {
                    backoff.reset()
                    retryCount = 0
                }
                retryCount += 1
                guard failure.kind == .unavailable, retryCount <= JobRun.retryLimit else { return await fail(failure) }
                note("waiting to retry: \(failure)")
                shown.note(error: failure.description)
                guard await context.host.time.tick(backoff.next()) else { return }
                state.withLock { $0.attempt += 1 }
            }
        }
    }

    /// Changes the job and the metadata, and confirms that this node still drives the job.
    ///
    /// - Throws: `CancellationError` if it does not.
    @discardableResult
    func change(
        _ body: @Sendable (inout BackupJob, inout ClusterMetadata) throws -> Void = { _, _ in }
    ) async throws -> (job: BackupJob, metadata: ClusterMetadata) {
        let committed: ClusterMetadata = try await context.change { metadata in
            var job: BackupJob = try ownedJob(in: metadata)
            try body(&job, &metadata)
            metadata.store(job)
        }
        return (try ownedJob(in: committed), committed)
    }

    private func ownedJob(in metadata: ClusterMetadata) throws -> BackupJob {
        guard let job = try metadata.job(id), job.term == term, !job.hasEnded else { throw CancellationError() }
        return job
    }

    /// Finishes the job, atomically with another metadata change.
    func succeed(
        _ outcome: BackupJob.Outcome, with body: @Sendable (inout ClusterMetadata) throws -> Void = { _ in }
    ) async throws {
        try await context.change { metadata in
            _ = try ownedJob(in: metadata)
            try body(&metadata)
            try metadata.end(id, as: .succeeded, outcome, now: context.now)
        }
        for warning in outcome.warnings { warn(warning) }
        context.log.info("A backup job succeeded", metadata: logMetadata(outcome.message))
    }

    func warn(_ text: String) { context.log.warning("A backup job has a warning", metadata: logMetadata(text)) }

    private func fail(_ failure: BackupError) async {
        context.log.error("A backup job failed", metadata: logMetadata(failure.description))
        do {
            try await context.change { metadata in
                _ = try ownedJob(in: metadata)
                let outcome: BackupJob.Outcome = BackupJob.Outcome(message: failure.description, failure: failure)
                try metadata.end(id, as: .failed, outcome, now: context.now)
            }
        } catch {
            // The job stays open, and is driven again once the metadata can be changed.
        }
    }

    private func logMetadata(_ reason: String) -> Logger.Metadata {
        ["job.id": "\(id)", "job.kind": "\(request.kind.rawValue)", "reason": "\(reason)"]
    }

    /// Runs the job's task on some nodes, and waits until each has finished it or is down.
    ///
    /// - Parameter input: must not return null.
    /// - Returns: the results in the order of the nodes. Failures name their node.
    func perform(
        on nodes: [NodeID], _ input: (NodeID) -> JSONValue
    ) async throws -> [Result<JSONValue, BackupError>] {
        let serial: Int = state.withLock { state in
            state.nodes = [:]
            shown.note(done: 0, of: 0)
            state.serial += 1
            return state.serial
        }
        let requests: [(NodeID, TaskRequest)] = nodes.map {
            ($0, TaskRequest(job: id, term: term, serial: serial, epoch: context.metadata.epoch, input: input($0)))
        }
        return try await context.host.map(requests, width: nodes.count) { [self] node, request in
            let status: TaskStatus = try await follow(request, on: node)
            guard let failure = status.failure else { return .success(status.result) }
            return .failure(BackupError(kind: failure.kind, description: "Node \(context.name(of: node)): \(failure)"))
        }
    }

    private func follow(_ first: TaskRequest, on node: NodeID) async throws -> TaskStatus {
        let time: any TimeSource = context.host.time
        var request: TaskRequest = first
        var lastResponseNanoseconds: UInt64 = time.monotonicNanoseconds
        var backoff = Backoff(from: .milliseconds(20), to: .milliseconds(250))
        while context.liveness.isAlive(node) {
            let body: [UInt8] = request.bytes
            // A timeout resends the whole input, so allow enough time to send it at 2 Mbit/s.
            let timeout: Duration = .seconds(5) + .milliseconds(250 * (body.count >> 16))
            do {
                let status: TaskStatus = try TaskStatus(
                    bytes: try await context.messenger.request(.backupTask, body, to: node, timeout: timeout))
                state.withLock { state in
                    state.nodes[node] = status.progress
                    state.hasAdvanced = state.hasAdvanced || status.progress.hasAdvanced
                    shown.note(
                        done: state.nodes.values.reduce(0) { $0 &+ $1.doneByteCount },
                        of: state.nodes.values.reduce(0) { $0 &+ $1.totalByteCount })
                }
                if status.hasEnded { return status }
                (request.input, lastResponseNanoseconds) = (.null, time.monotonicNanoseconds)
            } catch {
                if time.monotonicNanoseconds &- lastResponseNanoseconds > JobRun.responseTimeoutNanoseconds {
                    return TaskStatus(failure: .unavailable("It does not take its task: \(error)."))
                }
            }
            try await backoff.sleep(time)
        }
        return TaskStatus(failure: .unavailable("It is down."))
    }
}
