package import CQL
package import Logging

extension SchemaChange {
    /// Describes the change for the log.
    package var metadata: Logger.Metadata {
        var values: Logger.Metadata = ["change": "\(change.rawValue)", "keyspace.name": "\(keyspace)"]
        switch target {
        case .keyspace: break
        case .table(let name): values["table.name"] = "\(name)"
        case .type(let name): values["type.name"] = "\(name)"
        case .function(let name, _), .aggregate(let name, _): values["function.name"] = "\(name)"
        }
        return values
    }
}
