package import Environment
import Primitives
import Synchronization

/// The internode messaging service: it listens on the internode address, maintains links and delivers messages.
///
///     MessageService ── ShardMessages (one per loop) ─┬─ PeerLink (one per peer and lane) ─ PeerConnection
///                                                     └─ PeerLink (one per accepted connection)
///
/// Cold paths use it as a `Messenger`. Hot paths use the links of their loop directly.
package final class MessageService: Messenger, Sendable {
    /// One per loop, by loop index.
    package let shards: [ShardMessages]
    let context: MessageContext
    private let listener = Mutex<(any Listener)?>(nil)
    private let moved = Mutex(MovedPeers())

    package init(
        host: Host, identity: MessageIdentity, settings: MessageSettings = MessageSettings(),
        callbacks: MessageCallbacks, register: MemberRegister? = nil
    ) {
        let context = MessageContext(
            host: host, identity: identity, settings: settings, callbacks: callbacks, register: register)
        let shards: [ShardMessages] = host.loops.map { ShardMessages(context, on: $0) }
        for shard in shards { shard.siblings = shards }
        self.context = context
        self.shards = shards
    }

    /// Starts listening on the identity's address. Messages may arrive from then on.
    package func start() async throws(NetworkError) {
        let shards: [ShardMessages] = self.shards
        let bound = try await context.host.network.listen(
            at: context.identity.address, on: context.host.loops, security: context.settings.inboundSecurity
        ) { loop in
            PeerConnection(accepting: shards[loop.index])
        }
        listener.withLock { $0 = bound }
    }

    package var formats: FormatVersion { context.identity.written }

    package var health: PeerHealth { context.health }

    package func conditions(of nodes: [NodeID]) -> [PeerCondition] {
        health.conditions(of: nodes, at: context.host.time.monotonicNanoseconds)
    }

    package func laggards(among members: [Member]) -> Laggards {
        health.laggards(among: members, local: context.identity.node, at: context.host.time.monotonicNanoseconds)
    }

    package var address: SocketAddress? { listener.withLock { $0?.address } }

    /// Stops listening, closes all connections, and fails pending requests with `.closed`.
    package func stop() async {
        let former: (any Listener)? = listener.withLock { $0.take() }
        await former?.close()
        // The hook may retain this service.
        context.memberIsAhead.set { _ in }
        for shard in shards {
            await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
                shard.loop.execute {
                    shard.stop()
                    continuation.resume()
                }
            }
        }
    }

    /// Updates the identity, for example once the cluster ID is known. The node ID must not change.
    package func setIdentity(_ identity: MessageIdentity) {
        require(identity.node == context.identity.node, "a node stays itself")
        let isUpgraded: Bool = identity.written != context.identity.written
        context.identity = identity
        guard isUpgraded else { return }
        for shard in shards { shard.run { $0.checksWrites = $0.formats >= .checkedWrites } }
    }

    /// Keeps the peers with a skewed clock from following this node's data clock (docs/decisions/clocks.md).
    package func follow(_ skew: ClockSkew) {
        for shard in shards { shard.run { $0.skewedPeers = skew.skewedPeers.map(\.node) } }
    }

    package func setMembers(_ members: [Member]) {
        context.register?.setMembers(members)
        context.health.retain(members)
        apply(moved.withLock { $0.update(members) })
    }

    /// Overrides a member's address with an observed one until its address in the metadata changes.
    package func overrideAddress(_ node: NodeID, at address: SocketAddress) {
        guard let members = moved.withLock({ $0.overrideAddress(node, at: address) }) else { return }
        apply(members)
    }

    private func apply(_ members: [Member]) {
        let directory = PeerDirectory(members)
        for shard in shards { shard.run { $0.apply(directory) } }
    }

    package func setDelays(_ delays: AddedDelays) async {
        for shard in shards { await shard.loop.value { shard.delays = delays } }
    }

    package func setEpoch(_ epoch: UInt64) {
        context.epoch.store(epoch, ordering: .relaxed)
    }

    /// The epoch that was last set, as a function that can be called on any loop.
    package var epochReader: @Sendable () -> UInt64 { { [context] in context.epoch.load(ordering: .relaxed) } }

    /// Sets the callback that is called when a message shows that a member has a later epoch than this node. It runs on
    /// any loop, before the message is handled.
    package func onEpochBehind(_ body: @escaping @Sendable (UInt64) -> Void) {
        context.memberIsAhead.set(body)
    }

    /// Rejects requests that were routed by a placement older than `epoch`. Returns once every loop does so.
    package func requirePlacement(of epoch: UInt64) async {
        for shard in shards {
            await shard.loop.value { shard.requiredEpoch = max(shard.requiredEpoch, epoch) }
        }
    }

    /// Closes all connections to a node that is believed dead, so that pending requests fail immediately.
    package func disconnect(from node: NodeID) {
        for shard in shards { shard.run { $0.disconnect(node) } }
    }

    /// Returns the traffic counters, sorted by peer and lane.
    package func traffic() async -> [PeerTraffic] {
        var found: [TrafficKey: PeerTraffic] = [:]
        for shard in shards {
            let part: [PeerTraffic] = await shard.loop.value { shard.traffic }
            for traffic in part {
                let key = TrafficKey(node: traffic.node, lane: traffic.lane)
                if found[key]?.add(traffic) == nil { found[key] = traffic }
            }
        }
        return found.values.sorted { ($0.node, $0.lane.rawValue) < ($1.node, $1.lane.rawValue) }
    }

    package func handle(_ verb: Verb, _ body: @escaping @Sendable (IncomingMessage) async throws -> [UInt8]) {
        context.setHandler(verb, body)
    }

    package func send(_ verb: Verb, _ body: [UInt8], to node: NodeID) {
        shard(for: verb).run { shard in
            let link: PeerLink = shard.link(to: node, lane: verb.lane)
            guard link.begin(verb) == .ready else { return }
            link.output.write(body)
            link.end()
        }
    }

    package func request(
        _ verb: Verb, _ body: [UInt8], to node: NodeID, timeout: Duration
    ) async throws(MessageFailure) -> [UInt8] {
        let milliseconds: UInt32 = timeout.timeoutMilliseconds
        let shard: ShardMessages = shard(for: verb)
        let result: PendingResponse.Outcome = await withUnsafeContinuation { continuation in
            shard.run { shard in
                let answer = PendingResponse(continuation)
                answer.send(verb, body, over: shard.link(to: node, lane: verb.lane), milliseconds)
            }
        }
        return try result.get().body
    }

    package func request(
        _ verb: Verb, _ body: [UInt8], at address: SocketAddress, timeout: Duration
    ) async throws(MessageFailure) -> (sender: NodeID, body: [UInt8]) {
        let milliseconds: UInt32 = timeout.timeoutMilliseconds
        let result: PendingResponse.Outcome = await withUnsafeContinuation { continuation in
            shards[0].run { shard in
                let link: PeerLink = shard.link(toAddress: address, lane: verb == .memberClaim ? .control : .bulk)
                PendingResponse(continuation, link).send(verb, body, over: link, milliseconds)
            }
        }
        return try result.get()
    }

    /// Callers that are not on a loop use loop 0. So does the control lane, to keep one connection per peer.
    private func shard(for verb: Verb) -> ShardMessages {
        if verb.lane == .control { return shards[0] }
        return shards.first { $0.loop.isCurrent } ?? shards[0]
    }
}

/// A task that waits for a response. Confined to the loop of its request.
private final class PendingResponse: ReplyReceiver {
    typealias Outcome = Result<(sender: NodeID, body: [UInt8]), MessageFailure>

    private var continuation: UnsafeContinuation<Outcome, Never>?
    /// A link that exists only for this request.
    private let ownLink: PeerLink?

    init(_ continuation: UnsafeContinuation<Outcome, Never>, _ ownLink: PeerLink? = nil) {
        self.continuation = continuation
        self.ownLink = ownLink
    }

    func send(_ verb: Verb, _ body: [UInt8], over link: PeerLink, _ milliseconds: UInt32) {
        let outcome: SendOutcome = link.begin(verb, for: self, tag: 0, timeoutMilliseconds: milliseconds)
        if let failure = outcome.failure(of: link.peer) { return finish(.failure(failure)) }
        link.output.write(body)
        link.end()
    }

    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
        finish(.success((node, [UInt8](copying: body))))
    }

    func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {
        finish(.failure(failure))
    }

    private func finish(_ outcome: Outcome) {
        continuation.take()?.resume(returning: outcome)
        guard let ownLink else { return }
        ownLink.close(.closed)
        ownLink.shard.remove(ownLink)
    }
}
