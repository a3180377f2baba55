import Cluster
import DataModel
import Environment
import Storage

/// Scans instead of using an index, for as long as the estimate prefers that.
///
/// An estimate can be far off, as when all matches are in one partition. The scan therefore advances in slices that grow, and
/// the matches after each slice are estimated again.
struct IndexBypass {
    let reader: ShardReader
    let read: SelectRead
    let choices: IndexChoices
    let context: RequestContext

    enum Outcome {
        /// No more rows are needed.
        case satisfied
        /// The command has been read to its end.
        case finished
        /// The index must find the matches of this rest, which may be the whole command.
        case declined(ReadCommand, AccessEstimate?)
    }

    /// Estimates the rest of a command. Slices that have not filled the page raise the number of matches that it may take.
    func estimate(_ command: ReadCommand, after scannedCount: Int = 0) async -> AccessEstimate? {
        let run: SelectRun = read.run
        let wantedCount: Int? = run.endsByCount && !run.plan.isAggregate ? run.missingRowCount + 4 * scannedCount : nil
        return await reader.estimateAccess(to: command, by: choices, run, wantedCount: wantedCount)
    }

    func scan(_ whole: ReadCommand) async throws -> Outcome {
        let run: SelectRun = read.run
        var (command, scannedCount): (ReadCommand, Int) = (whole, 0)
        while true {
            let estimate: AccessEstimate? = await estimate(command, after: scannedCount)
            guard let estimate, estimate.prefersScan else { return .declined(command, estimate) }
            let count: Int = max(
                8 * scannedCount,
                2 * min(run.missingRowCount, SelectRun.maximumInnerPageSize) + internalLimit(16, small: 0))
            var (slice, rest): (ReadCommand, ReadCommand?) = command.cut(afterShare: estimate.share(ofMatches: count))
            // Entire partitions are read in batches.
            if run.plan.table.clustering.isEmpty { slice.slices = [.everything] }
            context.trace?.add(
                "About \(Int(estimate.matchCount)) of \(Int(estimate.rowCount)) rows match: scanning instead of using the index"
            )
            read.hasPassedOverIndex = true
            // The index would not have met these tombstones.
            try await run.withoutTombstoneLimit { [slice] in
                try await reader.read([slice], endsInside: false, read, run.plan, context)
            }
            if !run.isPageFull, !run.isDone { try run.leavePartition() }
            if run.isPageFull || run.isDone { return .satisfied }
            guard let later = rest.take() else { return .finished }
            if read.endLatePage() { return .satisfied }
            (command, scannedCount) = (later, min(scannedCount + count, 1 << 50))
        }
    }
}
