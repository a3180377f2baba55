import AdminProtocol
import DataModel

/// Cluster-wide backup and restore. The node parses and checks all options, as it does for the statements.
enum BackupCommands {
    private static let cluster: NodetoolCommand.Option = .init(
        ["--cluster"], "All keyspaces, with roles and permissions.")
    private static let throttle: NodetoolCommand.Option = .init(
        ["--throttle"], value: "RATE", "The limit for each node, such as 50MiB/s.")
    private static let timeOfDay: NodetoolCommand.Option = .init(
        ["--time-of-day"], value: "HH:MM", "When a period begins, in UTC, or none.")
    private static let scope: [String] = ["destination", "keyspace", "table"]

    static let all: [NodetoolCommand] = [
        command(
            "backup", "Back up a keyspace, a table or the cluster from all nodes", .job("/create"),
            "URL [KEYSPACE [TABLE]]", scope,
            [cluster, throttle, .init(["--incremental"], value: "BOOLEAN", "With false, send all files again.")]),
        command(
            "restore", "Restore a keyspace, a table or the cluster from a backup", .job("/restore"),
            "URL [KEYSPACE [TABLE]]", scope,
            [
                cluster, throttle, .init(["--backup"], value: "ID", "The backup (default: the latest)."),
                .init(["--as-keyspace"], value: "NAME", "Restore into this keyspace."),
                .init(["--as-table"], value: "NAME", "Restore the table under this name."),
                .init(["--as-of"], value: "TIME", "Restore to a time such as 2026-12-01T10:15:00Z, or to latest."),
                .init(["--overwrite"], "Replace existing tables."),
                .init(["--replication"], value: "JSON", "The replication of keyspaces that are created."),
                .init(["--datacenters"], value: "JSON", "New names of the datacenters in keyspaces and roles."),
                .init(["--dry-run"], "Show the plan, and change nothing."),
                .init(["--salvage"], "Restore what is intact, and name what is not."),
                .init(["--successor"], "Take over the schedules and backups of a lost cluster."),
            ]),
        command(
            "verifybackup", "Check a backup, by default the latest, without restoring it", .job("/verify"), "URL [ID]",
            ["destination", "id"], [throttle]),
        command("dropbackup", "Delete a backup", .job("/drop"), "URL ID", ["destination", "id"]),
        command("listbackups", "List the backups in a destination", .list(""), "URL", ["destination"]),
        command("backupjobs", "List running and recent backup and restore jobs", .list("/jobs")),
        command("cancelbackup", "Cancel a backup or restore job", .change("/jobs/cancel"), "ID", ["id"]),
        command("listbackupschedules", "List backup schedules", .list("/schedules")),
        command(
            "createbackupschedule", "Take backups periodically", .change("/schedules/create"),
            "NAME URL [KEYSPACE [TABLE]]", ["name"] + scope,
            [
                cluster, throttle, .init(["--every"], value: "DURATION", "The period, such as 24h (required)."),
                .init(["--retention"], value: "DURATION", "Delete backups after this time (default: never)."),
                .init(["--continuous"], "Also archive all writes, for point-in-time restore."),
                .init(["--archive-interval"], value: "DURATION", "How often writes are archived (default: 10s)."),
                timeOfDay, .init(["--verify"], "Verify each backup before older ones expire."),
                .init(["--if-not-exists"], "Do nothing if the schedule exists."),
            ]),
        command(
            "alterbackupschedule", "Change the options of a backup schedule", .change("/schedules/alter"), "NAME",
            ["name"],
            [
                throttle, timeOfDay, .init(["--every"], value: "DURATION", "The period."),
                .init(["--retention"], value: "DURATION", "Delete backups after this time, or none."),
                .init(["--continuous"], value: "BOOLEAN", "Whether all writes are archived."),
                .init(["--archive-interval"], value: "DURATION", "How often writes are archived."),
                .init(["--verify"], value: "BOOLEAN", "Whether each backup is verified."),
            ]),
        command(
            "dropbackupschedule", "Remove a backup schedule, and keep its backups", .change("/schedules/drop"), "NAME",
            ["name"],
            [.init(["--if-exists"], "Do nothing if there is no such schedule.")]),
    ]

    /// A path under `/backups`.
    private enum Route {
        case list(String)
        case change(String)
        case job(String)
    }

    /// - Parameter parameters: the query parameters that the operands map to. An option `--a-b` maps to `a_b`.
    private static func command(
        _ name: String, _ summary: String, _ route: Route, _ operands: String = "", _ parameters: [String] = [],
        _ options: [NodetoolCommand.Option] = []
    ) -> NodetoolCommand {
        var allOptions: [NodetoolCommand.Option] = options
        if case .job = route {
            allOptions += [
                .init(["--progress"], "Print progress to standard error."),
                .init(["--background"], "Return immediately; 'backupjobs' shows the progress."),
            ]
        }
        let required: Int = parameters.count - operands.count { $0 == "[" }
        return NodetoolCommand(name, summary, operands: operands, required...parameters.count, options: allOptions) {
            (call) throws(AdminClientError) in
            var query: [HTTPRequest.Parameter] = zip(parameters, call.operands).map { HTTPRequest.Parameter($0, $1) }
            for flag in options.flatMap(\.names) {
                let parameter: String = flag.split(separator: "-").joined(separator: "_")
                query += .many(parameter, call.has(flag) ? ["true"] : call.values(flag))
            }
            return try await send(query, to: route, call)
        }
    }

    private static func send(
        _ query: [HTTPRequest.Parameter], to route: Route, _ call: NodetoolCall
    ) async throws(AdminClientError) -> NodetoolOutput {
        let json: JSONValue
        switch route {
        case .change(let path): return NodetoolOutput(try await call.post("/backups" + path, query), "")
        case .list(let path):
            json = try await call.client.withTimeout(for: .seconds(600)).get(
                "/backups" + path, query, as: Document.self
            )
            .json
            return NodetoolOutput(json, BackupText.table(json["rows"].elements))
        case .job(let path) where call.has("--background"):
            json = try await call.post("/backups" + path, query + .given(["detached": "true"]))
        case .job(let path): json = try await call.operate("/backups" + path, query)["result"]
        }
        return NodetoolOutput(
            json,
            json["rows"].elements.count > 1
                ? BackupText.table(json["rows"].elements) : json["rows"].elements.map(BackupText.record).joined())
    }
}
