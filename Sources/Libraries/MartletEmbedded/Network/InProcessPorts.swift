import Environment
import Synchronization

/// The listeners and connections of addresses that exist only in memory.
final class InProcessPorts: Sendable {
    private struct Acceptor {
        let loops: [any Loop]
        let makeHandler: @Sendable (any Loop) -> any ConnectionHandler
        var acceptedCount: Int = 0
    }

    private struct State {
        var acceptors: [SocketAddress: Acceptor] = [:]
        var connections: [InProcessConnection] = []
    }

    private final class Port: Listener {
        let address: SocketAddress
        private let ports: InProcessPorts

        init(_ address: SocketAddress, _ ports: InProcessPorts) {
            self.address = address
            self.ports = ports
        }

        func close() async {
            ports.state.withLock { $0.acceptors[address] = nil }
        }
    }

    /// Source ports are assigned round-robin, because `system_views.clients` distinguishes clients by port.
    private static let clientPorts: Range<Int> = 49_152..<65_536

    let addresses: Set<SocketAddress>
    private let state: Mutex<State> = Mutex(State())

    init(_ addresses: Set<SocketAddress>) {
        self.addresses = addresses
    }

    func listen(
        at address: SocketAddress, on loops: [any Loop],
        makeHandler: @escaping @Sendable (any Loop) -> any ConnectionHandler
    ) throws(NetworkError) -> any Listener {
        try state.withLock { (state) throws(NetworkError) in
            guard state.acceptors[address] == nil else { throw .addressInUse(address) }
            state.acceptors[address] = Acceptor(loops: loops, makeHandler: makeHandler)
        }
        return Port(address, self)
    }

    /// Makes the listener accept a connection. Returns the client's end, which the caller must open.
    func connect(to address: SocketAddress, on loop: any Loop) throws(NetworkError) -> InProcessConnection {
        try state.withLock { (state) throws(NetworkError) in
            guard let acceptor = state.acceptors[address] else { throw .refused(address) }
            state.acceptors[address]?.acceptedCount += 1
            let port: Int = Self.clientPorts.lowerBound + acceptor.acceptedCount % Self.clientPorts.count
            let (client, server): (InProcessConnection, InProcessConnection) = InProcessConnection.pair(
                from: .loopback(port: UInt16(port)), on: loop, to: address,
                on: acceptor.loops[acceptor.acceptedCount % acceptor.loops.count])
            state.connections = state.connections.filter { !$0.hasEnded } + [client, server]
            // Scheduled under the lock, so that `closeAll` cannot run first.
            server.loop.execute { server.open(acceptor.makeHandler(server.loop)) }
            return client
        }
    }

    /// Closes all listeners and connections. Afterward, no job is scheduled on any of their loops.
    func closeAll() async {
        let connections: [InProcessConnection] = state.withLock { state in
            defer { state = State() }
            return state.connections
        }
        for connection in connections { await connection.loop.value { connection.end() } }
    }
}
