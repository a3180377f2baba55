import DataModel

/// A column of a table that is copied.
struct CopyColumn: Comparable, Sendable {
    /// In the order of the columns in a result.
    enum Kind: Int {
        case partitionKey, clustering, plain

        /// - Parameter name: the `kind` in the schema tables.
        init(_ name: String) {
            switch name {
            case "partition_key": self = .partitionKey
            case "clustering": self = .clustering
            default: self = .plain
            }
        }
    }

    let name: String
    let kind: Kind
    let position: Int
    let isCounter: Bool
    /// Known only from the schema: the protocol has one type for frozen and non-frozen lists.
    var isNonFrozenList: Bool = false
    var isStatic: Bool = false

    /// Compares bytes: names that are only canonically equivalent are different names.
    func isNamed(_ other: String) -> Bool { name.utf8.elementsEqual(other.utf8) }

    static func == (left: CopyColumn, right: CopyColumn) -> Bool {
        left.kind == right.kind && left.position == right.position && left.isNamed(right.name)
    }

    static func < (left: CopyColumn, right: CopyColumn) -> Bool {
        if left.kind != right.kind { return left.kind.rawValue < right.kind.rawValue }
        if left.position != right.position { return left.position < right.position }
        return left.name.utf8.lexicographicallyPrecedes(right.name.utf8)
    }
}

/// The table and columns of a COPY, and the statements that read and write them.
struct CopyTable: Sendable {
    let keyspace: String
    let name: String
    /// The columns, in the order of the file's fields.
    var columns: [CopyColumn]
    /// The names of the partition key columns, in key order.
    let partitionKey: [String]
    /// Whether the table has a `transactional_mode` and therefore accepts no timestamps.
    var isSerial: Bool = false

    var shownName: String { "\(keyspace).\(name)" }
    var shownColumns: String { columns.map(\.name).joined(separator: ", ") }
    private var quotedTable: String { CQLIdentifier.quoted(keyspace) + "." + CQLIdentifier.quoted(name) }

    func skipWarning(_ options: CopyOptions) -> String? {
        let unmatched: String = options.skippedColumns.filter { name in !columns.contains { $0.isNamed(name) } }
            .sorted().joined(separator: ", ")
        return unmatched.isEmpty ? nil : "Warning: these names in SKIPCOLS match no column of the file: \(unmatched).\n"
    }

    func selection(_ options: CopyOptions) -> String {
        let list: String = columns.map { CQLIdentifier.quoted($0.name) }.joined(separator: ", ")
        let key: String = partitionKey.map { CQLIdentifier.quoted($0) }.joined(separator: ", ")
        var bounds: [String] = []
        if let token = options.beginToken { bounds.append("token(\(key)) > \(token)") }
        if let token = options.endToken { bounds.append("token(\(key)) <= \(token)") }
        return "SELECT \(list) FROM \(quotedTable)"
            + (bounds.isEmpty ? "" : " WHERE " + bounds.joined(separator: " AND "))
    }

    /// Returns the statement that writes a row. Its markers follow `markerOrder`. The last marker is the timestamp,
    /// except for counters and serial tables.
    func insertion(_ options: CopyOptions, _ columns: [CopyColumn]) -> String {
        let names: [String] = columns.map { CQLIdentifier.quoted($0.name) }
        if !columns.contains(where: { $0.isCounter }) {
            let markers: String = columns.map { _ in "?" }.joined(separator: ", ")
            let using: [String] = (options.timeToLive.map { ["TTL \($0)"] } ?? []) + (isSerial ? [] : ["TIMESTAMP ?"])
            return "INSERT INTO \(quotedTable) (\(names.joined(separator: ", "))) VALUES (\(markers))"
                + (using.isEmpty ? "" : " USING " + using.joined(separator: " AND "))
        }
        let counters: [String] = columns.filter { $0.isCounter }.map { column in
            let name: String = CQLIdentifier.quoted(column.name)
            return "\(name) = \(name) + ?"
        }
        let keys: [String] = columns.filter { !$0.isCounter }.map { CQLIdentifier.quoted($0.name) + " = ?" }
        return "UPDATE \(quotedTable) SET \(counters.joined(separator: ", ")) WHERE \(keys.joined(separator: " AND "))"
    }

    /// For each marker of the insertion, the index of its column.
    static func markerOrder(_ columns: [CopyColumn]) -> [Int] {
        let indices: [Int] = Array(columns.indices)
        return indices.filter { columns[$0].isCounter } + indices.filter { !columns[$0].isCounter }
    }
}
