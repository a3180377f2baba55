/// Checks the requests that one node received for one role or partition against its rate limit.
///
/// The node decided each request at an unknown time between its sending and its response, so the bounds allow for any such time.
package enum RateLimitChecker {
    package struct Request: Sendable {
        /// A write stores a row with this number.
        package let number: Int
        /// The interval from sending the request to its response, in nanoseconds.
        package let span: ClosedRange<UInt64>
        package let isRefused: Bool

        package init(number: Int, span: ClosedRange<UInt64>, isRefused: Bool) {
            self.number = number
            self.span = span
            self.isRefused = isRefused
        }
    }

    /// - Parameter stored: the numbers of the rows that any replica has.
    package static func violation(_ requests: [Request], perSecond: Int, stored: Set<Int>, of subject: String)
        -> Violation?
    {
        func makeViolation(_ rule: Rule, _ reason: String, _ evidence: [Request]) -> Violation {
            Violation(rule, subject: subject, reason: reason, history: evidence.map { "\($0)" })
        }
        /// The burst plus the refill between two times.
        func allowance(from start: UInt64, to end: UInt64) -> Int {
            perSecond + Int(max(start, end) - start) * perSecond / 1_000_000_000
        }
        let admitted: [Request] = requests.filter { !$0.isRefused }.sorted { $0.span.upperBound < $1.span.upperBound }
        for first in admitted {
            let later: [Request] = admitted.filter { $0.span.lowerBound >= first.span.lowerBound }
            for (index, last) in later.enumerated()
            where index >= allowance(from: first.span.lowerBound, to: last.span.upperBound) {
                return makeViolation(
                    .rateLimitHolds, "\(index + 1) were admitted at \(perSecond) per second", [first, last])
            }
        }
        for refused in requests where refused.isRefused {
            if stored.contains(refused.number) {
                return makeViolation(.refusedWriteIsNotApplied, "its row exists", [refused])
            }
            let earlier: [Request] = admitted.filter { $0.span.lowerBound <= refused.span.upperBound }
            let wasExhausted: Bool = earlier.indices.contains { index in
                earlier.count - index >= allowance(from: earlier[index].span.upperBound, to: refused.span.lowerBound)
            }
            if !wasExhausted {
                return makeViolation(.rateLimitIsFair, "\(perSecond) per second were not reached", [refused])
            }
        }
        return nil
    }
}
