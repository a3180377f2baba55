import Coordination
import DataModel
import Storage

/// Copies the changes of one shard into the buffers of all continuous schedules.
final class ArchiveTap: ShardObserver {
    private let shard: Int
    private let buffers: [ArchiveBuffer]
    private let truncations: TruncationTimes

    init(shard: Int, buffers: [ArchiveBuffer], truncations: TruncationTimes) {
        self.shard = shard
        self.buffers = buffers
        self.truncations = truncations
    }

    func applied(_ mutation: RawSpan, to table: TableStore) {
        for buffer in buffers { buffer.append(mutation, to: table, shard: shard) }
    }

    func truncated(_ table: TableStore) {
        let stamp: Int64 = truncations.begun(table.id)
        // Otherwise the truncation was passed on by the source of a stream, which records it itself.
        if stamp > truncations.finished(table.id) { note(.truncation, table, stamp: stamp) }
    }

    func truncationFailed(_ table: TableStore) { note(.failedTruncation, table) }

    func imported(into table: TableStore) { note(.import, table) }

    private func note(_ kind: ArchiveEvent.Kind, _ table: TableStore, stamp: Int64 = 0) {
        for buffer in buffers { buffer.append(kind, of: table.definition, stamp: stamp, shard: shard) }
    }
}
