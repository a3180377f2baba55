package import CQL
package import Coordination
public import DataModel
import Primitives
import Storage
import Synchronization

/// A column, with what the paths that handle its values need to know, worked out once.
public final class CompiledColumn: Sendable {
    public let definition: ColumnDefinition
    public let validator: ValueValidator
    public let form: ComparableForm
    /// For multi-cell columns: the order of its elements' paths (set elements, map keys); for others its own.
    public let elementForm: ComparableForm
    public let isMultiCell: Bool
    /// Whether stored values can have sets or maps in them that are not in order: an earlier release kept them so.
    let mayBeUnordered: Bool
    /// The place among the table's static columns, or among its regular ones; for key columns, their position.
    public let slot: Int
    /// Cells up to this timestamp went when the column was dropped; it has come back since.
    let droppedAt: Int64
    /// What those see of its values who see masks; nil for what everybody sees.
    let mask: ScalarFunction?
    /// How its index tells which vectors are near; nil without one.
    let similarity: VectorSimilarity?
    /// The bytes that its full-text index analyses; nil without one.
    let textByteLimit: Int?
    /// Why this node cannot use its full-text index; nil if it can, or without one.
    let textIndexFailure: CQLError?
    /// The regular expressions of its conditions.
    let patterns: [[UInt8]: CheckPattern]
    /// Whether it is the only clustering column of a dense table, whose values must not be empty.
    let refusesEmptyKey: Bool

    init(
        _ definition: ColumnDefinition, slot: Int, droppedAt: Int64 = .min, maskFunction: UserFunction? = nil,
        refusesEmptyKey: Bool = false
    ) {
        self.refusesEmptyKey = refusesEmptyKey
        self.droppedAt = droppedAt
        self.similarity =
            definition.type.kind == .vector
            ? definition.indexes.first { $0.family == .attached }.map { VectorSimilarity($0) } : nil
        (self.textByteLimit, self.textIndexFailure) = TextIndexCheck.state(of: definition)
        self.mask = definition.mask.map { MaskingFunctions.established($0, for: definition.type, maskFunction) }
        var patterns: [[UInt8]: CheckPattern] = [:]
        for check in definition.checks where check.subject == .regexp {
            patterns[check.value] = CheckPattern(String(decoding: check.value, as: UTF8.self))
        }
        self.patterns = patterns
        self.definition = definition
        self.validator = ValueValidator(definition.type)
        self.form = ComparableForm(definition.type)
        self.isMultiCell = definition.type.isMultiCell
        self.mayBeUnordered =
            isMultiCell
            ? definition.type.parts.contains { ComparableForm($0).hasUnorderedParts } : form.hasUnorderedParts
        self.slot = slot
        switch definition.type {
        case .set(let element, _): self.elementForm = ComparableForm(element)
        case .map(let key, _, _): self.elementForm = ComparableForm(key)
        default: self.elementForm = ComparableForm(definition.type)
        }
    }

    package var name: String { definition.name }
    package var type: CQLType { definition.type }
    package var kind: ColumnKind { definition.kind }
    /// Whether its elements are cells whose paths have decimals in them.
    var hasDecimalPaths: Bool {
        isMultiCell && (type.kind == .set || type.kind == .map) && elementForm.hasDecimals
    }
    package var isPrimaryKey: Bool { kind == .partitionKey || kind == .clustering }
}

/// A table as plans see it: immutable, shared by all shards, made again when the table's definition changes.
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
    /// Whether it has masked columns.
    let hasMasks: Bool
    /// Whether values of some column have to be of a kind.
    let hasChecks: Bool
    /// Whether rows keep keys as they were written beside the keys themselves, which do not keep the scale of decimals.
    let keepsWrittenKeys: Bool
    /// Set for tables whose rows are made up on reading.
    package let isComputed: Bool
    package let replicas: ReplicaCounts
    /// The replication map of its keyspace.
    package let replication: [String: String]
    /// The same for those who know no more than the table's id.
    package let tableReplication: TableReplication
    /// What its options say of reads from several replicas.
    package let readPolicy: ReadPolicy
    let indexes: [CompiledIndex]
    let views: TableViews
    /// Whether coordinators add the old rows to its mutations. Counters need them for their new values.
    let hasChangeImages: Bool
    private let heldVerdict = Mutex<ResultMetadata?>(nil)
    private let byName: [String: CompiledColumn]
    /// For each column id its place among the regular (or static) columns; −1 for dropped columns and ids never given.
    public let regularSlots: [Int]
    public let staticSlots: [Int]

    package init(
        _ definition: TableDefinition, replicas: ReplicaCounts, replication: [String: String], isComputed: Bool = false,
        functions: FunctionCatalog = FunctionCatalog(), views: TableViews = TableViews(), hasChangeImages: Bool = false
    ) {
        func compiled(_ columns: [ColumnDefinition]) -> [CompiledColumn] {
            columns.enumerated().map { offset, column in
                let dropped = definition.droppedColumns.first { $0.keepsLaterCells && $0.id == column.id }
                return CompiledColumn(
                    column, slot: offset, droppedAt: dropped?.droppedAt ?? .min,
                    maskFunction: functions.maskFunction(of: column, in: definition.keyspace),
                    refusesEmptyKey: column.kind == .clustering && columns.count == 1 && definition.isDense)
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
        self.hasMasks = definition.columns.contains { $0.mask != nil }
        self.hasChecks = definition.columns.contains { !$0.checks.isEmpty }
        let hasDecimalKeys: Bool = clustering.contains { $0.form.hasDecimals }
        let hasDecimalPaths: Bool = (statics + regulars).contains(where: \.hasDecimalPaths)
        // A view also keeps base partition keys that its clustering key changes, such as a tuple that omits fields.
        let hasExactKeys: Bool = views.isView && clustering.contains { $0.type == .varint || !$0.type.parts.isEmpty }
        self.keepsWrittenKeys = hasDecimalKeys || hasDecimalPaths || hasExactKeys
        self.isComputed = isComputed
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
        func slots(_ columns: [CompiledColumn]) -> [Int] {
            var slots: [Int] = Array(repeating: -1, count: Int(definition.nextColumnID))
            for column in columns where slots.indices.contains(Int(column.definition.id)) {
                slots[Int(column.definition.id)] = column.slot
            }
            return slots
        }
        self.regularSlots = slots(regulars)
        self.staticSlots = slots(statics)
        var byName: [String: CompiledColumn] = [:]
        for column in columns { byName[column.name] = column }
        self.byName = byName
        self.indexes = definition.indexes.compactMap { found in
            byName[found.column.name].map { CompiledIndex(found, $0, of: definition) }
        }
    }

    /// The one column with which a conditional write says whether it was applied; encoded when the first one does.
    var verdict: ResultMetadata {
        heldVerdict.withLock { held in
            let verdict = held ?? ResultMetadata(columns: [specification(named: "[applied]", type: .boolean)])
            held = verdict
            return verdict
        }
    }

    package var keyspace: String { definition.keyspace }
    package var name: String { definition.name }

    package func column(_ name: String) -> CompiledColumn? {
        byName[name].flatMap { $0.name.isExactly(name) ? $0 : nil }
    }

    /// The column of that name.
    ///
    /// - Throws: Cassandra's error for a column that is not there.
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
