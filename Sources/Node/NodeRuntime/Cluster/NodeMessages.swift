package import Cluster
package import Environment
package import Logging
package import Primitives
import Synchronization

/// The node's internode messaging: the message service, the clock that messages advance, and the listeners for
/// connection events.
///
/// The service must exist before its listeners can be created, so they are attached later.
package final class NodeMessages: Sendable {
    package let service: MessageService
    package let register: MemberRegister
    /// The newest format version that this node supports.
    private let known: FormatVersion
    package let clock: HybridClock
    private let listeners: Listeners

    /// The recipients of connection events; unset until those components exist.
    private final class Listeners: Sendable {
        struct Services {
            var log: MetadataLog?
            var gossip: GossipLoop?
        }

        let services = Mutex(Services())
        /// Rate-limits security warnings, which repeat with every connection attempt and which unknown peers can cause.
        let securityWarnings = Mutex(LogLimiter())
        let tlsMismatches = Mutex(TLSMismatchDetector())

        var log: MetadataLog? { services.withLock(\.log) }
        var gossip: GossipLoop? { services.withLock(\.gossip) }
    }

    /// - Parameter address: the listen address; port 0 chooses a free port.
    package init(
        _ settings: MessageSettings, _ local: LocalNode, at address: SocketAddress, directory: String, _ host: Host,
        _ log: Logger
    ) async throws {
        self.register = try await MemberRegister(of: NodeID(local.hostID), directory: directory, host: host)
        let clock = HybridClock(time: host.time)
        let listeners = Listeners()
        var callbacks = MessageCallbacks { clock.data.current }
        callbacks.clockSeen = { seen, isSkewed in
            clock.observe(seen)
            if !isSkewed { clock.data.observe(seen) }
        }
        callbacks.epochSeen = { node, epoch in listeners.log?.observed(epoch: epoch, at: node) }
        callbacks.addressSeen = { node, address in
            guard let log = listeners.log else { return }
            host.background.run("member has moved", on: host.loops[0]) { await log.moved(node, to: address) }
        }
        self.known = settings.formats
        let time: any TimeSource = host.time
        callbacks.event = { event in NodeMessages.note(event, listeners, time, log) }
        self.clock = clock
        self.listeners = listeners
        self.service = MessageService(
            host: host,
            identity: MessageIdentity(
                node: NodeID(local.hostID), address: address, datacenter: local.dataCenter,
                clusterName: local.clusterName, known: settings.formats),
            settings: settings, callbacks: callbacks, register: register)
    }

    /// Starts listening, and returns the bound address.
    package func start(_ local: LocalNode) async throws -> SocketAddress {
        try await service.start()
        let address: SocketAddress = service.address ?? .loopback(port: 0)
        identify(local, at: address, clusterID: UUID(high: 0, low: 0))
        return address
    }

    /// - Parameter written: the format version that the cluster writes.
    package func identify(
        _ local: LocalNode, at address: SocketAddress, clusterID: UUID, written: FormatVersion = .first
    ) {
        service.setIdentity(
            MessageIdentity(
                node: NodeID(local.hostID), address: address, datacenter: local.dataCenter,
                clusterName: local.clusterName, clusterID: clusterID, written: written, known: known))
    }

    package func listen(_ log: MetadataLog) {
        listeners.services.withLock { $0.log = log }
    }

    package func listen(_ gossip: GossipLoop) {
        listeners.services.withLock { $0.gossip = gossip }
    }

    private static func note(
        _ event: MessageEvent, _ listeners: Listeners, _ time: any TimeSource, _ log: Logger
    ) {
        let gossip: GossipLoop? = listeners.gossip
        switch event {
        case .opened(let node, let lane):
            listeners.tlsMismatches.withLock { $0.forget(node) }
            log.debug("Internode connection established", metadata: ["host.id": "\(node)", "lane": "\(lane)"])
        case .closed(let node, let lane):
            log.debug("Internode connection closed", metadata: ["host.id": "\(node)", "lane": "\(lane)"])
            gossip?.connectionBroke(node)
        case .unreachable(let node, let lane, let error):
            if listeners.tlsMismatches.withLock({
                $0.isPersistentSecurityFailure(of: node, error, time.monotonicNanoseconds)
            }),
                case .insecure(let fault) = error
            {
                warn(of: fault, ["host.id": "\(node)"], listeners, time, log)
            }
            log.debug(
                "A node cannot be reached",
                metadata: ["host.id": "\(node)", "lane": "\(lane)", "reason": "\(error)"])
            gossip?.connectionBroke(node)
        case .refused(let address, let refusal):
            log.warning(
                "A connection between nodes was refused",
                metadata: ["address": "\(address)", "reason": "\(refusal.reason)"])
        case .insecure(let address, .hungUp):
            // The peer went away, or was only probing the port. After a TLS mismatch it logs the problem itself.
            log.debug("A peer disconnected during the handshake", metadata: ["address": "\(address)"])
        case .insecure(let address, let fault): warn(of: fault, ["address": "\(address)"], listeners, time, log)
        case .malformed(let address, let fault):
            log.warning(
                "Closed an internode connection after a protocol error",
                metadata: ["address": "\(address)", "reason": "\(fault)"])
        }
    }

    /// Logs a connection security problem that will not resolve on retry.
    private static func warn(
        of fault: SecurityFault, _ peerMetadata: Logger.Metadata, _ listeners: Listeners, _ time: any TimeSource,
        _ log: Logger
    ) {
        let now: UInt64 = time.monotonicNanoseconds
        guard let suppressed = listeners.securityWarnings.withLock({ $0.admits(now) }) else { return }
        var metadata: Logger.Metadata = peerMetadata
        metadata["reason"] = "\(fault)"
        if suppressed > 0 { metadata["suppressed"] = "\(suppressed)" }
        log.warning("An internode connection is not secure", metadata: metadata)
    }
}
