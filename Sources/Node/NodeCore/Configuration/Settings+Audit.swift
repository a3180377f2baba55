/// The audit log settings.
extension Settings {
    package static let auditPrefix = "audit_logging_options."

    package static let audit: [Setting] = [
        Setting(
            name: "audit_logging_options.enabled", kind: .boolean, standard: "false",
            meaning: "Whether audit logging is enabled."),
        Setting(
            name: "audit_logging_options.logger",
            kind: .oneOf(["FileAuditLogger", "BinAuditLogger", "NodeLogAuditLogger", "NoOpAuditLogger"]),
            standard: "FileAuditLogger",
            meaning: "The destination: JSON lines files (under either name), the node's log, or none."),
        Setting(
            name: "audit_logging_options.audit_logs_dir", kind: .text, standard: "",
            meaning: "The audit log directory; empty for audit in the data directory."),
        Setting(
            name: "audit_logging_options.included_keyspaces", kind: .text, standard: "",
            meaning: "Comma-separated keyspaces to audit; empty for all."),
        Setting(
            name: "audit_logging_options.excluded_keyspaces", kind: .text,
            standard: "system, system_schema, system_virtual_schema",
            meaning: "Keyspaces to exclude from auditing."),
        Setting(
            name: "audit_logging_options.included_categories", kind: .text, standard: "",
            meaning: "Categories to audit, such as DDL, DCL and AUTH; empty for all."),
        Setting(
            name: "audit_logging_options.excluded_categories", kind: .text, standard: "",
            meaning: "Categories to exclude from auditing."),
        Setting(
            name: "audit_logging_options.included_users", kind: .text, standard: "",
            meaning: "Users to audit; empty for all."),
        Setting(
            name: "audit_logging_options.excluded_users", kind: .text, standard: "",
            meaning: "Users to exclude from auditing."),
        Setting(
            name: "audit_logging_options.roll_cycle", kind: .oneOf(["HOURLY", "DAILY", "MINUTELY"]),
            standard: "HOURLY",
            meaning: "How often the audit log rolls to a new file."),
        Setting(
            name: "audit_logging_options.block", kind: .boolean, standard: "true",
            meaning: "Whether requests block when the audit queue is full; otherwise entries are dropped."),
        Setting(
            name: "audit_logging_options.max_queue_weight", kind: .byteCount, standard: "256MiB",
            meaning: "The memory limit for queued entries."),
        Setting(
            name: "audit_logging_options.max_log_size", kind: .byteCount, standard: "16GiB",
            meaning: "The total size of audit files above which the oldest are deleted."),
    ]

    /// The audit settings that accept comma-separated lists.
    static let auditTakingSeveral: Set<String> = Set(
        ["keyspaces", "categories", "users"].flatMap {
            [auditPrefix + "included_" + $0, auditPrefix + "excluded_" + $0]
        })

    /// Returns advice for Cassandra audit log keys that are not supported.
    static func auditAdvice(on name: String) -> String? {
        guard name.hasPrefix(auditPrefix) else { return nil }
        switch name.dropFirst(auditPrefix.count) {
        case "archive_command", "max_archive_retries", "allow_nodetool_archive_command":
            return
                "nodes do not run commands. Point a log shipper at the audit files, each of which is complete when "
                + "the next one starts, or send entries to the node's log with logger NodeLogAuditLogger."
        case "key_value_separator", "field_separator": return "entries are written as JSON lines."
        default: return nil
        }
    }
}
