import CQL
import DataModel
import Driver

/// Binds any `Encodable` value according to its marker's type: structures as user-defined types or maps, and
/// enumerations as their raw values.
struct EncodedValue: CQLEncodable {
    private let value: any Encodable & Sendable

    init(_ value: any Encodable & Sendable) {
        self.value = value
    }

    func boundValue(as type: CQLType?) throws -> BoundValue {
        guard let type else {
            throw ClientError.invalidValue("a \(Swift.type(of: value)) needs a marker whose type is known")
        }
        let encoder = PartEncoder(type: type, codingPath: [])
        try encoder.encodeValue(value)
        return try encoder.bytes().map { .bytes($0) } ?? .null
    }
}

/// Collects the encoding of one `Encodable` value. Each nested part has its own encoder.
///
/// Its containers write into it, as `Encoder` requires. They are all gone when `bytes` is called.
final class PartEncoder: Encoder, SingleValueEncodingContainer {
    private enum Content {
        case null
        case bytes([UInt8])
        case named([(name: String, part: PartEncoder)])
        case ordered([PartEncoder])
    }

    let type: CQLType
    let codingPath: [any CodingKey]
    var userInfo: [CodingUserInfoKey: Any] { [:] }
    private var content = Content.null
    /// An error deferred from a method in which `Encoder` does not allow throwing.
    private var failure: (any Error)?

    init(type: CQLType, codingPath: [any CodingKey]) {
        self.type = type
        self.codingPath = codingPath
    }

    /// Encodes a `CQLEncodable` value directly; any other value encodes itself into this encoder.
    func encodeValue(_ value: some Encodable) throws {
        guard let direct = value as? any CQLEncodable else { return try value.encode(to: self) }
        switch try direct.boundValue(as: type) {
        case .bytes(let bytes): content = .bytes(bytes)
        case .null: content = .null
        case .unset: throw typeMismatch("an unset value")
        }
    }

    /// Returns the value serialized as its CQL type; nil for null.
    func bytes() throws -> [UInt8]? {
        if let failure { throw failure }
        switch (content, type) {
        case (.null, _): return nil
        case (.bytes(let bytes), _): return bytes
        case (.named(let parts), .userDefined(let definition, _)):
            return CollectionValue.tuple(
                try definition.fieldNames.map { name in try parts.last { $0.name == name }?.part.bytes() })
        case (.named(let parts), .map(let keyType, _, _)):
            let entries = try parts.map { name, part in
                guard case .bytes(let key) = try name.boundValue(as: keyType) else {
                    throw typeMismatch("the key '\(name)'")
                }
                return (key: key, value: try part.element())
            }
            return CollectionValue.map(entries, keyType: keyType)
        case (.ordered(let parts), .list): return CollectionValue.list(try parts.map { try $0.element() })
        case (.ordered(let parts), .set(let element, _)):
            return CollectionValue.set(try parts.map { try $0.element() }, of: element)
        case (.ordered(let parts), .vector(let element, let dimension)):
            guard parts.count == dimension else { throw typeMismatch("\(parts.count) elements") }
            return try CollectionValue.vector(try parts.map { try $0.element() }, of: element)
        case (.ordered(let parts), .tuple(let types)):
            guard parts.count == types.count else { throw typeMismatch("\(parts.count) fields") }
            return CollectionValue.tuple(try parts.map { try $0.bytes() })
        case (.ordered(let parts), .map(let keyType, _, _)):
            let entries = try stride(from: 0, to: parts.count - 1, by: 2).map { index in
                (key: try parts[index].element(), value: try parts[index + 1].element())
            }
            return CollectionValue.map(entries, keyType: keyType)
        default: throw typeMismatch("a value with parts")
        }
    }

    private func element() throws -> [UInt8] {
        guard let bytes = try bytes() else { throw typeMismatch("null in a collection") }
        return bytes
    }

    func typeMismatch(_ given: String) -> ClientError {
        let pathSuffix: String = codingPath.isEmpty ? "" : " at \(PartKey.text(codingPath))"
        return .invalidValue("\(given)\(pathSuffix) is not a value of type \(type.cqlName)")
    }

    // MARK: Parts

    /// Adds a part for a property or a map key.
    func addPart(named key: any CodingKey) throws -> PartEncoder {
        var parts: [(name: String, part: PartEncoder)] = []
        if case .named(let present) = content { parts = present }
        let (name, partType) = try named(key.stringValue)
        let part = PartEncoder(type: partType, codingPath: codingPath + [key])
        content = .named(parts + [(name: name, part: part)])
        return part
    }

    /// Appends a part to a sequence.
    func addPart() throws -> PartEncoder {
        var parts: [PartEncoder] = []
        if case .ordered(let present) = content { parts = present }
        let part = PartEncoder(type: try typeOfPart(parts.count), codingPath: codingPath + [PartKey(parts.count)])
        content = .ordered(parts + [part])
        return part
    }

    /// Adds a part from a non-throwing method. Any error is deferred until `bytes` is called.
    func part(_ add: () throws -> PartEncoder) -> PartEncoder {
        do { return try add() } catch {
            failure = failure ?? error
            return PartEncoder(type: type, codingPath: codingPath)
        }
    }

    var partCount: Int { if case .ordered(let parts) = content { parts.count } else { 0 } }

    /// Returns the name and type of the field that matches a property.
    private func named(_ property: String) throws -> (name: String, type: CQLType) {
        switch type {
        case .userDefined(let definition, _):
            let names: [String] = definition.fieldNames
            guard
                let index = names.firstIndex(of: property) ?? names.firstIndex(where: { PartKey.matches($0, property) })
            else { throw ClientError.invalidValue("the type \(type.cqlName) has no field '\(property)'") }
            return (names[index], definition.fieldTypes[index])
        case .map(_, let value, _): return (property, value)
        default: throw typeMismatch("a keyed structure")
        }
    }

    private func typeOfPart(_ index: Int) throws -> CQLType {
        switch type {
        case .list(let element, _), .set(let element, _), .vector(let element, _): return element
        case .map(let key, let value, _): return index.isMultiple(of: 2) ? key : value
        case .tuple(let types) where index < types.count: return types[index]
        default: throw typeMismatch("a sequence")
        }
    }

    // MARK: Containers

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        if case .null = content { content = .named([]) }
        return KeyedEncodingContainer(NamedValues(encoder: self))
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        if case .null = content { content = .ordered([]) }
        return OrderedValues(encoder: self)
    }

    func singleValueContainer() -> any SingleValueEncodingContainer { self }

    func encodeNil() { content = .null }

    func encode(_ value: some Encodable) throws { try encodeValue(value) }

    // The standard library's default for `Int128` throws.
    func encode(_ value: Int128) throws { try encodeValue(value) }
}

/// Encodes the properties of a structure.
private struct NamedValues<Key: CodingKey>: KeyedEncodingContainerProtocol {
    let encoder: PartEncoder
    var codingPath: [any CodingKey] { encoder.codingPath }

    func encodeNil(forKey key: Key) throws { try encoder.addPart(named: key).encodeNil() }

    func encode(_ value: some Encodable, forKey key: Key) throws { try encoder.addPart(named: key).encodeValue(value) }

    func encode(_ value: Int128, forKey key: Key) throws { try encoder.addPart(named: key).encodeValue(value) }

    func nestedContainer<Nested: CodingKey>(
        keyedBy type: Nested.Type, forKey key: Key
    ) -> KeyedEncodingContainer<Nested> {
        superEncoder(forKey: key).container(keyedBy: type)
    }

    func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
        superEncoder(forKey: key).unkeyedContainer()
    }

    func superEncoder() -> any Encoder { encoder }

    func superEncoder(forKey key: Key) -> any Encoder {
        encoder.part { try encoder.addPart(named: key) }
    }
}

/// Encodes the elements of a sequence.
private struct OrderedValues: UnkeyedEncodingContainer {
    let encoder: PartEncoder
    var codingPath: [any CodingKey] { encoder.codingPath }
    var count: Int { encoder.partCount }

    func encodeNil() throws { try encoder.addPart().encodeNil() }

    func encode(_ value: some Encodable) throws { try encoder.addPart().encodeValue(value) }

    func encode(_ value: Int128) throws { try encoder.addPart().encodeValue(value) }

    func nestedContainer<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        superEncoder().container(keyedBy: type)
    }

    func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { superEncoder().unkeyedContainer() }

    func superEncoder() -> any Encoder {
        encoder.part { try encoder.addPart() }
    }
}
