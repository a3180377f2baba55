/// The delays between the attempts of a retry or a poll. Each is twice the one before, up to a limit.
package struct Backoff: Sendable {
    private let first: Duration
    private let limit: Duration
    private let entropy: (any Entropy)?
    private var bound: Duration

    /// - Parameter entropy: makes each delay random between half and all of its bound, so that competitors separate.
    package init(from first: Duration, to limit: Duration, jitter entropy: (any Entropy)? = nil) {
        (self.first, self.limit, self.entropy, self.bound) = (first, limit, entropy, min(first, limit))
    }

    package mutating func next() -> Duration {
        defer { bound = min(bound * 2, limit) }
        guard let entropy else { return bound }
        let half: UInt64 = bound.clampedNanoseconds / 2
        return .nanoseconds(half + entropy.next() % (half + 1))
    }

    package mutating func reset() { bound = min(first, limit) }

    /// Sleeps for the next delay, but not beyond a deadline.
    package mutating func sleep(_ time: any TimeSource, until deadline: Deadline? = nil) async throws(CancellationError)
    {
        let delay: Duration = next()
        try await time.sleep(for: min(delay, deadline?.remaining(time) ?? delay))
    }
}

extension TimeSource {
    /// Sleeps, and returns false if the task is canceled. It is the condition of a loop that runs periodically.
    package func tick(_ interval: Duration) async -> Bool {
        do throws(CancellationError) { try await sleep(for: interval) } catch { return false }
        return true
    }

    /// Checks a condition until it holds. Returns false if the time has run out, and rethrows the condition's error.
    ///
    /// - Parameter longest: lets the interval grow to this.
    @discardableResult
    package func poll(
        every interval: Duration, to longest: Duration? = nil, within limit: Duration,
        until isMet: () async throws -> Bool
    ) async throws -> Bool {
        let deadline = Deadline(limit, self)
        var backoff = Backoff(from: interval, to: longest ?? interval)
        while try await !isMet() {
            if deadline.hasPassed(self) { return false }
            try await backoff.sleep(self)
        }
        return true
    }
}
