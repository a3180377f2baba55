import Environment

/// The source of SSTables that were not flushed or compacted on this node.
package enum FileOrigin: Sendable {
    /// Another replica. The SSTables contain only the token ranges that this node requested.
    case stream
    /// An operator. The SSTables may contain any tokens.
    case `import`
}

/// The one entry point for SSTables from outside the node.
extension ShardStore {
    /// Adds an ingest's finished, durable SSTables to its table, atomically for readers and for crash recovery.
    ///
    /// The SSTables are rejected if the table was dropped, recreated or truncated after the ingest started.
    func addFiles(
        _ files: [LiveSSTable], of ingest: ShardIngest, origin: FileOrigin
    ) async throws(StorageError) -> TableIngest.Outcome {
        let table: TableStore = ingest.table
        // Truncation holds the gate while it lists the SSTables, so it sees all of these or none.
        await maintenance.flusher.flushGate.enter()
        defer { maintenance.flusher.flushGate.leave() }
        if isClosed { throw .closed }
        let outcome: TableIngest.Outcome = ingest.outcome
        guard outcome == .live, !files.isEmpty else { return outcome }
        // No earlier repair has seen imported rows, however old their timestamps are.
        let files: [LiveSSTable] =
            origin == .import ? files.map { $0.withFirstWrite(at: host.time.wallSeconds) } : files
        await backups.backUp(files, of: table)
        defer { onFilesAdded?(table) }
        defer { if origin == .import { observer?.imported(into: table) } }
        try await table.change(files.compactMap(\.table.tokens)) { () throws(StorageError) in
            // Nothing is rolled back from here on, because the manifest edit may be on disk even if it fails.
            try await directory.editManifest { manifest in
                manifest.add(files.map(\.entry), to: table.id, flushed: .start)
            }
            table.replaceSSTables(removing: [], adding: files)
        }
        addCleanupCandidates(files, of: table)
        maintenance.scheduler.requestCompaction(table)
        // The memtable may hold the same indexed values, and `DuplicateTextDetector` compares only SSTables.
        if !table.textIndexes.isEmpty, table.memtable != nil, hasLog { maintenance.flusher.requestFlush(table) }
        // More streams usually follow, so optional compactions wait until they have finished.
        if origin == .stream { maintenance.scheduler.restartIdleTimer() }
        return .live
    }

}
