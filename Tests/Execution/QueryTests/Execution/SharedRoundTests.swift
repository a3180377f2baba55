import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Glibc
import Primitives
import SimulatedHost
import TestSupport
import Testing

@testable import Query

/// Conditional writes and transactions that meet in one partition, also between regions.
@Suite struct SharedRoundTests {
    struct Answer: Sendable {
        let client: Int
        let number: Int
        let milliseconds: Int
        let result: Result<String, CQLError>

        var text: String? { try? result.get() }
    }

    func cluster(seed: UInt64 = 1, datacenters: [String] = ["a", "b", "c"]) throws -> ClusterUnderTest {
        var replication = ["class": "org.apache.cassandra.locator.NetworkTopologyStrategy"]
        for name in datacenters { replication[name] = "\(datacenters.count { $0 == name })" }
        let cluster = try ClusterUnderTest(
            nodes: datacenters.count, seed: seed, datacenters: datacenters, replication: replication, formats: .newest,
            "CREATE TABLE ks.t (k int PRIMARY KEY, v int, l list<int>, b text)",
            "CREATE TABLE ks.w (k int, c int, v int, l list<int>, m map<int, int>, s int STATIC, PRIMARY KEY (k, c))")
        for key in 0..<4 { try cluster.run("INSERT INTO t (k, v) VALUES (\(key), 0) IF NOT EXISTS") }
        return cluster
    }

    func setRoundTrip(_ milliseconds: Int, in cluster: ClusterUnderTest) throws {
        let half = Duration.microseconds(milliseconds * 500)
        cluster.world.network.defaultLink.latency = SimulatedLatency(minimum: half, maximum: half + half / 50)
        cluster.world.network.defaultLink.splitProbability = 0
        try cluster.world.run(for: .seconds(2))
    }

    static func send(
        _ text: String, to node: ClusterNode, _ level: Consistency = .quorum, serial: Consistency = .serial
    ) async -> Result<String, CQLError> {
        do {
            let context = RequestContext(consistency: level, serialConsistency: serial, keyspace: "ks")
            guard case .rows(let rows) = try await node.execute(text, [], context).kind else { return .success("") }
            return .success(NodeUnderTest.texts(rows).joined(separator: "; "))
        } catch { return .failure(StorageFailure.cqlError(error)) }
    }

    /// Runs one client for each coordinator. Each sends at least one request, and more until the time is over.
    func load(
        _ cluster: ClusterUnderTest, through coordinators: [Int], seconds: Int, level: Consistency = .quorum,
        meanwhile: @escaping @Sendable () async throws -> Void = {},
        _ statement: @escaping @Sendable (Int, Int) -> String
    ) throws -> [Answer] {
        let (nodes, host) = (cluster.nodes.compactMap(\.self), cluster.machines[0].host)
        return try cluster.world.run(on: host.loops[0]) {
            let end = host.time.monotonicNanoseconds + UInt64(seconds) * 1_000_000_000
            let clients = coordinators.enumerated().map { client, node in
                LoopWork<[Answer], any Error>("client", on: host.loops[0], of: host) {
                    var answers: [Answer] = []
                    repeat {
                        let start = host.time.monotonicNanoseconds
                        let result = await Self.send(statement(client, answers.count), to: nodes[node], level)
                        let elapsed = Int((host.time.monotonicNanoseconds - start) / 1_000_000)
                        answers.append(
                            Answer(client: client, number: answers.count, milliseconds: elapsed, result: result))
                        if answers.last?.text == nil { try await host.time.sleep(for: .milliseconds(5)) }
                    } while host.time.monotonicNanoseconds < end
                    return answers
                }
            }
            try await meanwhile()
            var all: [Answer] = []
            for client in clients { all += try await client.value() }
            return all
        }
    }

    // MARK: Budgets

    @Test(arguments: [1, 3]) func clientsThatPollAHeldLockDoNotTimeOut(coordinatorCount: Int) throws {
        let cluster = try cluster()
        try setRoundTrip(80, in: cluster)
        let answers = try load(cluster, through: (0..<16).map { $0 % coordinatorCount }, seconds: 8) { _, _ in
            "INSERT INTO t (k, v) VALUES (0, 1) IF NOT EXISTS"
        }
        #expect(answers.count { $0.text?.hasPrefix("false") != true } == 0)
        // Coordinators do not share their rounds with each other.
        #expect(answers.map(\.milliseconds).sorted()[answers.count / 2] <= 3 * 80 * coordinatorCount)
    }

    /// One client writes beside the replicas, and begins several ballots while one of the first node is on its way. That node's
    /// response times are unknown, or still show an earlier delay.
    @Test(arguments: seeds(12, long: 100)) func noDistanceStarvesACoordinator(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let datacenters = [["a", "a", "a"], ["a", "b", "b"]][random.below(2)]
        let (cluster, milliseconds) = (
            try cluster(seed: seed, datacenters: datacenters), random.below(datacenters[1] == "a" ? 42 : 100)
        )
        func setDistance(_ milliseconds: Int) {
            var far = cluster.world.network.defaultLink
            far.latency = SimulatedLatency(
                minimum: .microseconds(50 + 500 * milliseconds), maximum: .microseconds(100 + 510 * milliseconds))
            far.splitProbability = 0
            for other in cluster.machines[1...] {
                cluster.world.network.setLink(from: cluster.machines[0], to: other, far)
                cluster.world.network.setLink(from: other, to: cluster.machines[0], far)
            }
        }
        if random.oneIn(2) {
            setDistance(200 + random.below(500))
            _ = try load(cluster, through: [0], seconds: 1) { _, _ in "UPDATE t SET v = 1 WHERE k = 1 IF EXISTS" }
            try cluster.world.run(for: .milliseconds(700))
        }
        setDistance(milliseconds)
        let write = "UPDATE t SET v = v + 1 WHERE k = 0 IF EXISTS"
        let transaction =
            "BEGIN TRANSACTION UPDATE t SET v += 1 WHERE k = 0; UPDATE t SET v = 1 WHERE k = 2; COMMIT TRANSACTION"
        let statements = (0..<2).map { _ in random.oneIn(2) ? write : transaction }
        let answers = try load(cluster, through: [0, 1], seconds: 2) { client, _ in statements[client] }
        let failures = answers.filter { $0.text == nil }
        // The writer may decide more values than the lineage holds before the other client can ask about its own.
        let timeouts = failures.filter {
            if case .failure(.casWriteUnknown) = $0.result { $0.milliseconds > 1_000 } else { true }
        }
        #expect(timeouts.map { "\($0)" } == [], "\(datacenters), \(milliseconds) ms, \(statements)")
        #expect(failures.count <= 1 + answers.count { $0.client == 0 } / 10)
        let sum = try #require(Int(try cluster.rows("SELECT v FROM t WHERE k = 0", .serial)[0]))
        #expect((answers.count - failures.count...answers.count).contains(sum))
    }

    @Test func aConditionThatFailsTakesOneRoundTrip() throws {
        let cluster = try cluster()
        try setRoundTrip(80, in: cluster)
        let answers = try load(cluster, through: [0], seconds: 2) { _, _ in "UPDATE t SET v = 2 WHERE k = 0 IF v = 1" }
        #expect(answers.allSatisfy { $0.text == "false | 0" })
        #expect(answers.dropFirst().allSatisfy { $0.milliseconds < 120 }, "\(answers.map(\.milliseconds))")
    }

    @Test func aFailedConditionOnTheClockWaitsUntilTheReplicasKnowItsTime() throws {
        let cluster = try cluster()
        try cluster.change("CREATE TABLE ks.leases (k int PRIMARY KEY, until timestamp)")
        try cluster.run("INSERT INTO leases (k, until) VALUES (0, 0) IF NOT EXISTS")
        try setRoundTrip(80, in: cluster)
        let answers = try load(cluster, through: [0], seconds: 1) { _, _ in
            "DELETE FROM leases WHERE k = 0 IF until > currentTimestamp()"
        }
        #expect(answers.allSatisfy { $0.text?.hasPrefix("false") == true && $0.milliseconds >= 160 })
    }

    /// The second round tells the replicas the commit time, so it is needed only if that time can be seen.
    @Test(arguments: [
        ("SELECT v FROM t WHERE k = 0;", 1), ("LET a = (SELECT v FROM t WHERE k = 0); SELECT a.v;", 1),
        ("SELECT v, now() FROM t WHERE k = 0;", 2), ("SELECT v FROM t WHERE k = 1;", 2),
        ("SELECT v FROM t WHERE k IN (0, 2);", 2),
    ]) func aTransactionThatReadsOnePartitionTakesOneRoundTrip(body: String, roundTripCount: Int) throws {
        let cluster = try cluster()
        try cluster.run("UPDATE t USING TTL 1000 SET v = 1 WHERE k = 1 IF EXISTS")
        try setRoundTrip(80, in: cluster)
        let answers = try load(cluster, through: [0], seconds: 1) { _, _ in
            "BEGIN TRANSACTION \(body) COMMIT TRANSACTION"
        }
        #expect(answers.allSatisfy { $0.text != nil })
        #expect(Set(answers.map { $0.milliseconds / 80 }) == [roundTripCount])
    }

    @Test func sixteenClientsAddToOneRowInARoundTripEach() throws {
        let cluster = try cluster()
        try setRoundTrip(80, in: cluster)
        let answers = try load(cluster, through: Array(repeating: 0, count: 16), seconds: 8) { _, _ in
            "UPDATE t SET v = v + 1 WHERE k = 0 IF EXISTS"
        }
        #expect(answers.compactMap { $0.text == "true" ? nil : "\($0.result)" }.prefix(1) == [])
        #expect(answers.count >= 8_000 / 80)
        #expect(try cluster.rows("SELECT v FROM t WHERE k = 0", .serial) == ["\(answers.count)"])
    }

    @Test(arguments: seeds(10, long: 60)) func threeRegionsCommitHalfAsMuchAsOneCoordinator(seed: UInt64) throws {
        let cluster = try cluster(seed: seed)
        try setRoundTrip(220, in: cluster)
        let commits = try [[0, 0, 0, 0, 0, 0], [0, 1, 2, 0, 1, 2]].enumerated().map { turn, coordinators in
            try load(cluster, through: coordinators, seconds: 40) { _, _ in
                "BEGIN TRANSACTION UPDATE t SET v += 1 WHERE k = \(2 * turn); "
                    + "UPDATE t SET v -= 1 WHERE k = \(2 * turn + 1); COMMIT TRANSACTION"
            }.filter { $0.text != nil }.map(\.client)
        }
        #expect(commits[0].count >= 50)
        #expect(2 * commits[1].count >= commits[0].count, "\(commits.map(\.count))")
        #expect(Set(commits[1]).count == 6)
    }

    @Test(arguments: [
        "UPDATE t SET b = '#' WHERE k = 0 IF EXISTS",
        "BEGIN TRANSACTION UPDATE t SET b = '#' WHERE k = 0; COMMIT TRANSACTION",
    ])
    func aLocalSerialWriteCrossesToAnotherDatacenterOnce(statement: String) throws {
        let cluster = try cluster(datacenters: ["a", "b", "b", "b"])
        let (node, value) = (try #require(cluster.nodes[0]), String(repeating: "x", count: 20_000))
        func sentByteCount() throws -> Int {
            try cluster.world.run { await node.group.coordination.services.messages.traffic() }
                .reduce(0) { $0 + Int($1.counts.sentBytes) }
        }
        let (before, text) = (try sentByteCount(), statement.split(separator: "#").joined(separator: value))
        _ = try cluster.world.run { await Self.send(text, to: node, .localQuorum, serial: .localSerial) }.get()
        try cluster.world.run(for: .milliseconds(100))
        #expect((20_000..<24_000).contains(try sentByteCount() - before))
        for index in 0..<4 { #expect(try cluster.own("SELECT b FROM t WHERE k = 0", index) == ["'\(value)'"]) }
    }

    /// Whichever replica is the relay, it cannot reach the two others.
    @Test func replicasThatTheirRelayCannotReachGetACommitDirectly() throws {
        let cluster = try cluster(datacenters: ["a", "b", "b", "b"])
        let (node, machines) = (try #require(cluster.nodes[0]), cluster.machines)
        for (one, other) in [(1, 2), (1, 3), (2, 3)] {
            cluster.world.network.split([machines[one]], from: [machines[other]])
            cluster.world.network.resetConnections(between: machines[one], and: machines[other])
        }
        // The first commits show the relays that their peers are silent.
        for value in 1...20 {
            let text = "UPDATE t SET v = \(value) WHERE k = 0 IF EXISTS"
            #expect(
                try cluster.world.run { await Self.send(text, to: node, .localQuorum, serial: .localSerial) }.get()
                    == "true")
            try cluster.world.run(for: .milliseconds(400))
        }
        for index in 0..<4 { #expect(try cluster.own("SELECT v FROM t WHERE k = 0", index) == ["20"]) }
    }

    // MARK: Results

    private func winnerCount() throws -> Int {
        let cluster = try cluster()
        let answers = try load(cluster, through: Array(repeating: 0, count: 8), seconds: 0) { client, _ in
            client == 0
                ? "UPDATE t SET v = 1 WHERE k = 9 IF EXISTS"
                : "INSERT INTO t (k, v) VALUES (9, \(client)) IF NOT EXISTS"
        }
        return answers.count { $0.text == "true" }
    }

    @Test func oneOfTheInsertsThatShareARoundWins() throws {
        #expect(try winnerCount() == 1)
    }

    private func randomStatement(_ random: inout SeededGenerator) -> String {
        func pick(_ choices: String...) -> String { choices[random.below(choices.count)] }
        let (row, number) = ("WHERE k = 0 AND c = 0", random.below(3))
        let change = pick(
            "v = \(number)", "v = null", "s = \(number), v = 1", "l = l + [\(number)]", "l = [\(number)] + l",
            "l = [\(number)]",
            "l = l - [\(number)]", "m[\(number)] = 1", "m = {\(number): 2}", "m = m - {\(number)}")
        let update = "UPDATE w \(pick("", "", "USING TTL 1000")) SET \(change) \(row)"
        let condition = pick("IF v != \(number)", "IF v != 7", "IF s != \(number)", "IF v = null", "IF m[1] = null")
        return pick(
            "\(update) \(condition)", "\(update) \(condition)", "\(update) IF EXISTS",
            "DELETE FROM w \(row) \(condition)",
            "INSERT INTO w (k, c, v) VALUES (0, 0, \(number)) IF NOT EXISTS",
            "BEGIN BATCH \(update) \(condition); UPDATE w SET v = 2 \(row); APPLY BATCH",
            "BEGIN BATCH DELETE FROM w WHERE k = 0; \(update) \(condition); APPLY BATCH")
    }

    /// The first statement holds the partition while the others arrive, and they take one more round.
    @Test(arguments: seeds(10, long: 300)) func aRoundHasTheResultsOfItsRequestsInOrder(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let (statements, shared, alone) = ((0..<16).map { _ in randomStatement(&random) }, try cluster(), try cluster())
        try setRoundTrip(10, in: shared)
        let answers = try load(shared, through: statements.map { _ in 0 }, seconds: 0) { client, _ in statements[client]
        }
        #expect(
            answers.map(\.text) == (try statements.map { try alone.rows($0).joined(separator: "; ") }), "\(statements)")
        #expect(answers.allSatisfy { $0.milliseconds < 70 })
        #expect(try shared.rows("SELECT * FROM w", .all) == alone.rows("SELECT * FROM w", .all))
    }

    @Test func conditionsOnAStaticColumnShareARound() throws {
        let cluster = try cluster()
        for row in 0..<3 { try cluster.run("INSERT INTO w (k, c, s) VALUES (0, \(row), 0)", .all) }
        try setRoundTrip(10, in: cluster)
        let answers = try load(cluster, through: Array(repeating: 0, count: 8), seconds: 0) { client, _ in
            "UPDATE w SET s = \(client + 1) WHERE k = 0 IF s = \(client)"
        }
        #expect(answers.allSatisfy { $0.text == "true" && $0.milliseconds < 70 })
    }

    /// After a timestamp in the future, those of a round are consecutive, and the paths of one batch reach into the next.
    @Test func appendsThatShareARoundKeepAllElements() throws {
        let cluster = try cluster()
        let future = cluster.machines[0].host.time.wallMicroseconds + 60_000_000
        try cluster.run("UPDATE t USING TIMESTAMP \(future) SET v = 1 WHERE k = 0", .all)
        let answers = try load(cluster, through: Array(repeating: 0, count: 4), seconds: 0) { client, _ in
            let appends = (0..<15).map { "UPDATE t SET l = l + [\(100 * client + $0)] WHERE k = 0 IF EXISTS;" }
            return "BEGIN BATCH \(appends.joined()) APPLY BATCH"
        }
        #expect(answers.allSatisfy { $0.text == "true" })
        #expect(try cluster.rows("SELECT l FROM t WHERE k = 0", .serial)[0].split(separator: ",").count == 60)
    }

    @Test func aCommitThatMissesItsLevelFailsOnlyTheRequestThatWrites() throws {
        let cluster = try cluster()
        cluster.world.network.split([cluster.machines[2]], from: Array(cluster.machines[..<2]))
        let answers = try load(cluster, through: Array(repeating: 0, count: 6), seconds: 0, level: .all) { client, _ in
            client < 2
                ? "UPDATE t SET v = 1 WHERE k = 9 IF EXISTS"
                : "INSERT INTO t (k, v) VALUES (9, \(client)) IF NOT EXISTS"
        }
        #expect(answers.map { $0.text?.prefix(5) } == ["false", "false", nil, "false", "false", "false"])
        #expect(try cluster.rows("SELECT v FROM t WHERE k = 9", .serial) == ["2"])
    }

    @Test func aRequestThatFailsLeavesTheOthersOfItsRoundAlone() throws {
        let cluster = try cluster()
        let answers = try load(cluster, through: Array(repeating: 0, count: 6), seconds: 0) { client, _ in
            "UPDATE t SET \(client == 3 ? "l[99] = 1" : "v = v + 1") WHERE k = 0 IF EXISTS"
        }
        #expect(answers.map { $0.text != nil } == [true, true, true, false, true, true])
        #expect(
            answers.allSatisfy { if case .failure(let error) = $0.result { "\(error)".contains("list") } else { true } }
        )
        #expect(try cluster.rows("SELECT v FROM t WHERE k = 0", .serial) == ["5"])
    }

    /// Clients append their own numbers to a list, or read it with a condition that fails, while links break.
    @Test(arguments: seeds(4, long: 100)) func eachAppendIsAppliedOnceOrIsKnownNotToBe(seed: UInt64) throws {
        let cluster = try cluster(seed: seed)
        cluster.world.network.defaultLink.latency = SimulatedLatency(
            minimum: .milliseconds(2), maximum: .milliseconds(seed % 2 == 0 ? 10 : 60))
        let time = cluster.machines[0].host.time
        let answers = try load(cluster, through: [0, 0, 0, 0, 0, 0, 1, 1, 1, 2, 2, 2], seconds: 12) {
            var random = SeededGenerator(seed: seed)
            for _ in 0..<8 {
                let (one, other) = (cluster.machines[random.below(3)], cluster.machines[random.below(3)])
                try await time.sleep(for: .milliseconds(random.below(600)))
                for machine in cluster.machines where machine !== one && !random.oneIn(4) {
                    let isOutgoing = random.oneIn(2)
                    cluster.world.network.cut(from: isOutgoing ? one : machine, to: isOutgoing ? machine : one)
                }
                try await time.sleep(for: .milliseconds(random.oneIn(3) ? 2_500 : 100))
                if one !== other { cluster.world.network.resetConnections(between: one, and: other) }
                cluster.world.network.healAll()
            }
        } _: { client, number in
            "UPDATE t SET l = l + [\(100 * number + client)] WHERE k = 0 IF \((client + number) % 3 == 0 ? "l = [-1]" : "EXISTS")"
        }
        try cluster.world.run(for: .seconds(5))
        func numbers(_ text: String) -> [Int] { text.split { !$0.isNumber }.compactMap { Int($0) } }
        let final = numbers(try cluster.rows("SELECT l FROM t WHERE k = 0", .serial)[0])
        let stored = Set(final)
        #expect(stored.count == final.count && final.count > 20)
        for answer in answers {
            let isStored = stored.contains(100 * answer.number + answer.client)
            switch answer.result {
            case .success("true"): #expect(isStored, "\(answer)")
            case .success(let text): #expect(!isStored && final.starts(with: numbers(text)), "\(answer)")
            case .failure(let error):
                switch error {
                case .casWriteUnknown: break
                case .writeTimeout(_, _, _, _, .simple, _): #expect(isStored, "\(answer)")
                default: #expect(!isStored, "\(answer)")
                }
            }
        }
    }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfSharedRoundsIsFound() throws {
        InjectedBug.active = .shareStaleRows
        defer { InjectedBug.active = nil }
        #expect(try winnerCount() > 1)
    }
    #endif
}
