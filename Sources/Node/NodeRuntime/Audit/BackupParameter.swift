import AdminProtocol
import CQL

/// The parameters of the admin port's backup routes, other than the options of statements.
package enum BackupParameter: String, Sendable {
    case destination, cluster, keyspace, table, id, name, wait
    case asKeyspace = "as_keyspace"
    case asTable = "as_table"
    case asOf = "as_of"
    case ifExists = "if_exists"
    case ifNotExists = "if_not_exists"

    /// Returns a request's query, masking any value that may contain credentials for a destination.
    static func redactedQuery(of request: HTTPRequest) -> [HTTPRequest.Parameter] {
        guard request.path.hasPrefix("/backups") else { return request.query }
        return request.query.map { parameter in
            let option: BackupStatement.Option? = BackupStatement.Option(rawValue: parameter.name)
            let isKnown: Bool = option != nil || BackupParameter(rawValue: parameter.name) != nil
            if isKnown, !StatementSecrets.containsSecrets(url: parameter.value) { return parameter }
            return HTTPRequest.Parameter(parameter.name, StatementSecrets.mask)
        }
    }
}
