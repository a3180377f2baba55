import DataModel
import Environment
import Primitives

/// An SSTable that a shard serves, under the generation in the shard's manifest.
///
/// The generation stored inside the file may differ. After the shard count changes, an SSTable shared by several shards
/// is linked under a new generation in each.
struct LiveSSTable: Sendable {
    let table: SSTable
    let entry: ShardManifest.File
    let maximumTimestamp: Int64

    init(_ table: SSTable, entry: ShardManifest.File) {
        var entry: ShardManifest.File = entry
        // The statistics of a salvaged SSTable describe only what remains of it.
        if table.toleratedCorruption == nil {
            entry.deletions = DeletionSummary(table.statistics).merged(with: entry.deletions.measured)
        }
        table.hide(entry.discarded)
        table.restrict(to: entry.stripe)
        self.table = table
        self.entry = entry
        self.maximumTimestamp = table.statistics.maxTimestamp
    }

    var generation: UInt64 { entry.generation }
    var byteCount: Int { table.byteCount }
    /// Whether the file also has the stripes of other shards, until `StripeConversion` has rewritten it.
    var isShared: Bool { table.restriction != nil && table.toleratedCorruption == nil }
    var hasHiddenRows: Bool { !entry.discarded.isEmpty && table.tokens != nil }

    var indexed: IndexedSSTable { IndexedSSTable(generation: generation, table: table, tokens: entry.tokens) }

    /// Returns the same SSTable, recording that none of its data reached this node before `seconds`.
    func withFirstWrite(at seconds: Int64) -> LiveSSTable {
        var entry: ShardManifest.File = entry
        entry.firstWriteSeconds = seconds
        return LiveSSTable(table, entry: entry)
    }

    /// Returns the same SSTable with the tombstone summaries of its inputs. A newer write in it may have replaced one
    /// of their tombstones, and then shadows the same data.
    func succeeding(_ inputs: [LiveSSTable]) -> LiveSSTable {
        inputs.reduce(self) { $0.inheriting($1.entry.deletions) }
    }

    /// Returns the same SSTable, recording that its source data had these tombstones.
    func inheriting(_ deletions: DeletionSummary) -> LiveSSTable {
        var entry: ShardManifest.File = entry
        entry.deletions = entry.deletions.merged(with: deletions.measured)
        return LiveSSTable(table, entry: entry)
    }

    /// Opens a newly written SSTable.
    ///
    /// - Parameter tokens: the token range that it covers.
    static func open(
        _ description: SSTableDescription, tokens: ClosedRange<Token>, stripe: TokenStripe, firstWriteSeconds: Int64,
        folder: String,
        disk: any Disk
    ) async throws(StorageError) -> LiveSSTable {
        var entry = ShardManifest.File(
            generation: description.generation, byteCount: UInt64(description.byteCount),
            tokens: tokens, stripe: stripe)
        entry.firstWriteSeconds = firstWriteSeconds
        return try await open(entry, folder: folder, disk: disk)
    }

    /// Opens an SSTable listed in a manifest.
    ///
    /// - Parameter owner: the table's ID. If given, the SSTable opens even when nonessential parts are corrupt.
    /// - Throws: `.damaged` if the file is missing, has the wrong size, or is corrupt.
    static func open(
        _ entry: ShardManifest.File, folder: String, disk: any Disk, of owner: UUID? = nil
    ) async throws(StorageError) -> LiveSSTable {
        let path: String = folder + "/" + SSTableName.file(entry.generation)
        let table: SSTable
        do throws(StorageError) {
            table = try await SSTable.open(path: path, disk: disk, clip: entry.tokens, of: owner)
        } catch .disk(.notFound) {
            throw .damaged(file: path, offset: 0, reason: "the manifest lists it, and it is missing")
        } catch .disk(let error) where error.isUnreadable {
            throw .damaged(file: path, offset: 0, reason: "the disk cannot read it (\(error))")
        }
        guard table.byteCount == Int(clamping: entry.byteCount) else {
            let reason = "it has \(table.byteCount) bytes where the manifest says \(entry.byteCount)"
            await table.close()
            throw .damaged(file: path, offset: table.byteCount, reason: reason)
        }
        return LiveSSTable(table, entry: entry)
    }

    /// Whether the SSTable may contain data for a read.
    func canHold(_ command: ReadCommand, _ cache: BlockCache) -> Bool { skipReason(command, cache) == nil }

    /// Returns why a read can skip the SSTable, or nil if it may contain data for the read.
    func skipReason(_ command: ReadCommand, _ cache: BlockCache) -> SSTableSkipReason? {
        switch command.partitions {
        case .range:
            guard let tokens = table.tokens, command.partitions.intersects(tokens) else { return .otherTokens }
            return nil
        case .one(let token, _):
            guard table.mightContain(token, cache) else { return .noPartition }
            let statistics: SSTableStatistics = table.statistics
            if statistics.staticRowCount > 0 || statistics.partitionDeletionCount > 0 { return nil }
            let slices: [ClusteringSlice] = command.firstPartitionSlices ?? command.slices
            return slices.isEmpty || slices.contains { statistics.mayIntersect($0.start, $0.end) } ? nil : .otherRows
        }
    }
}

/// The reason that a read skips an SSTable.
package enum SSTableSkipReason: CaseIterable, Sendable {
    case otherTokens, noPartition, otherRows
}

extension TableStore {
    /// Returns, for display, the names of the SSTables that the reads consult and of those that all of them skip.
    package func files(for commands: [ReadCommand]) -> (read: [String], skipped: [SSTableSkipReason: [String]]) {
        var files: (read: [String], skipped: [SSTableSkipReason: [String]]) = ([], [:])
        for file in sstables {
            let name: String = SSTableName.file(file.generation)
            let skipReasons: [SSTableSkipReason] = commands.compactMap { file.skipReason($0, shard.cache) }
            if skipReasons.count == commands.count, let first = skipReasons.first {
                files.skipped[first, default: []].append(name)
            } else {
                files.read.append(name)
            }
        }
        return files
    }
}
