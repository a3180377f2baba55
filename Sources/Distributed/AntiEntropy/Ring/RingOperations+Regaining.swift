import Cluster
import DataModel
import Environment

/// Unstreamed ranges that a change returns to their former owner, alongside replicas that may never have received the
/// rows.
struct RegainedRanges: Hashable, Sendable {
    let keyspace: String
    let keeper: NodeID
    let ranges: TokenRanges
    let replicas: [NodeID]
}

extension ClusterMetadata {
    /// The ranges with several replicas that members have stopped retaining as unstreamed.
    func regainedRanges(since before: ClusterMetadata) -> [RegainedRanges] {
        if before.retained == retained { return [] }
        let topology: Topology = Topology(self, local: .none)
        var found: [RegainedRanges] = []
        for (strategy, names) in keyspacesByStrategy {
            for name in names {
                for member in members where member.state != .left {
                    let released: TokenRanges = before.retained[name, member.id].unstreamed
                        .subtracting(retained[name, member.id].unstreamed)
                    if released.isEmpty { continue }
                    for placed in topology.placement(for: strategy).ranges where placed.replicas.natural.count > 1 {
                        let ranges: TokenRanges = released.intersection(TokenRanges([placed.range]))
                        if ranges.isEmpty { continue }
                        found.append(
                            RegainedRanges(
                                keyspace: name, keeper: member.id, ranges: ranges, replicas: placed.replicas.natural))
                    }
                }
            }
        }
        return found
    }

    /// Leaves regained ranges listed as unstreamed, so that backups reject them until they are repaired.
    mutating func retainRegained(since before: ClusterMetadata, except repaired: Set<RegainedRanges> = []) {
        for regained in regainedRanges(since: before) where !repaired.contains(regained) {
            retained[regained.keyspace, regained.keeper].addUnstreamed(regained.ranges, isPartial: false)
        }
    }
}

extension RingOperations {
    /// The maximum backoff between failed attempts. It is long because a repair may read a lot of data.
    private static let longestReleasePause: Duration = .seconds(300)

    /// Sends the rows of regained ranges to the other replicas, before a change ends.
    ///
    /// - Returns: the ranges that were repaired. The change does not wait for the others, which stay retained.
    func repairRegained(by change: RingChange, in metadata: ClusterMetadata) async throws -> Set<RegainedRanges> {
        let after: ClusterMetadata = try metadata.ending(change.id, after: change.stepEpoch)
        let cuts: RepairFlushTimes = RepairFlushTimes()
        var repaired: Set<RegainedRanges> = []
        for regained in after.regainedRanges(since: metadata) {
            guard regained.replicas.allSatisfy({ isReady($0, in: metadata) }) else { continue }
            guard services.log.current?.change(change.id) == change else { break }
            note(change, "Repairing the ranges that former owners have regained")
            do {
                for table in services.repairTables() where table.keyspace == regained.keyspace {
                    for range in regained.ranges.ranges {
                        let target: RepairTarget = RepairTarget(
                            table: table, range: range, replicas: regained.replicas,
                            shares: regained.replicas.map { _ in 1 }, isComplete: false,
                            datacenters: regained.replicas.map { after.member($0)?.datacenter ?? "" })
                        try await repair(target, cuts, in: metadata)
                    }
                }
                repaired.insert(regained)
            } catch RingFailure.unrepaired(let table, let reason) {
                note(change, "Could not repair \(table): \(reason). Its former owner will retry")
            }
        }
        return repaired
    }

    /// Repairs the ranges that this node both owns and retains as unstreamed, and then stops retaining them.
    func releaseRegainedLater() {
        guard releasing == nil, !isStopped, let metadata = services.log.current, !ownedUnstreamed(in: metadata).isEmpty
        else { return }
        releasing = host.background.run("release regained ranges", on: host.loops[0]) { [self] in
            await releaseRegained()
        }
    }

    /// Returns the error that tells whether the unstreamed ranges wait for the operator or only for this node's repair.
    func failure(retaining keyspaces: [String], in metadata: ClusterMetadata) -> RingFailure {
        let owned: [RebuildPlan.Recovery] = ownedUnstreamed(in: metadata)
        let foreign: [String] = keyspaces.filter { name in
            let ranges: TokenRanges = owned.first { $0.keyspace == name }?.ranges ?? TokenRanges.none
            return !metadata.retained[name, local].unstreamed.subtracting(ranges).isEmpty
        }
        return foreign.isEmpty ? .repairsRegained(keyspaces: keyspaces) : .retainsRanges(keyspaces: foreign)
    }

    private func releaseRegained() async {
        defer { releasing = nil }
        var pause: Duration = settings.retryDelay
        while !isStopped {
            do { try await host.time.sleep(for: pause) } catch { return }
            guard let metadata = services.log.current, !ownedUnstreamed(in: metadata).isEmpty else { return }
            for recovery in ownedUnstreamed(in: metadata, where: { isReady($0, in: metadata) }) {
                do { try await release(recovery, in: metadata) } catch {
                    if isStopped { return }
                    var reason: String = "\(error)"
                    if case RingFailure.unrepaired(_, let cause) = error { reason = cause }
                    services.keepsRegained(recovery.keyspace, reason)
                    pause = min(pause * 2, RingOperations.longestReleasePause)
                }
            }
        }
    }

    /// A replica that has yet to mark the ranges that it has gained would discard what a repair brings it.
    private func isReady(_ replica: NodeID, in metadata: ClusterMetadata) -> Bool {
        isAlive(replica) && metadata.missed.of(replica).isEmpty
    }

    /// Empty while the ring changes.
    ///
    /// - Parameter accepts: must hold for all replicas of a range.
    private func ownedUnstreamed(
        in metadata: ClusterMetadata, where accepts: (NodeID) -> Bool = { _ in true }
    ) -> [RebuildPlan.Recovery] {
        guard metadata.changes.isEmpty, !metadata.keyspaces(unstreamedAt: local).isEmpty else { return [] }
        let topology: Topology = Topology(metadata, local: local)
        var found: [RebuildPlan.Recovery] = []
        for (strategy, names) in metadata.keyspacesByStrategy {
            let owned: [RingRange] = topology.placement(for: strategy).ranges.filter {
                $0.replicas.natural.contains(local) && $0.replicas.natural.allSatisfy(accepts)
            }.map(\.range)
            for name in names where !metadata.isChangingReplication(of: name) {
                let ranges: TokenRanges = metadata.retained[name, local].unstreamed.intersection(TokenRanges(owned))
                if !ranges.isEmpty { found.append((name, local, ranges)) }
            }
        }
        return found
    }

    private func release(_ recovery: RebuildPlan.Recovery, in metadata: ClusterMetadata) async throws {
        guard await services.placementControl.settle(at: metadata.placementEpoch, within: settings.changeTimeout) else {
            return
        }
        try await repair([recovery])
        _ = try await services.log.change(timeout: settings.changeTimeout) { before in
            guard before.placementEpoch == metadata.placementEpoch,
                !before.isChangingReplication(of: recovery.keyspace)
            else { return nil }
            var after: ClusterMetadata = before
            after.retained[recovery.keyspace, recovery.node].subtract(recovery.ranges)
            after.expireFeeds(recoveredSince: before)
            return after.retained == before.retained ? nil : after
        }
    }
}
