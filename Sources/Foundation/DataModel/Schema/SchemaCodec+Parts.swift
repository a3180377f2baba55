package import Primitives

/// Encodes individual schema elements for a log of changes, in the same format as within a full schema. User-defined
/// types are referenced by name, so decoding a type or table requires the types of its keyspace.
extension SchemaCodec {
    /// Encodes a keyspace without its types and tables.
    package static func encodeDefinition(of keyspace: KeyspaceDefinition) -> [UInt8] {
        var encoder = SchemaEncoder()
        encoder.writeDefinition(of: keyspace)
        return encoder.bytes
    }

    package static func encode(_ type: UserDefinedType) -> [UInt8] {
        var encoder = SchemaEncoder()
        encoder.write(type)
        return encoder.bytes
    }

    package static func encode(_ table: TableDefinition) -> [UInt8] {
        var encoder = SchemaEncoder()
        encoder.write(table)
        return encoder.bytes
    }

    package static func encode(_ function: FunctionDefinition) -> [UInt8] {
        var encoder: SchemaEncoder = SchemaEncoder()
        encoder.write(function)
        return encoder.bytes
    }

    package static func decodeFunction(
        _ bytes: RawSpan, types: [String: UserDefinedType]
    ) throws(DecodingError) -> FunctionDefinition {
        var decoder: SchemaDecoder = SchemaDecoder(bytes, types: types)
        let function: FunctionDefinition = try decoder.readFunction()
        try decoder.requireEnd()
        return function
    }

    package static func decodeDefinition(_ bytes: RawSpan) throws(DecodingError) -> KeyspaceDefinition {
        var decoder = SchemaDecoder(bytes)
        let keyspace: KeyspaceDefinition = try decoder.readDefinition()
        try decoder.requireEnd()
        return keyspace
    }

    package static func decodeType(
        _ bytes: RawSpan, keyspace: String, types: [String: UserDefinedType]
    ) throws(DecodingError) -> UserDefinedType {
        var decoder = SchemaDecoder(bytes, types: types)
        let type: UserDefinedType = try decoder.readUserType(keyspace: keyspace)
        try decoder.requireEnd()
        return type
    }

    package static func decodeTable(
        _ bytes: RawSpan, keyspace: String, types: [String: UserDefinedType]
    ) throws(DecodingError) -> TableDefinition {
        var decoder = SchemaDecoder(bytes, types: types)
        let table: TableDefinition = try decoder.readTable(keyspace: keyspace)
        try decoder.requireEnd()
        return table
    }
}
