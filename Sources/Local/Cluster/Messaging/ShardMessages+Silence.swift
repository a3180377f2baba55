import Environment
import Primitives

/// Tracks peers that do not respond to this loop or cannot be reached from it, regardless of gossip.
///
///     no response for a second, or no connection ─▶ silent ─▶ pinged every two seconds ─▶ responds ─▶ not silent
extension ShardMessages {
    private static let probeInterval: Duration = .seconds(2)
    private static let probeTimeoutMilliseconds: UInt32 = 1_500

    /// Whether a node is silent. Callers that have a choice of replicas try it last.
    ///
    /// Hot: once per candidate replica of a read.
    public func isSilent(_ node: NodeID) -> Bool { silentPeers.contains(node) }

    func noteSilence(of node: NodeID) {
        if !isStopped, knows(node), silentPeers.insert(node) { probeLater() }
    }

    /// Records that data has arrived from a node.
    func noteActivity(_ node: NodeID) { silentPeers.remove(node) }

    private func probeLater() {
        silentPeers.probeTimer = loop.schedule(after: ShardMessages.probeInterval) { [self] in
            silentPeers.probeTimer = nil
            probe()
        }
    }

    /// Pings the silent nodes, so that no client request has to test them.
    private func probe() {
        guard !isStopped else { return }
        silentPeers.retainMembers(of: directory)
        // This heartbeat is older than any real one, so the peer ignores it.
        let body: [UInt8] = GossipMessage(heartbeat: Heartbeat(generation: 0, milliseconds: 0)).bytes
        for node in silentPeers.nodes {
            let link: PeerLink = link(to: node, lane: .data)
            let outcome: SendOutcome = link.begin(
                .ping, for: DiscardingReceiver(), tag: 0, timeoutMilliseconds: ShardMessages.probeTimeoutMilliseconds)
            guard outcome == .ready else { continue }
            link.output.write(body)
            link.end()
        }
        if !silentPeers.nodes.isEmpty { probeLater() }
    }

    /// Discards the response, because only its arrival matters.
    private final class DiscardingReceiver: ReplyReceiver {
        func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {}
        func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {}
    }
}
