public import Driver

extension Row {
    /// Decodes the row as a `Decodable` type.
    ///
    ///     struct Character: Codable { let name: String; let codePoint: Int }
    ///
    /// Properties are matched with columns by name, ignoring case and underscores, so `codePoint` matches `code_point`.
    /// Use an optional for a column that may be null or is not always selected. Collections and user-defined types
    /// decode as arrays, sets, dictionaries and structures. A row with one column can be decoded as that value alone:
    /// `row.decode(Int.self)`.
    ///
    /// - Throws: `ClientError.invalidValue` or `.noSuchColumn`, which name the column, its type and the requested type.
    public func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        let decoder = RowDecoder(row: self)
        do {
            // A type that represents one CQL value decodes from the only column, not from a set of columns.
            if type is any CQLDecodable.Type { return try decoder.singleValueContainer().decode(type) }
            return try Value(from: decoder)
        } catch let error as DecodingError {
            throw error.clientError
        }
    }
}

/// Presents a row to a `Decodable` type.
struct RowDecoder: Decoder {
    let row: Row
    let codingPath: [any CodingKey] = []
    let userInfo: [CodingUserInfoKey: Any] = [:]

    private var parts: [ValuePart] { row.columns.indices.map { ValuePart(row, $0) } }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedDecodingContainer<Key> {
        KeyedDecodingContainer(NamedParts(names: row.columns.map(\.name), parts: parts, codingPath: codingPath))
    }

    func unkeyedContainer() -> any UnkeyedDecodingContainer {
        OrderedParts(parts: parts, codingPath: codingPath)
    }

    func singleValueContainer() throws -> any SingleValueDecodingContainer {
        guard row.count == 1 else {
            throw ClientError.invalidValue("a row of \(row.count) columns cannot be read as a single value")
        }
        return PartDecoder(part: ValuePart(row, 0), codingPath: [PartKey(row.columns[0].name)])
    }
}

extension DecodingError {
    /// Converts an error from a type's own decoding, such as an enumeration's, to a `ClientError`.
    fileprivate var clientError: ClientError {
        switch self {
        case .typeMismatch(_, let context), .valueNotFound(_, let context), .keyNotFound(_, let context),
            .dataCorrupted(let context):
            return .invalidValue("column \(PartKey.text(context.codingPath)): \(context.debugDescription)")
        @unknown default: return .invalidValue("\(self)")
        }
    }
}
