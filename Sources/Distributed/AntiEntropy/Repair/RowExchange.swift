import Cluster
import Coordination
import DataModel
import Primitives
import Storage

/// Finds the units that differ in some spans, and sends each replica what it lacks. Each step is taken for many spans
/// at once, so the number of round trips follows the bytes and not the number of differences.
///
///     sums (large spans only) ─▶ pages of unit hashes ─▶ fetch all versions ─▶ merge ─▶ apply
struct RowExchange {
    /// A request for the sums or the unit hashes of a span.
    private struct Comparison {
        let range: RangeRepair
        let span: RowSpan
        let call: RepairCall
    }

    /// A page of unit hashes that differ.
    private final class Page {
        let comparison: Comparison
        let differences: [RowDifference]
        /// Whether some of its units turned out to have equal versions.
        var hasEqualVersions: Bool = false

        init(_ comparison: Comparison, _ differences: [RowDifference]) {
            (self.comparison, self.differences) = (comparison, differences)
        }

        var range: RangeRepair { comparison.range }
    }

    private struct Fetch {
        let page: Page
        let request: FetchRequest
        let call: RepairCall

        init(_ entries: ArraySlice<RowFetchEntry>, of page: Page) {
            self.page = page
            self.request = FetchRequest(table: page.range.scope.table, entries: Array(entries))
            self.call = page.range.call(.repairFetch, request.encoded())
        }
    }

    /// The maximum number of entries per fetch.
    private static let entryLimit: Int = 256
    /// The maximum number of spans that are compared at once.
    private static let spanLimit: Int = 4_096

    let channel: RepairChannel
    let isPreview: Bool
    /// Receives the differences of each page that has any.
    let found: (RangeRepair, [RowDifference]) -> Void
    /// Called when the counts of a range have changed.
    let progress: (RangeRepair) -> Void

    /// Returns false if a pause has left some of the spans.
    func run(_ spans: [(range: RangeRepair, span: RowSpan)], isPaused: () -> Bool) async throws(RepairFailure) -> Bool {
        var waiting: ArraySlice<(range: RangeRepair, span: RowSpan)> = spans[...]
        var open: [Comparison] = []
        while true {
            open.removeAll { $0.range.failure != nil }
            while open.count < RowExchange.spanLimit, let (range, span) = waiting.popFirst() {
                if range.failure == nil { open.append(comparison(of: span, in: range)) }
            }
            if open.isEmpty || isPaused() { return open.isEmpty }
            try await channel.advance(open.map(\.call))
            var (pages, next): ([Page], [Comparison]) = ([], [])
            for asked in open {
                guard asked.call.isAnswered else {
                    next.append(asked)
                    continue
                }
                let parts: [RowSpan] = asked.call.request.verb == .repairSums ? descend(asked) : compare(asked, &pages)
                next += parts.map { comparison(of: $0, in: asked.range) }
                // This loop also serves clients.
                await Task.yield()
            }
            open = next
            if isPreview { continue }
            try await exchange(pages)
            try await recheck(pages.filter { $0.hasEqualVersions && !$0.range.isUnresolved })
        }
    }

    private func comparison(of span: RowSpan, in range: RangeRepair) -> Comparison {
        let request = RowHashesRequest(
            scope: RepairScope(table: range.scope.table, tokens: span.tokens), frame: range.frame, after: span.after,
            through: span.through)
        guard let level = span.level, channel.messenger.formats >= .repairBundles else {
            return Comparison(range: range, span: span, call: range.call(.repairUnits, request.encoded()))
        }
        return Comparison(range: range, span: span, call: range.call(.repairSums, [level] + request.encoded()))
    }

    /// Returns the parts of the span that remain to be compared.
    private func descend(_ asked: Comparison) -> [RowSpan] {
        guard let sums = asked.range.responses(to: asked.call, { try SegmentSums(decoding: $0.span.bytes) }),
            advances(sums.flatMap { [$0.covered, $0.segments.first?.end] }, asked)
        else { return [] }
        return SegmentSums.differences(sums, in: asked.span)
    }

    /// Returns the rest of the span after this page.
    private func compare(_ asked: Comparison, _ pages: inout [Page]) -> [RowSpan] {
        guard let rows = rowComparison(asked.call, in: asked.range), advances([rows.covered], asked) else { return [] }
        if !rows.differences.isEmpty {
            pages.append(Page(asked, rows.differences))
            RepairCounts.add(rows.differences.count, to: &asked.range.counts.differences)
            progress(asked.range)
            found(asked.range, rows.differences)
        }
        return rows.covered.map { [asked.span.part(after: $0, through: nil, level: nil)] } ?? []
    }

    private func rowComparison(_ call: RepairCall, in range: RangeRepair) -> RowComparison? {
        range.responses(to: call) { try RowHashPage(decoding: $0.span.bytes) }.map(RowComparison.init)
    }

    private func advances(_ marks: [ReadMark?], _ asked: Comparison) -> Bool {
        guard let start = asked.span.after else { return true }
        if marks.allSatisfy({ $0.map { start.precedes($0, isReversed: false) } ?? true }) { return true }
        asked.range.fail(asked.call.nodes[0], "A page of hashes made no progress")
        return false
    }

    /// Fetches every replica's version of the units that differ, and sends each replica what it lacks.
    ///
    /// Equal hashes do not mean equal versions: tombstones that may be purged are not hashed. A replica that has the only
    /// tombstone of a cell looks like one that never had the cell.
    private func exchange(_ pages: [Page]) async throws(RepairFailure) {
        var open: [Fetch] = []
        for page in pages {
            open += RowExchange.fetches(RowFetchEntry.entries(of: page.differences), of: page)
            await Task.yield()
        }
        while !open.isEmpty {
            try await channel.advance(open.map(\.call))
            var (next, merged): ([Fetch], [Int: RangeRepair]) = ([], [:])
            for fetch in open {
                guard fetch.call.isAnswered else {
                    next.append(fetch)
                    continue
                }
                let isLarge: Bool = try await fetchLargeRows(fetch)
                next += RowExchange.fetches(merge(fetch), of: fetch.page)
                merged[fetch.page.range.index] = fetch.page.range
                if isLarge {
                    fetch.call.replies = []
                    try await apply([fetch.page.range])
                }
                await Task.yield()
            }
            try await apply(merged.values.sorted { $0.index < $1.index })
            open = next.filter { $0.page.range.failure == nil }
        }
    }

    private static func fetches(_ entries: [RowFetchEntry], of page: Page) -> [Fetch] {
        stride(from: 0, to: entries.count, by: entryLimit).map { Fetch(entries[$0...].prefix(entryLimit), of: page) }
    }

    /// Replaces the refusals of replicas whose first entry does not fit in one response, and returns whether there
    /// were any.
    private func fetchLargeRows(_ fetch: Fetch) async throws(RepairFailure) -> Bool {
        var isLarge: Bool = false
        for (index, node) in fetch.call.nodes.enumerated() {
            guard case .failure(.refused(_, RepairReplica.tooLargeCode, _))? = fetch.call.replies[index] else {
                continue
            }
            isLarge = true
            do {
                let large = RepairFetch(channel: channel, node: node)
                fetch.call.replies[index] = .success(try await large.run(fetch.request))
            } catch {
                try channel.checkCancellation()
                fetch.page.range.fail(node, RangeRepair.describe(error))
            }
        }
        return isLarge
    }

    /// Merges the entries that all replicas have answered for, and returns the others.
    private func merge(_ fetch: Fetch) -> [RowFetchEntry] {
        let (range, entries): (RangeRepair, [RowFetchEntry]) = (fetch.page.range, fetch.request.entries)
        let responses: [(truncation: Int64, fragments: [[UInt8]])]? = range.responses(to: fetch.call) {
            $0.isEmpty ? (.max, []) : try Fragments.fetched($0)
        }
        guard let responses else { return [] }
        if let emptyIndex = responses.firstIndex(where: \.fragments.isEmpty) {
            if entries[0].unitCount > 1 { return entries[0].units + entries.dropFirst() }
            range.fail(fetch.call.nodes[emptyIndex], "It returned no data")
            return []
        }
        range.noteTruncations(responses.map(\.truncation))
        let doneCount: Int = min(entries.count, responses.map(\.fragments.count).min() ?? 0)
        for index in 0..<doneCount where !range.merge(responses.map { $0.fragments[index] }) {
            fetch.page.hasEqualVersions = true
        }
        return Array(entries.dropFirst(doneCount))
    }

    private func apply(_ ranges: [RangeRepair]) async throws(RepairFailure) {
        let notices: [RepairCall?] = ranges.map { $0.truncationNotice() }
        try await channel.complete(notices.compactMap(\.self))
        for case (let range, let notice?) in zip(ranges, notices) { _ = range.responses(to: notice) { _ in } }
        let applies: [[(call: RepairCall, counts: RepairCounts)]] = ranges.map { $0.takeApplies() }
        try await channel.complete(applies.joined().map(\.call))
        for (range, calls) in zip(ranges, applies) {
            for (call, counts) in calls where range.responses(to: call, { _ in }) != nil { range.counts.add(counts) }
            progress(range)
        }
    }

    /// Compares pages again. Usually a write was in flight, and has changed the hashes since. A busy range always has some.
    private func recheck(_ pages: [Page]) async throws(RepairFailure) {
        var open: [(page: Page, call: RepairCall)] = pages.map { page in
            (page, page.range.call(.repairUnits, page.comparison.call.request.body))
        }
        while !open.isEmpty {
            try await channel.advance(open.map(\.call))
            for (page, call) in open where call.isAnswered {
                guard let later = rowComparison(call, in: page.range)?.differences else { continue }
                if !Set(later).isDisjoint(with: page.differences) { page.range.isUnresolved = true }
            }
            open.removeAll(where: \.call.isAnswered)
        }
    }
}
