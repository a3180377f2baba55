/// Which words can follow which, for the statements that people type.
extension Completion {
    /// The words that can stand behind others, best first.
    ///
    /// - Parameter words: the statement so far, in lower case, without the word that is being typed.
    static func followers(_ words: [String]) -> [String] {
        guard let first = words.first, let last = words.last else { return statementStarts }
        if words.count == 1, let kinds = afterStart[first] { return kinds }
        let fixed: [String: [String]] = [
            "order": ["BY"], "group": ["BY"], "clustering": ["ORDER"], "primary": ["KEY"], "allow": ["FILTERING"],
            "per": ["PARTITION"], "partition": ["LIMIT"], "not": ["EXISTS"], "if": ["NOT", "EXISTS"], "is": ["NOT"],
            "unlogged": ["BATCH"], "counter": ["BATCH"], "materialized": ["VIEW"], "using": ["TTL", "TIMESTAMP"],
            "begin": ["BATCH", "UNLOGGED", "COUNTER"], "apply": ["BATCH"], "insert": ["INTO"],
        ]
        if let known = fixed[last] { return known }
        switch first {
        case "select":
            guard words.contains("from") else { return (last == "," ? [] : ["FROM", "AS"]) + functions }
            let hasCondition: Bool = words.contains("where")
            return (hasCondition ? ["AND", "IN", "CONTAINS"] : ["WHERE"])
                + ["ORDER", "LIMIT", "GROUP", "PER", "ALLOW"]
        case "insert":
            return words.contains("values") || words.contains("json") ? ["IF", "USING"] : ["VALUES", "JSON"]
        case "update":
            if !words.contains("set") { return ["SET", "USING"] }
            return words.contains("where") ? ["AND", "IF", "IN"] : ["WHERE"]
        case "delete":
            if !words.contains("from") { return ["FROM"] }
            return words.contains("where") ? ["AND", "IF", "IN"] : ["WHERE", "USING"]
        case "create", "alter": return schemaFollowers(words)
        case "copy": return words.contains("from") || words.contains("to") ? ["WITH", "AND"] : ["FROM", "TO"]
        case "drop", "truncate": return []
        default: return keywords
        }
    }

    /// What can stand where a value does; nil elsewhere.
    static func values(_ words: [String]) -> [String]? {
        let before: String = words.dropLast().last ?? ""
        switch words.last {
        case "<" where words[0] == "create" || words[0] == "alter": return types
        case "=", "<", ">": return truthOptions.contains(before) ? ["true", "false"] : []
        case "{", "[", ":": return []
        case "(" where words[0] == "select" && !words.contains("from"): return before == "count" ? ["*)"] : []
        case "(" where before == "in" || before == "values": return []
        case "," where words[0] == "insert" && words.contains("values"): return []
        default: return nil
        }
    }

    /// What can stand between quotes in an option that is a map, such as `replication = {'class': '…'}`.
    static func optionTexts(_ words: [String]) -> [String] {
        guard let brace = words.lastIndex(of: "{"), brace > 1, words[brace - 1] == "=", !words[brace...].contains("}"),
            let classes = classNames[words[brace - 2]]
        else { return [] }
        if words.last == "{" { return ["class"] }
        if words.last == "," { return words[brace - 2] == "replication" ? ["replication_factor"] : [] }
        return words.suffix(4) == ["'", "class", "'", ":"] ? classes : []
    }

    private static let classNames: [String: [String]] = [
        "replication": ["NetworkTopologyStrategy", "SimpleStrategy"],
        "compaction": [
            "UnifiedCompactionStrategy", "SizeTieredCompactionStrategy", "LeveledCompactionStrategy",
            "TimeWindowCompactionStrategy",
        ],
        "compression": ["LZ4Compressor", "ZstdCompressor", "SnappyCompressor", "DeflateCompressor", "NoopCompressor"],
    ]

    /// Options that are true or false.
    private static let truthOptions: Set<String> = [
        "header", "durable_writes", "cdc", "incremental_backups", "allow_auto_snapshot",
    ]

    private static func schemaFollowers(_ words: [String]) -> [String] {
        guard words.count > 2 else { return ["IF"] }
        if words[0] == "alter" { return ["ADD", "DROP", "RENAME", "WITH", "TO"] }
        return words.contains("with") ? ["AND"] : ["WITH", "PRIMARY", "STATIC"] + types
    }

    /// What can stand behind WITH and the ANDs after it; nil outside of them.
    static func options(_ words: [String]) -> [String]? {
        guard words.last == "with" || words.last == "and", words.contains("with") else { return nil }
        switch (words[0], words.count > 1 ? words[1] : "") {
        case ("copy", _): return copyOptions
        case ("create", "keyspace"), ("alter", "keyspace"): return ["replication", "durable_writes"]
        case ("create", "table"): return ["CLUSTERING"] + tableOptions
        case ("alter", "table"): return tableOptions
        default: return nil
        }
    }

    private static let afterStart: [String: [String]] = [
        "create": ["TABLE", "KEYSPACE", "TYPE", "FUNCTION", "AGGREGATE", "INDEX", "MATERIALIZED"],
        "alter": ["TABLE", "KEYSPACE", "TYPE"],
        "drop": ["TABLE", "KEYSPACE", "TYPE", "FUNCTION", "AGGREGATE", "INDEX", "MATERIALIZED"],
        "select": ["DISTINCT", "JSON"] + functions, "truncate": ["TABLE"], "delete": ["FROM"],
    ]

    private static let functions: [String] = ["count", "min", "max", "avg", "sum", "token", "ttl", "writetime", "cast"]

    private static let types: [String] = [
        "text", "int", "bigint", "uuid", "timestamp", "boolean", "double", "blob", "date", "decimal", "float", "inet",
        "list", "map", "set", "frozen", "smallint", "time", "timeuuid", "tinyint", "tuple", "varint", "vector",
        "counter",
        "duration", "ascii",
    ]

    private static let tableOptions: [String] = [
        "compaction", "compression", "comment", "default_time_to_live", "gc_grace_seconds", "caching",
        "additional_write_policy", "allow_auto_snapshot", "bloom_filter_fp_chance", "cdc", "crc_check_chance",
        "extensions", "incremental_backups", "max_index_interval", "memtable_flush_period_in_ms", "min_index_interval",
        "read_repair", "speculative_retry",
    ]

    private static let copyOptions: [String] = [
        "HEADER", "DELIMITER", "NULL", "ENCODING", "QUOTE", "ESCAPE", "DATETIMEFORMAT", "DECIMALSEP", "THOUSANDSSEP",
        "BOOLSTYLE", "MAXROWS", "SKIPROWS", "SKIPCOLS", "ERRFILE", "TTL", "INGESTRATE", "MAXATTEMPTS", "MAXBATCHSIZE",
        "MAXPARSEERRORS", "MAXINSERTERRORS", "PAGESIZE", "BEGINTOKEN", "ENDTOKEN", "MAXOUTPUTSIZE", "FLOATPRECISION",
        "DOUBLEPRECISION", "REPORTFREQUENCY", "ESCAPEFORMULAS",
    ]
}
