public import Driver

/// The rows of a result as values of a `Decodable` type, fetched page by page.
public struct DecodedRows<Value: Decodable>: AsyncSequence, Sendable {
    public typealias Element = Value

    let rows: AsyncRows

    public func makeAsyncIterator() -> Iterator {
        Iterator(rows: rows.makeAsyncIterator())
    }

    /// Decodes each row on demand.
    public struct Iterator: AsyncIteratorProtocol {
        var rows: AsyncRows.Iterator

        public mutating func next() async throws -> Value? {
            guard let row = try await rows.next() else { return nil }
            return try row.decode(Value.self)
        }
    }
}

extension AsyncRows {
    /// The rows as values of a `Decodable` type; see `Row.decode`.
    public func decode<Value: Decodable>(_ type: Value.Type) -> DecodedRows<Value> {
        DecodedRows(rows: self)
    }
}
