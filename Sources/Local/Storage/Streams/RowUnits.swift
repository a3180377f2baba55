import DataModel
import Environment
import Primitives

/// Splits heads and rows into the units that comparing streams hash and fetch (docs/formats/streaming.md).
///
/// A unit is smaller than a row, so that a small update or a purged tombstone does not cost the row's large values.
struct RowUnits: ~Copyable {
    private enum Group: Equatable {
        /// The row's deletion, and all that is deleted or has expired.
        case dead
        /// The small live cells of some adjacent columns. The first group also has the live marker.
        case small(UInt16)
        case large(UInt16)
        /// The live elements of collections, by a hash of their paths.
        case elements(UInt16)
        /// These cells describe the others, so they are never stored apart from them.
        case hidden
    }

    private static let largeByteCount: Int = 128
    private static let columnsPerGroup: UInt16 = 4
    private static let elementGroupCount: UInt64 = 128
    /// Bounds the units of a row: later columns share the groups of this one.
    private static let lastColumn: UInt16 = 4_095

    private let nowSeconds: Int64
    private var bytes: ByteWriter = ByteWriter(capacity: 1_024)
    private var partition: UnitHash = UnitHash(low: 0, high: 0)
    private var row: UnitHash = UnitHash(low: 0, high: 0)
    private var groups: [Group] = []
    /// The units of the row that was split last.
    private(set) var hashes: [UnitHash] = []

    /// - Parameter nowSeconds: cells that have expired by then count as the tombstones that compaction makes of them.
    init(at nowSeconds: Int64) {
        self.nowSeconds = nowSeconds
    }

    // MARK: Positions

    /// Moves to the static row of the cursor's partition.
    mutating func enterPartition(of cursor: ReadCursor) {
        bytes.removeAll(keepingAtMost: 64 << 10)
        bytes.write(cursor.token.value)
        bytes.write(cursor.key)
        partition = hash()
        row = partition
    }

    mutating func enterRow(of cursor: ReadCursor) {
        begin(0, in: partition)
        bytes.write(cursor.clustering)
        row = hash()
    }

    /// Identifies a cell of the current row, or with nil its marker, whatever its timestamp and value.
    mutating func identity(of cell: Cell?, in body: RawSpan) -> UInt64 {
        begin(cell, in: body)
        return hash().low
    }

    // MARK: Hashes

    /// Returns the unit of the partition's deletion and range tombstones, if it has any.
    mutating func deletions(of cursor: ReadCursor) -> UnitHash? {
        let deletion: Deletion = cursor.partitionDeletion
        if deletion.isNone, cursor.rangeDeletions.isEmpty { return nil }
        begin(1, in: partition)
        if !deletion.isNone { deletion.write(to: &bytes) }
        for range in cursor.rangeDeletions where !deletion.covers(range.deletion.timestamp) {
            for bound in [range.start, range.end] {
                bytes.writeLength(bound.count)
                bytes.write(bound)
            }
            range.deletion.write(to: &bytes)
        }
        return hash()
    }

    /// Computes `hashes` for the current row.
    mutating func split(_ body: RawSpan) throws(DecodingError) {
        groups.removeAll(keepingCapacity: true)
        hashes.removeAll(keepingCapacity: true)
        if body.isEmpty { return }
        var reader: RowReader = try RowReader(body)
        if !reader.deletion.isNone {
            begin(2, in: row)
            reader.deletion.write(to: &bytes)
            add(to: .dead)
        }
        if let marker = reader.marker {
            begin(nil, in: body)
            bytes.write(marker.timestamp)
            bytes.write(marker.ttl)
            bytes.write(marker.expiresSeconds)
            add(to: group(of: marker))
        }
        while let cell = try reader.next() {
            begin(cell, in: body)
            bytes.write(cell.timestamp)
            bytes.write(cell.seconds)
            if cell.isLive(at: nowSeconds) {
                bytes.write(cell.ttl)
                bytes.write(body.extracting(cell.valueOffset..<(cell.valueOffset + cell.valueByteCount)))
            }
            add(to: group(of: cell, in: body))
        }
    }

    /// Appends the live marker and cells up to a timestamp of the row that was split last.
    mutating func findOldCells(
        in body: RawSpan, upTo timestamp: Int64, at token: Token, _ found: inout [UnitPage.OldCell]
    ) throws(DecodingError) {
        if body.isEmpty { return }
        var reader: RowReader = try RowReader(body)
        if let marker = reader.marker, marker.isLive(at: nowSeconds), marker.timestamp <= timestamp {
            found.append((unit(group(of: marker)), identity(of: nil, in: body), token))
        }
        while let cell = try reader.next() {
            guard cell.isLive(at: nowSeconds), cell.timestamp <= timestamp else { continue }
            found.append((unit(group(of: cell, in: body)), identity(of: cell, in: body), token))
        }
    }

    /// Appends a row with the wanted units of the current one, or nothing if it has none of them.
    mutating func select(_ wanted: Set<UInt64>, of body: RawSpan, to output: inout ByteWriter) throws(DecodingError) {
        try split(body)
        let count: Int = hashes.count { wanted.contains($0.low) }
        if count == 0 { return }
        if count == hashes.count || wanted.contains(unit(.hidden)) { return output.write(body) }
        var reader: RowReader = try RowReader(body)
        var marker: RowMarker?
        if let present = reader.marker, wanted.contains(unit(group(of: present))) { marker = present }
        var kept: ByteWriter = ByteWriter(capacity: 256)
        var writer: RowWriter = RowWriter(marker: marker, baseTimestamp: 0, deletion: reader.deletion, to: &kept)
        while let cell = try reader.next() {
            let group: Group = group(of: cell, in: body)
            if group == .hidden || wanted.contains(unit(group)) { writer.copy(cell, from: body, to: &kept) }
        }
        writer.finish(&kept)
        // Digests need the canonical encoding.
        _ = try RowMerge.apply(.none, to: kept.span, writer: &output)
    }

    private func group(of marker: RowMarker) -> Group { marker.isLive(at: nowSeconds) ? .small(0) : .dead }

    private func group(of cell: Cell, in body: RawSpan) -> Group {
        if cell.column == HiddenColumn.viewLiveness || cell.column == HiddenColumn.writtenValues { return .hidden }
        guard cell.isLive(at: nowSeconds) else { return .dead }
        if cell.flags.contains(.path) {
            let hash: UInt64 = Murmur3.hash(body.extracting(cell.pathOffset..<(cell.pathOffset + cell.pathByteCount)))
                .low
            return .elements(UInt16(hash % RowUnits.elementGroupCount))
        }
        let column: UInt16 = min(cell.column, RowUnits.lastColumn)
        let isLarge: Bool = cell.valueByteCount >= RowUnits.largeByteCount
        return isLarge ? .large(column) : .small(column / RowUnits.columnsPerGroup)
    }

    private func unit(_ group: Group) -> UInt64 { groups.lastIndex(of: group).map { hashes[$0].low } ?? 0 }

    /// Adds the hash of `bytes` to a unit.
    private mutating func add(to group: Group) {
        let added: UnitHash = hash()
        guard let index = groups.lastIndex(of: group) else {
            groups.append(group)
            return hashes.append(added)
        }
        hashes[index].low &+= added.low
        hashes[index].high &+= added.high
    }

    private mutating func begin(_ cell: Cell?, in body: RawSpan) {
        begin(cell == nil ? 3 : 4, in: row)
        guard let cell else { return }
        bytes.write(cell.column)
        bytes.write(cell.flags.intersection([.path, .columnDeletion]).rawValue)
        bytes.writeLength(cell.pathByteCount)
        bytes.write(body.extracting(cell.pathOffset..<(cell.pathOffset + cell.pathByteCount)))
    }

    private mutating func begin(_ mark: UInt8, in parent: UnitHash) {
        bytes.removeAll(keepingAtMost: 64 << 10)
        bytes.write(mark)
        parent.write(to: &bytes)
    }

    private func hash() -> UnitHash {
        let hash: (low: UInt64, high: UInt64) = Murmur3.hash(bytes.span)
        return UnitHash(low: hash.low, high: hash.high)
    }
}
