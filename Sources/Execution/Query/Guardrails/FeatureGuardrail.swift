/// A guardrail that disables a feature. The names and messages are those of Cassandra 5.0.
package enum FeatureGuardrail: String, CaseIterable, Sendable {
    case secondaryIndexes = "secondary_indexes"
    case alterTable = "alter_table"
    case dropOrTruncateTable = "drop_truncate_table_enabled"
    case dropKeyspace = "drop_keyspace_enabled"
    case uncompressedTables = "uncompressed_tables_enabled"
    case compactTables = "compact_tables"
    case simpleStrategy = "simplestrategy"
    case vectorType = "vector_type_enabled"
    case timeWindowsWithoutTTL = "zero_ttl_on_twcs"
    case userTimestamps = "user_timestamps"
    case listReadBeforeWrite = "read_before_write_list_operations"
    case groupBy = "group_by"
    case allowFiltering = "allow_filtering"
    case intersectFiltering = "intersect_filtering_query"
    case unrestrictedIndexQuery = "non_partition_restricted_index_query_enabled"

    /// - Parameter use: describes this use of the feature, or nil for the feature's name.
    func violation(_ use: String? = nil, isFailure: Bool) -> GuardrailViolation {
        let text: String = "\(use ?? feature) is not \(isFailure ? "allowed" : "recommended")"
        return GuardrailViolation(rawValue, reason.map { "\(text). \($0)" } ?? text, isFailure: isFailure)
    }

    private var feature: String {
        switch self {
        case .secondaryIndexes: "Creating secondary indexes"
        case .alterTable: "ALTER TABLE changing columns"
        case .dropOrTruncateTable: "DROP and TRUNCATE TABLE functionality"
        case .dropKeyspace: "DROP KEYSPACE functionality"
        case .uncompressedTables: "Uncompressed table"
        case .compactTables: "Creation of new COMPACT STORAGE tables"
        case .simpleStrategy: "SimpleStrategy"
        case .vectorType: "The vector type"
        case .timeWindowsWithoutTTL:
            "0 default_time_to_live on a table with TimeWindowCompactionStrategy compaction strategy"
        case .userTimestamps: "User provided timestamps (USING TIMESTAMP)"
        case .listReadBeforeWrite: "List operation requiring read before write"
        case .groupBy: "GROUP BY functionality"
        case .allowFiltering: "Querying with ALLOW FILTERING"
        case .intersectFiltering:
            "Filtering query with intersection on mutable columns at consistency level requiring coordinator reconciliation"
        case .unrestrictedIndexQuery: "Non-partition key restricted query"
        }
    }

    private var reason: String? {
        switch self {
        case .timeWindowsWithoutTTL:
            "It is suspicious to use default_time_to_live set to 0 with such compaction strategy. Please keep in mind "
                + "that data will not start to automatically expire after they are older than a respective compaction "
                + "window unit of a certain size. Please set TTL for your INSERT or UPDATE statements if you expect "
                + "data to be expired as table settings will not do it."
        case .allowFiltering:
            "ALLOW FILTERING can potentially visit all the data in the table and have unpredictable performance."
        case .intersectFiltering:
            "Filtering queries involving an intersection on multiple mutable (i.e. non-key) columns over unrepaired "
                + "data at read consistency levels that would require coordinator reconciliation may violate the "
                + "guarantees of those consistency levels."
        case .unrestrictedIndexQuery:
            "Executing a query on secondary indexes without partition key restriction might degrade performance"
        default: nil
        }
    }
}
