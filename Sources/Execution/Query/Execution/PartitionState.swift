import DataModel

/// How far a SELECT is through the partitions that it reads.
///
/// Hot: runs once per row read.
struct PartitionState {
    private enum Phase {
        case outside, inside
        /// A cursor ended inside the partition, which the next cursor may continue.
        case suspended
    }

    private var phase: Phase = .outside
    /// Whether the current partition has had a live row, in this page or an earlier one.
    private(set) var hasRows: Bool = false
    /// Whether the rest of the partition is skipped.
    private(set) var isSkipped: Bool = false

    /// Whether a partition has been entered and not yet left.
    var isOpen: Bool { phase != .outside }
    var isSuspended: Bool { phase == .suspended }

    mutating func enter(hasRows: Bool) { (phase, self.hasRows, isSkipped) = (.inside, hasRows, false) }

    mutating func recordRow() { hasRows = true }

    mutating func skip() { isSkipped = true }

    mutating func suspend() { if isOpen { phase = .suspended } }

    mutating func resume() { phase = .inside }

    mutating func leave() { phase = .outside }
}
