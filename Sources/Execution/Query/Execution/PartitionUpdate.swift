package import CQL
import Coordination
package import DataModel
package import Primitives

/// A cell that a statement writes, before it is sorted into its row.
package struct PendingCell: Sendable {
    package var column: UInt16
    package var timestamp: Int64
    package var timeToLive: UInt32 = 0
    /// When the cell expires or was deleted, in seconds.
    package var seconds: Int64 = .max
    package var path: [UInt8]? = nil
    /// Nil for a tombstone.
    package var value: [UInt8]?
    package var isColumnDeletion: Bool = false
    /// If true, `value` is an 8-byte counter delta.
    package var isCounter: Bool = false
}

/// Collects the changes of one request to one partition, and encodes them as a mutation.
package struct PartitionUpdate: Sendable {
    package let table: CompiledTable
    package let key: [UInt8]
    package let token: Token
    package private(set) var deletion: Deletion = .none
    private var statics: [[UInt8]] = []
    /// The static cells of a counter table, whose deltas are summed before encoding.
    private var staticCounters: (cells: [PendingCell], timestamp: Int64) = ([], 0)
    private var rows: [(clustering: [UInt8], body: [UInt8])] = []
    private var ranges: [(slice: (start: [UInt8], end: [UInt8]), deletion: Deletion)] = []

    package init(table: CompiledTable, key: [UInt8]) {
        self.table = table
        self.key = key
        self.token = Token(ofKey: key.span.bytes)
    }

    package var isEmpty: Bool {
        deletion.isNone && statics.isEmpty && staticCounters.cells.isEmpty && rows.isEmpty && ranges.isEmpty
    }

    package mutating func delete(_ deletion: Deletion) {
        self.deletion = self.deletion.merged(with: deletion)
    }

    package mutating func deleteRange(start: [UInt8], end: [UInt8], _ deletion: Deletion) {
        ranges.append(((start, end), deletion))
    }

    package mutating func changeStatic(_ cells: [PendingCell], timestamp: Int64) {
        guard !cells.isEmpty else { return }
        guard !table.isCounter else {
            staticCounters.cells += cells
            staticCounters.timestamp = timestamp
            return
        }
        statics.append(PartitionUpdate.body(marker: nil, deletion: .none, cells, timestamp: timestamp))
    }

    package mutating func changeRow(
        clustering: [UInt8], marker: RowMarker?, deletion: Deletion = .none, _ cells: [PendingCell], timestamp: Int64
    ) {
        guard marker != nil || !deletion.isNone || !cells.isEmpty else { return }
        rows.append((clustering, PartitionUpdate.body(marker: marker, deletion: deletion, cells, timestamp: timestamp)))
    }

    /// Encodes a row. Cells with the same column and path are reconciled, and counter deltas are summed.
    static func body(
        marker: RowMarker?, deletion: Deletion, _ cells: [PendingCell], timestamp: Int64
    ) -> [UInt8] {
        var writer = ByteWriter()
        var row = RowWriter(marker: marker, baseTimestamp: timestamp, deletion: deletion, to: &writer)
        write(cells, &row, to: &writer)
        row.finish(&writer)
        return writer.array()
    }

    static func write(_ cells: [PendingCell], _ row: inout RowWriter, to writer: inout ByteWriter) {
        for cell in ordered(cells) {
            if cell.isColumnDeletion {
                row.columnDeletion(
                    column: cell.column, Deletion(timestamp: cell.timestamp, localSeconds: cell.seconds), to: &writer)
            } else if let value = cell.value {
                row.live(
                    column: cell.column, timestamp: cell.timestamp, ttl: cell.timeToLive, expiresSeconds: cell.seconds,
                    path: cell.path?.span.bytes, value: value.span.bytes, isCounter: cell.isCounter, to: &writer)
            } else {
                row.tombstone(
                    column: cell.column, timestamp: cell.timestamp, deletedSeconds: cell.seconds,
                    path: cell.path?.span.bytes, to: &writer)
            }
        }
    }

    private static func ordered(_ cells: [PendingCell]) -> [PendingCell] {
        if cells.indices.dropFirst().allSatisfy({ order(cells[$0 - 1], cells[$0]) < 0 }) { return cells }
        let sorted = cells.sorted { order($0, $1) < 0 }
        var unique: [PendingCell] = []
        for cell in sorted {
            if let last = unique.last, order(last, cell) == 0 {
                if let sum = sum(last, cell) {
                    unique[unique.count - 1].value = sum
                } else if wins(cell, over: last) {
                    unique[unique.count - 1] = cell
                }
            } else {
                unique.append(cell)
            }
        }
        return unique
    }

    private static func order(_ a: PendingCell, _ b: PendingCell) -> Int {
        if a.column != b.column { return a.column < b.column ? -1 : 1 }
        if a.isColumnDeletion != b.isColumnDeletion { return a.isColumnDeletion ? -1 : 1 }
        return ByteOrder.compare(a.path ?? [], b.path ?? [])
    }

    /// Returns the sum of two counter deltas, or nil if either cell is not a delta.
    private static func sum(_ a: PendingCell, _ b: PendingCell) -> [UInt8]? {
        guard a.isCounter, b.isCounter, let left = a.value, let right = b.value else { return nil }
        func delta(_ bytes: [UInt8]) -> Int64 { bytes.reduce(0) { $0 << 8 | Int64($1) } }
        return SelectorEvaluation.bigint(delta(left) &+ delta(right))
    }

    private static func wins(_ a: PendingCell, over b: PendingCell) -> Bool {
        if a.timestamp != b.timestamp { return a.timestamp > b.timestamp }
        guard let left = a.value, let right = b.value else { return a.value == nil }
        return ByteOrder.compare(left, right) >= 0
    }

    /// Adds a later statement's changes to the same partition.
    package mutating func add(_ later: PartitionUpdate) {
        if isEmpty {
            self = later
            return
        }
        deletion = deletion.merged(with: later.deletion)
        statics += later.statics
        if !later.staticCounters.cells.isEmpty {
            staticCounters.cells += later.staticCounters.cells
            staticCounters.timestamp = later.staticCounters.timestamp
        }
        rows += later.rows
        ranges += later.ranges
    }

    /// The static rows and regular rows that have been encoded so far.
    package var changes: (statics: [[UInt8]], rows: [(clustering: [UInt8], body: [UInt8])]) { (statics, rows) }

    package func write(to writer: inout ByteWriter) throws(CQLError) {
        var mutation = MutationWriter(table: table.definition.id, token: token, key: key.span.bytes, to: &writer)
        if !deletion.isNone { mutation.partitionDeletion(deletion, to: &writer) }
        if let row = try staticRow() {
            let start = mutation.beginStaticRow(&writer)
            writer.write(row)
            mutation.endBody(start, &writer)
        }
        mutation.beginRows(&writer)
        for row in rows {
            let start = mutation.beginRow(clustering: row.clustering.span.bytes, to: &writer)
            writer.write(row.body)
            mutation.endBody(start, &writer)
        }
        mutation.beginRanges(&writer)
        for range in ranges {
            mutation.range(
                start: range.slice.start.span.bytes, end: range.slice.end.span.bytes, range.deletion, to: &writer)
        }
        mutation.finish(&writer)
    }

    private func staticRow() throws(CQLError) -> [UInt8]? {
        if !staticCounters.cells.isEmpty {
            return PartitionUpdate.body(
                marker: nil, deletion: .none, staticCounters.cells, timestamp: staticCounters.timestamp)
        }
        return statics.isEmpty ? nil : try PartitionUpdate.merged(statics[...])
    }

    /// Merges by halves, because merging sequentially would copy the growing row each time.
    private static func merged(_ bodies: ArraySlice<[UInt8]>) throws(CQLError) -> [UInt8] {
        if bodies.count == 1 { return bodies[bodies.startIndex] }
        let earlier: [UInt8] = try merged(bodies.prefix(bodies.count / 2))
        let later: [UInt8] = try merged(bodies.dropFirst(bodies.count / 2))
        do throws(DecodingError) {
            return try StoredPartition.merged(earlier, later)
        } catch { throw .serverError(message: "A row that was just written cannot be read") }
    }
}
