import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

extension FeedReader {
    /// Reads the next rows of the table, from replicas that have closed the position's time. A change up to that time is
    /// then in their rows, or gets a later time.
    func readSnapshot(into empty: FeedPage) async throws -> FeedPage {
        var page: FeedPage = empty
        let position: FeedPosition = page.position
        var (first, resumed): (Token, FeedPosition.Snapshot?) = (position.tokens.lowerBound, nil)
        switch position.snapshot {
        case .from(let token): first = max(first, token)
        case .after(let last, _, _) where last.token >= first: (first, resumed) = (last.token, position.snapshot)
        default: break
        }
        let closing: FeedQuorum.Outcome = try await quorum.read(
            after: position, through: position.time, limit: 1, silent: silent)
        try await waitForSchema(closing.schemaEpoch)
        let last: Token = position.tokens.upperBound
        for part in first <= last ? try quorum.parts(of: first...last) : [] {
            if resumed == nil { page.position.snapshot = .from(part.tokens.lowerBound) }
            if !page.events.isEmpty { return page }
            let rows: MergedPage
            do { rows = try await read(part, after: resumed, from: closing.nodes) } catch is PlacementMoved {
                return page
            }
            guard try await add(rows, after: resumed.take(), to: &page) else { return page }
            if let covered = rows.covered {
                let rangeEnd: [UInt8] = page.position.snapshot?.rangeEnd(in: covered.key) ?? []
                page.position.snapshot = .after(covered, .row, rangeEnd: rangeEnd)
                return page
            }
        }
        (page.position.snapshot, page.position.hasTombstones) = (nil, false)
        return page
    }

    private func read(_ part: FeedQuorum.Part, after resumed: FeedPosition.Snapshot?, from nodes: Set<NodeID>)
        async throws
        -> MergedPage
    {
        var command: ReadCommand = ReadCommand(
            partitions: .range(start: .before(part.tokens.lowerBound), end: .after(part.tokens.upperBound)))
        if case .after(let mark, let stage, _) = resumed { command = command.after(mark, repeatingRow: stage != .row) }
        let seconds: Int64 = quorum.shard.replica.trustedSeconds
        let pageRequest: PageRequest = PageRequest(
            table: base.id, command: command, nowSeconds: seconds,
            graceStart: base.options.graceStart(at: seconds), rowLimit: request.limit)
        let policy: ReadPolicy = ReadPolicy(
            speculation: SpeculativeRetry(base.options.speculativeRetry), repairs: false)
        return try await quorum.shard.reads.page(
            pageRequest, part.plan, request.level, policy,
            timeoutMilliseconds: UInt32(max(1, request.timeout / .milliseconds(1))),
            excluded: part.plan.positions { !nodes.contains($0) })
    }

    /// Returns false if the page is full first.
    private func add(_ rows: MergedPage, after resumed: FeedPosition.Snapshot?, to page: inout FeedPage) async throws
        -> Bool
    {
        let cursor: ReadCursor = rows.cursor(isReversed: false)
        let entropy: any Entropy = quorum.node.services.host.entropy
        var (partition, items): (SnapshotPartition?, [SnapshotPartition.Item]) = (nil, [])
        while true {
            let step: ReadCursor.Step = try cursor.step()
            switch step {
            case .blocked: try await cursor.load()
            case .row: try partition?.addRow([UInt8](cursor.row), at: [UInt8](cursor.clustering), to: &items)
            case .end: partition?.finish(at: rows.covered, to: &items)
            case .partition:
                partition?.finish(at: rows.covered, to: &items)
                partition = SnapshotPartition(cursor, after: resumed, to: &items)
            }
            for item in items where item.isRow || page.position.hasTombstones {
                if page.isFull { return false }
                // A repeated read may find a newer version of the row, which must not look like a duplicate.
                page.add(item, id: UUID(high: entropy.next(), low: entropy.next()))
            }
            items.removeAll(keepingCapacity: true)
            if step == .end { return true }
        }
    }
}
