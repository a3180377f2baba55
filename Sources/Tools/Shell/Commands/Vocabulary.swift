/// The words that the shell recognizes, completes and suggests.
package enum Vocabulary {
    package static func isWordCharacter(_ character: Character) -> Bool {
        character.isLetter || character.isNumber || character == "_" || character == "\""
    }

    package static let levels: [String] = [
        "ANY", "ONE", "TWO", "THREE", "QUORUM", "ALL", "LOCAL_QUORUM", "EACH_QUORUM", "SERIAL", "LOCAL_SERIAL",
        "LOCAL_ONE",
    ]
    package static let statementStarts: [String] = Set(
        SyntaxMatch([]).keywords
            + ClientCommand.words.subtracting(["?", "cls", "desc"]).map { $0.uppercased() }
    ).sorted()
    package static let types: [String] = [
        "text", "int", "bigint", "uuid", "timestamp", "boolean", "double", "blob", "date", "decimal", "float", "inet",
        "list", "map", "set", "frozen", "smallint", "time", "timeuuid", "tinyint", "tuple", "varint", "vector",
        "counter", "duration", "ascii", "varchar",
    ]
    package static let keywords: [String] = [
        "ADD", "AGGREGATE", "ALL", "ALLOW", "ALTER", "AND", "APPLY", "AS", "ASC", "BATCH", "BEGIN", "BY", "CALLED",
        "CAST", "CLUSTERING", "COMPACT", "CONTAINS", "COUNT", "COUNTER", "CREATE", "CUSTOM", "DELETE", "DESC",
        "DISTINCT", "DROP", "ENTRIES", "EXISTS", "FILTERING", "FROM", "FROZEN", "FULL", "FUNCTION", "GRANT", "GROUP",
        "IF", "IN", "INDEX", "INSERT", "INTO", "IS", "JSON", "KEY", "KEYS", "KEYSPACE", "LIKE", "LIMIT", "LIST",
        "LOGGED", "MAP", "MATERIALIZED", "NOT", "NULL", "ON", "OPTIONS", "OR", "ORDER", "PARTITION", "PASSWORD", "PER",
        "PERMISSIONS", "PRIMARY", "RENAME", "REPLACE", "REPLICATION", "ROLE", "ROLES", "SELECT", "SET", "STATIC",
        "STORAGE", "TABLE", "TIMESTAMP", "TO", "TOKEN", "TRUNCATE", "TTL", "TUPLE", "TYPE", "UNLOGGED", "UPDATE",
        "USING", "VALUES", "VIEW", "WHERE", "WITH", "WRITETIME",
    ]
}
