import Cluster
import Coordination
import DataModel

extension ChangePlan {
    /// Expires all positions of the change feeds that may lose acknowledged changes when some ranges are handed over.
    ///
    /// - Parameter time: in microseconds since 1970.
    func noteFeedLosses(handingOver ranges: RangeSet, at time: Int64, in metadata: inout ClusterMetadata) {
        let feeds: [(base: TableDefinition, log: TableDefinition)] = metadata.schema.changeFeeds
        if feeds.isEmpty { return }
        let losing: [String] = groups.filter { (group: Group) -> Bool in
            !RangeSet(group.moves.filter(losesQuorum).map(\.range)).intersection(ranges).isEmpty
        }.flatMap(\.keyspaces)
        var schema: Schema = metadata.schema
        for (base, log) in feeds where losing.contains(base.keyspace) {
            guard var feed = log.changeFeed else { continue }
            feed.addLoss(at: time)
            schema.keyspaces[base.keyspace]?.tables[log.name] = feed.log(of: base, id: log.id)
        }
        metadata.set(schema)
    }

    /// Whether the old replicas whose rows may never reach the new ones are a quorum.
    private func losesQuorum(_ move: RangeMove) -> Bool {
        var skipped: Set<NodeID> = excused(of: move)
        if change.isForced || change.isWithoutData { skipped.formUnion(move.before.filter { !isAlive($0) }) }
        // Self-healing fetches from former replicas only for a new one, and only if another one stays.
        if change.isWithoutData, move.gainers.isEmpty || move.losers.count == move.before.count {
            skipped.formUnion(move.losers)
        }
        return move.before.count(where: skipped.contains) > move.before.count / 2
    }
}
