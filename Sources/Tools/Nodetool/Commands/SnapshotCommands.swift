import AdminProtocol
import DataModel
import Environment

/// Commands that take, list and clear snapshots.
enum SnapshotCommands {
    static let all: [NodetoolCommand] = [
        NodetoolCommand(
            "snapshot", "Take a snapshot of tables by hard-linking their SSTables", operands: "[KEYSPACE…]", 0...1_000,
            options: [
                .init(["-t", "--tag"], value: "NAME", "The name of the snapshot (default: the time in milliseconds)."),
                .init(
                    ["-cf", "--column-family", "--table"], value: "TABLE",
                    "Only this table; requires exactly one keyspace."),
                .init(
                    ["-kt", "--kt-list", "-kc", "--kc.list"], value: "LIST", "Only these tables, as KEYSPACE.TABLE,…"),
                .init(["-sf", "--skip-flush"], "Do not flush memtables first."),
                .init(["--ttl"], value: "DURATION", "Delete the snapshot automatically after this time, such as 12h."),
            ] + NodetoolCall.operationOptions, { (call) throws(AdminClientError) in try await takeSnapshot(call) }),
        NodetoolCommand(
            "listsnapshots", "List snapshots and their sizes",
            options: [
                .init(["-nt", "--no-ttl"], "Omit snapshots that have a TTL."),
                .init(["-e", "--ephemeral"], "Ignored: there are no ephemeral snapshots."),
            ]
        ) { (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get(
                "/listsnapshots", .given(["no_ttl": call.has("-nt") ? "true" : nil]))
            return NodetoolOutput(json, SnapshotText.list(json))
        },
        NodetoolCommand(
            "clearsnapshot", "Remove snapshots", operands: "[KEYSPACE…]", 0...1_000,
            options: [
                .init(["-t", "--tag"], value: "NAME", "The snapshot with this name."),
                .init(["--all"], "All snapshots."),
                .init(["--older-than"], value: "DURATION", "Only snapshots older than this, such as 1d."),
                .init(["--older-than-timestamp"], value: "TIME", "Only snapshots taken before this time."),
            ]
        ) { (call) throws(AdminClientError) in
            let query: [HTTPRequest.Parameter] =
                .given([
                    "tag": call.value("-t"), "all": call.has("--all") ? "true" : nil,
                    "older_than": call.value("--older-than"),
                    "older_than_timestamp": call.value("--older-than-timestamp"),
                ]) + .many("keyspace", call.operands)
            let json: JSONValue = try await call.post("/clearsnapshot", query)
            let keyspaces: String = call.operands.isEmpty ? "all keyspaces" : call.operands.joined(separator: ", ")
            let name: String = call.value("-t").map { "snapshot name [\($0)]" } ?? "all snapshots"
            return NodetoolOutput(json, "Requested clearing snapshot(s) for [\(keyspaces)] with [\(name)]\n")
        },
    ]

    private static func takeSnapshot(_ call: NodetoolCall) async throws(AdminClientError) -> NodetoolOutput {
        // Named here, as by Cassandra's nodetool, because a background operation has no result yet.
        let name: String = call.value("-t") ?? String(call.client.host.time.wallMicroseconds / 1_000)
        var query: [HTTPRequest.Parameter] = .given([
            "tag": name, "ttl": call.value("--ttl"), "skip_flush": call.has("-sf") ? "true" : nil,
        ])
        let tables: [String] = call.values("-cf")
        let lists: [String] = call.values("-kt").flatMap { $0.split(separator: ",").map { String($0) } }
        var subject: String = call.operands.isEmpty ? "all keyspaces" : call.operands.joined(separator: ", ")
        if !tables.isEmpty {
            guard call.operands.count == 1 else {
                throw .invalid("When specifying the table for a snapshot, you must specify one and only one keyspace")
            }
            query += .tables(call.operands + tables)
        } else if !lists.isEmpty {
            guard call.operands.isEmpty else {
                throw .invalid(
                    "When specifying the Keyspace table list (using -kt), you must not also specify keyspaces to snapshot"
                )
            }
            query += .many("tables", lists)
            subject = lists.joined(separator: ", ")
        } else if call.operands.count == 1 {
            query += .tables(call.operands)
        } else if !call.operands.isEmpty {
            query += .many("keyspaces", call.operands)
        }
        let json: JSONValue = try await call.operate("/snapshot", query)
        let text: String =
            "Requested creating snapshot(s) for [\(subject)] with snapshot name [\(name)] and options "
            + "{skipFlush=\(call.has("-sf"))}\nSnapshot directory: \(name)\n"
        return NodetoolOutput(json, text)
    }
}
