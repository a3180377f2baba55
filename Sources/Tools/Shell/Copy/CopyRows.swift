import CQL
import DataModel
import Driver

/// An already encoded bind value.
struct BoundBytes: CQLEncodable {
    let value: BoundValue

    func boundValue(as type: CQLType?) -> BoundValue { value }
}

/// A row of a file, ready to be written.
struct CopyRow: Sendable {
    let fields: [CSVField]
    let values: [BoundValue]
    /// Whether a non-frozen list has elements. Writing the row twice with one timestamp would duplicate them.
    let hasListElements: Bool
    /// Nil if the row has a complete primary key.
    let partial: PartialInsertion?
    /// The clues of the fields that have any, by field index.
    let clues: [(index: Int, found: ValueClues)]

    /// The values for the markers of the statement that writes the row.
    var sentValues: [BoundValue] {
        guard let partial else { return values }
        return values.indices.filter { !partial.omittedMarkers.contains($0) }.map { values[$0] }
    }

    var byteCount: Int {
        values.reduce(0) { sum, value in
            if case .bytes(let bytes) = value { sum + bytes.count + 4 } else { sum + 4 }
        }
    }
}

/// Converts the fields of a CSV row to the bind values of an insert.
struct CopyRows {
    private let values: CopyValues
    private let options: CopyOptions
    private let partials: [PartialInsertion]
    let fieldCount: Int
    let isCounter: Bool
    let isSerial: Bool
    let partitionKeyIndexes: [Int]
    /// For each marker, its field index, type and column.
    private(set) var markers: [(index: Int, type: CQLType, column: CopyColumn)] = []

    init(
        table: CopyTable, columns: [CopyColumn], statement: PreparedStatement, partials: [PartialInsertion],
        options: CopyOptions
    ) {
        self.values = CopyValues(options)
        self.options = options
        self.partials = partials
        self.fieldCount = table.columns.count
        self.isCounter = columns.contains { $0.isCounter }
        self.isSerial = table.isSerial
        self.partitionKeyIndexes = statement.markers.partitionKeyIndexes.map { Int($0) }
        for (marker, index) in zip(statement.markers.columns, CopyTable.markerOrder(columns)) {
            let column: CopyColumn = columns[index]
            let columnIndex: Int = table.columns.firstIndex(of: column) ?? index
            markers.append((index: columnIndex, type: marker.type, column: column))
        }
    }

    /// Whether several rows of a partition can add to the same counter.
    var repeatsStaticCounters: Bool {
        isCounter && markers.contains(where: \.column.isStatic) && markers.contains { $0.column.kind == .clustering }
    }

    /// - Parameter timestamp: microseconds since 1970; unused for counters and serial tables.
    func row(_ fields: [CSVField], timestamp: Int64) throws(CopyValues.Fault) -> CopyRow {
        guard fields.count == fieldCount else {
            throw CopyValues.Fault(
                message: "Invalid row length \(fields.count) should be \(fieldCount)" + separatorHint(fields))
        }
        var bound: [BoundValue] = []
        bound.reserveCapacity(markers.count + 1)
        var hasListElements: Bool = false
        var hasNullKey: Bool = false
        var clues: [(index: Int, found: ValueClues)] = []
        for marker in markers {
            let bytes: [UInt8]?
            do {
                var found: ValueClues = ValueClues()
                bytes = try values.value(in: fields[marker.index], type: marker.type, &found)
                if found != ValueClues() { clues.append((marker.index, found)) }
            } catch {
                let advice: String =
                    FieldAdvice.on(fields[marker.index].text, type: marker.type).map { "; " + $0 } ?? ""
                throw CopyValues.Fault(message: "\(error.message) (column \(marker.column.name)\(advice))")
            }
            if let bytes {
                if marker.column.isNonFrozenList, bytes != CollectionValue.list([]) { hasListElements = true }
                bound.append(.bytes(bytes))
            } else {
                if marker.column.kind != .plain { hasNullKey = true }
                bound.append(.null)
            }
        }
        let partial: PartialInsertion? = hasNullKey ? try partialInsertion(of: bound) : nil
        if isCounter {
            for index in markers.indices where markers[index].column.isCounter && bound[index] == .null {
                bound[index] = .bytes([UInt8](repeating: 0, count: 8))
            }
        } else if !isSerial {
            let bytes: [UInt8] = withUnsafeBytes(of: timestamp.bigEndian) { [UInt8]($0) }
            bound.append(.bytes(bytes))
        }
        return CopyRow(fields: fields, values: bound, hasListElements: hasListElements, partial: partial, clues: clues)
    }

    /// Returns the statement that omits all null key columns of a row and none of its non-null values.
    private func partialInsertion(of bound: [BoundValue]) throws(CopyValues.Fault) -> PartialInsertion {
        let nulls: [Int] = markers.indices.filter { bound[$0] == .null }
        let nullKeys: [Int] = nulls.filter { markers[$0].column.kind != .plain }
        // A partition key alone is not a row. Writing it would delete the static values.
        let isRow: Bool = zip(markers, bound).contains { $0.column.kind != .partitionKey && $1 != .null }
        for partial in partials where isRow {
            if partial.omittedMarkers.isSuperset(of: nullKeys), partial.omittedMarkers.isSubset(of: nulls) {
                return partial
            }
        }
        throw CopyValues.Fault(
            message: "Cannot insert null value for primary key column '\(markers[nullKeys[0]].column.name)'. If you "
                + "want to insert empty strings, consider using the WITH NULL=<marker> option for COPY.")
    }

    /// Whether a line is a valid row, or begins a row with a line break in quotes.
    func isRow(_ line: String) -> Bool {
        var dialect: CSVDialect = options.dialect
        dialect.skippedLineCount = 0
        var reader: CSVReader = CSVReader(dialect)
        reader.append(Array((line + "\n").utf8))
        return reader.nextFields().map { (try? row($0, timestamp: 0)) != nil } ?? true
    }

    /// Whether a row is blank: only whitespace, or only the delimiters that spreadsheets write below a table.
    ///
    /// Whitespace in a text column of the primary key is a valid key.
    func isBlank(_ fields: [CSVField]) -> Bool {
        guard options.null.isEmpty, fieldCount > 1,
            fields.allSatisfy({ field in field.text.unicodeScalars.allSatisfy(\.properties.isWhitespace) })
        else { return false }
        guard fields.count == fieldCount else { return true }
        return !markers.contains { marker in
            marker.column.kind != .plain && (marker.type == .text || marker.type == .ascii)
                && fields[marker.index] != CSVField("")
        }
    }

    /// Returns a hint for a single-field row that would have the right field count with another delimiter.
    private func separatorHint(_ fields: [CSVField]) -> String {
        guard fields.count == 1, fieldCount > 1 else { return "" }
        let found: String? = CSVSample.delimiters.first { name in
            let delimiter: UInt8? = CopyOptions.unescaped(name).utf8.first
            return fields[0].text.utf8.count { $0 == delimiter } == fieldCount - 1
        }
        return found.map { "; with DELIMITER = '\($0)' it has \(fieldCount)" } ?? ""
    }

    /// Whether two rows of a partition set a cell to different values. In a batch without timestamps, the later one would
    /// not win.
    func conflict(_ left: CopyRow, _ right: CopyRow) -> Bool {
        let differing: [CopyColumn] = markers.indices.filter { (index: Int) in
            guard markers[index].column.kind == .clustering, case .bytes(let one) = left.values[index],
                case .bytes(let other) = right.values[index]
            else { return left.values[index] != right.values[index] }
            // The decimals 1.0 and 1.00 are one key.
            return ByteComparableEncoding(markers[index].type).order(one.span.bytes, other.span.bytes) != 0
        }.map { markers[$0].column }
        return differing.contains(where: \.isStatic) || !differing.contains { $0.kind == .clustering }
            || left.hasListElements && markers.contains { $0.column.isStatic && $0.column.isNonFrozenList }
    }

    func isSamePartition(_ left: CopyRow, _ right: CopyRow) -> Bool {
        partitionKeyIndexes.allSatisfy { index in
            index < left.values.count && index < right.values.count
                && left.values[index] == right.values[index]
        }
    }
}

/// Collects rows that are written with one request.
///
/// Servers warn about batches that span more than ten partitions or exceed 5 KiB.
struct CopyBatch {
    private static let rowLimit: Int = 50
    private static let byteLimit: Int = 4 * 1_024

    private let source: CopyRows
    private let partitionLimit: Int
    private(set) var rows: [CopyRow] = []
    private var byteCount = 0
    private var partitionCount = 0

    init(_ source: CopyRows, partitionLimit: Int) {
        self.source = source
        self.partitionLimit = partitionLimit
    }

    /// Adds a row. If it does not fit, returns the previous rows and starts a new batch.
    mutating func add(_ row: CopyRow) -> [CopyRow]? {
        let size: Int = row.byteCount
        let isSame: Bool = rows.last.map { source.isSamePartition($0, row) } ?? false
        // A multi-partition batch can fail after a partial write, and lists must not be written twice.
        let hasLists: Bool = row.hasListElements || rows.contains(where: \.hasListElements)
        let limit: Int = hasLists || source.isSerial ? 1 : partitionLimit
        let isFull: Bool =
            rows.count >= CopyBatch.rowLimit || byteCount + size > CopyBatch.byteLimit
            || partitionCount + (isSame ? 0 : 1) > max(limit, 1)
            || source.isSerial && rows.contains { source.conflict($0, row) }
        let full: [CopyRow]? = isFull && !rows.isEmpty ? take() : nil
        if !isSame || rows.isEmpty { partitionCount += 1 }
        rows.append(row)
        byteCount += size
        return full
    }

    mutating func take() -> [CopyRow] {
        defer {
            rows = []
            byteCount = 0
            partitionCount = 0
        }
        return rows
    }
}
