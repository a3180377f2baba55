extension Settings {
    package static let auditPrefix = "audit_logging_options."

    package static let audit: [Setting] = [
        .auditEnabled, .auditLogger, .auditLogsDir, .auditIncludedKeyspaces, .auditExcludedKeyspaces,
        .auditIncludedCategories, .auditExcludedCategories, .auditIncludedUsers, .auditExcludedUsers, .auditRollCycle,
        .auditBlock, .auditMaxQueueWeight, .auditMaxLogSize,
    ]

    /// The audit settings that accept comma-separated lists.
    static let auditListSettings: Set<String> = Set(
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

extension Setting {
    package static let auditEnabled: SettingKey<Bool> = .boolean(
        "audit_logging_options.enabled", default: "false", meaning: "Whether audit logging is enabled.")
    package static let auditLogger: SettingKey<String> = .oneOf(
        "audit_logging_options.logger",
        choices: ["FileAuditLogger", "BinAuditLogger", "NodeLogAuditLogger", "NoOpAuditLogger"],
        default: "FileAuditLogger",
        meaning: "The destination: JSON lines files (under either name), the node's log, or none.")
    package static let auditLogsDir: SettingKey<String> = .text(
        "audit_logging_options.audit_logs_dir", default: "",
        meaning: "The audit log directory; empty for audit in the data directory.")
    package static let auditIncludedKeyspaces: SettingKey<String> = .text(
        "audit_logging_options.included_keyspaces", default: "",
        meaning: "Comma-separated keyspaces to audit; empty for all.")
    package static let auditExcludedKeyspaces: SettingKey<String> = .text(
        "audit_logging_options.excluded_keyspaces", default: "system, system_schema, system_virtual_schema",
        meaning: "Keyspaces to exclude from auditing.")
    package static let auditIncludedCategories: SettingKey<String> = .text(
        "audit_logging_options.included_categories", default: "",
        meaning: "Categories to audit, such as DDL, DCL and AUTH; empty for all.")
    package static let auditExcludedCategories: SettingKey<String> = .text(
        "audit_logging_options.excluded_categories", default: "", meaning: "Categories to exclude from auditing.")
    package static let auditIncludedUsers: SettingKey<String> = .text(
        "audit_logging_options.included_users", default: "", meaning: "Users to audit; empty for all.")
    package static let auditExcludedUsers: SettingKey<String> = .text(
        "audit_logging_options.excluded_users", default: "", meaning: "Users to exclude from auditing.")
    package static let auditRollCycle: SettingKey<String> = .oneOf(
        "audit_logging_options.roll_cycle", choices: ["HOURLY", "DAILY", "MINUTELY"], default: "HOURLY",
        meaning: "How often the audit log rolls to a new file.")
    package static let auditBlock: SettingKey<Bool> = .boolean(
        "audit_logging_options.block", default: "true",
        meaning: "Whether requests block when the audit queue is full; otherwise entries are dropped.")
    package static let auditMaxQueueWeight: SettingKey<Int> = .byteCount(
        "audit_logging_options.max_queue_weight", default: "256MiB", meaning: "The memory limit for queued entries.")
    package static let auditMaxLogSize: SettingKey<Int> = .byteCount(
        "audit_logging_options.max_log_size", default: "16GiB",
        meaning: "The total size of audit files above which the oldest are deleted.")
}
