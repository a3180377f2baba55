import CQL
import Cluster
import Driver
import Environment
import NodeCore
import SimulatedHost
import Simulation
import Testing

@testable import NodeRuntime

/// How a cluster comes to its first superuser, and how one comes back who is locked out.
@Suite struct InitialSuperuserTests {
    private static let file = "/data/initial-password"
    /// Those of the release before there were roles.
    private static let before = FormatVersion(rawValue: FormatVersion.roles.rawValue - 1)

    /// Nodes whose superuser has a password that somebody makes up.
    private static func cluster(nodeCount: Int = 1, settings: [String: String] = [:]) throws -> SimulatedCluster {
        var all: [String: String] = AccessFixture.settings
        all["initial_password"] = nil
        return try SimulatedCluster(seed: 3, nodeCount: nodeCount, settings: all.merging(settings) { $1 })
    }

    /// The first line of a file of a node; nil when there is no such file.
    private static func line(_ path: String, of node: SimulatedNode) async throws -> String? {
        let disk: any Disk = node.machine.host.disk
        guard try await disk.kind(of: path) != nil else { return nil }
        let file: any DiskFile = try await disk.open(path, .read)
        let bytes: [UInt8] = try await file.read(file.byteCount, at: 0)
        await file.close()
        return String(decoding: bytes, as: UTF8.self).split(separator: "\n").first.map { String($0) }
    }

    private static func write(_ text: String, to path: String, of node: SimulatedNode) async throws {
        let file: any DiskFile = try await node.machine.host.disk.open(path, .create)
        try await file.write(Array(text.utf8), at: 0)
        try await file.sync()
        await file.close()
    }

    private static func restart(_ node: SimulatedNode, _ settings: [String: String]) async throws {
        await node.stop()
        for (key, value) in settings { try node.configuration.set(key, value) }
        try await node.restart()
    }

    private static func upgrade(_ node: SimulatedNode) async throws {
        await node.stop()
        node.configuration.formats = .newest
        try await node.restart()
    }

    @Test func aPasswordThatIsMadeUpIsInAFileAndOpens() throws {
        let cluster = try Self.cluster()
        try cluster.start()
        try cluster.run { cluster in
            let password = try #require(try await Self.line(Self.file, of: cluster.node))
            #expect(password.count == 24)
            #expect(try await cluster.logIn("cassandra", password).isOpen)
            #expect(
                try await AccessFixture.refusal { try await cluster.logIn("cassandra", "cassandra") }?.code == 0x0100)
            #expect(cluster.node.logLines.contains { $0.contains("initial superuser") && $0.contains(Self.file) })
            #expect(!cluster.node.logLines.contains { $0.contains(password) })
            // The next start leaves all as it is.
            try await Self.restart(cluster.node, [:])
            #expect(try await Self.line(Self.file, of: cluster.node) == password)
            #expect(try await cluster.logIn("cassandra", password).isOpen)
        }
    }

    @Test func aPasswordIsTakenFromAFile() throws {
        let cluster = try Self.cluster(settings: ["initial_password_file": "/secret"])
        try cluster.run { cluster in
            try await Self.write("from a file\r\nand more\n", to: "/secret", of: cluster.node)
            try await cluster.node.start()
            #expect(try await cluster.logIn("cassandra", "from a file").isOpen)
            #expect(try await Self.line(Self.file, of: cluster.node) == nil)
        }
    }

    @Test(arguments: [
        (["initial_password_file": "/none"], "/none"),
        (["initial_password_file": "/empty"], "does not contain a password"),
        (["initial_password": String(repeating: "x", count: 73)], "72 bytes by bcrypt, but this one has 73"),
    ])
    func aPasswordThatCanBeNoneKeepsTheNodeFromStarting(settings: [String: String], message: String) throws {
        let cluster = try Self.cluster(settings: settings)
        try cluster.run { cluster in
            try await Self.write("\n", to: "/empty", of: cluster.node)
            let failure = await #expect(throws: ConfigurationError.self) { try await cluster.node.start() }
            #expect(failure?.description.contains(message) == true, "\(String(describing: failure))")
        }
    }

    @Test func aSecondNodeMakesNone() throws {
        let cluster = try Self.cluster(nodeCount: 2)
        try cluster.start()
        try cluster.run { cluster in
            let password = try #require(try await Self.line(Self.file, of: cluster.nodes[0]))
            #expect(try await Self.line(Self.file, of: cluster.nodes[1]) == nil)
            #expect(!cluster.nodes[1].logLines.contains { $0.contains("superuser") })
            for node in 0..<2 { #expect(try await cluster.logIn("cassandra", password, at: node).isOpen) }
        }
    }

    @Test func whoIsLockedOutComesBack() throws {
        let cluster = try AccessFixture.started(
            "CREATE ROLE boss WITH SUPERUSER = true AND LOGIN = true AND PASSWORD = 'x'",
            AccessFixture.createRole("ann"),
            "ALTER ROLE ann WITH ACCESS FROM CIDRS {'192.0.2.1'}")
        try cluster.run { cluster in
            let boss = try await cluster.logIn("boss", "x")
            _ = try await boss.query("DROP ROLE cassandra")
            _ = try await boss.query("ALTER ROLE boss WITH LOGIN = false")
            // Roles are there, so none is made by itself.
            try await Self.restart(cluster.node, [:])
            #expect(try await AccessFixture.refusal { try await cluster.logIn("cassandra") }?.code == 0x0100)
            for name in ["cassandra", "ann"] {
                try await Self.restart(cluster.node, ["reset_superuser": name, "initial_password": "new"])
                let connection = try await cluster.logIn(name, "new")
                _ = try await connection.query("ALTER ROLE boss WITH PASSWORD = 'y'")
            }
            try await Self.restart(cluster.node, ["reset_superuser": "boss", "initial_password": ""])
            let password = try #require(try await Self.line(Self.file, of: cluster.node))
            #expect(try await cluster.logIn("boss", password).isOpen)
            #expect(cluster.node.logLines.contains { $0.contains("remove the setting reset_superuser") })
        }
    }

    @Test func rolesWaitForFormatsThatKnowThem() throws {
        let cluster = try Self.cluster(nodeCount: 3, settings: ["upgrade_delay": "10s"])
        for node in cluster.nodes { node.configuration.formats = Self.before }
        try cluster.start()
        try cluster.run { cluster in
            #expect(cluster.nodes.allSatisfy { $0.logLines.contains { $0.contains("Logins are not possible yet") } })
            #expect(try await AccessFixture.refusal { try await cluster.logIn("cassandra") }?.code == 0x0100)
            for node in cluster.nodes {
                #expect(try await Self.line(Self.file, of: node) == nil)
                try await Self.upgrade(node)
            }
        }
        // Every node has the opportunity to generate a password.
        try cluster.world.run(for: .seconds(60))
        try cluster.run { cluster in
            var passwords: [String] = []
            for node in cluster.nodes { passwords += try await Self.line(Self.file, of: node).map { [$0] } ?? [] }
            #expect(passwords.count == 1)
            for node in 0..<3 { #expect(try await cluster.logIn("cassandra", passwords.first, at: node).isOpen) }
        }
    }

    /// The role is decided while the node that makes it cannot keep that, and tries again.
    @Test func aPasswordIsNotLostWhenItsFirstAttemptSeemsToFail() throws {
        let cluster = try SimulatedCluster(seed: 5, nodeCount: 3, settings: ["upgrade_delay": "1s"])
        let node: SimulatedNode = cluster.nodes[0]
        try node.configuration.set("authenticator", "PasswordAuthenticator")
        for node in cluster.nodes { node.configuration.formats = Self.before }
        try cluster.start()
        try cluster.run { cluster in
            for node in cluster.nodes.reversed() { try await Self.upgrade(node) }
        }
        try cluster.world.run(until: { node.logLines.contains { $0.contains("upgraded its formats: nodes") } })
        node.machine.disk.faults.failingPathPart = "metadata/edit"
        node.machine.disk.faults.failureProbability = 1
        try cluster.world.run(for: .seconds(7))
        try cluster.run { cluster in
            let node: SimulatedNode = cluster.nodes[0]
            let password = try #require(try await Self.line(Self.file, of: node))
            // The node knows that it lacks an edit, so it does not call the password wrong.
            #expect(try await AccessFixture.refusal { try await cluster.logIn("cassandra", password) }?.code == 0x1001)
            try await cluster.clients.sleep(for: .seconds(12))
            node.machine.disk.faults.failureProbability = 0
            try await cluster.waitUntil("the superuser can log in", within: 30) {
                try await AccessFixture.refusal { try await cluster.logIn("cassandra", password) } == nil
            }
            #expect(try await Self.line(Self.file, of: node) == password)
            #expect(try await cluster.logIn("cassandra", password).isOpen)
        }
    }
}
