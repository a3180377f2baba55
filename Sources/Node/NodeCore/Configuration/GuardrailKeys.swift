import Query

extension ThresholdGuardrail {
    var keys: (warn: SettingKey<Int?>, fail: SettingKey<Int?>) {
        switch self {
        case .keyspaces: (.keyspacesWarnThreshold, .keyspacesFailThreshold)
        case .tables: (.tablesWarnThreshold, .tablesFailThreshold)
        case .columnsPerTable: (.columnsPerTableWarnThreshold, .columnsPerTableFailThreshold)
        case .indexesPerTable: (.secondaryIndexesPerTableWarnThreshold, .secondaryIndexesPerTableFailThreshold)
        case .viewsPerTable: (.materializedViewsPerTableWarnThreshold, .materializedViewsPerTableFailThreshold)
        case .fieldsPerType: (.fieldsPerUDTWarnThreshold, .fieldsPerUDTFailThreshold)
        case .vectorDimensions: (.vectorDimensionsWarnThreshold, .vectorDimensionsFailThreshold)
        case .minimumReplicationFactor: (.minimumReplicationFactorWarnThreshold, .minimumReplicationFactorFailThreshold)
        case .maximumReplicationFactor: (.maximumReplicationFactorWarnThreshold, .maximumReplicationFactorFailThreshold)
        case .pageSize: (.pageSizeWarnThreshold, .pageSizeFailThreshold)
        case .partitionKeysInSelect: (.partitionKeysInSelectWarnThreshold, .partitionKeysInSelectFailThreshold)
        case .cartesianProduct: (.inSelectCartesianProductWarnThreshold, .inSelectCartesianProductFailThreshold)
        case .sstablesPerIndexQuery: (.saiSSTableIndexesPerQueryWarnThreshold, .saiSSTableIndexesPerQueryFailThreshold)
        case .columnValueSize: (.columnValueSizeWarnThreshold, .columnValueSizeFailThreshold)
        case .collectionSize: (.collectionSizeWarnThreshold, .collectionSizeFailThreshold)
        case .itemsPerCollection: (.itemsPerCollectionWarnThreshold, .itemsPerCollectionFailThreshold)
        case .stringTermSize: (.saiStringTermSizeWarnThreshold, .saiStringTermSizeFailThreshold)
        case .frozenTermSize: (.saiFrozenTermSizeWarnThreshold, .saiFrozenTermSizeFailThreshold)
        case .vectorTermSize: (.saiVectorTermSizeWarnThreshold, .saiVectorTermSizeFailThreshold)
        case .maximumTimestamp: (.maximumTimestampWarnThreshold, .maximumTimestampFailThreshold)
        case .minimumTimestamp: (.minimumTimestampWarnThreshold, .minimumTimestampFailThreshold)
        case .partitionSize: (.partitionSizeWarnThreshold, .partitionSizeFailThreshold)
        case .partitionTombstones: (.partitionTombstonesWarnThreshold, .partitionTombstonesFailThreshold)
        case .diskUsage: (.dataDiskUsagePercentageWarnThreshold, .dataDiskUsagePercentageFailThreshold)
        }
    }
}

extension FeatureGuardrail {
    var enabledKey: SettingKey<Bool> {
        switch self {
        case .secondaryIndexes: .secondaryIndexesEnabled
        case .alterTable: .alterTableEnabled
        case .dropOrTruncateTable: .dropTruncateTableEnabled
        case .dropKeyspace: .dropKeyspaceEnabled
        case .uncompressedTables: .uncompressedTablesEnabled
        case .compactTables: .compactTablesEnabled
        case .simpleStrategy: .simpleStrategyEnabled
        case .vectorType: .vectorTypeEnabled
        case .timeWindowsWithoutTTL: .zeroTTLOnTWCSEnabled
        case .userTimestamps: .userTimestampsEnabled
        case .listReadBeforeWrite: .readBeforeWriteListOperationsEnabled
        case .groupBy: .groupByEnabled
        case .allowFiltering: .allowFilteringEnabled
        case .intersectFiltering: .intersectFilteringQueryEnabled
        case .unrestrictedIndexQuery: .nonPartitionRestrictedIndexQueryEnabled
        }
    }

    /// Nil for a guardrail that never warns.
    var warnedKey: SettingKey<Bool>? {
        switch self {
        case .timeWindowsWithoutTTL: Setting.zeroTTLOnTWCSWarned
        case .intersectFiltering: Setting.intersectFilteringQueryWarned
        default: nil
        }
    }
}

extension ValuesGuardrail {
    /// Nil for a treatment that this guardrail does not have.
    func key(for treatment: Treatment) -> SettingKey<String>? {
        switch (self, treatment) {
        case (.tableProperties, .disallowed): Setting.tablePropertiesDisallowed
        case (.tableProperties, .ignored): Setting.tablePropertiesIgnored
        case (.tableProperties, .warned): Setting.tablePropertiesWarned
        case (.readConsistency, .disallowed): Setting.readConsistencyLevelsDisallowed
        case (.readConsistency, .ignored): nil
        case (.readConsistency, .warned): Setting.readConsistencyLevelsWarned
        case (.writeConsistency, .disallowed): Setting.writeConsistencyLevelsDisallowed
        case (.writeConsistency, .ignored): nil
        case (.writeConsistency, .warned): Setting.writeConsistencyLevelsWarned
        }
    }
}

extension RateLimits.Kind {
    var keys: (limit: SettingKey<Int>, overrides: SettingKey<String>) {
        switch self {
        case .role: (.roleRequestsPerSecond, .roleRequestsPerSecondOverrides)
        case .partitionReads: (.partitionReadsPerSecond, .partitionReadsPerSecondOverrides)
        case .partitionWrites: (.partitionWritesPerSecond, .partitionWritesPerSecondOverrides)
        }
    }
}
