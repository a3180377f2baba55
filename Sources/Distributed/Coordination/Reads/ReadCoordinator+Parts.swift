import Cluster
import DataModel
import Environment
import Storage

/// Resolves digest mismatches in partitions with many dead rows, such as queues. Replicas agree on nearly all of those
/// rows, so the partition is compared in parts, and only the tombstones near a difference are transferred.
///
///     mismatch ─▶ partition-level data ─▶ merge and repair
///                 each part ─┬─▶ equal: the live rows of one replica ─┬─▶ page
///                            └─▶ different: all rows, merged ─────────┘
extension ReadCoordinator {
    /// Builds a page from parts. Returns nil if the whole page must be merged instead.
    func mergeParts(
        _ responses: [(position: Int, page: ReadPage)], _ rule: ConsistencyRequirement, _ round: Round,
        _ policy: ReadPolicy, _ alive: UInt64
    ) async throws -> MergedPage? {
        guard round.request.isOfOnePartition,
            let first = responses.first(where: { !$0.page.omitted.edges.isEmpty })?.page
        else { return nil }
        let digests: [(position: Int, page: ReadPage)] = responses.map { ($0.position, $0.page.withoutData) }
        var fullRound: Round = round
        fullRound.request.omitsDeadRows = false
        fullRound.request.rowLimit = Int(UInt32.max)
        if policy.repairs {
            // Repair the static row first, because every part includes it.
            fullRound.request.command.slices = []
            if try await merge(digests, rule, fullRound, policy, alive) == nil { return nil }
        }
        let parts: [[ClusteringSlice]] = round.request.command.parts(at: first.omitted.edges, upTo: first.covered)
        // An edge inside a slice splits it in two.
        guard parts.joined().count <= PageRequest.maximumSliceCount else { return nil }
        guard let agreed = await compare(parts, responses.map(\.position), round, alive) else { return nil }
        var pages: [ReadPage] = agreed.compactMap(\.self)
        var covered: ReadMark? = first.covered
        fullRound.request.command.slices = zip(parts, agreed).flatMap { $1 == nil ? $0 : [] }
        if !fullRound.request.command.slices.isEmpty {
            guard let merged = try await merge(digests, rule, fullRound, policy, alive) else { return nil }
            pages += merged.pages
            // A page that fills up at the end of its slices claims to cover the whole partition.
            covered = .earliest([merged.covered, covered], isReversed: round.request.command.isReversed)
        }
        if TruncationSpan(pages.map(\.truncation)).isMixed { return nil }
        round.trace?.add("The replicas agree on \(agreed.count { $0 != nil }) of \(parts.count) parts of the partition")
        return MergedPage(pages: pages.filter { !$0.fragments.isEmpty }, covered: covered)
    }

    /// Returns the live rows of each part, or nil for a part that differs. Returns nil if a replica does not respond.
    private func compare(
        _ parts: [[ClusteringSlice]], _ positions: [Int], _ round: Round, _ alive: UInt64
    ) async -> [ReadPage?]? {
        let members: UInt64 = positions.reduce(0) { $0 | 1 << UInt64($1) }
        let all = ConsistencyRequirement([ConsistencyRequirement.Group(members: members, needed: positions.count)])
        let collectors: [PageResponseCollector] = parts.map { slices in
            var part: Round = round
            part.request.command.slices = slices
            part.request.rowLimit = Int(UInt32.max)
            let collector = PageResponseCollector(all, round.plan, needsData: true)
            for position in positions { sendRead(position, isDigest: position != positions[0], part, collector) }
            return collector
        }
        let watch: SpareTimer = watch(
            { collectors.reduce(0) { $0 | $1.awaited } }, round, alive,
            abandon: { position in for collector in collectors { collector.fail(position, .timedOut) } })
        defer { watch.cancel() }
        var agreed: [ReadPage?] = []
        for collector in collectors {
            guard case .met = await end(of: collector, round) else { return nil }
            let data: ReadPage? = collector.pages.values.first { !$0.isDigest }
            let isEqual: Bool = collector.pages.values.allSatisfy { $0.covered == nil && $0.digest == data?.digest }
            agreed.append(isEqual ? data : nil)
        }
        return agreed
    }
}

extension ReadCommand {
    /// Splits the slices of a single-partition read, up to `covered`, at the given edges.
    ///
    /// - Parameter edges: ordered in the direction of the read.
    fileprivate func parts(at edges: [[UInt8]], upTo covered: ReadMark?) -> [[ClusteringSlice]] {
        var reached = ClusteringSlice.everything
        if let mark = covered?.clustering {
            if isReversed { reached.start = mark } else { reached.end = mark + [0] }
        }
        var parts: [[ClusteringSlice]] = []
        var start: [UInt8] = reached.start
        for edge in (isReversed ? edges.reversed() : edges) + [reached.end] where ByteOrder.precedes(start, edge) {
            let part = ClusteringSlice(start: start, end: ByteOrder.precedes(edge, reached.end) ? edge : reached.end)
            parts.append(ClusteringSlice.intersection(slices, part))
            start = part.end
        }
        return parts.filter { !$0.isEmpty }
    }
}
