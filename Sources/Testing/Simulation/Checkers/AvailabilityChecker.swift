/// A request with its latency in virtual time.
package struct TimedRequest: Sendable, CustomStringConvertible {
    package let kind: SampleRequest
    package let sentAt: UInt64
    package let nanoseconds: UInt64
    /// Nil if it succeeded.
    package let failure: String?

    package init(_ kind: SampleRequest, sentAt: UInt64, nanoseconds: UInt64, failure: String? = nil) {
        (self.kind, self.sentAt, self.nanoseconds, self.failure) = (kind, sentAt, nanoseconds, failure)
    }

    package var description: String {
        "\(sentAt / 1_000_000) ms: \(kind.rawValue) took \(nanoseconds / 1_000) µs" + (failure.map { ": \($0)" } ?? "")
    }
}

/// Checks that answers come, and how soon, while a healthy quorum exists. The other checkers ask only whether they are right.
package enum AvailabilityChecker {
    private static let shownCount = 5

    /// Returns a violation for each kind of request that has failed.
    package static func failures(in requests: [TimedRequest]) -> [Violation] {
        SampleRequest.allCases.compactMap { kind in
            let all: [TimedRequest] = requests.filter { $0.kind == kind }
            let failed: [TimedRequest] = all.filter { $0.failure != nil }
            guard !failed.isEmpty else { return nil }
            return Violation(
                .healthyQuorumAnswers, subject: kind.rawValue,
                reason: "\(failed.count) of \(all.count) requests failed",
                history: failed.prefix(shownCount).map(\.description))
        }
    }

    /// Compares the requests beside a sick node with those beside the same node once it is dead.
    package static func violations(besideSick sick: [TimedRequest], besideDead dead: [TimedRequest]) -> [Violation] {
        let failed: [Violation] = failures(in: sick + dead)
        guard failed.isEmpty else { return failed }
        return SampleRequest.allCases.compactMap { kind in
            guard let slow = p99(of: kind, in: sick), let limit = p99(of: kind, in: dead), slow > 2 * limit else {
                return nil
            }
            return Violation(
                .sickIsNoWorseThanDead, subject: kind.rawValue,
                reason:
                    "the p99 is \(slow / 1_000) µs beside the sick node, and \(limit / 1_000) µs beside the dead one",
                history: sick.filter { $0.kind == kind && $0.nanoseconds >= slow }.prefix(shownCount).map(\.description)
            )
        }
    }

    /// Returns the p99 latency in nanoseconds, or nil if there is no request of the kind.
    package static func p99(of kind: SampleRequest, in requests: [TimedRequest]) -> UInt64? {
        let sorted: [UInt64] = requests.filter { $0.kind == kind }.map(\.nanoseconds).sorted()
        return sorted.isEmpty ? nil : sorted[(sorted.count * 99 + 99) / 100 - 1]
    }
}
