import Environment
import NIOCore
import Synchronization

/// A loop of the system host: one thread of a NIO event-loop group.
final class SystemLoop: Loop {
    let index: Int
    let eventLoop: any EventLoop
    let stallDetector = StallDetector()
    let queue: LoopQueue
    let reader: RingReader?
    private let timers: LoopTimers
    private let executor: LoopExecutor
    /// One for each work name. They live as long as the loop, because tasks hold unowned references to them.
    private let executors = Mutex<[UInt: LoopExecutor]>([:])

    init(index: Int, eventLoop: any EventLoop, ring: (any ReadRing.Type)?, longestSlice: Duration) {
        self.reader = ring.map { RingReader($0, on: eventLoop) }
        self.index = index
        self.eventLoop = eventLoop
        let queue = LoopQueue(eventLoop: eventLoop, stallDetector: stallDetector, longestSlice: longestSlice)
        self.queue = queue
        self.timers = LoopTimers(eventLoop: eventLoop, stallDetector: stallDetector)
        self.executor = LoopExecutor("task", queue)
    }

    var isCurrent: Bool { eventLoop.inEventLoop }

    var taskExecutor: any TaskExecutor { executor }

    func executor(for name: StaticString) -> any TaskExecutor {
        guard name.hasPointerRepresentation else { return executor }
        let key = UInt(bitPattern: name.utf8Start)
        return executors.withLock { executors in
            if let known = executors[key] { return known }
            let created = LoopExecutor(name, queue)
            executors[key] = created
            return created
        }
    }

    func execute(_ job: @escaping @Sendable () -> Void) {
        queue.add(.closure(job))
    }

    func schedule(after delay: Duration, _ job: @escaping @Sendable () -> Void) -> any LoopTimer {
        timers.add(after: .nanoseconds(delay.wholeNanoseconds), job)
    }

    func watchStalls(_ report: @escaping @Sendable (StaticString, Duration) -> Void) {
        stallDetector.start(report)
    }
}

extension Duration {
    /// The duration in nanoseconds, clamped to `0...Int64.max / 2`.
    var wholeNanoseconds: Int64 {
        let (seconds, attoseconds) = components
        if seconds < 0 || attoseconds < 0 { return 0 }
        let (product, overflow) = seconds.multipliedReportingOverflow(by: 1_000_000_000)
        return overflow ? .max / 2 : min(.max / 2, product &+ attoseconds / 1_000_000_000)
    }
}
