import Primitives

/// Decodes a schema from untrusted bytes. Counts are checked against the remaining input, names must be known, and
/// nesting is bounded.
struct SchemaDecoder: ~Escapable {
    private var reader: ByteReader
    /// The types of the keyspace that is being read, by name.
    private var types: [String: UserDefinedType]
    /// Limits the size of an expanded type, which nested user-defined types could otherwise make exponential.
    private static let maximumPartCount = 100_000

    /// - Parameter types: the existing types of the keyspace, when decoding one of its elements.
    @_lifetime(copy bytes)
    init(_ bytes: RawSpan, types: [String: UserDefinedType] = [:]) {
        self.reader = ByteReader(bytes)
        self.types = types
    }

    func requireEnd() throws(DecodingError) {
        guard reader.isAtEnd else { throw invalid("trailing bytes") }
    }

    mutating func readSchema() throws(DecodingError) -> Schema {
        let version = try reader.readUInt8()
        guard version == SchemaCodec.version || version == SchemaCodec.versionWithFunctions else {
            throw .invalid(offset: 0, what: "an unknown version of the schema")
        }
        var schema = Schema()
        schema.epoch = try reader.readUInt64()
        schema.version = try readUUID()
        for _ in 0..<(try readCount()) {
            var keyspace: KeyspaceDefinition = try readKeyspace()
            for _ in 0..<(version == SchemaCodec.versionWithFunctions ? try readCount() : 0) {
                let function: FunctionDefinition = try readFunction()
                guard keyspace[function: function.signature] == nil else { throw invalid("a duplicate function") }
                keyspace[function: function.signature] = function
            }
            guard schema.keyspaces.updateValue(keyspace, forKey: keyspace.name) == nil else {
                throw invalid("a keyspace that is there twice")
            }
        }
        guard reader.isAtEnd else { throw invalid("bytes after the schema") }
        return schema
    }

    private mutating func readKeyspace() throws(DecodingError) -> KeyspaceDefinition {
        var keyspace = try readDefinition()
        let name: String = keyspace.name
        types = [:]
        for _ in 0..<(try readCount()) {
            let type = try readUserType(keyspace: name)
            guard types.updateValue(type, forKey: type.name) == nil else { throw invalid("a type that is there twice") }
        }
        keyspace.types = types
        for _ in 0..<(try readCount()) {
            let table = try readTable(keyspace: name)
            guard keyspace.tables.updateValue(table, forKey: table.name) == nil else {
                throw invalid("a table that is there twice")
            }
        }
        return keyspace
    }

    /// Reads a keyspace without its types and tables.
    mutating func readDefinition() throws(DecodingError) -> KeyspaceDefinition {
        let name = try readString()
        let replication = try readMap()
        let durableWrites = try readBool()
        var keyspace = KeyspaceDefinition(name: name, replication: replication, durableWrites: durableWrites)
        keyspace.isVirtual = try readBool()
        return keyspace
    }

    mutating func readUserType(keyspace: String) throws(DecodingError) -> UserDefinedType {
        let name = try readString()
        var fieldNames: [String] = []
        var fieldTypes: [CQLType] = []
        for _ in 0..<(try readCount()) {
            fieldNames.append(try readString())
            fieldTypes.append(try readType())
        }
        return UserDefinedType(keyspace: keyspace, name: name, fieldNames: fieldNames, fieldTypes: fieldTypes)
    }

    mutating func readTable(keyspace: String) throws(DecodingError) -> TableDefinition {
        let name = try readString()
        let id = try readUUID()
        let nextColumnID = try reader.readUInt16()
        var columns: [ColumnDefinition] = []
        var names: Set<String> = []
        for _ in 0..<(try readCount()) {
            let column = try readColumn()
            guard names.insert(column.name).inserted else { throw invalid("a column that is there twice") }
            columns.append(column)
        }
        guard columns.contains(where: { $0.kind == .partitionKey }) else {
            throw invalid("a table without a partition key")
        }
        var dropped: [DroppedColumn] = []
        for _ in 0..<(try readCount()) {
            let columnName = try readString()
            let columnID = try reader.readUInt16()
            let kind = try readKind()
            let droppedAt = try reader.readInt64()
            dropped.append(
                DroppedColumn(name: columnName, id: columnID, kind: kind, type: try readType(), droppedAt: droppedAt))
        }
        return TableDefinition(
            keyspace: keyspace, name: name, id: id, columns: columns, droppedColumns: dropped,
            options: try readOptions(), nextColumnID: nextColumnID)
    }

    private mutating func readColumn() throws(DecodingError) -> ColumnDefinition {
        let name = try readString()
        let id = try reader.readUInt16()
        let kind = try readKind()
        let position = try reader.readLength()
        let flags: UInt8 = try reader.readUInt8()
        guard flags & ~ColumnFlags.all == 0 else { throw invalid("unknown flags of a column") }
        let type = try readType()
        return ColumnDefinition(
            name: name, id: id, kind: kind, position: position, type: type,
            isDescending: flags & ColumnFlags.descending != 0,
            mask: flags & ColumnFlags.masked == 0 ? nil : try readMask(),
            indexes: flags & ColumnFlags.indexed == 0 ? [] : try readIndexes(),
            checks: flags & ColumnFlags.checked == 0 ? [] : try readChecks())
    }

    private mutating func readChecks() throws(DecodingError) -> [ColumnCheck] {
        var checks: [ColumnCheck] = []
        for _ in 0..<(try readCount()) {
            guard let subject = ColumnCheck.Subject(rawValue: try readString()) else {
                throw invalid("an unknown condition on a column")
            }
            let comparison: String = try readString()
            checks.append(
                ColumnCheck(subject, comparison: comparison, value: try reader.readArray(try reader.readLength())))
        }
        return checks
    }

    private mutating func readIndexes() throws(DecodingError) -> [IndexDefinition] {
        var indexes: [IndexDefinition] = []
        for _ in 0..<(try readCount()) {
            let name: String = try readString()
            let id: UInt64 = try reader.readUInt64()
            guard let part = IndexDefinition.Part(rawValue: try readString()) else {
                throw invalid("an index of an unknown part of its column")
            }
            let className: String = try readString()
            indexes.append(
                IndexDefinition(
                    name: name, id: id, part: part, className: className.isEmpty ? nil : className,
                    options: try readMap()))
        }
        return indexes
    }

    private mutating func readMask() throws(DecodingError) -> MaskDefinition {
        guard let function = MaskDefinition.Function(rawValue: try readString()) else {
            throw invalid("an unknown mask of a column")
        }
        var mask = MaskDefinition(function)
        if function == .userDefined { mask.userFunction = try readSignature() }
        for _ in 0..<(try readCount()) { mask.arguments.append(try readNullable()) }
        guard mask.hasValidArgumentCount else { throw invalid("a mask with too many or too few arguments") }
        return mask
    }

    private mutating func readNullable() throws(DecodingError) -> [UInt8]? {
        try readBool() ? try reader.readArray(try reader.readLength()) : nil
    }

    private mutating func readSignature() throws(DecodingError) -> FunctionSignature {
        var signature: FunctionSignature = FunctionSignature(name: try readString(), argumentTypes: [])
        for _ in 0..<(try readCount()) { signature.argumentTypes.append(try readType()) }
        return signature
    }

    mutating func readFunction() throws(DecodingError) -> FunctionDefinition {
        let signature: FunctionSignature = try readSignature()
        let returnType: CQLType = try readType()
        if try readBool() {
            let aggregate: FunctionDefinition.Aggregate = FunctionDefinition.Aggregate(
                stateFunction: try readString(), stateType: try readType(),
                finalFunction: try readBool() ? try readString() : nil, initialState: try readNullable())
            return FunctionDefinition(signature: signature, returnType: returnType, kind: .aggregate(aggregate))
        }
        var names: [String] = []
        for _ in signature.argumentTypes { names.append(try readString()) }
        let scalar: FunctionDefinition.Scalar = FunctionDefinition.Scalar(
            argumentNames: names, isCalledOnNullInput: try readBool(), language: try readString(),
            body: try readString())
        return FunctionDefinition(signature: signature, returnType: returnType, kind: .scalar(scalar))
    }

    private mutating func readOptions() throws(DecodingError) -> TableOptions {
        var options = TableOptions()
        options.additionalWritePolicy = try readString()
        options.allowAutoSnapshot = try readBool()
        options.bloomFilterFalsePositiveChance = Double(bitPattern: try reader.readUInt64())
        options.caching = try readMap()
        options.cdc = try readBool()
        options.comment = try readString()
        options.compaction = try readMap()
        options.compression = try readMap()
        options.crcCheckChance = Double(bitPattern: try reader.readUInt64())
        options.defaultTimeToLive = try reader.readInt32()
        for _ in 0..<(try readCount()) {
            let key = try readString()
            let byteCount = try reader.readLength()
            options.extensions[key] = try reader.readArray(byteCount)
        }
        options.gcGraceSeconds = try reader.readInt32()
        options.incrementalBackups = try readBool()
        options.maxIndexInterval = try reader.readInt32()
        options.memtable = try readString()
        options.memtableFlushPeriodMilliseconds = try reader.readInt32()
        options.minIndexInterval = try reader.readInt32()
        options.readRepair = try readString()
        options.speculativeRetry = try readString()
        return options
    }

    private mutating func readType() throws(DecodingError) -> CQLType {
        let type = try readType(depth: 0)
        guard type.partCount(upTo: SchemaDecoder.maximumPartCount) < SchemaDecoder.maximumPartCount else {
            throw invalid("a type of too many parts")
        }
        return type
    }

    private mutating func readType(depth: Int) throws(DecodingError) -> CQLType {
        guard depth < SchemaCodec.maximumTypeDepth else { throw invalid("types that are nested too deeply") }
        let tag = try reader.readUInt8()
        guard let kind = ValueKind(rawValue: tag) else { throw invalid("an unknown type") }
        switch kind {
        case .list:
            let isMultiCell = try readBool()
            return .list(try readType(depth: depth + 1), isMultiCell: isMultiCell)
        case .set:
            let isMultiCell = try readBool()
            return .set(try readType(depth: depth + 1), isMultiCell: isMultiCell)
        case .map:
            let isMultiCell = try readBool()
            let key = try readType(depth: depth + 1)
            return .map(key, try readType(depth: depth + 1), isMultiCell: isMultiCell)
        case .tuple:
            var fields: [CQLType] = []
            for _ in 0..<(try readCount()) { fields.append(try readType(depth: depth + 1)) }
            return .tuple(fields)
        case .userDefined:
            let isMultiCell = try readBool()
            guard let type = types[try readString()] else { throw invalid("a type that the keyspace does not have") }
            return .userDefined(type, isMultiCell: isMultiCell)
        case .vector:
            let dimension = try reader.readLength()
            guard dimension > 0 else { throw invalid("a vector without elements") }
            return .vector(try readType(depth: depth + 1), dimension: dimension)
        case .custom: return .custom(className: try readString())
        default:
            guard let type = CQLType.scalars.first(where: { $0.kind == kind }) else { throw invalid("an unknown type") }
            return type
        }
    }

    private mutating func readKind() throws(DecodingError) -> ColumnKind {
        switch try reader.readUInt8() {
        case 0: .partitionKey
        case 1: .clustering
        case 2: .static
        case 3: .regular
        default: throw invalid("an unknown kind of column")
        }
    }

    private mutating func readMap() throws(DecodingError) -> [String: String] {
        var map: [String: String] = [:]
        for _ in 0..<(try readCount()) {
            let key = try readString()
            map[key] = try readString()
        }
        return map
    }

    /// Reads the number of elements that follow, each of which takes at least one byte.
    private mutating func readCount() throws(DecodingError) -> Int {
        let count = try reader.readLength()
        guard count <= reader.remaining else { throw invalid("a count exceeds the remaining bytes") }
        return count
    }

    private mutating func readString() throws(DecodingError) -> String {
        let byteCount = try reader.readLength()
        let bytes = try reader.readArray(byteCount)
        guard let text = String(validating: bytes, as: UTF8.self) else { throw invalid("text that is not UTF-8") }
        return text
    }

    private mutating func readBool() throws(DecodingError) -> Bool {
        switch try reader.readUInt8() {
        case 0: false
        case 1: true
        default: throw invalid("a truth value that is neither")
        }
    }

    private mutating func readUUID() throws(DecodingError) -> UUID {
        let high = try reader.readUInt64()
        return UUID(high: high, low: try reader.readUInt64())
    }

    private func invalid(_ what: StaticString) -> DecodingError {
        .invalid(offset: reader.offset, what: what)
    }
}
