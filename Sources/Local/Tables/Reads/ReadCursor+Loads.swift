import CommitLog

/// Loads the missing blocks of several sources together, so that a read waits for the disk once at each level of the SSTables.
extension ReadCursor {
    /// `Sendable` is unchecked because child tasks inherit the executor of the shard's event loop.
    private struct Load: @unchecked Sendable {
        let source: any SourceCursor

        func run() async -> StorageError? {
            do { try await source.load() } catch { return error }
            return nil
        }
    }

    /// The maximum number of disk reads that one cursor has in flight.
    static var loadLimit: Int { 32 }

    static func load(together sources: [any SourceCursor]) async throws(StorageError) {
        let loads: [Load] = sources.map(Load.init)
        let failure: StorageError? = await withTaskGroup(of: StorageError?.self) { group in
            for load in loads { group.addTask { await load.run() } }
            var first: StorageError?
            for await failure in group { first = first ?? failure }
            return first
        }
        if let failure { throw failure }
    }
}
