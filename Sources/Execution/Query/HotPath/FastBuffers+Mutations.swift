import CQL
import DataModel
import Primitives
import Storage

/// Encodes the mutation of a write, with the same result as `PartitionWork`.
///
/// Hot: runs once per write.
extension FastBuffers {
    /// Reads the statement's USING TIMESTAMP and TTL. Returns false if one of its values needs sorting first.
    @inline(never)
    func readUsingClause(
        _ statement: FastStatement, _ timestamp: inout Int64, _ timeToLive: inout UInt32
    ) throws(CQLError) -> Bool {
        guard let write = statement.write else { return false }
        for value in write.unordered {
            guard try isNormal(value) else { return false }
        }
        if let source = write.timestamp {
            if isNull(source) { throw .invalid(message: "Invalid null value of timestamp") }
            timestamp =
                try withBytes(of: source) { bytes throws(CQLError) in
                    if bytes.byteCount > 8 { throw .invalid(message: "Invalid timestamp value") }
                    return try WriteTimes.timestamp(bytes)
                } ?? timestamp
        }
        if let source = write.timeToLive {
            if isNull(source) { timeToLive = 0 }
            timeToLive =
                try withBytes(of: source) { bytes throws(CQLError) in
                    if bytes.byteCount > 4 { throw .invalid(message: "Invalid TTL value") }
                    return try WriteTimes.timeToLive(bytes)
                } ?? timeToLive
        }
        return true
    }

    /// Encodes the mutation into its buffer. Returns false if it sets nothing, or a collection needs the general path.
    @inline(never)
    func encodeSingleRow(_ statement: FastStatement, _ token: Token, _ times: WriteTimes) throws(CQLError) -> Bool {
        mutation.removeAll(keepingAtMost: FastBuffers.retainedBufferByteCount)
        let start: Int = MutationWriter.beginSingleRow(
            table: statement.table.definition.id, token: token, key: key.unsafeBytes,
            clustering: clustering.unsafeBytes, to: &mutation)
        guard try encodeRow(statement, times) else { return false }
        MutationWriter.endSingleRow(start, &mutation)
        return true
    }

    @inline(__always)
    private func encodeRow(_ statement: FastStatement, _ times: WriteTimes) throws(CQLError) -> Bool {
        var row = RowWriter(
            marker: statement.writesMarker ? times.marker : nil, baseTimestamp: times.timestamp, deletion: .none,
            to: &mutation)
        let cellsOffset: Int = mutation.count
        var index = 0
        while index < statement.cells.count {
            if times.timeToLive == 0, !statement.isCounter { index = encodePlainCells(statement.cells, from: index) }
            if index < statement.cells.count, try !encodeCell(index, statement, times, &row) { return false }
            index &+= 1
        }
        row.finish(&mutation)
        return statement.writesMarker || mutation.count > cellsOffset
    }

    /// Like `encodeSingleRow`, for any write. Its evaluated values must be in `bindings`.
    func encodeMutation(_ statement: FastStatement, _ write: FastWrite, _ token: Token, _ times: WriteTimes)
        throws(CQLError) -> Bool
    {
        let (plan, table): (ModificationPlan, CompiledTable) = (write.plan, statement.table)
        if table.hasChecks { try execution(write, times).checkKeysAndRequiredColumns() }
        let deletesRanges: Bool = write.deletesRows && !plan.namesRows && plan.restrictions.restrictsClustering
        var slices: [ClusteringSlice] = []
        if !write.keys.isOneSlice {
            slices = try plan.restrictions.slices(table, bindings, limitsLength: plan.namesRows)
            // The general path meters copied values, and reserves memory for them.
            guard !slices.isEmpty,
                slices.count * (body.count + statement.prepared.text.utf8.count)
                    <= (write.deletesRows ? 1 << 20 : 64 << 10)
            else {
                return false
            }
        } else if deletesRanges {
            guard let slice = slice(of: write.keys, table) else { return false }
            slices = [slice]
        }
        mutation.removeAll(keepingAtMost: FastBuffers.retainedBufferByteCount)
        var writer: MutationWriter = MutationWriter(
            table: table.definition.id, token: token, key: key.span, to: &mutation)
        if write.deletesRows, !plan.namesRows, !deletesRanges {
            writer.partitionDeletion(times.deletion, to: &mutation)
        }
        let hasRows: Bool = plan.namesRows && (write.deletesRows || write.writesMarker || !write.cells.isEmpty)
        if !write.statics.isEmpty, try !encodeStaticRow(write, times, &writer), !hasRows { return false }
        writer.beginRows(&mutation)
        for index in 0..<(hasRows ? max(1, slices.count) : 0) {
            if !slices.isEmpty {
                clustering.removeAll()
                clustering.write(slices[index].start)
            }
            let start: Int = writer.beginRow(clustering: clustering.span, to: &mutation)
            if write.deletesRows {
                let row: RowWriter = RowWriter(
                    marker: nil, baseTimestamp: times.timestamp, deletion: times.deletion, to: &mutation)
                row.finish(&mutation)
            } else if try !encodeRow(statement, times) {
                return false
            }
            writer.endBody(start, &mutation)
        }
        writer.beginRanges(&mutation)
        for slice in slices where deletesRanges {
            writer.range(start: slice.start.span.bytes, end: slice.end.span.bytes, times.deletion, to: &mutation)
        }
        writer.finish(&mutation)
        return hasRows || write.deletesRows || !write.statics.isEmpty
    }

    /// Returns false if all values are unset.
    private func encodeStaticRow(_ write: FastWrite, _ times: WriteTimes, _ writer: inout MutationWriter)
        throws(CQLError) -> Bool
    {
        let cells: [PendingCell] = try execution(write, times).cells(write.statics, nil)
        if cells.isEmpty { return false }
        let start: Int = writer.beginStaticRow(&mutation)
        var row: RowWriter = RowWriter(marker: nil, baseTimestamp: times.timestamp, deletion: .none, to: &mutation)
        PartitionUpdate.write(cells, &row, to: &mutation)
        row.finish(&mutation)
        writer.endBody(start, &mutation)
        return true
    }

    private func execution(_ write: FastWrite, _ times: WriteTimes) -> ModificationExecution {
        ModificationExecution(plan: write.plan, bindings: bindings, times: times)
    }

    /// Encodes cells while their values are bound, short and trivially valid. Returns the index where it stops.
    @inline(never)
    private func encodePlainCells(_ cells: UnsafeMutableBufferPointer<FastCell>, from first: Int) -> Int {
        guard let start = body.baseAddress, let base = cells.baseAddress else { return first }
        // Each value occurs once in the request, preceded by four bytes.
        var room: ReservedBytes = mutation.room(for: body.count &+ cells.count)
        var cell: UnsafeMutablePointer<FastCell> = unsafe base + first
        while unsafe cell < base + cells.count, unsafe cell.pointee.source >= 0 {
            let wire: WireValue = unsafe value(Int(cell.pointee.source))
            guard UInt(bitPattern: wire.byteCount) < 0x4000 else { break }
            let value: UnsafeRawPointer = unsafe start + wire.offset
            guard unsafe cell.pointee.kind == .blob || FastBuffers.isPlain(value, wire.byteCount, cell.pointee.kind)
            else { break }
            unsafe RowWriter.putUniform(
                column: cell.pointee.column, value: value, byteCount: wire.byteCount, into: &room)
            unsafe cell += 1
        }
        mutation.take(room)
        return unsafe cell - base
    }

    @inline(never)
    private static func isPlain(_ value: UnsafeRawPointer, _ byteCount: Int, _ kind: ValueKind) -> Bool {
        ValueValidator.isPlain(unsafe RawSpan(_unsafeStart: value, byteCount: byteCount), kind)
    }

    @inline(never)
    private func encodeCell(
        _ index: Int, _ statement: FastStatement, _ times: WriteTimes, _ row: inout RowWriter
    ) throws(CQLError) -> Bool {
        let cell: FastCell = statement.cells[index]
        if cell.change == .evaluated, let write = statement.write {
            PartitionUpdate.write(
                try execution(write, times).cells(write.evaluated[-1 - Int(cell.source)], nil), &row, to: &mutation)
            return true
        }
        let source: FastSource =
            cell.source >= 0
            ? .marker(Int(cell.source))
            : .constant(statement.write?.constants[-1 - Int(cell.source)] ?? [])
        if statement.isCounter { return try encodeDelta(cell, source, times, &row) }
        guard cell.change == .whole else { return encodeCollection(index, source, statement, times, &row) }
        if isNull(source) {
            row.tombstone(
                column: cell.column, timestamp: times.timestamp, deletedSeconds: times.nowSeconds, to: &mutation)
        }
        try withBytes(of: source) { bytes throws(CQLError) in
            if cell.source >= 0, !ValueValidator.isPlain(bytes, cell.kind), let write = statement.write {
                try FastBuffers.check(bytes, write.columns[index])
            }
            row.live(
                column: cell.column, timestamp: times.timestamp, ttl: times.timeToLive, expiresSeconds: times.expires,
                value: bytes, to: &mutation)
        }
        return true
    }
}

extension FastBuffers {
    /// Encodes a counter delta unless it is unset. Returns false for an invalid delta, which the general path reports.
    func encodeDelta(_ cell: FastCell, _ source: FastSource, _ times: WriteTimes, _ row: inout RowWriter)
        throws(CQLError) -> Bool
    {
        let isValid: Bool? = try withBytes(of: source) { (bytes: RawSpan) throws(CQLError) -> Bool in
            guard bytes.byteCount == 8 else { return false }
            let amount: Int64 = Int64(bigEndian: unsafe bytes.unsafeLoadUnaligned(as: Int64.self))
            if cell.change == .decrement, amount == .min { return false }
            withUnsafeBytes(of: (cell.change == .decrement ? -amount : amount).bigEndian) { delta in
                row.live(
                    column: cell.column, timestamp: times.timestamp, value: delta.bytes, isCounter: true, to: &mutation)
            }
            return true
        }
        return isValid ?? !isNull(source)
    }
}
