import DataModel
import Environment
import Primitives

/// Keeps the compactions of a table from filling the disk.
struct CompactionSpace {
    let table: TableStore
    let shard: ShardStore

    /// The pauses while SSTables that were just replaced are still being read or removed.
    private static let pauses: [Duration] = [1, 10, 100, 400, 1_500].map { .milliseconds($0) }

    /// The files for whose merged contents there is room: where there is none for all of them, the largest are left out.
    ///
    /// - Parameter mustOverlap: whether to refuse a remainder of files that have no token in common.
    func fitting(_ inputs: [LiveSSTable], mustOverlap: Bool) async throws(StorageError) -> [LiveSSTable] {
        let needed: Int = PiecewiseMerge(inputs, of: table, in: shard).neededByteCount
        let free: Int = try await freeByteCount(wanting: needed)
        // Other merges and flushes need room meanwhile.
        let running: [ActiveCompaction] = shard.tableIDs.flatMap { shard.table($0)?.merges ?? [] }
        let promised: Int = running.reduce(0) { $0 + max(0, $1.run.inputByteCount - $1.run.doneByteCount) }
        let room: Int = Self.usable(of: free) - promised
        var chosen: [LiveSSTable] = inputs.sorted { ($0.byteCount, $0.generation) < ($1.byteCount, $1.generation) }
        while chosen.count > 1, PiecewiseMerge(chosen, of: table, in: shard).neededByteCount > room {
            chosen.removeLast()
        }
        let depth: Int = mustOverlap ? OverlapSet.depth(chosen.map(\.entry.tokens)) : chosen.count
        guard needed <= room || depth > 1 else { throw shortage(needed: needed, free: free) }
        return inputs.filter { file in chosen.contains { $0.generation == file.generation } }
    }

    /// A compaction counts on the space of the inputs that it has finished, but snapshots, backups and readers may keep those.
    func checkRoom(forPiece needed: Int) async throws(StorageError) {
        let free: Int = try await freeByteCount(wanting: needed)
        if needed > Self.usable(of: free) { throw shortage(needed: needed, free: free) }
    }

    private static func usable(of free: Int) -> Int { free - free / 16 }

    private func freeByteCount(wanting wanted: Int) async throws(StorageError) -> Int {
        var free: Int = try await freeByteCount()
        for pause in Self.pauses where wanted > Self.usable(of: free) && shard.directory.hasRetiredFiles {
            do { try await shard.host.time.sleep(for: pause) } catch { throw .cancelled }
            free = try await freeByteCount()
        }
        guard wanted > Self.usable(of: free) else { return free }
        await shard.backups.makeRoom(for: wanted + wanted / 8)
        return try await freeByteCount()
    }

    private func freeByteCount() async throws(StorageError) -> Int {
        do throws(DiskError) {
            return try await shard.host.disk.freeByteCount(shard.directory.folder)
        } catch { throw StorageError(error) }
    }

    private func shortage(needed: Int, free: Int) -> StorageError {
        .outOfSpace(
            "\(shard.directory.folder): compaction needs \(needed) bytes of disk space, but only \(free) are free")
    }
}
