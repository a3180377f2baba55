import Environment
import Primitives

/// The links of one loop, their traffic counters, and the connections that the loop has accepted.
///
/// An index is reused after its link is removed, so a serial number tells the links of one index apart.
struct LinkTable {
    private(set) var byIndex: ContiguousArray<PeerLink?> = []
    /// The links to each node, by lane. They are also in `byIndex`.
    private(set) var byNode: [NodeID: ContiguousArray<PeerLink>] = [:]
    private(set) var accepted: [ObjectIdentifier: PeerConnection] = [:]
    private var freeIndices: [Int32] = []
    private var nextSerial: UInt32 = 1
    private var counters: [TrafficKey: TrafficCounter] = [:]

    private static let maximumCounterCount = 3_072

    /// Hot: once per response sent.
    @inline(__always)
    subscript(index: Int32) -> PeerLink? { index >= 0 && Int(index) < byIndex.count ? byIndex[Int(index)] : nil }

    /// Returns the index and serial number for a new link, which must be inserted before the next call.
    mutating func reserve() -> (index: Int32, serial: UInt32) {
        defer { nextSerial &+= 1 }
        return (freeIndices.popLast() ?? Int32(truncatingIfNeeded: byIndex.count), nextSerial)
    }

    mutating func insert(_ link: PeerLink) {
        if Int(link.index) < byIndex.count { byIndex[Int(link.index)] = link } else { byIndex.append(link) }
    }

    mutating func assign(_ lanes: ContiguousArray<PeerLink>, to node: NodeID) { byNode[node] = lanes }

    mutating func remove(_ link: PeerLink) {
        guard self[link.index] === link else { return }
        byIndex[Int(link.index)] = nil
        freeIndices.append(link.index)
    }

    /// Returns false if `limit` connections are already accepted.
    mutating func accept(_ connection: PeerConnection, limit: Int) -> Bool {
        guard accepted.count < limit else { return false }
        accepted[ObjectIdentifier(connection)] = connection
        return true
    }

    mutating func remove(_ connection: PeerConnection) { accepted[ObjectIdentifier(connection)] = nil }

    /// Removes all links and connections. The counters remain.
    mutating func removeAll() {
        accepted.removeAll()
        byNode.removeAll()
        byIndex.removeAll()
    }

    /// Returns the counters for a peer and lane. Non-members beyond `maximumCounterCount` share one set.
    mutating func counter(of node: NodeID, _ lane: Lane, isMember: Bool) -> TrafficCounter {
        let key = TrafficKey(
            node: isMember || counters.count < LinkTable.maximumCounterCount ? node : .none, lane: lane)
        if let counter = counters[key] { return counter }
        let counter = TrafficCounter(node: key.node, lane: lane)
        counters[key] = counter
        return counter
    }

    func traffic(with requests: RequestTable) -> [PeerTraffic] {
        var totals: [TrafficKey: PeerTraffic] = [:]
        for (key, counter) in counters {
            totals[key] = PeerTraffic(node: key.node, lane: key.lane)
            totals[key]?.counts = counter.counts
        }
        for link in byIndex {
            guard let link else { continue }
            let key = TrafficKey(node: link.traffic.node, lane: link.lane)
            totals[key]?.outstandingRequests += requests.count(of: link.index)
            totals[key]?.pendingBytes += link.output.count + (link.wire?.connection?.unsentByteCount ?? 0)
            totals[key]?.openConnections += link.wire == nil ? 0 : 1
        }
        return Array(totals.values)
    }
}
