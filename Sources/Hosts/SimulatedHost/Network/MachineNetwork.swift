import Environment
import Primitives

/// The network as one process sees it. It does not support TLS and rejects requests for it.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
final class MachineNetwork: Network, @unchecked Sendable {
    private let interface: MachineInterface
    private let process: ProcessLifetime
    private unowned let world: SimulatedWorld

    init(interface: MachineInterface, process: ProcessLifetime, world: SimulatedWorld) {
        self.interface = interface
        self.process = process
        self.world = world
    }

    func listen(
        at address: SocketAddress, on loops: [any Loop], security: (any TransportSecurity)?,
        makeHandler: @escaping @Sendable (any Loop) -> any ConnectionHandler
    ) async throws(NetworkError) -> any Listener {
        if process.hasEnded { await neverReturn() }
        if security != nil { throw .insecure(.unavailable) }
        require(!loops.isEmpty, "a listener spreads connections over at least one loop")
        let isLocalAddress: Bool = address.host == interface.host || MachineInterface.isAny(address.host)
        guard isLocalAddress || MachineInterface.isLoopback(address.host) else {
            throw .failed(code: 99, reason: "Cannot assign requested address")
        }
        let isInUse: Bool = interface.listeners.contains { $0.occupies(address) }
        if address.port != 0, isInUse { throw .addressInUse(address) }
        let boundAddress = SocketAddress(
            host: address.host, port: address.port == 0 ? interface.freePort() : address.port)
        let listener = SimulatedListener(
            address: boundAddress, loops: loops, interface: interface, makeHandler: makeHandler)
        interface.listeners.append(listener)
        world.record("listen \(interface.name) \(boundAddress)")
        return listener
    }

    func connect(
        to address: SocketAddress, on loop: any Loop, security: (any TransportSecurity)?, timeout: Duration,
        makeHandler: @escaping @Sendable () -> any ConnectionHandler
    ) async throws(NetworkError) -> any Connection {
        if process.hasEnded { await neverReturn() }
        if security != nil { throw .insecure(.unavailable) }
        guard let clientLane = (loop as? SimulatedLoop)?.lane else { throw .closed }
        let network: SimulatedNetwork = world.network
        let limit: UInt64 = timeout.wholeNanoseconds
        guard let target = network.interface(of: address.host, from: interface) else {
            throw await timeOut(address, limit)
        }
        let outboundNanoseconds: UInt64 = network.latencyNanoseconds(from: interface.number, to: target.number)
        let returnNanoseconds: UInt64 = network.latencyNanoseconds(from: target.number, to: interface.number)
        guard isReachable(target), outboundNanoseconds &+ returnNanoseconds <= limit else {
            throw await timeOut(address, limit)
        }
        await world.sleep(nanoseconds: outboundNanoseconds, on: process.clockLane)

        // The peer's state may have changed while the request was in flight.
        guard let destination = network.interface(of: address.host, from: interface), isReachable(destination) else {
            throw await timeOut(address, limit &- outboundNanoseconds)
        }
        let listener: SimulatedListener? = destination.listeners.first {
            $0.address.port == address.port && $0.accepts(address.host)
        }
        guard destination.state == .running, let listener else {
            await world.sleep(nanoseconds: returnNanoseconds, on: process.clockLane)
            world.record("refused \(address)")
            throw .refused(address)
        }
        let client = accept(by: listener, at: destination, address, on: loop, clientLane)
        await world.sleep(nanoseconds: returnNanoseconds, on: process.clockLane)
        await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
            world.enqueue(
                .closure {
                    client.open(makeHandler())
                    continuation.resume()
                }, on: clientLane)
        }
        return client
    }

    func resolve(_ host: String, port portNumber: UInt16) async throws(NetworkError) -> [SocketAddress] {
        if process.hasEnded { await neverReturn() }
        await world.sleep(nanoseconds: 100_000, on: process.clockLane)
        if host == "localhost" { return [.loopback(port: portNumber)] }
        if let named = world.network.interface(named: host) {
            return [SocketAddress(host: named.host, port: portNumber)]
        }
        let parts: [UInt8] = host.split(separator: ".", omittingEmptySubsequences: false).compactMap { UInt8($0) }
        guard parts.count == 4, host.utf8.filter({ $0 == UInt8(ascii: ".") }).count == 3 else {
            throw .unknownHost(host)
        }
        return [SocketAddress(host: parts, port: portNumber)]
    }

    /// Creates both ends of a connection, opens the server end, and returns the client end.
    private func accept(
        by listener: SimulatedListener, at destination: MachineInterface, _ address: SocketAddress, on loop: any Loop,
        _ clientLane: Lane
    ) -> SimulatedConnection {
        let serverLoop: any Loop = listener.nextLoop()
        let serverLane: Lane = (serverLoop as? SimulatedLoop)?.lane ?? clientLane
        let isLocal: Bool = destination.number == interface.number && MachineInterface.isLoopback(address.host)
        let clientAddress = SocketAddress(host: isLocal ? address.host : interface.host, port: interface.freePort())
        let client = SimulatedConnection(
            world: world, loop: loop, lane: clientLane, localAddress: clientAddress, remoteAddress: address,
            localMachine: interface.number, remoteMachine: destination.number)
        let server = SimulatedConnection(
            world: world, loop: serverLoop, lane: serverLane, localAddress: address, remoteAddress: clientAddress,
            localMachine: destination.number, remoteMachine: interface.number)
        client.peer = server
        server.peer = client
        world.network.add(client)
        world.network.add(server)
        world.record("connect \(clientAddress) \(address)")
        world.enqueue(.closure { server.open(listener.makeHandler(serverLoop)) }, on: serverLane)
        return client
    }

    private func isReachable(_ target: MachineInterface) -> Bool {
        target.state != .off && !world.network.isCut(from: interface.number, to: target.number)
            && !world.network.isCut(from: target.number, to: interface.number)
    }

    private func timeOut(_ address: SocketAddress, _ nanoseconds: UInt64) async -> NetworkError {
        await world.sleep(nanoseconds: nanoseconds, on: process.clockLane)
        return .timedOut(address)
    }
}
