package import CQL
package import Coordination
public import DataModel
import Synchronization

/// A column definition with precomputed properties for validating and encoding its values.
public final class CompiledColumn: Sendable {
    public let definition: ColumnDefinition
    public let validator: ValueValidator
    public let form: ByteComparableEncoding
    /// Orders the cell paths (set elements, map keys) of a multi-cell column. Equals `form` for other columns.
    public let elementForm: ByteComparableEncoding
    public let isMultiCell: Bool
    /// Whether stored values may contain unsorted sets or maps, which an earlier release wrote.
    let mayBeUnordered: Bool
    /// The index among the table's static or regular columns. For a key column, its position in the key.
    public let slot: Int
    /// For a column that was dropped and added again, cells up to this timestamp are deleted.
    let droppedAt: Int64
    /// The masking function, or nil if the column is not masked.
    let mask: ScalarFunction?
    /// The similarity function of its vector index, or nil without one.
    let similarity: VectorSimilarity?
    /// The maximum number of bytes that its full-text index analyzes, or nil without one.
    let textByteLimit: Int?
    /// Why this node cannot use its full-text index; nil if it can, or without one.
    let textIndexFailure: CQLError?
    /// The compiled regular expressions of its CHECK constraints.
    let patterns: [[UInt8]: CheckPattern]
    /// Whether the column is the only clustering column of a dense table, so that its values must not be empty.
    let rejectsEmptyKey: Bool

    init(
        _ definition: ColumnDefinition, slot: Int, droppedAt: Int64 = .min, maskFunction: UserFunction? = nil,
        implicitMask: ScalarFunction? = nil, rejectsEmptyKey: Bool = false
    ) {
        self.rejectsEmptyKey = rejectsEmptyKey
        self.droppedAt = droppedAt
        self.similarity =
            definition.type.kind == .vector
            ? definition.indexes.first { $0.family == .attached }.map { VectorSimilarity($0) } : nil
        (self.textByteLimit, self.textIndexFailure) = TextIndexCheck.state(of: definition)
        let declared: ScalarFunction? = definition.mask.map {
            MaskingFunctions.storedMask($0, for: definition.type, maskFunction)
        }
        self.mask = declared.map { MaskingFunctions.applying($0, after: implicitMask) } ?? implicitMask
        var patterns: [[UInt8]: CheckPattern] = [:]
        for check in definition.checks where check.subject == .regexp {
            patterns[check.value] = CheckPattern(String(decoding: check.value, as: UTF8.self))
        }
        self.patterns = patterns
        self.definition = definition
        self.validator = ValueValidator(definition.type)
        self.form = ByteComparableEncoding(definition.type)
        self.isMultiCell = definition.type.isMultiCell
        self.mayBeUnordered =
            isMultiCell
            ? definition.type.parts.contains { ByteComparableEncoding($0).hasUnorderedParts } : form.hasUnorderedParts
        self.slot = slot
        switch definition.type {
        case .set(let element, _): self.elementForm = ByteComparableEncoding(element)
        case .map(let key, _, _): self.elementForm = ByteComparableEncoding(key)
        default: self.elementForm = ByteComparableEncoding(definition.type)
        }
    }

    package var name: String { definition.name }
    package var type: CQLType { definition.type }
    package var kind: ColumnKind { definition.kind }
    /// Whether the column is multi-cell and its cell paths contain decimals.
    var hasDecimalPaths: Bool {
        isMultiCell && (type.kind == .set || type.kind == .map) && elementForm.hasDecimals
    }
    package var isPrimaryKey: Bool { kind == .partitionKey || kind == .clustering }
}

/// A table as plans see it. It is immutable, shared by all shards, and recompiled when its definition changes.
public final class CompiledTable: Sendable {
    public let definition: TableDefinition
    public let partitionKey: [CompiledColumn]
    public let clustering: [CompiledColumn]
    public let statics: [CompiledColumn]
    public let regulars: [CompiledColumn]
    /// The columns that statements can name, in the order of `SELECT *`. A compact table may have hidden ones besides.
    package let columns: [CompiledColumn]
    package let isCounter: Bool
    let isCompact: Bool
    let transactionalMode: TransactionalMode
    /// Whether a column has a mask, which is either declared or that of `copiedKeys`.
    let hasMasks: Bool
    let declaresMasks: Bool
    let copiedKeys: CopiedKeys?
    /// Whether any column has a CHECK constraint.
    let hasChecks: Bool
    /// Whether rows also store keys as they were written, because the key encoding loses the scale of decimals.
    let keepsWrittenKeys: Bool
    /// Whether the table is virtual, so that its rows are computed on each read.
    package let isComputed: Bool
    /// Whether it is a system table that is not replicated.
    let isNodeLocal: Bool
    package let replicas: ReplicaCounts
    /// The replication map of its keyspace.
    package let replication: [String: String]
    /// The replication settings for code that knows only the table ID.
    package let tableReplication: TableReplication
    /// The `speculative_retry` and `read_repair` options.
    package let readPolicy: ReadPolicy
    let indexes: [CompiledIndex]
    let views: TableViews
    /// Whether coordinators add the old rows to its mutations. Counters need them for their new values.
    let hasChangeImages: Bool
    private let cachedAppliedMetadata = Mutex<ResultMetadata?>(nil)
    private let byName: [String: CompiledColumn]
    /// Maps a column ID to its index among the regular (or static) columns, or to -1 if the ID is dropped or unused.
    public let regularSlots: [Int]
    public let staticSlots: [Int]

    package init(
        _ definition: TableDefinition, replicas: ReplicaCounts, replication: [String: String], isComputed: Bool = false,
        functions: FunctionCatalog = FunctionCatalog(), views: TableViews = TableViews(), hasChangeImages: Bool = false
    ) {
        let copiedKeys: CopiedKeys? = views.copiedKeys ?? CopiedKeys(in: definition)
        func compiled(_ columns: [ColumnDefinition]) -> [CompiledColumn] {
            columns.enumerated().map { offset, column in
                let dropped = definition.droppedColumns.first { $0.keepsLaterCells && $0.id == column.id }
                return CompiledColumn(
                    column, slot: offset, droppedAt: dropped?.droppedAt ?? .min,
                    maskFunction: functions.maskFunction(of: column, in: definition.keyspace),
                    implicitMask: copiedKeys?.mask(of: column),
                    rejectsEmptyKey: column.kind == .clustering && columns.count == 1 && definition.isDense)
            }
        }
        self.definition = definition
        self.partitionKey = compiled(definition.partitionKey)
        self.clustering = compiled(definition.clustering)
        self.statics = compiled(definition.statics)
        self.regulars = compiled(definition.regulars)
        self.columns = (partitionKey + clustering + statics + regulars).filter { !definition.hidesColumn($0.name) }
        self.isCounter = definition.isCounter
        self.isCompact = definition.isCompact
        self.transactionalMode = definition.options.transactionalMode
        self.copiedKeys = copiedKeys
        self.hasMasks = columns.contains { $0.mask != nil }
        self.declaresMasks = definition.columns.contains { $0.mask != nil }
        self.hasChecks = definition.columns.contains { !$0.checks.isEmpty }
        let hasDecimalKeys: Bool = clustering.contains { $0.form.hasDecimals }
        let hasDecimalPaths: Bool = (statics + regulars).contains(where: \.hasDecimalPaths)
        // A view also keeps base partition keys that its clustering key changes, such as a tuple that omits fields.
        let hasExactKeys: Bool = views.isView && clustering.contains { $0.type == .varint || !$0.type.parts.isEmpty }
        self.keepsWrittenKeys = hasDecimalKeys || hasDecimalPaths || hasExactKeys
        self.isComputed = isComputed
        self.isNodeLocal = SystemKeyspaceNames.isLocal(definition.keyspace)
        self.replicas = replicas
        self.views = views
        self.hasChangeImages = hasChangeImages
        self.replication = replication
        self.tableReplication = TableReplication(
            keyspace: definition.keyspace, replication: replication, counts: replicas,
            graceSeconds: UInt32(clamping: definition.options.gcGraceSeconds),
            graceFloor: definition.options.graceFloorMicroseconds, incarnation: definition.incarnation)
        self.readPolicy = ReadPolicy(
            speculation: SpeculativeRetry(definition.options.speculativeRetry),
            repairs: definition.options.readRepair.uppercased() != "NONE")
        self.regularSlots = CompiledTable.slots(of: regulars, in: definition)
        self.staticSlots = CompiledTable.slots(of: statics, in: definition)
        let byName: [String: CompiledColumn] = Dictionary(columns.map { ($0.name, $0) }) { _, last in last }
        self.byName = byName
        self.indexes = definition.indexes.compactMap { columnIndex in
            byName[columnIndex.column.name].map { CompiledIndex(columnIndex, $0, of: definition) }
        }
    }

    private static func slots(of columns: [CompiledColumn], in definition: TableDefinition) -> [Int] {
        var slots: [Int] = Array(repeating: -1, count: Int(definition.nextColumnID))
        for column in columns where slots.indices.contains(Int(column.definition.id)) {
            slots[Int(column.definition.id)] = column.slot
        }
        return slots
    }

    /// The result metadata that has only the `[applied]` column. It is encoded on first use.
    var appliedMetadata: ResultMetadata {
        cachedAppliedMetadata.withLock { cached in
            let metadata = cached ?? ResultMetadata(columns: [specification(named: "[applied]", type: .boolean)])
            cached = metadata
            return metadata
        }
    }

    package var keyspace: String { definition.keyspace }
    package var name: String { definition.name }

    package func column(_ name: String) -> CompiledColumn? {
        byName[name].flatMap { $0.name.isExactly(name) ? $0 : nil }
    }

    /// - Throws: Cassandra's error for an undefined column.
    package func required(_ name: String) throws(CQLError) -> CompiledColumn {
        guard let column = column(name) else {
            let table: String = [keyspace, self.name].map { CQLIdentifier.quotedIfNeeded($0) }.joined(separator: ".")
            throw .invalid(message: "Undefined column name \(CQLIdentifier.quotedIfNeeded(name)) in table \(table)")
        }
        return column
    }

    package func specification(_ column: CompiledColumn) -> ColumnSpecification {
        ColumnSpecification(keyspace: keyspace, table: name, name: column.name, type: column.type)
    }

    package func specification(named name: String, type: CQLType) -> ColumnSpecification {
        ColumnSpecification(keyspace: keyspace, table: self.name, name: name, type: type)
    }
}
