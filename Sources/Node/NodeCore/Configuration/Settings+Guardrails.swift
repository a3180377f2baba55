import Query

/// Guardrails, under the names of Cassandra 5.0, and rate limits. All can be changed at run time.
extension Settings {
    package static let guardrails: [Setting] = Array(
        [schemaGuardrails, readGuardrails, writeGuardrails, storageGuardrails, rateLimits].joined())

    package static let guardrailListSettings: [String] = guardrails.filter { $0.disabledGuardrail == "" }.map(\.name)

    private static let schemaGuardrails: [Setting] = [
        .keyspacesWarnThreshold, .keyspacesFailThreshold, .tablesWarnThreshold, .tablesFailThreshold,
        .columnsPerTableWarnThreshold, .columnsPerTableFailThreshold, .secondaryIndexesPerTableWarnThreshold,
        .secondaryIndexesPerTableFailThreshold, .materializedViewsPerTableWarnThreshold,
        .materializedViewsPerTableFailThreshold, .fieldsPerUDTWarnThreshold, .fieldsPerUDTFailThreshold,
        .vectorDimensionsWarnThreshold, .vectorDimensionsFailThreshold, .maximumReplicationFactorWarnThreshold,
        .maximumReplicationFactorFailThreshold, .minimumReplicationFactorWarnThreshold,
        .minimumReplicationFactorFailThreshold, .tablePropertiesWarned, .tablePropertiesIgnored,
        .tablePropertiesDisallowed, .secondaryIndexesEnabled, .alterTableEnabled, .dropTruncateTableEnabled,
        .dropKeyspaceEnabled, .uncompressedTablesEnabled, .compactTablesEnabled, .dropCompactStorageEnabled,
        .simpleStrategyEnabled, .vectorTypeEnabled, .zeroTTLOnTWCSEnabled, .zeroTTLOnTWCSWarned,
    ]

    private static let readGuardrails: [Setting] = [
        .pageSizeWarnThreshold, .pageSizeFailThreshold, .partitionKeysInSelectWarnThreshold,
        .partitionKeysInSelectFailThreshold, .inSelectCartesianProductWarnThreshold,
        .inSelectCartesianProductFailThreshold, .saiSSTableIndexesPerQueryWarnThreshold,
        .saiSSTableIndexesPerQueryFailThreshold, .readConsistencyLevelsWarned, .readConsistencyLevelsDisallowed,
        .groupByEnabled, .allowFilteringEnabled, .nonPartitionRestrictedIndexQueryEnabled,
        .intersectFilteringQueryEnabled, .intersectFilteringQueryWarned,
    ]

    private static let writeGuardrails: [Setting] = [
        .columnValueSizeWarnThreshold, .columnValueSizeFailThreshold, .collectionSizeWarnThreshold,
        .collectionSizeFailThreshold, .itemsPerCollectionWarnThreshold, .itemsPerCollectionFailThreshold,
        .saiStringTermSizeWarnThreshold, .saiStringTermSizeFailThreshold, .saiFrozenTermSizeWarnThreshold,
        .saiFrozenTermSizeFailThreshold, .saiVectorTermSizeWarnThreshold, .saiVectorTermSizeFailThreshold,
        .writeConsistencyLevelsWarned, .writeConsistencyLevelsDisallowed, .userTimestampsEnabled,
        .readBeforeWriteListOperationsEnabled, .maximumTimestampWarnThreshold, .maximumTimestampFailThreshold,
        .minimumTimestampWarnThreshold, .minimumTimestampFailThreshold,
    ]

    private static let storageGuardrails: [Setting] = [
        .partitionSizeWarnThreshold, .partitionSizeFailThreshold, .partitionTombstonesWarnThreshold,
        .partitionTombstonesFailThreshold, .dataDiskUsagePercentageWarnThreshold, .dataDiskUsagePercentageFailThreshold,
        .dataDiskUsageMaxDiskSize,
    ]

    private static let rateLimits: [Setting] = [
        .roleRequestsPerSecond, .roleRequestsPerSecondOverrides, .partitionReadsPerSecond,
        .partitionReadsPerSecondOverrides, .partitionWritesPerSecond, .partitionWritesPerSecondOverrides,
    ]
}

extension Setting {
    private static let perSecond: ClosedRange<Int64> = 0...Int64(RateLimits.maximumPerSecond)

    static let keyspacesWarnThreshold: SettingKey<Int?> = .countThreshold(
        "keyspaces_warn_threshold", default: "-1",
        meaning: "The number of keyspaces above which clients are warned; -1 for no limit.")
    static let keyspacesFailThreshold: SettingKey<Int?> = .countThreshold(
        "keyspaces_fail_threshold", default: "-1",
        meaning: "The number of keyspaces above which a statement is refused; -1 for no limit.")
    static let tablesWarnThreshold: SettingKey<Int?> = .countThreshold(
        "tables_warn_threshold", default: "-1",
        meaning: "The number of tables above which clients are warned; -1 for no limit.")
    static let tablesFailThreshold: SettingKey<Int?> = .countThreshold(
        "tables_fail_threshold", default: "-1",
        meaning: "The number of tables above which a statement is refused; -1 for no limit.")
    static let columnsPerTableWarnThreshold: SettingKey<Int?> = .countThreshold(
        "columns_per_table_warn_threshold", default: "-1",
        meaning: "The number of columns of a table above which clients are warned; -1 for no limit.")
    static let columnsPerTableFailThreshold: SettingKey<Int?> = .countThreshold(
        "columns_per_table_fail_threshold", default: "-1",
        meaning: "The number of columns of a table above which a statement is refused; -1 for no limit.")
    static let secondaryIndexesPerTableWarnThreshold: SettingKey<Int?> = .countThreshold(
        "secondary_indexes_per_table_warn_threshold", default: "-1",
        meaning: "The number of indexes of a table above which clients are warned; -1 for no limit.")
    static let secondaryIndexesPerTableFailThreshold: SettingKey<Int?> = .countThreshold(
        "secondary_indexes_per_table_fail_threshold", default: "-1",
        meaning: "The number of indexes of a table above which a statement is refused; -1 for no limit.")
    static let materializedViewsPerTableWarnThreshold: SettingKey<Int?> = .countThreshold(
        "materialized_views_per_table_warn_threshold", default: "-1",
        meaning: "The number of views of a table above which clients are warned; -1 for no limit.")
    static let materializedViewsPerTableFailThreshold: SettingKey<Int?> = .countThreshold(
        "materialized_views_per_table_fail_threshold", default: "-1",
        meaning: "The number of views of a table above which a statement is refused; -1 for no limit.")
    static let fieldsPerUDTWarnThreshold: SettingKey<Int?> = .countThreshold(
        "fields_per_udt_warn_threshold", default: "-1",
        meaning: "The number of fields of a type above which clients are warned; -1 for no limit.")
    static let fieldsPerUDTFailThreshold: SettingKey<Int?> = .countThreshold(
        "fields_per_udt_fail_threshold", default: "-1",
        meaning: "The number of fields of a type above which a statement is refused; -1 for no limit.")
    static let vectorDimensionsWarnThreshold: SettingKey<Int?> = .countThreshold(
        "vector_dimensions_warn_threshold", default: "-1",
        meaning: "The dimension of a vector type above which clients are warned; -1 for no limit.")
    static let vectorDimensionsFailThreshold: SettingKey<Int?> = .countThreshold(
        "vector_dimensions_fail_threshold", default: "-1",
        meaning: "The dimension of a vector type above which a statement is refused; -1 for no limit.")
    static let maximumReplicationFactorWarnThreshold: SettingKey<Int?> = .countThreshold(
        "maximum_replication_factor_warn_threshold", default: "-1",
        meaning: "The replication factor above which clients are warned; -1 for no limit.")
    static let maximumReplicationFactorFailThreshold: SettingKey<Int?> = .countThreshold(
        "maximum_replication_factor_fail_threshold", default: "-1",
        meaning: "The replication factor above which a statement is refused; -1 for no limit.")
    static let minimumReplicationFactorWarnThreshold: SettingKey<Int?> = .countThreshold(
        "minimum_replication_factor_warn_threshold", default: "-1",
        meaning: "The replication factor below which clients are warned; -1 for no limit.")
    static let minimumReplicationFactorFailThreshold: SettingKey<Int?> = .countThreshold(
        "minimum_replication_factor_fail_threshold", default: "-1",
        meaning: "The replication factor below which a statement is refused; -1 for no limit.")
    static let tablePropertiesWarned: SettingKey<String> = .text(
        "table_properties_warned", default: "", meaning: "Comma-separated table properties that cause a warning.")
    static let tablePropertiesIgnored: SettingKey<String> = .text(
        "table_properties_ignored", default: "",
        meaning: "Comma-separated table properties that are ignored with a warning.")
    static let tablePropertiesDisallowed: SettingKey<String> = .text(
        "table_properties_disallowed", default: "", meaning: "Comma-separated table properties that are refused.")
    static let secondaryIndexesEnabled: SettingKey<Bool> = .boolean(
        "secondary_indexes_enabled", default: "true", meaning: "Whether CREATE INDEX is allowed.")
    static let alterTableEnabled: SettingKey<Bool> = .boolean(
        "alter_table_enabled", default: "true", meaning: "Whether ALTER TABLE may add, drop and rename columns.")
    static let dropTruncateTableEnabled: SettingKey<Bool> = .boolean(
        "drop_truncate_table_enabled", default: "true", meaning: "Whether DROP TABLE and TRUNCATE are allowed.")
    static let dropKeyspaceEnabled: SettingKey<Bool> = .boolean(
        "drop_keyspace_enabled", default: "true", meaning: "Whether DROP KEYSPACE is allowed.")
    static let uncompressedTablesEnabled: SettingKey<Bool> = .boolean(
        "uncompressed_tables_enabled", default: "true", meaning: "Whether tables may disable compression.")
    static let compactTablesEnabled: SettingKey<Bool> = .boolean(
        "compact_tables_enabled", default: "true", meaning: "Whether tables may be created WITH COMPACT STORAGE.")
    static let dropCompactStorageEnabled: SettingKey<Bool> = .boolean(
        "drop_compact_storage_enabled", default: "true",
        meaning: "Whether DROP COMPACT STORAGE is allowed; also applies to superusers.")
    static let simpleStrategyEnabled: SettingKey<Bool> = .boolean(
        "simplestrategy_enabled", default: "true", meaning: "Whether keyspaces may be given SimpleStrategy.")
    static let vectorTypeEnabled: SettingKey<Bool> = .boolean(
        "vector_type_enabled", default: "true", meaning: "Whether new columns and fields may be vectors.")
    static let zeroTTLOnTWCSEnabled: SettingKey<Bool> = .boolean(
        "zero_ttl_on_twcs_enabled", default: "true",
        meaning: "Whether TimeWindowCompactionStrategy is allowed without a default TTL.")
    static let zeroTTLOnTWCSWarned: SettingKey<Bool> = .boolean(
        "zero_ttl_on_twcs_warned", default: "true",
        meaning: "Whether TimeWindowCompactionStrategy without a default TTL causes a warning.")

    static let pageSizeWarnThreshold: SettingKey<Int?> = .countThreshold(
        "page_size_warn_threshold", default: "-1",
        meaning: "The page size above which clients are warned; -1 for no limit.")
    static let pageSizeFailThreshold: SettingKey<Int?> = .countThreshold(
        "page_size_fail_threshold", default: "-1",
        meaning: "The page size above which a statement is refused; -1 for no limit.")
    static let partitionKeysInSelectWarnThreshold: SettingKey<Int?> = .countThreshold(
        "partition_keys_in_select_warn_threshold", default: "-1",
        meaning: "The number of partition keys in a SELECT above which clients are warned; -1 for no limit.")
    static let partitionKeysInSelectFailThreshold: SettingKey<Int?> = .countThreshold(
        "partition_keys_in_select_fail_threshold", default: "-1",
        meaning: "The number of partition keys in a SELECT above which a statement is refused; -1 for no limit.")
    static let inSelectCartesianProductWarnThreshold: SettingKey<Int?> = .countThreshold(
        "in_select_cartesian_product_warn_threshold", default: "-1",
        meaning: "The number of combinations of IN values above which clients are warned; -1 for no limit.")
    static let inSelectCartesianProductFailThreshold: SettingKey<Int?> = .countThreshold(
        "in_select_cartesian_product_fail_threshold", default: "-1",
        meaning: "The number of combinations of IN values above which a statement is refused; -1 for no limit.")
    static let saiSSTableIndexesPerQueryWarnThreshold: SettingKey<Int?> = .countThreshold(
        "sai_sstable_indexes_per_query_warn_threshold", default: "-1",
        meaning: "The SSTables per shard of an SAI range query above which clients are warned; -1 for no limit.")
    static let saiSSTableIndexesPerQueryFailThreshold: SettingKey<Int?> = .countThreshold(
        "sai_sstable_indexes_per_query_fail_threshold", default: "-1",
        meaning: "The SSTables per shard of an SAI range query above which a statement is refused; -1 for no limit.")
    static let readConsistencyLevelsWarned: SettingKey<String> = .text(
        "read_consistency_levels_warned", default: "",
        meaning: "Comma-separated consistency levels at which reads cause a warning.")
    static let readConsistencyLevelsDisallowed: SettingKey<String> = .text(
        "read_consistency_levels_disallowed", default: "",
        meaning: "Comma-separated consistency levels at which reads are refused.")
    static let groupByEnabled: SettingKey<Bool> = .boolean(
        "group_by_enabled", default: "true", meaning: "Whether GROUP BY is allowed.")
    static let allowFilteringEnabled: SettingKey<Bool> = .boolean(
        "allow_filtering_enabled", default: "true", meaning: "Whether ALLOW FILTERING is allowed.")
    static let nonPartitionRestrictedIndexQueryEnabled: SettingKey<Bool> = .boolean(
        "non_partition_restricted_index_query_enabled", default: "true",
        meaning: "Whether index queries are allowed without a partition key.")
    static let intersectFilteringQueryEnabled: SettingKey<Bool> = .boolean(
        "intersect_filtering_query_enabled", default: "true",
        meaning: "Whether reads from several replicas may filter on several non-key columns.")
    static let intersectFilteringQueryWarned: SettingKey<Bool> = .boolean(
        "intersect_filtering_query_warned", default: "false",
        meaning: "Whether reads from several replicas that filter on several non-key columns cause a warning.")

    static let columnValueSizeWarnThreshold: SettingKey<Int?> = .sizeThreshold(
        "column_value_size_warn_threshold", default: "0B",
        meaning: "The size of a value above which clients are warned; 0 for no limit.")
    static let columnValueSizeFailThreshold: SettingKey<Int?> = .sizeThreshold(
        "column_value_size_fail_threshold", default: "0B",
        meaning: "The size of a value above which a statement is refused; 0 for no limit.")
    static let collectionSizeWarnThreshold: SettingKey<Int?> = .sizeThreshold(
        "collection_size_warn_threshold", default: "0B",
        meaning: "The size of a collection above which clients are warned; 0 for no limit.")
    static let collectionSizeFailThreshold: SettingKey<Int?> = .sizeThreshold(
        "collection_size_fail_threshold", default: "0B",
        meaning: "The size of a collection above which a statement is refused; 0 for no limit.")
    static let itemsPerCollectionWarnThreshold: SettingKey<Int?> = .countThreshold(
        "items_per_collection_warn_threshold", default: "-1",
        meaning: "The number of elements of a collection above which clients are warned; -1 for no limit.")
    static let itemsPerCollectionFailThreshold: SettingKey<Int?> = .countThreshold(
        "items_per_collection_fail_threshold", default: "-1",
        meaning: "The number of elements of a collection above which a statement is refused; -1 for no limit.")
    static let saiStringTermSizeWarnThreshold: SettingKey<Int?> = .sizeThreshold(
        "sai_string_term_size_warn_threshold", default: "0B",
        meaning: "The size of an SAI-indexed string above which clients are warned; 0 for no limit.")
    static let saiStringTermSizeFailThreshold: SettingKey<Int?> = .sizeThreshold(
        "sai_string_term_size_fail_threshold", default: "0B",
        meaning: "The size of an SAI-indexed string above which a statement is refused; 0 for no limit.")
    static let saiFrozenTermSizeWarnThreshold: SettingKey<Int?> = .sizeThreshold(
        "sai_frozen_term_size_warn_threshold", default: "0B",
        meaning: "The size of an SAI-indexed frozen value above which clients are warned; 0 for no limit.")
    static let saiFrozenTermSizeFailThreshold: SettingKey<Int?> = .sizeThreshold(
        "sai_frozen_term_size_fail_threshold", default: "0B",
        meaning: "The size of an SAI-indexed frozen value above which a statement is refused; 0 for no limit.")
    static let saiVectorTermSizeWarnThreshold: SettingKey<Int?> = .sizeThreshold(
        "sai_vector_term_size_warn_threshold", default: "0B",
        meaning: "The size of an SAI-indexed vector above which clients are warned; 0 for no limit.")
    static let saiVectorTermSizeFailThreshold: SettingKey<Int?> = .sizeThreshold(
        "sai_vector_term_size_fail_threshold", default: "0B",
        meaning: "The size of an SAI-indexed vector above which a statement is refused; 0 for no limit.")
    static let writeConsistencyLevelsWarned: SettingKey<String> = .text(
        "write_consistency_levels_warned", default: "",
        meaning: "Comma-separated consistency levels at which writes cause a warning.")
    static let writeConsistencyLevelsDisallowed: SettingKey<String> = .text(
        "write_consistency_levels_disallowed", default: "",
        meaning: "Comma-separated consistency levels at which writes are refused.")
    static let userTimestampsEnabled: SettingKey<Bool> = .boolean(
        "user_timestamps_enabled", default: "true", meaning: "Whether USING TIMESTAMP is allowed.")
    static let readBeforeWriteListOperationsEnabled: SettingKey<Bool> = .boolean(
        "read_before_write_list_operations_enabled", default: "true",
        meaning: "Whether list operations that read before they write are allowed.")
    static let maximumTimestampWarnThreshold: SettingKey<Int?> = .durationThreshold(
        "maximum_timestamp_warn_threshold", default: "0s",
        meaning: "How far USING TIMESTAMP may be in the future without a warning; 0 for no limit.")
    static let maximumTimestampFailThreshold: SettingKey<Int?> = .durationThreshold(
        "maximum_timestamp_fail_threshold", default: "1d",
        meaning: "How far ahead of the node's clock the timestamp of a write may be; 0 for no limit.")
    static let minimumTimestampWarnThreshold: SettingKey<Int?> = .durationThreshold(
        "minimum_timestamp_warn_threshold", default: "0s",
        meaning: "How far USING TIMESTAMP may be in the past without a warning; 0 for no limit.")
    static let minimumTimestampFailThreshold: SettingKey<Int?> = .durationThreshold(
        "minimum_timestamp_fail_threshold", default: "0s",
        meaning: "How far USING TIMESTAMP may be in the past; 0 for no limit.")

    static let partitionSizeWarnThreshold: SettingKey<Int?> = .sizeThreshold(
        "partition_size_warn_threshold", default: "0B",
        meaning: "The size of a partition in an SSTable above which a warning is logged; 0 for no limit.")
    static let partitionSizeFailThreshold: SettingKey<Int?> = .sizeThreshold(
        "partition_size_fail_threshold", default: "0B",
        meaning: "The size of a partition in an SSTable above which a failure is logged; 0 for no limit.")
    static let partitionTombstonesWarnThreshold: SettingKey<Int?> = .countThreshold(
        "partition_tombstones_warn_threshold", default: "-1",
        meaning: "The tombstones of a partition in an SSTable above which a warning is logged; -1 for no limit.")
    static let partitionTombstonesFailThreshold: SettingKey<Int?> = .countThreshold(
        "partition_tombstones_fail_threshold", default: "-1",
        meaning: "The tombstones of a partition in an SSTable above which a failure is logged; -1 for no limit.")
    static let dataDiskUsagePercentageWarnThreshold: SettingKey<Int?> = .countThreshold(
        "data_disk_usage_percentage_warn_threshold", maximum: 100, default: "-1",
        meaning: "The percentage of disk space in use above which clients are warned; -1 for no limit.")
    static let dataDiskUsagePercentageFailThreshold: SettingKey<Int?> = .countThreshold(
        "data_disk_usage_percentage_fail_threshold", maximum: 100, default: "-1",
        meaning: "The percentage of disk space in use above which writes are refused; -1 for no limit.")
    static let dataDiskUsageMaxDiskSize: SettingKey<Int?> = .sizeThreshold(
        "data_disk_usage_max_disk_size", default: "0B",
        meaning: "The disk size to which the disk usage thresholds refer; 0 for all available space.")

    static let roleRequestsPerSecond: SettingKey<Int> = .integer(
        "role_requests_per_second", in: perSecond, default: "0",
        meaning: "The statements per second that the node accepts from each role except superusers; 0 for no limit.")
    static let roleRequestsPerSecondOverrides: SettingKey<String> = .text(
        "role_requests_per_second_overrides", default: "",
        meaning: "Comma-separated role=number pairs that replace role_requests_per_second.")
    static let partitionReadsPerSecond: SettingKey<Int> = .integer(
        "partition_reads_per_second", in: perSecond, default: "0",
        meaning: "The reads per second that the node coordinates for each partition; 0 for no limit.")
    static let partitionReadsPerSecondOverrides: SettingKey<String> = .text(
        "partition_reads_per_second_overrides", default: "",
        meaning: "Comma-separated keyspace.table=number pairs that replace partition_reads_per_second.")
    static let partitionWritesPerSecond: SettingKey<Int> = .integer(
        "partition_writes_per_second", in: perSecond, default: "0",
        meaning: "The writes per second that the node coordinates for each partition; 0 for no limit.")
    static let partitionWritesPerSecondOverrides: SettingKey<String> = .text(
        "partition_writes_per_second_overrides", default: "",
        meaning: "Comma-separated keyspace.table=number pairs that replace partition_writes_per_second.")

    /// The value that disables a threshold, a list or a rate limit; nil for a flag.
    package var disabledGuardrail: String? {
        switch kind {
        case .boolean: nil
        case .duration: "0s"
        default: defaultValue
        }
    }
}
