package import Environment
package import Primitives
import Synchronization

/// The events of a traced request on one node. The coordinator collects the events of all nodes. A replica returns its
/// events with the response.
///
///     coordinator ─ request with session ─▶ replica: events ─ response with events ─▶ coordinator: all events
///
/// An untraced request has no trace, and costs only a nil check.
///
/// Events may be added from any loop that works on the request.
public final class RequestTrace: Sendable {
    private struct State {
        var events: [TraceEvent] = []
        /// The number of messages that have no response yet.
        var openCount = 0
        var waiter: UnsafeContinuation<Void, Never>?
    }

    /// The trace session ID.
    package let id: UUID
    /// Wall-clock time since 1970.
    package let startedMicroseconds: Int64
    private let startedNanoseconds: UInt64
    /// The internode address of this node.
    package let source: SocketAddress
    private let host: Host
    private let state = Mutex(State())

    /// The maximum number of events in a trace. Further events are dropped.
    private static let maximumEventCount = 4_096

    package init(id: UUID, source: SocketAddress, host: Host) {
        self.id = id
        self.startedMicroseconds = host.time.wallMicroseconds
        self.startedNanoseconds = host.time.monotonicNanoseconds
        self.source = source
        self.host = host
    }

    /// Creates a separate, empty trace with the same session and start time.
    package init(branchOf other: RequestTrace) {
        self.id = other.id
        self.startedMicroseconds = other.startedMicroseconds
        self.startedNanoseconds = other.startedNanoseconds
        self.source = other.source
        self.host = other.host
    }

    /// The time since the request started on this node.
    package var elapsedMicroseconds: Int64 {
        Int64(clamping: (host.time.monotonicNanoseconds &- startedNanoseconds) / 1_000)
    }

    /// Records a local event at the current time.
    package func add(_ activity: String) {
        let elapsed: Int64 = elapsedMicroseconds
        // Derived from the monotonic clock, so that a node's events stay in order when its wall clock is changed.
        let event = TraceEvent(
            wallMicroseconds: startedMicroseconds &+ elapsed, elapsedMicroseconds: UInt32(clamping: elapsed),
            source: source, thread: thread, activity: activity)
        add([event])
    }

    private var thread: String {
        guard let loop = host.loops.first(where: { $0.isCurrent }) else { return "background" }
        return "shard-\(loop.index)"
    }

    /// Adds events from other nodes.
    package func add(_ events: [TraceEvent]) {
        state.withLock { state in
            let freeCount: Int = RequestTrace.maximumEventCount - state.events.count
            state.events += events.prefix(max(0, freeCount))
        }
    }

    /// Removes and returns the collected events, in the order of arrival.
    package func takeEvents() -> [TraceEvent] {
        state.withLock { state in
            let events: [TraceEvent] = state.events
            state.events = []
            return events
        }
    }

    func messageBegan() { state.withLock { $0.openCount += 1 } }

    func messageEnded() {
        let waiter: UnsafeContinuation<Void, Never>? = state.withLock { state in
            state.openCount -= 1
            return state.openCount == 0 ? state.waiter.take() : nil
        }
        waiter?.resume()
    }

    package var hasOpenMessages: Bool { state.withLock { $0.openCount > 0 } }

    /// Waits until all messages have a response or `limit` has passed. Allows one waiter at a time, on `loop`.
    package func settle(within limit: Duration, on loop: any Loop) async {
        guard hasOpenMessages else { return }
        let timer: any LoopTimer = loop.schedule(after: limit) { [self] in
            state.withLock { $0.waiter.take() }?.resume()
        }
        await withUnsafeContinuation { continuation in
            let isSettled: Bool = state.withLock { state in
                if state.openCount > 0 { state.waiter = continuation }
                return state.openCount == 0
            }
            if isSettled { continuation.resume() }
        }
        timer.cancel()
    }
}
