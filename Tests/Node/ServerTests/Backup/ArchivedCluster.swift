import AdminProtocol
import CQL
import DataModel
import Driver
import Environment
import Primitives
import SimulatedHost
import Simulation
import Synchronization
import Testing

@testable import Archiving
@testable import Backup
@testable import NodeCore
@testable import Storage

/// Whole nodes with a continuous schedule, whose first backup has the rows 0 to 9 of `k.t`.
struct ArchivedCluster: Sendable {
    let nodes: OperatedCluster
    let url: BackupURL

    static func run(
        nodeCount: Int = 1, running: Int? = nil, factor: Int? = nil, scope: BackupScope = .keyspace("k"),
        everySeconds: Int64 = 86_400, intervalSeconds: Int64 = 10,
        _ body: @escaping @Sendable (ArchivedCluster) async throws -> Void
    ) throws {
        try OperatedCluster.run(
            Array(repeating: "east", count: nodeCount), running: running, replication: "\(factor ?? nodeCount)",
            settings: ["backup_destinations": "s3://bucket"], shardCount: 2
        ) { nodes in
            let cluster = ArchivedCluster(nodes: nodes, url: try BackupURL("s3://bucket"))
            try await nodes.query(
                "CREATE KEYSPACE copies WITH replication = \(OperatedCluster.options("\(factor ?? nodeCount)"))")
            try await cluster.insert(0..<10)
            try await cluster.service { service in
                var schedule = BackupSchedule(
                    name: "s", scope: scope, destination: cluster.url, intervalMicroseconds: everySeconds * 1_000_000)
                schedule.isContinuous = true
                schedule.archiveIntervalMicroseconds = intervalSeconds * 1_000_000
                schedule.retentionMicroseconds = schedule.intervalMicroseconds
                try await service.create(schedule, ifNotExists: false)
            }
            try await cluster.waitForScheduledBackup(after: 0)
            // A test with a long interval wants to begin before the next upload.
            if intervalSeconds < 60 { try await cluster.waitUntilArchived() }
            try await body(cluster)
        }
    }

    var objects: SimulatedObjects { nodes.cluster.world.objects }
    var bucket: SimulatedBucket { objects["bucket"] }

    func service<Value: Sendable>(_ body: @escaping @Sendable (BackupService) async throws -> Value) async throws
        -> Value
    {
        try await nodes[0].perform { try await body($0.services.backups) }
    }

    func insert(_ ids: Range<Int>, into table: String = "k.t") async throws {
        for id in ids { try await nodes.query("INSERT INTO \(table) (id, v) VALUES (\(id), 1)", at: 0, .quorum) }
    }

    /// A time between the statements before and after the call.
    func mark() async throws -> Int64 {
        try await nodes.cluster.clients.sleep(for: .milliseconds(5))
        let now = nodes[0].machine.host.time.wallMicroseconds
        try await nodes.cluster.clients.sleep(for: .milliseconds(5))
        return now
    }

    @discardableResult
    func perform(_ request: BackupRequest) async throws -> BackupJob {
        let job = try await service { try await $0.wait(for: try await $0.submit(request)) }
        if let failure = job.outcome.failure { throw failure }
        return job
    }

    /// Restores a table of `k` as `copy`.
    @discardableResult
    func restore(_ table: String = "t", asOf time: Int64, into keyspace: String = "copies") async throws -> BackupJob {
        try await perform(request(table, asOf: time, into: keyspace))
    }

    func request(_ table: String = "t", asOf time: Int64, into keyspace: String = "copies") -> BackupRequest {
        var request = BackupRequest(.restore, url, scope: .table(keyspace: "k", name: table))
        request.target = .table(keyspace: keyspace, name: "copy")
        request.asOfMicroseconds = time
        request.overwrites = true
        return request
    }

    /// The values of an integer column at a time, ascending.
    func values(_ column: String = "id", of table: String = "t", asOf time: Int64) async throws -> [Int] {
        try await restore(table, asOf: time)
        return try await restoredValues(column, at: 0, .quorum)
    }

    func restoredValues(_ column: String = "id", at node: Int, _ level: Consistency) async throws -> [Int] {
        let client = try await nodes.cluster.clients.connect(to: nodes[node])
        defer { client.close() }
        let result = try await client.query(
            "SELECT \(column) FROM copies.copy", options: QueryOptions(consistency: level))
        return result.rows.compactMap { $0.bytes(at: 0)?.reduce(0) { $0 << 8 | Int($1) } }.sorted()
    }

    /// Why a time cannot be restored.
    func refusal(_ table: String = "t", asOf time: Int64) async -> String {
        do { try await restore(table, asOf: time) } catch { return "\(error)" }
        return "It was restored."
    }

    func spans() async throws -> [ArchiveSpan] { try await service { try await $0.list(url).spans } }

    func backups() async throws -> [BackupManifest] { try await service { try await $0.list(url).backups } }

    func status() async throws -> ArchiveStatus { try #require(try await service { await $0.archiveStatuses().first }) }

    /// Waits until every running node has uploaded all changes up to now.
    func waitUntilArchived(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        let start = nodes.cluster.world.nowNanoseconds
        try await nodes.cluster.waitUntil("all changes are archived", within: 60, sourceLocation: sourceLocation) {
            for node in nodes.cluster.nodes where node.isUp {
                let elapsed = Int64(nodes.cluster.world.nowNanoseconds - start) / 1_000
                let statuses = try await node.perform { await $0.services.backups.archiveStatuses() }
                guard let status = statuses.first, status.lagMicroseconds < elapsed else { return false }
            }
            return true
        }
    }

    /// Waits for the final uploads of a dropped schedule.
    func waitUntilArchivingHasStopped(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        try await nodes.cluster.waitUntil("archiving has stopped", within: 60, sourceLocation: sourceLocation) {
            nodes.cluster.nodes.allSatisfy { $0.running?.engine.shards[0].observer == nil }
        }
    }

    /// The limit allows for two rounds of `ArchiveGapWatch`.
    func waitForScheduledBackup(after time: Int64, sourceLocation: SourceLocation = #_sourceLocation) async throws {
        try await nodes.cluster.waitUntil("a scheduled backup is done", within: 70, sourceLocation: sourceLocation) {
            try await service { try $0.schedules().first?.lastSuccessMicroseconds ?? 0 } > time
        }
    }

    func plan(_ scope: BackupScope, asOf time: Int64) async throws -> ArchivePlan {
        try await nodes[0].perform { node in
            let repository = try await BackupDestinations(allowed: [url], s3Settings: [:], host: node.services.host)
                .open(
                    url)
            return try await ArchivePlan.make(repository, scope: scope, asOfMicroseconds: time, backup: nil)
        }
    }

    @discardableResult
    func operate(_ route: String, _ query: KeyValuePairs<String, String> = [:], at index: Int) async throws -> JSONValue
    {
        let report = try await AdminClient("127.0.0.1", port: 7_199, host: nodes[index].machine.host)
            .operate(route, query.map { HTTPRequest.Parameter($0.key, $0.value) }) { _ in }
        try #require(report.state == .done)
        return report.json["result"]
    }

    /// Imports a new snapshot of `k.t` as it is, and returns the warning.
    func importSnapshot(at index: Int) async throws -> String {
        try await operate("/snapshot", ["keyspace": "k", "tag": "s"], at: index)
        let path = try #require(nodes[index].machine.disk.files().first { $0.contains("/snapshots/s/") })
        let folder = "/" + path.split(separator: "/").dropLast(2).joined(separator: "/")
        return try await operate("/import", ["keyspace": "k", "table": "t", "directory": folder], at: index)["warning"]
            .plainText
    }

    func limitBuffer(to byteCount: Int) async throws {
        try await service { service in
            for buffer in service.archiver.buffers { buffer.byteLimit.store(byteCount, ordering: .relaxed) }
        }
    }

    func keys(of node: Int, _ suffix: String) throws -> [String] {
        let id = "\(try nodes.id(node))"
        return bucket.keys.filter { $0.hasPrefix("archive/") && $0.contains(id) && $0.hasSuffix(suffix) }
    }
}
