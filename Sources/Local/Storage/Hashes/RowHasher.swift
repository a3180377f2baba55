package import DataModel
import Environment
import Primitives

/// Hashes the units of each partition: first its header (deletion, range tombstones, static row), then each row.
///
/// It hashes the canonical encoding of the merged view, without purgeable tombstones and without the values of expired
/// cells. Replicas with the same data therefore get the same hashes, however it is spread over their SSTables.
///
/// Hot while a table is hashed: once per row. It allocates only for partitions with range tombstones.
package struct RowHasher: ~Copyable {
    package let frame: HashFrame
    /// The frames for which the hashes since `beginLeaf` are valid.
    package private(set) var validity = LeafValidity()
    private let graceStart: Int64
    private var bytes = ByteWriter(capacity: 1_024)
    private var partition = UnitHash(low: 0, high: 0)

    private static let retainedBufferByteCount = 64 << 10
    private static let headMark: UInt8 = 1
    private static let rowMark: UInt8 = 2

    package init(_ frame: HashFrame) {
        self.frame = frame
        #if PLANTS
        self.graceStart = InjectedBug.isEnabled(.leafIgnoresTombstones) ? .max : frame.purgeSeconds
        #else
        self.graceStart = frame.purgeSeconds
        #endif
    }

    package mutating func beginLeaf() {
        validity = LeafValidity()
    }

    package mutating func beginPartition(_ token: Token, _ key: UnsafeRawBufferPointer) {
        bytes.removeAll(keepingAtMost: RowHasher.retainedBufferByteCount)
        bytes.write(token.value)
        bytes.write(key)
        partition = hash()
    }

    /// Returns the hash of a partition's header, or nil if the header is empty after purging.
    package mutating func head(
        deletion: Deletion, ranges: [RangeDeletion], staticRow: UnsafeRawBufferPointer
    ) throws(StorageError) -> UnitHash? {
        if deletion.isNone, ranges.isEmpty, staticRow.isEmpty { return nil }
        begin(RowHasher.headMark)
        let start: Int = bytes.count
        if !deletion.isNone, keeps(deletion) {
            bytes.write(UInt8(1))
            deletion.write(to: &bytes)
        }
        for range in ranges where !deletion.covers(range.deletion.timestamp) && keeps(range.deletion) {
            bytes.write(UInt8(2))
            bytes.writeLength(range.start.count)
            bytes.write(range.start)
            bytes.writeLength(range.end.count)
            bytes.write(range.end)
            range.deletion.write(to: &bytes)
        }
        if !staticRow.isEmpty {
            let mark: Int = bytes.count
            bytes.write(UInt8(3))
            if try !purge(staticRow) { bytes.truncate(to: mark) }
        }
        return bytes.count == start ? nil : hash()
    }

    /// Returns the hash of a row, or nil if the row is empty after purging.
    package mutating func row(
        _ clustering: UnsafeRawBufferPointer, _ row: UnsafeRawBufferPointer
    ) throws(StorageError) -> UnitHash? {
        begin(RowHasher.rowMark)
        bytes.writeLength(clustering.count)
        bytes.write(clustering)
        return try purge(row) ? hash() : nil
    }

    private mutating func begin(_ mark: UInt8) {
        bytes.removeAll(keepingAtMost: RowHasher.retainedBufferByteCount)
        bytes.write(mark)
        bytes.write(partition.low)
        bytes.write(partition.high)
    }

    private mutating func keeps(_ deletion: Deletion) -> Bool {
        validity.note(tombstone: deletion.localSeconds, frame)
        return deletion.localSeconds >= graceStart
    }

    /// Appends a row after purging. Returns false if nothing remains.
    private mutating func purge(_ row: UnsafeRawBufferPointer) throws(StorageError) -> Bool {
        let row = unsafe RawSpan(_unsafeBytes: row)
        do throws(DecodingError) {
            try updateValidity(of: row)
            return try RowPurge.purge(
                row, now: frame.nowSeconds, graceStart: graceStart, purgeableBefore: .max, to: &bytes)
        } catch {
            throw .decoding(error)
        }
    }

    private mutating func updateValidity(of row: RawSpan) throws(DecodingError) {
        var reader = try RowReader(row)
        if reader.flags.isDisjoint(with: [.deletion, .mortal, .markerExpires]) { return }
        if !reader.deletion.isNone { validity.note(tombstone: reader.deletion.localSeconds, frame) }
        if let marker = reader.marker, marker.isExpiring { validity.note(expiry: marker.expiresSeconds, frame) }
        while let cell = try reader.next() {
            if cell.isTombstone {
                validity.note(tombstone: cell.seconds, frame)
            } else if cell.isExpiring {
                validity.note(expiry: cell.seconds, frame)
            }
        }
    }

    private func hash() -> UnitHash {
        let hash: (low: UInt64, high: UInt64) = Murmur3.hash(bytes.span)
        return UnitHash(low: hash.low, high: hash.high)
    }
}
