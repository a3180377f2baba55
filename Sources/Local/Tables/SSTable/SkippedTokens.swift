import DataModel

/// The tokens that a cursor passes over: some ranges, and all outside a stripe.
struct SkippedTokens {
    private let ranges: TokenRanges
    private let stripe: TokenStripe

    /// Returns nil if no partition of the read is skipped.
    ///
    /// - Parameter wanted: the stripe that the reader asks for, or nil for all.
    @inline(__always)
    init?(in table: SSTable, _ partitions: PartitionRange, avoided: TokenRanges?, wanted: TokenStripe?) {
        var hidden: TokenRanges? = table.hiddenTokens
        if hidden == nil, avoided == nil, wanted == nil, table.restriction == nil { return nil }
        if hidden?.intersects(partitions.tokens) == false { hidden = nil }
        let visible: TokenStripe? = table.visiblePart(of: wanted ?? .all)
        if hidden == nil, avoided == nil, visible == table.statistics.stripe { return nil }
        self.ranges = visible == nil ? .all : (hidden ?? TokenRanges.none).union(avoided ?? TokenRanges.none)
        self.stripe = visible ?? .all
    }

    func contains(_ token: Token) -> Bool { !stripe.contains(token) || ranges.contains(token) }

    /// Returns a token up to which all from `token` on are skipped, exclusively. Nil at the end of the ring.
    func end(from token: Token) -> Token? { ranges.firstMissing(from: token).flatMap(stripe.firstToken) }
}
