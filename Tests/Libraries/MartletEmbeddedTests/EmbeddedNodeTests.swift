import Environment
import MartletClient
import SystemHost
import Testing

@testable import MartletEmbedded

/// Takes the place of the operating system's network, and fails the test at any use of a socket.
private struct NoSockets: Network {
    func listen(
        at address: SocketAddress, on loops: [any Loop], security: (any TransportSecurity)?,
        makeHandler: @escaping @Sendable (any Loop) -> any ConnectionHandler
    ) async throws(NetworkError) -> any Listener {
        Issue.record("A socket listens at \(address).")
        throw .closed
    }

    func connect(
        to address: SocketAddress, on loop: any Loop, security: (any TransportSecurity)?, timeout: Duration,
        makeHandler: @escaping @Sendable () -> any ConnectionHandler
    ) async throws(NetworkError) -> any Connection {
        Issue.record("A socket connects to \(address).")
        throw .closed
    }

    func resolve(_ host: String, port: UInt16) async throws(NetworkError) -> [SocketAddress] {
        [.loopback(port: port)]
    }
}

@Suite struct EmbeddedNodeTests {
    private let disk: any Disk = ClientSystem.host.disk

    private func write(_ value: String, through session: CQLSession) async throws {
        try await session.execute(
            "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        try await session.execute("CREATE TABLE k.t (id int PRIMARY KEY, value text)")
        try await session.execute("INSERT INTO k.t (id, value) VALUES (1, \(value))")
    }

    private func values(_ session: CQLSession) async throws -> [String] {
        try await session.execute("SELECT value FROM k.t").rows.map { try $0.decode(String.self) }
    }

    @Test func dataIsThereWhenADirectoryIsOpenedAgain() async throws {
        let directory: String = try TemporaryDirectory.create()
        try await EmbeddedNode.withNode(in: directory) { try await write("kept", through: try await $0.connect()) }
        let found = try await EmbeddedNode.withNode(in: directory) { try await values(try await $0.connect()) }
        #expect(found == ["kept"])
        await TemporaryDirectory.remove(directory, on: disk)
    }

    @Test func noSocketIsOpenedByDefault() async throws {
        let options = EmbeddedNodeOptions(settings: ["shards": "2"])
        let node = try await EmbeddedNode.start(in: nil, options: options, sockets: NoSockets())
        #expect(node.nativeAddress == nil && node.adminAddress == nil && node.internodeAddress == nil)
        let session = try await node.connect()
        let large = String(repeating: "x", count: 2 << 20)
        try await write(large, through: session)
        let isSame: Bool = try await values(session) == [large]
        #expect(isSame)
        await node.stop()
    }

    @Test func theNativePortServesOtherClientsWhenItIsAskedFor() async throws {
        try await EmbeddedNode.withNode(options: EmbeddedNodeOptions(nativePort: 0)) { node in
            let address: SocketAddress = try #require(node.nativeAddress)
            #expect(address.port != 0 && node.adminAddress == nil && node.internodeAddress == nil)
            try await write("shared", through: try await node.connect())
            let found = try await CQLSession.withSession(to: address.description) { try await values($0) }
            #expect(found == ["shared"])
        }
    }

    @Test func nodesOfOneProcessAreIndependent() async throws {
        try await EmbeddedNode.withNode { first in
            let session = try await first.connect()
            try await write("first", through: session)
            try await EmbeddedNode.withNode { try await write("second", through: try await $0.connect()) }
            let found: [String] = try await values(session)
            #expect(found == ["first"])
        }
    }

    @Test func aStopRemovesATemporaryDirectoryAndClosesSessions() async throws {
        let node = try await EmbeddedNode.start()
        let session = try await node.connect()
        #expect(try await disk.kind(of: node.directory) == .directory)
        await node.stop()
        await node.stop()
        #expect(try await disk.kind(of: node.directory) == nil)
        await #expect(throws: ClientError.self) { try await session.execute("SELECT key FROM system.local") }
        await #expect(throws: EmbeddedNodeError.self) { try await node.connect() }
    }

    @Test func aDirectoryInUseIsRefused() async throws {
        let node = try await EmbeddedNode.start()
        let error = await #expect(throws: EmbeddedNodeError.self) { try await EmbeddedNode.start(in: node.directory) }
        #expect(error?.description.hasSuffix("stop that node, or choose another directory.") == true)
        await node.stop()
    }

    @Test(arguments: [
        (EmbeddedNodeOptions(settings: ["native_transport_port": "0"]), "use the option nativePort"),
        (EmbeddedNodeOptions(settings: ["listen_address": "127.0.0.1"]), "requires the option internodePort"),
        (EmbeddedNodeOptions(internodePort: 0), "requires nativePort"),
        (EmbeddedNodeOptions(settings: ["shard": "2"]), "Unknown setting shard"),
    ])
    func wrongOptionsSayWhatToChange(_ options: EmbeddedNodeOptions, _ advice: String) async {
        let error = await #expect(throws: EmbeddedNodeError.self) { try await EmbeddedNode.start(options: options) }
        #expect(error?.description.contains(advice) == true)
    }
}
