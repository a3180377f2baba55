import DataModel
import Primitives

/// Writes the rows that remain of a page as fragments (`ReadPage`). They have no range or partition tombstones, because
/// no other page is merged with them.
final class ReducedFragments {
    private let table: UUID
    private var bytes = ByteWriter(capacity: 512)
    private var open: (start: Int, mutation: MutationWriter)?

    init(table: UUID) {
        self.table = table
    }

    var byteCount: Int { bytes.count }
    var encoded: [UInt8] { bytes.array() }

    /// Opens a fragment for a partition, unless one is open.
    func begin(_ partition: HeldPartition) {
        guard open == nil else { return }
        let start: Int = bytes.count
        let key: UnsafeRawBufferPointer = partition.key
        bytes.write(UInt32(0))
        var mutation = MutationWriter(table: table, token: Token(ofKey: key.bytes), key: key.bytes, to: &bytes)
        if !partition.staticRow.isEmpty {
            let body: Int = mutation.beginStaticRow(&bytes)
            bytes.write(partition.staticRow)
            mutation.endBody(body, &bytes)
        }
        mutation.beginRows(&bytes)
        open = (start, mutation)
    }

    /// Adds a row to the open fragment.
    func add(_ clustering: UnsafeRawBufferPointer, _ row: UnsafeRawBufferPointer) {
        guard let body = open?.mutation.beginRow(clustering: clustering.bytes, to: &bytes) else { return }
        bytes.write(row)
        open?.mutation.endBody(body, &bytes)
    }

    /// Closes the open fragment, if there is one.
    func end() {
        guard var fragment = open.take() else { return }
        fragment.mutation.beginRanges(&bytes)
        fragment.mutation.finish(&bytes)
        bytes.overwrite(UInt32(truncatingIfNeeded: bytes.count - fragment.start - 4), at: fragment.start)
    }
}
