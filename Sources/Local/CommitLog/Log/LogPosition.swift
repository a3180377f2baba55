/// The position of a mutation in one shard's part of the commit log. Later mutations have higher positions.
///
/// The upper 24 bits count how often the commit log was opened and the lower 40 count mutations since then, so
/// positions increase across restarts. Positions of different shards are unrelated.
public struct LogPosition: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let value: UInt64

    @inlinable
    public init(_ value: UInt64) {
        self.value = value
    }

    /// Before every mutation.
    @inlinable public static var start: LogPosition { LogPosition(0) }

    static let sequenceBitCount: UInt64 = 40

    /// The position just before the first mutation of the run that follows this position's run.
    var startOfNextRun: LogPosition {
        LogPosition(((value >> LogPosition.sequenceBitCount) &+ 1) << LogPosition.sequenceBitCount)
    }

    @inlinable
    public static func < (left: LogPosition, right: LogPosition) -> Bool {
        left.value < right.value
    }

    public var description: String {
        "\(value >> LogPosition.sequenceBitCount):\(value & (1 << LogPosition.sequenceBitCount - 1))"
    }
}
