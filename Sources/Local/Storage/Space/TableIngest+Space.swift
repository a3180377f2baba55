import Environment

/// The disk space of streams, imports and restores.
extension TableIngest {
    /// Reserves space until the ingest has written that much or ends.
    ///
    /// - Parameters:
    ///   - expectedByteCount: automatic snapshots are removed if less than this is available.
    ///   - decide: gets the available bytes, and returns how many to reserve. Nothing else is reserved in between.
    package func reserve<Value: Sendable>(
        expectedByteCount: Int, _ decide: (_ availableByteCount: Int) throws -> (byteCount: Int, value: Value)
    ) async throws -> Value {
        let shard: ShardStore = shards[0].shard
        return try shard.ledger.size(reservation, at: try await shard.balance(toGrowBy: expectedByteCount), decide)
    }

    /// Counts written bytes. It fails before they take the space of writes, because the size of rows can only be estimated.
    func consume(_ byteCount: Int, on shard: ShardStore) async throws(StorageError) {
        guard byteCount > 0 else { return }
        reservation.consume(byteCount)
        // Half of the headroom absorbs the error of the estimate.
        func left(_ balance: DiskBalance) -> Int {
            balance.growthByteCount + balance.ingestByteCount + balance.headroomByteCount / 2
        }
        var balance: DiskBalance = try await shard.balance(needing: 0, of: left)
        // Rewrites return the space that they have reserved.
        while left(balance) >= 0, balance.rewriteByteCount > 0,
            balance.writableByteCount < balance.headroomByteCount / 2
        {
            do { try await host.time.sleep(for: .milliseconds(250)) } catch { throw .cancelled }
            balance = try await shard.ledger.measure()
        }
        guard left(balance) < 0 else { return }
        throw .outOfSpace("\(shard.ledger.directory): the rest is kept for the writes of clients and for compaction")
    }
}

extension ShardStore {
    /// Measures the disk, after removing automatic snapshots if it cannot grow by that much. It can be called on any loop.
    package func balance(toGrowBy byteCount: Int) async throws(StorageError) -> DiskBalance {
        guard byteCount > 0 else { return try await ledger.measure() }
        return try await LoopCall<DiskBalance>("find the free space", on: loop, of: host) {
            [self] () throws(StorageError) in try await balance(needing: byteCount, of: \.growthByteCount)
        }.value()
    }
}
