package import Cluster
import Coordination
import DataModel
package import Environment
import Primitives
import Storage

/// Repairs several ranges, of any tables, together.
///
///     cut (flush) ─▶ leaves ─▶ differ? ─▶ `RowExchange` ─▶ mark: the watermark rises
///                      └─▶ all equal: nothing was read where the hash trees are cached
///
/// Every replica receives what it lacks of the union of all replicas. Each step takes one round trip for all ranges, and
/// `RepairChannel` bounds its bytes. Used by one task, on one loop.
package final class RepairSession {
    /// The time of a range's cut, in seconds since 1970, if all its owners are known to be in sync as of then. It is nil
    /// if some did not take part, the owners are changing, or a difference could not be resolved.
    package typealias Outcome = Result<Int64?, RepairFailure>

    /// The attempts and the delay for replicas that have not yet learned that a ring change has ended.
    private static let markAttemptLimit: Int = 4
    private static let markRetryDelay: Duration = .milliseconds(250)
    /// This loop also serves clients, so it yields after this many ranges.
    private static let rangesPerYield: Int = 128

    private let targets: [RepairTarget]
    private let strategy: RepairStrategy
    private let channel: RepairChannel
    private let time: any TimeSource
    /// Identifies this repair to the replicas. It is the start time on the monotonic clock.
    private let session: UInt64
    /// Shared with the other sessions of the repair, or nil to flush only for these ranges.
    private let cuts: RepairFlushTimes?
    /// Receives the index of a target, its counts since the last call, and its completed fraction, from 0 to 1.
    package var progress: (Int, RepairCounts, Double) -> Void = { _, _, _ in }
    /// Whether to leave all open ranges to a later session. It is asked after each step.
    var isPaused: () -> Bool = { false }
    /// Receives the index of a target and the differences of each page that has any.
    var foundDifferences: (Int, [RowDifference]) -> Void = { _, _ in }

    package init(
        _ targets: [RepairTarget], _ strategy: RepairStrategy, messenger: any Messenger, host: Host,
        cuts: RepairFlushTimes? = nil, cancellation: Cancellation = Cancellation()
    ) {
        (self.targets, self.strategy, self.cuts, self.time) = (targets, strategy, cuts, host.time)
        self.channel = RepairChannel(messenger: messenger, host: host, loop: host.loops[0], cancellation: cancellation)
        self.session = host.time.monotonicNanoseconds
    }

    /// Repairs at least one range, on loop 0. Its replicas are then in sync as of the start, unless this is a preview.
    ///
    /// - Parameter ended: receives the indexes and outcomes of ranges soon after they have finished.
    /// - Returns: the indexes of the ranges that were left for another session, because their cut had become too old or
    ///   repair was paused.
    package func run(ended: ([(index: Int, outcome: Outcome)]) async -> Void) async -> [Int] {
        let all: [RangeRepair?] = targets.enumerated().map { RangeRepair($1, index: $0) }
        await ended(all.indices.filter { all[$0] == nil }.map { ($0, .success(nil)) })
        var open: [RangeRepair] = all.compactMap(\.self)
        var left: [Int] = []
        do throws(RepairFailure) {
            try await cut(open)
            let expiry = Deadline(RepairFlushTimes.lifetime, time)
            while !open.isEmpty {
                guard try await compare(open) else { return left + open.map(\.index) }
                let compared: [RangeRepair] = open.filter(\.isCompared)
                try await mark(compared)
                open.removeAll(where: \.isCompared)
                await ended(compared.map { ($0.index, RepairSession.outcome(of: $0)) })
                if isPaused() { return left + open.map(\.index) }
                guard expiry.hasPassed(time) else { continue }
                left += open.filter { !$0.hasBegun }.map(\.index)
                open.removeAll { !$0.hasBegun }
            }
        } catch { await ended(open.map { ($0.index, .failure(error)) }) }
        return left
    }

    private static func outcome(of range: RangeRepair) -> Outcome {
        range.failure.map(Outcome.failure) ?? .success(range.isVerified ? range.cutSeconds : nil)
    }

    /// Sends a call for each range, and passes on each range with the decoded responses unless it has failed.
    private func ask<Response>(
        _ ranges: [RangeRepair], _ verb: Verb, body: (RangeRepair) -> [UInt8], decode: ([UInt8]) throws -> Response,
        use: (RangeRepair, [Response]) -> Void
    ) async throws(RepairFailure) {
        var calls: [RepairCall] = []
        for range in ranges {
            calls.append(range.call(verb, body(range)))
            if calls.count % RepairSession.rangesPerYield == 0 { await Task.yield() }
        }
        try await channel.complete(calls)
        for (index, range) in ranges.enumerated() {
            if let responses = range.responses(to: calls[index], decode) { use(range, responses) }
            if (index + 1) % RepairSession.rangesPerYield == 0 { await Task.yield() }
        }
    }

    /// Has all replicas flush.
    private func cut(_ ranges: [RangeRepair]) async throws(RepairFailure) {
        let (now, nowSeconds): (UInt64, Int64) = (time.monotonicNanoseconds, time.wallSeconds)
        var flushing: Set<Int> = []
        try await ask(ranges, .repairCut) { range in
            let recent: Int64? = cuts?.recent(range.scope.table, range.target.replicas, nowNanoseconds: now)
            range.cutSeconds = recent ?? nowSeconds
            let extent: CutRequest.Extent = recent != nil ? .nothing : cuts == nil ? .range : .table
            if extent == .table { flushing.insert(range.index) }
            return CutRequest(scope: range.scope, extent: extent, session: session, isPreview: strategy.isPreview)
                .encoded()
        } decode: {
            try RepairMessage.Cut(decoding: $0.span.bytes)
        } use: { range, responses in
            if flushing.contains(range.index) {
                cuts?.note(range.scope.table, range.target.replicas, asOfSeconds: nowSeconds, atNanoseconds: now)
            }
            range.prepare(responses, nowSeconds: nowSeconds, isPreview: strategy.isPreview)
        }
    }

    /// Compares the next leaves of as many ranges as one round trip allows, and repairs those that differ.
    /// Returns false if a pause has interrupted that, so that none of the ranges may be marked.
    private func compare(_ ranges: [RangeRepair]) async throws(RepairFailure) -> Bool {
        try await channel.advance(ranges.compactMap { $0.nextLeaves(strategy.mode) }, in: hashGroups)
        var spans: [(range: RangeRepair, span: RowSpan)] = []
        var differingCount: Int = 0
        // The other ranges keep their leaves for the next round, so that a stale replica does not hold up all progress.
        for range in ranges where differingCount < RepairReplica.leafLimit && range.hasLeaves {
            let found: (spans: [RowSpan], leafCount: Int) = range.compareLeaves()
            spans += found.spans.map { (range, $0) }
            differingCount += found.leafCount
            await Task.yield()
        }
        let exchange = RowExchange(
            channel: channel, isPreview: strategy.isPreview, found: { [self] in foundDifferences($0.index, $1) },
            progress: { [self] in report($0, share: 0) })
        guard try await exchange.run(spans, isPaused: isPaused) else { return false }
        for range in ranges where range.hasBegun { report(range, share: range.doneShare) }
        return true
    }

    private func report(_ range: RangeRepair, share: Double) {
        progress(range.index, range.counts, share)
        range.counts = RepairCounts()
    }

    /// Divides replicas into groups that hash concurrently.
    private func hashGroups(_ nodes: [NodeID]) -> [[NodeID]] {
        switch strategy.parallelism {
        case .parallel: return [nodes]
        case .sequential: return nodes.map { [$0] }
        case .datacenterParallel:
            let datacenters: [NodeID: String] = Dictionary(targets.flatMap { zip($0.replicas, $0.datacenters) }) { $1 }
            var groups: [[NodeID]] = []
            for node in nodes {
                let free: Int? = groups.firstIndex { !$0.contains { datacenters[$0] == datacenters[node] } }
                if let free { groups[free].append(node) } else { groups.append([node]) }
            }
            return groups
        }
    }

    /// Sends the new watermarks to all replicas. A replica that misses one just keeps tombstones longer.
    ///
    /// A range gets none if a replica cannot vouch, or knows of other owners. Those owners may have streamed from a
    /// replica before it was repaired.
    private func mark(_ ranges: [RangeRepair]) async throws(RepairFailure) {
        if strategy.isPreview { return }
        var open: [RangeRepair] = ranges.filter { $0.failure == nil && $0.target.isComplete && !$0.isUnresolved }
        var agreed: [RangeRepair] = []
        // A stream source knows of a ring change before it streams. So once all replicas agree, everything that this
        // repair has written is in place before any new owner streams from them.
        for attempt in 1...RepairSession.markAttemptLimit where !open.isEmpty {
            if attempt > 1, await !time.tick(RepairSession.markRetryDelay) { throw .cancelled }
            var undecided: [RangeRepair] = []
            try await mark(open, isFinal: false) { range, responses in
                if responses.allSatisfy({ $0 == .agreed }) { return agreed.append(range) }
                if !responses.contains(.cannotVouch) { undecided.append(range) }
            }
            open = undecided
        }
        try await mark(agreed, isFinal: true) { range, responses in
            range.isVerified = responses.allSatisfy { $0 == .agreed }
        }
    }

    private func mark(_ ranges: [RangeRepair], isFinal: Bool, use: (RangeRepair, [RepairReplica.MarkResponse]) -> Void)
        async throws(RepairFailure)
    {
        try await ask(
            ranges, .repairMark,
            body: { range in
                RepairMark(
                    scope: range.scope, watermarkSeconds: range.target.table.purge.watermark(ofCutAt: range.cutSeconds),
                    cutSeconds: range.cutSeconds, owners: range.target.replicas, isFinal: isFinal, session: session
                ).encoded()
            }, decode: { $0.first.flatMap(RepairReplica.MarkResponse.init) ?? .cannotVouch }, use: use)
    }
}

/// How many ranges the next session begins. Large ranges leave the others waiting, whose cuts are then wasted.
package struct RepairSessionSize: Sendable {
    private var rangeCount: Int
    private let limit: Int

    package init(limit: Int = 16_384) { (self.rangeCount, self.limit) = (limit, limit) }

    /// Without bundles, a replica flushes for each request, and remembers few cuts.
    package func rangeCount(over messenger: any Messenger) -> Int {
        messenger.formats < .repairBundles ? 1 : rangeCount
    }

    package mutating func note(begunCount: Int, leftCount: Int) {
        if leftCount > 0 {
            rangeCount = max(1, begunCount - leftCount)
        } else if begunCount >= rangeCount {
            rangeCount = min(limit, 2 * rangeCount)
        }
    }
}
