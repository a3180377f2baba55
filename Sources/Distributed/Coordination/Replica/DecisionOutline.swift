import DataModel
package import Primitives
package import Storage

/// What a lagging replica needs from a decision's mutation: which rows it changed, and what it deleted.
package struct DecisionOutline {
    /// One slice for each row, ascending.
    package let rows: [ClusteringSlice]
    /// A mutation with only the tombstones, which cannot resurrect a row however late it is; nil if there are none.
    package let deletions: [UInt8]?

    package init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader = try MutationReader(bytes.span.bytes)
        var output = ByteWriter()
        var mutation = MutationWriter(table: reader.table, token: reader.token, key: reader.key, to: &output)
        var hasDeletions: Bool = !reader.partitionDeletion.isNone
        if hasDeletions { mutation.partitionDeletion(reader.partitionDeletion, to: &output) }
        if !reader.staticRow.isEmpty, let body = try DecisionOutline.tombstones(of: reader.staticRow) {
            let start: Int = mutation.beginStaticRow(&output)
            output.write(body)
            mutation.endBody(start, &output)
            hasDeletions = true
        }
        mutation.beginRows(&output)
        var clusterings: Set<[UInt8]> = []
        while let row = try reader.nextRow() {
            clusterings.insert([UInt8](copying: row.clustering))
            guard let body = try DecisionOutline.tombstones(of: row.body) else { continue }
            let start: Int = mutation.beginRow(clustering: row.clustering, to: &output)
            output.write(body)
            mutation.endBody(start, &output)
            hasDeletions = true
        }
        mutation.beginRanges(&output)
        while let range = try reader.nextRange() {
            mutation.range(start: range.start, end: range.end, range.deletion, to: &output)
            hasDeletions = true
        }
        mutation.finish(&output)
        self.rows = clusterings.sorted { ByteOrder.precedes($0, $1) }.map(ClusteringSlice.row)
        self.deletions = hasDeletions ? output.array() : nil
    }

    /// Returns a row without its marker and live cells, or nil if nothing remains.
    private static func tombstones(of row: RawSpan) throws(DecodingError) -> [UInt8]? {
        var reader = try RowReader(row)
        var output = ByteWriter()
        var writer = RowWriter(marker: nil, baseTimestamp: reader.baseTimestamp, deletion: reader.deletion, to: &output)
        var isEmpty: Bool = reader.deletion.isNone
        while let cell = try reader.next() {
            guard cell.flags.contains(.tombstone) else { continue }
            writer.copy(cell, from: row, to: &output)
            isEmpty = false
        }
        writer.finish(&output)
        return isEmpty ? nil : output.array()
    }
}
