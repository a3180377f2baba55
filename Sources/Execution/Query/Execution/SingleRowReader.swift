import DataModel
import Primitives
import Storage

/// Looks up the single rows that an index or an IN names, as the hot path does. A cursor costs several times as much.
///
/// Confined to its shard's event loop.
final class SingleRowReader {
    private let store: ShardStore
    private var scratch: ByteWriter = ByteWriter(capacity: 256)

    init(_ store: ShardStore) {
        self.store = store
    }

    /// Returns the row, which is valid until the next lookup or suspension. The commit log must then be awaited up to
    /// `ShardStore.lastReadPosition`.
    func find(_ command: borrowing ReadCommand, for plan: SelectPlan) throws(StorageError) -> SingleRowResult {
        guard case .one(let token, let key) = command.partitions, command.isSingleRow,
            store.slices.shard(of: token) == store.index, let table = store.table(plan.table.definition.id),
            !table.hasLargeRows
        else { return .needsCursor }
        let clustering: [UInt8] = command.slices[0].start
        let result: SingleRowResult = try table.readRow(
            token: token, key: key.span.bytes, clustering: clustering.span.bytes, columns: plan.fetchedColumnIDs,
            scratch: &scratch)
        // Only a cursor counts range tombstones.
        return store.lastShadow.isNone || clustering.isEmpty ? result : .needsCursor
    }

    /// Releases the memory that a large row has needed.
    func shrink() { scratch.removeAll(keepingAtMost: 16 << 10) }
}

extension SelectRun {
    /// Consumes the result of a single-row command, as `drive` consumes its cursor. Returns true if no more rows are needed.
    func consume(_ row: UnsafeRawBufferPointer?, of command: borrowing ReadCommand) throws -> Bool {
        beginCommand()
        try leavePartition()
        guard let row, case .one(_, let key) = command.partitions else { return isDone }
        if isFull || isDone { return true }
        try key.withUnsafeBytes {
            try enterPartition(key: $0, staticRow: UnsafeRawBufferPointer(start: nil, count: 0))
        }
        guard try command.slices[0].start.withUnsafeBytes({ try consumeRow($0, row, nil) }) else { return true }
        try leavePartition()
        return isDone
    }
}
