import DataModel
import Environment
import Primitives

/// Where SSTables come from that were not flushed or compacted on this node.
package enum FileOrigin: Sendable {
    /// Another replica: the files hold only the token ranges that this node asked for.
    case stream
    /// An operator: the files may hold any tokens.
    case `import`
}

/// The one entry point for SSTables from outside the node.
extension ShardStore {
    /// Adds the finished files of an ingest to its table, atomically for readers and for crash recovery. The files are
    /// durable already.
    ///
    /// The files are refused if the table was dropped, recreated or truncated after the ingest began.
    func addFiles(
        _ files: [LiveSSTable], of ingest: ShardIngest, origin: FileOrigin
    ) async throws(StorageError) -> TableIngest.Outcome {
        let table: TableStore = ingest.table
        // A truncation has the gate while it takes the list of files: it sees all of these or none.
        await maintenance.flusher.flushGate.enter()
        defer { maintenance.flusher.flushGate.leave() }
        if isClosed { throw .closed }
        let outcome: TableIngest.Outcome = ingest.outcome
        guard outcome == .live, !files.isEmpty else { return outcome }
        // No earlier repair has seen imported rows, however old their timestamps are.
        let files: [LiveSSTable] = origin == .import ? files.map { $0.arriving(at: host.time.wallSeconds) } : files
        await backups.backUp(files, of: table)
        defer { onFilesAdded?(table) }
        defer { if origin == .import { observer?.imported(into: table) } }
        try await table.change(files.compactMap(\.table.tokens)) { () throws(StorageError) in
            // From here on nothing is undone: the disk may have taken the edit even when it failed.
            try await directory.editManifest { manifest in
                manifest.add(files.map(\.entry), to: table.id, flushed: .start)
            }
            table.replaceSSTables(removing: [], adding: files)
        }
        suspect(files, of: table)
        maintenance.scheduler.requestCompaction(table)
        // The memtable may have copies of these texts, and `TextCopies` compares only SSTables.
        if !table.textIndexes.isEmpty, table.memtable != nil, hasLog { maintenance.flusher.requestFlush(table) }
        // A stream is followed by more streams, so optional compactions wait until they have ended.
        if origin == .stream { maintenance.scheduler.waitForQuiet() }
        return .live
    }

}
