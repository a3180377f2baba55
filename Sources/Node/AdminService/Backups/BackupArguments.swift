import AdminProtocol
import CQL
import DataModel
import NodeRuntime

/// Parses the query of an admin request as a backup statement. Unconsumed parameters become its options, so none is
/// ignored.
struct BackupArguments {
    private var unconsumed: [HTTPRequest.Parameter]

    init(_ request: HTTPRequest) throws(AdminFailure) {
        try request.refuseBody()
        var seen: Set<String> = []
        for parameter in request.query where parameter.value.isEmpty || !seen.insert(parameter.name).inserted {
            throw .invalid("The parameter \(parameter.name) must have exactly one value.")
        }
        unconsumed = request.query
    }

    mutating func optional(_ name: BackupParameter) -> String? {
        guard let index = unconsumed.firstIndex(where: { $0.name == name.rawValue }) else { return nil }
        return unconsumed.remove(at: index).value
    }

    mutating func required(_ name: BackupParameter) throws(AdminFailure) -> String {
        guard let value = optional(name) else { throw .invalid("The parameter \(name.rawValue) is required.") }
        return value
    }

    mutating func flag(_ name: BackupParameter, default defaultValue: Bool = false) throws(AdminFailure) -> Bool {
        guard let text = optional(name) else { return defaultValue }
        guard let value = Bool(text.lowercased()) else { throw .invalid("\(name.rawValue) must be true or false.") }
        return value
    }

    /// The cluster is never the default, so that an unset script variable cannot select it.
    mutating func scope() throws(AdminFailure) -> BackupStatement.Scope {
        switch (try flag(.cluster), optional(.keyspace), optional(.table)) {
        case (true, nil, nil): return .cluster
        case (false, let keyspace?, nil): return .keyspace(keyspace)
        case (false, let keyspace?, let table?): return .table(QualifiedName(keyspace: keyspace, name: table))
        default: throw .invalid("Specify either a keyspace, a keyspace and a table, or the whole cluster (--cluster).")
        }
    }

    mutating func restore() throws(AdminFailure) -> BackupStatement.Action {
        let source: BackupStatement.Scope = try scope()
        let target: BackupStatement.Scope?
        switch (source, optional(.asKeyspace), optional(.asTable)) {
        case (_, nil, nil): target = nil
        case (.keyspace, let keyspace?, nil): target = .keyspace(keyspace)
        case (.table(let old), let keyspace, let name):
            target = .table(QualifiedName(keyspace: keyspace, name: name ?? old.name))
        default: throw .invalid("Only a table can be restored as a table, and the cluster cannot be renamed.")
        }
        return .restore(source, from: try required(.destination), target: target, asOf: optional(.asOf))
    }

    func options() throws(AdminFailure) -> [Property] {
        try unconsumed.map { (parameter) throws(AdminFailure) in
            guard [.replication, .datacenters].contains(BackupStatement.Option(rawValue: parameter.name)) else {
                return Property(name: parameter.name, value: .literal(.string(parameter.value)))
            }
            guard case .object(let members)? = try? JSONValue(parsing: parameter.value) else {
                if parameter.name == BackupStatement.Option.datacenters.rawValue {
                    throw .invalid(#"datacenters must be JSON, such as {"east": "west"}."#)
                }
                throw .invalid(#"replication must be JSON, such as {"class": "NetworkTopologyStrategy", "dc1": 3}."#)
            }
            let entries: [Property.Entry] = members.map {
                Property.Entry(key: .string($0.name), value: .string($0.value.plainText))
            }
            return Property(name: parameter.name, value: .map(entries))
        }
    }
}
