import CQL

/// Client warnings for batches that are large, or that gain nothing from batching.
struct BatchWarnings {
    let kind: BatchStatement.Kind
    /// The table of each partition that the batch changed, in order.
    let tables: [CompiledTable]
    /// The total size of the batch's mutations.
    let byteCount: Int
    var limits = QueryLimits()

    /// Whether a batch of several partitions gets neither a warning nor an error.
    static func isWithinLimits(_ kind: BatchStatement.Kind, partitionCount: Int, byteCount: Int, _ limits: QueryLimits)
        -> Bool
    {
        byteCount <= min(limits.batchWarnByteCount, limits.batchFailByteCount)
            && (kind != .unlogged || partitionCount <= limits.unloggedBatchPartitionWarnCount)
    }

    /// The warnings, with Cassandra's exact text because tools match on it.
    var texts: [String] {
        let isLarge: Bool = tables.count > 1 && byteCount > limits.batchWarnByteCount
        let spansManyPartitions: Bool = kind == .unlogged && tables.count > limits.unloggedBatchPartitionWarnCount
        guard isLarge || spansManyPartitions else { return [] }
        let names: [String] = tableNames
        let joined: String = names.joined(separator: ", ")
        var texts: [String] = []
        if isLarge {
            let excess: Int = byteCount - limits.batchWarnByteCount
            texts.append(
                "Batch for [\(joined)] is of size \(BatchWarnings.size(byteCount)), exceeding specified threshold of "
                    + "\(BatchWarnings.size(limits.batchWarnByteCount)) by \(BatchWarnings.size(excess)).")
        }
        if spansManyPartitions {
            texts.append(
                "Unlogged batch covering \(tables.count) partitions detected against "
                    + "table\(names.count == 1 ? "" : "s") [\(joined)]. "
                    + "You should use a logged batch for atomicity, or asynchronous writes for performance.")
        }
        return texts
    }

    private var tableNames: [String] {
        var seen: Set<ObjectIdentifier> = []
        return tables.filter { seen.insert(ObjectIdentifier($0)).inserted }.map { $0.keyspace + "." + $0.name }
    }

    /// Formats a size with three decimal places, such as `5.000KiB`. Sizes below 1 KiB are whole bytes.
    static func size(_ byteCount: Int) -> String {
        let units: [(shift: Int, name: String)] = [(30, "GiB"), (20, "MiB"), (10, "KiB")]
        guard let unit = units.first(where: { byteCount >> $0.shift > 0 }) else { return "\(byteCount)B" }
        let thousandths: Int = (byteCount * 1000 + 1 << (unit.shift - 1)) >> unit.shift
        let digits = String(thousandths % 1000)
        let zeros = String(repeating: "0", count: 3 - digits.count)
        return "\(thousandths / 1000).\(zeros)\(digits)\(unit.name)"
    }
}
