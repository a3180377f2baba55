import DataModel
import Primitives

/// The deletions and encoded rows of one partition, collected to be written as a mutation.
struct MutationContent {
    var deletion: Deletion = .none
    var staticRow: [UInt8] = []
    var rows: [(clustering: [UInt8], body: [UInt8])] = []
    var ranges: [RangeDeletion] = []

    var isEmpty: Bool { deletion.isNone && staticRow.isEmpty && rows.isEmpty && ranges.isEmpty }

    /// - Parameter capacity: the initial size of the buffer, in bytes.
    func encoded(table: UUID, token: Token, key: [UInt8], capacity: Int = 256) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: capacity)
        var mutation: MutationWriter = MutationWriter(table: table, token: token, key: key.span.bytes, to: &writer)
        if !deletion.isNone { mutation.partitionDeletion(deletion, to: &writer) }
        if !staticRow.isEmpty {
            let start: Int = mutation.beginStaticRow(&writer)
            writer.write(staticRow)
            mutation.endBody(start, &writer)
        }
        mutation.beginRows(&writer)
        for row in rows {
            let start: Int = mutation.beginRow(clustering: row.clustering.span.bytes, to: &writer)
            writer.write(row.body)
            mutation.endBody(start, &writer)
        }
        mutation.beginRanges(&writer)
        for range in ranges {
            mutation.range(start: range.start.span.bytes, end: range.end.span.bytes, range.deletion, to: &writer)
        }
        mutation.finish(&writer)
        return writer.array()
    }
}
