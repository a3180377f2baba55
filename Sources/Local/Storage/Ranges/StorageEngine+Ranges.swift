package import DataModel
package import Primitives

/// The range states of the node's tables. A table without an assignment owns all tokens.
extension StorageEngine {
    /// Applies what the metadata of an epoch says about the ranges of some tables. A later call for the same epoch
    /// hides no rows, so it must name only tables that were created in between.
    package func assign(_ assignments: [UUID: RangeMap<RangeAssignment>], epoch: UInt64) async throws(StorageError) {
        try await onEachShard("assign ranges") { (shard) throws(StorageError) in
            try await ShardRanges(shard).assign(assignments, epoch: epoch)
        }
    }

    /// Marks tokens of tables as incomplete until they are fetched from other replicas.
    package func markIncomplete(_ tokens: TokenRanges, tables: [UUID], _ reason: ReplicaState.Reason)
        async throws(StorageError)
    {
        try await onEachShard("mark ranges as incomplete") { (shard) throws(StorageError) in
            try await ShardRanges(shard).markIncomplete(tokens, of: tables.compactMap { shard.table($0) }, reason)
        }
    }

    /// Frees the space of the rows that tables have from an earlier ownership.
    package func removeHiddenRows(of tables: [UUID]) async throws(StorageError) {
        try await onEachShard("remove hidden rows") { (shard) throws(StorageError) in
            for table in tables.compactMap({ shard.table($0) }) { try await shard.removeHiddenRows(of: table) }
        }
    }

    /// Lets compactions and a background cleanup delete the ranges that were handed over.
    package func releaseRanges(of tables: [UUID]) async throws(StorageError) {
        try await onEachShard("release ranges") { (shard) throws(StorageError) in
            try await ShardRanges(shard).apply(.released, to: .all, of: tables.compactMap { shard.table($0) })
        }
    }

    /// Keeps a safety snapshot of the retained ranges that were not handed over by a stream from this node.
    package func keepUnconfirmedRanges(of tables: [UUID]) async throws(StorageError) {
        try await onEachShard("keep retained ranges") { (shard) throws(StorageError) in
            for table in tables.compactMap({ shard.table($0) }) {
                let retained: TokenRanges = table.rangeState.stored.tokens {
                    if case .retained = $0 { true } else { false }
                }
                try await shard.keepRecoverable(retained.intersection(table.unconfirmedTokens), of: table)
            }
        }
    }

    /// Records durably that tokens which the node is receiving were fetched, so that a restart does not repeat that.
    package func noteFetched(_ tokens: TokenRanges, of id: UUID, sources: UInt64) async throws(StorageError) {
        try await onEachShard("record fetched ranges") { (shard) throws(StorageError) in
            guard let table = shard.table(id) else { return }
            // A crash loses the later writes to an unlogged table, so its record serves other receivers but never matches here.
            try await ShardRanges(shard).apply(
                .fetched(sources: table.isLogged ? sources : ~sources), to: tokens, of: [table])
        }
    }

    /// Returns the tokens for which `noteFetched` still holds.
    package func fetchedRanges(of id: UUID, sources: UInt64) async throws(StorageError) -> TokenRanges {
        let open: [TokenRanges] = try await fromEachShard("find fetched ranges") { shard in
            (shard.table(id)?.rangeState.states.tokens { $0 != .received(sources: sources) } ?? .all).clamped(
                to: shard.tokens)
        }
        return TokenRanges.wholeRing.subtracting(TokenRanges(open.flatMap(\.runs)))
    }

    /// Immediately removes the released ranges from the given tables, or from all tables if nil.
    ///
    /// - Returns: the number of SSTables that were rewritten or removed.
    @discardableResult
    package func cleanup(tables: [UUID]? = nil) async throws(StorageError) -> Int {
        let counts: [Int] = try await fromEachShardAsync("clean up tables") { (shard) throws(StorageError) in
            var count: Int = 0
            for id in tables ?? shard.tableIDs {
                if let table = shard.table(id) { count += try await shard.clean(table) }
            }
            return count
        }
        return counts.reduce(0, +)
    }
}
