import DataModel

/// A cursor for an SSTable that cannot be opened. Every read that needs its data fails.
final class LostSource: SourceCursor {
    private let reason: StorageError
    let token: Token = .minimum
    let key = UnsafeRawBufferPointer(start: nil, count: 0)
    let partitionDeletion: Deletion = .none
    let staticRow = UnsafeRawBufferPointer(start: nil, count: 0)
    let rangeDeletions: [RangeDeletion] = []
    let clustering = UnsafeRawBufferPointer(start: nil, count: 0)
    let row = UnsafeRawBufferPointer(start: nil, count: 0)

    init(_ reason: StorageError) {
        self.reason = reason
    }

    func nextPartition() throws(StorageError) -> SourceStep { throw reason }
    func nextRow() throws(StorageError) -> SourceStep { throw reason }
    func load() async throws(StorageError) {}
}
