import Storage

extension StoredPartition {
    /// Reads this replica's version of the rows that a mutation writes.
    static func image(before mutation: [UInt8], in table: TableStore) async throws(StorageError) -> StoredPartition {
        let command: ReadCommand
        do { command = try table.definition.imageCommand(for: mutation) } catch { throw .decoding(error) }
        let cursor: ReadCursor = table.unmeteredCursor(command)
        var image: StoredPartition = StoredPartition()
        while try !image.consume(cursor) { try await cursor.load() }
        return image
    }
}
