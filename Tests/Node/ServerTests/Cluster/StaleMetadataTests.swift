import CQL
import Cluster
import DataModel
import Driver
import Environment
import NodeCore
import NodeRuntime
import SimulatedHost
import Simulation
import Testing

/// Nodes that are behind the cluster's metadata.
@Suite struct StaleMetadataTests {
    private static let insert = "INSERT INTO k.t (id, c, v) VALUES (1, 1, 'new')"

    private static func failMetadata(of node: SimulatedNode, _ isFailing: Bool = true) {
        node.machine.disk.faults.failingPathPart = "metadata/"
        node.machine.disk.faults.failureProbability = isFailing ? 1 : 0
    }

    @Test(arguments: ["", " IF NOT EXISTS"]) func aWriteThroughAPausedNodeIsRefusedOrReadable(suffix: String) throws {
        try WriteFixture.started().run { cluster in
            let connection = try await cluster.clients.connect(to: cluster.nodes[1])
            // The metadata reaches the node later than the client's request.
            var slow = LinkBehavior()
            slow.latency = SimulatedLatency(minimum: .milliseconds(900), maximum: .milliseconds(900))
            for other in [0, 2] {
                cluster.world.network.setLink(from: cluster.nodes[other].machine, to: cluster.nodes[1].machine, slow)
            }
            // The drop is still waiting for the slow node when another client adds the column again.
            async let dropped = cluster.execute("ALTER TABLE k.t DROP v")
            try await cluster.letTimePass(.milliseconds(310))
            try await cluster.execute("ALTER TABLE k.t ADD v text")
            for other in [0, 2] {
                cluster.world.network.setLink(
                    from: cluster.nodes[other].machine, to: cluster.nodes[1].machine, LinkBehavior())
            }
            let refusal: CQLError? = try await AccessFixture.refusal {
                try await connection.query(Self.insert + suffix, options: QueryOptions(consistency: .quorum))
            }
            _ = try await dropped
            try await cluster.waitUntilMembersAgree()
            if refusal != nil { try await cluster.execute(Self.insert, at: 1) }
            #expect(try await cluster.execute("SELECT v FROM k.t", .all) == ["'new'"])
        }
    }

    @Test func aNodeThatResumesReadsItsMetadataBeforeItWritesAtOne() throws {
        try WriteFixture.started().run { cluster in
            let connection = try await cluster.clients.connect(to: cluster.nodes[1])
            // What other nodes have sent is read a moment after the client's request.
            var slow = LinkBehavior()
            slow.latency = SimulatedLatency(minimum: .milliseconds(750), maximum: .milliseconds(750))
            for other in [0, 2] {
                cluster.world.network.setLink(from: cluster.nodes[other].machine, to: cluster.nodes[1].machine, slow)
            }
            cluster.nodes[1].machine.suspend()
            async let resumed: Void = {
                try await cluster.letTimePass(.milliseconds(720))
                for other in [0, 2] {
                    cluster.world.network.setLink(
                        from: cluster.nodes[other].machine, to: cluster.nodes[1].machine, LinkBehavior())
                }
                cluster.nodes[1].machine.resume()
            }()
            // The drop is still waiting for the slow node when another client adds the column again.
            async let dropped = cluster.execute("ALTER TABLE k.t DROP v")
            try await cluster.letTimePass(.milliseconds(310))
            try await cluster.execute("ALTER TABLE k.t ADD v text")
            let refusal: CQLError? = try await AccessFixture.refusal {
                try await connection.query(Self.insert, options: QueryOptions(consistency: .one))
            }
            try await resumed
            _ = try await dropped
            try await cluster.waitUntilMembersAgree()
            if refusal != nil { try await cluster.execute(Self.insert, at: 1) }
            #expect(try await cluster.execute("SELECT v FROM k.t", .all) == ["'new'"])
        }
    }

    @Test(
        arguments: ["ALTER TABLE k.t DROP v", "DROP TABLE k.t", "DROP KEYSPACE k", "ALTER TABLE k.t WITH cdc = true"],
        [true, false])
    func aDropOrANewFeedWaitsForANodeBehindAPartitionOrNamesIt(statement: String, heals: Bool) throws {
        try WriteFixture.started().run { cluster in
            let connection = try await cluster.clients.connect(to: cluster.nodes[0])
            cluster.world.network.split([cluster.nodes[2].machine], from: cluster.nodes[..<2].map(\.machine))
            async let healed: Void = {
                try await cluster.letTimePass(.milliseconds(heals ? 800 : 5_000))
                cluster.world.network.healAll()
            }()
            let warnings: [String] = try await connection.query(statement).warnings
            if heals {
                #expect(warnings == [])
                #expect(cluster.nodes[2].running?.metadataEpoch == cluster.nodes[0].running?.metadataEpoch)
            } else {
                #expect(warnings.first?.contains("except \(cluster.nodes[2].machine.address(port: 7_000)).") == true)
            }
            try await healed
        }
    }

    @Test func aRequestThatWaitsForMetadataIsRefusedIfItsRoleWasDropped() throws {
        try AccessFixture.started(nodeCount: 3, AccessFixture.createRole("ann"), "GRANT MODIFY ON k.t TO ann").run {
            cluster in
            let root = try await cluster.logIn("cassandra")
            let ann = try await cluster.logIn("ann", at: 1)
            var slow = LinkBehavior()
            slow.latency = SimulatedLatency(minimum: .milliseconds(750), maximum: .milliseconds(750))
            for other in [0, 2] {
                cluster.world.network.setLink(from: cluster.nodes[other].machine, to: cluster.nodes[1].machine, slow)
            }
            cluster.nodes[1].machine.suspend()
            _ = try await root.query("DROP ROLE ann")
            try await cluster.letTimePass(.milliseconds(720))
            async let written = try? ann.query("INSERT INTO k.t (id, v) VALUES (1, 'late')")
            try await cluster.letTimePass(.milliseconds(5))
            cluster.nodes[1].machine.resume()
            #expect(await written == nil)
        }
    }

    @Test func aLoginWithAnOldPasswordOnAStaleNodeEndsWhenTheNodeCatchesUp() throws {
        let statements = (AccessFixture.createRole("ann"), "GRANT SELECT ON k.t TO ann")
        try AccessFixture.started(nodeCount: 3, statements.0, statements.1).run { cluster in
            let root = try await cluster.logIn("cassandra")
            Self.failMetadata(of: cluster.nodes[1])
            _ = try await root.query("ALTER ROLE ann WITH PASSWORD = 'other'")
            try await cluster.letTimePass(.seconds(5))
            let ann = try await cluster.logIn("ann", at: 1)
            Self.failMetadata(of: cluster.nodes[1], false)
            try await cluster.waitUntilMembersAgree()
            let error = await #expect(throws: ClientError.self) { try await ann.query("SELECT v FROM k.t") }
            #expect(String(describing: error).contains("was closed"))
            _ = try await cluster.logIn("ann", "other", at: 1).query("SELECT v FROM k.t")
        }
    }

    @Test func aNodeThatCannotStoreMetadataRefusesWritesUntilItCan() throws {
        try WriteFixture.started().run { cluster in
            try await cluster.execute("CREATE TABLE k.other (id int PRIMARY KEY)")
            try await cluster.waitUntilMembersAgree()
            Self.failMetadata(of: cluster.nodes[1])
            try await cluster.execute("ALTER TABLE k.t DROP v")
            try await cluster.execute("ALTER TABLE k.t ADD v text")
            try await cluster.letTimePass(.seconds(30))
            // From the second time on a statement may take the hot path.
            for _ in 0..<3 {
                let refusal = try await AccessFixture.refusal { try await cluster.execute(Self.insert, at: 1, .one) }
                #expect(refusal?.code == 0x1001)
            }
            #expect(cluster.nodes[1].logLines.contains { $0.contains("cannot fetch or store epoch") })
            #expect(try await cluster.execute("SELECT id FROM k.other", at: 1) == [])
            // The node would return the dropped column.
            let read = try await AccessFixture.refusal { try await cluster.execute("SELECT * FROM k.t", at: 1) }
            #expect(read?.code == 0x1001)
            try await cluster.execute("INSERT INTO k.t (id, c, v) VALUES (1, 0, 'other')")
            Self.failMetadata(of: cluster.nodes[1], false)
            try await cluster.waitUntilMembersAgree()
            try await cluster.execute(Self.insert, at: 1)
            #expect(try await cluster.execute("SELECT v FROM k.t", .all) == ["'other'", "'new'"])
        }
    }

    @Test(arguments: [
        "ALTER TABLE k.t ADD added int", "CREATE INDEX ON k.t (v)", "DROP TYPE k.point",
        "REVOKE MODIFY ON k.t FROM ann",
    ])
    func aNodeWithAHungDiskCoordinatesUntilAnEditChangesWhatExists(last: String) throws {
        try AccessFixture.started(nodeCount: 3, AccessFixture.createRole("ann"), "GRANT MODIFY ON k.t TO ann").run {
            cluster in
            let (root, sick) = (try await cluster.logIn("cassandra"), try await cluster.logIn("cassandra", at: 1))
            @Sendable func code(_ text: String) async throws -> Int? {
                let options = QueryOptions(consistency: .quorum)
                return try await AccessFixture.refusal { try await sick.query(text, options: options) }.map {
                    Int($0.code)
                }
            }
            let old = "INSERT INTO k.t (id, v) VALUES (1, 'x')"
            let new = ["INSERT INTO k.u (id) VALUES (1)", "SELECT * FROM l.u"]
            cluster.nodes[1].machine.disk.faults.isHung = true
            for text in [
                "CREATE TABLE k.u (id int PRIMARY KEY)",
                "CREATE KEYSPACE l WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
                "CREATE TABLE l.u (id int PRIMARY KEY)",
                "CREATE TYPE k.point (x int)", "GRANT SELECT ON k.t TO ann", "ALTER TABLE k.u ADD w int",
                AccessFixture.createRole("bob"), "CREATE INDEX ON k.u (w)",
            ] {
                _ = try await root.query(text)
                try await cluster.letTimePass(.seconds(15))
                #expect(try await code(old) == nil, "\(text)")
                #expect(try await code("UPDATE k.t SET v = 'y' WHERE id = 1 IF EXISTS") == nil, "\(text)")
                #expect(try await code("SELECT v FROM k.t WHERE id = 1") == nil, "\(text)")
            }
            for text in new { #expect(try await code(text) == 0x1001) }
            #expect(try await code("CREATE TABLE k.refused (id int PRIMARY KEY)") == 0x1001)
            _ = try await root.query(last)
            try await cluster.letTimePass(.seconds(5))
            #expect(try await code(old) == 0x1001)
            cluster.nodes[1].machine.disk.faults.isHung = false
            try await cluster.waitUntilMembersAgree()
            for text in new { #expect(try await code(text) == nil) }
            #expect(try await code("SELECT * FROM k.missing") == 0x2200)
        }
    }

    @Test func backupRecordsDoNotStopANodeWithAHungDisk() throws {
        try WriteFixture.started().run { cluster in
            cluster.nodes[1].machine.disk.faults.isHung = true
            for value in [[1], nil] as [[UInt8]?] {
                try await cluster.nodes[0].perform { node in
                    _ = try await node.services.metadata.change(timeout: .seconds(10)) { before in
                        var after = before
                        after.backupRecords["note"] = value
                        return after
                    }
                }
                try await cluster.letTimePass(.seconds(5))
                try await cluster.execute(Self.insert, at: 1)
            }
            cluster.nodes[1].machine.disk.faults.isHung = false
            #expect(try await cluster.execute("SELECT v FROM k.t") == ["'new'"])
        }
    }

    @Test(arguments: [("text", "'x'"), ("set<int>", "{1}")], ["", " WHERE id = 1", " WHERE id = 1 AND c = 1"])
    func aRowWithOnlyANewColumnExistsForANodeThatLacksTheColumn(added: (type: String, value: String), filter: String)
        throws
    {
        try WriteFixture.started().run { cluster in
            // The read starts before the metadata arrives.
            for other in [0, 2] { cluster.delay(from: other, to: 1, milliseconds: 900) }
            try await cluster.execute("ALTER TABLE k.t ADD added \(added.type)")
            try await cluster.execute("UPDATE k.t SET added = \(added.value) WHERE id = 1 AND c = 1")
            try await cluster.execute("UPDATE k.t SET added = null WHERE id = 1 AND c = 2")
            #expect(try await cluster.execute("SELECT c FROM k.t" + filter, at: 1) == ["1"])
        }
    }

    @Test func aNodeThatCannotStoreARevokeAuthorizesNothing() throws {
        let cluster = try AccessFixture.started(
            nodeCount: 3, AccessFixture.createRole("ann"), "GRANT SELECT ON k.t TO ann")
        try cluster.run { cluster in
            let (root, ann) = (try await cluster.logIn("cassandra"), try await cluster.logIn("ann", at: 1))
            let select = "SELECT v FROM k.t WHERE id = 1"
            for _ in 0..<3 { _ = try await ann.query(select) }
            Self.failMetadata(of: cluster.nodes[1])
            _ = try await root.query("REVOKE SELECT ON k.t FROM ann")
            #expect(try await AccessFixture.refusal { try await ann.query(select) }?.code == 0x1001)
            #expect(try await ann.query("SELECT * FROM system.peers").rows.count == 2)
            Self.failMetadata(of: cluster.nodes[1], false)
            try await cluster.waitUntilMembersAgree()
            #expect(try await AccessFixture.refusal { try await ann.query(select) }?.code == 0x2100)
        }
    }

    @Test func anEpochThatOnlyDeadNodesHadDoesNotStopTheSurvivor() throws {
        try WriteFixture.started().run { cluster in
            Self.failMetadata(of: cluster.nodes[1])
            try await cluster.execute("CREATE TABLE k.other (id int PRIMARY KEY)")
            for node in [0, 2] { cluster.nodes[node].kill() }
            Self.failMetadata(of: cluster.nodes[1], false)
            try await cluster.waitUntilSeenDown([0, 2])
            try await cluster.waitUntil("the survivor accepts a write", within: 15) {
                try await AccessFixture.refusal { try await cluster.execute(Self.insert, at: 1, .one) } == nil
            }
            #expect(try await cluster.execute("SELECT v FROM k.t", at: 1, .one) == ["'new'"])
        }
    }

    @Test func writesAtAllSucceedThroughOrdinarySchemaChangesAndTruncations() throws {
        try WriteFixture.started().run { cluster in
            try await cluster.execute("DROP TABLE k.t")
            // Rows with a decimal key have a hidden column.
            try await cluster.execute("CREATE TABLE k.t (id int, c decimal, v text, PRIMARY KEY (id, c))")
            async let changes: Void = {
                for round in 0..<10 {
                    try await cluster.execute("ALTER TABLE k.t ADD extra\(round) int")
                    try await cluster.execute("CREATE TABLE k.t\(round) (id int PRIMARY KEY)")
                    try await cluster.execute("ALTER TABLE k.t DROP extra\(round)")
                    try await cluster.execute("TRUNCATE k.t")
                    try await cluster.execute("DROP TABLE k.t\(round)")
                }
            }()
            let connection = try await cluster.clients.connect(to: cluster.nodes[1])
            for _ in 0..<300 { _ = try await connection.query(Self.insert, options: QueryOptions(consistency: .all)) }
            try await changes
        }
    }
}
