import CQL
import DataModel
import Environment
import Primitives

/// Runs for single partitions, or for the shards of a range, that were read at the same time, and what becomes of them.
extension SelectRun {
    /// The most bytes of rows that are kept of one partition or shard of several.
    static var partByteCount: Int { internalLimit(1 << 20, small: 300) }

    /// Of the last partition that was looked at.
    var reachedToken: Token {
        func token(_ key: UnsafeRawBufferPointer) -> Token { key.isEmpty ? .minimum : Token(ofKey: key.bytes) }
        return max(token(held.key), token(lastKey.unsafeBytes), sievedToken)
    }

    /// A run for one partition, which takes no more than this one could still use.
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

    /// Takes the rows of a partition that was read apart; false when they do not fit, and nothing was taken then.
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

    /// Adds what the aggregates of another run have seen, of rows behind those of this one.
    func absorb(_ part: SelectRun) throws(CQLError) {
        tombstoneCount += part.tombstoneCount
        guard let later = part.group, later.isOpen else { return }
        try group?.absorb(later)
        mark(part.lastKey.unsafeBytes, part.lastMark.unsafeBytes)
    }

    /// What the client is told of the tombstones that were passed.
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
