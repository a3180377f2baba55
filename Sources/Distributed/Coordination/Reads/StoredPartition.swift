package import DataModel
package import Primitives
package import Storage

/// Some rows of one partition, with the deletions that cover them: a decoded mutation, or the data that it overwrites.
package struct StoredPartition: Sendable {
    package var deletion: Deletion = .none
    package var ranges: [RangeDeletion] = []
    package var staticRow: [UInt8] = []
    /// The encoded rows, by clustering key.
    package var rows: [[UInt8]: [UInt8]] = [:]

    package init() {}

    /// Decodes a mutation, merging duplicate rows.
    package init(_ mutation: RawSpan) throws(DecodingError) {
        var reader: MutationReader = try MutationReader(mutation)
        deletion = reader.partitionDeletion
        staticRow = [UInt8](copying: reader.staticRow)
        while let row = try reader.nextRow() {
            let clustering: [UInt8] = [UInt8](copying: row.clustering)
            rows[clustering] = try StoredPartition.merged(rows[clustering] ?? [], [UInt8](copying: row.body))
        }
        while let range = try reader.nextRange() {
            let (start, end): ([UInt8], [UInt8]) = ([UInt8](copying: range.start), [UInt8](copying: range.end))
            ranges.append(RangeDeletion(start: start, end: end, deletion: range.deletion))
        }
    }

    /// Consumes a cursor. Returns false if it is blocked on the disk, and true at its end.
    package mutating func consume(_ cursor: ReadCursor) throws(StorageError) -> Bool {
        while true {
            switch try cursor.step() {
            case .end: return true
            case .blocked: return false
            case .partition:
                (staticRow, deletion) = ([UInt8](cursor.staticRow), cursor.partitionDeletion)
                ranges += cursor.rangeDeletions
            case .row: rows[[UInt8](cursor.clustering)] = [UInt8](cursor.row)
            }
        }
    }

    package static func merged(_ old: [UInt8], _ new: [UInt8]) throws(DecodingError) -> [UInt8] {
        if old.isEmpty { return new }
        var writer: ByteWriter = ByteWriter(capacity: old.count + new.count)
        try RowMerge.merge(old.span.bytes, new.span.bytes, to: &writer)
        return writer.array()
    }

    /// Reconciles two versions of the same rows.
    func merged(with other: StoredPartition) throws(DecodingError) -> StoredPartition {
        var result: StoredPartition = StoredPartition()
        (result.deletion, result.ranges) = (deletion.merged(with: other.deletion), ranges + other.ranges)
        result.staticRow = try mergedRow(nil, with: other)
        for clustering in Set(rows.keys).union(other.rows.keys) {
            let row: [UInt8] = try mergedRow(clustering, with: other)
            if !row.isEmpty { result.rows[clustering] = row }
        }
        return result
    }

    /// Like `merged`, but in place and without visiting the rows that `change` does not touch.
    package mutating func merge(_ change: StoredPartition) throws(DecodingError) {
        guard change.deletion.isNone, change.ranges.isEmpty else {
            self = try merged(with: change)
            return
        }
        if !change.staticRow.isEmpty { staticRow = try mergedRow(nil, with: change) }
        for clustering in change.rows.keys {
            let row: [UInt8] = try mergedRow(clustering, with: change)
            rows[clustering] = row.isEmpty ? nil : row
        }
    }

    /// Returns one row merged from both versions; empty if nothing survives.
    package func mergedRow(_ clustering: [UInt8]?, with other: StoredPartition) throws(DecodingError) -> [UInt8] {
        let (own, theirs): ([UInt8], [UInt8]) = (row(clustering), other.row(clustering))
        if own.isEmpty, theirs.isEmpty { return [] }
        let (left, right): ([UInt8], [UInt8]) = (own.isEmpty ? theirs : own, theirs.isEmpty ? own : theirs)
        let covering: Deletion = shadow(of: clustering).merged(with: other.shadow(of: clustering))
        var writer: ByteWriter = ByteWriter(capacity: own.count + theirs.count)
        return try RowMerge.merge(left.span.bytes, right.span.bytes, shadow: covering, to: &writer)
            ? writer.array() : []
    }

    package var sortedRows: [(key: [UInt8], value: [UInt8])] { rows.sorted { ByteOrder.precedes($0.key, $1.key) } }

    /// Returns a row, or the static row for nil; empty if it does not exist.
    package func row(_ clustering: [UInt8]?) -> [UInt8] { clustering.map { rows[$0] ?? [] } ?? staticRow }

    /// Returns the newest deletion that covers a row, or the static row for nil.
    package func shadow(of clustering: [UInt8]?) -> Deletion {
        guard let clustering else { return deletion }
        return ranges.reduce(deletion) { found, range in
            let covers: Bool = !ByteOrder.precedes(clustering, range.start) && ByteOrder.precedes(clustering, range.end)
            return covers ? found.merged(with: range.deletion) : found
        }
    }

    /// Encodes the rows as a mutation with the same table and partition key as `other`.
    package func write(like other: RawSpan, to output: inout ByteWriter) throws(DecodingError) {
        let head: MutationReader = try MutationReader(other)
        var mutation: MutationWriter = MutationWriter(table: head.table, token: head.token, key: head.key, to: &output)
        if !deletion.isNone { mutation.partitionDeletion(deletion, to: &output) }
        if !staticRow.isEmpty {
            let start: Int = mutation.beginStaticRow(&output)
            output.write(staticRow)
            mutation.endBody(start, &output)
        }
        mutation.beginRows(&output)
        for (clustering, body) in sortedRows {
            let start: Int = mutation.beginRow(clustering: clustering.span.bytes, to: &output)
            output.write(body)
            mutation.endBody(start, &output)
        }
        mutation.beginRanges(&output)
        for range in ranges {
            let (start, end): ([UInt8], [UInt8]) = (range.start, range.end)
            mutation.range(start: start.span.bytes, end: end.span.bytes, range.deletion, to: &output)
        }
        mutation.finish(&output)
    }

    /// Returns a change that consists of `mutation` and this image, without an ID or time yet.
    package func attached(to mutation: [UInt8]) throws(DecodingError) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 2 * mutation.count)
        writer.write(mutation)
        ChangeStamp(id: ChangeStamp.noID).write(to: &writer)
        try write(like: mutation.span.bytes, to: &writer)
        return writer.array()
    }
}
