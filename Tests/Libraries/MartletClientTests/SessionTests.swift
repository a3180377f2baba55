import DataModel
import Environment
import Logging
import SimulatedHost
import Simulation
import Synchronization
import Testing

@testable import MartletClient

@Suite struct SessionTests {
    @Test(
        arguments: [
            ("node1", "node1", 9_042), ("node1:9043", "node1", 9_043), ("10.0.0.1", "10.0.0.1", 9_042),
            ("::1", "::1", 9_042),
            ("[::1]", "::1", 9_042), ("[::1]:19042", "::1", 19_042),
        ] as [(String, String, UInt16)])
    func aContactPointIsAHostAndPerhapsAPort(_ text: String, _ host: String, _ port: UInt16) throws {
        let point = try ContactPoint(text)
        #expect((point.host, point.port) == (host, port))
    }

    @Test(arguments: ["", ":9042", "node1:", "node1:x", "node1:0", "node1:65536", "[::1", "[::1]9042", "a b"])
    func whatIsNoContactPointIsRefused(_ text: String) {
        #expect(throws: ClientError.self) { try ContactPoint(text) }
    }

    @Test func oneNodeIsEnoughToKnowAllAndNoneIsMissedWhenItStops() throws {
        let schema: [String] = ["CREATE TABLE t (id int PRIMARY KEY, v int)"]
        let (known, answered): (Int?, Int) = try ClientWorld.run(nodes: 3, schema: schema) { session, cluster in
            let known: Int? = session.cluster?.connectedAddresses.count
            cluster.nodes[0].kill()
            for number in 0..<20 {
                try await session.execute("INSERT INTO t (id, v) VALUES (\(number), 1)", isIdempotent: true)
            }
            var count = 0
            for try await _ in session.rows("SELECT id FROM t", pageSize: 3) { count += 1 }
            return (known, count)
        }
        #expect(known == 3)
        #expect(answered == 20)
    }

    @Test func aSecondNodeIsAskedWhenTheFirstIsSlow() throws {
        var options = ClusterOptions()
        options.speculativeExecution = SpeculativeExecution(delay: .milliseconds(50))
        let schema: [String] = ["CREATE TABLE t (id int PRIMARY KEY)"]
        let nanoseconds: UInt64 = try ClientWorld.run(nodes: 3, schema: schema, options: options) { session, cluster in
            cluster.nodes[1].machine.suspend()
            let time: any TimeSource = cluster.clients.host.time
            let start: UInt64 = time.monotonicNanoseconds
            // Each node has its turn among these.
            for _ in 0..<6 { try await session.execute("SELECT id FROM t WHERE id = 1") }
            return time.monotonicNanoseconds - start
        }
        // Without it, two of them end after ten seconds, with an error.
        #expect(nanoseconds < 1_000_000_000)
    }

    @Test func aStatementGoesToTheNodeThatHasItsRow() throws {
        let schema: [String] = [
            "CREATE KEYSPACE one WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
            "CREATE TABLE one.t (id int PRIMARY KEY)",
        ]
        let routes: [(asked: SocketAddress, owner: SocketAddress)] = try ClientWorld.run(
            nodes: 3, schema: schema
        ) { session, _ in
            var routes: [(asked: SocketAddress, owner: SocketAddress)] = []
            for id in 0..<20 {
                let result = try await session.execute("SELECT id FROM one.t WHERE id = \(id)")
                let key: [UInt8] = [0, 0, 0, UInt8(id)]
                let topology: ClusterTopology = try #require(session.cluster).topology
                let owner: Int = try #require(
                    topology.replicas(of: Token(ofKey: key.span.bytes), keyspace: "one").first)
                routes.append((result.coordinator, topology.nodes[owner].address))
            }
            return routes
        }
        #expect(routes.allSatisfy { $0.asked == $0.owner })
        #expect(Set(routes.map(\.owner)).count == 3)
    }

    @Test func aCancelledTaskGivesItsRequestUp() throws {
        let (failure, nanoseconds): (String?, UInt64) = try ClientWorld.run { session, cluster in
            cluster.node.machine.suspend()
            let time: any TimeSource = cluster.clients.host.time
            let start: UInt64 = time.monotonicNanoseconds
            let failure: String? = await withTaskGroup(of: String?.self) { group in
                group.addTask { await errorMessage { try await session.execute("SELECT * FROM system.local") } }
                try? await cluster.clients.sleep(for: .milliseconds(10))
                group.cancelAll()
                return await group.next() ?? nil
            }
            return (failure, time.monotonicNanoseconds - start)
        }
        #expect(failure == "CancellationError()")
        #expect(nanoseconds < 100_000_000)
    }

    @Test func thePagesAfterTheFirstAreFetchedWhenTheyAreAskedFor() throws {
        let schema: [String] = ["CREATE TABLE t (p int, c int, PRIMARY KEY (p, c))"]
        let seen: [Int] = try ClientWorld.run(schema: schema) { session, _ in
            for number in 0..<10 { try await session.execute("INSERT INTO t (p, c) VALUES (1, \(number))") }
            var seen: [Int] = []
            for try await row in session.rows("SELECT c FROM t WHERE p = \(1)", pageSize: 2) {
                seen.append(try row.decode(Int.self))
                // What is on a page that nobody has asked for yet can still go.
                if seen.count == 1 { try await session.execute("DELETE FROM t WHERE p = 1 AND c >= 4") }
            }
            return seen
        }
        #expect(seen == [0, 1, 2, 3])
    }

    @Test func whenNoNodeAnswersItIsSaidWhyOfEach() throws {
        let failure: String? = try ClientWorld.run { _, cluster in
            await errorMessage {
                _ = try await CQLSession.connect(
                    to: ["\(cluster.node.address.hostText):1"], keyspace: nil, options: ClusterOptions(),
                    logger: Logger(label: "test"), host: cluster.clients.host)
            }
        }
        #expect(failure?.contains("cannot connect to") == true)
    }

    @Test func aLostClusterIsSaidInTheLogAndInTheError() throws {
        let lines = Mutex<[String]>([])
        let logger = Logger(label: "test") { _ in LineLog(lines: { line in lines.withLock { $0.append(line) } }) }
        let failure: String? = try ClientWorld.run(logger: logger) { session, cluster in
            cluster.node.kill()
            try await cluster.clients.sleep(for: .seconds(3))
            return await errorMessage { try await session.execute("SELECT * FROM system.local") }
        }
        #expect(failure?.contains("cannot connect to") == true)
        let texts: [String] = lines.withLock { $0 }
        #expect(texts.contains("warning Cannot connect to a node, will try again"))
        #expect(texts.contains("warning No node of the cluster answers, will try again"))
    }

    @Test func aKeyspaceThatIsNotThereIsTheServersError() throws {
        let failure: String? = try ClientWorld.run { _, cluster in
            await errorMessage { _ = try await ClientWorld.connect(cluster, keyspace: "nowhere") }
        }
        #expect(failure == "Keyspace 'nowhere' does not exist")
    }

    @Test func encryptionThatIsNotThereIsNotLeftOut() throws {
        let failure: String? = try ClientWorld.run { _, cluster in
            var options = ClusterOptions()
            options.security = ClientSecurity()
            return await errorMessage { [options] in _ = try await ClientWorld.connect(cluster, options: options) }
        }
        #expect(failure?.contains("no encryption") == true)
    }
}

/// A log that hands over each line's level and words.
struct LineLog: LogHandler {
    let lines: @Sendable (String) -> Void
    var metadata: Logger.Metadata = [:]
    var logLevel: Logger.Level = .trace

    init(lines: @escaping @Sendable (String) -> Void) {
        self.lines = lines
    }

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) { lines("\(event.level) \(event.message)") }
}
