import CQL

/// The errors for CQL statements that this server does not support.
///
/// A trigger can never exist, so DROP TRIGGER behaves as it does for any missing object. Migrations often start with
/// `DROP TRIGGER IF EXISTS`.
enum UnsupportedStatements {
    /// - Parameter keyspace: the session's keyspace.
    /// - Returns: nil if the statement is a no-op.
    static func error(of statement: Statement, _ keyspace: String?) -> CQLError? {
        switch statement {
        case .dropTrigger(let drop):
            if drop.ifExists { return nil }
            let table: String = QualifiedName(keyspace: drop.table.keyspace ?? keyspace, name: drop.table.name)
                .displayName
            return .invalid(message: "Trigger '\(drop.name)' on '\(table)' doesn't exist")
        case .createTrigger(let trigger):
            return .invalid(message: "Trigger class '\(trigger.triggerClass)' couldn't be loaded")
        default: return .invalid(message: "This server does not support the statement.")
        }
    }
}
