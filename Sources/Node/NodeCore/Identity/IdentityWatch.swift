import Cluster
import Environment
import Logging
import NodeRuntime
import Primitives
import Storage

/// Keeps this process the only one of its member, and keeps the peers' record of it current.
///
///     ask the peers ─┬─ accepted, or nobody responds ─────────▶ act as the member
///                    ├─ behind ─▶ ImageRecovery ─▶ advance ───▶ act as the member
///                    └─ taken ─▶ stop
///
/// A peer that objects closes its connections and so appears to be down. Such peers are asked again and again.
actor IdentityWatch {
    private typealias Witness = ClaimExchange.Witness

    /// An image that lacks only the writes of this interval can go unnoticed.
    private static let tick: Duration = .seconds(1)
    /// Without writes, the position advances after this many ticks, which covers streamed data.
    private static let idleTickCount: Int = 60
    /// How many peers are told the position in each tick. They take turns.
    private static let witnessCount: Int = 3
    private static let searchInterval: Duration = .seconds(2)
    private static let farewellTimeout: Duration = .milliseconds(250)

    nonisolated let exchange: ClaimExchange
    private let local: NodeID
    private let seeds: SeedDirectory
    private let host: Host
    private let log: Logger
    /// Serializes the writes to the data directory.
    private let gate: SerialGate = SerialGate()
    /// The responses at startup, if they showed that the node is behind.
    private var firstWitnesses: [Witness] = []
    /// The positions that ranges were marked for, although their witnesses' metadata could not be fetched.
    private var markedPositions: Set<HistoryPosition> = []
    private var announcedSequences: [NodeID: UInt64] = [:]
    private var hasObjection: Bool = false
    private var liveness: Liveness?
    private let tasks: TaskSet
    private var isStopped: Bool = false

    private var register: MemberRegister { exchange.register }

    init(_ local: NodeID, _ exchange: ClaimExchange, _ seeds: SeedDirectory, _ host: Host, _ log: Logger) {
        self.local = local
        self.exchange = exchange
        self.seeds = seeds
        (self.host, tasks) = (host, TaskSet(host))
        self.log = log
    }

    // MARK: Startup

    /// Asks the peers, and becomes the member unless the node is behind. Throws if another process is the member.
    func introduce(formerAddress: SocketAddress?) async throws {
        if let formerAddress, await exchange.isRunning(local, at: formerAddress, besides: register.history.current.run)
        {
            throw conflict(with: formerAddress)
        }
        // An image of a single node may be from before its cluster grew, so only a new node has nobody to ask.
        if formerAddress == nil, register.peers.isEmpty { return register.activate() }
        _ = await seeds.resolve()
        let witnesses: [Witness] = await askAll()
        if let rival = rivals(witnesses).first { throw conflict(with: rival) }
        let active: [SocketAddress] = witnesses.filter(\.response.claim.isBinding).map(\.address)
        if let epoch = try await exchange.metadata.requireSameHistory(as: Array(active.prefix(Self.witnessCount))) {
            log.warning(
                "The cluster has continued from older disk images; discarded this node's later addresses, backup jobs and schedules",
                metadata: ["epoch": "\(epoch)"])
        }
        if missingPositions(witnesses).isEmpty { try await activate(witnesses) } else { firstWitnesses = witnesses }
    }

    /// Becomes the member if the node was behind at startup.
    func recoverIfBehind(_ recovery: ImageRecovery) async throws {
        if register.isActive { return }
        // Opening storage can take minutes, in which peers come and go.
        let witnesses: [Witness] = await askAll()
        if let rival = rivals(witnesses).first { throw conflict(with: rival) }
        let gone: [Witness] = firstWitnesses.filter { first in !witnesses.contains { $0.node == first.node } }
        firstWitnesses = []
        try await recover(witnesses + gone, recovery)
        try await activate(witnesses + gone)
    }

    private func activate(_ witnesses: [Witness]) async throws {
        register.activate()
        try checkStanding(await exchange.ask(witnesses.map(\.address)))
    }

    // MARK: While the node runs

    /// - Parameter resign: takes the node out of service.
    func begin(_ recovery: ImageRecovery, _ liveness: Liveness, resign: @escaping @Sendable () async -> Void) {
        self.liveness = liveness
        tasks.start("advance position") { await self.keepAdvancing(recovery) }
        tasks.start("ask silent peers") { await self.keepAsking(recovery, resign) }
    }

    private var livePeers: [NodeID] { register.peers.filter { liveness?.isAlive($0) == true } }

    private func keepAdvancing(_ recovery: ImageRecovery) async {
        var covered: (changeCount: Int, epoch: UInt64) = (0, 0)
        var idleCount: Int = 0
        while await host.time.tick(IdentityWatch.tick), !isStopped {
            if register.peers.isEmpty { continue }
            let present: (Int, UInt64) = (await recovery.engine.changeCount(), recovery.metadata.epoch)
            idleCount += 1
            // Storage reports a failing disk, and the next tick tries again.
            try? await writing {
                if present == covered, idleCount < IdentityWatch.idleTickCount { return try await register.save() }
                try await register.advance(past: [])
                (covered, idleCount) = (present, 0)
            }
            await announce()
        }
    }

    private func announce() async {
        let sequence: UInt64 = register.history.current.sequence
        let live: [NodeID] = livePeers
        announcedSequences = announcedSequences.filter { register.entry(of: $0.key) != nil }
        // Each node begins with its successors, so that the nodes do not all choose the same peers.
        let ordered: [NodeID] = (live.filter { $0 > local } + live.filter { $0 < local })
            .sorted { announcedSequences[$0, default: 0] < announcedSequences[$1, default: 0] }
        let chosen: [NodeID] = ordered.prefix(IdentityWatch.witnessCount).filter { announcedSequences[$0] != sequence }
        for node in chosen { announcedSequences[node] = sequence }
        if await !exchange.announce(to: chosen, timeout: IdentityWatch.tick) { hasObjection = true }
    }

    private func keepAsking(_ recovery: ImageRecovery, _ resign: @escaping @Sendable () async -> Void) async {
        while await host.time.tick(IdentityWatch.searchInterval), !isStopped {
            await register.admitChallengers { await exchange.isRunning($0, at: $1, besides: nil) }
            let responses: [Witness] = await exchange.ask(silentAddresses + exchange.takeUnknownClaimant())
            guard hasObjection || responses.contains(where: { $0.response.verdict != .accepted }) else { continue }
            hasObjection = false
            let witnesses: [Witness] = await askAll(and: responses.map(\.address))
            do throws(ConfigurationError) { try checkStanding(witnesses) } catch {
                if isStopped { return }
                log.critical("Another process has taken this node's place; stopping", metadata: ["reason": "\(error)"])
                liveness = nil
                host.background.run("resign", on: host.loops[0]) { await resign() }
                return
            }
            do {
                try await recover(witnesses, recovery)
                _ = await exchange.ask(witnesses.map(\.address))
            } catch {
                if isStopped { return }
                log.error("Cannot mark outdated data as incomplete; retrying", metadata: ["reason": "\(error)"])
            }
        }
    }

    /// Where the peers that appear to be down may be.
    private var silentAddresses: [SocketAddress] {
        let live: Set<NodeID> = Set(livePeers)
        let known: [SocketAddress] = register.peers.filter { !live.contains($0) }.flatMap(register.addresses)
        if known.isEmpty { return [] }
        let occupied: Set<SocketAddress> = Set(live.compactMap { register.entry(of: $0)?.address })
        return (known + seeds.latest).filter { !occupied.contains($0) }
    }

    /// Leaves the peers a position that no image of the running node has.
    func stop() async {
        tasks.close()
        // If this fails, the peers keep the previous position.
        try? await writing {
            isStopped = true
            if liveness != nil, !register.peers.isEmpty { try await register.advance(past: []) }
        }
        let addresses: [SocketAddress] = livePeers.compactMap { register.entry(of: $0)?.address }
        _ = await exchange.ask(addresses, timeout: IdentityWatch.farewellTimeout)
    }

    // MARK: Verdicts

    private func askAll(and others: [SocketAddress] = []) async -> [Witness] {
        // A seed may be another address of a peer, or the other process of this node.
        var counted: Set<NodeID> = [local]
        return await exchange.ask(register.peers.flatMap(register.addresses) + seeds.latest + others)
            .filter { counted.insert($0.node).inserted }
    }

    private func rivals(_ witnesses: [Witness]) -> [SocketAddress] {
        witnesses.compactMap { if case .taken(let address) = $0.response.verdict { address } else { nil } }
    }

    /// After a split, each of two processes can have peers on its side. Only one can have most of them.
    private func checkStanding(_ witnesses: [Witness]) throws(ConfigurationError) {
        let found: [SocketAddress] = rivals(witnesses)
        if let rival = found.first, found.count * 2 >= witnesses.count { throw conflict(with: rival) }
    }

    private func conflict(with rival: SocketAddress) -> ConfigurationError {
        ConfigurationError(
            "A node with the host ID \(local) is already running at \(rival); one of the two data directories is a copy "
                + "of the other. To move the node here, stop that process first. To add a node, start with an empty data "
                + "directory. To run a copy of the whole cluster, set clone_name on all of its nodes.")
    }

    private func missingPositions(_ witnesses: [Witness]) -> [HistoryPosition] {
        witnesses.compactMap { (witness: Witness) -> HistoryPosition? in
            // A later claim of this process may have overtaken the one that was judged.
            guard case .behind(let known) = witness.response.verdict, !register.history.contains(known) else {
                return nil
            }
            return known
        }
    }

    /// The history advances last, so after a crash the peers object again.
    private func recover(_ witnesses: [Witness], _ recovery: ImageRecovery) async throws {
        let missing: [HistoryPosition] = missingPositions(witnesses)
        if missing.isEmpty { return }
        let reached: [SocketAddress] = try await recovery.recallMetadata(from: witnesses.map(\.address))
        // Any other witness may know of tables that this node has had and cannot mark yet.
        let settled: [HistoryPosition] = missingPositions(witnesses.filter { reached.contains($0.address) })
        if settled.isEmpty, markedPositions.isSuperset(of: missing) { return }
        log.warning(
            "Other nodes have seen a later state of this node than its data directory has; healing all ranges",
            metadata: ["host.id": "\(local)"])
        try await writing {
            try await recovery.markOutdated(truncations: witnesses.flatMap(\.response.truncations))
            try await register.advance(past: settled)
        }
        markedPositions = Set(missing)
    }

    private func writing(_ body: () async throws -> Void) async throws {
        await gate.enter()
        defer { gate.leave() }
        if isStopped { throw CancellationError() }
        try await body()
    }
}
