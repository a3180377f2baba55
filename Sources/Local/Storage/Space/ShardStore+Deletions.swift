import DataModel
import Primitives

extension ShardStore {
    /// Whether a mutation has nothing but tombstones. A node takes those after it has begun to refuse other writes.
    package static func onlyDeletes(_ mutation: RawSpan) -> Bool {
        func hasValues(_ row: RawSpan) throws(DecodingError) -> Bool {
            var reader: RowReader = try RowReader(row)
            if reader.marker != nil { return true }
            while let cell = try reader.next() { if !cell.flags.contains(.tombstone) { return true } }
            return false
        }
        do throws(DecodingError) {
            var reader: MutationReader = try MutationReader(mutation)
            if !reader.staticRow.isEmpty, try hasValues(reader.staticRow) { return false }
            while let row = try reader.nextRow() { if try hasValues(row.body) { return false } }
            return true
        } catch { return false }
    }
}
