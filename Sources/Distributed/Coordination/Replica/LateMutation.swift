import DataModel
import Primitives
import Storage

/// Removes the values that a replica's own data shadows from an old hint or replayed batch, as a compaction would.
///
/// Self-healing keeps whatever arrived after the last repair (`HealingProof`), while the other replicas may purge the
/// tombstones from before it. A shadowed value that was stored now would come back if this replica lost its tombstone.
struct LateMutation {
    private struct CellName: Hashable {
        let column: UInt16
        let path: [UInt8]

        init(_ cell: Cell, in row: [UInt8]) {
            self.column = cell.column
            self.path =
                cell.pathByteCount == 0 ? [] : Array(row[cell.pathOffset..<cell.pathOffset + cell.pathByteCount])
        }
    }

    let token: Token
    /// The smallest timestamp of its values and row markers; `.max` if it has none.
    private(set) var minTimestamp: Int64 = .max
    private let bytes: [UInt8]
    private var localDeletion: Deletion = .none
    private var localRanges: RangeDeletions = RangeDeletions()
    private var localStaticRow: [UInt8] = []
    /// This node's encoded rows, by clustering key.
    private var localRows: [[UInt8]: [UInt8]] = [:]

    init(_ bytes: [UInt8]) throws {
        var reader: MutationReader = try MutationReader(bytes.span.bytes)
        self.bytes = bytes
        self.token = reader.token
        if !reader.staticRow.isEmpty { try noteTimestamps(of: reader.staticRow) }
        while let row = try reader.nextRow() { try noteTimestamps(of: row.body) }
    }

    private mutating func noteTimestamps(of row: RawSpan) throws {
        var reader: RowReader = try RowReader(row)
        if let marker = reader.marker { minTimestamp = min(minTimestamp, marker.timestamp) }
        while let cell = try reader.next() {
            if !cell.isTombstone { minTimestamp = min(minTimestamp, cell.timestamp) }
        }
    }

    /// Reads the replica's versions of the rows, and returns the commit log position that makes them durable.
    mutating func readShadows(in table: TableStore) async throws -> LogPosition {
        let cursor: ReadCursor = table.cursor(try command(), shadowing: minTimestamp)
        while true {
            switch try cursor.step() {
            case .end: return cursor.lastPosition
            case .blocked: try await cursor.load()
            case .partition:
                localDeletion = cursor.partitionDeletion
                localRanges = RangeDeletions(sorted: cursor.rangeDeletions)
                localStaticRow = [UInt8](cursor.staticRow)
            case .row: localRows[[UInt8](cursor.clustering)] = [UInt8](cursor.row)
            }
        }
    }

    private func command() throws -> ReadCommand {
        let bytes: [UInt8] = bytes
        let reader: MutationReader = try MutationReader(bytes.span.bytes)
        return ReadCommand(
            partitions: .one(token: token, key: [UInt8](copying: reader.key)), slices: try DecisionOutline(bytes).rows)
    }

    /// Returns the mutation with all its tombstones and without its shadowed values; nil if nothing is left.
    func unshadowedPart() throws -> [UInt8]? {
        let bytes: [UInt8] = bytes
        var reader: MutationReader = try MutationReader(bytes.span.bytes)
        var output: ByteWriter = ByteWriter(capacity: bytes.count)
        var mutation: MutationWriter = MutationWriter(table: reader.table, token: token, key: reader.key, to: &output)
        var isEmpty: Bool = reader.partitionDeletion.isNone
        if !isEmpty { mutation.partitionDeletion(reader.partitionDeletion, to: &output) }
        if let body = try unshadowed([UInt8](copying: reader.staticRow), by: localStaticRow, localDeletion) {
            let start: Int = mutation.beginStaticRow(&output)
            output.write(body)
            mutation.endBody(start, &output)
            isEmpty = false
        }
        mutation.beginRows(&output)
        while let row = try reader.nextRow() {
            let deletion: Deletion = localDeletion.merged(with: localRanges.covering(row.clustering))
            let local: [UInt8] = localRows[[UInt8](copying: row.clustering)] ?? []
            guard let body = try unshadowed([UInt8](copying: row.body), by: local, deletion) else { continue }
            let start: Int = mutation.beginRow(clustering: row.clustering, to: &output)
            output.write(body)
            mutation.endBody(start, &output)
            isEmpty = false
        }
        mutation.beginRanges(&output)
        while let range = try reader.nextRange() {
            mutation.range(start: range.start, end: range.end, range.deletion, to: &output)
            isEmpty = false
        }
        mutation.finish(&output)
        return isEmpty ? nil : output.array()
    }

    /// Returns the unshadowed part of one row. `deletion` is the partition or range deletion that covers it.
    private func unshadowed(_ row: [UInt8], by local: [UInt8], _ deletion: Deletion) throws -> [UInt8]? {
        if row.isEmpty { return nil }
        var source: RowReader = try RowReader(row.span.bytes)
        var (deletion, marker): (Deletion, RowMarker?) = (deletion, source.marker)
        var cells: [CellName: Cell] = [:]
        var columnDeletions: [UInt16: Int64] = [:]
        if !local.isEmpty {
            var reader: RowReader = try RowReader(local.span.bytes)
            deletion = deletion.merged(with: reader.deletion)
            if let own = marker, let other = reader.marker, other != own, other.supersedes(own) { marker = nil }
            while let cell = try reader.next() {
                if cell.flags.contains(.columnDeletion) {
                    columnDeletions[cell.column] = cell.timestamp
                } else if cell.isTombstone || !cell.flags.contains(.counter) {
                    // Live counters merge, so they shadow nothing.
                    cells[CellName(cell, in: local)] = cell
                }
            }
        }
        if let own = marker, deletion.covers(own.timestamp) { marker = nil }
        var kept: ByteWriter = ByteWriter(capacity: row.count)
        var writer: RowWriter = RowWriter(
            marker: marker, baseTimestamp: source.baseTimestamp, deletion: source.deletion, to: &kept)
        while let cell = try source.next() {
            if !cell.isTombstone {
                if deletion.covers(cell.timestamp) { continue }
                if let timestamp = columnDeletions[cell.column], cell.timestamp <= timestamp { continue }
                if let other = cells[CellName(cell, in: row)],
                    !CellReconciliation.leftSurvives(cell, row.span.bytes, other, local.span.bytes)
                {
                    continue
                }
            }
            writer.copy(cell, from: row.span.bytes, to: &kept)
        }
        writer.finish(&kept)
        // Digests need the canonical encoding.
        var canonical: ByteWriter = ByteWriter(capacity: kept.count)
        return try RowMerge.apply(.none, to: kept.span, writer: &canonical) ? canonical.array() : nil
    }
}
