/// A position in a change feed. Store its `rawValue` to resume later, on any node.
public struct ChangePosition: RawRepresentable, Hashable, Codable, Sendable {
    public let rawValue: String

    /// Creates a position from a stored value or from a time such as `2026-01-31 12:00:00Z`.
    public init(rawValue: String) {
        self.rawValue = rawValue
    }

    /// Before the oldest retained change.
    public static let oldest: ChangePosition = ChangePosition(rawValue: "oldest")
    /// The time of the first read.
    public static let now: ChangePosition = ChangePosition(rawValue: "now")
    /// The table's rows, and then its changes without a gap.
    public static let snapshot: ChangePosition = ChangePosition(rawValue: "snapshot")
    /// Like `snapshot`, but includes the table's tombstones, for a consumer that compares timestamps.
    public static let snapshotWithTombstones: ChangePosition = ChangePosition(rawValue: "snapshot_with_tombstones")
}
