package import Cluster
import Logging
import Synchronization

/// Holds this node's degraded conditions, gossips them so that peers can react, and logs each change.
package final class HealthReporter: Sendable {
    private let health = Mutex(NodeHealth())
    private let gossip: GossipLoop
    private let log: Logger

    init(_ gossip: GossipLoop, _ log: Logger) {
        self.gossip = gossip
        self.log = log
        gossip.publish(.condition, NodeHealth().text)
    }

    package var current: NodeHealth { health.withLock { $0 } }

    /// Sets the reason for a degraded condition, or clears the condition if `reason` is nil.
    package func note(_ impairment: NodeHealth.Impairment, _ reason: String?) {
        let (before, after): (String?, NodeHealth) = health.withLock { condition in
            let before: String? = condition[impairment]
            condition[impairment] = reason
            return (before, condition)
        }
        guard before != reason else { return }
        var published: NodeHealth = after
        gossip.publish(.condition, published.text)
        // Another thread may have published a later value in between.
        while case let latest = current, latest != published {
            gossip.publish(.condition, latest.text)
            published = latest
        }
        if let reason, before == nil {
            log.error(
                "This node is degraded", metadata: ["lack": "\(impairment.rawValue)", "reason": "\(reason)"])
        } else if reason == nil {
            log.notice(
                "This node has recovered from a degraded condition", metadata: ["lack": "\(impairment.rawValue)"])
        }
    }
}
