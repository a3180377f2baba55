public import DataModel

/// The token range `(start, end]`.
///
/// If `start` is not less than `end`, the range wraps around from the largest token to the smallest, so equal bounds
/// mean the whole ring. `Token.minimum` belongs to no key. As an end it means "through the last token".
public struct RingRange: Hashable, Sendable, CustomStringConvertible {
    public let start: Token
    public let end: Token

    @inlinable
    public init(after start: Token, through end: Token) {
        self.start = start
        self.end = end
    }

    public static let wholeRing = RingRange(after: .minimum, through: .minimum)

    @inlinable
    public func contains(_ token: Token) -> Bool {
        start < end ? token > start && token <= end : token > start || token <= end
    }

    /// Whether the range has tokens on both sides of the minimum token.
    @inlinable public var wraps: Bool { start >= end && end != .minimum }

    /// The same tokens as sorted ranges that do not wrap.
    public var unwrapped: [RingRange] {
        guard wraps else { return [self] }
        let first = RingRange(after: .minimum, through: end)
        return start == .maximum ? [first] : [first, RingRange(after: start, through: .minimum)]
    }

    /// The tokens of a range that does not wrap, or nil if it is empty.
    package var tokens: ClosedRange<Token>? {
        let last: Token = end == .minimum ? .maximum : end
        guard start < last else { return nil }
        return Token(ordinal: start.ordinal + 1)...last
    }

    /// The range with the same tokens, apart from `Token.minimum`, which must not be the only one.
    package init(_ tokens: ClosedRange<Token>) {
        let start: UInt64 = tokens.lowerBound.ordinal
        self.init(
            after: Token(ordinal: start == 0 ? 0 : start - 1),
            through: tokens.upperBound == .maximum ? .minimum : tokens.upperBound)
    }

    /// The fraction of the ring that the range covers, from 0 to 1.
    public var share: Double {
        start == end ? 1 : Double(end.ordinal &- start.ordinal) * 0x1p-64
    }

    public var description: String { "(\(start),\(end)]" }
}

/// A range and its replicas.
public struct PlacedRange: Sendable {
    public let range: RingRange
    public let replicas: ReplicaSet

    package init(range: RingRange, replicas: ReplicaSet) {
        self.range = range
        self.replicas = replicas
    }
}
