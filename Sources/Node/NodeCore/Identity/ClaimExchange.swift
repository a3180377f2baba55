import Cluster
import Coordination
import Environment
import Logging
import Primitives
import Synchronization

/// Sends this process's claim to be a member, and judges the claims of others.
final class ClaimExchange: Sendable {
    /// A member's response to this node's claim.
    struct Witness: Sendable {
        let node: NodeID
        let address: SocketAddress
        let response: ClaimResponse
    }

    private static let probeTimeout: Duration = .seconds(1)
    /// Long enough for the peer's probe.
    static let claimTimeout: Duration = .seconds(2)

    let register: MemberRegister
    private let address: SocketAddress
    let truncations: TruncationTimes
    private let messages: MessageService
    let metadata: MetadataLog
    private let host: Host
    private let log: Logger
    private let lastUnknownClaimant: Mutex<SocketAddress?> = Mutex(nil)

    init(
        _ register: MemberRegister, at address: SocketAddress, _ messages: MessageService, _ metadata: MetadataLog,
        _ truncations: TruncationTimes, _ host: Host, _ log: Logger
    ) {
        self.register = register
        self.address = address
        self.messages = messages
        self.metadata = metadata
        self.truncations = truncations
        self.host = host
        self.log = log
        messages.handle(.memberClaim) { [weak self] message in
            guard let self else { throw CancellationError() }
            return try await respond(to: message).bytes
        }
    }

    /// Sends the claim to some addresses and to the unknown ones that they name, and returns the responses of members.
    func ask(_ addresses: [SocketAddress], timeout: Duration = claimTimeout) async -> [Witness] {
        let known: Set<SocketAddress> = Set(addresses + register.peers.flatMap(register.addresses))
        let first: [Witness] = await send(to: addresses, timeout: timeout)
        let named: [SocketAddress] = first.flatMap(\.response.addresses).filter { !known.contains($0) }
        if named.isEmpty { return first }
        return await first
            + send(to: named, timeout: timeout).filter { later in !first.contains { $0.node == later.node } }
    }

    private func send(to addresses: [SocketAddress], timeout: Duration) async -> [Witness] {
        var seen: Set<SocketAddress> = [address]
        let body: [UInt8] = register.claim(at: address).bytes
        let requests: RequestFanOut<SocketAddress, Witness?> = RequestFanOut(
            "claim membership", to: addresses.filter { seen.insert($0).inserted }, of: host
        ) { [self] target in
            let (node, bytes): (NodeID, [UInt8]) = try await messages.request(
                .memberClaim, body, at: target, timeout: timeout)
            let response: ClaimResponse = try ClaimResponse(bytes)
            // A copy of a member knows the history of the other copies, not of this cluster.
            if case .taken = try await judge(response.claim, of: node) { return nil }
            await noteIfEstablished(node, response)
            return Witness(node: node, address: target, response: response)
        }
        return await requests.results().compactMap { try? $0.get() }
    }

    /// Returns, once, the last node that has asked and is no known member. It may have joined after this node's image was taken.
    func takeUnknownClaimant() -> [SocketAddress] { lastUnknownClaimant.withLock { $0.take() }.map { [$0] } ?? [] }

    /// Tells connected members the current position. Returns false if one of them objects.
    func announce(to nodes: [NodeID], timeout: Duration) async -> Bool {
        let body: [UInt8] = register.claim(at: address).bytes
        return await RequestFanOut<NodeID, Bool>("announce position", to: nodes, of: host) { [self] node in
            let response: ClaimResponse = try ClaimResponse(
                await messages.request(.memberClaim, body, to: node, timeout: timeout))
            await noteIfEstablished(node, response)
            return response.verdict != .accepted
        }.confirmedTargets().isEmpty
    }

    private func noteIfEstablished(_ node: NodeID, _ response: ClaimResponse) async {
        if response.isEstablished, register.entry(of: node) != nil {
            await metadata.noteRunning(node, isEstablished: true)
        }
    }

    /// Whether a process of a member responds at an address, other than the given run.
    func isRunning(_ node: NodeID, at target: SocketAddress, besides run: UInt64?) async -> Bool {
        #if PLANTS
        if InjectedBug.isEnabled(.admitSecondProcess) { return false }
        #endif
        if target == address { return false }
        do throws(MessageFailure) {
            let (sender, bytes): (NodeID, [UInt8]) = try await messages.request(
                .memberClaim, [], at: target, timeout: ClaimExchange.probeTimeout)
            return sender == node && (try? ClaimResponse(bytes))?.claim.history.current.run != run
        } catch {
            // An earlier release identifies itself, but does not know the request.
            if case .refused(node, TransportFailure.noHandler, _) = error { return true }
            return false
        }
    }

    private func respond(to message: IncomingMessage) async throws -> ClaimResponse {
        var verdict: ClaimVerdict = .accepted
        var isNewRun: Bool = false
        if !message.body.isEmpty {
            let claim: MemberClaim = try ClaimExchange.claim(in: message.body)
            if claim.isBinding, register.entry(of: message.sender) == nil {
                lastUnknownClaimant.withLock { $0 = claim.address }
            }
            isNewRun = register.entry(of: message.sender).map { $0.position?.run != claim.history.current.run } ?? false
            verdict = try await judge(claim, of: message.sender)
        }
        var response: ClaimResponse = ClaimResponse(claim: register.claim(at: address), verdict: verdict)
        response.isEstablished = await !metadata.isWaitingForLatecomers && register.isActive
        if isNewRun {
            response.addresses = register.peers.filter { $0 != message.sender }.compactMap {
                register.entry(of: $0)?.address
            }
        }
        if case .behind = verdict { response.truncations = truncations.finishedStamps }
        return response
    }

    private static func claim(in bytes: [UInt8]) throws(DecodingError) -> MemberClaim {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        return try MemberClaim.read(&reader)
    }

    /// Checks a claim against the register, and records it if it is binding and accepted.
    private func judge(_ claim: MemberClaim, of node: NodeID) async throws -> ClaimVerdict {
        guard let entry = register.entry(of: node) else { return .accepted }
        let run: UInt64 = claim.history.current.run
        if entry.position?.run != run, await isRunning(node, at: entry.address, besides: run) {
            log.warning(
                "Refused a second process with the host ID of a running node",
                metadata: ["host.id": "\(node)", "address": "\(claim.address)", "member.address": "\(entry.address)"])
            return .taken(entry.address)
        }
        if let known = entry.position, !claim.history.contains(known) { return .behind(known) }
        guard claim.isBinding else { return .accepted }
        guard await messages.admit(claim, of: node, vacated: entry) else {
            throw Refusal(code: TransportFailure.handlerFailed, reason: "Another process has just claimed the host ID")
        }
        await metadata.moved(node, to: claim.address)
        return .accepted
    }
}
