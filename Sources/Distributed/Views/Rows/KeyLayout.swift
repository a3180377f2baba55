import DataModel
import Primitives

/// The encoded primary key of a row.
struct RowKey: Hashable, Sendable {
    let partition: [UInt8]
    let clustering: [UInt8]

    var token: Token { Token(ofKey: partition.span.bytes) }
    /// Includes the overhead of keeping the key.
    var byteCount: Int { partition.count + clustering.count + 64 }
}

/// Converts between a table's encoded primary keys and the values of their columns, partition key first.
struct KeyLayout: Sendable {
    let columns: [ColumnDefinition]
    let encodings: [ByteComparableEncoding]
    private let partitionCount: Int

    init(_ table: TableDefinition) {
        columns = table.partitionKey + table.clustering
        encodings = columns.map { ByteComparableEncoding($0.type) }
        partitionCount = table.partitionKey.count
    }

    /// Decodes the key columns; nil if one is null. `row` supplies the values that are stored as originally written.
    func values(of key: RowKey, _ row: DecodedRow) throws(DecodingError) -> [[UInt8]]? {
        let (partition, clustering): ([UInt8], [UInt8]) = (key.partition, key.clustering)
        var values: [[UInt8]] = try PartitionKey.components(of: partition.span.bytes, count: partitionCount)
        var reader: ByteReader = ByteReader(clustering.span.bytes)
        for index in partitionCount..<columns.count {
            if reader.isAtEnd { return nil }
            var value: ByteWriter = ByteWriter()
            let isValue: Bool = try ComparableDecoder.decode(
                &reader, form: encodings[index], descending: columns[index].isDescending, into: &value)
            guard isValue else { return nil }
            values.append(writtenValue(at: index, in: row) ?? value.array())
        }
        return values
    }

    /// Encodes a key. Returns nil if the values are too long or invalid for their columns' types.
    func key(of values: [[UInt8]]) -> RowKey? {
        guard values.allSatisfy({ $0.count <= PartitionKey.maximumByteCount }) else { return nil }
        var writer: ByteWriter = ByteWriter()
        var partition: [UInt8] = values[0]
        if partitionCount > 1 {
            for value in values[..<partitionCount] { PartitionKey.appendComponent(value.span.bytes, to: &writer) }
            guard writer.count <= PartitionKey.maximumByteCount else { return nil }
            partition = writer.array()
            writer.removeAll()
        }
        for index in partitionCount..<columns.count {
            guard append(values[index], at: index, descending: columns[index].isDescending, to: &writer) else {
                return nil
            }
        }
        return RowKey(partition: partition, clustering: writer.array())
    }

    /// Returns bytes that sort like the tuple of the values at `positions`; nil if a value is invalid.
    func sortKey(of values: [[UInt8]], at positions: [Int]) -> [UInt8]? {
        var writer: ByteWriter = ByteWriter()
        for (value, index) in zip(values, positions) {
            guard append(value, at: index, descending: false, to: &writer) else { return nil }
        }
        return writer.array()
    }

    /// The cells that keep the scale of decimals in the clustering key.
    ///
    /// - Parameter exact: the positions whose bytes are kept too, if the clustering key would change them.
    func writtenCells(
        of values: [[UInt8]], exact: [Int], if isAllowed: () -> Bool, timestamp: (_ position: Int) -> Int64
    ) -> [DecodedCell] {
        var cells: [DecodedCell] = []
        for index in partitionCount..<columns.count
        where encodings[index].hasDecimals
            || exact.contains(index) && !survivesEncoding(values[index], at: index) && isAllowed()
        {
            cells.append(
                DecodedCell(
                    column: HiddenColumn.writtenValues, path: writtenName(index).path, timestamp: timestamp(index),
                    value: values[index][...]))
        }
        return cells
    }

    /// Returns a clustering value as originally written, if the row stores it.
    func writtenValue(at index: Int, in row: DecodedRow) -> [UInt8]? {
        writtenCell(at: index, in: row).map { Array($0.value) }
    }

    func writtenCell(at index: Int, in row: DecodedRow) -> DecodedCell? {
        guard index >= partitionCount, row.cells.last?.column == HiddenColumn.writtenValues else { return nil }
        let name: DecodedCell.Name = writtenName(index)
        return row.cells.last { $0.name == name && $0.kind == .value }
    }

    /// Whether a value round-trips through the key encoding. A tuple that omits fields or a padded varint does not.
    private func survivesEncoding(_ value: [UInt8], at index: Int) -> Bool {
        switch encodings[index].kind {
        case .ascii, .bigint, .blob, .int, .text, .timestamp, .timeuuid, .uuid: return true
        default: break
        }
        let encoded: [UInt8] = sortKey(of: [value], at: [index]) ?? []
        var reader: ByteReader = ByteReader(encoded.span.bytes)
        var decoded: ByteWriter = ByteWriter()
        do {
            _ = try ComparableDecoder.decode(&reader, form: encodings[index], descending: false, into: &decoded)
        } catch {
            // The row then keeps the value's own bytes, so nothing is lost.
            return false
        }
        return decoded.array() == value
    }

    private func writtenName(_ index: Int) -> DecodedCell.Name {
        DecodedCell.Name(
            column: HiddenColumn.writtenValues, path: HiddenColumn.path(ofKey: index - partitionCount)[...])
    }

    private func append(_ value: [UInt8], at index: Int, descending: Bool, to writer: inout ByteWriter) -> Bool {
        do {
            try ComparableEncoder.append(value.span.bytes, form: encodings[index], descending: descending, to: &writer)
            return true
        } catch { return false }
    }
}
