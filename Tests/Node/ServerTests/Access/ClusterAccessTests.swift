import AdminProtocol
import CQL
import DataModel
import Driver
import Environment
import SimulatedHost
import Simulation
import Testing

/// Roles where several nodes go by them, and operators who have some.
@Suite struct ClusterAccessTests {
    private static let missing = CQLError.unauthorized(
        message: "User ann has no SELECT permission on <table k.t> or any of its parents")

    private static func cluster() throws -> SimulatedCluster {
        try AccessFixture.started(
            nodeCount: 3, AccessFixture.createRole("ann"), AccessFixture.createRole("bob"), "GRANT SELECT ON k.t TO ann"
        )
    }

    private static func refusal(_ text: String, _ connection: CQLConnection) async throws -> CQLError? {
        try await AccessFixture.refusal { try await connection.query(text) }
    }

    @Test func aNodeAloneGoesByTheRulesThatItKnows() throws {
        let cluster = try Self.cluster()
        try cluster.run { cluster in
            for node in 0..<2 { cluster.nodes[node].kill() }
            try await cluster.clients.sleep(for: .seconds(30))
            let ann = try await cluster.logIn("ann", at: 2)
            #expect(try await Self.refusal("SELECT * FROM system.peers", ann) == nil)
            #expect(try await Self.refusal("TRUNCATE k.t", ann)?.code == 0x2100)
            #expect(try await Self.refusal("CREATE ROLE x", ann)?.code == 0x2100)
            #expect(try await AccessFixture.refusal { try await cluster.logIn("ann", "no", at: 2) }?.code == 0x0100)
            let bob = try await cluster.logIn("bob", at: 2)
            #expect(try await Self.refusal("SELECT * FROM k.t", bob)?.code == 0x2100)
            // No majority is there to decide it.
            let root = try await cluster.logIn("cassandra", at: 2)
            let error: CQLError? = try await Self.refusal("REVOKE SELECT ON k.t FROM ann", root)
            #expect(error?.message.hasPrefix("The roles could not be changed: ") == true)
        }
    }

    @Test func whatIsTakenAwayIsGoneOnAllNodesWhenThatIsSaid() throws {
        let cluster = try Self.cluster()
        try cluster.run { cluster in
            let root = try await cluster.logIn("cassandra")
            var connections: [CQLConnection] = []
            for node in 0..<3 { connections.append(try await cluster.logIn("ann", at: node)) }
            for _ in 0..<5 {
                let result = try await root.query("REVOKE SELECT ON k.t FROM ann")
                #expect(result.warnings == [])
                for ann in connections { #expect(try await Self.refusal("SELECT v FROM k.t", ann) == Self.missing) }
                _ = try await root.query("GRANT SELECT ON k.t TO ann")
                #expect(try await Self.refusal("SELECT v FROM k.t", connections[0]) == nil)
            }
        }
    }

    @Test func aNodeThatHasNotHeardOfItIsNamed() throws {
        let cluster = try Self.cluster()
        try cluster.run { cluster in
            let root = try await cluster.logIn("cassandra")
            cluster.nodes[2].kill()
            for text in ["REVOKE SELECT ON k.t FROM ann", "ALTER ROLE ann WITH PASSWORD = 'new'", "DROP ROLE bob"] {
                let warnings: [String] = try await root.query(text).warnings
                let address: String = cluster.nodes[2].machine.address(port: 7_000).description
                #expect(
                    warnings == [
                        "The change is in effect on all nodes except \(address): an unreachable node applies the previous rules "
                            + "until it reaches another node"
                    ], "\(text)")
            }
            // What nobody loses anything by needs no warning.
            #expect(try await root.query("GRANT SELECT ON k.r TO ann").warnings == [])
            try await cluster.nodes[2].restart()
            #expect(try await AccessFixture.refusal { try await cluster.logIn("bob", at: 2) }?.code == 0x0100)
            let ann = try await cluster.logIn("ann", "new", at: 2)
            #expect(try await Self.refusal("SELECT v FROM k.t", ann) == Self.missing)
            #expect(try await root.query("REVOKE SELECT ON k.r FROM ann").warnings == [])
        }
    }

    @Test func droppingAnIndexThatANodeHasNotHeardOfRequiresPermission() throws {
        try Self.cluster().run { cluster in
            let root = try await cluster.logIn("cassandra")
            let bob = try await cluster.logIn("bob", at: 2)
            let others: [SimulatedMachine] = [cluster.nodes[0].machine, cluster.nodes[1].machine]
            cluster.world.network.split([cluster.nodes[2].machine], from: others)
            _ = try await root.query("CREATE INDEX i ON k.t (v)")
            cluster.world.network.healAll()
            #expect(try await Self.refusal("DROP INDEX k.i", bob)?.code == 0x2100)
            #expect(try await Self.refusal("DROP INDEX k.i", root) == nil)
        }
    }

    @Test(arguments: ["ALTER ROLE bob WITH PASSWORD = 'old'", "DROP INDEX k.i"])
    func aDroppedRoleDoesNotActAsANewRoleOfTheSameName(_ text: String) throws {
        try Self.cluster().run { cluster in
            let root = try await cluster.logIn("cassandra")
            let bob = try await cluster.logIn("bob", at: 2)
            let others: [SimulatedMachine] = [cluster.nodes[0].machine, cluster.nodes[1].machine]
            cluster.world.network.split([cluster.nodes[2].machine], from: others)
            _ = try await root.query("CREATE INDEX i ON k.t (v)")
            _ = try await root.query("DROP ROLE bob")
            _ = try await root.query("CREATE ROLE bob WITH LOGIN = true AND SUPERUSER = true AND PASSWORD = 'new'")
            cluster.world.network.healAll()
            // The statement is refused, or the connection is closed first.
            _ = try? await bob.query(text)
            try await cluster.clients.sleep(for: .seconds(10))
            #expect(try await cluster.logIn("bob", "new", at: 0).isOpen)
            #expect(try await Self.refusal("DROP INDEX k.i", root) == nil)
        }
    }

    /// A node may hear of a role later than of the statement that changes it.
    @Test func aPasswordIsKeptForARoleThatANodeHasNotHeardOfYet() throws {
        let cluster = try Self.cluster()
        try cluster.run { cluster in
            let first = try await cluster.logIn("cassandra")
            let last = try await cluster.logIn("cassandra", at: 2)
            let others: [SimulatedMachine] = [cluster.nodes[0].machine, cluster.nodes[1].machine]
            cluster.world.network.split([cluster.nodes[2].machine], from: others)
            _ = try await first.query("CREATE ROLE late WITH LOGIN = true")
            cluster.world.network.healAll()
            _ = try await last.query("ALTER ROLE late WITH PASSWORD = 'x'")
            for node in 0..<3 { #expect(try await cluster.logIn("late", "x", at: node).isOpen) }
        }
    }

    // MARK: Operators

    /// What `/health` says.
    private struct HealthReport: Report {
        let json: JSONValue
    }

    @Test func operatorsHaveRolesAtTheAdminPort() throws {
        let cluster = try AccessFixture.started(
            settings: ["admin_roles": "true"], AccessFixture.createRole("ann"), AccessFixture.createRole("eye"),
            AccessFixture.createRole("ops"), "GRANT SELECT ON ALL MBEANS TO eye", "GRANT EXECUTE ON ALL MBEANS TO ops")
        try cluster.run { cluster in
            func client(_ name: String?, _ password: String? = nil) -> AdminClient {
                AdminClient(
                    "127.0.0.1", port: 7_199,
                    credentials: name.map { .init(user: $0, password: password ?? "\($0)'s") },
                    host: cluster.node.machine.host)
            }
            func readError(_ client: AdminClient) async -> AdminClientError? {
                do throws(AdminClientError) { _ = try await client.get("/version", as: VersionReport.self) } catch {
                    return error
                }
                return nil
            }
            func changes(_ client: AdminClient) async -> AdminClientError? {
                do throws(AdminClientError) { try await client.post("/hints/enable") } catch {
                    return error
                }
                return nil
            }
            let missing = "permission on <all mbeans>"
            #expect(await readError(client(nil)) == .unauthorized("A username and a password are required."))
            #expect(
                await readError(client("ops", "no"))
                    == .unauthorized("Provided username ops and/or password are incorrect."))
            #expect(await readError(client("ann"))?.description.contains("ann has no SELECT \(missing)") == true)
            #expect(await readError(client("eye")) == nil)
            #expect(await changes(client("eye"))?.description.contains("eye has no EXECUTE \(missing)") == true)
            for name in ["ops", "cassandra"] {
                #expect(await readError(client(name)) == nil)
                #expect(await changes(client(name)) == nil)
            }
            #expect(try await client(nil).get("/ready", as: Readiness.self).isReady)
            _ = try await client(nil).get("/health", as: HealthReport.self)
            let root = try await cluster.logIn("cassandra")
            _ = try await root.query("REVOKE EXECUTE ON ALL MBEANS FROM ops")
            #expect(await readError(client("ops"))?.description.contains("ops has no SELECT \(missing)") == true)
        }
    }
}
