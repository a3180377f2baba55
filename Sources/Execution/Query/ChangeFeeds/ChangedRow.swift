import DataModel
import Primitives

/// The cells that an event writes to one row, mapped to the table's current columns.
struct ChangedRow {
    private typealias Member = (name: String, value: String)

    /// The timestamp and TTL of the row itself; empty unless it is inserted.
    private var marker: [Member] = []
    /// In a snapshot, the timestamp of an insert that has expired.
    private var expiredInsert: Int64?
    private let bytes: [UInt8]
    private let values: ChangeValues
    private var cells: [(cell: Cell, column: CompiledColumn)] = []
    /// Map keys with decimals as they were written, by the path of their hidden cell.
    private var writtenKeys: [[UInt8]: [UInt8]] = [:]
    /// The complete contexts of updated counters, by column. An update itself has only its leader's counter shard.
    private var counterContexts: [UInt16: [UInt8]] = [:]

    /// - Parameters:
    ///   - liveAt: for a snapshot, the time in seconds at which cells must be live.
    ///   - keepsDead: whether the other cells are kept as tombstones.
    init(_ bytes: [UInt8], isStatic: Bool, liveAt: Int64?, keepsDead: Bool = false, _ values: ChangeValues)
        throws(DecodingError)
    {
        (self.bytes, self.values) = (bytes, values)
        let table: CompiledTable = values.table
        let (slots, columns): ([Int], [CompiledColumn]) =
            isStatic ? (table.staticSlots, table.statics) : (table.regularSlots, table.regulars)
        var reader: RowReader = try RowReader(bytes.span.bytes)
        if let rowMarker = reader.marker, rowMarker.expiresSeconds > liveAt ?? .min {
            marker = ChangedRow.times(rowMarker.timestamp, rowMarker.ttl, rowMarker.expiresSeconds)
        } else if keepsDead {
            expiredInsert = reader.marker?.timestamp
        }
        while var cell = try reader.next() {
            if cell.column == HiddenColumn.writtenValues, !cell.isTombstone { writtenKeys[path(cell)] = value(cell) }
            guard Int(cell.column) < slots.count, case let slot = slots[Int(cell.column)], slot >= 0,
                cell.timestamp > columns[slot].droppedAt
            else { continue }
            if let liveAt, !cell.isLive(at: liveAt) {
                guard keepsDead else { continue }
                if values.isHidden(columns[slot]) { expiredInsert = cell.timestamp }
                // The tombstone of a masked column would be shown as a value.
                if values.isHidden(columns[slot]) || values.isMasked(columns[slot]) { continue }
                cell.flags.insert(.tombstone)
                cell.ttl = 0
            }
            if values.isHidden(columns[slot]), !cell.isTombstone {
                // A compact table that has only key columns marks its rows with an empty cell.
                marker = ChangedRow.times(cell.timestamp, cell.ttl, cell.seconds)
            } else {
                cells.append((cell, columns[slot]))
            }
        }
    }

    /// A counter update applies regardless of its timestamp, so its total must not look older than the previous total.
    mutating func useCounterTotals(of row: [UInt8]) throws(DecodingError) {
        if row.isEmpty { return }
        var reader: RowReader = try RowReader(row.span.bytes)
        while let total = try reader.next() {
            if total.isTombstone { continue }
            guard let index = cells.firstIndex(where: { $0.cell.column == total.column }) else { continue }
            cells[index].cell.timestamp = max(cells[index].cell.timestamp, total.timestamp)
            counterContexts[total.column] = [UInt8](row[total.valueOffset..<total.valueOffset + total.valueByteCount])
        }
    }

    var isEmpty: Bool { marker.isEmpty && expiredInsert == nil && cells.isEmpty }
    var isLive: Bool { isInsert || cells.contains { !$0.cell.isTombstone } }
    var isInsert: Bool { !marker.isEmpty }

    /// The columns whose entire value is replaced.
    var replacedColumns: [CompiledColumn] {
        cells.filter { !$0.column.isMultiCell || $0.cell.flags.contains(.columnDeletion) }.map(\.column)
    }

    /// - Parameters:
    ///   - row: supplies the values of single-cell columns, which for counters are totals.
    ///   - key: the primary key as it was written, if that differs from the column `key`.
    ///   - leading: the first members.
    func details(_ row: CurrentPosition, key: String?, leading: [(String, String)]) throws -> String {
        var writer: JSONObjectWriter = JSONObjectWriter()
        writer.add(leading)
        writer.add(marker)
        if let expiredInsert { writer.add("expired", "\(expiredInsert)") }
        if let key { writer.add("key", key) }
        writer.beginArray("cells")
        var lastMasked: CompiledColumn?
        // The cells of a write usually have the same times.
        var times: (of: (Int64, UInt32, Int64), members: [Member]) = ((0, 0, 0), [])
        for (cell, column) in cells where lastMasked !== column {
            writer.beginElement()
            writer.add("column", JSONValue.quoted(column.name))
            if column.isMultiCell, values.isMasked(column) {
                // A mask applies to the entire collection. Even its number of elements stays hidden.
                writer.add("masked", "true")
                writer.endElement()
                lastMasked = column
                continue
            }
            if cell.flags.contains(.path) {
                writer.add(try element(cell, of: column))
            } else if !cell.isTombstone || values.isMasked(column) {
                writer.add("value", try values.json(row.array(column), of: column))
            }
            if values.table.isCounter, !cell.isTombstone, !values.isMasked(column), try row.array(column) != nil {
                try ChangedRow.addShards(of: counterContexts[cell.column] ?? value(cell), to: &writer)
            }
            if cell.isTombstone, !values.isMasked(column) { writer.add("deleted", "true") }
            if case let cellTimes = (cell.timestamp, cell.ttl, cell.seconds),
                times.members.isEmpty || times.of != cellTimes
            {
                times = (cellTimes, ChangedRow.times(cell.timestamp, cell.ttl, cell.seconds))
            }
            writer.add(times.members)
            writer.endElement()
        }
        writer.endArray()
        return writer.finish()
    }

    /// Clocks are hexadecimal text, because they exceed the integers that many JSON parsers keep exact.
    private static func addShards(of context: [UInt8], to writer: inout JSONObjectWriter) throws(DecodingError) {
        var reader: ByteReader = ByteReader(context.span.bytes)
        writer.beginArray("shards")
        while !reader.isAtEnd {
            let id: [UInt8] = try reader.readArray(16)
            let clock: [UInt8] = try reader.readArray(8)
            let count: Int64 = try reader.readInt64()
            writer.beginElement()
            writer.add("id", JSONValue.quoted(id.span.bytes.hexadecimal))
            writer.add("clock", JSONValue.quoted(clock.span.bytes.hexadecimal))
            writer.add("count", "\(count)")
            writer.endElement()
        }
        writer.endArray()
    }

    private static func times(_ timestamp: Int64, _ ttl: UInt32, _ expires: Int64) -> [Member] {
        [("timestamp", "\(timestamp)")] + (ttl == 0 ? [] : [("ttl", "\(ttl)"), ("expires", "\(expires)")])
    }

    private func element(_ cell: Cell, of column: CompiledColumn) throws(DecodingError) -> [Member] {
        let (path, value): ([UInt8], [UInt8]) = (path(cell), value(cell))
        let (name, valueType): (String, CQLType?)
        switch column.type {
        case .set(let type, _):
            (name, valueType) = (ChangeValues.json(value.isEmpty ? try key(path, column) : value, as: type), nil)
        case .map(let keyType, let type, _):
            let written: [UInt8]? = writtenKeys[HiddenColumn.path(of: path, in: cell.column)]
            let decoded: [UInt8] = try key(path, column)
            (name, valueType) = (ChangeValues.json(written ?? decoded, as: keyType), type)
        case .list(let type, _): (name, valueType) = (JSONValue.quoted(path.span.bytes.hexadecimal), type)
        case .userDefined(let type, _):
            let index: Int = path.reduce(0) { $0 << 8 | Int($1) }
            guard type.fieldNames.indices.contains(index) else { throw .invalid(offset: 0, what: "an unknown field") }
            (name, valueType) = (JSONValue.quoted(type.fieldNames[index]), type.fieldTypes[index])
        default: throw .invalid(offset: cell.pathOffset, what: "an element of a column that has none")
        }
        guard let valueType, !cell.isTombstone else { return [("element", name)] }
        return [("element", name), ("value", ChangeValues.json(value, as: valueType))]
    }

    private func key(_ path: [UInt8], _ column: CompiledColumn) throws(DecodingError) -> [UInt8] {
        var reader: ByteReader = ByteReader(path.span.bytes)
        var value: ByteWriter = ByteWriter()
        _ = try ComparableDecoder.decode(&reader, form: column.elementForm, descending: false, into: &value)
        return value.array()
    }

    private func path(_ cell: Cell) -> [UInt8] {
        [UInt8](bytes[cell.pathOffset..<cell.pathOffset + cell.pathByteCount])
    }

    private func value(_ cell: Cell) -> [UInt8] {
        cell.isTombstone ? [] : [UInt8](bytes[cell.valueOffset..<cell.valueOffset + cell.valueByteCount])
    }
}
