package import Primitives

/// The same part of each of the ring's 4,096 equal periods. Interleaved shards have one stripe each.
///
///     ring     ├─ period ──┼─ period ──┼─ … ─┼─ period ──┤
///     stripe       ███         ███               ███
package struct TokenStripe: Hashable, Sendable {
    /// The number of high token bits that number the period. It is ScyllaDB's default `ignore_msb`.
    package static var periodBitCount: UInt64 { 12 }
    private static var lastOffset: UInt64 { .max >> periodBitCount }
    package static var all: TokenStripe { TokenStripe(0...lastOffset) }

    /// The positions within a period.
    package let offsets: ClosedRange<UInt64>

    init(_ offsets: ClosedRange<UInt64>) { self.offsets = offsets }

    /// Returns nil unless the offsets are ascending and within a period.
    package init?(first: UInt64, last: UInt64) {
        guard first <= last, last <= TokenStripe.lastOffset else { return nil }
        self.offsets = first...last
    }

    /// The narrowest stripe with a token.
    package init(of token: Token) {
        let offset: UInt64 = token.ordinal & TokenStripe.lastOffset
        self.offsets = offset...offset
    }

    /// The fraction of the ring, above 0 and at most 1.
    package var share: Double {
        Double(offsets.upperBound - offsets.lowerBound + 1) / Double(TokenStripe.lastOffset + 1)
    }

    package func contains(_ token: Token) -> Bool { offsets.contains(token.ordinal & TokenStripe.lastOffset) }

    package func contains(_ other: TokenStripe) -> Bool { intersection(other) == other }

    package func contains(_ tokens: ClosedRange<Token>) -> Bool {
        contains(tokens.lowerBound) && tokens.upperBound <= endOfRun(at: tokens.lowerBound)
    }

    package func intersects(_ tokens: ClosedRange<Token>) -> Bool {
        firstToken(from: tokens.lowerBound).map { $0 <= tokens.upperBound } ?? false
    }

    package func intersection(_ other: TokenStripe) -> TokenStripe? {
        offsets.overlaps(other.offsets) ? TokenStripe(offsets.clamped(to: other.offsets)) : nil
    }

    /// Returns the narrowest stripe that contains both.
    package func spanning(_ other: TokenStripe) -> TokenStripe {
        TokenStripe(
            min(offsets.lowerBound, other.offsets.lowerBound)...max(offsets.upperBound, other.offsets.upperBound))
    }

    /// Returns the first token of the stripe at or after `token`, or nil at the end of the ring.
    package func firstToken(from token: Token) -> Token? {
        if contains(token) { return token }
        let start: UInt64 = token.ordinal & ~TokenStripe.lastOffset | offsets.lowerBound
        if start > token.ordinal { return Token(ordinal: start) }
        let (next, wraps): (UInt64, Bool) = start.addingReportingOverflow(TokenStripe.lastOffset + 1)
        return wraps ? nil : Token(ordinal: next)
    }

    /// Returns the last of the consecutive tokens of the stripe that follow one of its tokens.
    package func endOfRun(at token: Token) -> Token {
        self == .all ? .maximum : Token(ordinal: token.ordinal & ~TokenStripe.lastOffset | offsets.upperBound)
    }

    ///     stripe := first offset u64 · last offset u64
    package func write(to writer: inout ByteWriter) {
        writer.write(offsets.lowerBound)
        writer.write(offsets.upperBound)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let first: UInt64 = try reader.readUInt64()
        guard let stripe = TokenStripe(first: first, last: try reader.readUInt64()) else {
            throw .invalid(offset: reader.offset, what: "an invalid stripe of tokens")
        }
        self = stripe
    }
}
