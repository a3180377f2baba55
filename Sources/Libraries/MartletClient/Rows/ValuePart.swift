import CQL
import DataModel
import Driver
import Primitives

/// A column value or a nested part of one: its type and the location of its bytes.
struct ValuePart {
    let type: CQLType
    private let body: [UInt8]
    /// Nil for null.
    private let range: Range<Int>?

    /// Creates the value of a row's column. The index must be valid.
    init(_ row: Row, _ index: Int) {
        self.type = row.columns[index].type
        self.body = row.body
        let value: WireValue = row.values[index]
        self.range = value.hasBytes ? value.offset..<(value.offset + value.byteCount) : nil
    }

    /// Creates a nested part by copying its bytes.
    init(_ bytes: RawSpan?, type: CQLType) {
        self.type = type
        if let bytes {
            self.body = [UInt8](copying: bytes)
            self.range = 0..<bytes.byteCount
        } else {
            self.body = []
            self.range = nil
        }
    }

    var isNull: Bool { range == nil }

    /// Reads a `CQLDecodable` type directly; any other type decodes itself through a `PartDecoder`.
    func decode<Value: Decodable>(_ valueType: Value.Type, at path: [any CodingKey]) throws -> Value {
        guard let direct = valueType as? any CQLDecodable.Type else {
            return try Value(from: PartDecoder(part: self, codingPath: path))
        }
        guard let value = try read(direct, at: path) as? Value else { throw typeMismatch("\(valueType)", at: path) }
        return value
    }

    private func read<Value: CQLDecodable>(_ valueType: Value.Type, at path: [any CodingKey]) throws -> Value {
        do {
            if let range { return try Value(cqlBytes: body.span.bytes.extracting(range), type: type) }
            // Servers store no cells for an empty collection, and send null.
            guard type.isCollection else { throw typeMismatch("\(valueType)", at: path) }
            let empty: [UInt8] = [0, 0, 0, 0]
            return try Value(cqlBytes: empty.span.bytes, type: type)
        } catch let ClientError.invalidValue(reason) where !isNull {
            throw ClientError.invalidValue("column \(PartKey.text(path)): \(reason)")
        }
    }

    func typeMismatch(_ typeName: String, at path: [any CodingKey]) -> ClientError {
        let found: String = isNull ? "null, of type \(type.cqlName)," : "a value of type \(type.cqlName)"
        return .invalidValue("column \(PartKey.text(path)): \(found) cannot be read as \(typeName)")
    }

    /// Returns the fields of a user-defined type, or the entries of a map with their keys as text.
    func named(at path: [any CodingKey]) throws -> (names: [String], parts: [ValuePart]) {
        switch type {
        case .userDefined(let definition, _) where !isNull:
            return (definition.fieldNames, try fields(definition.fieldTypes, at: path))
        case .map:
            let entries: [ValuePart] = try elements(at: path)
            let keys: [String] = try stride(from: 0, to: entries.count, by: 2).map { index in
                try entries[index].read(String.self, at: path)
            }
            return (keys, stride(from: 1, to: entries.count, by: 2).map { entries[$0] })
        default: throw typeMismatch("a keyed structure", at: path)
        }
    }

    /// Returns the elements of a collection, a vector or a tuple. For a map, keys and values alternate.
    func elements(at path: [any CodingKey]) throws -> [ValuePart] {
        if isNull, !type.isCollection { throw typeMismatch("sequence", at: path) }
        var parts: [ValuePart] = []
        do {
            switch type {
            case _ where isNull: break
            case .list(let element, _), .set(let element, _):
                var reader = try CollectionReader(bytes)
                while let part = try reader.next() { parts.append(ValuePart(part, type: element)) }
            case .map(let key, let value, _):
                var reader = try CollectionReader(bytes, isMap: true)
                while let part = try reader.next() {
                    parts.append(ValuePart(part, type: parts.count.isMultiple(of: 2) ? key : value))
                }
            case .vector(let element, let dimension):
                var reader = VectorReader(
                    bytes, elementByteCount: element.vectorElementByteCount ?? 0, dimension: dimension)
                while let part = try reader.next() { parts.append(ValuePart(part, type: element)) }
            case .tuple(let types): return try fields(types, at: path)
            default: throw typeMismatch("sequence", at: path)
            }
        } catch is DecodingError {
            throw ClientError.malformedResponse("the value of column \(PartKey.text(path)) ends early")
        }
        return parts
    }

    private var bytes: RawSpan {
        @_lifetime(borrow self)
        get { body.span.bytes.extracting(range ?? 0..<0) }
    }

    private func fields(_ types: [CQLType], at path: [any CodingKey]) throws -> [ValuePart] {
        var reader = TupleReader(bytes)
        do {
            var parts: [ValuePart] = []
            for type in types { parts.append(ValuePart(try reader.next(), type: type)) }
            return parts
        } catch {
            throw ClientError.malformedResponse("the value of column \(PartKey.text(path)) ends early")
        }
    }
}

/// The name of a column or a field, or the index of an element.
struct PartKey: CodingKey {
    let stringValue: String
    let intValue: Int?

    init(_ name: String) {
        self.stringValue = name
        self.intValue = nil
    }

    init(_ index: Int) {
        self.stringValue = "\(index)"
        self.intValue = index
    }

    init?(stringValue: String) { self.init(stringValue) }
    init?(intValue: Int) { self.init(intValue) }

    /// Formats a coding path, such as `home.lines[2]`.
    static func text(_ path: [any CodingKey]) -> String {
        var text = ""
        for key in path {
            if let index = key.intValue {
                text += "[\(index)]"
            } else {
                text += (text.isEmpty ? "" : ".") + key.stringValue
            }
        }
        return text
    }

    /// Whether a property name matches a column or field name, ignoring case and underscores.
    static func matches(_ name: String, _ property: String) -> Bool {
        var (left, right) = (name.utf8.makeIterator(), property.utf8.makeIterator())
        func next(_ letters: inout String.UTF8View.Iterator) -> UInt8? {
            while let letter = letters.next() {
                if letter == UInt8(ascii: "_") { continue }
                return UInt8(ascii: "A")...UInt8(ascii: "Z") ~= letter ? letter | 0x20 : letter
            }
            return nil
        }
        while true {
            let (one, other) = (next(&left), next(&right))
            if one != other { return false }
            if one == nil { return true }
        }
    }
}
