import CQL
import DataModel
import Query

/// LIST of service levels, with ScyllaDB's columns. Every role may see its own.
extension RoleLists {
    func serviceLevels(_ statement: ServiceLevelStatement) throws(CQLError) -> QueryResult? {
        let rules: AccessRules = principal.rules
        switch statement {
        case .list(let only):
            try checkMayList(of: nil)
            var rows: [[[UInt8]?]] = []
            for name in only.map({ [$0] }) ?? rules.serviceLevels.keys.sorted() {
                let level: ServiceLevel = try rules.requiredLevel(name)
                let timeout: [UInt8]? = level.timeoutMilliseconds.flatMap {
                    try? CQLDuration(text: "\($0)ms").valueBytes
                }
                let workload: [UInt8]? = level.workload == .unspecified ? nil : Array(level.workload.rawValue.utf8)
                rows.append([
                    Array(name.utf8), timeout, workload,
                    withUnsafeBytes(of: Int32(clamping: level.effectiveShares).bigEndian) { [UInt8]($0) },
                ])
            }
            let columns: [ColumnSpecification] = RoleLists.columns([
                ("service_level", .text), ("timeout", .duration), ("workload_type", .text), ("shares", .int),
            ])
            return QueryResult(.rows(QueryRows(columns: columns, rows: rows)))
        case .listAttached(let only):
            try checkMayList(of: only)
            let names: [String] = only.map { [$0] } ?? rules.roles.keys.sorted()
            return texts(
                ["role", "service_level"],
                names.compactMap { name in rules.roles[name]?.serviceLevel.map { [name, $0] } })
        case .listEffective(let role):
            try checkMayList(of: role)
            let (names, effective): ([String], ServiceLevel) = (
                rules.serviceLevelNames(of: role), rules.serviceLevel(of: role)
            )
            func row(_ option: String, _ value: (ServiceLevel) -> String?) -> [String?] {
                [option, names.first { rules.serviceLevels[$0].flatMap(value) == value(effective) }, value(effective)]
            }
            return texts(
                ["service_level_option", "effective_service_level", "value"],
                [
                    row("workload_type") { $0.workload.rawValue },
                    row("timeout") { $0.timeoutMilliseconds.map { "\($0)ms" } },
                    row("shares") { "\($0.effectiveShares)" },
                ])
        case .create, .alter, .drop, .attach, .detach: return nil
        }
    }

    private func checkMayList(of role: String?) throws(CQLError) {
        if let role, principal.roles.contains(role) { return }
        try principal.requireForRoles(.describe, on: .allRoles)
        if let role, principal.rules.roles[role] == nil { throw .invalid(message: "\(role) doesn't exist") }
    }

    private func texts(_ names: [String], _ rows: [[String?]]) -> QueryResult {
        QueryResult(
            .rows(
                QueryRows(
                    columns: RoleLists.columns(names.map { ($0, .text) }),
                    rows: rows.map { $0.map { $0.map { Array($0.utf8) } } })))
    }
}
