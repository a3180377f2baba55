import DataModel
import LoadGeneration

/// The predefined table of the cassandra-stress commands `write`, `read` and `mixed`, or of the counter commands.
struct StressTable: Sendable {
    var isCounter: Bool
    var keyspace = "keyspace1"
    var keySize: Int64 = 10
    var columns: [String] = (0..<5).map { "C\($0)" }
    var valueSize: ValueDistribution = .fixed(34)
    var replication: [(name: String, value: String)] = []
    var compaction: [(name: String, value: String)] = []
    var compression: String?
    /// What a write adds to each counter.
    var increment: ValueDistribution = .fixed(1)
    /// The timestamp of all writes; nil for the current time.
    var timestamp: Int64?

    var name: String { isCounter ? "counter1" : "standard1" }

    /// Parses `factor=3` or `strategy=NetworkTopologyStrategy,dc1=3`.
    static func options(_ text: String) -> [(name: String, value: String)] {
        text.filter { !$0.isWhitespace }.split(separator: ",").map { part in
            let sides: [Substring] = part.split(separator: "=", maxSplits: 1)
            return sides.count == 2 ? (String(sides[0]), String(sides[1])) : ("strategy", String(part))
        }
    }

    /// Formats options as a CQL map, with the class first.
    private static func map(_ options: [(name: String, value: String)], defaultStrategy: String) -> String {
        let strategy: String = options.first { $0.name.lowercased() == "strategy" }?.value ?? defaultStrategy
        let entries: [(String, String)] =
            [("class", strategy)]
            + options.filter { $0.name.lowercased() != "strategy" }.map { option in
                (option.name == "factor" ? "replication_factor" : option.name, option.value)
            }
        return "{\(entries.map { "\(CQLType.quoted($0.0)): \(CQLType.quoted($0.1))" }.joined(separator: ", "))}"
    }

    var keyspaceDefinition: String {
        var options: [(name: String, value: String)] = replication
        if !options.contains(where: { $0.name.lowercased() != "strategy" }) { options.append(("factor", "1")) }
        return "CREATE KEYSPACE IF NOT EXISTS \(CQLIdentifier.quoted(keyspace)) WITH replication = "
            + Self.map(options, defaultStrategy: "SimpleStrategy")
    }

    var tableDefinition: String {
        let type: String = isCounter ? "counter" : "blob"
        let list: String = columns.map { "\(CQLIdentifier.quoted($0)) \(type)" }.joined(separator: ", ")
        var text = "CREATE TABLE IF NOT EXISTS \(name) (key blob PRIMARY KEY, \(list)) WITH compression = "
        text += compression.map { "{'class': \(CQLType.quoted($0))}" } ?? "{'enabled': 'false'}"
        if !compaction.isEmpty {
            text += " AND compaction = " + Self.map(compaction, defaultStrategy: "SizeTieredCompactionStrategy")
        }
        return text
    }
}

extension LoadProfile {
    /// Creates the profile that is equivalent to a predefined cassandra-stress command.
    init(_ table: StressTable) {
        var columns: [String: ColumnDistributions] = ["key": ColumnDistributions(size: .fixed(table.keySize))]
        for name in table.columns { columns[name] = ColumnDistributions(size: table.valueSize) }
        let names: String = table.columns.map(CQLIdentifier.quoted).joined(separator: ", ")
        let read = Query(name: "read", text: "SELECT \(names) FROM \(table.name) WHERE key = ?", isMultiRow: false)
        self.init(
            keyspace: table.keyspace, table: table.name, keyspaceDefinition: table.keyspaceDefinition,
            definitions: [table.tableDefinition], columns: columns, queries: [read])
        standardTable = table
    }
}
