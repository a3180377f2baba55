import CQL
import DataModel
import Primitives

/// Encodes multi-cell columns, with the same result as `ModificationExecution`.
///
/// Hot: runs once per multi-cell column of a write. Only an unsorted set or map is copied.
extension FastBuffers {
    /// Encodes the change to the column at `index`. Returns false on any error, which the general path reports.
    @inline(never)
    func encodeCollection(
        _ index: Int, _ source: FastSource, _ statement: FastStatement, _ times: WriteTimes, _ row: inout RowWriter
    ) -> Bool {
        let cell: FastCell = statement.cells[index]
        guard let column = statement.write?.columns[index] else { return false }
        // Deletes the existing elements, but not those written with this statement's timestamp.
        let deletion: Deletion = Deletion(timestamp: times.timestamp &- 1, localSeconds: times.nowSeconds)
        if isNull(source), cell.change == .replace { row.columnDeletion(column: cell.column, deletion, to: &mutation) }
        do throws(CQLError) {
            let isWritten: Bool? = try withBytes(of: source) { bytes throws(CQLError) in
                if cell.source >= 0 { try FastBuffers.check(bytes, column) }
                if cell.change == .replace { row.columnDeletion(column: cell.column, deletion, to: &mutation) }
                let listPath: ListCellPath? =
                    cell.kind == .list
                    ? ListCellPath(statement.listPathSource.next(), atEnd: cell.change != .prepend) : nil
                if column.form.isNormal(bytes) {
                    return (try? encodeParts(bytes, column, listPath, times, &row)) ?? false
                }
                guard let normal = try? column.form.normal(bytes) else { return false }
                return (try? encodeParts(normal.span.bytes, column, listPath, times, &row)) ?? false
            }
            // A value that is null or unset has no elements.
            return isWritten ?? true
        } catch { return false }
    }

    /// Returns false if the cell paths are not ascending.
    private func encodeParts(
        _ value: RawSpan, _ column: CompiledColumn, _ listPath: ListCellPath?, _ times: WriteTimes,
        _ row: inout RowWriter
    ) throws -> Bool {
        let (id, isMap): (UInt16, Bool) = (column.definition.id, column.form.kind == .map)
        paths.removeAll(keepingAtMost: FastBuffers.retainedBufferByteCount)
        if case .userDefined(let type, _) = column.type {
            var fields = TupleReader(value)
            for index in type.fieldNames.indices {
                guard let field = try fields.next() else { continue }
                paths.removeAll()
                paths.write(UInt16(truncatingIfNeeded: index))
                encodeElement(field, of: id, times, &row)
            }
            return true
        }
        var elements = try CollectionReader(value, isMap: isMap)
        var index = 0
        while let element = try elements.next() {
            if let listPath {
                paths.removeAll()
                listPath.writePath(index, to: &paths)
                encodeElement(element, of: id, times, &row)
            } else {
                let start: Int = paths.count
                try ComparableEncoder.append(element, form: column.elementForm, descending: false, to: &paths)
                let bothPaths: UnsafeRawBufferPointer = paths.unsafeBytes
                guard
                    index == 0
                        || ByteOrder.compare(.init(rebasing: bothPaths[..<start]), .init(rebasing: bothPaths[start...]))
                            < 0
                else { return false }
                paths.removeFirst(start)
                if isMap {
                    guard let mapValue = try elements.next() else { return false }
                    encodeElement(mapValue, of: id, times, &row)
                } else {
                    encodeElement(RawSpan(), of: id, times, &row)
                }
            }
            index += 1
        }
        return true
    }

    /// Writes a cell with the path in `paths`.
    private func encodeElement(_ value: RawSpan, of column: UInt16, _ times: WriteTimes, _ row: inout RowWriter) {
        let path: UnsafeRawBufferPointer = paths.unsafeBytes
        row.live(
            column: column, timestamp: times.timestamp, ttl: times.timeToLive, expiresSeconds: times.expires,
            path: path.bytes, value: value, to: &mutation)
    }
}
