package import NodeRuntime

extension AuditOptions {
    /// - Throws: an error that names the key with an invalid value.
    package init(_ configuration: NodeConfiguration) throws(ConfigurationError) {
        let destination: AuditDestination =
            switch configuration[.auditLogger] {
            case "NodeLogAuditLogger": .nodeLog
            case "NoOpAuditLogger": .nowhere
            default: .files
            }
        let filter: AuditFilter = try AuditFilter(
            keyspaces: NameFilter(
                included: configuration[.auditIncludedKeyspaces], excluded: configuration[.auditExcludedKeyspaces]),
            categories: NameFilter(
                included: configuration[.auditIncludedCategories].uppercased(),
                excluded: configuration[.auditExcludedCategories].uppercased()),
            users: NameFilter(
                included: configuration[.auditIncludedUsers], excluded: configuration[.auditExcludedUsers]))
        let directory: String = configuration[.auditLogsDir]
        try self.init(
            isEnabled: configuration[.auditEnabled], destination: destination, filter: filter,
            directory: directory.isEmpty ? configuration.dataDirectory + "/audit" : directory,
            cycle: AuditCycle(rawValue: configuration[.auditRollCycle]) ?? .hourly,
            blocksWhenFull: configuration[.auditBlock], queueByteLimit: configuration[.auditMaxQueueWeight],
            fileByteLimit: configuration[.auditMaxLogSize])
    }
}
