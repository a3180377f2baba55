internal import Primitives

/// The generation and version up to which a node's state is known.
package struct GossipDigest: Hashable, Sendable {
    package let id: NodeID
    package let generation: Int32
    package let version: UInt32

    package init(id: NodeID, generation: Int32, version: UInt32) {
        self.id = id
        self.generation = generation
        self.version = version
    }
}

/// The gossip state of all members, including the local node, and the exchange that synchronizes two nodes:
///
///     a: digests ──syn──▶ b: what a lacks, and what b wants ──ack──▶ a: what b wants ──ack2──▶ b
///
/// A pure value: it sends nothing and reads no clock. The caller sets the members, and states of other nodes are
/// ignored. The state of a dead member is kept to distinguish its stale updates from new ones.
package struct GossipState: Sendable {
    /// A change that results from a merge.
    package enum Event: Hashable, Sendable {
        case heartbeat(NodeID, Heartbeat)
        case changed(NodeID, ApplicationState)
        /// The node announced its shutdown, with this final heartbeat.
        case stopped(NodeID, Heartbeat)
        /// A generation too far in the future was rejected.
        case refused(NodeID, generation: Int32)
    }

    /// The response to a syn.
    package struct Answer: Hashable, Sendable {
        package var requested: [GossipDigest] = []
        package var states: [EndpointState] = []

        package init() {}
    }

    /// How far a generation may be ahead of the current time: one year. Otherwise a node whose clock was briefly wrong
    /// could mask its later generations forever.
    package static let maximumGenerationLead: Int64 = 365 * 86_400
    /// The approximate limit for the states in one message. The remaining states follow in a later exchange.
    static let messageByteLimit = 256 << 10

    package let local: NodeID
    /// The states of all known members, sorted by ID. Always includes the local node.
    package private(set) var endpoints: [EndpointState]
    /// Sorted.
    private var members: [NodeID]

    package init(local: NodeID, generation: Int32) {
        self.local = local
        self.members = [local]
        self.endpoints = [
            EndpointState(id: local, heartbeat: Heartbeat(generation: generation, milliseconds: 0), version: 0)
        ]
    }

    package subscript(id: NodeID) -> EndpointState? {
        index(of: id).map { endpoints[$0] }
    }

    package var own: EndpointState { self[local] ?? endpoints[0] }

    /// Sets the members and discards the states of all other nodes.
    package mutating func setMembers(_ members: [NodeID]) {
        let sorted: [NodeID] = Set(members).union([local]).sorted()
        self.members = sorted
        endpoints.removeAll { !GossipState.contains(sorted, $0.id) }
    }

    package mutating func beat(milliseconds: UInt64) {
        updateLocalState { own in
            own.heartbeat.milliseconds = max(
                own.heartbeat.milliseconds, min(milliseconds, Heartbeat.maximumMilliseconds))
        }
    }

    /// Sets an application state of the local node. Setting the same value again has no effect.
    package mutating func set(_ key: ApplicationState, _ value: String) {
        require(value.utf8.count <= EndpointState.maximumValueByteCount, "what is told about a node is short")
        guard own[key] != value else { return }
        updateLocalState { own in own.put(EndpointState.Entry(key: key, value: value, version: own.version)) }
    }

    private mutating func updateLocalState(_ body: (inout EndpointState) -> Void) {
        guard let index = index(of: local) else { return }
        endpoints[index].version &+= 1
        body(&endpoints[index])
    }

    /// Advances the local generation or version past a higher one that peers hold for this node. That happens when the
    /// stored generation was lost or the clock was set back, and the stale state would mask all new updates.
    private mutating func supersedeStaleSelf(generation: Int32, version: UInt32, nowSeconds: Int64) {
        guard let index = index(of: local), !isTooFarAhead(generation, nowSeconds) else { return }
        let known: EndpointState = endpoints[index]
        if generation > known.heartbeat.generation, generation < .max {
            endpoints[index].heartbeat.generation = generation + 1
            endpoints[index].version = known.version &+ 1
        } else if generation == known.heartbeat.generation, version > known.version, version < .max {
            let entries: [EndpointState.Entry] = known.entries
            endpoints[index].version = version + 1
            for entry in entries {
                endpoints[index].put(
                    EndpointState.Entry(key: entry.key, value: entry.value, version: version + 1))
            }
        }
    }

    /// The digests for a syn, sorted by node.
    package var digests: [GossipDigest] {
        endpoints.map { GossipDigest(id: $0.id, generation: $0.heartbeat.generation, version: $0.version) }
    }

    /// Responds to a syn with the states that the sender lacks and digests of the states that this node lacks.
    package mutating func answer(to digests: [GossipDigest], nowSeconds: Int64) -> Answer {
        var answer = Answer()
        var deltas: [(lag: UInt64, state: EndpointState)] = []
        let sortedDigests: [GossipDigest] = digests.sorted { $0.id < $1.id }
        var seen: [NodeID] = []
        for digest in sortedDigests where GossipState.contains(members, digest.id) && seen.last != digest.id {
            seen.append(digest.id)
            if digest.id == local {
                supersedeStaleSelf(generation: digest.generation, version: digest.version, nowSeconds: nowSeconds)
            }
            guard let known = self[digest.id] else {
                answer.requested.append(GossipDigest(id: digest.id, generation: 0, version: 0))
                continue
            }
            let generation: Int32 = known.heartbeat.generation
            if digest.generation < generation {
                deltas.append((.max, known))
            } else if digest.generation > generation {
                guard !isTooFarAhead(digest.generation, nowSeconds) else { continue }
                answer.requested.append(GossipDigest(id: digest.id, generation: digest.generation, version: 0))
            } else if digest.version < known.version {
                deltas.append((UInt64(known.version - digest.version), known.changes(since: digest.version)))
            } else if digest.version > known.version {
                answer.requested.append(GossipDigest(id: digest.id, generation: generation, version: known.version))
            }
        }
        for state in endpoints where !GossipState.contains(seen, state.id) { deltas.append((.max, state)) }
        answer.states = GossipState.statesWithinSizeLimit(deltas)
        return answer
    }

    /// Returns the requested states, each with the entries newer than the version in its digest.
    package func states(requestedBy requested: [GossipDigest]) -> [EndpointState] {
        var states: [(lag: UInt64, state: EndpointState)] = []
        for digest in requested.sorted(by: { $0.id < $1.id }) {
            guard let known = self[digest.id], states.last?.state.id != digest.id else { continue }
            if digest.generation == known.heartbeat.generation {
                guard digest.version < known.version else { continue }
                states.append((UInt64(known.version - digest.version), known.changes(since: digest.version)))
            } else {
                states.append((.max, known))
            }
        }
        return GossipState.statesWithinSizeLimit(states)
    }

    /// Applies the states that are newer than the known ones, and returns the changes sorted by node.
    ///
    /// - Parameter sender: the node that sent the states. Its own state is accepted with any generation, because a node
    ///   that once started with a wrong clock keeps counting from there.
    package mutating func merge(_ states: [EndpointState], from sender: NodeID = .none, nowSeconds: Int64) -> [Event] {
        var events: [Event] = []
        for state in states.sorted(by: { $0.id < $1.id }) where GossipState.contains(members, state.id) {
            let generation: Int32 = state.heartbeat.generation
            let isTrusted: Bool = state.id == sender || self[state.id]?.heartbeat.generation == generation
            if !isTrusted, isTooFarAhead(generation, nowSeconds) {
                events.append(.refused(state.id, generation: generation))
            } else if state.id == local {
                supersedeStaleSelf(generation: generation, version: state.version, nowSeconds: nowSeconds)
            } else {
                merge(state, &events)
            }
        }
        return events
    }

    private mutating func merge(_ remote: EndpointState, _ events: inout [Event]) {
        let index: Int = GossipState.insertionIndex(of: remote.id, in: endpoints)
        let isKnown: Bool = index < endpoints.count && endpoints[index].id == remote.id
        let previous: EndpointState? = isKnown ? endpoints[index] : nil
        let isSameGeneration: Bool = previous?.heartbeat.generation == remote.heartbeat.generation
        if let previous {
            if remote.heartbeat.generation < previous.heartbeat.generation { return }
            if isSameGeneration && remote.version <= previous.version { return }
        }
        var merged: EndpointState = isSameGeneration ? (previous ?? remote) : EndpointState(remote)
        merged.version = remote.version
        merged.heartbeat = max(merged.heartbeat, remote.heartbeat)
        for entry in remote.entries { merged.put(entry) }
        if isKnown { endpoints[index] = merged } else { endpoints.insert(merged, at: index) }
        if merged.hasStopped {
            events.append(.stopped(remote.id, merged.heartbeat))
        } else {
            events.append(.heartbeat(remote.id, merged.heartbeat))
        }
        for entry in merged.entries where previous?[entry.key] != entry.value {
            events.append(.changed(remote.id, entry.key))
        }
    }

    private func isTooFarAhead(_ generation: Int32, _ nowSeconds: Int64) -> Bool {
        Int64(generation) > nowSeconds &+ GossipState.maximumGenerationLead
    }

    /// Returns as many states as fit in one message, preferring those that lag most. A state is never split, because
    /// the receiver assumes that its version covers all its entries.
    private static func statesWithinSizeLimit(_ states: [(lag: UInt64, state: EndpointState)]) -> [EndpointState] {
        var remainingByteCount: Int = messageByteLimit
        var chosen: [EndpointState] = []
        let ordered = states.sorted { ($1.lag, $0.state.id) < ($0.lag, $1.state.id) }
        for (_, state) in ordered {
            remainingByteCount -= state.estimatedByteCount
            if remainingByteCount < 0 && !chosen.isEmpty { break }
            chosen.append(state)
        }
        return chosen.sorted { $0.id < $1.id }
    }

    private func index(of id: NodeID) -> Int? {
        let index: Int = GossipState.insertionIndex(of: id, in: endpoints)
        return index < endpoints.count && endpoints[index].id == id ? index : nil
    }

    private static func insertionIndex(of id: NodeID, in endpoints: [EndpointState]) -> Int {
        var low = 0
        var high: Int = endpoints.count
        while low < high {
            let middle: Int = (low + high) / 2
            if endpoints[middle].id < id { low = middle + 1 } else { high = middle }
        }
        return low
    }

    private static func contains(_ sorted: [NodeID], _ id: NodeID) -> Bool {
        var low = 0
        var high: Int = sorted.count
        while low < high {
            let middle: Int = (low + high) / 2
            if sorted[middle] < id { low = middle + 1 } else { high = middle }
        }
        return low < sorted.count && sorted[low] == id
    }
}

extension EndpointState {
    /// Starts a new generation without any entries of the previous one.
    fileprivate init(_ remote: EndpointState) {
        self.init(id: remote.id, heartbeat: remote.heartbeat, version: remote.version)
    }
}
