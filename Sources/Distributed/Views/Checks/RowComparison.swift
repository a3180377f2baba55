import Cluster
import Coordination
import DataModel
import Environment
import Primitives

/// Compares rows of a base table or a view with their counterparts, and fixes those that differ. Used on loop 0.
///
/// It compares hashes in batches, so that only the rows that differ are read at ALL.
struct RowComparison: Sendable {
    let registry: ViewRegistry
    let scope: ViewScope
    let side: ViewSide
    let content: VisibleContent
    private(set) var findings: CheckFindings = CheckFindings()
    /// The rows that could not be checked, and one of the reasons.
    private(set) var deferred: [RowKey] = []
    private(set) var obstacle: String?

    private static let probeTimeout: Duration = .seconds(20)
    private static let concurrentFixCount: Int = 16
    /// The throttle cost of single-row reads, in bytes.
    private static let probeCost: Int = 512
    private static let fixCost: Int = 4 << 10

    init(_ side: ViewSide, _ scope: ViewScope, _ registry: ViewRegistry) {
        (self.registry, self.scope, self.side) = (registry, scope, side)
        content = VisibleContent(scope.projection, now: registry.host.time.wallSeconds)
    }

    /// In older formats a view row does not always tell the key of its base row. The switch of formats starts a check.
    private var isPossible: Bool { side == .base || registry.formats >= .exactViewKeys }

    /// Returns the rows that differ from their counterparts on one live replica, or on all of them.
    func mismatches(among rows: [(key: RowKey, probe: RowProbe)], onAll: Bool) async throws -> [RowKey] {
        let found: [[RowProbe]] = try await probe(rows.map(\.probe.counterpart), side.other) { token in
            onAll ? scope.replicas(of: token) : nearestReplica(of: token).map { [$0] } ?? []
        }
        return zip(rows, found).filter { row, probes in probes.isEmpty || probes.contains { $0.hash != row.probe.hash }
        }.map(\.0.key)
    }

    /// Checks rows on all their replicas, and on all those of their counterparts.
    mutating func check(_ candidates: [RowKey]) async throws {
        guard isPossible else { return }
        let keys: [RowKey] = candidates.filter { admit($0, needing: [$0]) }
        var agreed: [(key: RowKey, probe: RowProbe)] = []
        var differing: [(key: RowKey, counterpart: RowKey?)] = []
        for (key, probes) in zip(keys, try await probe(keys, side, on: scope.replicas)) {
            var seen: Set<RowKey?> = []
            let counterparts: [RowKey?] = probes.filter { $0 != .invisible }.map(\.counterpart).filter {
                seen.insert($0).inserted
            }
            guard !counterparts.isEmpty, admit(key, needing: counterparts) else { continue }
            if probes.allSatisfy({ $0 == probes[0] }) {
                agreed.append((key, probes[0]))
            } else {
                differing += counterparts.map { (key, $0) }
            }
        }
        let mismatched: Set<RowKey> = Set(try await mismatches(among: agreed, onAll: true))
        differing += agreed.filter { mismatched.contains($0.key) }.map { ($0.key, $0.probe.counterpart) }
        for start in stride(from: 0, to: differing.count, by: RowComparison.concurrentFixCount) {
            try await fix(Array(differing[start...].prefix(RowComparison.concurrentFixCount)))
        }
    }

    /// Defers a row unless all replicas of some keys can take part.
    private mutating func admit(_ key: RowKey, needing others: [RowKey?]) -> Bool {
        for case let other? in others {
            guard let failure = registry.obstacle(at: other.token, scope) else { continue }
            deferred.append(key)
            obstacle = failure.description
            return false
        }
        return true
    }

    private mutating func fix(_ rows: [(key: RowKey, counterpart: RowKey?)]) async throws {
        try registry.requireRing(scope.epoch)
        registry.checkThrottle.charge(rows.count * RowComparison.fixCost)
        let fixer: RowFixer = RowFixer(node: registry.node, writers: registry.writers, scope: scope)
        let results: [Result<[RowFixer.Fix], any Error>] = await registry.concurrently(rows) { [side] row in
            guard side == .base, let view = row.counterpart else {
                return try await fixer.fix(row.key, base: row.counterpart)
            }
            return try await fixer.fix(view, base: row.key)
        }
        let entry: ViewRegistry.Entry = try registry.entry(scope.table(.view))
        for (row, result) in zip(rows, results) {
            do {
                for fix in try result.get() {
                    findings.noteFix(of: fix.key)
                    if fix.overrides, let base = side == .base ? row.key : row.counterpart {
                        entry.overrides.add(base, at: registry.now)
                    }
                }
            } catch {
                deferred.append(row.key)
                obstacle = "\(error)"
            }
        }
    }

    private func nearestReplica(of token: Token) -> NodeID? {
        let (set, services): (ReplicaSet, NodeCoordination.Services) = (
            scope.placement.replicas(of: token), registry.node.services
        )
        if set.containsNatural(services.local) { return services.local }
        let alive: [Int] = set.natural.indices.filter { services.liveness.isAlive(set.natural[$0]) }
        return (alive.first { set.isLocal[$0] } ?? alive.first).map { set.natural[$0] }
    }

    private func probe(_ keys: [RowKey?], _ side: ViewSide, on replicas: (Token) -> [NodeID]) async throws
        -> [[RowProbe]]
    {
        var byNode: [NodeID: [Int]] = [:]
        for case (let index, let key?) in keys.enumerated() {
            for node in replicas(key.token) { byNode[node, default: []].append(index) }
        }
        let groups: [(key: NodeID, value: [Int])] = byNode.sorted { $0.key < $1.key }
        let responses: [Result<[UInt8], any Error>] = await registry.concurrently(groups) { group in
            registry.checkThrottle.charge(group.value.count * RowComparison.probeCost)
            let request: CheckRequest = CheckRequest(
                .probe(side, group.value.compactMap { keys[$0] }), scope, nowSeconds: content.now)
            return try await registry.sendRequest(
                group.key, .viewCheck, request.bytes, timeout: RowComparison.probeTimeout)
        }
        var probes: [[RowProbe]] = keys.map { _ in [] }
        for (group, response) in zip(groups, responses) {
            let bytes: [UInt8] = try response.get()
            var reader: ByteReader = ByteReader(bytes.span.bytes)
            for index in group.value { probes[index].append(try RowProbe(from: &reader)) }
        }
        return probes
    }
}
