import Environment
package import Primitives

/// Obtains disk space from the ledger, and frees some if there is too little.
extension ShardStore {
    /// The backoff delays while replaced SSTables are still being read or removed.
    private static let backoffDelays: [Duration] = [1, 10, 100, 400, 1_500].map { .milliseconds($0) }

    /// Measures the disk. If too little is available, it waits briefly for replaced SSTables to be removed.
    func settledBalance(needing byteCount: Int, of limit: (DiskBalance) -> Int) async throws(StorageError)
        -> DiskBalance
    {
        var isFreeing: Bool = ledger.hasRetiredFiles
        var balance: DiskBalance = try await ledger.measure()
        for delay in ShardStore.backoffDelays where isFreeing && byteCount > limit(balance) {
            do { try await host.time.sleep(for: delay) } catch { throw .cancelled }
            isFreeing = ledger.hasRetiredFiles
            balance = try await ledger.measure()
        }
        return balance
    }

    /// Like `settledBalance`, but evicts automatic snapshots if there is still too little.
    func balance(needing byteCount: Int, of limit: (DiskBalance) -> Int) async throws(StorageError) -> DiskBalance {
        let balance: DiskBalance = try await settledBalance(needing: byteCount, of: limit)
        guard byteCount > limit(balance) else { return balance }
        await backups.reclaimDiskSpace(for: balance.freeByteCount + byteCount + byteCount / 8 - limit(balance))
        return try await ledger.measure()
    }

    /// Waits for a rewrite's turn. Returns false if `givesUp` returns true first.
    func waitForTurn(of reservation: DiskReservation, givesUp: () throws(StorageError) -> Bool)
        async throws(StorageError) -> Bool
    {
        while true {
            do { try await host.time.sleep(for: .milliseconds(250)) } catch { throw .cancelled }
            let balance: DiskBalance = try await ledger.measure()
            if isClosed { throw .cancelled }
            if try givesUp() { return false }
            if ledger.begin(reservation, at: balance) { return true }
        }
    }

    /// Reserves the space to rewrite one SSTable. It waits for the rewrites that are running, unless it fits beside them.
    func reserve(_ byteCount: Int, for purpose: DiskReservation.Purpose, of table: TableStore)
        async throws(StorageError) -> DiskReservation
    {
        while !isClosed {
            let reservation: DiskReservation = ledger.reserve(byteCount, for: purpose, table: table.displayName)
            if !ledger.begin(reservation, at: try await ledger.measure()) {
                guard try await waitForTurn(of: reservation, givesUp: { table.compaction.isBlocked }) else {
                    throw .cancelled
                }
            }
            let balance: DiskBalance = try await balance(needing: byteCount, of: \.rewriteLimit)
            if byteCount <= balance.rewriteLimit { return reservation }
            reservation.release()
            guard directory.hasRetiredFiles || balance.ingestByteCount > 0 else {
                throw shortage(of: purpose, needing: byteCount, available: balance.rewriteLimit)
            }
            if table.compaction.isBlocked { throw .cancelled }
            do { try await host.time.sleep(for: .seconds(1)) } catch { throw .cancelled }
        }
        throw .closed
    }

    func shortage(of purpose: DiskReservation.Purpose, needing byteCount: Int, available: Int) -> StorageError {
        .outOfSpace(
            "\(ledger.directory): \(purpose.rawValue) needs \(byteCount) bytes of disk space, "
                + "but only \(available) are available")
    }

    /// Whether the node's SSTables take more space than is free, or the disk cannot tell.
    func isDiskShort() async -> Bool { (try? await ledger.measure().isShort) ?? true }

    /// Flushes tables whose memtables together hold more than `byteCount` bytes.
    package func flush(_ ids: [UUID], above byteCount: Int) async throws(StorageError) {
        let chosen: [TableStore] = ids.compactMap { table($0) }
        guard chosen.flatMap(\.memtables).reduce(0, { $0 + $1.byteCount }) > byteCount else { return }
        try await maintenance.flusher.flush(ids)
    }
}
