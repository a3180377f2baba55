/// Limits on the requests per second that a node coordinates for one role or one partition.
package struct RateLimits: Hashable, Sendable {
    /// The raw values are the names of the settings.
    package enum Kind: String, CaseIterable, Sendable {
        case role = "role_requests_per_second"
        case partitionReads = "partition_reads_per_second"
        case partitionWrites = "partition_writes_per_second"

        package var overridesSetting: String { rawValue + "_overrides" }
    }

    /// One limit as it applies to a role or a table.
    struct Limit {
        let kind: Kind
        let perSecond: Int
        let isOverride: Bool

        var setting: String { isOverride ? kind.overridesSetting : kind.rawValue }
    }

    package static let maximumPerSecond: Int = 10_000_000

    package var defaults: [Kind: Int] = [:]
    /// Keyed by role or by `keyspace.table`. 0 means no limit.
    package var overrides: [Kind: [String: Int]] = [:]

    package init() {}

    /// A superuser is limited only by an override that names it.
    func limit(of principal: Principal) -> Limit? {
        guard let limit = limit(.role, principal.role), limit.isOverride || !principal.isSuperuser else { return nil }
        return limit
    }

    func limit(of table: CompiledTable, isRead: Bool) -> Limit? {
        guard let limit = limit(isRead ? .partitionReads : .partitionWrites, "\(table.keyspace).\(table.name)") else {
            return nil
        }
        return SystemKeyspaceNames.isSystem(table.keyspace) ? nil : limit
    }

    private func limit(_ kind: Kind, _ name: @autoclosure () -> String) -> Limit? {
        let overridden: Int? = overrides[kind]?[name()]
        guard let perSecond = overridden ?? defaults[kind], perSecond > 0 else { return nil }
        return Limit(kind: kind, perSecond: perSecond, isOverride: overridden != nil)
    }
}
