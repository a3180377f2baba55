import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// The matches of consecutive index searches, in ring order.
struct MatchList {
    /// The rows that the replicas have sent with their matches.
    var agreed: AgreedRows = AgreedRows()
    /// The reads of all other matches.
    var unread: [ReadCommand] = []
    var count: Int = 0
}

/// Has replicas read the rows that their index searches find (docs/decisions/reads.md).
struct MatchReading {
    let proxy: ReadProxy
    let run: SelectRun
    let level: Consistency
    let statement: PreparedStatement?
    let trace: RequestTrace?
    /// Whether the index lists whole partitions, which need pages of their own.
    let namesPartitions: Bool

    /// Whether the searches of replicas return rows.
    var isPossible: Bool {
        !namesPartitions && !level.isSerial && proxy.coordination.view.messages.formats >= .pushdown
    }

    /// Returns the receiver for the rows of one search, or nil if they must all be read by key.
    ///
    /// - Parameters:
    ///   - rowCount: how many of the first matches are needed.
    ///   - searchCount: the number of searches that run at once.
    func collector(for command: ReadCommand, rowCount: Int, searchCount: Int = 1) -> MatchCollector? {
        guard isPossible else { return nil }
        let whole = ReadCommand(
            partitions: command.partitions, slices: command.slices, firstPartitionSlices: command.firstPartitionSlices)
        var page: PageRequest = run.plan.table.pageRequest(whole, nowSeconds: run.now, rowLimit: rowCount)
        page.byteLimit = ReadWindow.byteLimit(of: searchCount)
        if let permit = run.permit, permit.hasLowPriority {
            (page.shares, page.byteLimit) = (permit.shares, min(page.byteLimit, 256 << 10))
        }
        // Stale entries name rows that no longer match, so even the indexed condition alone is worth checking.
        page.pushdown = proxy.pushdown(of: statement, for: run, level, onlyFilters: true)
        var read: MatchRead = MatchRead(page)
        // A read by key aggregates the rows of a partition on its replica.
        if run.group?.isMergeable == true { read.tokenLimit = internalLimit(8, small: 2) }
        return MatchCollector(read)
    }

    /// Adds the result of a search for a command.
    func add(
        _ rowKeys: [IndexedRowKey], _ rows: MatchCollector?, of command: ReadCommand, to matches: inout MatchList
    )
        throws
    {
        var unread: [IndexedRowKey] = rowKeys
        if let rows, !rowKeys.isEmpty {
            let (table, view): (CompiledTable, ClusterView) = (run.plan.table, proxy.coordination.view)
            let placement: Placement = try proxy.placements.entry(of: table).placement
            unread = rows.settle(rowKeys, at: level, into: &matches.agreed) {
                view.plan(for: placement.replicas(of: $0), table.replicas)
            }
            trace?.add(
                "The replicas have read \(rowKeys.count - unread.count) of the matches, and agree on them")
        }
        let commands: [ReadCommand] = command.rows(at: unread, namesPartitions: namesPartitions)
        matches.count += rowKeys.count - unread.count + commands.reduce(0) { $0 + $1.slices.count }
        if matches.unread.isEmpty { matches.unread = commands } else { matches.unread += commands }
    }
}
