import AdminProtocol
import DataModel
import Environment
import Logging
import NodeCore
import NodeRuntime
import Primitives
import Query
import Storage

/// Creates, lists and removes snapshots, and removes expired ones automatically.
struct SnapshotRoutes: Sendable {
    private let source: ServiceSource<any SnapshotServices>
    private let time: any TimeSource
    private let links: SnapshotLinker
    private let operations: Operations
    private let logs: DeferredLog

    init(
        _ lifecycle: NodeLifecycle, time: any TimeSource, links: SnapshotLinker, operations: Operations,
        logs: DeferredLog
    ) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.time = time
        self.links = links
        self.operations = operations
        self.logs = logs
    }

    var routes: [AdminRoute] {
        [
            .work("/snapshot") { (request) throws(AdminFailure) in try await self.snapshot(request) },
            .get("/listsnapshots") { (request) throws(AdminFailure) in
                let noTTL: Bool = request.flag("no_ttl")
                let all: [Snapshot] = try await self.snapshots().filter { !noTTL || $0.expiresMilliseconds == nil }
                return .record([
                    "snapshots": .array(all.map { SnapshotRoutes.json($0) }),
                    "total_true_size": .integer(all.reduce(0) { $0 + $1.exclusiveByteCount }),
                ])
            },
            .post("/clearsnapshot") { (request) throws(AdminFailure) in try await self.clearSnapshots(request) },
        ]
    }

    private func snapshots() async throws(AdminFailure) -> [Snapshot] {
        let engine: StorageEngine = try source.current().services.engine
        return try await withAdminFailure { try await engine.snapshots() }
    }

    private static func json(_ snapshot: Snapshot) -> JSONValue {
        .record([
            "name": .string(snapshot.name), "keyspace_name": .string(snapshot.keyspace),
            "table_name": .string(snapshot.table), "table_id": .string(snapshot.tableID.description),
            "true_size": .integer(snapshot.exclusiveByteCount), "size_on_disk": .integer(snapshot.byteCount),
            "created_at_ms": .big(snapshot.createdMilliseconds),
            "expires_at_ms": snapshot.expiresMilliseconds.map { .big($0) } ?? .null,
            "ephemeral": .boolean(false), "directory": .string(snapshot.folder),
        ])
    }

    private func snapshot(_ request: HTTPRequest) async throws(AdminFailure) -> Job {
        let engine: StorageEngine = try source.current().services.engine
        let tables: [TableDefinition] = try source.chosenVisibleTables(request)
        let name: String = request.parameter("tag") ?? String(time.wallMicroseconds / 1_000)
        guard Snapshot.isValidName(name) else { throw .invalid("\(name) is not a valid snapshot name.") }
        var ttlMilliseconds: Int64?
        if let text = request.parameter("ttl") {
            guard let nanoseconds = SettingText.duration(text), nanoseconds >= 60_000_000_000 else {
                throw .invalid("The snapshot TTL must be a duration of at least 1m, such as 12h.")
            }
            ttlMilliseconds = nanoseconds / 1_000_000
        }
        let existing: [Snapshot] = try await snapshots()
        for table in tables where existing.contains(where: { $0.name == name && $0.tableID == table.id }) {
            throw .invalid("The snapshot \(name) of \(table.keyspace).\(table.name) already exists.")
        }
        let flushes: Bool = !request.flag("skip_flush")
        return operations.begin("snapshot") { [ttlMilliseconds] operation in
            // An earlier snapshot of this name may just have been deleted by hand.
            try await links.prune()
            var incomplete: [TableDefinition] = []
            for (index, table) in tables.enumerated() {
                let wasIncomplete: Bool = !engine.health.incompleteRanges(of: table.id).isEmpty
                operation.note(done: index, of: tables.count, unit: "tables")
                operation.note("\(table.keyspace).\(table.name)")
                try await engine.snapshot(
                    named: name, tables: [table.id], flushes: flushes, ttlMilliseconds: ttlMilliseconds)
                if wasIncomplete || !engine.health.incompleteRanges(of: table.id).isEmpty {
                    incomplete.append(table)
                }
            }
            try await links.add(tables, ofSnapshot: name, incomplete: Set(incomplete.map(\.id)))
            guard incomplete.isEmpty else {
                let names: [String] = incomplete.map { "\($0.keyspace).\($0.name)" }
                throw AdminFailure.unavailable(
                    "The snapshot \(name) was taken, but is incomplete: SSTables of \(names.joined(separator: ", ")) "
                        + "are corrupt or missing. Do not replace a good backup with it; see nodetool verify --status.")
            }
            return .record(["name": .string(name), "tables": .integer(tables.count)])
        }
    }

    private func clearSnapshots(_ request: HTTPRequest) async throws(AdminFailure) -> JSONValue {
        let engine: StorageEngine = try source.current().services.engine
        try request.refuseParameters(except: "tag", "all", "keyspace", "older_than", "older_than_timestamp")
        try request.refuseEmpty("tag", "keyspace", "older_than", "older_than_timestamp")
        let name: String? = request.parameter("tag")
        guard name != nil || request.flag("all") else {
            throw .invalid("Specify snapshot name or --all.")
        }
        if name != nil, request.flag("all") {
            throw .invalid("Specify only one of snapshot name or --all.")
        }
        let keyspaces: [String] = request.parameters("keyspace")
        var cutoffMilliseconds: Int64?
        if let text = request.parameter("older_than") {
            guard let nanoseconds = SettingText.duration(text) else {
                throw .invalid("\(text) is not a duration such as 1d.")
            }
            cutoffMilliseconds = time.wallMicroseconds / 1_000 - nanoseconds / 1_000_000
        }
        if let text = request.parameter("older_than_timestamp") {
            guard let milliseconds = try? TimestampText.milliseconds(text) else {
                throw .invalid("\(text) is not a timestamp such as 2026-01-31T12:00:00Z.")
            }
            cutoffMilliseconds = min(cutoffMilliseconds ?? .max, milliseconds)
        }
        let chosen: [Snapshot] = try await snapshots().filter { snapshot in
            (name == nil || snapshot.name == name) && (keyspaces.isEmpty || keyspaces.contains(snapshot.keyspace))
                && snapshot.createdMilliseconds < cutoffMilliseconds ?? .max
        }
        try await withAdminFailure { try await engine.remove(chosen) }
        try await withAdminFailure { try await links.prune() }
        return .record(["removed": .integer(chosen.count)])
    }

    /// Removes expired snapshots once a minute, for as long as the node runs.
    func expire(on host: Host) async {
        var hasWarned = false
        while await host.time.tick(.seconds(60)) {
            do {
                try await removeExpiredSnapshots(host.time.wallMicroseconds / 1_000)
                hasWarned = false
            } catch {
                // Retry every minute, but log only the first failure.
                if !hasWarned {
                    logs.current.logger("storage").warning(
                        "Expired snapshots could not be removed; they use disk space until a retry succeeds",
                        metadata: ["reason": "\(StorageFailure.message(error))"])
                }
                hasWarned = true
            }
        }
    }

    private func removeExpiredSnapshots(_ now: Int64) async throws {
        let engine: StorageEngine = try source.current().services.engine
        let expired: [Snapshot] = try await snapshots().filter { $0.expiresMilliseconds.map { $0 <= now } ?? false }
        if !expired.isEmpty { try await engine.remove(expired) }
        try await engine.reclaimDiskSpace()
        try await links.prune()
    }
}

/// The node services that `SnapshotRoutes` uses.
protocol SnapshotServices: Sendable {
    var engine: StorageEngine { get }
}

extension Node.Services: SnapshotServices {}
