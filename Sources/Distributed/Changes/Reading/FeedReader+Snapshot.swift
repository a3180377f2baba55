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
        var (first, mark): (Token, ReadMark?) = (position.tokens.lowerBound, nil)
        switch position.snapshot {
        case .from(let token): first = max(first, token)
        case .after(let last) where last.token >= first: (first, mark) = (last.token, last)
        default: break
        }
        let closing: FeedQuorum.Outcome = try await quorum.read(
            after: position, through: position.time, limit: 1, silent: silent)
        try await reachSchema(closing.schemaEpoch)
        let last: Token = position.tokens.upperBound
        for part in first <= last ? try quorum.parts(of: first...last) : [] {
            if mark == nil { page.position.snapshot = .from(part.tokens.lowerBound) }
            if !page.events.isEmpty { return page }
            let rows: MergedPage
            do { rows = try await read(part, after: mark, from: closing.nodes) } catch is PlacementMoved { return page }
            guard try await add(rows, after: mark.take(), to: &page) else { return page }
            if let covered = rows.covered {
                page.position.snapshot = .after(covered)
                return page
            }
        }
        page.position.snapshot = nil
        return page
    }

    private func read(_ part: FeedQuorum.Part, after mark: ReadMark?, from nodes: Set<NodeID>) async throws
        -> MergedPage
    {
        let whole: ReadCommand = ReadCommand(
            partitions: .range(start: .before(part.tokens.lowerBound), end: .after(part.tokens.upperBound)))
        let seconds: Int64 = time.wallSeconds
        let wanted: PageRequest = PageRequest(
            table: base.id, command: mark.map(whole.after) ?? whole, nowSeconds: seconds,
            graceStart: seconds - Int64(base.options.gcGraceSeconds), rowLimit: request.limit)
        let policy: ReadPolicy = ReadPolicy(
            speculation: SpeculativeRetry(base.options.speculativeRetry), repairs: false)
        return try await quorum.shard.reads.page(
            wanted, part.plan, request.level, policy,
            timeoutMilliseconds: UInt32(max(1, request.timeout / .milliseconds(1))),
            excluded: part.plan.positions { !nodes.contains($0) })
    }

    /// Returns false if the page is full first.
    private func add(_ rows: MergedPage, after mark: ReadMark?, to page: inout FeedPage) async throws -> Bool {
        let cursor: ReadCursor = rows.cursor(isReversed: false)
        let entropy: any Entropy = quorum.node.parts.host.entropy
        var partition: FeedEvent.Partition = FeedEvent.Partition(key: [])
        while true {
            let (row, clustering): ([UInt8], [UInt8]?)
            switch try cursor.step() {
            case .end: return true
            case .blocked:
                try await cursor.load()
                continue
            case .partition:
                partition = FeedEvent.Partition(key: [UInt8](cursor.key))
                if cursor.staticRow.isEmpty || partition.key == mark?.key { continue }
                (row, clustering) = ([UInt8](cursor.staticRow), nil)
            case .row: (row, clustering) = ([UInt8](cursor.row), [UInt8](cursor.clustering))
            }
            if page.isFull { return false }
            // A repeated read may find a newer version of the row, which must not look like a duplicate.
            let id: UUID = UUID(high: entropy.next(), low: entropy.next())
            page.addSnapshot(of: row, clustering: clustering, in: partition, id: id)
        }
    }
}
