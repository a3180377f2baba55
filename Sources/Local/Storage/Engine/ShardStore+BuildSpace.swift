import Environment
package import Primitives

/// The disk space for building views and indexes.
extension ShardStore {
    /// Returns the node's free bytes beyond a reserve for the writes of clients. The reserve does not shrink as the disk fills.
    package func buildSpace() async throws(StorageError) -> Int {
        let free: Int
        do { free = min(1 << 60, try await host.disk.freeByteCount(options.dataDirectory)) } catch {
            throw StorageError(error)
        }
        let size: Int = free + nodeByteCount
        return free - space.compactions.begunByteCount - min(2 << 30, max(size / 32, min(size / 4, 64 << 20)))
    }

    /// Flushes tables whose memtables together hold more than `byteCount` bytes.
    package func flush(_ ids: [UUID], above byteCount: Int) async throws(StorageError) {
        let chosen: [TableStore] = ids.compactMap { table($0) }
        guard chosen.flatMap(\.memtables).reduce(0, { $0 + $1.byteCount }) > byteCount else { return }
        for table in chosen { try await maintenance.flusher.flush(table) }
    }
}
