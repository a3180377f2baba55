import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Checks one page of a token range or a partition. Used on loop 0; it reads and hashes on a shard.
///
///     read all replicas ─▶ hash their rows ─┬─ equal: look them up in the other table ─┬─▶ RowComparison.check
///                                           └─ different ──────────────────────────────┘
struct PageCheck: Sendable {
    /// Where the page ends; nil if it covers the whole command.
    private(set) var covered: ReadMark?
    private(set) var comparison: RowComparison

    private struct Rows: Sendable {
        var agreed: [(key: RowKey, probe: RowProbe)] = []
        var differing: [RowKey] = []
        var cost: Int = 0
    }

    private static let timeoutMilliseconds: UInt32 = 10_000

    /// Rows that cannot be checked now become suspects.
    ///
    /// - Parameter token: one of the command's tokens, all of which have the same replicas.
    init(_ pass: CheckPass, _ command: ReadCommand, at token: Token, _ scope: ViewScope, _ registry: ViewRegistry)
        async throws
    {
        let comparison: RowComparison = RowComparison(pass.side, scope, registry)
        self.comparison = comparison
        if let failure = registry.obstacle(at: token, scope) { throw failure }
        if scope.replicas(of: token).isEmpty { return }
        let warning: OversizedKeyWarning = try registry.entry(scope.table(.view)).oversizedKeys
        let byteLimit: Int = registry.checkThrottle.limit(256 << 10)
        let request: PageRequest = PageRequest(
            table: scope.table(pass.side), command: command, nowSeconds: comparison.content.now, graceStart: 0,
            rowLimit: byteLimit / 256, byteLimit: byteLimit)
        let index: Int = registry.node.replica.slices.shard(of: token)
        let (rows, covered): (Rows, ReadMark?) = try await registry.node.replica.run(on: index) { _ in
            let shard: ShardCoordination = registry.node.shards[index]
            do {
                let page: MergedPage = try await shard.reads.page(
                    request, scope.plan(token, on: shard), .all, ReadPolicy(speculation: .never, repairs: false),
                    timeoutMilliseconds: PageCheck.timeoutMilliseconds)
                return (try await PageCheck.rows(of: page, pass.side, comparison.content, warning), page.covered)
            } catch is PlacementMoved { throw ViewFailure.ringChange } catch is CoordinationFailure {
                throw ViewFailure(
                    "a replica is down, overloaded or healing, so a token range cannot be read on all replicas")
            }
        }
        self.covered = covered
        registry.checkThrottle.charge(rows.cost * scope.replicas(of: token).count)
        try await self.comparison.check(
            rows.differing + comparison.mismatches(among: rows.agreed, onAll: pass == .build))
        for key in self.comparison.deferred { registry.suspects.add(Suspect(table: request.table, key)) }
    }

    private static func rows(
        of merged: MergedPage, _ side: ViewSide, _ content: VisibleContent, _ warning: OversizedKeyWarning
    ) async throws -> Rows {
        var (rows, order, probes): (Rows, [RowKey], [RowKey: [RowProbe]]) = (Rows(), [], [:])
        for page in merged.pages {
            let local: LocalPage = try await LocalPage(page, upTo: merged.covered)
            rows.cost = max(rows.cost, local.cost)
            try await local.decode { key, row in
                let probe: RowProbe = try RowProbe(row, at: key, side, content)
                if probe != .invisible {
                    if probes[key] == nil { order.append(key) }
                    probes[key, default: []].append(probe)
                } else if side == .base {
                    try warning.warnIfOversized(row, at: key, from: content.projection, now: content.now)
                }
            }
        }
        for key in order {
            let found: [RowProbe] = probes[key] ?? []
            if found.count(where: { $0 == found[0] }) == merged.pages.count {
                rows.agreed.append((key, found[0]))
            } else {
                rows.differing.append(key)
            }
        }
        return rows
    }
}
