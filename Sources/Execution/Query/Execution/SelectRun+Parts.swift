import CQL
import DataModel
import Environment
import Primitives

/// Partial runs for partitions or shards that are read concurrently, and how they are merged.
extension SelectRun {
    /// The maximum size of the rows that one partial run buffers.
    static var partByteCount: Int { internalLimit(1 << 20, small: 300) }

    /// The token of the last partition examined.
    var reachedToken: Token {
        func token(_ key: UnsafeRawBufferPointer) -> Token { key.isEmpty ? .minimum : Token(ofKey: key.bytes) }
        return max(token(held.key), token(lastKey.unsafeBytes), sievedToken)
    }

    /// Returns a partial run, limited to the rows that this run can still use.
    func makePart() -> SelectRun {
        var bindings: Bindings = self.bindings
        bindings.work = WorkMeter()
        let part = SelectRun(
            plan: plan, bindings: bindings, ranking: ranking, limit: remaining, perPartitionLimit: perPartitionLimit,
            pageSize: pageSize == .max ? -1 : max(1, pageSize - rowCount), resuming: nil, tombstones: tombstones,
            pageByteCount: SelectRun.partByteCount, analyzedFilters: analyzedFilters,
            membershipFilters: membershipFilters)
        part.partitionStepCount = partitionStepCount
        part.innerPageSize = innerPageSize
        return part
    }

    /// Appends the rows of a partial run. Returns false, and appends nothing, if they do not fit.
    func take(_ part: SelectRun, isCut: Bool) throws(CQLError) -> Bool {
        guard !isCut, part.rowCount <= remaining, pageSize == .max || rowCount + part.rowCount <= pageSize,
            rows.count + part.rows.count <= SelectRun.maximumByteCount
        else { return false }
        beginCommand()
        tombstoneCount += part.tombstoneCount
        try tombstones.check(pageTombstoneCount)
        guard part.rowCount > 0 else { return true }
        part.rows.withUnsafeBytes { rows.write($0) }
        rowCount += part.rowCount
        remaining -= part.rowCount
        remainingInPartition = part.remainingInPartition
        mark(part.lastKey.unsafeBytes, part.lastMark.unsafeBytes)
        return true
    }

    /// Merges the aggregate state of a run whose rows follow those of this run.
    func absorb(_ part: SelectRun) throws(CQLError) {
        tombstoneCount += part.tombstoneCount
        guard let later = part.group, later.isOpen else { return }
        try group?.absorb(later)
        mark(part.lastKey.unsafeBytes, part.lastMark.unsafeBytes)
    }

    /// Returns the client warning for a read that scanned more than `limit` tombstones.
    func tombstoneWarnings(_ text: String, limit: Int) -> [String] {
        guard tombstones.isCounted, tombstoneCount > limit else { return [] }
        let key: [UInt8] = lastPartitionKey
        let token: String = key.isEmpty ? "unknown" : "\(Token(ofKey: key.span.bytes).value)"
        return [
            "Read \(rowCount) live rows and \(tombstoneCount) tombstone cells for query \(text.prefix(512)); token "
                + "\(token) (see tombstone_warn_threshold)"
        ]
    }
}
