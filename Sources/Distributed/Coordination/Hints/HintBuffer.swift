internal import Cluster
internal import Environment
internal import Primitives
internal import Synchronization

/// The state of one hinted replica, shared by all loops.
final class HintTarget: Sendable {
    let id: NodeID
    /// When the replica went down, in microseconds since 1970; `.max` if it is up or its state is unknown.
    let outageStart = Atomic<Int64>(.max)
    /// The size of its hints, both buffered and on disk.
    let pendingByteCount = Atomic<Int>(0)
    let isEnabled: Atomic<Bool>

    init(id: NodeID, isEnabled: Bool) {
        self.id = id
        self.isEnabled = Atomic(isEnabled)
    }
}

/// One loop's buffered hints for one replica, as length-prefixed record bodies.
///
/// `Sendable` is unchecked because the filling loop owns it until it is drained, and loop 0 owns it afterward.
final class HintRun: @unchecked Sendable {
    let target: HintTarget
    var bodies = ByteWriter(capacity: 1_024)
    var hintCount = 0
    var waiting: [UnsafeContinuation<HintRejection?, Never>] = []

    init(target: HintTarget) {
        self.target = target
    }
}

/// One loop's hints that have not been written to disk yet.
///
/// `Sendable` is unchecked because all uses are on that loop.
final class HintBuffer: @unchecked Sendable {
    private var runs: [NodeID: HintRun] = [:]
    private(set) var byteCount = 0
    /// Whether a flush has been requested since the last `drain`.
    var isFlushRequested = false
    var coordinated: CoordinatedTables.Cache

    init(_ tables: CoordinatedTables) { self.coordinated = CoordinatedTables.Cache(tables) }

    func run(for id: NodeID) -> HintRun? { runs[id] }

    func begin(_ target: HintTarget) -> HintRun {
        let run = HintRun(target: target)
        runs[target.id] = run
        return run
    }

    func add(_ created: Int64, _ grace: UInt32, _ mutation: RawSpan, to run: HintRun) {
        let bodyByteCount: Int = HintRecord.bodyHeadByteCount + mutation.byteCount
        run.bodies.write(UInt32(truncatingIfNeeded: bodyByteCount))
        run.bodies.write(created)
        run.bodies.write(grace)
        run.bodies.write(mutation)
        run.hintCount += 1
        byteCount += bodyByteCount + HintRecord.headByteCount
    }

    /// Removes and returns all runs, sorted by replica.
    func drain() -> [HintRun] {
        let drained: [HintRun] = runs.values.filter { $0.hintCount > 0 }.sorted { $0.target.id < $1.target.id }
        runs = [:]
        byteCount = 0
        isFlushRequested = false
        return drained
    }
}

/// An auto-reset event for one waiter: `wait` returns once it has been signaled since the previous wait.
///
/// `Sendable` is unchecked because all uses are on loop 0.
final class HintFlushSignal: @unchecked Sendable {
    private var isSignaled = false
    private var waiter: UnsafeContinuation<Void, Never>?

    func signal() {
        guard let waiter else {
            isSignaled = true
            return
        }
        self.waiter = nil
        waiter.resume()
    }

    func wait() async {
        if isSignaled {
            isSignaled = false
            return
        }
        await withUnsafeContinuation { waiter = $0 }
    }
}
