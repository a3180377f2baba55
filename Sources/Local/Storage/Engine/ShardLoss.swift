import DataModel
import Environment
import Primitives

/// Corrects the manifest of a shard whose directory is missing or has been replaced by an older copy.
///
/// All changes go into the one manifest that records the loss, so a crash during startup is harmless.
struct ShardLoss {
    let options: StorageOptions
    let host: Host
    let tables: [TableDefinition]
    let origin: DataOrigin?
    let logLoss: @Sendable (UUID) -> LogLoss

    /// Removes what has been truncated or dropped since the manifest was written, and marks the tables as incomplete.
    func mark(
        _ manifest: ShardManifest, in folder: String, tokens: ClosedRange<Token>
    ) async throws(StorageError) -> ShardManifest {
        var marked: ShardManifest = manifest
        for table in tables { try await removeOutdatedFiles(of: table, from: &marked, in: folder) }
        // Only the lost manifest recorded their truncation positions, so none of their records is replayed.
        let emptied: [TableDefinition] = tables.filter(wasEmptiedSinceLastStart)
        let end: LogPosition = emptied.isEmpty ? .start : try await endOfLog()
        for table in emptied { marked.add([], to: table.id, flushed: end) }
        let loss: ReplicaState.Event = .missedData(.lost, atSeconds: host.time.wallSeconds)
        for table in tables where logLoss(table.id) != .tolerable {
            marked.change(table.id) { $0.states.apply(loss, to: TokenRanges([tokens])) }
        }
        return marked
    }

    /// Removes a table's SSTables if they belong to a predecessor or all predate its last truncation. A directory that
    /// took part in the truncation has only newer ones.
    private func removeOutdatedFiles(
        of table: TableDefinition, from manifest: inout ShardManifest, in folder: String
    ) async throws(StorageError) {
        let entry: ShardManifest.Table = manifest.table(table.id) ?? ShardManifest.Table(id: table.id)
        let isPredecessor: Bool = entry.incarnation < table.incarnation
        let truncatedSeconds: Int64? = options.truncationTimes[table.id].map { $0 / 1_000_000 }
        guard isPredecessor || truncatedSeconds != nil else { return }
        var copies: [SafetySnapshots.File] = []
        var newestSeconds: Int64 = .min
        for file in entry.files {
            do throws(StorageError) {
                let opened = try await LiveSSTable.open(file, folder: folder, disk: host.disk, of: table.id)
                copies.append(
                    SafetySnapshots.File(
                        path: opened.table.path, name: SnapshotFileName.of(opened, shard: manifest.shard),
                        stale: file.discarded))
                newestSeconds = max(newestSeconds, opened.table.statistics.createdSeconds, file.firstWriteSeconds)
                await opened.table.close()
            } catch {
                guard case .damaged = error else { throw error }
            }
        }
        guard isPredecessor || !copies.isEmpty && newestSeconds < truncatedSeconds ?? .min else { return }
        if !copies.isEmpty { try await keepRecoverable(copies, of: table, shard: manifest.shard) }
        manifest.hashSave = nil
        manifest.change(table.id) { entry in
            entry.files = []
            entry.isDropped = entry.isDropped && !isPredecessor
            entry.incarnation = max(entry.incarnation, table.incarnation)
        }
    }

    private func keepRecoverable(
        _ copies: [SafetySnapshots.File], of table: TableDefinition, shard: Int
    ) async throws(StorageError) {
        do throws(DiskError) {
            try await SafetySnapshots(disk: host.disk, dataDirectory: options.dataDirectory).keep(
                copies, of: table, schema: nil, for: .selfHealing, shard: shard,
                nowMilliseconds: host.time.wallMicroseconds / 1_000)
        } catch { throw StorageError(error) }
    }

    /// Whether a table was truncated or recreated since the last start, or at any time if that start is unknown.
    private func wasEmptiedSinceLastStart(_ table: TableDefinition) -> Bool {
        let microseconds: Int64 = max(options.truncationTimes[table.id] ?? .min, table.recreatedAtMicroseconds)
        return microseconds > .min && microseconds / 1_000_000 >= origin?.openedSeconds ?? .min
    }

    /// Returns the highest position in the commit log.
    ///
    /// - Throws: if startup is going to reject this commit log, because the correct one may end later.
    private func endOfLog() async throws(StorageError) -> LogPosition {
        try await OrphanedLog(options.commitLogDirectory, dataDirectory: options.dataDirectory, host: host)
            .requireOwnLog()
        var lenientOptions: CommitLogOptions = options.commitLog
        lenientOptions.failurePolicy = .ignore
        // If this file is unreadable, the replay reports it.
        let known: LogLocation? = try? await LogLocationFile(in: options.dataDirectory, disk: host.disk).read()
        let outcome: LogReplay.Outcome = try await LogReplay.run(lenientOptions, host: host, known: known) {
            (_: LogReplay.Batch) async throws(StorageError) in
        }
        if let missingLogError = outcome.missingLogError, options.commitFailurePolicy != .ignore {
            throw missingLogError
        }
        return outcome.lastPosition
    }
}
