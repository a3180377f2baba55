import Environment

/// The clock of one machine: virtual time, with a wall clock that a test can skew.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
package final class SimulatedTime: TimeSource, @unchecked Sendable {
    /// The wall clock time at the start of a world: 2024-01-01 UTC.
    package static let startMicroseconds: Int64 = 1_704_067_200_000_000

    /// How far the wall clock is ahead of the world's; negative when it is behind.
    package private(set) var skewMicroseconds: Int64 = 0
    /// How much faster than the world the wall clock runs, in parts per million; negative when it is slower.
    package private(set) var driftPartsPerMillion: Int64 = 0
    private var driftStartNanoseconds: UInt64 = 0
    private unowned let world: SimulatedWorld
    private var lane: Lane

    init(world: SimulatedWorld, lane: Lane) {
        self.world = world
        self.lane = lane
    }

    package var wallMicroseconds: Int64 {
        let elapsed = Int64(clamping: world.nowNanoseconds / 1_000)
        return SimulatedTime.startMicroseconds &+ elapsed &+ skewMicroseconds &+ driftMicroseconds
    }

    /// Offset by one second, so that code that uses 0 for "never" cannot work by accident.
    package var monotonicNanoseconds: UInt64 { world.nowNanoseconds &+ 1_000_000_000 }

    /// Steps the wall clock forward or backward.
    package func jump(byMicroseconds jump: Int64) {
        skewMicroseconds = skewMicroseconds &+ jump
    }

    /// Changes the wall clock's drift rate, keeping the drift accumulated so far.
    package func drift(partsPerMillion: Int64) {
        skewMicroseconds = skewMicroseconds &+ driftMicroseconds
        driftStartNanoseconds = world.nowNanoseconds
        driftPartsPerMillion = partsPerMillion
    }

    package func sleep(for duration: Duration) async throws(CancellationError) {
        if Task.isCancelled { throw CancellationError() }
        let sleeper = Sleeper()
        let delay: UInt64 = duration.wholeNanoseconds
        let finished: Bool = await withTaskCancellationHandler {
            await withUnsafeContinuation { (continuation: UnsafeContinuation<Bool, Never>) in
                sleeper.continuation = continuation
                sleeper.timer = world.schedule(afterNanoseconds: delay, on: lane) { sleeper.wake(finished: true) }
            }
        } onCancel: {
            sleeper.wake(finished: false)
        }
        if !finished { throw CancellationError() }
    }

    /// Attaches the clock to the lane of the new process.
    func move(to lane: Lane) {
        self.lane = lane
    }

    private var driftMicroseconds: Int64 {
        let elapsed = Int64(clamping: (world.nowNanoseconds - driftStartNanoseconds) / 1_000)
        return elapsed.multipliedReportingOverflow(by: driftPartsPerMillion).partialValue / 1_000_000
    }
}

/// A sleeping task, woken once by either its timer or its cancellation.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
private final class Sleeper: @unchecked Sendable {
    var continuation: UnsafeContinuation<Bool, Never>?
    var timer: SimulatedTimer?

    func wake(finished: Bool) {
        timer?.cancel()
        timer = nil
        continuation.take()?.resume(returning: finished)
    }
}
