import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Compares single view rows with their base rows on all replicas, and corrects them.
///
///     ticket ─▶ read the view row ─▶ read and repair the base row ─▶ RowCorrection ─▶ all view replicas
struct RowFixer: Sendable {
    /// A view row that was written, with `RowCorrection.overrides`.
    typealias Fix = (key: RowKey, overrides: Bool)

    let node: NodeCoordination
    let writers: [ViewWriter]
    let scope: ViewScope

    private static let timeoutMilliseconds: UInt32 = 5_000
    /// A replica that has not finished a truncation after this long has missed it.
    private static let truncationTimeoutMicroseconds: Int64 = 60_000_000

    /// Also fixes the row that the base row implies, if that has another key. Called on any loop.
    func fix(_ key: RowKey, base: RowKey?) async throws -> [Fix] {
        var (fixes, other): ([Fix], RowKey?) = try await fixOne(key, base: base)
        if let other, other != key { fixes += try await fixOne(other, base: base).0 }
        if !fixes.isEmpty { reached(.viewRowFixed) }
        return fixes
    }

    private func fixOne(_ key: RowKey, base: RowKey?) async throws -> ([Fix], RowKey?) {
        let index: Int = node.replica.slices.shard(of: key.token)
        do {
            return try await node.replica.run(on: index) { _ in try await correct(key, base, on: index) }
        } catch let failure as CoordinationFailure {
            throw ViewFailure("a row could not be read or written on all replicas: \(failure)")
        }
    }

    private func correct(_ key: RowKey, _ baseKey: RowKey?, on index: Int) async throws -> ([Fix], RowKey?) {
        let shard: ShardCoordination = node.shards[index]
        let ticket: WriteTicket = writers[index].ticket(for: scope.table(.base))
        let stored: [ReadPage] = try await read(key, .view, on: shard)
        var base: DecodedRow = DecodedRow()
        if let baseKey { base = try await row(baseKey, in: read(baseKey, .base, on: shard)) }
        let content: VisibleContent = VisibleContent(scope.projection, now: shard.replica.trustedSeconds)
        let correction: RowCorrection = try RowCorrection(
            stored: try await row(key, in: stored), at: key, base: base, at: baseKey, content)
        let expected: VisibleContent.Digest? = try content.digest(of: correction.row, at: key, .view)
        for page in stored {
            if try content.digest(of: try await row(key, in: [page]), at: key, .view) == expected { continue }
            try await write(ViewRow(table: scope.table(.view), key: key, row: correction.row), ticket, on: shard)
            return ([(key, correction.overrides)], correction.implied?.key)
        }
        return ([], correction.implied?.key)
    }

    /// Returns one page if all replicas agree, and otherwise one for each.
    private func read(_ key: RowKey, _ side: ViewSide, on shard: ShardCoordination) async throws -> [ReadPage] {
        let (table, time): (UUID, any TimeSource) = (scope.table(side), node.services.host.time)
        let merged: MergedPage = try await shard.reads.page(
            LocalPage.request(key.command, of: table, now: time.wallSeconds), scope.plan(key.token, on: shard), .all,
            ReadPolicy(speculation: .never, repairs: side == .base), timeoutMilliseconds: RowFixer.timeoutMilliseconds)
        guard shard.view.placementEpoch == scope.epoch else { throw ViewFailure.ringChange }
        // The ticket admits rows from a replica that has not yet performed a truncation that has begun here.
        let stamp: Int64 = node.services.truncations.started(table)
        if merged.pages.contains(where: { $0.truncation < stamp }),
            stamp > time.wallMicroseconds - RowFixer.truncationTimeoutMicroseconds
        {
            throw ViewFailure("the table is being truncated")
        }
        return merged.pages
    }

    private func row(_ key: RowKey, in pages: [ReadPage]) async throws -> DecodedRow {
        let scan: RowScan = RowScan(MergedPage(pages: pages, covered: nil).cursor(isReversed: false))
        let body: [UInt8] = try await scan.next()?.body ?? []
        return try DecodedRow(body, shadow: scan.shadow(of: key.clustering))
    }

    private func write(_ update: ViewRow, _ ticket: WriteTicket, on shard: ShardCoordination) async throws {
        let store: ShardStore = shard.replica.store
        for mutation in update.mutations(byteLimit: store.log.mutationLimit) {
            guard mutation.count <= store.log.mutationLimit else {
                throw ViewFailure(
                    "a value and its view key, at token \(update.key.token.value), exceed half of commitlog_segment_size; "
                        + "raise that setting or shorten the value")
            }
            let (plan, outcome): (ReplicaPlan, WriteOutcome) = (
                try scope.plan(update.key.token, on: shard), WriteOutcome()
            )
            shard.writes.write(
                mutation.span.bytes, to: store.table(update.table), plan, positions: plan.allPositions, ticket: ticket,
                timeoutMilliseconds: RowFixer.timeoutMilliseconds, observer: outcome, tag: 0)
            try await outcome.wait().get()
        }
    }

}

/// Confined to its loop; `Sendable` is unchecked for that reason.
private final class WriteOutcome: Awaited<Result<Void, any Error>>, WriteObserver, @unchecked Sendable {
    func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {
        finish(failure.map { .failure($0) } ?? .success(()))
    }
}
