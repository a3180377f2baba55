package import Primitives

/// The binary encoding of a schema. Equal schemas have equal bytes on every node.
///
/// Strings are length-prefixed UTF-8, maps are sorted by key, and everything else has a fixed order. A user-defined
/// type is written once, with its keyspace, and referenced by name elsewhere.
///
///     version 1 byte │ epoch 8 │ schema version 16 │ keyspaces: count, then each
package enum SchemaCodec {
    /// The version of a schema without user-defined functions.
    package static let version: UInt8 = 1
    /// In this version the tables of every keyspace are followed by its functions.
    static let versionWithFunctions: UInt8 = 2

    /// The maximum nesting depth of a decoded type.
    package static let maximumTypeDepth = 64

    package static func encode(_ schema: Schema) -> [UInt8] {
        var encoder = SchemaEncoder()
        encoder.write(schema.hasFunctions ? versionWithFunctions : version)
        encoder.write(schema.epoch)
        encoder.write(schema.version)
        encoder.write(schema.sortedKeyspaces, withFunctions: schema.hasFunctions)
        return encoder.bytes
    }

    /// Decodes the output of `encode`. Never traps on malformed input.
    ///
    /// - Throws: `.truncated` if the bytes end early; `.invalid` if they are not a valid schema or have trailing bytes.
    package static func decode(_ bytes: RawSpan) throws(DecodingError) -> Schema {
        var decoder = SchemaDecoder(bytes)
        return try decoder.readSchema()
    }

    /// Returns the schema version that drivers compare: an MD5 of the non-local keyspaces.
    ///
    /// Local keyspaces are excluded, so that nodes on different releases agree although their system tables may differ.
    /// The epoch is excluded because it does not describe the content. Tables contribute the sum of their cached
    /// digests, so a change costs one digest regardless of the number of tables.
    package static func contentVersion(of schema: Schema) -> UUID {
        var encoder = SchemaEncoder()
        for keyspace in schema.sortedKeyspaces where !keyspace.isLocal {
            encoder.writeDefinition(of: keyspace)
            encoder.write(keyspace.typesInDependencyOrder)
            var sum = UUID(high: 0, low: 0)
            for table in keyspace.tables.values {
                sum = UUID(high: sum.high &+ table.digest.high, low: sum.low &+ table.digest.low)
            }
            encoder.write(sum)
            for function in keyspace.sortedFunctions { encoder.write(function) }
        }
        return .named(digest: MD5.digest(encoder.bytes))
    }
}

extension KeyspaceDefinition {
    /// Whether the keyspace is local to each node: virtual, or replicated with `LocalStrategy`.
    package var isLocal: Bool {
        isVirtual || replication["class"] == "org.apache.cassandra.locator.LocalStrategy"
    }
}

/// The flags byte of an encoded column. Releases without masks read it as a Boolean (docs/formats/metadata.md).
enum ColumnFlags {
    static let descending: UInt8 = 1
    /// The mask follows the column's type.
    static let masked: UInt8 = 2
    /// The indexes follow next.
    static let indexed: UInt8 = 4
    /// The CHECK constraints follow last.
    static let checked: UInt8 = 8
    static let all: UInt8 = descending | masked | indexed | checked
}

/// Appends schema elements to a byte buffer.
struct SchemaEncoder: ~Copyable {
    private var writer = ByteWriter(capacity: 16 << 10)

    var bytes: [UInt8] { writer.array() }

    mutating func write(_ value: UInt8) { writer.write(value) }
    mutating func write(_ value: UInt64) { writer.write(value) }
    mutating func write(_ value: UUID) { writer.write(value.bytes) }
    mutating func write(_ value: Bool) { writer.write(value ? 1 as UInt8 : 0) }

    mutating func write(_ text: String) {
        writer.writeLength(text.utf8.count)
        writer.writeUTF8(text)
    }

    mutating func write(_ map: [String: String]) {
        writer.writeLength(map.count)
        for (key, value) in map.sorted(by: { precedes($0.key, $1.key) }) {
            write(key)
            write(value)
        }
    }

    mutating func write(_ keyspaces: [KeyspaceDefinition], withFunctions: Bool) {
        writer.writeLength(keyspaces.count)
        for keyspace in keyspaces {
            write(keyspace)
            guard withFunctions else { continue }
            writer.writeLength(keyspace.functions.count)
            for function in keyspace.sortedFunctions { write(function) }
        }
    }

    private mutating func write(_ keyspace: KeyspaceDefinition) {
        writeDefinition(of: keyspace)
        write(keyspace.typesInDependencyOrder)
        writer.writeLength(keyspace.tables.count)
        for table in keyspace.sortedTables { write(table) }
    }

    /// Writes a keyspace without its types and tables.
    mutating func writeDefinition(of keyspace: KeyspaceDefinition) {
        write(keyspace.name)
        write(keyspace.replication)
        write(keyspace.durableWrites)
        write(keyspace.isVirtual)
    }

    mutating func write(_ types: [UserDefinedType]) {
        writer.writeLength(types.count)
        for type in types { write(type) }
    }

    mutating func write(_ type: UserDefinedType) {
        write(type.name)
        writer.writeLength(type.fieldNames.count)
        for (fieldName, fieldType) in zip(type.fieldNames, type.fieldTypes) {
            write(fieldName)
            write(fieldType)
        }
    }

    mutating func write(_ table: TableDefinition) {
        write(table.name)
        write(table.id)
        writer.write(table.nextColumnID)
        let columns: [ColumnDefinition] = table.columns
        writer.writeLength(columns.count)
        for column in columns {
            write(column.name)
            writer.write(column.id)
            write(SchemaEncoder.tag(of: column.kind))
            writer.writeLength(column.position)
            var flags: UInt8 = column.isDescending ? ColumnFlags.descending : 0
            if column.mask != nil { flags |= ColumnFlags.masked }
            if !column.indexes.isEmpty { flags |= ColumnFlags.indexed }
            if !column.checks.isEmpty { flags |= ColumnFlags.checked }
            write(flags)
            write(column.type)
            if let mask = column.mask { write(mask) }
            if !column.indexes.isEmpty { write(column.indexes) }
            if !column.checks.isEmpty { write(column.checks) }
        }
        writer.writeLength(table.droppedColumns.count)
        for column in table.droppedColumns {
            write(column.name)
            writer.write(column.id)
            write(SchemaEncoder.tag(of: column.kind))
            writer.write(column.droppedAt)
            write(column.type)
        }
        write(table.options)
    }

    private mutating func write(_ mask: MaskDefinition) {
        write(mask.function.rawValue)
        if let signature = mask.userFunction { write(signature) }
        writer.writeLength(mask.arguments.count)
        for argument in mask.arguments { writeNullable(argument) }
    }

    private mutating func writeNullable(_ value: [UInt8]?) {
        write(value != nil)
        guard let value else { return }
        writer.writeLength(value.count)
        writer.write(value)
    }

    private mutating func write(_ signature: FunctionSignature) {
        write(signature.name)
        writer.writeLength(signature.argumentTypes.count)
        for type in signature.argumentTypes { write(type) }
    }

    mutating func write(_ function: FunctionDefinition) {
        write(function.signature)
        write(function.returnType)
        write(function.isAggregate)
        switch function.kind {
        case .scalar(let scalar):
            for name in scalar.argumentNames { write(name) }
            write(scalar.isCalledOnNullInput)
            write(scalar.language)
            write(scalar.body)
        case .aggregate(let aggregate):
            write(aggregate.stateFunction)
            write(aggregate.stateType)
            write(aggregate.finalFunction != nil)
            if let name = aggregate.finalFunction { write(name) }
            writeNullable(aggregate.initialState)
        }
    }

    private mutating func write(_ checks: [ColumnCheck]) {
        writer.writeLength(checks.count)
        for check in checks {
            write(check.subject.rawValue)
            write(check.comparison)
            writer.writeLength(check.value.count)
            writer.write(check.value)
        }
    }

    private mutating func write(_ indexes: [IndexDefinition]) {
        writer.writeLength(indexes.count)
        for index in indexes {
            write(index.name)
            write(index.id)
            write(index.part.rawValue)
            write(index.className ?? "")
            write(index.options)
        }
    }

    private mutating func write(_ options: TableOptions) {
        write(options.additionalWritePolicy)
        write(options.allowAutoSnapshot)
        write(options.bloomFilterFalsePositiveChance.bitPattern)
        write(options.caching)
        write(options.cdc)
        write(options.comment)
        write(options.compaction)
        write(options.compression)
        write(options.crcCheckChance.bitPattern)
        writer.write(options.defaultTimeToLive)
        writer.writeLength(options.extensions.count)
        for (key, value) in options.extensions.sorted(by: { precedes($0.key, $1.key) }) {
            write(key)
            writer.writeLength(value.count)
            writer.write(value)
        }
        writer.write(options.gcGraceSeconds)
        write(options.incrementalBackups)
        writer.write(options.maxIndexInterval)
        write(options.memtable)
        writer.write(options.memtableFlushPeriodMilliseconds)
        writer.write(options.minIndexInterval)
        write(options.readRepair)
        write(options.speculativeRetry)
    }

    private mutating func write(_ type: CQLType) {
        write(type.kind.rawValue)
        switch type {
        case .list(let element, let isMultiCell), .set(let element, let isMultiCell):
            write(isMultiCell)
            write(element)
        case .map(let key, let value, let isMultiCell):
            write(isMultiCell)
            write(key)
            write(value)
        case .tuple(let fields):
            writer.writeLength(fields.count)
            for field in fields { write(field) }
        case .userDefined(let userType, let isMultiCell):
            write(isMultiCell)
            write(userType.name)
        case .vector(let element, let dimension):
            writer.writeLength(dimension)
            write(element)
        case .custom(let className): write(className)
        default: break
        }
    }

    private static func tag(of kind: ColumnKind) -> UInt8 {
        switch kind {
        case .partitionKey: 0
        case .clustering: 1
        case .static: 2
        case .regular: 3
        }
    }
}

/// Orders names by their UTF-8 bytes, which is independent of Unicode tables.
func precedes(_ left: String, _ right: String) -> Bool {
    ByteOrder.compare(left.utf8.span.bytes, right.utf8.span.bytes) < 0
}
