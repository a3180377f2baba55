import Environment
import NIOCore
import Synchronization

/// The timers of a loop, in a heap whose entries know their index. Only the earliest is scheduled with the event loop.
///
/// Nearly all timers are request deadlines that get canceled. NIO cancels a timer with a linear search, so the cost of
/// a request would grow with the number of requests in flight.
final class LoopTimers: NIOScheduledCallbackHandler, Sendable {
    /// `Sendable` is unchecked because a timer is mutated only under its owner's lock, or after it has left the heap.
    private final class Timer: LoopTimer, @unchecked Sendable {
        let owner: LoopTimers
        var job: (@Sendable () -> Void)?
        /// The index in the heap, or negative after removal.
        var heapIndex = -1

        init(_ owner: LoopTimers, _ job: @escaping @Sendable () -> Void) {
            self.owner = owner
            self.job = job
        }

        func cancel() {
            // Release the job outside the lock, because releasing its captures may cancel other timers.
            if owner.state.withLock({ $0.remove(at: heapIndex) }) != nil { job = nil }
        }
    }

    private struct Entry {
        /// Timers with the same deadline run in the order in which they were added.
        let order: (due: NIODeadline, number: UInt64)
        let timer: Timer
    }

    private struct State {
        var heap: ContiguousArray<Entry> = []
        var addedCount: UInt64 = 0
        /// The pending event loop callbacks, earliest last. They are never canceled, so one may find nothing to do.
        var callbackDeadlines: [NIODeadline] = []

        mutating func add(_ timer: Timer, due: NIODeadline) {
            addedCount += 1
            timer.heapIndex = heap.count
            heap.append(Entry(order: (due, addedCount), timer: timer))
            restoreHeapOrder(heap.count - 1)
        }

        mutating func remove(at index: Int) -> Timer? {
            guard heap.indices.contains(index) else { return nil }
            exchange(index, heap.count - 1)
            let timer: Timer = heap.removeLast().timer
            timer.heapIndex = -1
            if index < heap.count { restoreHeapOrder(index) }
            return timer
        }

        /// Records and returns the time of an additional callback, or nil if a pending one is early enough.
        mutating func claimCallbackDeadline() -> NIODeadline? {
            guard !heap.isEmpty, heap[0].order.due < callbackDeadlines.last ?? .distantFuture else { return nil }
            callbackDeadlines.append(heap[0].order.due)
            return callbackDeadlines.last
        }

        private mutating func restoreHeapOrder(_ start: Int) {
            var index: Int = start
            while index > 0, heap[index].order < heap[(index - 1) / 2].order {
                exchange(index, (index - 1) / 2)
                index = (index - 1) / 2
            }
            while 2 * index + 1 < heap.count {
                var child: Int = 2 * index + 1
                if child + 1 < heap.count, heap[child + 1].order < heap[child].order { child += 1 }
                guard heap[child].order < heap[index].order else { return }
                exchange(index, child)
                index = child
            }
        }

        private mutating func exchange(_ one: Int, _ other: Int) {
            guard one != other else { return }
            heap.swapAt(one, other)
            heap[one].timer.heapIndex = one
            heap[other].timer.heapIndex = other
        }
    }

    private let eventLoop: any EventLoop
    private let stallDetector: StallDetector
    private let state = Mutex(State())

    init(eventLoop: any EventLoop, stallDetector: StallDetector) {
        self.eventLoop = eventLoop
        self.stallDetector = stallDetector
    }

    /// May be called from any thread.
    func add(after delay: TimeAmount, _ job: @escaping @Sendable () -> Void) -> any LoopTimer {
        let (timer, due): (Timer, NIODeadline) = (Timer(self, job), .now() + delay)
        scheduleCallback(
            at: state.withLock { state in
                state.add(timer, due: due)
                return state.claimCallbackDeadline()
            })
        return timer
    }

    private func scheduleCallback(at due: NIODeadline?) {
        guard let due, (try? eventLoop.scheduleCallback(at: due, handler: self)) == nil else { return }
        didCancelScheduledCallback(eventLoop: eventLoop)
    }

    func handleScheduledCallback(eventLoop: some EventLoop) {
        let now: NIODeadline = .now()
        while let timer = takeFirst(dueAt: now) {
            let startNanoseconds: UInt64 = SystemTime.coarseNanoseconds
            timer.job.take()?()
            stallDetector.check("timer", SystemTime.coarseNanoseconds &- startNanoseconds)
        }
        scheduleCallback(
            at: state.withLock { state in
                state.callbackDeadlines.removeAll { $0 <= now }
                return state.claimCallbackDeadline()
            })
    }

    private func takeFirst(dueAt now: NIODeadline) -> Timer? {
        state.withLock { $0.heap.isEmpty || $0.heap[0].order.due > now ? nil : $0.remove(at: 0) }
    }

    /// Drops all timers, because the loop is shutting down.
    func didCancelScheduledCallback(eventLoop: some EventLoop) {
        state.withLock { $0.callbackDeadlines = [] }
        while let timer = takeFirst(dueAt: .distantFuture) { timer.job = nil }
    }
}
