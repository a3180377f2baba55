public import CQL

/// The rows of one page. They stay in the response's bytes, and each value is decoded on access.
public struct ResultRows: Sequence, Sendable {
    /// The columns, in the order of each row's values.
    public let columns: [ColumnSpecification]
    /// Where the next page starts; nil for the last page.
    public let pagingState: [UInt8]?
    /// The number of rows in the page.
    public let count: Int
    private let body: [UInt8]
    private let offset: Int

    static let none = ResultRows(columns: [], pagingState: nil, count: 0, body: [], offset: 0)

    private init(columns: [ColumnSpecification], pagingState: [UInt8]?, count: Int, body: [UInt8], offset: Int) {
        self.columns = columns
        self.pagingState = pagingState
        self.count = count
        self.body = body
        self.offset = offset
    }

    init(body: [UInt8], columns: [ColumnSpecification], _ rows: RowsResult) {
        self.init(
            columns: columns, pagingState: rows.metadata.pagingState, count: rows.rowCount, body: body,
            offset: rows.rowsOffset)
    }

    /// Whether the page has no rows. More pages may still follow.
    public var isEmpty: Bool { count == 0 }
    public var underestimatedCount: Int { count }

    public func makeIterator() -> Iterator {
        let cursor = ValueCursor(offset: offset, count: count &* columns.count, hasNames: false)
        return Iterator(columns: columns, body: body, cursor: cursor, remainingCount: count)
    }

    /// Iterates over the rows in order.
    public struct Iterator: IteratorProtocol {
        let columns: [ColumnSpecification]
        let body: [UInt8]
        var cursor: ValueCursor
        var remainingCount: Int

        public mutating func next() -> Row? {
            guard remainingCount > 0 else { return nil }
            remainingCount -= 1
            let bytes: [UInt8] = body
            var values: [WireValue] = []
            values.reserveCapacity(columns.count)
            for _ in columns {
                // A truncated body ends the iteration.
                guard let value = cursor.next(in: bytes.span.bytes) else {
                    remainingCount = 0
                    return nil
                }
                values.append(value)
            }
            return Row(columns: columns, body: body, values: values)
        }
    }
}
