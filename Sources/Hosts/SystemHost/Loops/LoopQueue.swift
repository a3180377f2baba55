import NIOCore
import Synchronization

/// The FIFO job queue of a loop. It runs jobs in time slices and polls the sockets between them.
///
///     jobs ─▶ time slice ─▶ LoopWakeup ─▶ sockets, timers ─▶ next time slice
///
/// An event loop runs all its jobs before it polls its sockets, and long work that yields is immediately queued again.
/// Without time slices, one long read or compaction would block all clients of a shard until it finished.
///
/// `Sendable` is unchecked because state that no lock protects is accessed only on the loop.
final class LoopQueue: @unchecked Sendable {
    enum Job {
        case closure(@Sendable () -> Void)
        case task(UnownedJob, LoopExecutor)
        case done

        var isTask: Bool { if case .task = self { true } else { false } }
    }

    private struct Inbox {
        var jobs: [Job] = []
        /// Whether a time slice is scheduled to run them.
        var isScheduled = false
    }

    private static let shortestSliceNanoseconds: UInt64 = 25_000
    /// How long the closures of a first time slice may run. They mostly finish requests, such as by flushing a link, and
    /// polling between them costs three system calls.
    private static let burstNanoseconds: UInt64 = 250_000
    /// How long after the last read from any connection the loop expects more input.
    private static let clientActivityNanoseconds: UInt64 = 100_000_000

    /// The bounds on the length of a time slice. A job that takes longer is not interrupted.
    private let bounds: ClosedRange<UInt64>
    private let eventLoop: any EventLoop
    private let wakeup: LoopWakeup
    private let stallDetector: StallDetector
    private let inbox = Mutex(Inbox())
    private var dequeued: [Job] = []
    private var next = 0
    /// When a connection last delivered input, by the coarse clock.
    var lastReadNanoseconds: UInt64 = 0

    init(eventLoop: any EventLoop, stallDetector: StallDetector, longestSlice: Duration) {
        self.bounds = LoopQueue.shortestSliceNanoseconds...UInt64(longestSlice.wholeNanoseconds)
        self.eventLoop = eventLoop
        self.stallDetector = stallDetector
        self.wakeup = LoopWakeup(eventLoop: eventLoop)
    }

    func add(_ job: Job) {
        let isIdle: Bool = inbox.withLock { inbox in
            inbox.jobs.append(job)
            defer { inbox.isScheduled = true }
            return !inbox.isScheduled
        }
        if isIdle { eventLoop.execute { self.runTimeSlice() } }
    }

    /// While clients are active, a time slice lasts as long as the preceding socket handling. Under light load slices
    /// are short and requests barely wait; under heavy load jobs get half of the time.
    ///
    /// - Parameter previousEnd: when the previous time slice ended, if it left jobs in the queue.
    private func runTimeSlice(after previousEnd: UInt64? = nil) {
        let time = SystemTime()
        var jobStart: UInt64 = time.monotonicNanoseconds
        let hasRecentInput: Bool = jobStart &- lastReadNanoseconds < LoopQueue.clientActivityNanoseconds
        let socketNanoseconds: UInt64 = hasRecentInput ? jobStart &- (previousEnd ?? jobStart) : .max
        let end: UInt64 = jobStart &+ min(max(socketNanoseconds, bounds.lowerBound), bounds.upperBound)
        let hardDeadline: UInt64 = jobStart &+ bounds.upperBound
        let closureEnd: UInt64 =
            previousEnd == nil ? min(max(end, jobStart &+ LoopQueue.burstNanoseconds), hardDeadline) : end
        while hasMore() {
            // Jobs that arrived together, such as those for the requests of one read, run together unless that takes
            // too long.
            if jobStart >= (next > 0 ? hardDeadline : dequeued.contains(where: \.isTask) ? end : closureEnd) {
                return wakeup.runAfterPoll { [jobStart] in self.runTimeSlice(after: jobStart) }
            }
            var job = Job.done
            swap(&job, &dequeued[next])
            next += 1
            let name: StaticString = run(job)
            let now: UInt64 = time.monotonicNanoseconds
            stallDetector.check(name, now &- jobStart)
            jobStart = now
        }
    }

    /// Dequeues newly arrived jobs once all earlier ones have run. Returns false if there are none; the next job then
    /// starts a time slice.
    private func hasMore() -> Bool {
        if next < dequeued.count { return true }
        dequeued.removeAll(keepingCapacity: dequeued.capacity <= 4_096)
        next = 0
        return inbox.withLock { inbox in
            swap(&inbox.jobs, &dequeued)
            inbox.isScheduled = !dequeued.isEmpty
            return inbox.isScheduled
        }
    }

    private func run(_ job: Job) -> StaticString {
        switch job {
        case .closure(let body):
            body()
            return "job"
        case .task(let task, let executor):
            task.runSynchronously(on: executor.asUnownedTaskExecutor())
            return executor.name
        case .done: return "nothing"
        }
    }
}

/// Runs task jobs on a loop, labeled with the name of the work that they belong to.
final class LoopExecutor: TaskExecutor {
    let name: StaticString
    private let queue: LoopQueue

    init(_ name: StaticString, _ queue: LoopQueue) {
        self.name = name
        self.queue = queue
    }

    func enqueue(_ job: consuming ExecutorJob) {
        queue.add(.task(UnownedJob(job), self))
    }
}
