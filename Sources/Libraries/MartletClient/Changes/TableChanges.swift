import CQL
public import Driver

/// The change feed of a table. Each page is fetched on demand, and ends with a `progress` element.
public struct TableChanges: AsyncSequence, Sendable {
    public typealias Element = TableChange

    let start: Result<FeedCursor, any Error>

    public func makeAsyncIterator() -> Iterator {
        Iterator(cursor: start)
    }

    /// Iterates over one page and then fetches the next. An error leaves its position unchanged.
    public struct Iterator: AsyncIteratorProtocol {
        var cursor: Result<FeedCursor, any Error>
        var columns: [String: ColumnSpecification] = [:]
        var pending: ArraySlice<TableChange> = []

        public mutating func next() async throws -> TableChange? {
            if let change = pending.popFirst() { return change }
            var advanced: FeedCursor = try cursor.get()
            guard let page = try await advanced.next() else { return nil }
            let rows: [FeedRow] = page.changes + [page.progress]
            var changes: [TableChange] = rows.map { TableChange($0, columns: columns) }
            if changes.contains(where: { !$0.fitsColumns || $0.operation == .schema }) {
                columns = Dictionary(try await advanced.source.columns(of: page).map { ($0.name, $0) }) { $1 }
                changes = rows.map { TableChange($0, columns: columns) }
            }
            (cursor, pending) = (.success(advanced), changes[...])
            return pending.popFirst()
        }
    }
}

extension CQLSession {
    /// The changes of a table that has `cdc = true`. Reading continues on another node when one fails.
    ///
    ///     for try await change in session.changes(of: "shop.orders", from: .snapshot) {
    ///         if let order = try change.decode(Order.self) { … }
    ///     }
    ///
    /// - Parameter table: as CQL spells it, with or without a keyspace.
    public func changes(
        of table: String, from position: ChangePosition = .oldest, options: ChangeFeedOptions = ChangeFeedOptions()
    ) -> TableChanges {
        TableChanges(
            start: Result { FeedCursor(try FeedSource(table, session: self, options: options), from: position) })
    }
}
