import Cluster
import Environment
import Primitives
import Synchronization
import Testing

/// Which connections between nodes are encrypted, with real handshakes.
@Suite struct InternodeEncryptionTests {
    /// The network of the system, which notes what connections are opened.
    private final class WatchedNetwork: Network {
        struct Call: Hashable, Sendable {
            let address: SocketAddress
            let isEncrypted: Bool
        }

        let inner: any Network
        let calls = Mutex<[Call]>([])

        init(_ inner: any Network) { self.inner = inner }

        func listen(
            at address: SocketAddress, on loops: [any Loop], security: (any TransportSecurity)?,
            makeHandler: @escaping @Sendable (any Loop) -> any ConnectionHandler
        ) async throws(NetworkError) -> any Listener {
            try await inner.listen(at: address, on: loops, security: security, makeHandler: makeHandler)
        }

        func connect(
            to address: SocketAddress, on loop: any Loop, security: (any TransportSecurity)?, timeout: Duration,
            makeHandler: @escaping @Sendable () -> any ConnectionHandler
        ) async throws(NetworkError) -> any Connection {
            calls.withLock { $0.append(Call(address: address, isEncrypted: security != nil)) }
            return try await inner.connect(
                to: address, on: loop, security: security, timeout: timeout, makeHandler: makeHandler)
        }

        func resolve(_ host: String, port: UInt16) async throws(NetworkError) -> [SocketAddress] {
            try await inner.resolve(host, port: port)
        }
    }

    /// A node with nothing but its messages. It answers pings.
    private struct Speaker {
        let service: MessageService
        let network: WatchedNetwork
        let member: Member

        /// Whether each connection that it has opened to another was encrypted, in order.
        func calls(to other: Speaker) -> [Bool] {
            network.calls.withLock { $0 }.filter { $0.address == other.member.internode }.map(\.isEncrypted)
        }

        func ping(_ other: Speaker) async throws {
            _ = try await service.request(.ping, [], to: other.member.id, timeout: .seconds(5))
        }
    }

    private func speaker(
        _ number: UInt64, _ datacenter: String, _ rack: String, _ encryption: InternodeEncryption, on host: Host
    ) async throws -> Speaker {
        let network = WatchedNetwork(host.network)
        let watched = Host(
            time: host.time, entropy: host.entropy, disk: host.disk, network: network, background: host.background,
            loops: host.loops)
        var settings = MessageSettings()
        settings.encryption = encryption
        if encryption != .none {
            var listening: ServerSecurity = try Certificates.server()
            listening.clientCertificates = .required
            listening.trusted = try Certificates.bytes("authority.pem")
            listening.acceptsPlain = encryption != .all
            settings.inboundSecurity = try await host.network.prepare(listening)
            settings.outboundSecurity = try await host.network.prepare(try Certificates.client(as: "server"))
        }
        let id = NodeID(UUID(high: 0, low: number))
        let time: any TimeSource = host.time
        let service = MessageService(
            host: watched,
            identity: MessageIdentity(
                node: id, address: .loopback(port: 0), datacenter: datacenter, clusterName: "test"),
            settings: settings, callbacks: MessageCallbacks { time.wallMicroseconds })
        service.handle(.ping) { _ in [] }
        try await service.start()
        let address: SocketAddress = try #require(service.address)
        service.setIdentity(
            MessageIdentity(node: id, address: address, datacenter: datacenter, clusterName: "test"))
        let member = Member(
            id: id, internode: address, native: address, datacenter: datacenter, rack: rack, tokens: [], state: .normal,
            releaseVersion: "1")
        return Speaker(service: service, network: network, member: member)
    }

    /// Nodes in dc1/r1, dc1/r1, dc1/r2 and dc2/r1.
    private func withSpeakers(
        _ settings: [InternodeEncryption], _ body: ([Speaker]) async throws -> Void
    ) async throws {
        let locations: [(String, String)] = [("dc1", "r1"), ("dc1", "r1"), ("dc1", "r2"), ("dc2", "r1")]
        try await withSystem(loopCount: 1) { host in
            var speakers: [Speaker] = []
            for (index, location) in locations.enumerated() {
                speakers.append(
                    try await speaker(
                        UInt64(index + 1), location.0, location.1, settings[index % settings.count], on: host))
            }
            for speaker in speakers { speaker.service.setMembers(speakers.map(\.member)) }
            let result: Result<Void, any Error>
            do {
                result = .success(try await body(speakers))
            } catch { result = .failure(error) }
            for speaker in speakers { await speaker.service.stop() }
            try result.get()
        }
    }

    @Test(arguments: [
        (InternodeEncryption.none, [false, false, false]), (.dc, [false, false, true]), (.rack, [false, true, true]),
        (.all, [true, true, true]),
    ])
    func theSettingSaysWithWhomTLSIsSpoken(_ encryption: InternodeEncryption, _ expected: [Bool]) async throws {
        try await withSpeakers([encryption]) { speakers in
            for (other, isEncrypted) in zip(speakers.dropFirst(), expected) {
                try await speakers[0].ping(other)
                try await other.ping(speakers[0])
                #expect(speakers[0].calls(to: other) == [isEncrypted])
                #expect(other.calls(to: speakers[0]) == [isEncrypted])
            }
        }
    }

    @Test func whoeverIsNotKnownYetIsCalledWithTLS() async throws {
        try await withSpeakers([.dc]) { speakers in
            // A seed, of which nothing but the address is known.
            let answer = try await speakers[0].service.request(
                .ping, [], at: speakers[1].member.internode, timeout: .seconds(5))
            #expect(answer.sender == speakers[1].member.id)
            #expect(speakers[0].calls(to: speakers[1]) == [true])
            // A node that is no member itself.
            speakers[1].service.setMembers([speakers[0].member])
            try await speakers[1].ping(speakers[0])
            #expect(speakers[1].calls(to: speakers[0]) == [true])
        }
    }

    @Test func whoeverIsSentAwayForSpeakingPlainlyComesBackWithTLS() async throws {
        try await withSpeakers([.dc]) { speakers in
            // The one that is called has not heard yet that the caller is a member.
            speakers[1].service.setMembers([speakers[1].member])
            try await speakers[0].ping(speakers[1])
            #expect(speakers[0].calls(to: speakers[1]) == [false, true])
        }
        try await withSpeakers([.rack, .rack, .dc, .dc]) { speakers in
            // One wants more than the other.
            try await speakers[2].ping(speakers[0])
            #expect(speakers[2].calls(to: speakers[0]) == [false, true])
        }
    }

    @Test func aNodeThatSpeaksNoTLSIsHeardFromNearbyOnly() async throws {
        try await withSpeakers([.dc, .dc, .none, .none]) { speakers in
            try await speakers[2].ping(speakers[0])
            await #expect {
                try await speakers[3].ping(speakers[0])
            } throws: { error in
                guard case MessageFailure.refused(_, _, let reason) = error else { return false }
                return reason.contains("must use TLS")
            }
        }
    }
}
