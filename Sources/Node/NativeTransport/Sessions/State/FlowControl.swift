/// Whether a session reads from its client, and what it does next if not. The session acts on the connection.
///
///     reading ─▶ yielding ─▶ paused ─▶ reading
///        └─────────────────────▲
package struct FlowControl {
    package enum Action {
        case wait
        case resume
        case close
    }

    private enum Input {
        case reading
        /// Paused for a moment.
        case yielding
        case paused
    }

    /// Only ever advances.
    private enum Shutdown {
        case notStarted
        /// Reading never resumes.
        case stoppedReading
        /// Reading never resumes, and the connection closes after the last response.
        case draining
    }

    private var input: Input = .reading
    private var shutdown: Shutdown = .notStarted
    /// Whether the client has half-closed the connection. It closes after the last response.
    private var hasInputEnded = false

    /// Whether reading paused with unconsumed bytes, which the connection will deliver again.
    package private(set) var hasUnconsumedBytes = false

    /// How often reading has paused for lack of capacity.
    package private(set) var pauseCount: Int = 0

    package init() {}

    package var isPaused: Bool { input != .reading }

    /// Whether reading is paused only for lack of capacity.
    package var mayResume: Bool { input == .paused && shutdown == .notStarted }

    /// Whether `nextAction` can be anything but `wait`.
    package var isInterrupted: Bool { shutdown == .draining || isPaused || hasInputEnded }

    package func nextAction(inFlightCount: Int) -> Action {
        if shutdown == .draining, inFlightCount == 0 { return .close }
        // Unconsumed bytes are delivered again first.
        if isPaused { return .resume }
        return hasInputEnded && inFlightCount == 0 && !hasUnconsumedBytes ? .close : .wait
    }

    package mutating func consumed(_ usedCount: Int, of byteCount: Int) {
        if byteCount != 0 { hasUnconsumedBytes = isPaused && usedCount < byteCount }
    }

    package mutating func pause() {
        if shutdown == .notStarted { pauseCount += 1 }
        input = .paused
    }

    package mutating func resume() { input = .reading }

    package mutating func beginYield() {
        pauseCount += 1
        input = .yielding
    }

    package mutating func endYield() { input = .paused }

    package mutating func inputEnded() { hasInputEnded = true }

    package mutating func stopReading() {
        if shutdown == .notStarted { shutdown = .stoppedReading }
    }

    package mutating func beginDraining() { shutdown = .draining }
}
