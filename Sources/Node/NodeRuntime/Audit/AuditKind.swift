/// The categories by which audit entries are filtered, named as in Cassandra.
enum AuditCategory: String, CaseIterable, Sendable {
    case query = "QUERY"
    case dml = "DML"
    case ddl = "DDL"
    case dcl = "DCL"
    case other = "OTHER"
    case auth = "AUTH"
    case error = "ERROR"
    case prepare = "PREPARE"
    /// Changes made through the admin port, which is the equivalent of Cassandra's JMX.
    case jmx = "JMX"
}

/// The type of an audit entry, named as in Cassandra.
package enum AuditKind: String, CaseIterable, Sendable {
    case select = "SELECT"
    /// Also covers INSERT.
    case update = "UPDATE"
    case delete = "DELETE"
    case batch = "BATCH"
    case transaction = "TRANSACTION"
    case truncate = "TRUNCATE"

    case createKeyspace = "CREATE_KEYSPACE"
    case alterKeyspace = "ALTER_KEYSPACE"
    case dropKeyspace = "DROP_KEYSPACE"
    case createTable = "CREATE_TABLE"
    case createTableLike = "CREATE_TABLE_LIKE"
    case alterTable = "ALTER_TABLE"
    case dropTable = "DROP_TABLE"
    case createType = "CREATE_TYPE"
    case alterType = "ALTER_TYPE"
    case dropType = "DROP_TYPE"
    case createIndex = "CREATE_INDEX"
    case dropIndex = "DROP_INDEX"
    case createView = "CREATE_VIEW"
    case alterView = "ALTER_VIEW"
    case dropView = "DROP_VIEW"
    case createFunction = "CREATE_FUNCTION"
    case dropFunction = "DROP_FUNCTION"
    case createAggregate = "CREATE_AGGREGATE"
    case dropAggregate = "DROP_AGGREGATE"
    case createTrigger = "CREATE_TRIGGER"
    case dropTrigger = "DROP_TRIGGER"

    case createRole = "CREATE_ROLE"
    case alterRole = "ALTER_ROLE"
    case dropRole = "DROP_ROLE"
    case listRoles = "LIST_ROLES"
    case listUsers = "LIST_USERS"
    case listSuperusers = "LIST_SUPERUSERS"
    case createIdentity = "CREATE_IDENTITY"
    case dropIdentity = "DROP_IDENTITY"
    case changeServiceLevel = "CHANGE_SERVICE_LEVEL"
    case listServiceLevels = "LIST_SERVICE_LEVELS"
    case grant = "GRANT"
    case revoke = "REVOKE"
    case listPermissions = "LIST_PERMISSIONS"

    case backup = "BACKUP"
    case restore = "RESTORE"
    case verifyBackup = "VERIFY_BACKUP"
    case dropBackup = "DROP_BACKUP"
    case cancelBackupJob = "CANCEL_BACKUP_JOB"
    case createBackupSchedule = "CREATE_BACKUP_SCHEDULE"
    case alterBackupSchedule = "ALTER_BACKUP_SCHEDULE"
    case dropBackupSchedule = "DROP_BACKUP_SCHEDULE"
    /// Also covers listing jobs and schedules.
    case listBackups = "LIST_BACKUPS"

    case useKeyspace = "USE_KEYSPACE"
    case describe = "DESCRIBE"
    case prepareStatement = "PREPARE_STATEMENT"
    case requestFailure = "REQUEST_FAILURE"
    case loginSuccess = "LOGIN_SUCCESS"
    case loginError = "LOGIN_ERROR"
    case unauthorizedAttempt = "UNAUTHORIZED_ATTEMPT"
    case jmx = "JMX"

    var category: AuditCategory {
        switch self {
        case .select: .query
        case .update, .delete, .batch, .transaction: .dml
        case .createRole, .alterRole, .dropRole, .listRoles, .listUsers, .listSuperusers, .createIdentity,
            .changeServiceLevel, .listServiceLevels, .dropIdentity, .grant, .revoke, .listPermissions:
            .dcl
        case .useKeyspace, .describe, .verifyBackup, .listBackups: .other
        case .prepareStatement: .prepare
        case .requestFailure: .error
        case .loginSuccess, .loginError, .unauthorizedAttempt: .auth
        case .jmx: .jmx
        default: .ddl
        }
    }
}
