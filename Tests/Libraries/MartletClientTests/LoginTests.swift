import Environment
import Logging
import MartletClient
import Primitives
import SimulatedHost
import Synchronization
import Testing

@Suite struct LoginTests {
    /// Logs in, reads once, and tells what the server heard.
    static func connect(
        _ credentials: Credentials?, source: (@Sendable () async throws -> Credentials)? = nil
    ) throws -> (failure: String?, recorded: LoginServer.Recorded) {
        let world = SimulatedWorld(seed: 1)
        let (address, record) = try LoginServer.start(in: world, accepting: Array("\0anna\0secret".utf8))
        let host: Host = world.makeHost(name: "client").host
        let failure: String? = try world.run(on: host.loops[0]) {
            await errorMessage {
                var options = ClusterOptions()
                options.connection.credentials = credentials
                options.connection.credentialSource = source
                let session = try await CQLSession.connect(
                    to: [address.hostText], keyspace: nil, options: options, logger: Logger(label: "test"), host: host)
                try await session.execute("SELECT * FROM logins")
                session.close()
            }
        }
        return (failure, record.recorded.withLock { $0 })
    }

    @Test func aUserAndAPasswordAreSentAsSASLPlain() throws {
        let (failure, recorded) = try Self.connect(Credentials(user: "anna", password: "secret"))
        #expect(failure == nil)
        #expect(Set(recorded.tokens) == [Array("\0anna\0secret".utf8)])
    }

    @Test func aWrongPasswordIsTheServersAnswerWithTheNodesAddress() throws {
        let (failure, _) = try Self.connect(Credentials(user: "anna", password: "guess"))
        #expect(failure?.hasSuffix(":9042: Provided username and/or password are incorrect") == true)
    }

    @Test func aMissingPasswordIsSaid() throws {
        let (failure, recorded) = try Self.connect(nil)
        #expect(failure?.contains("the server requires authentication") == true)
        #expect(recorded.tokens.isEmpty)
    }

    @Test func whoeverKnowsThePasswordIsAskedForEachConnection() throws {
        let asked = Mutex(0)
        let (failure, recorded) = try Self.connect(Credentials(user: "anna", password: "old")) {
            asked.withLock { $0 += 1 }
            return Credentials(user: "anna", password: "secret")
        }
        #expect(failure == nil)
        #expect(Set(recorded.tokens) == [Array("\0anna\0secret".utf8)])
        #expect(asked.withLock { $0 } == recorded.tokens.count && recorded.tokens.count > 1)
    }

    @Test func whoeverDoesNotKnowThePasswordSaysWhy() throws {
        struct Locked: Error {}
        let (failure, recorded) = try Self.connect(nil) { throw Locked() }
        #expect(failure?.contains("Locked()") == true)
        #expect(recorded.tokens.isEmpty)
    }

    @Test(arguments: [
        ("HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n", "the port speaks HTTP and not CQL"),
        ("\u{15}\u{03}\u{03}\u{00}\u{02}\u{02}\u{46}\u{00}\u{00}", "the port requires TLS"),
        ("", "it closed the connection without responding"),
    ])
    func aPortThatIsNotForClientsIsTold(answer: String, reason: String) throws {
        let world = SimulatedWorld(seed: 1)
        let (server, host) = (world.makeHost(name: "server"), world.makeHost(name: "client").host)
        let address: SocketAddress = server.address(port: 7_199)
        let owner: Host = server.host
        let failure: String? = try world.run(on: owner.loops[0]) {
            _ = try await owner.network.listen(at: address, on: owner.loops) { _ in OneAnswer(answer) }
            return await errorMessage {
                _ = try await CQLSession.connect(
                    to: ["\(address.hostText):7199"], keyspace: nil, options: ClusterOptions(),
                    logger: Logger(label: "test"), host: host)
            }
        }
        #expect(failure?.contains("\(address): cannot connect to \(address): \(reason)") == true, "\(failure ?? "")")
    }
}

/// Says the same to everybody and ends the connection.
private final class OneAnswer: ConnectionHandler {
    private let answer: String
    private var connection: (any Connection)?

    init(_ answer: String) {
        self.answer = answer
    }

    func opened(_ connection: any Connection) { self.connection = connection }

    func received(_ bytes: UnsafeRawBufferPointer) -> Int {
        var writer = ByteWriter()
        writer.write(Array(answer.utf8))
        connection?.send(&writer)
        connection?.close()
        return bytes.count
    }

    func receiveCompleted() {}
    func drained() {}
    func closed(_ error: NetworkError?) { connection = nil }
}
