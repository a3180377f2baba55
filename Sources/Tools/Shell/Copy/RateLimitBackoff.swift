import CQL
import Environment
import Synchronization

/// Retries the requests of one COPY that a rate limit rejects. No part of them was applied, so retries are safe for
/// counters and lists too.
final class RateLimitBackoff: Sendable {
    /// Shorter than a node's one-second burst allowance, so that waiting wastes none of the limit.
    private static let maximumDelay: Duration = .milliseconds(800)
    /// How long all requests may be rejected. A single request may wait longer, because requests compete.
    private static let timeoutNanoseconds: UInt64 = 120_000_000_000

    private let time: any TimeSource
    /// The time of the first rejection after the last success.
    private let rejectedSinceNanoseconds: Mutex<UInt64?> = Mutex(nil)

    init(_ time: any TimeSource) {
        self.time = time
    }

    /// The protocol has one error code for all kinds of overload, so only the message distinguishes them.
    static func isRateLimited(_ error: any Error) -> Bool {
        if case CQLError.overloaded(let message) = error { message.hasPrefix("Rate limit ") } else { false }
    }

    /// - Parameter isStopped: whether to throw the last rejection instead of retrying.
    func run<Response>(
        until isStopped: () -> Bool = { false }, _ request: () async throws -> Response
    ) async throws -> Response {
        var backoff = Backoff(from: .milliseconds(25), to: RateLimitBackoff.maximumDelay)
        while true {
            do {
                let response: Response = try await request()
                rejectedSinceNanoseconds.withLock { $0 = nil }
                return response
            } catch {
                guard RateLimitBackoff.isRateLimited(error), recordRejection() else { throw error }
                try await backoff.sleep(time)
                if isStopped() { throw error }
            }
        }
    }

    /// - Returns: whether to keep trying.
    private func recordRejection() -> Bool {
        let now: UInt64 = time.monotonicNanoseconds
        return rejectedSinceNanoseconds.withLock { since in
            let first: UInt64 = since ?? now
            since = first
            return now < first + RateLimitBackoff.timeoutNanoseconds
        }
    }
}
