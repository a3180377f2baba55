/// The traffic counters for one peer and lane.
package struct TrafficCounts: Equatable, Sendable {
    package var sentMessages: UInt64 = 0
    package var sentBytes: UInt64 = 0
    /// The part of `sentBytes` that is probes and their answers, which follow the time and not the requests.
    package var probeBytes: UInt64 = 0
    package var receivedMessages: UInt64 = 0
    package var receivedBytes: UInt64 = 0
    /// Requests that got a response, timed out, or failed for another reason.
    package var answeredRequests: UInt64 = 0
    package var timedOutRequests: UInt64 = 0
    package var failedRequests: UInt64 = 0
    /// Responses that arrived when their request was no longer pending.
    package var lateResponses: UInt64 = 0
    /// Outgoing messages that expired before they were sent, and incoming ones that expired before they were read.
    package var expiredOutgoing: UInt64 = 0
    package var expiredIncoming: UInt64 = 0
    /// Outgoing and incoming messages that were rejected because of overload.
    package var overloadedOutgoing: UInt64 = 0
    package var overloadedIncoming: UInt64 = 0
    /// Messages that were lost with their connection, or had no connection.
    package var undelivered: UInt64 = 0
    /// Connection attempts, and connections that were established, were rejected, or carried malformed data.
    package var attempts: UInt64 = 0
    package var connections: UInt64 = 0
    package var refusals: UInt64 = 0
    package var malformed: UInt64 = 0

    package init() {}

    package mutating func add(_ other: TrafficCounts) {
        let members: [WritableKeyPath<TrafficCounts, UInt64>] = [
            \.sentMessages, \.sentBytes, \.probeBytes, \.receivedMessages, \.receivedBytes, \.answeredRequests,
            \.timedOutRequests,
            \.failedRequests, \.lateResponses, \.expiredOutgoing, \.expiredIncoming, \.overloadedOutgoing,
            \.overloadedIncoming, \.undelivered, \.attempts, \.connections, \.refusals, \.malformed,
        ]
        for member in members { self[keyPath: member] &+= other[keyPath: member] }
    }
}

/// The traffic counters and current gauges for one peer and lane.
package struct PeerTraffic: Equatable, Sendable {
    package var node: NodeID
    package var lane: Lane
    package var counts = TrafficCounts()
    package var outstandingRequests = 0
    package var pendingBytes = 0
    package var openConnections = 0

    package init(node: NodeID, lane: Lane) {
        self.node = node
        self.lane = lane
    }

    package mutating func add(_ other: PeerTraffic) {
        counts.add(other.counts)
        outstandingRequests += other.outstandingRequests
        pendingBytes += other.pendingBytes
        openConnections += other.openConnections
    }
}

/// The counters of one loop for one peer and lane. They outlive the links. Confined to the loop.
final class TrafficCounter {
    let node: NodeID
    let lane: Lane
    var counts = TrafficCounts()

    init(node: NodeID, lane: Lane) {
        self.node = node
        self.lane = lane
    }
}

/// The peer and lane that a counter belongs to.
struct TrafficKey: Hashable {
    let node: NodeID
    let lane: Lane
}
