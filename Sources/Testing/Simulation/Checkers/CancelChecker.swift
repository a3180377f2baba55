/// Checks the outcome of a read against that of the attempt to cancel it.
package enum CancelChecker {
    package enum Read: Equatable, Sendable {
        case returned([Int64])
        case cancelled
        /// With any other error, or without a response.
        case failed
    }

    package enum Cancellation: Sendable {
        case notSent, refused, unknown, confirmed
    }

    package static func violation(
        _ read: Read, _ cancellation: Cancellation, expected: [Int64], of subject: String
    ) -> Violation? {
        func makeViolation(_ rule: Rule, _ reason: String) -> Violation {
            Violation(
                rule, subject: subject, reason: reason, history: ["cancellation: \(cancellation)", "read: \(read)"])
        }
        switch (read, cancellation) {
        case (.returned(let values), _) where values != expected:
            return makeViolation(.readIsWholeOrFails, "the full result is \(expected)")
        case (.returned, .confirmed): return makeViolation(.cancellingIsExact, "the cancelled read succeeded")
        case (.cancelled, .notSent), (.cancelled, .refused):
            return makeViolation(.cancellingIsExact, "nobody cancelled this read")
        default: return nil
        }
    }
}
