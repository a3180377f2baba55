package import Cluster
package import DataModel
import Environment
import Primitives

/// The operator commands for one node's ranges: rebuild and cleanup.
extension RingOperations {
    /// Fetches all ranges that this node owns from one datacenter, or from any.
    ///
    /// - Parameters:
    ///   - keyspaces: nil for all.
    ///   - tell: called with what the rebuild is waiting for.
    ///   - omitted: called before each fetch with the needed replicas that are down.
    package func rebuild(
        from datacenter: String?, keyspaces: [String]?, _ tell: @Sendable (String) throws -> Void = { _ in },
        omitted: @Sendable ([NodeID]) -> Void = { _ in }
    ) async throws {
        let (recovered, epoch): ([RebuildPlan.Recovery], UInt64) = try await fetchOwnedRanges(
            from: datacenter, keyspaces: keyspaces, tell, omitted)
        if recovered.isEmpty { return }
        try tell("Repairing the recovered ranges")
        do { try await repair(recovered) } catch {
            if services.log.current?.placementEpoch == epoch { throw error }
            // The ring has changed, so the former owners keep the ranges in any case.
            return
        }
        // All replicas have them now, so `cleanup` may delete them.
        _ = try await services.log.change(timeout: settings.changeTimeout) { before in
            guard before.placementEpoch == epoch else { return nil }
            var after: ClusterMetadata = before
            for (keyspace, node, ranges) in recovered {
                let kept: TokenRanges = after.retained[keyspace, node].unstreamed.intersection(ranges)
                after.retainUnconfirmed(kept, of: keyspace, by: node)
            }
            after.expireFeeds(recoveredSince: before)
            return after
        }
    }

    /// Sends recovered rows to the other replicas, which may be new too and count as complete without them.
    func repair(_ recovered: [RebuildPlan.Recovery]) async throws {
        guard let metadata = services.log.current else { throw MetadataFailure.notStarted }
        let topology: Topology = Topology(metadata, local: local)
        let cuts: RepairFlushTimes = RepairFlushTimes()
        for table in services.repairTables() {
            var options: RepairOptions = RepairOptions(keyspace: table.keyspace)
            for range in TokenRanges(recovered.filter { $0.keyspace == table.keyspace }.flatMap(\.ranges.ranges)).ranges
            {
                options.range = range
                let plan: RepairPlan = try RepairPlan(
                    options, tables: [table], topology: topology, local: local, isAlive: isAlive)
                for target in plan.targets { try await repair(target, cuts, in: metadata) }
            }
        }
    }

    func repair(_ target: RepairTarget, _ cuts: RepairFlushTimes, in metadata: ClusterMetadata) async throws {
        try Task.checkCancellation()
        do {
            try await LoopWork<Void, any Error>("repair recovered ranges", on: host.loops[0], of: host) { [services] in
                try await RepairSession(
                    target, RepairStrategy(), local: services.local, messenger: services.messenger, host: services.host,
                    loop: services.host.loops[0], cuts: cuts
                ).run()
            }.value()
        } catch let failure as RepairFailure {
            // A dropped table needs no repair.
            guard services.repairTables().contains(where: { $0.id == target.table.id }) else { return }
            throw RingFailure.unrepaired(
                table: "\(target.table.keyspace).\(target.table.name)",
                reason: failure.message { metadata.member($0)?.internode.hostText ?? $0.description })
        }
    }

    /// Fetches again if ranges have moved meanwhile: a source that has cleaned them up has streamed nothing.
    ///
    /// - Returns: the ranges that former owners no longer need to retain. Empty if the ring changed during the last
    ///   fetch, because this node may have handed a range over before its rows arrived.
    private func fetchOwnedRanges(
        from datacenter: String?, keyspaces: [String]?, _ tell: @Sendable (String) throws -> Void,
        _ omitted: @Sendable ([NodeID]) -> Void
    ) async throws -> (recovered: [RebuildPlan.Recovery], placementEpoch: UInt64) {
        var fetched: (plan: RebuildPlan, epoch: UInt64)?
        while true {
            if let fetched, services.log.current?.placementEpoch == fetched.epoch {
                return (fetched.plan.recovered, fetched.epoch)
            }
            try await waitForReplication(of: keyspaces, tell)
            guard let metadata = services.log.current else { throw MetadataFailure.notStarted }
            let plan = try RebuildPlan(
                of: local, from: datacenter, keyspaces: keyspaces, in: metadata, isAlive: isAlive)
            if let fetched, Set(fetched.plan.parts).isSuperset(of: plan.parts) { return ([], fetched.epoch) }
            omitted(plan.missing.sorted())
            let id: UUID = .version4(high: host.entropy.next(), low: host.entropy.next())
            var pull: RangePull = RangePull(id: id, title: "Rebuild", parts: plan.parts)
            pull.heldKeyspaces = Set(plan.parts.flatMap(\.keyspaces)).sorted()
            intactRebuilds[id] = plan
            defer { intactRebuilds[id] = nil }
            do {
                try await services.receiver.pull(pull) { _, _ in }
                // A source may have lost a range and regained it, which leaves the next plan the same.
                fetched = intactRebuilds[id] == nil ? nil : (plan, metadata.placementEpoch)
            } catch StreamFailure.cancelled where services.log.current?.placementEpoch != metadata.placementEpoch {
                // A cleanup has canceled the pull, because this node has lost some of the ranges.
                fetched = nil
            }
        }
    }

    /// Deletes this node's data in ranges from an earlier ownership, by keyspace. It must not have served them since.
    package func discardStaleRows(in ranges: [String: TokenRanges]) async throws { try await cleaner.discard(ranges) }

    /// Immediately removes the data of `keyspaces` that this node does not own.
    ///
    /// - Parameter isForced: whether to include ranges that were never streamed to their new owners.
    /// - Throws: `RingFailure` if it has kept such ranges, after it has removed the others.
    package func cleanup(
        _ keyspaces: [String]?, isForced: Bool = false, _ tell: @Sendable (String) throws -> Void = { _ in }
    ) async throws {
        try await waitForReplication(of: keyspaces, tell)
        if isForced { try await giveUpUnstreamedRanges(of: keyspaces) }
        guard let metadata = services.log.current else { throw MetadataFailure.notStarted }
        if let change = metadata.changes.first(where: { $0.target == nil }) {
            throw RingChangeRefused.busy(with: change)
        }
        let isSettled: Bool = await services.placementControl.settle(
            at: metadata.placementEpoch, within: settings.changeTimeout)
        guard isSettled, try await cleaner.clean(keyspaces, .unconfirmed(.wholeRing)) else {
            throw RingFailure.interrupted
        }
        let local: NodeID = self.local
        let names: [String] = (keyspaces ?? metadata.schema.keyspaces.keys.sorted())
        let unstreamed: [String] = names.filter { !metadata.retained[$0, local].unstreamed.isEmpty }
        guard unstreamed.isEmpty else { throw failure(retaining: unstreamed, in: metadata) }
        guard names.contains(where: { !metadata.retained[$0, local].isEmpty }) else { return }
        _ = try await services.log.change(timeout: settings.changeTimeout) { before in
            var after: ClusterMetadata = before
            for name in names where before.retained[name, local] == metadata.retained[name, local] {
                after.retained[name, local] = .none
            }
            return after
        }
    }

    /// Must come before the deletion: a range that is partly deleted may have rows without their tombstones, so no rebuild
    /// may fetch it. If the cleanup is interrupted, the automatic one finishes it.
    private func giveUpUnstreamedRanges(of keyspaces: [String]?) async throws {
        _ = try await services.log.change(timeout: settings.changeTimeout) { [local] before in
            if let change = before.changes.first(where: { $0.target == nil }) {
                throw RingChangeRefused.busy(with: change)
            }
            var after: ClusterMetadata = before
            for name in before.keyspaces(unstreamedAt: local) where keyspaces?.contains(name) ?? true {
                guard !before.isChangingReplication(of: name) else { throw RingFailure.interrupted }
                after.retained[name, local].subtract(before.retained[name, local].unstreamed)
            }
            return after.retained == before.retained ? nil : after
        }
    }
}

/// The sources from which a rebuild fetches each range.
struct RebuildPlan: Sendable {
    typealias Recovery = (keyspace: String, node: NodeID, ranges: TokenRanges)

    private(set) var parts: [RangePull.Part] = []
    /// The ranges that are fetched from former owners that never streamed them. Omits ranges that are moving, because
    /// their next owner may have streamed them already, and ranges with a replica down, because they cannot be
    /// repaired.
    private(set) var recovered: [Recovery] = []
    /// The keyspaces in which anything is fetched from such former owners.
    private var retainedKeyspaces: Set<String> = []
    /// The replicas that are down, and without which the sources do not intersect every quorum or a range stays retained.
    private(set) var missing: Set<NodeID> = []
    private let placementEpoch: UInt64

    init(
        of local: NodeID, from datacenter: String?, keyspaces: [String]?, in metadata: ClusterMetadata,
        isAlive: (NodeID) -> Bool
    ) throws(RebuildFailure) {
        self.placementEpoch = metadata.placementEpoch
        let topology = Topology(metadata, local: local)
        var soleReplicaFailure: RebuildFailure?
        for (strategy, names) in metadata.keyspacesByStrategy {
            for name in names where keyspaces?.contains(name) ?? true {
                let keepers: [(node: NodeID, ranges: TokenRanges)] = metadata.members
                    .map { ($0.id, metadata.retained[name, $0.id].unstreamed) }.filter {
                        $0.0 != local && !$0.1.isEmpty
                    }
                var bySources: [[NodeID]: [RingRange]] = [:]
                for placed in topology.placement(for: strategy).ranges where placed.replicas.contains(local) {
                    var failure: RebuildFailure = RebuildFailure(
                        keyspace: name, range: placed.range, datacenter: datacenter)
                    var open = TokenRanges([placed.range])
                    for keeper in keepers {
                        let common: TokenRanges = keeper.ranges.intersection(TokenRanges([placed.range]))
                        if common.isEmpty { continue }
                        guard isAlive(keeper.node) else {
                            failure.formerOwner = metadata.member(keeper.node)?.internode.hostText
                            throw failure
                        }
                        bySources[[keeper.node], default: []] += common.ranges
                        retainedKeyspaces.insert(name)
                        let down: [NodeID] = placed.replicas.natural.filter { !isAlive($0) }
                        missing.formUnion(down)
                        if down.isEmpty, placed.replicas.isSettled, metadata.replicationChange(of: name) == nil {
                            recovered.append((name, keeper.node, common))
                        }
                        open = open.subtracting(common)
                    }
                    let (sources, down): ([NodeID], [NodeID]) = RebuildPlan.sources(
                        placed.replicas, local, datacenter, topology, isAlive,
                        needsAll: RebuildPlan.mayBeRecovered(placed, of: name, in: metadata))
                    if !ClusterMetadata.builtInKeyspaces.contains(name) { missing.formUnion(down) }
                    if !sources.isEmpty { bySources[sources, default: []] += placed.range.unwrapped }
                    let isExcused: Bool = open.isEmpty || ClusterMetadata.builtInKeyspaces.contains(name)
                    if !sources.isEmpty || isExcused { continue }
                    guard datacenter == nil, placed.replicas.natural == [local] else { throw failure }
                    soleReplicaFailure = soleReplicaFailure ?? failure
                }
                for (sources, ranges) in bySources.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
                    parts.append(
                        RangePull.Part(
                            strategy: strategy, keyspaces: [name], ranges: TokenRanges(ranges), sources: sources))
                }
            }
        }
        // A range that no other node has must not keep the retained ones from being recovered.
        if let soleReplicaFailure, retainedKeyspaces.isEmpty { throw soleReplicaFailure }
    }

    /// Whether every source still owns or retains what is fetched from it.
    func hasSources(in metadata: ClusterMetadata) -> Bool {
        if metadata.placementEpoch <= placementEpoch { return true }
        let topology: Topology = Topology(metadata, local: .none)
        for (strategy, names) in metadata.keyspacesByStrategy {
            for source in Set(parts.flatMap(\.sources)) {
                let owned: TokenRanges = TokenRanges(topology.placement(for: strategy).ranges(of: source))
                for part in parts where part.sources.contains(source) {
                    let foreign: TokenRanges = part.ranges.subtracting(owned)
                    for name in part.keyspaces where names.contains(name) {
                        guard metadata.retained[name, source].unstreamed.contains(foreign) else { return false }
                    }
                }
            }
        }
        return true
    }

    /// Whether another replica may have recovered the range from a former owner, and so be the only one with its rows.
    private static func mayBeRecovered(_ placed: PlacedRange, of keyspace: String, in metadata: ClusterMetadata) -> Bool
    {
        metadata.retained.entries.contains { key, entry in
            key.keyspace == keyspace && !placed.replicas.contains(key.node)
                && !entry.deletable.intersection(TokenRanges([placed.range])).isEmpty
        }
    }

    /// Returns replicas that intersect every quorum, as far as they are up. Unless a datacenter is named, the remote
    /// ones alone must be sufficient, because the local datacenter may be as empty as this node.
    ///
    /// - Parameter needsAll: whether to use every live replica, restricted to the datacenter if one is named.
    private static func sources(
        _ set: ReplicaSet, _ local: NodeID, _ datacenter: String?, _ topology: Topology, _ isAlive: (NodeID) -> Bool,
        needsAll: Bool
    ) -> (sources: [NodeID], missing: [NodeID]) {
        var replicas: [NodeID] = set.natural
        if let datacenter {
            replicas = replicas.filter { topology.member($0)?.datacenter == datacenter }
        }
        // A dead node that is left out was part of larger quorums than these replicas form.
        if needsAll || set.omitsDead {
            let others: [NodeID] = replicas.filter { $0 != local }.sorted()
            return (others.filter(isAlive), others.filter { !isAlive($0) })
        }
        let remote: [NodeID] = replicas.filter { topology.member($0)?.datacenter != topology.localDatacenter }
        var sources: [NodeID] = []
        var missing: [NodeID] = []
        for group in [remote, replicas] {
            let cover: QuorumCover = QuorumCover(
                replicas: group, for: local, lost: [local], preferred: sources, strategy: set.strategy, in: topology,
                isAlive: isAlive)
            sources = Set(sources + cover.sources).sorted()
            missing += cover.missing
        }
        return (sources, missing)
    }
}

/// A range for which a rebuild finds no source.
package struct RebuildFailure: Error, CustomStringConvertible {
    package let keyspace: String
    package let range: RingRange
    package let datacenter: String?
    /// The address of a node that is down and never streamed the range.
    package var formerOwner: String?

    package var description: String {
        let summary: String = "Unable to find sufficient sources for streaming range \(range) in keyspace \(keyspace)"
        if let formerOwner {
            return summary + ": its former owner \(formerOwner) never streamed it and is down. "
                + "Start that node, or give its data up with 'nodetool removenode --force'"
        }
        return summary + (datacenter.map { " in datacenter \($0)" } ?? "")
    }
}
