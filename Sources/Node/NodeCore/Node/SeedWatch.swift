import Cluster
import DataModel
import Environment
import Logging
import Primitives

/// Polls the seeds while this node sees too few peers: their addresses may all have changed, or this node may have
/// founded a separate cluster. Also polls until each seed has responded once, since one may belong to another cluster.
struct SeedWatch: Sendable {
    let metadata: MetadataLog
    let liveness: Liveness
    let seeds: SeedDirectory
    let host: Host
    let condition: HealthReporter
    let log: Logger
    /// Called when the node must restart in order to join its seeds' cluster.
    let requestRestart: (@Sendable () -> Void)?

    func run() async {
        var backoff = Backoff(from: .seconds(2), to: .seconds(30))
        var reported: Set<UUID> = []
        var refused: Set<SocketAddress> = []
        // Normally a seed is asked only until it responds, because the response carries the full cluster metadata.
        var answered: Set<SocketAddress> = []
        var haveAllAnswered = false
        while await host.time.tick(backoff.next()) {
            guard let current = metadata.current else { continue }
            let hasQuorum: Bool = current.voters.count { liveness.isAlive($0) } >= current.majority
            noteMajority(hasQuorum, current)
            let isIsolated: Bool = !hasQuorum || !seesMajority(of: current)
            guard current.isUnused || isIsolated || !haveAllAnswered else {
                backoff.reset()
                continue
            }
            let known: SeedAddresses = await seeds.resolve()
            var asked: SeedAddresses = known
            if !isIsolated, !current.isUnused { asked.addresses.removeAll { answered.contains($0) } }
            let found: MetadataLog.SeedSurvey = await metadata.survey(asked)
            answered.formUnion(asked.addresses.filter { !found.silent.contains($0) })
            haveAllAnswered = known.unresolvedNames.isEmpty && answered.isSuperset(of: known.addresses)
            for (seed, reason) in found.refusals where refused.insert(seed).inserted {
                log.error(
                    "A seed does not belong to this node's cluster",
                    metadata: ["seed": "\(seed)", "reason": "\(reason)"])
            }
            if let (seed, other) = found.others.first(where: { current.yields(to: $0.cluster) }) {
                log.warning(
                    "This node founded a single-node cluster, but a seed belongs to another cluster; joining that one",
                    metadata: ["seed": "\(seed)", "cluster.id": "\(other.clusterID)"])
                if let requestRestart { return requestRestart() }
            }
            for (seed, other) in found.others where !other.yields(to: current) {
                guard reported.insert(other.clusterID).inserted else { continue }
                log.error(
                    "A seed belongs to a different cluster with the same name; the two do not share data",
                    metadata: [
                        "seed": "\(seed)", "cluster.id": "\(current.clusterID)",
                        "other.cluster.id": "\(other.clusterID)",
                    ])
            }
            // No backoff while peers are missing: a node with a new address must be found within seconds.
            if isIsolated, !current.isUnused { backoff.reset() }
        }
    }

    private func noteMajority(_ hasQuorum: Bool, _ current: ClusterMetadata) {
        if hasQuorum { return condition.note(.majority, nil) }
        guard condition.current[.majority] == nil else { return }
        let silent: [String] = current.voters.filter { !liveness.isAlive($0) }.map { voter in
            current.member(voter)?.internode.description ?? voter.description
        }
        let since: String = TimestampText.text(host.time.wallMicroseconds / 1_000)
        condition.note(
            .majority,
            "has had no metadata quorum since \(since): schema and topology changes are waiting for "
                + silent.joined(separator: ", "))
    }

    private func seesMajority(of current: ClusterMetadata) -> Bool {
        let members: [NodeID] = current.members.filter { $0.state != .left }.map(\.id)
        return members.count { liveness.isAlive($0) } * 2 > members.count
    }
}
