/// A point in a history. The sequence number orders all client events. The time is for the report.
package struct Moment: Comparable, Sendable {
    /// The unique position among all moments of the history.
    package let sequence: Int
    /// The virtual time since the simulation started.
    package let nanoseconds: UInt64

    package init(sequence: Int, nanoseconds: UInt64 = 0) {
        self.sequence = sequence
        self.nanoseconds = nanoseconds
    }

    package static func < (left: Moment, right: Moment) -> Bool { left.sequence < right.sequence }
    package static func == (left: Moment, right: Moment) -> Bool { left.sequence == right.sequence }
}

/// One client request and what the client knows of its outcome.
///
/// An operation without a result may have taken effect at any time since it was sent, may do so later, or may never do
/// so. An operation that was rejected without any effect is not in the history.
package struct Operation<Action: Sendable, Result: Sendable>: Sendable {
    package let number: Int
    package let client: Int
    package let node: Int
    package let action: Action
    package let invoked: Moment
    package private(set) var returned: Moment?
    package private(set) var result: Result?

    package init(
        number: Int, client: Int, node: Int = 0, action: Action, invoked: Moment, returned: Moment? = nil,
        result: Result? = nil
    ) {
        self.number = number
        self.client = client
        self.node = node
        self.action = action
        self.invoked = invoked
        self.returned = returned
        self.result = result
    }

    package var isUnknown: Bool { result == nil }

    package mutating func end(_ result: Result, at moment: Moment) {
        self.result = result
        returned = moment
    }

    /// Returns the operation as it appeared at `moment`, without a later result, or nil if it was not yet sent.
    package func asOf(_ moment: Moment) -> Operation? {
        guard invoked <= moment else { return nil }
        guard let returned, returned > moment else { return self }
        return Operation(number: number, client: client, node: node, action: action, invoked: invoked)
    }
}

extension Operation: CustomStringConvertible {
    package var description: String {
        let end: String = returned.map { Operation.seconds($0.nanoseconds) } ?? "…"
        let outcome: String = result.map { "\($0)" } ?? "unknown"
        return "#\(number) client \(client) node \(node) \(Operation.seconds(invoked.nanoseconds)) to \(end): "
            + "\(action) → \(outcome)"
    }

    /// Seconds with six decimals.
    private static func seconds(_ nanoseconds: UInt64) -> String {
        let fraction = String(nanoseconds / 1_000 % 1_000_000)
        return "\(nanoseconds / 1_000_000_000)." + String(repeating: "0", count: 6 - fraction.count) + fraction + "s"
    }
}
