import Driver

/// Presents one value to a `Decodable` type.
struct PartDecoder: Decoder, SingleValueDecodingContainer {
    let part: ValuePart
    let codingPath: [any CodingKey]
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        let (names, parts) = try part.named(at: codingPath)
        return KeyedDecodingContainer(NamedParts(names: names, parts: parts, codingPath: codingPath))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        OrderedParts(parts: try part.elements(at: codingPath), codingPath: codingPath)
    }

    func singleValueContainer() -> any SingleValueDecodingContainer { self }

    func decodeNil() -> Bool { part.isNull }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        try part.decode(type, at: codingPath)
    }

    // The standard library's default for `Int128` throws.
    func decode(_ type: Int128.Type) throws -> Int128 { try part.decode(type, at: codingPath) }
}

/// The columns of a row, the fields of a user-defined type, or the entries of a map.
struct NamedParts<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let names: [String]
    let parts: [ValuePart]
    let codingPath: [any CodingKey]

    var allKeys: [Key] { names.compactMap { Key(stringValue: $0) } }

    func contains(_ key: Key) -> Bool { index(of: key) != nil }

    func decodeNil(forKey key: Key) throws -> Bool { try part(key).isNull }

    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
        try part(key).decode(type, at: codingPath + [name(of: key)])
    }

    func decode(_ type: Int128.Type, forKey key: Key) throws -> Int128 {
        try part(key).decode(type, at: codingPath + [name(of: key)])
    }

    func nestedContainer<Nested: CodingKey>(
        keyedBy type: Nested.Type, forKey key: Key
    ) throws -> KeyedDecodingContainer<Nested> {
        try superDecoder(forKey: key).container(keyedBy: type)
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        try superDecoder(forKey: key).unkeyedContainer()
    }

    func superDecoder() throws -> any Decoder {
        throw ClientError.invalidValue("classes that inherit decoded properties cannot be read from a row")
    }

    func superDecoder(forKey key: Key) throws -> any Decoder {
        PartDecoder(part: try part(key), codingPath: codingPath + [name(of: key)])
    }

    private func index(of key: Key) -> Int? {
        names.firstIndex(of: key.stringValue) ?? names.firstIndex { PartKey.matches($0, key.stringValue) }
    }

    private func part(_ key: Key) throws -> ValuePart {
        guard let index = index(of: key) else {
            throw ClientError.noSuchColumn(PartKey.text(codingPath + [key]))
        }
        return parts[index]
    }

    /// Returns the database's name for the key, for use in errors.
    private func name(of key: Key) -> PartKey {
        PartKey(index(of: key).map { names[$0] } ?? key.stringValue)
    }
}

/// The elements of a collection, a vector or a tuple, or the columns of a row in order.
struct OrderedParts: UnkeyedDecodingContainer {
    let parts: [ValuePart]
    let codingPath: [any CodingKey]
    private(set) var currentIndex = 0

    var count: Int? { parts.count }
    var isAtEnd: Bool { currentIndex >= parts.count }

    mutating func decodeNil() throws -> Bool {
        guard try peek().isNull else { return false }
        currentIndex += 1
        return true
    }

    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        let value = try peek().decode(type, at: codingPath + [PartKey(currentIndex)])
        currentIndex += 1
        return value
    }

    mutating func decode(_ type: Int128.Type) throws -> Int128 {
        let value = try peek().decode(type, at: codingPath + [PartKey(currentIndex)])
        currentIndex += 1
        return value
    }

    mutating func nestedContainer<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        try superDecoder().container(keyedBy: type)
    }

    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
        try superDecoder().unkeyedContainer()
    }

    mutating func superDecoder() throws -> any Decoder {
        let decoder = PartDecoder(part: try peek(), codingPath: codingPath + [PartKey(currentIndex)])
        currentIndex += 1
        return decoder
    }

    private func peek() throws -> ValuePart {
        guard !isAtEnd else {
            throw ClientError.invalidValue("column \(PartKey.text(codingPath)): there are only \(parts.count) elements")
        }
        return parts[currentIndex]
    }
}
