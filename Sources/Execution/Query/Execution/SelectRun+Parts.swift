import CQL
import Coordination
import DataModel
import Environment
import Primitives

/// Partial runs for partitions or shards that are read concurrently, and how they are merged.
extension SelectRun {
    /// Whether it combines all rows into one, and subsets of them can be aggregated separately.
    var aggregatesInParts: Bool { plan.groupColumnCount == 0 && group?.isMergeable == true }

    /// Returns a partial run, limited to the rows that this run can still use.
    func makePart() -> SelectRun {
        var bindings: Bindings = self.bindings
        bindings.meter = WorkMeter()
        bindings.resultMemory = bindings.resultMemory?.makePart()
        let part = SelectRun(
            plan: plan, bindings: bindings, ranking: ranking, limit: limits.remaining,
            perPartitionLimit: limits.perPartitionLimit,
            pageSize: limits.pageSize == .max ? -1 : max(1, limits.pageSize - rowCount), resuming: nil,
            tombstones: tombstoneLimit, pageByteCount: FragmentReader.partByteCount, filters: filters)
        part.partitionStepCount = partitionStepCount
        part.permit = permit
        part.tombstones = TombstoneCounter(innerPageSize: tombstones.innerPageSize)
        return part
    }

    /// Appends the rows of a partial run. Returns false, and appends nothing, if they do not fit.
    func append(_ part: SelectRun) throws(CQLError) -> Bool {
        guard limits.hasRoom(for: part.rowCount), rows.count + part.rows.count <= byteLimit
        else { return false }
        tombstones.add(part.tombstones)
        rejectedRowCount += part.rejectedRowCount
        try tombstoneLimit.check(part.tombstones.pageCount)
        guard part.rowCount > 0 else { return true }
        part.rows.withUnsafeBytes { rows.write($0) }
        limits.append(part.limits)
        last.set(part.last.key.unsafeBytes, part.last.clustering.unsafeBytes)
        return true
    }

    /// Merges the aggregate state of a run whose rows follow those of this run.
    func mergeAggregates(_ part: SelectRun) throws(CQLError) {
        tombstones.add(part.tombstones)
        rejectedRowCount += part.rejectedRowCount
        guard let later = part.group, later.isOpen else { return }
        try group?.merge(later)
        last.set(part.last.key.unsafeBytes, part.last.clustering.unsafeBytes)
    }

    /// Returns the client warning for a read that scanned more than `limit` tombstones.
    func tombstoneWarnings(_ text: String, limit: Int) -> [String] {
        guard tombstoneLimit.isCounted, tombstoneCount > limit else { return [] }
        let key: [UInt8] = lastPartitionKey
        let token: String = key.isEmpty ? "unknown" : "\(Token(ofKey: key.span.bytes).value)"
        return [
            "Read \(rowCount) live rows and \(tombstoneCount) tombstone cells for query \(text.prefix(512)); token "
                + "\(token) (see tombstone_warn_threshold)"
        ]
    }
}
