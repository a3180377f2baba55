import Storage

extension TableStore {
    /// Reads this replica's version of the rows that a mutation writes.
    func image(before mutation: [UInt8]) async throws(StorageError) -> StoredPartition {
        let command: ReadCommand
        do { command = try definition.imageCommand(for: mutation) } catch { throw .decoding(error) }
        let cursor: ReadCursor = unmeteredCursor(command)
        var image: StoredPartition = StoredPartition()
        while try !image.consume(cursor) { try await cursor.load() }
        return image
    }
}
