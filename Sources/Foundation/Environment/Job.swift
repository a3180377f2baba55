package import Primitives
import Synchronization

/// Background work that operators can see: its progress, what it waits for and its last error. Safe to use from any loop.
package final class Job: BackgroundWork {
    package enum State: String, Sendable, CaseIterable {
        case running, done, failed, stopped
    }

    package struct Status: Sendable {
        package var state: State = .running
        /// The completed and the total work, in `unit`. Both are 0 while they are unknown.
        package var done: Int = 0
        package var total: Int = 0
        package var unit: String = "bytes"
        /// The current step.
        package var activity: String?
        package var waitReason: String?
        /// The error of the last attempt, or the one that has ended the job.
        package var lastError: String?
        package var result: (any Sendable)?
        /// The work's own account of itself, for the commands that show more than other jobs have.
        package var detail: (any Sendable)?
        package var isStopRequested: Bool = false
        fileprivate var endedAtNanoseconds: UInt64?
        fileprivate var work: (any BackgroundWork)?
        fileprivate var measure: (@Sendable () async -> (done: Int, total: Int)?)?
        fileprivate var stop: (@Sendable () async throws -> Void)?

        package var isStoppable: Bool { stop != nil }
    }

    package let id: UUID
    package let kind: String
    /// The table, node or other object that it works on, or empty.
    package let subject: String
    /// Whether an operator has started it on this node. Only such jobs are remembered after their end.
    package let isRequested: Bool
    package let startedAtMicroseconds: Int64
    private let startedAtNanoseconds: UInt64
    private let time: any TimeSource
    private let shared = Mutex(Status())

    fileprivate init(_ kind: String, _ subject: String, isRequested: Bool, _ host: Host) {
        (self.kind, self.subject, self.isRequested, self.time) = (kind, subject, isRequested, host.time)
        (self.startedAtMicroseconds, self.startedAtNanoseconds) = (time.wallMicroseconds, time.monotonicNanoseconds)
        self.id = host.makeID(at: startedAtMicroseconds)
    }

    // MARK: For the work

    package func note(done: Int, of total: Int, unit: String = "bytes") {
        shared.withLock { ($0.done, $0.total, $0.unit) = (done, total, unit) }
    }

    package func note(_ activity: String) { shared.withLock { ($0.activity, $0.waitReason) = (activity, nil) } }

    /// - Parameter reason: nil or empty once the wait is over.
    package func note(wait reason: String?) { shared.withLock { $0.waitReason = reason == "" ? nil : reason } }

    package func note(error: String?) { shared.withLock { $0.lastError = error } }

    package func note(detail: any Sendable) { shared.withLock { $0.detail = detail } }

    /// Sets a callback that returns the progress when somebody asks for it.
    package func measure(_ measure: @escaping @Sendable () async -> (done: Int, total: Int)?) {
        shared.withLock { $0.measure = measure }
    }

    /// Lets operators stop the job. The callback throws if that is not possible any more.
    package func whenStopped(_ stop: @escaping @Sendable () async throws -> Void) { shared.withLock { $0.stop = stop } }

    package var isStopRequested: Bool { shared.withLock(\.isStopRequested) }

    package func checkCancellation() throws {
        if isStopRequested { throw CancellationError() }
    }

    /// Only the first call counts.
    package func end(_ state: State, error: String? = nil, result: (any Sendable)? = nil) {
        shared.withLock { status in
            guard status.state == .running else { return }
            (status.state, status.lastError, status.result) = (state, error, result)
            (status.activity, status.waitReason, status.measure, status.stop) = (nil, nil, nil, nil)
            if state == .done { status.done = max(status.done, status.total) }
            status.endedAtNanoseconds = time.monotonicNanoseconds
        }
    }

    // MARK: For its owner

    package func cancel() { shared.withLock(\.work)?.cancel() }

    package func wait() async { await shared.withLock(\.work)?.wait() }

    fileprivate func attach(_ work: any BackgroundWork) { shared.withLock { $0.work = work } }

    // MARK: For observers

    package var status: Status { shared.withLock { $0 } }
    package var hasEnded: Bool { shared.withLock { $0.state != .running } }

    package var duration: Duration {
        .nanoseconds((status.endedAtNanoseconds ?? time.monotonicNanoseconds) &- startedAtNanoseconds)
    }

    /// Asks the work to stop, and throws the reason why it cannot.
    package func stop() async throws {
        shared.withLock { $0.isStopRequested = true }
        try await status.stop?()
    }

    /// Brings the progress up to date.
    package func refresh() async {
        guard let found = await status.measure?() else { return }
        shared.withLock { if $0.state == .running { ($0.done, $0.total) = found } }
    }
}

/// A node's running jobs, and the last requested ones that have ended. Half of the places are kept for those with details.
package final class JobList: Sendable {
    private static let keptCount: Int = 64

    private let jobs = Mutex<[Job]>([])

    /// Oldest first.
    package var all: [Job] { jobs.withLock { $0 } }

    package func find(_ id: String) -> Job? { all.first { $0.id.description == id } }

    fileprivate func add(_ job: Job) {
        jobs.withLock { jobs in
            jobs.append(job)
            guard jobs.count(where: \.isRequested) > JobList.keptCount,
                case let spared = jobs.filter({ $0.status.detail != nil }).suffix(JobList.keptCount / 2).map(\.id),
                let index = jobs.firstIndex(where: { $0.isRequested && $0.hasEnded && !spared.contains($0.id) })
            else { return }
            jobs.remove(at: index)
        }
    }

    fileprivate func remove(_ job: Job) { jobs.withLock { $0.removeAll { $0 === job } } }
}

extension Host {
    /// Returns a time-based UUID for background work. Its multicast bit says that its node part is random.
    package func makeID(at microseconds: Int64? = nil) -> UUID {
        let ticks: Int64 = (microseconds ?? time.wallMicroseconds) &* 10 &+ UUID.unixEpoch
        return .timeBased(timestamp: UInt64(bitPattern: ticks), low: entropy.next() | 0x0000_0100_0000_0000)
    }

    /// Runs `work` on loop 0 as a job. It ends as done, unless `work` has ended it otherwise.
    @discardableResult
    package func startJob(
        _ kind: String, of subject: String = "", isRequested: Bool = false,
        _ work: @escaping @Sendable (Job) async -> Void
    ) -> Job {
        let job = Job(kind, subject, isRequested: isRequested, self)
        jobs.add(job)
        job.attach(
            background.run("job", on: loops[0]) { [jobs] in
                await work(job)
                job.end(.done)
                if !isRequested { jobs.remove(job) }
            })
        return job
    }
}
