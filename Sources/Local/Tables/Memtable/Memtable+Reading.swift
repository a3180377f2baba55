public import CommitLog
public import DataModel
public import Primitives

/// Point reads. The results point into the memtable and are valid until it is next modified.
extension Memtable {
    /// Looks up a partition.
    ///
    /// Hot: once per read. It does not allocate.
    public func find(_ token: Token, _ key: UnsafeRawBufferPointer) -> MemtablePartition? {
        if let known = hashIndex.find(token.ordinal, key) { return known }
        guard let root else { return nil }
        let tree = ArenaTree(root: root, keyOffset: MemtablePartition.keyOffset)
        guard let found = tree.find(TreeKey(ordinal: token.ordinal, key)) else { return nil }
        hashIndex.insert(MemtablePartition(found), token.ordinal)
        return MemtablePartition(found)
    }

    public func find(_ token: Token, _ key: RawSpan) -> MemtablePartition? {
        key.withUnsafeBytes { find(token, $0) }
    }

    /// Returns a row's body, or nil if the memtable does not contain the row. Partition and range tombstones are not
    /// applied. A row with several versions is merged into `scratch`, which then backs the result.
    ///
    /// Hot: once per read.
    public func row(
        in partition: MemtablePartition, _ clustering: UnsafeRawBufferPointer, scratch: inout ByteWriter
    ) throws(StorageError) -> UnsafeRawBufferPointer? {
        guard let rows = partition.rows else { return nil }
        if partition.rowCount == 1 {
            let row = MemtableRow(rows)
            guard ByteOrder.compare(row.key, clustering) == 0 else { return nil }
            return try body(of: row.newest, scratch: &scratch)
        }
        let tree = ArenaTree(root: rows, keyOffset: MemtableRow.keyOffset)
        guard let item = tree.find(TreeKey(clustering)) else { return nil }
        return try body(of: MemtableRow(item).newest, scratch: &scratch)
    }

    public func staticRow(
        of partition: MemtablePartition, scratch: inout ByteWriter
    ) throws(StorageError) -> UnsafeRawBufferPointer? {
        guard let slot = partition.extras?.staticSlot,
            let address = unsafe slot.load(as: UnsafeMutableRawPointer?.self)
        else { return nil }
        return try body(of: RowVersion(address), scratch: &scratch)
    }

    /// Returns the partition tombstone, or `.none`.
    @inline(__always)
    public func deletion(of partition: MemtablePartition) -> Deletion {
        partition.extras?.deletion ?? .none
    }

    /// Returns the newest partition or range tombstone that covers a row.
    public func shadow(of partition: MemtablePartition, _ clustering: UnsafeRawBufferPointer) -> Deletion {
        guard let extras = partition.extras else { return .none }
        guard extras.rangesNumber > 0 else { return extras.deletion }
        return extras.deletion.merged(with: ranges[extras.rangesNumber - 1].covering(clustering))
    }

    public func rangeDeletions(of partition: MemtablePartition) -> RangeDeletions {
        guard let extras = partition.extras, extras.rangesNumber > 0 else { return RangeDeletions() }
        return ranges[extras.rangesNumber - 1]
    }

    @inline(__always)
    func body(of version: RowVersion, scratch: inout ByteWriter) throws(StorageError) -> UnsafeRawBufferPointer {
        guard let older = version.older else { return version.body }
        var spare = ByteWriter(capacity: 16)
        do throws(DecodingError) {
            try Memtable.fold(version, older, &scratch, &spare)
        } catch {
            throw .decoding(error)
        }
        return scratch.withUnsafeBytes { $0 }
    }

    /// Merges a chain of versions into `result`, from the newest and smallest to the oldest and largest.
    static func fold(
        _ newest: RowVersion, _ second: RowVersion, _ result: inout ByteWriter, _ spare: inout ByteWriter
    ) throws(DecodingError) {
        result.removeAll()
        try merge(newest.body, second.body, to: &result)
        var next: RowVersion? = second.older
        while let version = next {
            spare.removeAll()
            try result.withUnsafeBytes { merged throws(DecodingError) in
                try merge(merged, version.body, to: &spare)
            }
            swap(&result, &spare)
            next = version.older
        }
    }

    /// Appends the merge of two bodies. If the merge is empty, appends `newer`, because a row always has a body.
    @inline(__always)
    static func merge(
        _ newer: UnsafeRawBufferPointer, _ older: UnsafeRawBufferPointer, to writer: inout ByteWriter
    ) throws(DecodingError) {
        if try !RowMerge.merge(newer.bytes, older.bytes, to: &writer) { writer.write(newer) }
    }
}
