import CQL
import DataModel
import Driver

/// Explains an Unavailable or timeout error with the rows that `system_views.availability` has for its statement.
struct AvailabilityAdvice {
    static let query: String = "SELECT * FROM system_views.availability WHERE statement = ?"

    private static let order: [Consistency] = [
        .any, .one, .localOne, .two, .three, .localQuorum, .quorum, .eachQuorum, .all, .localSerial, .serial,
    ]

    /// The level that was not reached; nil when the error does not name the statement's level.
    private let level: Consistency?

    /// Nil for errors that are not about missing replicas.
    init?(_ error: any Error) {
        switch error {
        case CQLError.writeTimeout(_, let level, _, _, let type, _): self.level = type == .batchLog ? nil : level
        case CQLError.unavailable(_, let level, _, _), CQLError.readTimeout(_, let level, _, _, _),
            CQLError.casWriteUnknown(_, let level, _, _):
            self.level = level
        case ClientError.timedOut: self.level = nil
        default: return nil
        }
    }

    func lines(_ rows: [Row]) throws -> [String] {
        guard let first = rows.first else { return [] }
        let failed: Row? = try rows.first { try $0["consistency", as: String.self] == level?.name }
        var lines: [String] = []
        if let failed, let level, try failed["note", as: String.self] == nil {
            lines += try requirementLines(level, failed)
        }
        var hasFaults: Bool = false
        for (column, label) in [("down", "Down"), ("silent", "Not responding"), ("read_only", "Refusing writes")] {
            guard let nodes = try first[column, as: [String].self], !nodes.isEmpty else { continue }
            lines.append("\(label): \(nodes.joined(separator: ", "))")
            hasFaults = true
        }
        lines += Set(try rows.compactMap { try $0["note", as: String.self] }).sorted()
        // A ping does not show why a statement is slow, so no level is promised to succeed.
        if try failed.map({ try $0["available", as: Bool.self] == true }) ?? !hasFaults {
            return lines + ["Enough replicas respond now. Possible causes: a brief outage, load, contention."]
        }
        return lines + (try alternatives(rows, isConditional: first["conditional", as: Bool.self] == true))
    }

    private func requirementLines(_ level: Consistency, _ row: Row) throws -> [String] {
        guard let required = try row["required", as: Int32.self], let usable = try row["usable", as: Int32.self],
            let replicas = try row["replicas", as: [String].self]
        else { return [] }
        let needs: String =
            "\(level.name) needs \(required) \(required == 1 ? "replica" : "replicas")"
            + (level == .eachQuorum ? " in the worst affected datacenter" : "")
        let counted: String = "\(needs), and \(usable) \(usable == 1 ? "is" : "are") available now."
        let spansRanges: Bool = try row["replica_sets", as: Int32.self] ?? 1 > 1
        let names: String = replicas.isEmpty ? "none" : replicas.joined(separator: ", ")
        return [counted, (spansRanges ? "Replicas of the worst affected range: " : "Replicas: ") + names]
    }

    private func alternatives(_ rows: [Row], isConditional: Bool) throws -> [String] {
        let names: [String?] = try rows.filter { try $0["available", as: Bool.self] == true }
            .map { try $0["consistency", as: String.self] }
        let levels: [Consistency] = AvailabilityAdvice.order.filter { names.contains($0.name) }
        func list(_ levels: [Consistency]) -> String { levels.map(\.name).joined(separator: ", ") }
        // Where the failed level is unknown, it may be among these.
        let claim: String = level == nil ? "with enough replicas now" : "that would succeed now"
        if isConditional {
            guard levels.contains(where: \.isSerial) else {
                return ["No level would succeed now: a lightweight transaction needs a quorum."]
            }
            return [
                "Serial levels \(claim): " + list(levels.filter(\.isSerial)),
                "Commit levels \(claim): " + list(levels.filter { !$0.isSerial }),
            ]
        }
        if !levels.isEmpty { return ["Levels \(claim): " + list(levels)] }
        return try rows.allSatisfy { try $0["available", as: Bool.self] != nil } ? ["No level would succeed now."] : []
    }
}
