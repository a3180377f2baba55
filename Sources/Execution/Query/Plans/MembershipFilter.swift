/// An IN or NOT IN filter. Its values are evaluated and sorted once, not once per row.
struct MembershipFilter: Sendable {
    private let values: ValueSet
    private let isNegated: Bool

    /// One entry for each filter. It is nil for other conditions, and for invalid values, which `Filter.matches` reports.
    static func all(of filters: [Filter], _ bindings: Bindings) -> [MembershipFilter?] {
        filters.map { MembershipFilter($0, bindings) }
    }

    private init?(_ filter: Filter, _ bindings: Bindings) {
        let membership: Membership
        switch filter.check {
        case .isIn(let given): (membership, isNegated) = (given, false)
        case .isNotIn(let given): (membership, isNegated) = (given, true)
        default: return nil
        }
        guard filter.analysis == nil, let values = try? membership.values(bindings, named: filter.column.name) else {
            return nil
        }
        self.values = ValueSet(values, filter.column.form, comparesScales: false)
    }

    func matches(_ value: [UInt8]) -> Bool { values.contains(value) != isNegated }
}
