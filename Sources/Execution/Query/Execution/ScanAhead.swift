import Cluster
import DataModel
import Environment
import Primitives
import Storage
import Synchronization

/// Scans later shards concurrently with the current one when the page is expected to need all their rows, as with a
/// selective filter. A page that one shard fills costs the other shards nothing.
///
/// `Sendable` is unchecked because its mutable state moves with the page, and only one shard uses it at a time.
final class ScanAhead: @unchecked Sendable {
    private let read: SelectRead
    private let command: ReadCommand
    private let group: ShardGroup
    private let trace: RequestTrace?
    /// The scans by shard. A scan returns nil if its shard has more rows than the page can use.
    private var parts: [Int: LoopWork<SelectRun?, any Error>] = [:]
    /// The first shard whose scan has not started.
    private var nextShard = 0
    private let isCancelled = Atomic(false)

    init(_ read: SelectRead, _ command: ReadCommand, _ group: ShardGroup, _ trace: RequestTrace?) {
        self.read = read
        self.command = command
        self.group = group
        self.trace = trace
    }

    /// Starts further shards, based on the page's progress while it is reading `shard`.
    func startShards(from shard: Int) {
        let (run, first): (SelectRun, Token) = (read.run, command.partitions.start.token)
        let last: Int = command.partitions.shards(group.slices).upperBound
        nextShard = max(nextShard, shard + 1)
        guard nextShard <= last else { return }
        let forecast = ScanForecast(
            covered: first...max(first, group.slices.tokens(of: shard).lowerBound, run.reachedToken),
            rowCount: run.rowCount, byteCount: run.rows.count, missingRowCount: run.missingRowCount)
        while nextShard <= last,
            forecast.includesAll(
                of: group.slices.tokens(of: nextShard).clamped(to: first...command.partitions.end.token),
                byteLimit: SelectRun.partByteCount)
        {
            trace?.add("Scanning shard \(nextShard) concurrently")
            let part: SelectRun = run.makePart()
            parts[nextShard] = group.start(on: nextShard) { [self] executor in
                let isCut: Bool = try await executor.reader.fill(part, of: read, command, trace) {
                    if isCancelled.load(ordering: .relaxed) { throw CancellationError() }
                }
                return isCut || part.isDone ? nil : part
            }
            nextShard += 1
        }
    }

    /// Adds all rows of a shard to the page. Returns false if the shard has to be read in order instead, as after a
    /// failure: it may lie beyond the end of the page, and if not, the read in order fails again.
    func appendRows(_ shard: Int) async throws -> Bool {
        guard let part = try? await parts.removeValue(forKey: shard)?.value(), part.rowCount < read.run.missingRowCount
        else { return false }
        return try read.run.append(part, isCut: false)
    }

    /// Cancels the scans of shards that the page did not reach.
    func cancel() { isCancelled.store(true, ordering: .relaxed) }
}
