import AdminProtocol
import DataModel

/// Commands for a node's audit log.
enum AuditCommands {
    static let all: [NodetoolCommand] = [
        NodetoolCommand(
            "enableauditlog", "Enable audit logging until the node restarts",
            options: options.map { NodetoolCommand.Option([$0.name], value: $0.value, $0.help) } + archiving
        ) { (call) throws(AdminClientError) in
            if call.value("--archive-command") != nil {
                throw .invalid("Archive commands are not supported: have a log shipper follow the audit log files.")
            }
            let parameters: [HTTPRequest.Parameter] = options.compactMap { option in
                call.value(option.name).map { HTTPRequest.Parameter(option.setting, $0) }
            }
            return NodetoolOutput(try await call.post("/auditlog/enable", parameters), "")
        },
        NodetoolCommand("disableauditlog", "Disable audit logging") { (call) throws(AdminClientError) in
            NodetoolOutput(try await call.post("/auditlog/disable"), "")
        },
        NodetoolCommand("getauditlog", "Show the audit log configuration") {
            (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/auditlog")
            var table = TextTable(separator: " ")
            for member in json.members { table.add(member.name, member.value.plainText) }
            return NodetoolOutput(json, table.text())
        },
    ]

    /// An omitted option keeps its value from the node's configuration.
    private static let options: [(name: String, setting: String, value: String, help: String)] = [
        (
            "--logger", "logger", "NAME",
            "FileAuditLogger or BinAuditLogger to write files, NodeLogAuditLogger to write to the node's log."
        ),
        ("--included-keyspaces", "included_keyspaces", "LIST", "Comma-separated keyspaces to include."),
        ("--excluded-keyspaces", "excluded_keyspaces", "LIST", "Comma-separated keyspaces to exclude."),
        ("--included-categories", "included_categories", "LIST", "Categories to include, such as DDL,DCL,AUTH."),
        ("--excluded-categories", "excluded_categories", "LIST", "Categories to exclude."),
        ("--included-users", "included_users", "LIST", "Users to include."),
        ("--excluded-users", "excluded_users", "LIST", "Users to exclude."),
        ("--roll-cycle", "roll_cycle", "CYCLE", "How often to roll the log file: MINUTELY, HOURLY or DAILY."),
        ("--blocking", "block", "true|false", "Whether requests block when the audit log falls behind."),
        ("--max-log-size", "max_log_size", "BYTES", "Maximum total size of the log files."),
        ("--max-queue-weight", "max_queue_weight", "BYTES", "Maximum memory for queued entries."),
    ]

    private static let archiving: [NodetoolCommand.Option] = [
        .init(["--archive-command"], value: "COMMAND", "Rejected: archive commands are not supported."),
        .init(["--max-archive-retries"], value: "N", "Archiving is not supported.", isIgnored: true),
    ]
}
