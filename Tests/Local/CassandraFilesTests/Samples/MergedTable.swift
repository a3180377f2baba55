import CassandraFiles
import DataModel
import Primitives

/// What becomes of mutations that are all applied: each partition with its rows, merged as a replica merges them.
struct MergedTable {
    private struct Partition {
        var key: [UInt8]
        var deletion: Deletion = .none
        var staticRow: [UInt8] = []
        var rows: [[UInt8]: [UInt8]] = [:]
        var ranges = RangeDeletions()
    }

    /// A row as a client reads it.
    struct Row: Equatable {
        var values: [String: [UInt8]] = [:]
        /// By column; for a multi-cell one of each element.
        var writeTimes: [String: [Int64?]] = [:]
        var expiries: [String: [Int64?]] = [:]
    }

    let table: TableDefinition
    private var partitions: [Token: Partition] = [:]

    init(_ table: TableDefinition) {
        self.table = table
    }

    mutating func apply(_ bytes: [UInt8]) throws {
        try MutationReader.validate(bytes.span.bytes)
        var mutation = try MutationReader(bytes.span.bytes)
        var partition: Partition = partitions[mutation.token] ?? Partition(key: [UInt8](copying: mutation.key))
        partition.deletion = partition.deletion.merged(with: mutation.partitionDeletion)
        if !mutation.staticRow.isEmpty {
            partition.staticRow = try MergedTable.merged(partition.staticRow, [UInt8](copying: mutation.staticRow))
        }
        while let row = try mutation.nextRow() {
            let key = [UInt8](copying: row.clustering)
            partition.rows[key] = try MergedTable.merged(partition.rows[key] ?? [], [UInt8](copying: row.body))
        }
        while let range = try mutation.nextRange() {
            partition.ranges.insert(
                RangeDeletion(
                    start: [UInt8](copying: range.start), end: [UInt8](copying: range.end), deletion: range.deletion))
        }
        partitions[mutation.token] = partition
    }

    /// Forgets what has been dead since before a second, as a merge of files does.
    mutating func purge(_ graceStart: Int64) throws {
        for (token, partition) in partitions {
            var left: Partition = partition
            if partition.deletion.localSeconds < graceStart { left.deletion = .none }
            left.ranges = RangeDeletions()
            for range in partition.ranges.ranges where range.deletion.localSeconds >= graceStart {
                left.ranges.insert(range)
            }
            for (key, row) in partition.rows {
                var writer = ByteWriter()
                let shadow: Deletion = partition.deletion.merged(with: partition.ranges.covering(key.span.bytes))
                var live = ByteWriter()
                let isAnything: Bool =
                    try RowMerge.apply(shadow, to: row.span.bytes, writer: &live)
                    && RowPurge.purge(
                        live.span, now: graceStart, graceStart: graceStart, purgeableBefore: .max, to: &writer)
                left.rows[key] = isAnything ? writer.array() : nil
            }
            partitions[token] = left
        }
    }

    private static func merged(_ left: [UInt8], _ right: [UInt8]) throws -> [UInt8] {
        if left.isEmpty { return right }
        var writer = ByteWriter()
        try RowMerge.merge(left.span.bytes, right.span.bytes, to: &writer)
        return writer.array()
    }

    /// The rows that are alive, in the order of their tokens and keys.
    func rows(now: Int64) throws -> [Row] {
        var rows: [Row] = []
        for (_, partition) in partitions.sorted(by: { $0.key < $1.key }) {
            var front = Row()
            let key: [[UInt8]] = try PartitionKey.components(
                of: partition.key.span.bytes, count: table.partitionKey.count)
            for (column, value) in zip(table.partitionKey, key) { front.values[column.name] = value }
            let hasStatics: Bool = try fill(
                &front, partition.staticRow, partition.deletion, table.statics, now: now)
            var isEmpty = true
            for (clustering, body) in partition.rows.sorted(by: { ByteOrder.precedes($0.key, $1.key) }) {
                var row: Row = front
                let shadow: Deletion = partition.deletion.merged(
                    with: partition.ranges.covering(clustering.span.bytes))
                guard try fill(&row, body, shadow, table.regulars, now: now, clustering: clustering) else { continue }
                rows.append(row)
                isEmpty = false
            }
            if isEmpty, hasStatics { rows.append(front) }
        }
        return rows
    }

    /// - Returns: whether anything of the row is alive.
    private func fill(
        _ row: inout Row, _ stored: [UInt8], _ shadow: Deletion, _ columns: [ColumnDefinition], now: Int64,
        clustering: [UInt8] = []
    ) throws -> Bool {
        var live = ByteWriter()
        guard !stored.isEmpty, try RowMerge.apply(shadow, to: stored.span.bytes, writer: &live) else { return false }
        let body: [UInt8] = live.array()
        var reader = try RowReader(body.span.bytes)
        var isAlive: Bool = reader.marker?.isLive(at: now) ?? false
        var cells: [UInt16: [Cell]] = [:]
        while let cell = try reader.next() {
            guard cell.isLive(at: now) else { continue }
            cells[cell.column, default: []].append(cell)
            if cell.column != HiddenColumn.writtenValues { isAlive = true }
        }
        guard isAlive else { return false }
        let kept: [Cell] = cells[HiddenColumn.writtenValues] ?? []
        func written(_ path: [UInt8]) -> [UInt8]? {
            kept.first { Array(body[$0.path]) == path }.map { Array(body[$0.value]) }
        }
        var key = ByteReader(clustering.span.bytes)
        for (position, column) in table.clustering.enumerated() where !clustering.isEmpty {
            var value = ByteWriter()
            let isValue: Bool = try ComparableDecoder.decode(
                &key, form: ByteComparableEncoding(column.type), descending: column.isDescending, into: &value)
            if isValue { row.values[column.name] = written(HiddenColumn.path(ofKey: position)) ?? value.array() }
        }
        for column in columns {
            guard let own = cells[column.id] else { continue }
            row.values[column.name] = try MergedTable.value(of: column, own, body, written)
            var times: [Int64?] = own.map(\.timestamp)
            if case .userDefined(let type, true) = column.type {
                times = type.fieldNames.indices.map { field in
                    own.first { Int(body[$0.pathOffset]) << 8 | Int(body[$0.pathOffset + 1]) == field }?.timestamp
                }
            }
            row.writeTimes[column.name] = times
            if own.contains(where: \.isExpiring) {
                row.expiries[column.name] = own.map { $0.isExpiring ? $0.seconds : nil }
            }
        }
        return true
    }

    private static func value(
        of column: ColumnDefinition, _ cells: [Cell], _ body: [UInt8], _ written: ([UInt8]) -> [UInt8]?
    ) throws -> [UInt8] {
        func element(_ cell: Cell, _ type: CQLType) throws -> [UInt8] {
            var path = ByteReader(body[cell.path].span.bytes)
            var value = ByteWriter()
            _ = try ComparableDecoder.decode(&path, form: ByteComparableEncoding(type), descending: false, into: &value)
            return value.array()
        }
        let first: [UInt8] = Array(body[cells[0].value])
        switch column.type {
        case .counter:
            var writer = ByteWriter()
            writer.write(try CounterContext.total(of: first.span.bytes))
            return writer.array()
        case .list(_, true): return CollectionValue.list(cells.map { Array(body[$0.value]) })
        case .set(let type, true):
            return CollectionValue.list(
                try cells.map { try $0.valueByteCount > 0 ? Array(body[$0.value]) : element($0, type) })
        case .map(let type, _, true):
            return CollectionValue.map(
                try cells.map { cell in
                    let path = HiddenColumn.path(of: Array(body[cell.path]), in: cell.column)
                    return (try written(path) ?? element(cell, type), Array(body[cell.value]))
                }, keyType: type)
        case .userDefined(let type, true):
            var fields: [[UInt8]?] = Array(repeating: nil, count: type.fieldNames.count)
            for cell in cells {
                fields[Int(body[cell.pathOffset]) << 8 | Int(body[cell.pathOffset + 1])] = Array(body[cell.value])
            }
            return CollectionValue.tuple(fields)
        default: return first
        }
    }
}

extension Cell {
    fileprivate var path: Range<Int> { pathOffset..<(pathOffset + pathByteCount) }
    fileprivate var value: Range<Int> { valueOffset..<(valueOffset + valueByteCount) }
}
