package import CQL
import DataModel

/// A validated backup statement: its table names are qualified, and it has neither credentials nor unknown options.
package struct BackupPlan: Sendable {
    private static let credentialsAdvice: String =
        "Nodes read credentials from their backup_s3_* settings or their environment."

    package private(set) var statement: BackupStatement

    /// - Parameter keyspace: the session's keyspace. A restore target defaults to the source's keyspace instead.
    package init(_ parsed: BackupStatement, keyspace: String?) throws(CQLError) {
        if let url = parsed.destination, StatementSecrets.containsSecrets(url: url) {
            throw .invalid(
                message: "A destination cannot have credentials, a port or a query. \(Self.credentialsAdvice)")
        }
        let allowed: [String] = parsed.allowedOptions.map(\.rawValue)
        for option in parsed.options where !allowed.contains(option.name) {
            let choices: String =
                allowed.isEmpty ? "there are none" : "the options are " + allowed.joined(separator: ", ")
            let isSecret: Bool = ["key", "secret", "token", "password", "credential"].contains {
                option.name.contains($0)
            }
            let advice: String = isSecret ? " " + Self.credentialsAdvice : ""
            throw .invalid(message: "Unknown option '\(option.name.prefix(64))': \(choices).\(advice)")
        }
        statement = parsed
        switch parsed.action {
        case .backup(let scope, let url): statement.action = .backup(try scope.qualified(keyspace), to: url)
        case .createSchedule(let name, let scope, let url, let ifNotExists):
            statement.action = .createSchedule(
                name: name, try scope.qualified(keyspace), to: url, ifNotExists: ifNotExists)
        case .restore(let scope, let url, let target, let time):
            let source: BackupStatement.Scope = try scope.qualified(keyspace)
            statement.action = .restore(source, from: url, target: try target?.qualified(source.keyspace), asOf: time)
        default: break
        }
    }

    /// Rejects a client that lacks a permission. The permissions for an existing job or schedule depend on its scope,
    /// and are checked when it is looked up.
    package func check(_ authorizer: BackupAuthorizer) throws(CQLError) {
        switch statement.action {
        case .backup(let scope, _), .createSchedule(_, let scope, _, _): try authorizer.require(.backup, on: scope)
        case .restore(let source, _, let target, _):
            try authorizer.requireRestore(of: source, as: target ?? source, overwrites: try flag(.overwrite) ?? false)
        case .list, .verify: try authorizer.requireReadingDestinations()
        case .drop: try authorizer.require(.backup, on: nil)
        case .listJobs, .cancelJob, .alterSchedule, .dropSchedule, .listSchedules: break
        }
    }

    package func flag(_ option: BackupStatement.Option) throws(CQLError) -> Bool? {
        try value(option, "true or false") { Bool($0.lowercased()) }
    }

    /// The value of an option; nil if it is absent. The error does not repeat the value, which might be a secret.
    package func value<Value>(
        _ option: BackupStatement.Option, _ expected: String, _ parse: (String) -> Value?
    ) throws(CQLError) -> Value? {
        guard let property = statement.options.first(where: { $0.name == option.rawValue }) else { return nil }
        guard let value = property.text.flatMap(parse) else {
            throw .invalid(message: "The option \(option.rawValue) must be \(expected).")
        }
        return value
    }
}

extension BackupStatement.Scope {
    package var keyspace: String? {
        switch self {
        case .cluster: nil
        case .keyspace(let name): name
        case .table(let name): name.keyspace
        }
    }

    fileprivate func qualified(_ session: String?) throws(CQLError) -> Self {
        guard case .table(let name) = self,
            case .table(let keyspace, _) = try Resource.table(name).accessResource(keyspace: session)
        else { return self }
        return .table(QualifiedName(keyspace: keyspace, name: name.name))
    }
}
