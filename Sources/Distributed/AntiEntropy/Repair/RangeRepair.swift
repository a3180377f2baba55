import Cluster
import Coordination
import DataModel
import Primitives
import Storage

/// The state of one range of one table in a `RepairSession`. Confined to the session's loop.
final class RangeRepair {
    /// Larger mutations are split so that they fit into messages. A replica splits them further to fit its commit log.
    private static let mutationByteLimit: Int = 8 << 20

    /// The position among the session's targets.
    let index: Int
    let target: RepairTarget
    let scope: RepairScope
    /// All data that the replicas had at this time is compared.
    var cutSeconds: Int64 = 0
    private(set) var frame = HashFrame(nowSeconds: 0, purgeSeconds: 0)
    private(set) var failure: RepairFailure?
    /// The tokens whose leaves have not been compared yet.
    private(set) var rest: ClosedRange<Token>?
    /// Whether versions differed when they were hashed, but not when they were fetched.
    var isUnresolved: Bool = false
    var isVerified: Bool = false
    /// The counts that have not been reported yet.
    var counts = RepairCounts()
    private var depth: UInt8 = 0
    private var leavesCall: RepairCall?
    /// How many leaves the next call asks for. A replica's shards hash at once, and lose what lies beyond the first leaf
    /// that one of them has not reached in its time slice.
    private var leafLimit: Int = 64
    /// The factor by which that grows. It falls once a time slice has been too short.
    private var growth: Int = 8
    /// The mutations that wait to be sent, by replica.
    private var outgoing: [Int: [[UInt8]]] = [:]
    /// By replica: the oldest completed truncation that it reported while the `outgoing` data was fetched.
    private var truncations: [Int: Int64] = [:]

    /// Returns nil if there is nothing to compare.
    init?(_ target: RepairTarget, index: Int) {
        guard let tokens = target.range.tokens, target.replicas.count > 1 else { return nil }
        (self.index, self.target, self.rest) = (index, target, tokens)
        self.scope = RepairScope(table: target.table.id, tokens: tokens)
    }

    var hasBegun: Bool { rest != scope.tokens }
    var isCompared: Bool { rest == nil || failure != nil }

    /// The compared fraction, from 0 to 1.
    var doneShare: Double {
        guard let rest else { return 1 }
        let first: UInt64 = scope.tokens.lowerBound.ordinal
        return Double(rest.lowerBound.ordinal - first) / max(1, Double(scope.tokens.upperBound.ordinal - first))
    }

    func call(_ verb: Verb, _ body: [UInt8]) -> RepairCall { RepairCall(verb, body, to: target.replicas) }

    /// Only the first failure counts.
    func fail(_ node: NodeID, _ reason: String) { failure = failure ?? .participant(node, reason: reason) }

    /// Decodes the replies to an answered call. Returns nil if the range has failed, now or before.
    func responses<Response>(to call: RepairCall, _ decode: ([UInt8]) throws -> Response) -> [Response]? {
        var responses: [Response] = []
        for case (let node, let reply?) in zip(call.nodes, call.replies) {
            do { responses.append(try decode(try reply.get())) } catch { fail(node, RangeRepair.describe(error)) }
        }
        return failure == nil ? responses : nil
    }

    static func describe(_ error: any Error) -> String {
        switch error {
        case MessageFailure.refused(_, _, let reason): reason
        case MessageFailure.unreachable: "It cannot be reached"
        case MessageFailure.timedOut: "It did not respond in time"
        case MessageFailure.overloaded: "Too many messages are queued for it"
        case MessageFailure.closed: "This node is stopping"
        case MessageFailure.malformed(_, let reason): "Its response cannot be decoded: \(reason)"
        case let error as DecodingError: "Its response cannot be decoded: \(error)"
        default: "\(error)"
        }
    }

    // MARK: Leaves

    /// Chooses the frame and the leaves from the replicas' responses to the cut.
    func prepare(_ cuts: [RepairMessage.Cut], nowSeconds: Int64, isPreview: Bool) {
        var purge: TombstonePurge = target.table.purge
        // A preview spreads nothing, and must not report tombstones that a replica has purged as differences.
        if isPreview, purge.mode == .repair { purge.mode = .timeout }
        let watermark: Int64 = cuts.map { $0.watermarkSeconds ?? .max }.max() ?? .max
        frame = HashFrame(
            nowSeconds: nowSeconds, purgeSeconds: purge.comparisonStart(nowSeconds: nowSeconds, watermark: watermark))
        if cuts.allSatisfy(\.isEmpty) {
            rest = nil
            return
        }
        var partitionCount: Double = 0
        for (cut, share) in zip(cuts, target.shares) {
            // Assume that a node's partitions are spread evenly over its ranges.
            let part: Double = share > 0 ? min(1, target.range.share / share) : 1
            partitionCount = max(partitionCount, Double(cut.partitionCount) * part)
        }
        let known: UInt8? = cuts.compactMap(\.depth).first
        depth = LeafGrid.fitting(scope.tokens, partitionCount: partitionCount, known: known).depth
    }

    /// Returns the call for the next leaves, which stays the same until it is answered.
    func nextLeaves(_ mode: HashMode) -> RepairCall? {
        guard let rest, failure == nil else { return nil }
        if let leavesCall { return leavesCall }
        let grid = LeafGrid(tokens: rest, depth: depth)
        let end: Token? = grid.leafCount > leafLimit ? grid.leaves(limit: leafLimit).last?.upperBound : nil
        let request = LeavesRequest(
            scope: RepairScope(table: scope.table, tokens: rest.lowerBound...(end ?? rest.upperBound)), depth: depth,
            frame: frame, mode: mode)
        leavesCall = call(.repairLeaves, request.encoded())
        return leavesCall
    }

    var hasLeaves: Bool { leavesCall?.isAnswered == true }

    /// Compares the leaves that all replicas have answered for, and returns the spans that differ with their size.
    func compareLeaves() -> (spans: [RowSpan], leafCount: Int) {
        guard let call = leavesCall.take(), let pending = rest,
            let responses = responses(to: call, { try HashedLeaves(decoding: $0.span.bytes) })
        else { return ([], 0) }
        let leaves: [ClosedRange<Token>] = LeafGrid(tokens: pending, depth: depth)
            .leaves(limit: responses.map(\.hashes.count).min() ?? 0)
        guard let end = leaves.last?.upperBound else {
            fail(target.replicas[responses.firstIndex(where: \.hashes.isEmpty) ?? 0], "It returned no hashes")
            return ([], 0)
        }
        if leaves.count < leafLimit { growth = 2 }
        leafLimit = leaves.count < leafLimit ? leaves.count : min(growth * leafLimit, RepairReplica.leafLimit)
        rest = end < pending.upperBound ? Token(ordinal: end.ordinal + 1)...pending.upperBound : nil
        let hashes: [[LeafHash]] = responses.map { Array($0.hashes.prefix(leaves.count)) }
        for index in leaves.indices {
            RepairCounts.add(Int(clamping: hashes.map { $0[index].unitCount }.max() ?? 0), to: &counts.rowsCompared)
        }
        for response in responses {
            RepairCounts.add(response.readByteCount, to: &counts.bytesRead)
            RepairCounts.add(response.wrongCount, to: &counts.wrongLeaves)
        }
        let runs: [Range<Int>] = LeafComparison.differences(hashes)
        let spans: [RowSpan] = runs.map { run in
            let unitCounts: [UInt64] = hashes.map { $0[run].reduce(0) { $0 &+ $1.unitCount } / UInt64(run.count) }
            return RowSpan(
                tokens: leaves[run.lowerBound].lowerBound...leaves[run.upperBound - 1].upperBound,
                level: RowSpan.level(unitCounts: unitCounts))
        }
        return (spans, runs.reduce(0) { $0 + $1.count })
    }

    // MARK: Rows

    func noteTruncations(_ stamps: [Int64]) {
        for (index, stamp) in stamps.enumerated() { truncations[index] = min(stamp, truncations[index] ?? .max) }
    }

    /// Prepares what each replica lacks of one entry. Returns false if none lacks anything.
    func merge(_ fragments: [[UInt8]]) -> Bool {
        let pages: [ReadPage] = fragments.map { fragment in
            var writer = ByteWriter(capacity: fragment.count + 4)
            Fragments.write(fragment, to: &writer)
            return ReadPage(
                covered: nil, liveRowCount: 0, tombstoneCount: 0, digest: PageDigest(), fragments: writer.array())
        }
        do throws(StorageError) {
            let repairs: [[[UInt8]]] = try PageRepair.repairs(
                of: pages, upTo: nil, table: scope.table, isReversed: false, byteLimit: RangeRepair.mutationByteLimit)
            for (index, mutations) in repairs.enumerated() { outgoing[index, default: []] += mutations }
            return !repairs.allSatisfy(\.isEmpty)
        } catch {
            fail(target.replicas[0], "Versions of a row cannot be merged: \(error)")
            return false
        }
    }

    /// Returns the empty apply that tells replicas of a truncation that they have missed. It must precede the rows,
    /// because the other replicas reject those until all have adopted the truncation.
    func truncationNotice() -> RepairCall? {
        let span = TruncationSpan(Array(truncations.values))
        guard span.isMixed, failure == nil else { return nil }
        let lagging: [NodeID] = truncations.filter { $0.value < span.newest }.keys.sorted().map { target.replicas[$0] }
        return RepairCall(.repairApply, Fragments.apply([], of: span, to: scope.table), to: lagging)
    }

    /// Removes the merged mutations, and returns the calls that apply them, with what each one streams.
    func takeApplies() -> [(call: RepairCall, counts: RepairCounts)] {
        let span = TruncationSpan(Array(truncations.values))
        defer { (outgoing, truncations) = ([:], [:]) }
        if failure != nil { return [] }
        var applies: [(call: RepairCall, counts: RepairCounts)] = []
        for (index, node) in target.replicas.enumerated() {
            var rest: ArraySlice<[UInt8]> = outgoing[index, default: []][...]
            while !rest.isEmpty {
                var (part, streamed): ([[UInt8]], RepairCounts) = ([], RepairCounts())
                while streamed.bytesStreamed < Fragments.byteLimit, let mutation = rest.popFirst() {
                    part.append(mutation)
                    streamed.bytesStreamed += mutation.count
                    streamed.rowsStreamed += Fragments.rowCount(mutation)
                }
                let body: [UInt8] = Fragments.apply(part[...], of: span, to: scope.table)
                applies.append((RepairCall(.repairApply, body, to: [node]), streamed))
            }
        }
        return applies
    }
}
