import DataModel
package import Primitives

/// The current row of a SELECT, with the location of each column's value.
///
/// Hot: values are written from here directly into results. Nothing is copied unless the caller requests an array.
package final class CurrentPosition {
    package let table: CompiledTable
    package let statics: RowSlots
    package let regulars: RowSlots
    package private(set) var key = UnsafeRawBufferPointer(start: nil, count: 0)
    /// Empty for a row of static columns only.
    package private(set) var clustering = UnsafeRawBufferPointer(start: nil, count: 0)
    package private(set) var hasRow = false
    private var decoded = ByteWriter.unallocated()
    /// The offset of each clustering value in `decoded`, in the protocol's [bytes] format, plus the end offset.
    private var decodedOffsets: [Int] = []
    private var isDecoded = false
    /// Set if the table has one clustering column, whose value is all in the key.
    private let loneClustering: (kind: ValueKind, isDescending: Bool)?

    package init(_ table: CompiledTable) {
        self.table = table
        self.loneClustering =
            table.clustering.count == 1 && !table.keepsWrittenKeys
            ? (table.clustering[0].form.kind, table.clustering[0].definition.isDescending) : nil
        let graceSeconds = Int64(table.definition.options.gcGraceSeconds)
        self.statics = RowSlots(
            columns: table.statics, slotByID: table.staticSlots, keepsWritten: table.keepsWrittenKeys,
            graceSeconds: graceSeconds)
        self.regulars = RowSlots(
            columns: table.regulars, slotByID: table.regularSlots, keepsWritten: table.keepsWrittenKeys,
            graceSeconds: graceSeconds, isView: table.views.isView, visibility: table.views.visibility)
    }

    package func enterPartition(
        key: UnsafeRawBufferPointer, staticRow: UnsafeRawBufferPointer, now: Int64
    ) throws(DecodingError) {
        self.key = key
        hasRow = false
        regulars.clear()
        if !staticRow.isEmpty || !statics.rowBytes.isEmpty { try statics.fill(staticRow, now: now) }
    }

    package func enterRow(
        clustering: UnsafeRawBufferPointer, row: UnsafeRawBufferPointer, now: Int64
    ) throws(DecodingError) {
        self.clustering = clustering
        hasRow = true
        isDecoded = false
        try regulars.fill(row, now: now)
    }

    /// Moves to a row of which only the keys will be read.
    func enterKeys(_ key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer) {
        (self.key, self.clustering, hasRow, isDecoded) = (key, clustering, true, false)
    }

    private var ownedBuffers: [UnsafeMutableRawBufferPointer] = []

    /// Moves to a row that was copied out of storage, and retains its bytes.
    package func keep(
        key: [UInt8], staticRow: [UInt8], clustering: [UInt8]?, row: [UInt8], now: Int64
    ) throws(DecodingError) {
        func retainedCopy(_ bytes: [UInt8]) -> UnsafeRawBufferPointer {
            let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: max(1, bytes.count), alignment: 1)
            memory.copyBytes(from: bytes)
            ownedBuffers.append(memory)
            return UnsafeRawBufferPointer(rebasing: UnsafeRawBufferPointer(memory)[0..<bytes.count])
        }
        try enterPartition(key: retainedCopy(key), staticRow: retainedCopy(staticRow), now: now)
        if let clustering { try enterRow(clustering: retainedCopy(clustering), row: retainedCopy(row), now: now) }
    }

    deinit {
        for memory in ownedBuffers { memory.deallocate() }
    }

    /// Moves to the static-only row that a partition returns when it has no other rows.
    package func leaveRow() {
        hasRow = false
        regulars.clear()
    }

    /// Appends the value of a column as the protocol's [bytes].
    package func write(_ column: CompiledColumn, to writer: inout ByteWriter) throws(DecodingError) {
        switch column.kind {
        case .partitionKey: try writeKeyComponent(column.slot, to: &writer)
        case .clustering:
            guard hasRow else { return writer.write(Int32(-1)) }
            if let (kind, isDescending) = loneClustering,
                let filled = ComparableDecoder.decodeLone(
                    clustering, kind: kind, descending: isDescending, into: writer.room(for: 20))
            {
                return writer.take(filled)
            }
            try decodeClustering()
            let range: Range<Int> = decodedOffsets[column.slot]..<decodedOffsets[column.slot + 1]
            decoded.withUnsafeBytes { writer.write(UnsafeRawBufferPointer(rebasing: $0[range])) }
        case .static: statics.write(column.slot, to: &writer)
        case .regular: regulars.write(column.slot, to: &writer)
        }
    }

    private func writeKeyComponent(_ index: Int, to writer: inout ByteWriter) throws(DecodingError) {
        if table.partitionKey.count == 1 {
            writer.write(Int32(truncatingIfNeeded: key.count))
            return writer.write(key)
        }
        var reader = ByteReader(unsafe RawSpan(_unsafeBytes: key))
        for position in 0...index {
            let byteCount = Int(try reader.readUInt16())
            let bytes = try reader.readBytes(byteCount)
            try reader.skip(1)
            if position == index {
                writer.write(Int32(truncatingIfNeeded: byteCount))
                writer.write(bytes)
            }
        }
    }

    private func decodeClustering() throws(DecodingError) {
        if isDecoded { return }
        decoded.removeAll()
        decodedOffsets.removeAll(keepingCapacity: true)
        var reader = ByteReader(unsafe RawSpan(_unsafeBytes: clustering))
        for column in table.clustering {
            decodedOffsets.append(decoded.count)
            if let written = regulars.written(of: column) {
                try ComparableDecoder.skip(
                    &reader, form: column.form, descending: column.definition.isDescending)
                decoded.writeElement(written.span.bytes)
                continue
            }
            try ComparableDecoder.decodeElement(
                &reader, form: column.form, descending: column.definition.isDescending, into: &decoded)
        }
        decodedOffsets.append(decoded.count)
        isDecoded = true
    }

    /// Returns a copy of a column's value, or nil for null.
    package func array(_ column: CompiledColumn) throws(DecodingError) -> [UInt8]? {
        if column.kind == .regular { return regulars.array(column.slot) }
        var writer = ByteWriter(capacity: 64)
        try write(column, to: &writer)
        let bytes = writer.array()
        return bytes.count >= 4 && bytes[0] < 0x80 ? Array(bytes[4...]) : nil
    }

    /// Copies a value and charges it to `meter`, because a statement can have thousands of selectors or conditions.
    func array(_ column: CompiledColumn, _ meter: WorkMeter) throws -> [UInt8]? {
        let value: [UInt8]? = try array(column)
        try meter.add(value, as: column.type)
        return value
    }

    package func cell(_ column: CompiledColumn) -> SlotValue {
        column.kind == .static ? statics.values[column.slot] : regulars.values[column.slot]
    }

    /// The bytes of the first `count` clustering columns. Valid as long as the row.
    package func clusteringPrefix(_ count: Int) throws(DecodingError) -> UnsafeRawBufferPointer {
        guard count > 0 else { return UnsafeRawBufferPointer(start: nil, count: 0) }
        var reader = ByteReader(unsafe RawSpan(_unsafeBytes: clustering))
        for column in table.clustering.prefix(count) {
            try ComparableDecoder.skip(&reader, form: column.form, descending: column.definition.isDescending)
        }
        return UnsafeRawBufferPointer(rebasing: clustering[0..<reader.offset])
    }
}
