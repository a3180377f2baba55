import Environment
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
    }

    private struct Arrived {
        var jobs: [Job] = []
        /// Whether a time slice is scheduled to run them.
        var isScheduled = false
    }

    /// The bounds on the length of a time slice. A job that takes longer is not interrupted.
    private static let timeSliceNanoseconds: ClosedRange<UInt64> = 25_000...1_000_000
    /// How long after the last read from any connection the loop expects more input.
    private static let clientActivityNanoseconds: UInt64 = 100_000_000

    private let eventLoop: any EventLoop
    private let wakeup: LoopWakeup
    private let watch: StallDetector
    private let arrived = Mutex(Arrived())
    private var dequeued: [Job] = []
    private var next = 0
    /// When a connection last delivered input, by the coarse clock.
    var lastReadNanoseconds: UInt64 = 0

    init(eventLoop: any EventLoop, watch: StallDetector) {
        self.eventLoop = eventLoop
        self.watch = watch
        self.wakeup = LoopWakeup(eventLoop: eventLoop)
    }

    func add(_ job: Job) {
        let isIdle: Bool = arrived.withLock { arrived in
            arrived.jobs.append(job)
            defer { arrived.isScheduled = true }
            return !arrived.isScheduled
        }
        if isIdle { eventLoop.execute { self.runTimeSlice() } }
    }

    /// While clients are active, a time slice lasts as long as the preceding socket handling. Under light load slices
    /// are short and requests barely wait; under heavy load jobs get half of the time.
    ///
    /// - Parameter paused: when the previous time slice ended, if it left jobs in the queue.
    private func runTimeSlice(after paused: UInt64? = nil) {
        let time = SystemTime()
        var began: UInt64 = time.monotonicNanoseconds
        let bounds: ClosedRange<UInt64> = LoopQueue.timeSliceNanoseconds
        let hasRecentInput: Bool = began &- lastReadNanoseconds < LoopQueue.clientActivityNanoseconds
        let share: UInt64 = hasRecentInput ? began &- (paused ?? began) : .max
        let end: UInt64 = began &+ min(max(share, bounds.lowerBound), bounds.upperBound)
        let latest: UInt64 = began &+ bounds.upperBound
        while hasMore() {
            // Jobs that arrived together, such as those for the requests of one read, run together unless that takes
            // too long.
            if began >= (next == 0 ? end : latest) {
                return wakeup.runAfterPoll { [began] in self.runTimeSlice(after: began) }
            }
            var job = Job.done
            swap(&job, &dequeued[next])
            next += 1
            let name: StaticString = run(job)
            let now: UInt64 = time.monotonicNanoseconds
            watch.check(name, now &- began)
            began = now
        }
    }

    /// Dequeues newly arrived jobs once all earlier ones have run. Returns false if there are none; the next job then
    /// starts a time slice.
    private func hasMore() -> Bool {
        if next < dequeued.count { return true }
        dequeued.removeAll(keepingCapacity: dequeued.capacity <= 4_096)
        next = 0
        return arrived.withLock { arrived in
            swap(&arrived.jobs, &dequeued)
            arrived.isScheduled = !dequeued.isEmpty
            return arrived.isScheduled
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
