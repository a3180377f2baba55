import Coordination
import Environment
import Primitives
import Storage

/// A page of the durable rows of one replica.
struct LocalPage: Sendable {
    private(set) var rows: [RowScan.Row] = []
    /// Where the page ends; nil if it covers the whole request.
    let covered: ReadMark?
    /// The throttle cost, in bytes.
    private(set) var cost: Int

    /// Accounts for the fixed CPU time per row, which does not depend on its size.
    private static let rowCost: Int = 128
    private static let rowLimit: Int = 128
    private static let byteLimit: Int = 32 << 10

    /// Called on the shard's loop. Fails for tokens whose data the shard has lost. Does not count in the table's statistics.
    init(_ command: ReadCommand, of id: UUID, on replica: ReplicaShard) async throws {
        guard let table = replica.store.table(id) else { throw ViewFailure.dropped }
        let writer: PageWriter = PageWriter(LocalPage.request(command, of: id, now: replica.host.time.wallSeconds))
        try await CursorRead(table.unmeteredCursor(command), into: writer).finish(on: replica)
        let page: ReadPage = writer.page()
        try await self.init(page, upTo: page.covered)
    }

    init(_ page: ReadPage, upTo covered: ReadMark?) async throws {
        self.covered = covered
        cost = page.fragments.count
        let scan: RowScan = RowScan(MergedPage(pages: [page], covered: covered).cursor(isReversed: false))
        while let row = try await scan.next() { rows.append(row) }
        cost += rows.count * LocalPage.rowCost
    }

    static func request(_ command: ReadCommand, of table: UUID, now: Int64) -> PageRequest {
        PageRequest(
            table: table, command: command, nowSeconds: now, graceStart: 0, rowLimit: rowLimit, byteLimit: byteLimit)
    }

    /// Decodes the rows and passes them to `body`, letting other work run in between.
    func decode(_ body: (RowKey, DecodedRow) throws -> Void) async throws {
        for (index, row) in rows.enumerated() {
            try body(row.key, try DecodedRow(row.body, shadow: row.shadow))
            if index % 16 == 15 { await Task.yield() }
        }
    }
}

extension RowKey {
    var command: ReadCommand { ReadCommand(partitions: .one(token: token, key: partition), slices: [.row(clustering)]) }
}
