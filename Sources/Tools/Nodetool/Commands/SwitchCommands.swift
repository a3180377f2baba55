import AdminProtocol
import DataModel

/// Commands that enable and disable features at run time.
enum SwitchCommands {
    static let all: [NodetoolCommand] = clients + gossip + hints + compaction + backup + certificates

    static func postCommand(
        _ name: String, _ summary: String, _ path: String
    ) -> NodetoolCommand {
        NodetoolCommand(name, summary) { (call) throws(AdminClientError) in
            try await call.post(path)
            return .done
        }
    }

    /// Creates a command that prints a one-line status.
    static func statusCommand(
        _ name: String, _ summary: String, _ path: String, _ describe: @escaping @Sendable (JSONValue) -> String
    ) -> NodetoolCommand {
        NodetoolCommand(name, summary) { (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get(path)
            return NodetoolOutput(json, describe(json) + "\n")
        }
    }

    private static func running(_ json: JSONValue) -> String { json["running"].isTrue ? "running" : "not running" }

    /// The `maystop` command, for rolling restart scripts.
    private static let mayStop = NodetoolCommand(
        "maystop", "Check whether this node can be stopped without losing QUORUM",
        options: [.init(["--wait"], value: "SECONDS", "Wait up to this long for it to become safe.")]
    ) { (call) throws(AdminClientError) in
        let wait: String = call.value("--wait") ?? "0"
        let client: AdminClient = call.client.withTimeout(for: .seconds(30 + min(Int(wait) ?? 0, 3_600)))
        let json: JSONValue = try await client.get("/stop", .given(["wait": wait]), as: Document.self).json
        return NodetoolOutput(json, "This node may be stopped.\n")
    }

    private static let clients: [NodetoolCommand] = [
        mayStop,
        statusCommand("statusbinary", "Show whether the native transport is running", "/binary", running),
        postCommand("enablebinary", "Enable the native transport", "/binary/enable"),
        postCommand("disablebinary", "Disable the native transport and close client connections", "/binary/disable"),
    ]

    private static let certificates: [NodetoolCommand] = [
        postCommand("reloadssl", "Reload TLS certificates and keys for new connections", "/certificates/reload")
    ]

    private static let gossip: [NodetoolCommand] = [
        statusCommand("statusgossip", "Show whether gossip is running", "/gossip", running),
        postCommand("enablegossip", "Enable gossip", "/gossip/enable"),
        postCommand("disablegossip", "Disable gossip; other nodes will mark this node down", "/gossip/disable"),
    ]

    private static let hints: [NodetoolCommand] = [
        postCommand("enablehandoff", "Enable storing hints on this node", "/hints/enable"),
        postCommand("disablehandoff", "Disable storing hints on this node", "/hints/disable"),
        postCommand("pausehandoff", "Pause hint delivery", "/hints/pause"),
        postCommand("resumehandoff", "Resume hint delivery", "/hints/resume"),
        NodetoolCommand(
            "enablehintsfordc", "Enable storing hints for a datacenter", operands: "DATACENTER", 1...1
        ) { (call) throws(AdminClientError) in
            try await call.post("/hints/datacenter", .given(["name": call.operands[0], "enabled": "true"]))
            return .done
        },
        NodetoolCommand(
            "disablehintsfordc", "Disable storing hints for a datacenter", operands: "DATACENTER", 1...1
        ) { (call) throws(AdminClientError) in
            try await call.post("/hints/datacenter", .given(["name": call.operands[0], "enabled": "false"]))
            return .done
        },
    ]

    private static let compaction: [NodetoolCommand] = [
        NodetoolCommand(
            "statusautocompaction", "Show whether automatic compaction is enabled",
            operands: "[KEYSPACE [TABLE…]]", 0...1_000,
            options: [.init(["-a", "--all"], "Show every table.")]
        ) { (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/autocompaction", .tables(call.operands))
            guard call.has("-a") else { return NodetoolOutput(json, running(json) + "\n") }
            var table = TextTable(separator: " ")
            table.add("Keyspace", "Table", "Status")
            for entry in json["tables"].elements {
                table.add(entry["keyspace"].plainText, entry["table"].plainText, running(entry))
            }
            return NodetoolOutput(json, table.text())
        },
        NodetoolCommand(
            "enableautocompaction", "Enable automatic compaction", operands: "[KEYSPACE [TABLE…]]",
            0...1_000
        ) { (call) throws(AdminClientError) in
            try await call.post("/autocompaction/enable", .tables(call.operands))
            return .done
        },
        NodetoolCommand(
            "disableautocompaction", "Disable automatic compaction", operands: "[KEYSPACE [TABLE…]]",
            0...1_000
        ) { (call) throws(AdminClientError) in
            try await call.post("/autocompaction/disable", .tables(call.operands))
            return .done
        },
    ]

    private static func backup(_ name: String, _ summary: String, _ value: String) -> NodetoolCommand {
        NodetoolCommand(name, summary) { (call) throws(AdminClientError) in
            try await call.post("/settings", .given(["name": "incremental_backups", "value": value]))
            return .done
        }
    }

    private static let backup: [NodetoolCommand] = [
        statusCommand("statusbackup", "Show whether incremental backups are enabled", "/backup", running),
        backup(
            "enablebackup", "Enable incremental backups: hard-link flushed SSTables into the backups directory", "true"),
        backup("disablebackup", "Disable incremental backups", "false"),
    ]
}
