import Coordination
import DataModel

/// The features that a table uses beyond plain columns. The hot path lists the features that it supports and declines
/// any table that uses another, so a new feature takes the general path until it is added to a list.
struct TableFeatures: OptionSet, Sendable {
    let rawValue: UInt16

    static let counters = TableFeatures(rawValue: 1 << 0)
    static let staticColumns = TableFeatures(rawValue: 1 << 1)
    static let masks = TableFeatures(rawValue: 1 << 2)
    static let checks = TableFeatures(rawValue: 1 << 3)
    static let indexes = TableFeatures(rawValue: 1 << 4)
    /// Rows store decimal keys a second time, as they were written.
    static let writtenKeys = TableFeatures(rawValue: 1 << 5)
    /// Rows are computed when they are read.
    static let computed = TableFeatures(rawValue: 1 << 6)
    /// The `extensions` option has an entry that the hot path does not know.
    static let otherExtensions = TableFeatures(rawValue: 1 << 7)
    /// Writes must be checked against the key length of materialized views.
    static let viewKeys: TableFeatures = TableFeatures(rawValue: 1 << 10)
    /// Reads must apply `ViewKeyPadding`.
    static let paddedKeys: TableFeatures = TableFeatures(rawValue: 1 << 11)
    /// Writes read the old rows for the change feed.
    static let changeImages: TableFeatures = TableFeatures(rawValue: 1 << 12)
    /// Statements must apply `CompiledTable.level`.
    static let consumers: TableFeatures = TableFeatures(rawValue: 1 << 13)
    /// Set by `transactional_mode`.
    static let serialWrites: TableFeatures = TableFeatures(rawValue: 1 << 14)
    static let serialReads: TableFeatures = TableFeatures(rawValue: 1 << 15)

    /// Plans also exclude individual statements, such as those that sort.
    static let hotWrites: TableFeatures = [.counters, .staticColumns, .masks, .checks, .indexes, .viewKeys]
    static let hotReads: TableFeatures = [
        .counters, .staticColumns, .masks, .checks, .indexes, .writtenKeys, .viewKeys, .changeImages, .serialWrites,
    ]

    /// Extensions that affect only storage, or that plans already account for, such as compact storage.
    private static let storageExtensions: Set<String> = TableOptions.hiddenExtensionNames.union([
        TableOptions.tombstoneGCName
    ])
}

extension TableFeatures {
    init(of table: CompiledTable) {
        let extensions: [String: [UInt8]] = table.definition.options.extensions
        self = []
        if table.isCounter { insert(.counters) }
        if !table.statics.isEmpty { insert(.staticColumns) }
        if table.hasMasks { insert(.masks) }
        if !table.views.keyLimits.isEmpty { insert(.viewKeys) }
        if !table.views.paddedPositions.isEmpty { insert(.paddedKeys) }
        if table.hasChangeImages { insert(.changeImages) }
        if table.storesConsumers { insert(.consumers) }
        if table.transactionalMode != .off { insert(.serialWrites) }
        if table.transactionalMode == .full { insert(.serialReads) }
        if table.hasChecks { insert(.checks) }
        if !table.indexes.isEmpty { insert(.indexes) }
        if table.keepsWrittenKeys { insert(.writtenKeys) }
        if table.isComputed { insert(.computed) }
        if !TableFeatures.storageExtensions.isSuperset(of: extensions.keys) { insert(.otherExtensions) }
    }
}
