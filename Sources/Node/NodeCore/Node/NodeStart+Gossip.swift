import Cluster
import Consensus
import Coordination
import Environment
import Logging
import NodeRuntime
import Primitives
import Query

extension NodeStart {
    /// Starts gossip, and the background work that depends on knowing which nodes are up.
    func beginGossip(_ data: DataServices, _ membership: ClusterMembership, _ watch: ClusterWatch) async {
        let gossip: GossipLoop = data.gossip
        let service: MessageService = membership.messages.service
        let clusterLog: Logger = logs.logger("cluster")
        shutdownSequence.add(.gossip) { await gossip.stop() }
        shutdownSequence.add(.hintDelivery) { await data.delivery.stop() }
        shutdownSequence.add(.batchLog) {
            await data.coordination.batchLog.stop()
            await data.consensus.transactions.sweeper.stop()
        }
        membership.messages.listen(gossip)
        gossip.listen { [incomplete = data.coordination.incomplete] node, key, value in
            watch.gossipReceived(node, key, value)
            guard key == .condition else { return }
            let condition: NodeHealth = NodeHealth(value)
            gossip.liveness.set(node, acceptsWrites: condition[.writes] == nil)
            service.health.set(node, isStalled: condition[.disk] != nil)
            incomplete.set(node, isIncomplete: condition[.data] != nil)
            if !condition.isServing {
                clusterLog.warning(
                    "A node is degraded", metadata: ["host.id": "\(node)", "reason": "\(condition)"])
            }
        }
        gossip.liveness.listen { [departed = membership.follower.departed] node, isAlive in
            clusterLog.notice("A node is \(isAlive ? "up" : "down")", metadata: ["host.id": "\(node)"])
            if !isAlive, !departed.contains(node) { service.disconnect(from: node) }
            watch.livenessChanged(node, isAlive: isAlive)
        }
        await data.delivery.start()
        data.coordination.batchLog.start()
        data.consensus.transactions.sweeper.start { error in
            clusterLog.warning(
                "Abandoned transactions cannot be resolved yet; each needs a quorum of all its partitions' replicas",
                metadata: ["reason": "\(error)"])
        }
        gossip.publish(.datacenter, configuration[.dataCenter])
        gossip.publish(.rack, configuration[.rack])
        gossip.publish(.releaseVersion, ServerVersions.release)
        gossip.publish(.formats, "\(configuration.formats)")
        gossip.publish(.martletRelease, Release.name)
        gossip.publish(.nativeAddress, membership.native.description)
        gossip.publish(.internodeAddress, membership.internode.description)
        gossip.start()
    }
}
