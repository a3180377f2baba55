package import CQL
package import Driver
package import Environment
package import SimulatedHost

/// The client machine. Every byte that it receives is recorded with its arrival time.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class SimulatedClients: @unchecked Sendable {
    package let machine: SimulatedMachine
    package let record = ByteRecord()
    /// The host environment for clients.
    package let host: Host
    /// The default credentials for connections that specify none; nil for anonymous access.
    package var credentials: Credentials?

    package init(in world: SimulatedWorld, name: String = "clients", loopCount: Int = 2) {
        self.machine = world.makeHost(name: name, loopCount: loopCount)
        let plain: Host = machine.host
        let network = RecordedNetwork(network: plain.network, record: record, time: plain.time)
        self.host = Host(
            time: plain.time, entropy: plain.entropy, disk: plain.disk, network: network,
            background: plain.background, loops: plain.loops, passwords: plain.passwords, objects: plain.objects)
    }

    /// Connects as drivers do.
    package func connect(
        to node: SimulatedNode, options: ConnectionOptions = ConnectionOptions(), loop: Int = 0
    ) async throws -> CQLConnection {
        var options: ConnectionOptions = options
        if options.credentials == nil { options.credentials = credentials }
        return try await CQLConnection.connect(
            to: node.address, on: host.loops[loop], network: host.network, options: options)
    }

    /// Opens a raw protocol connection without sending anything.
    package func open(to node: SimulatedNode, version: ProtocolVersion = .newest) async throws -> WireClient {
        try await WireClient.open(to: node.address, version: version, host: host)
    }

    /// Opens a raw protocol connection and sends STARTUP.
    package func start(
        on node: SimulatedNode, version: ProtocolVersion = .newest, compression: Compression = .none,
        options: [String: String] = [:]
    ) async throws -> WireClient {
        let client: WireClient = try await open(to: node, version: version)
        try await client.start(compression: compression, options: options)
        return client
    }

    package func sleep(for duration: Duration) async throws {
        try await host.time.sleep(for: duration)
    }

    /// Sleeps in a task that has nothing else to do when it is canceled.
    func pause(for duration: Duration) async {
        do throws(CancellationError) { try await host.time.sleep(for: duration) } catch { return }
    }
}
