import Cluster
import Coordination
import DataModel

extension ChangePlan {
    /// Expires all positions of the change feeds that may lose acknowledged changes when some ranges are handed over.
    ///
    /// - Parameters:
    ///   - streamed: the nodes whose streams the handover has waited for.
    ///   - time: in microseconds since 1970.
    func noteFeedLosses(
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
        if change.isForced || change.isWithoutData { skipped.formUnion(move.before.filter { !isAlive($0) }) }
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
    mutating func expireFeeds(recoveredSince before: ClusterMetadata) {
        let keyspaces: [String] = before.retained.entries.filter { key, entry in
            member(key.node)?.state != .left
                && !entry.unstreamed.subtracting(retained[key.keyspace, key.node].unstreamed).isEmpty
        }.map(\.key.keyspace)
        editFeeds(of: keyspaces) { if $0.lostAt > 0 { $0.addLoss(at: $0.lostAt) } }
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
