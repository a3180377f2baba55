import AntiEntropy
import CQL
import Cluster
import DataModel
import Driver
import Environment
import Primitives
import SimulatedHost
import Simulation
import Testing

@testable import Backup
@testable import NodeCore
@testable import Storage
@testable import Tables

/// A cluster that backs up and restores. Its table `k.t` has every kind of cell and tombstone.
struct RestoringCluster: Sendable {
    static let table: BackupScope = .table(keyspace: "k", name: "t")
    static let copy: BackupScope = .table(keyspace: "k", name: "copy")

    let nodes: OperatedCluster

    static func run(
        _ count: Int, running: Int? = nil, factor: Int = 3, shardCount: Int = 1, seed: UInt64 = 1,
        from bucket: SimulatedBucket? = nil, _ body: @escaping @Sendable (RestoringCluster) async throws -> Void
    ) throws {
        let settings = [
            "continuous_repair": "false", "hinted_handoff_enabled": "false", "num_tokens": "4",
            "backup_destinations": "s3://bucket",
        ]
        let cluster = try SimulatedCluster(seed: seed, nodeCount: count, shardCount: shardCount, settings: settings)
        if let bucket { cluster.world.objects["bucket"] = bucket }
        try cluster.run { cluster in
            for node in cluster.nodes.prefix(running ?? count) { try await node.start() }
            let test = RestoringCluster(nodes: OperatedCluster(cluster: cluster))
            try await cluster.waitUntilMembersAgree()
            if bucket == nil { try await test.fill(factor: factor) }
            try await body(test)
        }
    }

    private func fill(factor: Int) async throws {
        try await nodes.query(
            "CREATE KEYSPACE k WITH replication = \(OperatedCluster.options("\(factor)"))", "CREATE TYPE k.u (a int)",
            "CREATE TABLE k.t (id int, c int, old int, s int static, v int, u frozen<u>, PRIMARY KEY (id, c)) "
                + "WITH read_repair = 'NONE'",
            "ALTER TABLE k.t DROP old", "CREATE INDEX by_v ON k.t (v)")
        for row in 0..<48 {
            try await write("INSERT INTO k.t (id, c, s, v, u) VALUES (\(row / 2), \(row % 2), 1, \(row % 5), {a: 1})")
        }
        try await flush()
        try await write("DELETE FROM k.t WHERE id = 1")
        try await write("DELETE FROM k.t WHERE id = 2 AND c > 0")
        try await write("DELETE v FROM k.t WHERE id = 3 AND c = 0")
    }

    var objects: SimulatedObjects { nodes.cluster.world.objects }
    var bucket: SimulatedBucket { objects["bucket"] }

    func write(_ text: String) async throws { try await nodes.query(text, at: 0, .all) }

    func flush() async throws {
        for node in nodes.cluster.nodes where node.isUp {
            try await node.perform { try await $0.services.engine.flush() }
        }
    }

    func select(_ text: String, at index: Int = 0) async throws -> [[String]] {
        let client = try await nodes.cluster.clients.connect(to: nodes[index])
        defer { client.close() }
        return try await client.query(text, options: QueryOptions(consistency: .one)).rows.map { row in
            (0..<row.count).map { row.literal(at: $0) }
        }
    }

    func rows(_ table: String, at index: Int = 0) async throws -> [[String]] {
        try await select("SELECT id, c, s, v, u.a, writetime(v) FROM \(table)", at: index)
    }

    /// Reads at ONE through every node, each of which prefers its own replica.
    func expectEverywhere(_ table: String, _ expected: [[String]]) async throws {
        for index in nodes.cluster.nodes.indices where nodes[index].isUp {
            #expect(try await rows(table, at: index) == expected, "node \(index)")
        }
    }

    func submit(
        _ kind: BackupRequest.Kind, _ scope: BackupScope, _ edit: (inout BackupRequest) -> Void = { _ in }
    ) async throws -> UUID {
        var request = BackupRequest(kind, try BackupURL("s3://bucket"), scope: scope)
        edit(&request)
        return try await nodes[0].perform { [request] in try await $0.services.backups.submit(request) }
    }

    func outcome(_ id: UUID, at index: Int = 0) async throws -> BackupJob.Outcome {
        try await nodes[index].perform { try await $0.services.backups.wait(for: id).outcome }
    }

    func backUp() async throws { try #require(try await outcome(submit(.backup, .cluster)).failure == nil) }

    func restore(_ scope: BackupScope, _ edit: (inout BackupRequest) -> Void = { _ in }) async throws
        -> BackupJob.Outcome
    {
        try await outcome(submit(.restore, scope, edit))
    }

    /// Backs up and begins to restore `k.t` as `k.copy`. Returns once the first node has loaded one of several copies.
    func beginSlowRestore() async throws -> (job: UUID, table: UUID) {
        try await backUp()
        try await nodes.throttle(to: 100)
        let job = try await submit(.restore, Self.table) { ($0.target, $0.bytesPerSecond) = (Self.copy, 200) }
        var table: UUID?
        try await nodes.cluster.waitUntil("a copy is loaded into the staging table", within: 300) {
            table = try nodes[0].running?.services.metadata.current?.stagingTables().first?.id
            guard let table else { return false }
            return try await stores(table)
        }
        return (job, try #require(table))
    }

    func waitUntilUploading(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        try await nodes.cluster.waitUntil("an upload is under way", within: 30, sourceLocation: sourceLocation) {
            bucket.openUploadCount > 0
        }
    }

    func stores(_ table: UUID, at index: Int = 0) async throws -> Bool {
        try await nodes[index].perform { try await $0.services.engine.statistics(of: table).isAnythingStored }
    }

    /// The keys of a node's SSTables in the backup, smallest first.
    func files(of index: Int) throws -> [String] {
        let id = try nodes.id(index).description
        return bucket.keys.filter { $0.hasSuffix(".sst") && $0.contains(id) }
            .sorted { bucket[$0]?.count ?? 0 < bucket[$1]?.count ?? 0 }
    }
}
