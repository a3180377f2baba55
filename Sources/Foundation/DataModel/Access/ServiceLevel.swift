/// The priority and the default timeout of the roles that it is attached to.
package struct ServiceLevel: Hashable, Sendable {
    package enum Workload: String, CaseIterable, Sendable {
        case unspecified, interactive, batch
    }

    /// From 1 to `fullShares`.
    package var shares: Int?
    package var workload: Workload = .unspecified
    package var timeoutMilliseconds: Int?

    /// The shares of a role without a service level.
    @inlinable package static var fullShares: Int { 1_000 }

    package init() {}

    package var effectiveShares: Int { shares ?? (workload == .batch ? 100 : ServiceLevel.fullShares) }
}

extension AccessRules {
    /// Returns the names of the service levels of a role and of the roles that it is a member of, sorted.
    package func serviceLevelNames(of role: String) -> [String] {
        Set(memberships(of: role).compactMap { roles[$0]?.serviceLevel }).sorted()
    }

    /// Combines those service levels: the fewest shares and the shortest timeout apply.
    package func serviceLevel(of role: String) -> ServiceLevel {
        let levels: [ServiceLevel] = serviceLevelNames(of: role).compactMap { serviceLevels[$0] }
        var combined: ServiceLevel = ServiceLevel()
        combined.shares = levels.map(\.effectiveShares).min()
        combined.timeoutMilliseconds = levels.compactMap(\.timeoutMilliseconds).min()
        combined.workload = ServiceLevel.Workload.allCases.last(where: levels.map(\.workload).contains) ?? .unspecified
        return combined
    }
}
