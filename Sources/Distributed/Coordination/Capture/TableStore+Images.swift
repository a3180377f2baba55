import DataModel
import Primitives
import Storage

extension TableStore {
    /// What this replica has of the rows that a mutation writes.
    func image(before mutation: [UInt8]) async throws(StorageError) -> StoredPartition {
        let (rows, key): ([ClusteringSlice], [UInt8])
        do throws(DecodingError) {
            rows = try StoredPartition(mutation.span.bytes).sortedRows.map { .row($0.key) }
            key = [UInt8](mutation[try ChangeLayout(mutation.span.bytes).key])
        } catch { throw .decoding(error) }
        let cursor: ReadCursor = unmeteredCursor(
            ReadCommand(partitions: .one(token: Token(ofKey: key.span.bytes), key: key), slices: rows))
        var image: StoredPartition = StoredPartition()
        while try !image.take(cursor) { try await cursor.load() }
        return image
    }
}
