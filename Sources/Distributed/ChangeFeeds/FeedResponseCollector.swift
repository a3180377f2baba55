import Cluster
import Coordination
import Environment

/// Sends change feed requests to several nodes concurrently, under one deadline.
///
/// It runs for each read of a feed. Confined to its loop; `Sendable` is unchecked for that reason.
final class FeedResponseCollector: Awaited<Bool>, @unchecked Sendable {
    private var outcomes: [NodeID: Result<[UInt8], MessageFailure>] = [:]

    /// Waits until each node has responded, failed or timed out.
    static func send(
        _ verb: Verb, _ requests: [(node: NodeID, body: [UInt8])], timeout: Duration, _ node: NodeCoordination,
        on loop: any Loop
    ) async -> [NodeID: Result<[UInt8], MessageFailure>] {
        if requests.isEmpty { return [:] }
        let (collector, count): (FeedResponseCollector, Int) = (FeedResponseCollector(), requests.count)
        for (target, body) in requests {
            node.services.host.background.run("ask about changes", on: loop) {
                let outcome: Result<[UInt8], MessageFailure>
                do throws(MessageFailure) {
                    outcome = .success(
                        try await node.services.messages.request(verb, body, to: target, timeout: timeout))
                } catch { outcome = .failure(error) }
                collector.outcomes[target] = outcome
                if collector.outcomes.count == count { collector.finish(true) }
            }
        }
        // A node that is stopping starts no work, and its requests to itself have no timeout.
        let timer: any LoopTimer = loop.schedule(after: timeout) { collector.finish(false) }
        defer { timer.cancel() }
        _ = await collector.wait()
        return collector.outcomes
    }
}

extension ClusterView {
    func isAlive(_ node: NodeID) -> Bool { node == local || liveness.isAlive(node) }

    /// Whether a node is worth waiting for.
    func isResponsive(_ node: NodeID) -> Bool { node == local || liveness.isAlive(node) && !messages.isSilent(node) }
}

extension ReplicaPlan {
    /// The positions of the replicas for which a condition holds.
    func positions(where predicate: (NodeID) -> Bool) -> UInt64 {
        (0..<min(set.count, ConsistencyRequirement.maximumReplicaCount)).reduce(0) {
            predicate(set.node(at: $1)) ? $0 | 1 << UInt64($1) : $0
        }
    }

    func nodes(at positions: UInt64) -> [NodeID] {
        (0..<set.count).filter { positions >> UInt64($0) & 1 != 0 }.map { set.node(at: $0) }
    }
}
