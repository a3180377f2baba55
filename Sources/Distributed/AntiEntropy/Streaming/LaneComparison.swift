import Cluster
import DataModel
import Environment
import Primitives
import Storage

/// Compares the rows of one shard of this node with a source's, within one session (docs/formats/streaming.md).
///
///     cached leaves ─▶ for each page of the rest: sum ─▶ sketch or list of hashes ─▶ the units that differ
struct LaneComparison {
    /// The result for one page.
    struct Finding {
        /// What this node lacks, or nil if nothing.
        var wanted: StreamMessages.LaneStart?
        var surplus: Surplus = Surplus()
    }

    private let peer: StreamPeer
    private let session: UUID
    private let shard: Int
    private let ingest: TableIngest
    /// The newest timestamp that counts as surplus, or nil to find none.
    private let oldTimestamp: Int64?
    /// What has not been compared, including the token of `position`.
    private(set) var remaining: TokenRanges
    private var position: StreamPosition?
    /// Of the last page that differed. It predicts the next one.
    private var differenceCount: Int = 0

    private static let runsPerPage: Int = 64
    private static let spansPerRequest: Int = 4_096
    /// How often a page is read again after it has found corruption on this node.
    private static let rereadLimit: Int = 3

    init(
        _ ranges: TokenRanges, on shard: Int, peer: StreamPeer, session: UUID, ingest: TableIngest, oldTimestamp: Int64?
    ) {
        self.remaining = ranges
        self.shard = shard
        self.peer = peer
        self.session = session
        self.ingest = ingest
        self.oldTimestamp = oldTimestamp
    }

    /// Returns the ranges whose cached hashes, summed over all shards, are equal on both nodes.
    func equalRanges() async throws -> TokenRanges {
        var equal: [ClosedRange<Token>] = []
        let all: [LeafSpan] = try await ingest.ownSpans(in: remaining)
        for start in stride(from: 0, to: all.count, by: LaneComparison.spansPerRequest) {
            let spans: [LeafSpan] = Array(all[start...].prefix(LaneComparison.spansPerRequest))
            let matches: [UInt8] = try await send(
                .streamLeaves, StreamMessages.Leaves(session: session, spans: spans).encoded())
            guard matches.count == spans.count else { throw peer.corrupt("an answer for other leaves") }
            equal += zip(spans, matches).filter { $1 == 1 }.map(\.0.tokens)
        }
        return TokenRanges(equal)
    }

    /// Compares the next page, or returns nil after the last.
    mutating func next() async throws -> Finding? {
        if remaining.isEmpty { return nil }
        var scope: UnitPage.Scope = UnitPage.Scope(
            ranges: TokenRanges(Array(remaining.runs.prefix(LaneComparison.runsPerPage))), after: position,
            nowSeconds: peer.host.time.wallSeconds)
        scope.stripe = ingest.slices.stripe(of: shard)
        let theirs: StreamMessages.PageSummary = try StreamMessages.summary(in: await request(.summary, of: scope))
        if let end = theirs.end, !scope.ranges.contains(end.token) || position?.precedes(end) == false {
            throw peer.corrupt("a page that ends outside the requested rows")
        }
        position = theirs.end
        remaining = theirs.end?.remaining(of: remaining) ?? remaining.subtracting(scope.ranges)
        if theirs.sum.unitCount == 0, oldTimestamp == nil { return Finding() }
        return try await compare(scope, with: theirs)
    }

    private mutating func compare(_ scope: UnitPage.Scope, with theirs: StreamMessages.PageSummary) async throws
        -> Finding
    {
        var covered: UnitPage.Scope = scope
        covered.ranges = scope.ranges.clamped(to: Token.minimum...(theirs.end?.token ?? Token.maximum))
        var own: UnitPage = try await ownPage(covered, through: theirs.end)
        if own.end == nil, own.sum == theirs.sum { return Finding() }
        var start: StreamMessages.LaneStart = StreamMessages.LaneStart(
            ranges: covered.ranges, position: scope.after,
            selection: RowSelection(end: theirs.end, nowSeconds: scope.nowSeconds), stripe: scope.stripe)
        if own.end == nil, own.oldCells.isEmpty, TransferPlan.isLittle(own.byteCount, of: theirs.byteCount) {
            return Finding(wanted: start)
        }
        var lacking: Set<UInt64> = try await hashes(of: scope, theirs.sum, like: own)
        var surplus: Surplus = Surplus()
        // This node may have any number of rows between two of the source's.
        while true {
            surplus.formUnion(Surplus(own.oldCells.filter { !lacking.contains($0.unit) }))
            lacking.subtract(own.hashes)
            guard let end = own.end else { break }
            covered.after = end
            // This renews the lease of the session.
            _ = try await request(.summary, of: scope)
            own = try await ownPage(covered, through: theirs.end)
        }
        #if PLANTS
        if InjectedBug.isEnabled(.skipDifferences) { lacking = lacking.filter { $0 & 1 == 0 } }
        #endif
        start.selection?.hashes = lacking.sorted()
        return Finding(wanted: lacking.isEmpty ? nil : start, surplus: surplus)
    }

    /// Returns the hashes of the source's page, from a sketch if that is smaller than their list.
    private mutating func hashes(of scope: UnitPage.Scope, _ sum: LeafHash, like own: UnitPage) async throws -> Set<
        UInt64
    > {
        let count: Int = Int(sum.unitCount)
        var cellCount: Int = HashSketch.cellCount(forDifferences: max(differenceCount, abs(count - own.hashes.count)))
        while own.end == nil, cellCount < count / 2 {
            let body: [UInt8] = try await request(.sketch(cellCount: cellCount), of: scope)
            if let difference = try HashSketch(decoding: body, cellCount: cellCount).difference(from: own.hashes) {
                let hashes: Set<UInt64> = Set(own.hashes).symmetricDifference(difference)
                differenceCount = difference.count
                if hashes.reduce(0, &+) == sum.low { return hashes }
            }
            cellCount *= 4
        }
        let list: [UInt64] = try StreamMessages.hashes(in: await request(.list, of: scope))
        guard list.reduce(0, &+) == sum.low else { throw peer.corrupt("hashes that do not match their sum") }
        let hashes: Set<UInt64> = Set(list)
        differenceCount = hashes.symmetricDifference(own.hashes).count
        return hashes
    }

    private func ownPage(_ scope: UnitPage.Scope, through last: StreamPosition?) async throws -> UnitPage {
        var rereadCount: Int = 0
        while true {
            try peer.checkCancellation()
            do throws(StorageError) {
                return try await ingest.ownPage(
                    scope, through: last, unitLimit: 2 * peer.settings.pageUnitCount, oldTimestamp: oldTimestamp,
                    on: shard)
            } catch {
                // Wrapped, so that the source is not blamed for it.
                guard case .damaged = error, rereadCount < LaneComparison.rereadLimit else {
                    throw StreamFailure.storage(error)
                }
            }
            rereadCount += 1
            try await peer.sleep(peer.settings.retryDelay)
        }
    }

    private func request(_ form: StreamMessages.Hashes.Form, of scope: UnitPage.Scope) async throws -> [UInt8] {
        try await send(
            .streamHashes,
            StreamMessages.Hashes(session: session, lane: UInt32(shard), scope: scope, form: form).encoded())
    }

    private func send(_ verb: Verb, _ body: [UInt8]) async throws -> [UInt8] {
        let response: [UInt8] = try await peer.send(verb, body)
        peer.control.note(peer.node) { $0.byteCount += body.count + response.count }
        return response
    }
}
