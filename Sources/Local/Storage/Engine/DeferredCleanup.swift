import DataModel
import Environment

/// Defers the cleanup of SSTables that cannot be opened, by recording which tokens to discard if they reappear.
///
/// Their unowned rows miss later deletions, and the node may own those tokens again by then. Failing the cleanup
/// instead would block the ring changes that self-healing may be waiting for.
struct DeferredCleanup {
    let table: TableStore
    let shard: ShardStore

    /// Durably records the unowned tokens of all such SSTables.
    func record(keeping owned: TokenRanges) async throws(StorageError) {
        guard shard.directory.defersCleanup, table.rangeState.lostFiles.contains(where: { $0.entry.byteCount > 0 })
        else { return }
        await shard.maintenance.flusher.flushGate.enter()
        defer { shard.maintenance.flusher.flushGate.leave() }
        guard table.rangeState.owned == owned else { throw .cancelled }
        var discarded: [UInt64: TokenRanges] = [:]
        for entry in table.rangeState.lostFiles.map(\.entry) where entry.byteCount > 0 {
            let tokens: TokenRanges = entry.discarded.union(TokenRanges(owned.missing(in: entry.tokens)))
            discarded[entry.generation] = tokens
            table.rangeState.corruptSSTables[entry.generation]?.entry.discarded = tokens
        }
        try await shard.directory.editManifest { manifest in
            manifest.change(table.id) { entry in
                for index in entry.files.indices {
                    if let tokens = discarded[entry.files[index].generation] { entry.files[index].discarded = tokens }
                }
            }
        }
    }

    /// Replaces a reappeared SSTable with a copy that omits its discarded tokens, and closes it.
    ///
    /// - Parameter lost: the tokens that cannot be read from it. They stay incomplete.
    func finish(_ file: LiveSSTable, lost: TokenRanges) async throws(StorageError) {
        do throws(StorageError) {
            try await replace(file, lost: lost)
        } catch {
            await file.table.close()
            throw error
        }
        shard.directory.retire([file])
    }

    private func replace(_ file: LiveSSTable, lost: TokenRanges) async throws(StorageError) {
        guard shard.isOpen else { throw .overloaded }
        let discarded: TokenRanges = file.entry.discarded
        let unreadable: TokenRanges = lost.union(try await file.table.findUnreadableTokens())
        try await shard.backups.keepRecoverable([file], of: table, for: unreadable.isEmpty ? .cleanup : .corrupt)
        try await shard.directory.renewLossSalts(of: [table])
        await table.compactionLock.lockExclusive()
        defer { table.compactionLock.unlockExclusive() }
        let rewrite: CutoffRewrite = CutoffRewrite(file: file, cutoffs: [], unreadable: discarded.union(unreadable))
        let rewritten: [LiveSSTable] = try await rewrite.run(for: table, in: shard).map { [$0] } ?? []
        // A truncation holds this gate while it reads the list of SSTables.
        await shard.maintenance.flusher.flushGate.enter()
        defer { shard.maintenance.flusher.flushGate.leave() }
        guard !shard.isClosed, let corruptSSTable = table.rangeState.corruptSSTables[file.generation],
            corruptSSTable.entry.discarded == discarded
        else {
            await shard.directory.discard(rewritten, of: table)
            throw .cancelled
        }
        let placeholders: [ShardManifest.File] = unreadable.runs.map {
            ShardManifest.File(generation: shard.directory.allocateGeneration(), byteCount: 0, tokens: $0)
        }
        try await table.change([file.entry.tokens]) { () throws(StorageError) in
            try await shard.directory.editManifest {
                $0.replace([file.generation], with: rewritten.map(\.entry) + placeholders, in: table.id)
            }
            for entry in placeholders {
                shard.maintenance.corruption.quarantine(entry, of: table, corruptSSTable.reason)
            }
            table.replaceSSTables(removing: [file.generation], adding: rewritten)
        }
        shard.addCleanupCandidates(rewritten, of: table)
        shard.maintenance.corruption.scheduleExamination(at: placeholders.map(\.generation), of: table)
    }
}
