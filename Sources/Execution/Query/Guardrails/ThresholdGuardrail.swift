/// A guardrail that compares a number with `NAME_warn_threshold` and `NAME_fail_threshold`.
///
/// The names and messages are those of Cassandra 5.0, which scripts compare.
package enum ThresholdGuardrail: String, CaseIterable, Sendable {
    case keyspaces
    case tables
    case columnsPerTable = "columns_per_table"
    case indexesPerTable = "secondary_indexes_per_table"
    case viewsPerTable = "materialized_views_per_table"
    case fieldsPerType = "fields_per_udt"
    case vectorDimensions = "vector_dimensions"
    case minimumReplicationFactor = "minimum_replication_factor"
    case maximumReplicationFactor = "maximum_replication_factor"
    case pageSize = "page_size"
    case partitionKeysInSelect = "partition_keys_in_select"
    case cartesianProduct = "in_select_cartesian_product"
    case sstablesPerIndexQuery = "sai_sstable_indexes_per_query"
    case columnValueSize = "column_value_size"
    case collectionSize = "collection_size"
    case itemsPerCollection = "items_per_collection"
    case stringTermSize = "sai_string_term_size"
    case frozenTermSize = "sai_frozen_term_size"
    case vectorTermSize = "sai_vector_term_size"
    case maximumTimestamp = "maximum_timestamp"
    case minimumTimestamp = "minimum_timestamp"
    case partitionSize = "partition_size"
    case partitionTombstones = "partition_tombstones"
    case diskUsage = "local_data_disk_usage"

    /// Whether a value violates a threshold. The value of a timestamp guardrail is a distance from the present.
    package func isViolated(by value: Int, threshold: Int) -> Bool {
        self == .minimumReplicationFactor ? value < threshold : value > threshold
    }

    func violation(_ subject: String, _ value: Int, _ limit: Int, isFailure: Bool) -> GuardrailViolation {
        let customText: String? = isFailure ? failure(subject, value, limit) : nil
        let text: String = customText ?? message(subject, value, limit, level: isFailure ? "failure" : "warning")
        return GuardrailViolation(rawValue, text, isFailure: isFailure)
    }

    /// Returns nil if the failure message differs from the warning only in the name of the threshold.
    private func failure(_ subject: String, _ value: Int, _ limit: Int) -> String? {
        switch self {
        case .keyspaces: "Cannot have more than \(limit) keyspaces, aborting the creation of keyspace \(subject)"
        case .tables: "Cannot have more than \(limit) tables, aborting the creation of table \(subject)"
        case .columnsPerTable:
            "Tables cannot have more than \(limit) columns, but \(value) provided for table \(subject)"
        case .indexesPerTable:
            "Tables cannot have more than \(limit) secondary indexes, aborting the creation of secondary index \(subject)"
        case .viewsPerTable:
            "Tables cannot have more than \(limit) materialized views, aborting the creation of materialized view \(subject)"
        case .fieldsPerType:
            "User types cannot have more than \(limit) columns, but \(value) provided for user type \(subject)."
        case .pageSize: "Aborting query for table \(subject), page size \(value) exceeds fail threshold of \(limit)."
        case .partitionKeysInSelect:
            "Aborting query with partition keys in IN clause on table \(subject), number of partition keys \(value) "
                + "exceeds fail threshold of \(limit)."
        case .cartesianProduct:
            "Aborting query because the cartesian product of the IN restrictions on \(subject) produces \(value) "
                + "values, this exceeds fail threshold of \(limit)."
        case .diskUsage:
            "Local data disk usage \(value)%(FULL) exceeds failure threshold of \(limit)%, will stop accepting writes"
        default: nil
        }
    }

    private func message(_ subject: String, _ value: Int, _ limit: Int, level: String) -> String {
        let threshold: String = "\(level) threshold of \(limit)"
        return switch self {
        case .keyspaces: "Creating keyspace \(subject), current number of keyspaces \(value) exceeds \(threshold)."
        case .tables: "Creating table \(subject), current number of tables \(value) exceeds \(threshold)."
        case .columnsPerTable: "The table \(subject) has \(value) columns, this exceeds the \(threshold)."
        case .indexesPerTable:
            "Creating secondary index \(subject), current number of indexes \(value) exceeds \(threshold)."
        case .viewsPerTable:
            "Creating materialized view \(subject), current number of views \(value) exceeds \(threshold)."
        case .fieldsPerType: "The user type \(subject) has \(value) columns, this exceeds the \(threshold)."
        case .vectorDimensions: "\(subject) has a vector of \(value) dimensions, this exceeds the \(threshold)."
        case .minimumReplicationFactor:
            "The keyspace \(subject) has a replication factor of \(value), below the \(threshold)."
        case .maximumReplicationFactor:
            "The keyspace \(subject) has a replication factor of \(value), above the \(threshold)."
        case .pageSize: "Query for table \(subject) with page size \(value) exceeds \(threshold)."
        case .partitionKeysInSelect:
            "Query with partition keys in IN clause on table \(subject), with number of partition keys \(value) "
                + "exceeds \(threshold)."
        case .cartesianProduct:
            "The cartesian product of the IN restrictions on \(subject) produces \(value) values, this exceeds \(threshold)."
        case .sstablesPerIndexQuery:
            "The number of SSTable indexes queried on index \(subject) violated \(level) threshold value \(limit) with "
                + "value \(value). High number of referenced indexes per query may negatively effect performance"
        case .columnValueSize, .stringTermSize, .frozenTermSize, .vectorTermSize:
            "Value of column '\(subject)' has size \(value), this exceeds the \(threshold)."
        case .collectionSize: "Detected collection \(subject) of size \(value), this exceeds the \(threshold)."
        case .itemsPerCollection: "Detected collection \(subject) with \(value) items, this exceeds the \(threshold)."
        case .maximumTimestamp:
            "The modification to table \(subject) has a timestamp \(value) after the maximum allowable \(level) "
                + "threshold \(limit). Timestamps too far in the future can lead to data that can't be easily overwritten"
        case .minimumTimestamp:
            "The modification to table \(subject) has a timestamp \(value) before the minimum allowable \(level) "
                + "threshold \(limit). Timestamps too far in the past can cause writes can be unexpectedly lost"
        case .partitionSize:
            "Partition \(subject) has size \(value), this exceeds the \(threshold). "
                + "Too large partitions can cause performance problems."
        case .partitionTombstones:
            "Partition \(subject) has \(value) tombstones, this exceeds the \(threshold). "
                + "Partitions with too many tombstones can cause performance problems."
        case .diskUsage: "Local data disk usage \(value)%(STUFFED) exceeds \(threshold)%"
        }
    }
}
