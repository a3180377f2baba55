import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Reads a page of a SELECT through an index. Entries may be stale, so the statement is applied to the rows that they name.
///
///     search ─┬─▶ rows on which the replicas agree ────────────┬─▶ SelectRun applies all restrictions
///             ├─▶ other row keys, in token order ─▶ read by key ┘
///             └─▶ many matches: rows are scanned instead (`IndexBypass`)
///
/// `Sendable` is unchecked because it is confined to its event loop.
final class IndexedRead: @unchecked Sendable {
    /// The minimum and maximum number of rows per index search.
    private static var matchLimits: ClosedRange<Int> { internalLimit(100, small: 2)...internalLimit(10_000, small: 3) }

    /// The maximum number of rows that each node returns for many ranges.
    private static let nodeMatchLimit: Int = 2_000

    private let reader: ShardReader
    private let read: SelectRead
    private let plan: SelectPlan
    private let context: RequestContext
    /// The restrictions whose matches are listed, and those that replicas intersect them with.
    private let drivers: [IndexChoice]
    private let others: IndexChoices
    private let choices: IndexChoices
    /// The number of matches that have been read.
    private var matchCount: Int = 0
    private let namesPartitions: Bool
    /// Whether the choice between index and scan is made after a search has found many matches.
    private var mayBypass: Bool = false
    /// Whether a search of joined ranges has failed, so that the rest are searched separately.
    private var hasJoinedSearchFailed: Bool = false
    /// How many ranges a search of each node may span. It falls when one finds too much or fails.
    private var spanLimit: Int = .max

    init(
        _ reader: ShardReader, _ read: SelectRead, _ plan: SelectPlan, _ choices: IndexChoices,
        _ context: RequestContext
    ) {
        self.reader = reader
        self.read = read
        self.plan = plan
        self.context = context
        self.choices = choices
        drivers = choices[0].drivers
        others =
            reader.combinesIndexes && (choices.count > 1 || choices[0].leaf == nil)
            ? Array(choices.dropFirst(drivers.count == choices[0].leaves.count ? 1 : 0)) : []
        namesPartitions = drivers.contains { $0.index.target.namesPartitions }
    }

    private var bypass: IndexBypass { IndexBypass(reader: reader, read: read, choices: choices, context: context) }

    private var reading: MatchReading {
        MatchReading(
            proxy: reader.proxy, run: read.run, level: context.consistency, statement: context.statement,
            trace: context.trace,
            namesPartitions: namesPartitions)
    }

    /// Whether replicas read their matches, for EXPLAIN.
    var readsOnReplicas: Bool { reading.isPossible }

    func run() async throws {
        if choices.matchesNothing {
            read.isComplete = true
            return
        }
        for command in read.commands {
            if try await readAll(of: command) { return }
        }
        read.isComplete = true
    }

    /// Returns true if no more rows are needed.
    private func readAll(of whole: ReadCommand) async throws -> Bool {
        var (command, estimate): (ReadCommand, AccessEstimate?) = (whole, nil)
        var parts: [PlacedRead]? = try reader.proxy.placedParts([whole], plan, context.consistency)
        // On a single node, a short search costs as little as an estimate, and usually finds everything.
        if case .range = whole.partitions, parts != nil || !drivers.allSatisfy(\.lookup.isInRingOrder) {
            switch try await bypass.scan(whole) {
            case .satisfied: return true
            case .finished: return false
            case .declined(let rest, let found): (command, estimate) = (rest, found)
            }
            if command != whole { parts = try reader.proxy.placedParts([command], plan, context.consistency) }
        } else {
            mayBypass = true
        }
        guard let parts else { return try await readMatches(command, nil) }
        let joined: [PlacedRead] = try reader.proxy.joined(parts, of: plan.table, context.consistency)
        // A quarter more than the estimate suggests makes another round trip unlikely.
        let neededShare: Double? = estimate.map { 1.25 * $0.share(ofMatches: read.run.missingRowCount) }
        return try await readMatches(joined, neededShare: neededShare.map { $0 / max(0x1p-64, command.shareOfRing) })
    }

    /// Reads the matches in token ranges, searching as many ranges concurrently as are expected to fill the page.
    /// Returns true if no more rows are needed.
    ///
    /// - Parameter neededShare: the fraction of the ranges that is expected to fill the page, if there is an estimate.
    private func readMatches(_ parts: [PlacedRead], neededShare: Double? = nil) async throws -> Bool {
        var window = ReadWindow(readsAllParts: !read.run.endsByCount)
        if let neededShare { window.expect(partCount: Int((min(1, neededShare) * Double(parts.count)).rounded(.up))) }
        var remaining: ArraySlice<PlacedRead> = parts[...]
        while let first = remaining.first {
            var nextParts: ArraySlice<PlacedRead> = remaining.prefix(min(spanLimit, window.neededCount))
            if let matches = try await searchEachNode(nextParts) {
                if try await readRows(matches, isComplete: true) { return true }
            } else if nextParts.count > 1, spanLimit > 1 {
                continue
            } else {
                nextParts = remaining.prefix(window.count)
                if nextParts.count == 1 ? try await readMatches(first) : try await readConcurrently(nextParts) {
                    return true
                }
            }
            remaining = remaining.dropFirst(nextParts.count)
            window.record(
                completedCount: nextParts.count, rows: read.run.rowCount, missingRowCount: read.run.missingRowCount)
        }
        return false
    }

    /// Returns all matches in consecutive ranges, or nil. Any search involves all shards of a node, so one
    /// for each range would cost the number of ranges times that of shards.
    private func searchEachNode(_ parts: ArraySlice<PlacedRead>) async throws -> MatchList? {
        guard parts.count > 1, var command = parts.first?.command, let last = parts.last else {
            return nil
        }
        command.partitions = .range(start: command.partitions.start, end: last.command.partitions.end)
        let search: IndexCommand = makeSearch(
            command.partitions, placeLimit: min(matchLimit(rowCountToFetch), IndexedRead.nodeMatchLimit))
        let plans: [ReplicaPlan] = parts.flatMap { $0.separate.isEmpty ? [$0.plan] : $0.separate.map(\.plan) }
        let rows: MatchCollector? = reading.collector(for: command, rowCount: rowCountToFetch)
        let response: IndexResponse? = try await reader.proxy.searchEachNode(
            search, plans, plan.table, read, context, rows: rows)
        guard case .places(let rowKeys, true, _)? = response else {
            spanLimit = response == nil || parts.count < 16 ? 1 : parts.count / 4
            return nil
        }
        context.trace?.add("The index matched \(rowKeys.count) rows")
        var matches: MatchList = MatchList()
        try reading.add(rowKeys, rows, of: command, to: &matches)
        return matches
    }

    /// Searches ranges concurrently and reads their rows together. A range with too many matches is read separately.
    private func readConcurrently(_ parts: ArraySlice<PlacedRead>) async throws -> Bool {
        let limit: Int = matchLimit(rowCountToFetch / parts.count)
        let searches: [(rows: MatchCollector?, work: LoopWork<IndexResponse, any Error>)] = parts.map { part in
            let search: IndexCommand = makeSearch(part.command.partitions, placeLimit: limit)
            let rows: MatchCollector? = reading.collector(
                for: part.command, rowCount: rowCountToFetch, searchCount: parts.count)
            rows?.read.needsAll = true
            let work: LoopWork<IndexResponse, any Error> = LoopWork("search an index", on: reader.loop, of: reader.host)
            {
                [self] in try await searchIndex(search, in: part, rows)
            }
            return (rows, work)
        }
        var matches: MatchList = MatchList()
        for (part, search) in zip(parts, searches) {
            var failure: (any Error)?
            do {
                if case .places(let rowKeys, true, _) = try await search.work.value() {
                    context.trace?.add("The index matched \(rowKeys.count) rows")
                    try reading.add(rowKeys, search.rows, of: part.command, to: &matches)
                    continue
                }
            } catch { failure = error }
            // The page may fill before this range, in which case the range's failure must not fail it.
            if try await readRows(exchange(&matches, with: MatchList()), isComplete: true) { return true }
            if let failure, !(failure is PlacementMoved) { throw failure }
            if try await readMatches(part) { return true }
        }
        return try await readRows(matches, isComplete: true)
    }

    private func searchIndex(_ search: IndexCommand, in part: PlacedRead?, _ rows: MatchCollector?) async throws
        -> IndexResponse
    {
        guard let part, !part.separate.isEmpty else {
            return try await reader.proxy.searchIndex(search, part?.plan, plan.table, read, context, rows: rows)
        }
        let work: @Sendable () async throws -> IndexResponse = { [self] in
            try await reader.proxy.searchIndex(search, part.plan, plan.table, read, context, rows: rows)
        }
        do { return try await reader.proxy.attempt(joined: part, context.consistency, read.deadline, work) } catch {
            hasJoinedSearchFailed = true
            throw error
        }
    }

    private func readMatches(_ part: PlacedRead) async throws -> Bool {
        if hasJoinedSearchFailed, !part.separate.isEmpty { return try await readMatches(Array(part.separate)) }
        return try await readMatches(part.command, part)
    }

    /// The lookups of the first search, for EXPLAIN.
    var firstLookups: [IndexLookup] {
        drivers.map(\.lookup)
            + (makeSearch(.all, placeLimit: matchLimit(rowCountToFetch)).combination.filter?.allLookups ?? [])
    }

    /// Rises while matches turn out not to fill the page.
    private var rowCountToFetch: Int {
        plan.isAggregate || plan.sortsRows
            ? read.run.rowCountToFetch : min(read.run.rowCountToFetch, max(read.run.missingRowCount, 4 * matchCount))
    }

    /// Intersects the other indexes as far as that costs less than reading the rows would.
    private func makeSearch(_ partitions: PartitionRange, after: IndexedRowKey? = nil, placeLimit: Int) -> IndexCommand
    {
        var search: IndexCommand = IndexCommand(
            index: 0, terms: [], partitions: partitions, after: after, placeLimit: placeLimit
        ).searching(drivers[0].lookup)
        if drivers.count > 1 { search.combination.alternatives = drivers.dropFirst().map(\.lookup) }
        if namesPartitions, drivers.count > 1 { search.combination.goal = .partitions }
        if others.isEmpty { return search }
        let (ratio, shardCount): (Int, Int) = (CandidateRounds.entriesPerRow, reader.group.slices.count)
        let expected: Int = 1 + max(matchCount / shardCount, drivers.reduce(0) { $0 + $1.estimate.count })
        let affordable: Int = min(RowSet.maximumCount, ratio * (1 + max(placeLimit, matchCount) / shardCount))
        let kept: IndexChoices = others.keeping {
            $0.estimate.count <= ratio * expected && ($0.lookup.isInRingOrder || $0.estimate.count <= affordable)
        }
        // Enough entries to fill the page if the conditions are independent, and more for each row that was read in vain.
        let share: Double = max(1e-9, kept.share * drivers.reduce(0) { $0 + $1.estimate.share })
        let needed: Int? = kept.flatMap(\.leaves).map {
            $0.lookup.isInRingOrder
                ? Int(Double(3 * (16 + placeLimit / shardCount)) * $0.estimate.share / share) : affordable
        }.max()
        search.combination.filter = kept.indexFilter
        search.combination.filterLimit =
            needed.map { min(affordable, $0 + ratio * max(0, matchCount - read.run.rowCount) / shardCount) } ?? 0
        return search
    }

    private func matchLimit(_ rowCount: Int) -> Int {
        min(max(rowCount, IndexedRead.matchLimits.lowerBound), IndexedRead.matchLimits.upperBound)
    }

    /// Reads matched rows. Returns true if no more rows are needed.
    ///
    /// - Parameter isComplete: false if the last partition may have more matches.
    private func readRows(_ matches: MatchList, isComplete: Bool) async throws -> Bool {
        matchCount += matches.count
        if !matches.unread.isEmpty || !matches.agreed.isEmpty {
            // No page size avoids the dead rows that stale entries name, and their number bounds the work.
            try await read.run.withoutTombstoneLimit(if: !namesPartitions) {
                guard !matches.agreed.isEmpty else {
                    return try await reader.read(matches.unread, endsInside: !isComplete, read, plan, context)
                }
                try await interleave(matches, endsInside: !isComplete)
            }
            if read.run.isPageFull || read.run.isDone { return true }
        }
        if isComplete { try read.run.leavePartition() }
        return read.endLatePage()
    }

    /// Consumes the agreed rows, and reads the others in their places, until the page is full.
    @inline(never)
    private func interleave(_ matches: MatchList, endsInside: Bool) async throws {
        read.agreedRows = matches.agreed
        defer { read.agreedRows = AgreedRows() }
        if let first = matches.unread.first {
            if try await read.consumeAgreedRows(before: first) { return }
            try await reader.read(matches.unread, endsInside: endsInside, read, plan, context)
            if read.run.isPageFull || read.run.isDone { return }
        }
        _ = try await read.consumeAgreedRows(before: nil, endsInside: endsInside)
    }

    /// Reads the matches for one command. Returns true if no more rows are needed.
    ///
    /// - Parameters:
    ///   - part: nil to search this node's shards.
    ///   - lastMatch: the last match that has already been read.
    private func readMatches(_ command: ReadCommand, _ part: PlacedRead?, after lastMatch: IndexedRowKey? = nil)
        async throws -> Bool
    {
        let start: IndexedRowKey? = namesPartitions ? nil : command.indexStartKey
        var after: IndexedRowKey? = lastMatch
        while true {
            let isFirst: Bool = mayBypass && part == nil && after == nil
            let limit: Int = matchLimit(isFirst ? 0 : rowCountToFetch)
            let search: IndexCommand = makeSearch(command.partitions, after: after ?? start, placeLimit: limit)
            let rows: MatchCollector? = part == nil ? nil : reading.collector(for: command, rowCount: rowCountToFetch)
            let response: IndexResponse
            do {
                response = try await searchIndex(search, in: part, rows)
            } catch is PlacementMoved {
                if let part, !part.separate.isEmpty { return try await readMatches(part.separate, after: after) }
                return try await scan(command, after: after)
            }
            // The ranges have further replicas than those that they have in common.
            if response == .notReady, let part, !part.separate.isEmpty {
                return try await readMatches(part.separate, after: after)
            }
            guard case .places(let rowKeys, let isComplete, _) = response else {
                context.trace?.add("The index matched too many rows: scanning the table")
                return try await scan(command, after: after)
            }
            context.trace?.add("The index matched \(rowKeys.count) rows\(isComplete ? "" : " and more")")
            if mayBypass, !isComplete,
                let rest = rest(of: command, after: after)
            {
                switch try await bypass.scan(rest) {
                case .satisfied: return true
                case .finished: return false
                case .declined(let later, _): if later != rest { return try await readMatches(later, part) }
                }
            }
            var matches: MatchList = MatchList()
            try reading.add(rowKeys, rows, of: command, to: &matches)
            let isLast: Bool = isComplete || rowKeys.last.map { command.ends(before: $0) } ?? false
            if try await readRows(matches, isComplete: isLast) { return true }
            if isLast { return false }
            after = rowKeys.last
        }
    }

    /// Continues with the individual ranges of a joined read.
    private func readMatches(_ parts: ArraySlice<PlacedRead>, after resumeKey: IndexedRowKey?) async throws -> Bool {
        guard let resumeKey else { return try await readMatches(Array(parts)) }
        let rest: ArraySlice<PlacedRead> = parts.drop {
            $0.command.partitions.end <= .before(resumeKey.token, resumeKey.key)
        }
        if let first = rest.first, try await readMatches(first.command, first, after: resumeKey) { return true }
        return try await readMatches(Array(rest.dropFirst()))
    }

    /// Scans the rest of a range without the index.
    private func scan(_ command: ReadCommand, after resumeKey: IndexedRowKey?) async throws -> Bool {
        guard let rest = rest(of: command, after: resumeKey) else { return false }
        try await reader.read([rest], endsInside: false, read, plan, context)
        return read.run.isPageFull || read.run.isDone
    }

    /// Returns nil if nothing follows the match.
    private func rest(of command: ReadCommand, after resumeKey: IndexedRowKey?) -> ReadCommand? {
        var rest: ReadCommand = command
        if let resumeKey {
            let row: [UInt8]? = namesPartitions || resumeKey.clustering.isEmpty ? nil : resumeKey.clustering
            rest = command.after(ReadMark(token: resumeKey.token, key: resumeKey.key, clustering: row))
        }
        if case .range(let start, let end) = rest.partitions, start >= end { return nil }
        return rest
    }
}

extension ReadCommand {
    /// An index position just before the first requested row, if the read starts inside a partition.
    var indexStartKey: IndexedRowKey? {
        let first: PartitionPosition
        switch partitions {
        case .one(let token, let key): first = .before(token, key)
        case .range(let start, _): first = start
        }
        guard let key = first.key, !first.isAfter else { return nil }
        let selected: [ClusteringSlice] = key.withUnsafeBytes { self.slices(of: first.token, $0) }
        guard let start = selected.first?.start, start.count > 1 else { return nil }
        return IndexedRowKey(token: first.token, key: key, clustering: Array(start.dropLast()))
    }

    /// Returns whether this is a single-partition read whose slices all end at or before `rowKey`.
    func ends(before rowKey: IndexedRowKey) -> Bool {
        guard case .one = partitions, let end = slices.last?.end else { return false }
        return !ByteOrder.precedes(rowKey.clustering, end)
    }
}

extension ShardReader {
    /// Executes a SELECT through an index. Returns false if no index is usable.
    func readIndexed(
        _ read: SelectRead, _ plan: SelectPlan, _ bindings: Bindings, _ context: RequestContext
    ) async throws -> Bool {
        if let texts = read.run.bindings.texts {
            let statistics: [TextStatistics] = try await proxy.statistics(
                of: texts.scorers.map { ($0.index, $0.query.terms) }, plan.table, read, context)
            for (scorer, indexStatistics) in zip(texts.scorers, statistics) { scorer.use(indexStatistics) }
        }
        var choices: IndexChoices = []
        if !plan.indexes.isEmpty, plan.mayUseIndex(for: read), let first = read.commands.first?.partitions {
            choices = try await indexChoices(plan, bindings, first)
        }
        if plan.isRanked {
            try await CandidateSearch(reader: self, read: read, plan: plan, context: context, choices: choices)
                .readRanked()
            return true
        }
        guard let first = choices.first else { return false }
        context.trace?.add("Searching index \(first.drivers.map(\.index.definition.name).joined(separator: " or "))")
        try await IndexedRead(self, read, plan, choices, context).run()
        return true
    }
}
