import Environment

/// The one timer that expires the outstanding requests of a loop.
struct DeadlineTimer {
    private var timer: (any LoopTimer)?
    /// When the timer fires, or `.max` if it is not set.
    private(set) var dueNanoseconds: UInt64 = .max

    mutating func set(_ timer: any LoopTimer, due nanoseconds: UInt64) {
        (self.timer, dueNanoseconds) = (timer, nanoseconds)
    }

    mutating func fired() { (timer, dueNanoseconds) = (nil, .max) }

    func cancel() { timer?.cancel() }
}
