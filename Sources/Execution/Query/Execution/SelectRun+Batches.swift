import DataModel
import Primitives
import Storage

/// Batched row processing. The result is the same as stepping row by row, but rows that are only returned or aggregated
/// are handled in bulk.
extension SelectRun {
    /// Consumes the cursor's next batch. Returns nil if the read continues.
    ///
    /// - Parameter stepCount: increased by the approximate cost of the batch, in cursor steps.
    func consumeBatch(from cursor: ReadCursor, _ stepCount: inout Int) throws -> Progress? {
        let batch: RowBatch = self.batch
        var limit: Int = plan.returnsEveryRow ? missingRowCount : batchRowLimit
        if limits.remainingInPartition < limit, plan.returnsEveryRow, plan.restrictions.namesPartitions {
            limit = max(1, limits.remainingInPartition)
        }
        let prefilter: RowPrefilter? = self.prefilter
        try cursor.fill(
            batch, limit: min(limit, batchSchedule.rowLimit(isBrief: permit?.hasLowPriority == true)), now: now)
        var remainingRows: UnsafeBufferPointer<RowBatch.Row> = batch.rows
        batchSchedule.recordAttempt(rowCount: remainingRows.count)
        if let last = remainingRows.last { batchSchedule.rowByteCount = last.body.count }
        while let first = remainingRows.first {
            if batch.arePartitions {
                try leavePartition()
                if isFull { return .pageIsFull }
                if isDone { return .finished }
            } else if partition.isSkipped {
                break
            }
            if let count = prefilter?.countRejected(remainingRows), count > 0 {
                rejectedRowCount &+= count
                rejectedByteCount &+= count &* remainingRows[count / 2].body.count
                partition.recordRow()
                tombstones.countLiveRows(count)
                stepCount += 1 + count / 8
                remainingRows = UnsafeBufferPointer(rebasing: remainingRows[count...])
                continue
            }
            let start: Int = rows.count
            let count: Int =
                first.mayBeUniform ? try consumeInBulk(remainingRows, arePartitions: batch.arePartitions) : 0
            if count == 0, batch.arePartitions {
                try enterPartition(key: first.key, staticRow: UnsafeRawBufferPointer(start: nil, count: 0))
            }
            let shouldContinue: Bool =
                count > 0 ? !isFull && !isDone : try consumeRow(first.clustering, first.body, cursor)
            guard shouldContinue else { return isDone ? .finished : .pageIsFull }
            if count > 0, !batch.arePartitions, limits.isPartitionDone { skipPartition(cursor) }
            stepCount += 1 + count / 16 + (rows.count - start) >> 12 + drainWorkSteps()
            remainingRows = UnsafeBufferPointer(rebasing: remainingRows[max(1, count)...])
        }
        return nil
    }

    /// Resets the work meter and returns its cost in steps. A batch cannot yield, so an expensive row disables batches.
    func drainWorkSteps() -> Int {
        let count: Int = bindings.meter.reset() >> 13
        if count >= SelectRun.stepsPerYield { batchSchedule.disable() }
        return count
    }

    /// Consumes the leading rows that need no per-row processing, and returns their number.
    private func consumeInBulk(_ batch: UnsafeBufferPointer<RowBatch.Row>, arePartitions: Bool) throws -> Int {
        var count = 0
        if let group {
            guard batch[0].body[0] == RowFlags.marker.rawValue, plan.aggregatesStoredRows, group.isOpen else {
                return 0
            }
            count = try group.add(leading: batch)
        } else if let projection {
            let rowLimit: Int = min(missingRowCount, arePartitions ? .max : limits.remainingInPartition)
            reserve(rowCount: batch.count)
            count = try projection.write(
                UnsafeBufferPointer(rebasing: batch.prefix(max(0, rowLimit))), key: arePartitions ? nil : held.key,
                to: &rows,
                byteLimit: min(limits.pageByteCount, byteLimit))
            guard rows.count <= byteLimit else { throw tooLarge }
            limits.countRows(count, arePartitions: arePartitions)
        }
        guard count > 0 else { return 0 }
        tombstones.countLiveRows(count)
        partition.recordRow()
        last.set(arePartitions ? batch[count - 1].key : held.key, batch[count - 1].clustering)
        return count
    }

    /// Reserves capacity for the rest of a long page, to avoid copying it repeatedly.
    private func reserve(rowCount count: Int) {
        guard rowCount >= 64, case let rowByteCount = rows.count / rowCount,
            rows.capacityByteCount - rows.count < count * rowByteCount
        else { return }
        rows.reserve(min(min(missingRowCount, 1 << 20) * (rowByteCount + rowByteCount / 16 + 1), 2 << 20))
    }
}

extension RowBatch.Row {
    /// False if its header shows a TTL, a tombstone or a collection, so that it has to be decoded.
    @inline(__always) fileprivate var mayBeUniform: Bool { body[0] <= RowFlags.marker.rawValue }
}

/// Decides when a read next tries a batch. Batches cost more than they save when rows must be merged, so the attempts
/// back off exponentially while they fail.
struct BatchSchedule {
    private static let maximumBackoff: Int = 64

    private var stepsUntilAttempt: Int = 4
    /// The number of steps to wait if the next attempt fails.
    private var backoff: Int = 1

    /// The size of a recent row, or a guess.
    var rowByteCount: Int = 16 << 10

    /// Returns how many rows a batch may have, so that it is copied quickly and its memory is reported in time.
    func rowLimit(isBrief: Bool) -> Int { max(2, (isBrief ? 16 << 10 : 512 << 10) / (128 + rowByteCount)) }

    var isDue: Bool { stepsUntilAttempt <= 0 }

    /// Starts another request, which tries a batch after its first step.
    mutating func restart() { (stepsUntilAttempt, backoff) = (1, 1) }

    mutating func countStep() { stepsUntilAttempt &-= 1 }

    /// Records an attempt, which has failed unless it returned several rows.
    mutating func recordAttempt(rowCount: Int) {
        stepsUntilAttempt = rowCount > 1 ? 0 : backoff
        backoff = rowCount > 1 ? 1 : min(backoff * 2, BatchSchedule.maximumBackoff)
    }

    mutating func disable() { stepsUntilAttempt = .max }
}

extension SelectPlan {
    /// The maximum number of rows per batch, which cannot yield. 0 if a row can cost much more than reading it.
    var batchRowLimit: Int {
        if callsUserFunctions { return 0 }
        // Batches bypass `ViewVisibility`.
        if table.views.isView { return 0 }
        let filters: [Filter] = restrictions.filters
        if filters.count + aggregates.count > 32 || filters.contains(where: \.analyzesText) || ranksText {
            return 0
        }
        if plainColumns == nil {
            if outputs.count > 256 || grouping.function != nil { return 0 }
            for case .call in outputs.map(\.selector) + aggregates.compactMap(\.argument) { return 0 }
        }
        // Comparing or adding decimals can take time quadratic in their size.
        let columns: [CompiledColumn] = filters.map(\.column) + aggregates.compactMap(\.argument).flatMap(\.columns)
        return columns.contains { $0.form.hasDecimals } ? 32 : .max
    }
}
