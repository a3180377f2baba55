package import DataModel
package import Primitives

/// Formats partition pieces as JSON, one per line, with the field names of Cassandra's `sstabledump -l -t`.
package struct PartitionDumpFormatter {
    private let table: TableDefinition
    private let columns: [UInt16: ColumnDefinition]
    private let nowSeconds: Int64

    /// - Parameter nowSeconds: data that has expired by then is marked as expired.
    package init(_ table: TableDefinition, nowSeconds: Int64) {
        self.table = table
        self.columns = Dictionary((table.statics + table.regulars).map { ($0.id, $0) }) { first, _ in first }
        self.nowSeconds = nowSeconds
    }

    package func line(_ piece: [UInt8]) throws(DecodingError) -> String {
        var mutation = try MutationReader(piece.span.bytes)
        let key: [[UInt8]] = try PartitionKey.components(of: mutation.key, count: table.partitionKey.count)
        let values: [String] = zip(table.partitionKey, key).map { $0.type.json(of: $1.span.bytes) }
        var rows: [String] = []
        if !mutation.staticRow.isEmpty { rows.append(try row(mutation.staticRow, "static_block", clustering: nil)) }
        while let next = try mutation.nextRow() {
            rows.append(try row(next.body, "row", clustering: [UInt8](copying: next.clustering)))
        }
        while let range = try mutation.nextRange() {
            for (name, bytes) in [("start", [UInt8](copying: range.start)), ("end", [UInt8](copying: range.end))] {
                let bound: String =
                    try self.bound(bytes, isStart: name == "start") + PartitionDumpFormatter.deletion(range.deletion)
                rows.append("{\"type\":\"range_tombstone_bound\",\"\(name)\":{\(bound)}}")
            }
        }
        let partition: String =
            values.joined(separator: ",") + "]" + PartitionDumpFormatter.deletion(mutation.partitionDeletion)
        return "{\"partition\":{\"key\":[\(partition)},\"rows\":[\(rows.joined(separator: ","))]}"
    }

    private static func deletion(_ deletion: Deletion) -> String {
        guard !deletion.isNone else { return "" }
        return ",\"deletion_info\":{\"marked_deleted\":\"\(deletion.timestamp)\",\"local_delete_time\":"
            + "\"\(deletion.localSeconds)\"}"
    }

    /// - Parameter written: the original values of key columns whose encoding is lossy.
    private func clustering(
        _ reader: inout ByteReader, _ written: [[UInt8]: [UInt8]] = [:]
    ) throws(DecodingError) -> [String] {
        var texts: [String] = []
        for (position, column) in table.clustering.enumerated() {
            // A bound may end with 00 or FF. No column value starts with either.
            let first: UInt8 = reader.rest.withUnsafeBytes { $0.first ?? 0 }
            if first == 0 || first == 0xFF { break }
            var value = ByteWriter()
            let isValue: Bool = try ComparableDecoder.decode(
                &reader, form: ByteComparableEncoding(column.type), descending: column.isDescending, into: &value)
            let whole: [UInt8] = written[HiddenColumn.path(ofKey: position)] ?? value.array()
            texts.append(column.type.json(of: isValue ? whole.span.bytes : nil))
        }
        return texts
    }

    private func bound(_ bound: [UInt8], isStart: Bool) throws(DecodingError) -> String {
        var reader = ByteReader(bound.span.bytes)
        let values: [String] = try clustering(&reader)
        // A bound after the prefix is exclusive as a start and inclusive as an end.
        let isAfterPrefix: Bool = !reader.isAtEnd
        let type: String = isStart == isAfterPrefix && !values.isEmpty ? "exclusive" : "inclusive"
        return "\"type\":\"\(type)\",\"clustering\":[\(values.joined(separator: ","))]"
    }

    /// How the liveness cells of a materialized view are shown. Their paths are bytes, like those of a list.
    private static let viewLiveness: ColumnDefinition = ColumnDefinition(
        name: "[liveness]", kind: .regular, type: .list(.blob, isMultiCell: true))

    private func row(_ bytes: RawSpan, _ type: String, clustering: [UInt8]?) throws(DecodingError) -> String {
        let body = [UInt8](copying: bytes)
        var written: [[UInt8]: [UInt8]] = [:]
        var cells: [Cell] = []
        var reader = try RowReader(body.span.bytes)
        while let cell = try reader.next() {
            if cell.column == HiddenColumn.writtenValues {
                written[body.slice(cell.pathOffset, cell.pathByteCount)] = body.slice(
                    cell.valueOffset, cell.valueByteCount)
            } else {
                cells.append(cell)
            }
        }
        var text = "{\"type\":\"\(type)\""
        if let clustering, !table.clustering.isEmpty {
            var keys = ByteReader(clustering.span.bytes)
            text += ",\"clustering\":[\(try self.clustering(&keys, written).joined(separator: ","))]"
        }
        if let marker = reader.marker {
            let expiryText: String = marker.isExpiring ? expiry(marker.ttl, marker.expiresSeconds) : ""
            text += ",\"liveness_info\":{\"tstamp\":\"\(marker.timestamp)\"\(expiryText)}"
        }
        text += PartitionDumpFormatter.deletion(reader.deletion) + ",\"cells\":["
        var texts: [String] = []
        for cell in cells { texts.append(try self.cell(cell, body, reader.marker, written)) }
        return text + texts.joined(separator: ",") + "]}"
    }

    private func expiry(_ ttl: UInt32, _ seconds: Int64) -> String {
        ",\"ttl\":\(ttl),\"expires_at\":\"\(seconds)\",\"expired\":\(seconds <= nowSeconds)"
    }

    private func cell(
        _ cell: Cell, _ body: [UInt8], _ marker: RowMarker?, _ written: [[UInt8]: [UInt8]]
    ) throws(DecodingError) -> String {
        guard
            let column = cell.column == HiddenColumn.viewLiveness
                ? PartitionDumpFormatter.viewLiveness : columns[cell.column]
        else {
            return "{\"name\":null,\"column_id\":\(cell.column),\"tstamp\":\"\(cell.timestamp)\"}"
        }
        var text = "{\"name\":\(JSONValue.quoted(column.name))"
        let isElement: Bool = cell.flags.contains(.path)
        if cell.flags.contains(.columnDeletion) {
            let deletion = Deletion(timestamp: cell.timestamp, localSeconds: cell.seconds)
            return text + PartitionDumpFormatter.deletion(deletion) + "}"
        }
        var type: CQLType = column.type
        if isElement {
            let path: [UInt8] = body.slice(cell.pathOffset, cell.pathByteCount)
            let writtenKey: [UInt8]? = written[HiddenColumn.path(of: path, in: cell.column)]
            let element: (path: String, type: CQLType) = try self.element(path, writtenKey, column.type)
            text += ",\"path\":[\(element.path)]"
            type = element.type
        }
        if cell.isTombstone {
            text += ",\"deletion_info\":{\"local_delete_time\":\"\(cell.seconds)\"}"
        } else if column.type.kind == .set && isElement || cell.column == HiddenColumn.viewLiveness {
            text += ",\"value\":\"\""
        } else {
            text +=
                ",\"value\":"
                + (try PartitionDumpFormatter.value(body.slice(cell.valueOffset, cell.valueByteCount), type))
        }
        if cell.timestamp != marker?.timestamp { text += ",\"tstamp\":\"\(cell.timestamp)\"" }
        if cell.isExpiring { text += expiry(cell.ttl, cell.seconds) }
        return text + "}"
    }

    private static func value(_ bytes: [UInt8], _ type: CQLType) throws(DecodingError) -> String {
        if type == .counter { return String(try CounterContext.total(of: bytes.span.bytes)) }
        return type.json(of: bytes.span.bytes)
    }

    /// Returns the path of a multi-cell column's element, and the type of its value.
    private func element(
        _ path: [UInt8], _ written: [UInt8]?, _ type: CQLType
    ) throws(DecodingError) -> (path: String, type: CQLType) {
        func decoded(_ part: CQLType) throws(DecodingError) -> String {
            if let written { return part.json(of: written.span.bytes) }
            var reader = ByteReader(path.span.bytes)
            var value = ByteWriter()
            _ = try ComparableDecoder.decode(
                &reader, form: ByteComparableEncoding(part), descending: false, into: &value)
            return part.json(of: value.array().span.bytes)
        }
        switch type {
        case .set(let element, _): return (try decoded(element), element)
        case .map(let key, let value, _): return (try decoded(key), value)
        case .list(let element, _): return ("\"\(path.span.bytes.hexadecimal)\"", element)
        case .userDefined(let fields, _):
            let fieldIndex: Int = path.reduce(0) { $0 << 8 & 0xFFFF | Int($1) }
            guard fields.fieldNames.indices.contains(fieldIndex) else {
                throw .invalid(offset: 0, what: "a field that the type does not have")
            }
            return (JSONValue.quoted(fields.fieldNames[fieldIndex]), fields.fieldTypes[fieldIndex])
        default: throw .invalid(offset: 0, what: "an element of a column that has none")
        }
    }
}

extension [UInt8] {
    fileprivate func slice(_ offset: Int, _ count: Int) -> [UInt8] { Array(self[offset..<(offset + count)]) }
}
