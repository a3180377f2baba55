import Environment
import NodeCore
import Synchronization

/// The listener of the CQL port, which can be closed and reopened.
actor CQLListener: ClientListener {
    private let host: Host
    private let security: (any TransportSecurity)?
    private let makeSession: @Sendable (any Loop) -> any ConnectionHandler
    /// The actor is reentrant: without this, a close would miss a listener that is still being opened.
    private let changes: SerialGate = SerialGate()
    private var listener: (any Listener)?
    /// The address it listens on, or last listened on. Keeps the port chosen on the first open.
    private nonisolated let boundAddress: Mutex<SocketAddress>

    init(
        at address: SocketAddress, security: (any TransportSecurity)?, on host: Host,
        makeSession: @escaping @Sendable (any Loop) -> any ConnectionHandler
    ) {
        self.boundAddress = Mutex(address)
        self.host = host
        self.security = security
        self.makeSession = makeSession
    }

    nonisolated var address: SocketAddress { boundAddress.withLock { $0 } }

    var isOpen: Bool { listener != nil }

    func open() async throws(NetworkError) {
        await changes.enter()
        defer { changes.leave() }
        guard listener == nil else { return }
        let opened: any Listener = try await host.network.listen(
            at: address, on: host.loops, security: security, makeHandler: makeSession)
        listener = opened
        boundAddress.withLock { $0 = opened.address }
    }

    func close() async {
        await changes.enter()
        defer { changes.leave() }
        guard let open = listener else { return }
        listener = nil
        await open.close()
    }
}
