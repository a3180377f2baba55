import CQL
import Cluster
import DataModel
import Driver
import Environment
import NodeCore
import Primitives
import SimulatedHost
import Simulation
import TestSupport
import Testing

/// Nodes that create tables at the same time forward them to one voter.
@Suite struct ConcurrentCreationTests {
    private enum Outcome: Sendable {
        case created, existed, unknown
    }

    private func started(seed: UInt64 = 1, nodeCount: Int, _ settings: [String: String] = [:]) throws
        -> SimulatedCluster
    {
        let cluster = try SimulatedCluster(
            seed: seed, nodeCount: nodeCount, shardCount: 1,
            settings: ["continuous_repair": "false", "num_tokens": "2"].merging(settings) { $1 })
        try cluster.start()
        try cluster.run { cluster in
            try await cluster.execute(
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
            try await cluster.letTimePass(.seconds(10))
        }
        return cluster
    }

    private static func firstVoter(_ cluster: SimulatedCluster) throws -> Int {
        let voter = cluster.nodes[0].running?.services.metadata.current?.voters.first
        return try #require(cluster.nodes.firstIndex { $0.running?.hostID == voter?.uuid })
    }

    /// The column shows which statement has created a table.
    private static func create(_ table: Int, by author: Int, at node: Int, _ cluster: SimulatedCluster) async -> Outcome
    {
        do {
            try await cluster.execute("CREATE TABLE k.t\(table) (c\(author) int PRIMARY KEY)", at: node)
            return .created
        } catch { return "\(error)".contains("already exist") ? .existed : .unknown }
    }

    private static func authors(_ cluster: SimulatedCluster) throws -> [String: String] {
        let keyspace = try #require(cluster.nodes[0].running?.services.metadata.current?.schema.keyspace("k"))
        return keyspace.tables.mapValues { $0.columns[0].name }
    }

    @Test func tablesFromManyNodesShareAFewEpochs() throws {
        try started(nodeCount: 12).run { cluster in
            let first = try await cluster.nodes[0].perform { $0.services.metadata.epoch }
            await withTaskGroup(of: Void.self) { group in
                for node in 0..<12 {
                    group.addTask { #expect(await Self.create(node, by: node, at: node, cluster) == .created) }
                }
            }
            #expect(try Self.authors(cluster).count == 12)
            #expect(try await cluster.nodes[0].perform { $0.services.metadata.epoch } - first <= 5)
        }
    }

    @Test(arguments: 1...(runsLongTests ? 60 : 6) as ClosedRange<UInt64>)
    func everyAnswerIsTrueBesideAFailingVoter(seed: UInt64) throws {
        try started(seed: seed, nodeCount: 5).run { cluster in
            var random = SeededGenerator(seed: seed)
            let voter = try Self.firstVoter(cluster)
            let others = cluster.nodes.indices.filter { $0 != voter }
            let (machine, fault) = (cluster.nodes[voter].machine, random.below(4))
            let (tables, faultAt) = ((0..<24).map { _ in random.below(16) }, random.below(24))
            let pauses = (0..<24).map { _ in random.below(1_000) }
            let outcomes = try await withThrowingTaskGroup(of: (Int, Outcome).self) { group in
                for (author, table) in tables.enumerated() {
                    group.addTask { (author, await Self.create(table, by: author, at: others[author % 4], cluster)) }
                    try await cluster.letTimePass(.microseconds(pauses[author]))
                    guard author == faultAt else { continue }
                    switch fault {
                    case 0: machine.suspend()
                    case 1: cluster.nodes[voter].crash()
                    case 2: machine.disk.faults.isHung = true
                    default: cluster.world.network.cut(from: machine, to: cluster.nodes[others[0]].machine)
                    }
                }
                return try await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
            }
            for table in 0..<4 { try await cluster.execute("DROP TABLE IF EXISTS k.t\(table)", at: others[1]) }
            machine.resume()
            machine.disk.faults.isHung = false
            cluster.world.network.healAll()
            if fault == 1 { try await cluster.nodes[voter].restart() }
            try await cluster.letTimePass(.seconds(10))
            try await cluster.waitUntilMembersAgree()
            let authors = try Self.authors(cluster)
            for (author, table) in tables.enumerated() {
                #expect(outcomes[author] != .unknown)
                #expect(
                    table < 4
                        ? authors["t\(table)"] == nil
                        : (authors["t\(table)"] == "c\(author)") == (outcomes[author] == .created))
            }
        }
    }

    @Test func aDelayedDraftDoesNotBringBackADroppedTable() throws {
        try started(nodeCount: 5).run { cluster in
            let voter = try Self.firstVoter(cluster)
            let others = cluster.nodes.indices.filter { $0 != voter }
            // The drafts then seem to have just been sent.
            cluster.nodes[voter].machine.time.jump(byMicroseconds: -50_000_000)
            cluster.nodes[voter].machine.suspend()
            await withTaskGroup(of: Void.self) { group in
                for node in others {
                    group.addTask { #expect(await Self.create(node, by: node, at: node, cluster) == .created) }
                }
            }
            for node in others { try await cluster.execute("DROP TABLE k.t\(node)", at: others[0]) }
            cluster.nodes[voter].machine.resume()
            try await cluster.letTimePass(.seconds(10))
            #expect(try Self.authors(cluster).isEmpty)
        }
    }
}
