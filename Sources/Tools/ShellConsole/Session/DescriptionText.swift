import Driver
import Shell

/// The rows of a DESCRIBE, as cqlsh prints them.
enum DescriptionText {
    /// - Parameter subject: the word after DESCRIBE, in lower case.
    static func drawn(_ rows: [Row], subject: String, namesKeyspaces: Bool) throws -> String {
        switch subject {
        case "tables", "columnfamilies", "types", "functions", "aggregates":
            try names(rows, namesKeyspaces: namesKeyspaces)
        case "keyspaces":
            "\n" + NameColumns.drawn(try rows.map { try text($0, "keyspace_name", orElse: "name") }) + "\n"
        case "cluster": try cluster(rows)
        default: try rows.map { "\n\(try $0["create_statement", as: String.self] ?? "")\n" }.joined()
        }
    }

    /// Formats names grouped by keyspace.
    private static func names(_ rows: [Row], namesKeyspaces: Bool) throws -> String {
        var keyspaces: [(name: String, names: [String])] = []
        for row in rows {
            let keyspace: String = try row["keyspace_name", as: String.self] ?? ""
            let name: String = try row["name", as: String.self] ?? ""
            if keyspaces.last?.name != keyspace { keyspaces.append((name: keyspace, names: [])) }
            keyspaces[keyspaces.count - 1].names.append(name)
        }
        var text: String = ""
        for keyspace in keyspaces {
            text += "\n"
            if namesKeyspaces {
                text += "Keyspace \(keyspace.name)\n" + String(repeating: "-", count: 9 + keyspace.name.count) + "\n"
            }
            text += NameColumns.drawn(keyspace.names)
        }
        return keyspaces.isEmpty ? "" : text + "\n"
    }

    private static func cluster(_ rows: [Row]) throws -> String {
        var text: String = ""
        for row in rows {
            text += "\nCluster: \(try row["cluster", as: String.self] ?? "")\n"
            text += "Partitioner: \(try row["partitioner", as: String.self] ?? "")\n"
            text += "Snitch: \(try row["snitch", as: String.self] ?? "")\n\n"
            if row.index(of: "range_ownership") != nil {
                text += "Range ownership:\n"
                let owners: [String: [String]] = try row["range_ownership", as: [String: [String]].self] ?? [:]
                for token in owners.keys.sorted(by: isBefore) {
                    let blanks: String = String(repeating: " ", count: max(0, 39 - token.count))
                    text += " \(blanks)\(token)  [\((owners[token] ?? []).joined(separator: ", "))]\n"
                }
                text += "\n"
            }
        }
        return text
    }

    /// Compares tokens numerically.
    private static func isBefore(_ left: String, _ right: String) -> Bool {
        guard let leftNumber = Int64(left), let rightNumber = Int64(right) else { return left < right }
        return leftNumber < rightNumber
    }

    private static func text(_ row: Row, _ name: String, orElse other: String) throws -> String {
        try row[row.index(of: other) != nil ? other : name, as: String.self] ?? ""
    }
}
