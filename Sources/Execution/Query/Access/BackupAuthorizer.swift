package import CQL
package import DataModel

/// The permissions that backups and restores require, through CQL and through the admin port.
///
/// A nil scope stands for a whole destination, which may hold any keyspace.
package struct BackupAuthorizer: Sendable {
    private let principal: Principal?

    /// - Parameter principal: nil if authentication is disabled.
    package init(_ principal: Principal?) {
        self.principal = principal
    }

    package func require(_ permission: Permission, on scope: BackupStatement.Scope?) throws(CQLError) {
        guard let principal else { return }
        guard scope != .cluster || principal.isSuperuser else {
            throw .unauthorized(message: "Only superusers can back up or restore the cluster, which includes its roles")
        }
        try principal.require(permission, on: Self.resource(scope))
    }

    /// Returns whether the role may list the jobs and schedules of a scope.
    package func mayList(_ scope: BackupStatement.Scope?) -> Bool {
        principal?.permissions(on: Self.resource(scope)).isDisjoint(with: [.backup, .restore]) != true
    }

    package func requireReadingDestinations() throws(CQLError) {
        if !mayList(nil) { try require(.backup, on: nil) }
    }

    func requireRestore(
        of source: BackupStatement.Scope, as target: BackupStatement.Scope, overwrites: Bool
    ) throws(CQLError) {
        try require(.restore, on: source)
        try require(.restore, on: target)
        try principal?.require(.create, on: Self.resource(target).parent ?? .allKeyspaces)
        if overwrites { try require(.drop, on: target) }
        if source == target { return }
        // Other grants apply under the new name, so this discloses the rows just as copying them would.
        try require(.select, on: source)
        try require(.unmask, on: source)
        guard case .table(let table) = source, let state = ExportState(tableName: table.name) else { return }
        let exported = QualifiedName(keyspace: table.keyspace, name: state.exportedName(of: table.name))
        try require(.select, on: .table(exported))
        try require(.unmask, on: .table(exported))
    }

    private static func resource(_ scope: BackupStatement.Scope?) -> AccessResource {
        guard let keyspace = scope?.keyspace else { return .allKeyspaces }
        if case .table(let table)? = scope { return .table(keyspace: keyspace, name: table.name) }
        return .keyspace(keyspace)
    }
}
