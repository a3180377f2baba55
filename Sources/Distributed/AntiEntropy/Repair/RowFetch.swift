import DataModel
import Primitives
import Storage

/// Reads this replica's version of some units of a partition, as a mutation.
final class RowFetch {
    private let entry: RowFetchEntry
    private var writer: ByteWriter
    private var mutation: MutationWriter
    private let partition: PartitionRange
    private let byteLimit: Int

    init(_ table: UUID, _ entry: RowFetchEntry, byteLimit: Int) {
        self.byteLimit = byteLimit
        self.entry = entry
        // Not `.one`, because a single-row read may omit older deletions that do not affect the client's result.
        self.partition = .range(start: .before(entry.token, entry.key), end: .after(entry.token, entry.key))
        let key: [UInt8] = entry.key
        var writer = ByteWriter()
        self.mutation = MutationWriter(table: table, token: entry.token, key: key.span.bytes, to: &writer)
        self.writer = writer
    }

    /// Returns nil if the mutation would exceed the limit.
    func run(_ table: TableStore) async throws(StorageError) -> [UInt8]? {
        let rows: [ClusteringSlice] = entry.rows.map { .row($0) }
        let head: ReadCursor = table.cursor(
            ReadCommand(partitions: partition, slices: entry.hasHead ? [.everything] : rows))
        var ranges: [RangeDeletion] = []
        if try await RowFetch.advanceToPartition(head) {
            if !head.partitionDeletion.isNone { mutation.partitionDeletion(head.partitionDeletion, to: &writer) }
            if entry.hasHead, !head.staticRow.isEmpty {
                let start: Int = mutation.beginStaticRow(&writer)
                writer.write(head.staticRow)
                mutation.endBody(start, &writer)
            }
            ranges = head.rangeDeletions.filter { !head.partitionDeletion.covers($0.deletion.timestamp) }
        }
        mutation.beginRows(&writer)
        if !rows.isEmpty { try await write(table.cursor(ReadCommand(partitions: partition, slices: rows))) }
        mutation.beginRanges(&writer)
        for range in ranges {
            mutation.range(start: range.start.span.bytes, end: range.end.span.bytes, range.deletion, to: &writer)
        }
        mutation.finish(&writer)
        return writer.count > byteLimit ? nil : writer.array()
    }

    /// Advances the cursor to the partition. Returns false if there is none.
    private static func advanceToPartition(_ cursor: ReadCursor) async throws(StorageError) -> Bool {
        while true {
            switch try cursor.step() {
            case .partition: return true
            case .blocked: try await cursor.load()
            case .row, .end: return false
            }
        }
    }

    private func write(_ rows: ReadCursor) async throws(StorageError) {
        while writer.count <= byteLimit {
            switch try rows.step() {
            case .partition: continue
            case .blocked: try await rows.load()
            case .end: return
            case .row:
                let clustering = unsafe RawSpan(_unsafeBytes: rows.clustering)
                let start: Int = mutation.beginRow(clustering: clustering, to: &writer)
                writer.write(rows.row)
                mutation.endBody(start, &writer)
            }
        }
    }
}
