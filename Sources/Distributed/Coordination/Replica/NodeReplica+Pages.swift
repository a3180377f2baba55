package import Cluster
import DataModel
import Environment
import Storage

extension NodeReplica {
    /// Reads a page for a coordinator on this node.
    ///
    /// - Throws: `ReplicaError`.
    package func page(_ request: PageRequest, _ trace: RequestTrace? = nil, within milliseconds: UInt32 = 60_000)
        async throws -> ReadPage
    {
        let admission: ReplicaAdmission = admit(shares: request.shares, within: milliseconds)
        defer { admission.permit.release() }
        return try await run(on: request.spreadingToken.map(slices.shard(of:)) ?? currentShard) { [self] replica in
            try await page(request, trace, from: replica, admission)
        }
    }

    var currentShard: Int { shards.firstIndex { $0.store.loop.isCurrent } ?? 0 }

    /// Admits a read of a coordinator on this node. The caller releases the permit.
    func admit(shares: Int, within milliseconds: UInt32) -> ReplicaAdmission {
        let reads: ReadScheduler = shards[0].store.reads
        return ReplicaAdmission(
            permit: ReadPermit(reads, reads.replicas, shares: shares),
            deadline: host.time.monotonicNanoseconds + UInt64(milliseconds) * 1_000_000, time: host.time)
    }

    /// Reads a page and applies its `Pushdown`. Called on the loop of `home`.
    func page(_ request: PageRequest, _ trace: RequestTrace?, from home: ReplicaShard, _ admission: ReplicaAdmission)
        async throws(ReplicaError) -> ReadPage
    {
        guard let table = home.store.table(request.table) else { throw .unknownTable(request.table) }
        trace?.addRead(request.command, of: table)
        // Get the stamp first, so that all rows are read after that truncation.
        let truncation: Int64 = truncations?.finished(request.table) ?? 0
        let writer: PageWriter = PageWriter(request)
        (writer.admission, writer.trace) = (admission, trace)
        do {
            try await admission.expect(table.readReservation)
            try await FragmentReader(request.table, on: self, from: home, into: writer)
                .read([request.command] + request.further)
            let page: ReadPage = try writer.page(after: truncation)
            trace?.addRows(live: page.liveRowCount, tombstones: page.tombstoneCount)
            return try await home.reduced(page, for: request, admission)
        } catch { throw ReplicaError(reading: error) }
    }
}

extension PageWriter {
    /// - Parameter truncation: the last one that had finished when the read began.
    func page(after truncation: Int64) throws(ReplicaError) -> ReadPage {
        if hasTooManyTombstones { throw .tooManyTombstones }
        var page: ReadPage = page()
        page.truncation = truncation
        return page
    }
}
