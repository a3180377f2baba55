import Cluster
import Coordination
import DataModel

/// What a handover or an abort leaves in the metadata.
extension ChangePlan {
    /// Records the nodes that gain or lose ranges without a stream.
    ///
    /// - Parameter time: in microseconds since 1970.
    func record(_ arrival: ChangeDriver.Arrival, at time: Int64, in after: inout ClusterMetadata) {
        after.editHandovers(in: arrival.ranges.subtracting(change.handedOver), of: change, metadata) {
            node, move, handover in
            if move.losers.contains(node) {
                let isStreamed: Bool =
                    change.mode == .strict && ![move.before, move.after].contains(where: metadata.lostNodes.isSuperset)
                if !companions.contains(where: { $0.departing == node }) {
                    handover.lose(with: !isStreamed ? .missing : arrival.bypassed.contains(node) ? .quorum : .handover)
                }
            } else if arrival.streamed.contains(node) {
                if handover.proof == .quorum { handover.proof = .handover }
            } else if move.gainers.contains(node) {
                // Without a source it starts empty, and gets the rows of the former replicas later.
                let hasSource: Bool = move.after.contains {
                    arrival.streamed.contains($0) || move.before.contains($0) && !lost.contains($0)
                }
                handover.gain(at: max(change.beganEpoch, handover.staleBefore ?? 0), hasSource: hasSource)
            } else if change.kind != .remove, change.mode != .withoutData, move.after.count > 1,
                receivers(of: move).contains(node)
            {
                handover.lacksWrites = true
            }
        }
        noteFeedLosses(
            handingOver: arrival.ranges.subtracting(change.handedOver), streamed: arrival.streamed, at: time, in: &after
        )
    }

    /// Makes the new replicas of an aborted change keep the ranges in which they may be alone in having some writes:
    /// they stood in for a dead node, or the rest of their quorums may be down.
    func recordAbort(in after: inout ClusterMetadata) {
        let wasOwner: Bool = change.phase == .reverting
        after.editHandovers(in: wasOwner ? change.handedOver : .wholeRing, of: change, metadata) {
            node, move, handover in
            guard move.gainers.contains(node), metadata.member(node)?.state != .joining,
                wasOwner || isAlive(node) && change.dead == nil && !change.uncleared.contains(node)
            else { return }
            let neighbors: [NodeID] = move.before.filter {
                topology.member($0)?.datacenter == topology.member(node)?.datacenter
            }
            if change.dead != nil || areMostDown(move.before) || areMostDown(neighbors) {
                handover.lose(with: .missing)
            }
        }
    }

    /// Expires all positions of the change feeds that may lose acknowledged changes when some ranges are handed over.
    private func noteFeedLosses(
        handingOver ranges: TokenRanges, streamed: Set<NodeID>, at time: Int64, in metadata: inout ClusterMetadata
    ) {
        if metadata.schema.changeFeeds.isEmpty { return }
        let losing: [String] = groups.filter { (group: Group) -> Bool in
            let moves: [RangeMove] = group.moves.filter { losesQuorum($0, streamed: streamed) }
            return !TokenRanges(moves.map(\.range)).intersection(ranges).isEmpty
        }.flatMap(\.keyspaces)
        metadata.editFeeds(of: losing) { $0.addLoss(at: time) }
    }

    /// Whether the old replicas whose rows may never reach the new ones are a quorum.
    private func losesQuorum(_ move: RangeMove, streamed: Set<NodeID>) -> Bool {
        var skipped: Set<NodeID> = exempt(of: move)
        if change.mode != .strict { skipped.formUnion(move.before.filter { !isAlive($0) }) }
        // Self-healing fetches from former replicas only for a new replica, and only if another one stays.
        if !receivers(of: move).contains(where: streamed.contains),
            move.gainers.isEmpty || move.losers.count == move.before.count
        {
            skipped.formUnion(move.losers)
        }
        return move.before.count(where: skipped.contains) > move.before.count / 2
    }
}

extension ClusterMetadata {
    /// Expires positions again where ranges that a ring change had left behind are recovered. Their rows and changes
    /// arrive at positions that newer readers have already passed.
    mutating func expireFeeds(recoveredIn keyspace: String) {
        editFeeds(of: [keyspace]) { if $0.lostAt > 0 { $0.addLoss(at: $0.lostAt) } }
    }

    fileprivate mutating func editFeeds(of keyspaces: [String], _ edit: (inout ChangeFeed) -> Void) {
        for (base, log) in schema.changeFeeds where keyspaces.contains(base.keyspace) {
            guard var feed = log.changeFeed else { continue }
            edit(&feed)
            if feed == log.changeFeed { continue }
            var changed: Schema = schema
            changed.keyspaces[base.keyspace]?.tables[log.name] = feed.log(of: base, id: log.id)
            set(changed)
        }
    }
}
