package import AdminProtocol
package import DataModel

/// What is backed up or restored.
package enum BackupScope: Hashable, Report, CustomStringConvertible {
    /// All user keyspaces, with roles and permissions.
    case cluster
    case keyspace(String)
    case table(keyspace: String, name: String)

    package func contains(_ other: BackupScope) -> Bool {
        if case .table(let keyspace, _) = other, self == .keyspace(keyspace) { return true }
        return self == .cluster || self == other
    }

    package func contains(_ table: TableDefinition) -> Bool {
        contains(.table(keyspace: table.keyspace, name: table.name))
    }

    /// Empty, the keyspace, or the keyspace and the table.
    package var names: [String] {
        switch self {
        case .cluster: []
        case .keyspace(let name): [name]
        case .table(let keyspace, let name): [keyspace, name]
        }
    }

    package var description: String { ["cluster", "keyspace ", "table "][names.count] + names.joined(separator: ".") }

    package var json: JSONValue { .texts(names) }

    package init(json: JSONValue) throws(MalformedReport) {
        guard case .array(let names) = json, names.count <= 2 else { throw MalformedReport("The scope is invalid.") }
        self.init(names: names.map(\.plainText))
    }

    init(names: [String]) {
        switch names.count {
        case 0: self = .cluster
        case 1: self = .keyspace(names[0])
        default: self = .table(keyspace: names[0], name: names[1])
        }
    }
}
