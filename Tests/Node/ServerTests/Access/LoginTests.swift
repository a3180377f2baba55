import CQL
import Driver
import Environment
import NodeCore
import Primitives
import SimulatedHost
import Simulation
import Testing

/// How clients log in, byte by byte, and how they are refused.
@Suite struct LoginTests {
    @Test(arguments: [ProtocolVersion.v3, .v4]) func aNameAndItsPasswordOpenAConnection(version: ProtocolVersion) throws
    {
        let cluster = try AccessFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.open(to: cluster.node, version: version)
            client.send(client.message(.startup, stream: 5) { $0.writeStartup() })
            let asked = try await client.next()
            let method = "org.apache.cassandra.auth.PasswordAuthenticator"
            #expect(try asked.decoded() == .authenticate(className: method) && asked.stream == 5)
            let answer = try await client.answerPassword("cassandra")
            #expect(try answer.decoded() == .authSuccess(nil) && answer.stream == 1)
            #expect(try await client.query("SELECT v FROM k.t").error == nil)
            // There is nothing to answer any more.
            #expect(try await client.answerPassword("cassandra").error?.code == 0x000A)
            #expect(try await client.query("SELECT v FROM k.t").error == nil)
        }
    }

    @Test func theNewestVersionChangesItsFramingBeforeTheLogin() throws {
        let cluster = try AccessFixture.started()
        try cluster.run { cluster in
            let connection = try await cluster.logIn("cassandra")
            #expect(connection.version == .newest)
            #expect(try await connection.query("SELECT v FROM k.t").rows.isEmpty)
        }
    }

    @Test func nothingIsCarriedOutBeforeTheLogin() throws {
        let cluster = try AccessFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.open(to: cluster.node, version: .v4)
            // Before STARTUP there is nobody to answer to.
            #expect(try await client.answerPassword("cassandra").error?.code == 0x000A)
            client.send(client.message(.startup, stream: 0) { $0.writeStartup() })
            #expect(try await client.next().header.opcode == .authenticate)
            let early: [(opcode: Opcode, body: @Sendable (inout ByteWriter) -> Void)] = [
                (.query, { $0.writeQuery("TRUNCATE k.t", options: QueryOptions(), version: .v4) }),
                (.prepare, { $0.writePrepare("SELECT v FROM k.t", version: .v4) }),
                (.execute, { $0.writeExecute(statementID: [1], options: QueryOptions(), version: .v4) }),
                (.batch, { $0.writeBatch(.logged, statements: [], options: QueryOptions(), version: .v4) }),
                (.register, { $0.writeRegister([.schemaChange]) }),
            ]
            for (opcode, body) in early {
                client.send(client.message(opcode, stream: 3, body))
                let message = "Unexpected message \(opcode.name), expecting SASL_RESPONSE"
                #expect(try await client.next().error == .protocolError(message: message))
            }
            #expect(try await client.answerPassword("cassandra").header.opcode == .authSuccess)
        }
    }

    @Test func anAnswerWithoutANameAndAPasswordIsRefused() throws {
        let cluster = try AccessFixture.started()
        try cluster.run { cluster in
            let tokens: [[UInt8]?] = [nil, [], [0], [0, 0], Array("cassandra".utf8), [0, 0xFF, 0, 0xFF]]
            for token in tokens {
                let client = try await cluster.clients.open(to: cluster.node, version: .v4)
                client.send(client.message(.startup, stream: 0) { $0.writeStartup() })
                _ = try await client.next()
                client.send(client.message(.authResponse, stream: 1) { $0.writeAuthResponse(token) })
                #expect(try await client.next().error?.code == 0x0100, "\(token ?? [])")
                client.close()
            }
        }
    }

    @Test func whoMayNotComeInIsToldWhyAndTheConnectionEnds() throws {
        let cluster = try SimulatedCluster(seed: 2, nodeCount: 2, settings: AccessFixture.settings)
        for (node, name) in zip(cluster.nodes, ["east", "west"]) { try node.configuration.set("data_center", name) }
        try cluster.start()
        try cluster.run { cluster in
            let root = try await cluster.logIn("cassandra")
            for name in ["ann", "bob", "eve"] { _ = try await root.query(AccessFixture.createRole(name)) }
            _ = try await root.query("CREATE ROLE staff WITH PASSWORD = 'staff''s'")
            _ = try await root.query("CREATE ROLE bare WITH LOGIN = true")
            _ = try await root.query("ALTER ROLE bob WITH ACCESS TO DATACENTERS {'west'}")
            _ = try await root.query("ALTER ROLE eve WITH ACCESS FROM CIDRS {'192.0.2.0/24'}")
            let host: String = cluster.clients.machine.address(port: 0).hostText
            let refused: [(name: String, password: String?, message: String)] = [
                ("ann", "bob's", "Provided username ann and/or password are incorrect"),
                ("ann", "", "Provided username ann and/or password are incorrect"),
                ("nobody", nil, "Provided username nobody and/or password are incorrect"),
                ("bare", "", "Provided username bare and/or password are incorrect"),
                ("staff", nil, "staff is not permitted to log in"),
                ("bob", nil, "You do not have access to this datacenter (east)"),
                ("eve", nil, "You do not have access from this IP \(host)"),
            ]
            for (name, password, message) in refused {
                let client = try await cluster.clients.open(to: cluster.node, version: .v4)
                #expect(try await client.logIn(name, password).error == .badCredentials(message: message))
                await client.waitUntilClosed()
            }
            let bob = try await cluster.logIn("bob", at: 1)
            #expect(bob.isOpen)
        }
    }

    @Test func clientAndServerAgreeOnAWayToLogIn() throws {
        let cluster = try SimulatedCluster(
            seed: 1,
            settings: AccessFixture.settings.merging([
                "authenticator": "MutualTlsWithPasswordFallbackAuthenticator",
                "client_encryption_options.require_client_auth": "optional",
            ]) { $1 })
        try cluster.start()
        try cluster.run { cluster in
            let client = try await cluster.clients.open(to: cluster.node, version: .v4)
            client.send(client.message(.options, stream: 0))
            guard case .supported(let options) = try await client.next().decoded() else {
                Issue.record("OPTIONS has another answer")
                return
            }
            #expect(options["AUTHENTICATORS"] == ["MutualTls", "Password"])
            let cases: [(names: String?, isRefused: Bool)] = [
                (nil, false), ("Password", false), ("password, MutualTls", false), ("Kerberos", false), ("", false),
                ("MutualTls", true),
            ]
            for (names, isRefused) in cases {
                let client = try await cluster.clients.open(to: cluster.node, version: .v4)
                let own: [String: String] = names.map { ["AUTHENTICATORS": $0] } ?? [:]
                client.send(client.message(.startup, stream: 0) { $0.writeStartup(options: own) })
                let answer = try await client.next()
                #expect(answer.header.opcode == (isRefused ? .error : .authenticate), "\(names ?? "nothing")")
                guard isRefused else { continue }
                #expect(answer.error == .badCredentials(message: "This server requires a client certificate"))
                await client.waitUntilClosed()
            }
        }
    }

    @Test func whereNobodyLogsInThereIsNoWayToDoSo() throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node, version: .v4)
            #expect(try await client.answerPassword("cassandra").error?.code == 0x000A)
            let message = "You have to be logged in and not anonymous to perform this request"
            for text in ["CREATE ROLE x", "LIST ROLES", "GRANT SELECT ON k.t TO x"] {
                #expect(try await client.query(text).error == .unauthorized(message: message), "\(text)")
            }
        }
    }
}
