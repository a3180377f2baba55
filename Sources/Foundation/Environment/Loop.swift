public import Primitives

/// The single-threaded event loop of one shard. Jobs run one at a time, in submission order.
///
/// State that is confined to a loop needs no lock, such as a connection or a shard's memtables and caches. The loop
/// polls its sockets between jobs, so long-running work must yield (`Task.yield`) about every 50 microseconds.
public protocol Loop: AnyObject, Sendable {
    /// The index of this loop in `Host.loops`.
    var index: Int { get }

    /// Whether the caller is running on this loop.
    var isCurrent: Bool { get }

    /// Whether no loop is running and the caller is outside all loops, as a simulation test is. Such a caller may
    /// inspect state that a loop owns.
    var isAtRest: Bool { get }

    /// The executor for `async` code that accesses the loop's state. A task with this preference runs on the loop.
    var taskExecutor: any TaskExecutor { get }

    /// Runs `job` on this loop, after the current job. May be called from anywhere.
    func execute(_ job: @escaping @Sendable () -> Void)

    /// Runs `job` on this loop after `delay`, unless it is canceled first.
    func schedule(after delay: Duration, _ job: @escaping @Sendable () -> Void) -> any LoopTimer

    /// Installs a callback that receives the name and duration of any work that stalled the loop. It is called on the
    /// loop, right after that work.
    func watchStalls(_ report: @escaping @Sendable (StaticString, Duration) -> Void)
}

extension Loop {
    public var isAtRest: Bool { false }

    /// Does nothing by default: in a simulation, time does not advance while code runs.
    public func watchStalls(_ report: @escaping @Sendable (StaticString, Duration) -> Void) {}
}

extension Loop {
    /// Asserts, in debug builds and in the simulator, that the caller runs on this loop. A type that is `Sendable` only
    /// because it is confined to a loop calls this at its entry points.
    @inlinable
    @inline(__always)
    public func mustBeCurrent(file: StaticString = #fileID, line: UInt = #line) {
        expensively {
            require(isCurrent || isAtRest, "what is confined to a loop is used on it only", file: file, line: line)
        }
    }
}

/// A scheduled job.
public protocol LoopTimer: AnyObject, Sendable {
    /// Cancels the job. Does nothing if it has already run.
    func cancel()
}

/// Starts background tasks.
public protocol Background: Sendable {
    /// Runs `work` as a task on `loop` until it returns or is canceled.
    @discardableResult
    func run(_ name: StaticString, on loop: any Loop, _ work: @escaping @Sendable () async -> Void)
        -> any BackgroundWork
}

/// A handle to a background task.
public protocol BackgroundWork: AnyObject, Sendable {
    /// Requests cancellation. The task stops at the next suspension point that checks for it.
    func cancel()
    /// Waits for the task to finish.
    func wait() async
}
