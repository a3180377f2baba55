import CQL

/// Tracks the size of a batch, so that an oversized batch is rejected before any of it is written.
struct BatchSize {
    private let limits: QueryLimits
    private var byteCount = 0
    private var partitionCount = 0

    init(_ limits: QueryLimits) {
        self.limits = limits
    }

    /// Encodes a partition's mutation and adds its size. A single-partition batch has no size limit.
    mutating func add(_ work: inout PartitionWork) throws {
        try work.encodeAhead()
        if let mutation = work.mutation {
            byteCount += mutation.count
        } else {
            // The mutation is not known until the partition is read, so estimate its size from the bound values.
            for step in work.steps where byteCount <= limits.batchFailByteCount {
                byteCount += step.bindings.values.reduce(16) { $0 + ($1.bytes?.count ?? 0) }
            }
        }
        partitionCount += 1
        if partitionCount > 1, byteCount > limits.batchFailByteCount {
            throw CQLError.invalid(message: "Batch too large")
        }
    }

    func warnings(_ workItems: [PartitionWork], _ kind: BatchStatement.Kind) -> [String] {
        guard workItems.count > 1 else { return [] }
        return BatchWarnings(kind: kind, tables: workItems.map(\.table), byteCount: byteCount, limits: limits).texts
    }
}
