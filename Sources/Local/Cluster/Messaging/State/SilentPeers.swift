import Environment

/// The nodes that have not responded to one loop recently, and the timer that pings them.
struct SilentPeers {
    /// In the order in which they fell silent. Nearly always empty.
    private(set) var nodes: [NodeID] = []
    var probeTimer: (any LoopTimer)?

    @inline(__always)
    func contains(_ node: NodeID) -> Bool { !nodes.isEmpty && nodes.contains(node) }

    /// Returns true if the node is new and no probe is scheduled.
    mutating func insert(_ node: NodeID) -> Bool {
        guard !nodes.contains(node) else { return false }
        nodes.append(node)
        return probeTimer == nil
    }

    mutating func remove(_ node: NodeID) {
        if !nodes.isEmpty { nodes.removeAll { $0 == node } }
    }

    mutating func retainMembers(of directory: PeerDirectory) { nodes.removeAll { directory.locations[$0] == nil } }
}
