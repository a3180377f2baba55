import CQL

/// What kinds of statements there are.
///
/// A new one does not compile here until it has a case, and `StatementRightsTests` fails until it says what it takes.
enum StatementKind: CaseIterable {
    case select, insert, insertJSON, update, delete, batch, transaction, truncate, use, describe, explain, backup
    case createKeyspace, alterKeyspace, dropKeyspace, createTable, copyTable, alterTable, dropTable
    case createType, alterType, dropType, createIndex, dropIndex, createView, alterView, dropView
    case createFunction, dropFunction, createAggregate, dropAggregate, createTrigger, dropTrigger
    case createRole, alterRole, dropRole, createUser, alterUser, dropUser, grantRole, revokeRole
    case serviceLevel
    case listRoles, listUsers, listSuperusers, addIdentity, dropIdentity
    case grantPermissions, revokePermissions, listPermissions

    init(_ statement: Statement) {
        switch statement {
        case .select: self = .select
        case .insert: self = .insert
        case .insertJSON: self = .insertJSON
        case .update: self = .update
        case .delete: self = .delete
        case .batch: self = .batch
        case .transaction: self = .transaction
        case .truncate: self = .truncate
        case .use: self = .use
        case .describe: self = .describe
        case .backup: self = .backup
        case .explain: self = .explain
        case .createKeyspace: self = .createKeyspace
        case .alterKeyspace: self = .alterKeyspace
        case .dropKeyspace: self = .dropKeyspace
        case .createTable: self = .createTable
        case .copyTable: self = .copyTable
        case .alterTable: self = .alterTable
        case .dropTable: self = .dropTable
        case .createType: self = .createType
        case .alterType: self = .alterType
        case .dropType: self = .dropType
        case .createIndex: self = .createIndex
        case .dropIndex: self = .dropIndex
        case .createView: self = .createView
        case .alterView: self = .alterView
        case .dropView: self = .dropView
        case .createFunction: self = .createFunction
        case .dropFunction: self = .dropFunction
        case .createAggregate: self = .createAggregate
        case .dropAggregate: self = .dropAggregate
        case .createTrigger: self = .createTrigger
        case .dropTrigger: self = .dropTrigger
        default: self = StatementKind(ofRoles: statement)
        }
    }

    private init(ofRoles statement: Statement) {
        switch statement {
        case .createRole: self = .createRole
        case .alterRole: self = .alterRole
        case .dropRole: self = .dropRole
        case .createUser: self = .createUser
        case .alterUser: self = .alterUser
        case .dropUser: self = .dropUser
        case .grantRole: self = .grantRole
        case .revokeRole: self = .revokeRole
        case .listRoles: self = .listRoles
        case .listUsers: self = .listUsers
        case .serviceLevel: self = .serviceLevel
        case .listSuperusers: self = .listSuperusers
        case .addIdentity: self = .addIdentity
        case .dropIdentity: self = .dropIdentity
        case .grantPermissions: self = .grantPermissions
        case .revokePermissions: self = .revokePermissions
        case .listPermissions: self = .listPermissions
        case .select, .insert, .insertJSON, .update, .delete, .batch, .truncate, .use, .describe, .explain,
            .backup, .transaction, .createKeyspace,
            .alterKeyspace, .dropKeyspace, .createTable, .copyTable, .alterTable, .dropTable, .createType, .alterType,
            .dropType, .createIndex, .dropIndex, .createView, .alterView, .dropView, .createFunction, .dropFunction,
            .createAggregate, .dropAggregate, .createTrigger, .dropTrigger:
            self = StatementKind(statement)
        }
    }

    /// Whether it is about roles, whose refusals name no right.
    var isOfRoles: Bool {
        switch self {
        case .createRole, .alterRole, .dropRole, .createUser, .alterUser, .dropUser, .grantRole, .revokeRole,
            .listRoles,
            .listUsers, .listSuperusers, .addIdentity, .dropIdentity:
            true
        default: false
        }
    }
}
