package import Environment
internal import Primitives

/// Runs the gossip protocol and carries out the decisions of `GossipState` and `FailureDetector`.
///
/// Every second it updates the heartbeat and gossips with one live member, sometimes with a down member and sometimes
/// with a seed. Every half second it checks for members that have been silent for too long.
///
/// Confined to loop 0. Methods may be called from anywhere and hop to that loop.
///
/// `Sendable` is unchecked because all mutation happens on loop 0.
package final class GossipLoop: @unchecked Sendable {
    package struct Settings: Sendable {
        /// `phi_convict_threshold`.
        package var phiThreshold: Double = 8
        /// The timeout of an exchange or a ping.
        package var responseTimeout: Duration = .seconds(1)

        package init() {}
    }

    /// Totals since startup.
    package struct Counters: Hashable, Sendable {
        package var rounds = 0
        package var failedExchanges = 0
        package var refusedGenerations = 0
        package var malformedMessages = 0
        package var rejectedNonMembers = 0
    }

    /// Rejection codes: the sender is not a member, or gossip is stopped on this node.
    private static let notAMemberCode: UInt16 = 1
    private static let gossipStoppedCode: UInt16 = 2
    private static let halfRound: Duration = .milliseconds(500)
    /// The number of attempts to announce a shutdown, and the timeout of each. Their product bounds the time to stop.
    private static let goodbyeAttemptCount = 3
    private static let goodbyeTimeout: Duration = .milliseconds(250)

    package let local: NodeID
    package let liveness: Liveness
    private let messenger: any Messenger
    private let time: any TimeSource
    private let background: any Background
    private let loop: any Loop
    private let settings: Settings
    private let startNanoseconds: UInt64

    private var state: GossipState
    private var detector: FailureDetector
    private var generator: SeededGenerator
    /// Sorted. Excludes the local node and nodes that have left.
    private var peers: [NodeID] = []
    private var seeds: [NodeID] = []
    private var isRunning = false
    private var gossipTask: (any BackgroundWork)?
    private var listeners: [@Sendable (NodeID, ApplicationState, String) -> Void] = []
    private var counters = Counters()

    /// Registers the handlers of the gossip verbs. Nothing is sent before `start`.
    ///
    /// - Parameter generation: must be larger than at any previous start.
    package init(
        local: NodeID, generation: Int32, host: Host, messenger: any Messenger, liveness: Liveness,
        settings: Settings = Settings()
    ) {
        self.local = local
        self.liveness = liveness
        self.messenger = messenger
        self.time = host.time
        self.background = host.background
        self.loop = host.loops[0]
        self.settings = settings
        self.startNanoseconds = host.time.monotonicNanoseconds
        self.state = GossipState(local: local, generation: generation)
        self.detector = FailureDetector(phiThreshold: settings.phiThreshold)
        self.generator = SeededGenerator(seed: host.entropy.next())
        register()
    }

    // MARK: Local state

    /// Sets the members. Gossip never decides membership, and ignores members that have left.
    ///
    /// - Parameter seeds: the addresses of members that are gossiped with more often than others.
    package func setMembers(_ members: [Member], seeds seedAddresses: [SocketAddress] = []) {
        onLoop { [self] in
            let currentPeers: [Member] = members.filter { $0.state != .left && $0.id != local }
            peers = Set(currentPeers.map(\.id)).sorted()
            seeds = Set(currentPeers.filter { seedAddresses.contains($0.internode) }.map(\.id)).sorted()
            state.setMembers(peers)
            let actions: [FailureDetector.Action] = detector.setPeers(peers)
            perform(actions)
        }
    }

    package func publish(_ key: ApplicationState, _ value: String) {
        onLoop { [self] in state.set(key, value) }
    }

    /// Pings a member immediately after a connection to it has closed unexpectedly.
    package func connectionBroke(_ id: NodeID) {
        onLoop { [self] in
            guard isRunning else { return }
            perform(detector.connectionBroke(id))
        }
    }

    /// Adds a listener that is called on loop 0 whenever an application state of another member changes.
    package func listen(_ listener: @escaping @Sendable (NodeID, ApplicationState, String) -> Void) {
        onLoop { [self] in listeners.append(listener) }
    }

    /// Starts gossip and sends a hello to all members.
    package func start() {
        onLoop { [self] in
            guard !isRunning else { return }
            isRunning = true
            if state.own[.statusWithPort] == nil || state.own.hasStopped { state.set(.statusWithPort, "NORMAL") }
            beat()
            for id in peers { sendHello(to: id) }
            gossipTask = background.run("gossip", on: loop) { [weak self] in await self?.run() }
        }
    }

    /// Announces the shutdown to all members, then stops gossip and failure detection. `start` resumes both.
    package func stop() async {
        let goodbyeTasks: [any BackgroundWork] = await loop.value { [self] in
            guard isRunning else { return [] }
            isRunning = false
            gossipTask?.cancel()
            gossipTask = nil
            beat()
            state.set(.statusWithPort, EndpointState.stoppedStatus)
            let bytes: [UInt8] = message(states: [state.own]).bytes
            return detector.up.map { id in
                background.run("goodbye", on: loop) { [messenger] in
                    await GossipLoop.sendGoodbye(bytes, to: id, through: messenger)
                }
            }
        }
        for task in goodbyeTasks { await task.wait() }
    }

    // MARK: Inspection

    /// Returns the state of every member, including the local node, sorted by ID (`nodetool gossipinfo`).
    package func endpoints() async -> [EndpointState] {
        await loop.value { [self] in state.endpoints }
    }

    /// Returns the failure detector's view of every peer, sorted by ID (`nodetool failuredetector`).
    package func health() async -> [FailureDetector.Health] {
        await loop.value { [self] in detector.health(at: time.monotonicNanoseconds) }
    }

    package func currentCounters() async -> Counters {
        await loop.value { [self] in counters }
    }

    package func isGossipRunning() async -> Bool {
        await loop.value { [self] in isRunning }
    }

    // MARK: Rounds

    private func run() async {
        var isRoundDue = true
        while isRunning {
            if isRoundDue { round() }
            isRoundDue.toggle()
            perform(detector.tick(at: time.monotonicNanoseconds))
            do throws(CancellationError) {
                try await time.sleep(for: GossipLoop.halfRound)
            } catch {
                return  // the loop was stopped
            }
        }
    }

    private func round() {
        counters.rounds += 1
        beat()
        let up: [NodeID] = detector.up
        let down: [NodeID] = detector.down
        var chosen: [NodeID] = []
        if !up.isEmpty { chosen.append(up[generator.below(up.count)]) }
        if !down.isEmpty, generator.chance(Double(down.count) / Double(up.count + 1)) {
            chosen.append(down[generator.below(down.count)])
        }
        if !seeds.isEmpty, !chosen.contains(where: seeds.contains) {
            let seedFraction = Double(seeds.count) / Double(max(1, peers.count))
            if up.count < seeds.count || generator.chance(seedFraction) {
                chosen.append(seeds[generator.below(seeds.count)])
            }
        }
        for id in chosen { exchange(with: id) }
    }

    /// Exchanges state with a peer in both directions.
    private func exchange(with id: NodeID) {
        let syn: [UInt8] = message(digests: state.digests).bytes
        background.run("gossip exchange", on: loop) { [weak self, messenger, settings] in
            do {
                let bytes = try await messenger.request(.gossipSyn, syn, to: id, timeout: settings.responseTimeout)
                self?.handleSynResponse(bytes, by: id)
            } catch {
                self?.counters.failedExchanges += 1
            }
        }
    }

    private func handleSynResponse(_ bytes: [UInt8], by id: NodeID) {
        guard let answer = decoded(bytes), isRunning else { return }
        merge(answer.states, from: id)
        perform(detector.answered(id, answer.heartbeat, at: time.monotonicNanoseconds))
        let requested: [EndpointState] = state.states(requestedBy: answer.digests)
        if !requested.isEmpty { messenger.send(.gossipAck, message(states: requested).bytes, to: id) }
    }

    private func sendHello(to id: NodeID) {
        let hello: [UInt8] = message(states: [state.own]).bytes
        background.run("hello", on: loop) { [weak self, messenger, settings] in
            do {
                let bytes = try await messenger.request(.hello, hello, to: id, timeout: settings.responseTimeout)
                guard let self, let answer = decoded(bytes), isRunning else { return }
                merge(answer.states, from: id)
                perform(detector.answered(id, answer.heartbeat, at: time.monotonicNanoseconds))
            } catch {
                // The peer is down, or will learn of this node through gossip and ping it.
            }
        }
    }

    private func ping(_ id: NodeID) {
        let request: [UInt8] = message().bytes
        background.run("ping", on: loop) { [weak self, messenger, settings] in
            do {
                let bytes = try await messenger.request(.ping, request, to: id, timeout: settings.responseTimeout)
                guard let self else { return }
                guard let answer = decoded(bytes), isRunning else { return perform(detector.unanswered(id)) }
                perform(detector.answered(id, answer.heartbeat, at: time.monotonicNanoseconds))
            } catch {
                guard let self else { return }
                perform(detector.unanswered(id))
            }
        }
    }

    private static func sendGoodbye(_ bytes: [UInt8], to id: NodeID, through messenger: any Messenger) async {
        for _ in 0..<goodbyeAttemptCount {
            do {
                _ = try await messenger.request(.goodbye, bytes, to: id, timeout: goodbyeTimeout)
                return
            } catch {
                // Retry. A peer that misses every attempt learns of the shutdown through gossip or failure detection.
            }
        }
    }

    // MARK: Incoming messages

    private func register() {
        let verbs: [Verb] = [.ping, .hello, .goodbye, .gossipSyn, .gossipAck]
        for verb in verbs {
            messenger.handle(verb) { [weak self] incoming in
                guard let self else { throw Refusal(code: GossipLoop.gossipStoppedCode, reason: "stopped") }
                return try answer(incoming)
            }
        }
    }

    private func answer(_ incoming: IncomingMessage) throws -> [UInt8] {
        guard isRunning else { throw Refusal(code: GossipLoop.gossipStoppedCode, reason: "it does not gossip") }
        guard peers.contains(incoming.sender) else {
            counters.rejectedNonMembers += 1
            throw Refusal(code: GossipLoop.notAMemberCode, reason: "the sender is not a member")
        }
        let gossip: GossipMessage
        do throws(DecodingError) {
            gossip = try GossipMessage(incoming.body)
        } catch {
            counters.malformedMessages += 1
            throw error
        }
        let now: UInt64 = time.monotonicNanoseconds
        switch incoming.verb {
        case .gossipSyn:
            let answer: GossipState.Answer = state.answer(to: gossip.digests, nowSeconds: time.wallSeconds)
            perform(detector.heartbeatReceived(incoming.sender, gossip.heartbeat, at: now))
            return message(digests: answer.requested, states: answer.states).bytes
        case .gossipAck:
            merge(gossip.states, from: incoming.sender)
            perform(detector.heartbeatReceived(incoming.sender, gossip.heartbeat, at: now))
            return []
        case .hello:
            merge(gossip.states, from: incoming.sender)
            perform(detector.heartbeatReceived(incoming.sender, gossip.heartbeat, at: now))
            return message(states: [state.own]).bytes
        case .goodbye:
            merge(gossip.states.filter { $0.id == incoming.sender }, from: incoming.sender)
            perform(detector.stopped(incoming.sender, gossip.heartbeat))
            return message().bytes
        default:
            perform(detector.heartbeatReceived(incoming.sender, gossip.heartbeat, at: now))
            return message().bytes
        }
    }

    // MARK: Internals

    private func beat() {
        state.beat(milliseconds: milliseconds)
    }

    /// The time since this object was created, which happens once per generation.
    private var milliseconds: UInt64 {
        (time.monotonicNanoseconds &- startNanoseconds) / 1_000_000
    }

    /// Builds a message with the current heartbeat.
    private func message(digests: [GossipDigest] = [], states: [EndpointState] = []) -> GossipMessage {
        let heartbeat = Heartbeat(
            generation: state.own.heartbeat.generation,
            milliseconds: isRunning
                ? max(milliseconds, state.own.heartbeat.milliseconds) : state.own.heartbeat.milliseconds)
        return GossipMessage(heartbeat: heartbeat, digests: digests, states: states)
    }

    private func decoded(_ bytes: [UInt8]) -> GossipMessage? {
        do throws(DecodingError) {
            return try GossipMessage(bytes)
        } catch {
            counters.malformedMessages += 1
            return nil
        }
    }

    private func merge(_ states: [EndpointState], from sender: NodeID) {
        let now: UInt64 = time.monotonicNanoseconds
        for event in state.merge(states, from: sender, nowSeconds: time.wallSeconds) {
            switch event {
            case .heartbeat(let id, let heartbeat):
                perform(detector.heartbeatReceived(id, heartbeat, at: now))
            case .stopped(let id, let heartbeat):
                perform(detector.stopped(id, heartbeat))
            case .refused:
                counters.refusedGenerations += 1
            case .changed(let id, let key):
                guard let value = state[id]?[key] else { continue }
                for listener in listeners { listener(id, key, value) }
            }
        }
    }

    private func perform(_ actions: [FailureDetector.Action]) {
        for action in actions {
            switch action {
            case .ping(let id):
                if isRunning { ping(id) } else { perform(detector.unanswered(id)) }
            case .markUp(let id): liveness.set(id, alive: true)
            case .markDown(let id): liveness.set(id, alive: false)
            }
        }
    }

    private func onLoop(_ body: @escaping @Sendable () -> Void) {
        if loop.isCurrent { body() } else { loop.execute(body) }
    }
}
