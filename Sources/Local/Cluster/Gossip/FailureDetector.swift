/// Decides which peers are up.
///
///     heartbeats, responses, goodbyes, disconnects ──▶ FailureDetector ──▶ [Action] ──▶ GossipLoop ──▶ pings, Liveness
///
/// A peer is marked up only when it responds directly. A heartbeat relayed by another node just triggers a ping. A peer
/// is marked down when it announces its shutdown, when its generation changes, when phi or its heartbeat age exceeds
/// the limit, or when its connection breaks and several pings then go unanswered.
///
/// A pure value: it sends nothing and reads no clock. Times are nanoseconds of the caller's monotonic clock.
package struct FailureDetector: Sendable {
    package enum Action: Hashable, Sendable {
        /// Ping the peer. The caller must report the outcome with `answered` or `unanswered`.
        case ping(NodeID)
        case markUp(NodeID)
        case markDown(NodeID)
    }

    /// The state of a peer as shown to operators.
    package struct Health: Hashable, Sendable {
        package let id: NodeID
        package let isUp: Bool
        /// 0 if the peer is down or no heartbeat has arrived.
        package let phi: Double
        package let meanIntervalMilliseconds: Double
    }

    private struct Peer: Sendable {
        let id: NodeID
        var isUp = false
        /// The newest heartbeat from any source.
        var newest: Heartbeat?
        var detector: PhiAccrualDetector?
        /// The final heartbeat of a peer that announced its shutdown. Only a newer one can mark it up again.
        var finalHeartbeat: Heartbeat?
        var openPingCount = 0
        var unansweredCount = 0
        /// The remaining pings for a peer that is down but has shown a new heartbeat.
        var pingsLeft = 0
        var isConnectionBroken = false
    }

    /// The maximum number of outstanding pings per peer.
    private static let openPingLimit = 3
    /// The number of pings sent to a peer that may have come back, and the number of unanswered pings after which a
    /// peer with a broken connection is marked down.
    private static let recoveryPingCount = 6
    private static let unansweredLimitAfterBreak = 3
    /// A tick this late means that the local process was paused, so the silence of peers proves nothing.
    private static let pauseNanoseconds: UInt64 = 2_500_000_000
    private static let pauseGraceNanoseconds: UInt64 = 5_000_000_000
    private static let secondNanoseconds: UInt64 = 1_000_000_000

    /// `phi_convict_threshold`.
    package var phiThreshold: Double
    /// Sorted by ID.
    private var peers: [Peer] = []
    private var lastTickNanoseconds: UInt64?
    private var graceEndNanoseconds: UInt64 = 0
    private var lastPingRoundNanoseconds: UInt64?

    package init(phiThreshold: Double = 8) {
        self.phiThreshold = phiThreshold
    }

    /// The heartbeat age at which a peer is marked down regardless of phi. It is 9 seconds at the default threshold, so
    /// with a check every half second a dead node is detected within 10 seconds.
    package var silenceLimitNanoseconds: UInt64 { UInt64(9e9 * max(1, min(phiThreshold, 100)) / 8) }
    /// The heartbeat age at which a peer is pinged directly, because relayed heartbeats may be slow or lost.
    package var suspicionNanoseconds: UInt64 { UInt64(4e9 * max(1, min(phiThreshold, 100)) / 8) }

    package func isUp(_ id: NodeID) -> Bool {
        index(of: id).map { peers[$0].isUp } ?? false
    }

    package var up: [NodeID] { peers.filter(\.isUp).map(\.id) }
    package var down: [NodeID] { peers.filter { !$0.isUp }.map(\.id) }

    package func health(at now: UInt64) -> [Health] {
        peers.map { peer in
            let phi: Double = peer.isUp ? (peer.detector?.phi(at: now) ?? 0) : 0
            let mean: Double = (peer.detector?.meanIntervalNanoseconds ?? 0) / 1e6
            return Health(id: peer.id, isUp: peer.isUp, phi: phi, meanIntervalMilliseconds: mean)
        }
    }

    /// Sets the peers to monitor. New peers start as down and are pinged.
    package mutating func setPeers(_ ids: [NodeID]) -> [Action] {
        let sortedIDs: [NodeID] = Set(ids).sorted()
        var actions: [Action] = []
        var next: [Peer] = []
        var rest: ArraySlice<Peer> = peers[...]
        for id in sortedIDs {
            while let first = rest.first, first.id < id { rest.removeFirst() }
            if let first = rest.first, first.id == id {
                next.append(first)
            } else {
                var peer = Peer(id: id)
                peer.pingsLeft = FailureDetector.recoveryPingCount
                FailureDetector.requestPing(&peer, &actions)
                next.append(peer)
            }
        }
        let removedIDs: Set<NodeID> = Set(peers.map(\.id)).subtracting(sortedIDs)
        for peer in peers where removedIDs.contains(peer.id) && peer.isUp { actions.append(.markDown(peer.id)) }
        peers = next
        return actions
    }

    /// Records a heartbeat of a peer, received directly or relayed by another node.
    package mutating func heartbeatReceived(_ id: NodeID, _ heartbeat: Heartbeat, at now: UInt64) -> [Action] {
        guard let index = index(of: id), isNewer(heartbeat, of: peers[index]) else { return [] }
        var actions: [Action] = []
        let previous: Heartbeat? = peers[index].newest
        peers[index].newest = heartbeat
        if peers[index].isUp {
            if previous?.generation == heartbeat.generation {
                peers[index].detector?.arrived(beat: heartbeat.milliseconds, at: now)
                return []
            }
            // The peer restarted unnoticed. Mark it down so that pending requests to it fail.
            peers[index].isUp = false
            actions.append(.markDown(id))
        }
        peers[index].pingsLeft = FailureDetector.recoveryPingCount
        FailureDetector.requestPing(&peers[index], &actions)
        return actions
    }

    /// Records a direct response from the peer, with its heartbeat.
    package mutating func answered(_ id: NodeID, _ heartbeat: Heartbeat, at now: UInt64) -> [Action] {
        guard let index = index(of: id) else { return [] }
        peers[index].openPingCount = max(0, peers[index].openPingCount - 1)
        if let newest = peers[index].newest, heartbeat < newest, heartbeat.generation != newest.generation { return [] }
        if let stopped = peers[index].finalHeartbeat, heartbeat <= stopped { return [] }
        var actions: [Action] = []
        if peers[index].isUp, let newest = peers[index].newest, newest.generation != heartbeat.generation {
            peers[index].isUp = false
            actions.append(.markDown(id))
        }
        peers[index].newest = max(peers[index].newest ?? heartbeat, heartbeat)
        peers[index].unansweredCount = 0
        peers[index].pingsLeft = 0
        peers[index].isConnectionBroken = false
        peers[index].finalHeartbeat = nil
        if peers[index].isUp {
            peers[index].detector?.arrived(beat: heartbeat.milliseconds, at: now)
            return actions
        }
        // The recorded intervals may be from another generation, or from before the peer's machine was suspended.
        peers[index].detector = PhiAccrualDetector(beat: heartbeat.milliseconds, at: now)
        peers[index].isUp = true
        actions.append(.markUp(id))
        pingDownPeers(at: now, &actions)
        return actions
    }

    package mutating func unanswered(_ id: NodeID) -> [Action] {
        guard let index = index(of: id) else { return [] }
        peers[index].openPingCount = max(0, peers[index].openPingCount - 1)
        peers[index].unansweredCount += 1
        guard peers[index].isUp, peers[index].isConnectionBroken,
            peers[index].unansweredCount >= FailureDetector.unansweredLimitAfterBreak
        else { return [] }
        return [markDown(index)]
    }

    /// Records that the peer announced its shutdown. `heartbeat` is its final one.
    package mutating func stopped(_ id: NodeID, _ heartbeat: Heartbeat) -> [Action] {
        guard let index = index(of: id) else { return [] }
        if let newest = peers[index].newest, heartbeat < newest { return [] }
        peers[index].newest = heartbeat
        peers[index].finalHeartbeat = heartbeat
        peers[index].pingsLeft = 0
        return peers[index].isUp ? [markDown(index)] : []
    }

    /// Records that a connection to the peer closed without a shutdown announcement.
    package mutating func connectionBroke(_ id: NodeID) -> [Action] {
        guard let index = index(of: id), peers[index].isUp else { return [] }
        var actions: [Action] = []
        peers[index].isConnectionBroken = true
        peers[index].unansweredCount = 0
        FailureDetector.requestPing(&peers[index], &actions)
        return actions
    }

    /// Checks all peers for silence. Must be called every half second.
    package mutating func tick(at now: UInt64) -> [Action] {
        if let lastTickNanoseconds, now > lastTickNanoseconds,
            now - lastTickNanoseconds >= FailureDetector.pauseNanoseconds
        {
            graceEndNanoseconds = now + FailureDetector.pauseGraceNanoseconds
        }
        lastTickNanoseconds = now
        var actions: [Action] = []
        for index in peers.indices {
            guard peers[index].isUp, let detector = peers[index].detector else {
                if peers[index].pingsLeft > 0, FailureDetector.requestPing(&peers[index], &actions) {
                    peers[index].pingsLeft -= 1
                }
                continue
            }
            let age: UInt64 = detector.ageNanoseconds(at: now)
            let isSilent: Bool = age >= silenceLimitNanoseconds || detector.phi(at: now) > phiThreshold
            if isSilent && now >= graceEndNanoseconds {
                actions.append(markDown(index))
            } else if age >= suspicionNanoseconds || peers[index].isConnectionBroken {
                FailureDetector.requestPing(&peers[index], &actions)
            }
        }
        return actions
    }

    /// Whether a heartbeat is newer than both the newest known one and the peer's shutdown announcement.
    private func isNewer(_ heartbeat: Heartbeat, of peer: Peer) -> Bool {
        if let newest = peer.newest, heartbeat <= newest { return false }
        if let stopped = peer.finalHeartbeat, heartbeat <= stopped { return false }
        return true
    }

    private mutating func markDown(_ index: Int) -> Action {
        peers[index].isUp = false
        peers[index].isConnectionBroken = false
        peers[index].unansweredCount = 0
        return .markDown(peers[index].id)
    }

    /// Pings all down peers, at most once a second. One peer coming back may mean that a network split has healed.
    private mutating func pingDownPeers(at now: UInt64, _ actions: inout [Action]) {
        if let lastPingRoundNanoseconds, now < lastPingRoundNanoseconds + FailureDetector.secondNanoseconds { return }
        lastPingRoundNanoseconds = now
        for index in peers.indices where !peers[index].isUp && peers[index].finalHeartbeat == nil {
            FailureDetector.requestPing(&peers[index], &actions)
        }
    }

    @discardableResult
    private static func requestPing(_ peer: inout Peer, _ actions: inout [Action]) -> Bool {
        guard peer.openPingCount < openPingLimit else { return false }
        peer.openPingCount += 1
        actions.append(.ping(peer.id))
        return true
    }

    private func index(of id: NodeID) -> Int? {
        var low = 0
        var high: Int = peers.count
        while low < high {
            let middle: Int = (low + high) / 2
            if peers[middle].id < id { low = middle + 1 } else { high = middle }
        }
        return low < peers.count && peers[low].id == id ? low : nil
    }
}
