import DataModel
import Primitives

/// Converts between the serialized values of a CQL type and Java values, as Cassandra's codecs do.
final class ValueCodec: Sendable {
    let type: CQLType
    let javaType: JavaType
    /// The class of a boxed value.
    let javaClass: JavaClass
    /// The codecs of elements, of keys and values, or of fields.
    let parts: [ValueCodec]
    let primitive: Primitive?
    /// The number of codecs in this tree.
    let nodeCount: Int
    /// Whether a call created the codec, so that it counts toward the call's memory.
    let isTemporary: Bool
    private let isBoxed: Bool

    init(_ type: CQLType, isBoxed: Bool = true, isTemporary: Bool = false) {
        let (javaClass, inner): (JavaClass, [CQLType]) = ValueCodec.mapping(type)
        self.type = type
        self.javaClass = javaClass
        self.parts = inner.map { ValueCodec($0, isTemporary: isTemporary) }
        self.nodeCount = parts.reduce(1) { $0 + $1.nodeCount }
        self.isTemporary = isTemporary
        self.primitive = javaClass.primitive
        self.isBoxed = isBoxed || primitive == nil
        let boxed: JavaType = .instance(javaClass, javaClass.arity > 0 ? parts.map { $0.javaType } : [])
        self.javaType = isBoxed ? boxed : primitive.map { .primitive($0) } ?? boxed
    }

    static func mapping(_ type: CQLType) -> (javaClass: JavaClass, parts: [CQLType]) {
        switch type {
        case .ascii, .text: (.string, [])
        case .bigint, .counter, .time: (.long, [])
        case .blob, .custom: (.byteBuffer, [])
        case .boolean: (.boolean, [])
        case .date: (.localDate, [])
        case .decimal: (.bigDecimal, [])
        case .double: (.double, [])
        case .duration: (.duration, [])
        case .float: (.float, [])
        case .inet: (.inetAddress, [])
        case .int: (.integer, [])
        case .smallint: (.short, [])
        case .timestamp: (.date, [])
        case .timeuuid, .uuid: (.uuid, [])
        case .tinyint: (.byte, [])
        case .varint: (.bigInteger, [])
        case .list(let element, _), .vector(let element, _): (.list, [element])
        case .set(let element, _): (.set, [element])
        case .map(let key, let value, _): (.map, [key, value])
        case .tuple(let fields): (.tupleValue, fields)
        case .userDefined(let type, _): (.udtValue, type.fieldTypes)
        }
    }

    /// Decodes an argument. Returns nil for null, and for an empty value of a type that gives it no meaning.
    func argument(_ bytes: [UInt8]?, on machine: Machine) throws -> Value? {
        guard let bytes, !bytes.isEmpty || javaClass == .string || javaClass == .byteBuffer else { return nil }
        guard let primitive else { return try machine.new(object(bytes, on: machine)) }
        let value: Value = try ValueCodec.read(primitive, bytes[...])
        return isBoxed ? try machine.box(value, primitive) : value
    }

    /// Decodes a field or an element, where a null collection is an empty one.
    func part(_ bytes: [UInt8]?, on machine: Machine) throws -> Value {
        try machine.spend(10)
        return try argument(bytes, on: machine)
            ?? (type.isCollection ? machine.new(object([0, 0, 0, 0], on: machine)) : .null)
    }

    func encode(_ value: Value, on machine: Machine) throws -> [UInt8]? {
        if isBoxed, value == .null { return nil }
        if let primitive { return ValueCodec.bytes(isBoxed ? try machine.unbox(value, primitive) : value, primitive) }
        let bytes: [UInt8] = try serialize(machine.cast(value, to: javaType), on: machine)
        try machine.spend(bytes.count / 16)
        return bytes
    }

    /// Reads a big-endian number.
    static func read(_ type: Primitive, _ bytes: ArraySlice<UInt8>) throws -> Value {
        guard bytes.count * 8 == type.bitCount else {
            throw Raised(
                .invalidType, "Invalid \(type) value, expecting \(type.bitCount / 8) bytes but got \(bytes.count)")
        }
        return type.value(bits: bytes.reduce(0) { $0 &<< 8 | Int($1) })
    }

    static func bytes(_ value: Value, _ type: Primitive) -> [UInt8] {
        withUnsafeBytes(of: type.bits(of: value).bigEndian) {
            [UInt8](UnsafeRawBufferPointer(rebasing: $0[(8 - type.bitCount / 8)...]))
        }
    }

    private func object(_ bytes: [UInt8], on machine: Machine) throws -> JavaObject {
        try machine.expect(byteCount: bytes.count)
        switch javaClass {
        case .string:
            try machine.spend(bytes.count / 4)
            return TextObject(.string, Text(utf8: bytes))
        case .byteBuffer: return try BufferObject(wrapping: machine.new(ArrayObject(bytes: bytes)), on: machine)
        case .date: return DateObject(.date, try ValueCodec.read(.long, bytes[...]))
        case .localDate: return DateObject(.localDate, (try ValueCodec.read(.int, bytes[...]) + (1 << 31)).int)
        case .bigInteger: return try BigNumberObject(BigInteger(twosComplement: bytes.span.bytes))
        case .bigDecimal:
            let digits = [UInt8](bytes.dropFirst(4))
            return try BigNumberObject(
                BigInteger(twosComplement: digits.span.bytes), scale: ValueCodec.read(.int, bytes.prefix(4)))
        case .tupleValue, .udtValue:
            var reader = TupleReader(bytes.span.bytes)
            var fields: [[UInt8]?] = []
            for _ in parts {
                if let field = try reader.next() { fields.append([UInt8](copying: field)) } else { fields.append(nil) }
            }
            return RecordObject(self, fields: fields)
        case .list, .set, .map: return try collection(bytes, on: machine)
        default:
            try ValueValidator(type).check(bytes.span.bytes)
            return SerializedObject(javaClass, bytes)
        }
    }

    private func collection(_ bytes: [UInt8], on machine: Machine) throws -> JavaObject {
        var values: [Value] = []
        if case .vector(let element, let dimension) = type {
            var reader = VectorReader(
                bytes.span.bytes, elementByteCount: element.vectorElementByteCount ?? 0, dimension: dimension)
            while let next = try reader.next() { values.append(try parts[0].part([UInt8](copying: next), on: machine)) }
        } else {
            var reader = try CollectionReader(bytes.span.bytes, isMap: javaClass == .map)
            while let next = try reader.next() {
                values.append(try parts[values.count % parts.count].part([UInt8](copying: next), on: machine))
            }
        }
        if javaClass == .list { return ListObject(.arrayList, values) }
        let map = MapObject(javaClass == .map ? .linkedHashMap : .linkedHashSet)
        for index in stride(from: 0, to: values.count, by: parts.count) {
            try map.insert(values[index], on: machine).value = javaClass == .map ? values[index + 1] : .null
        }
        return map
    }

    private func serialize(_ value: Value, on machine: Machine) throws -> [UInt8] {
        switch javaClass {
        case .string:
            let text: Text = try machine.text(value)
            try machine.spend(text.count / 4)
            if case .ascii = type, text.contains(where: { $0 > 127 }) {
                throw Raised(.invalidType, "\(text.string) is not a valid ASCII String")
            }
            return text.utf8
        case .byteBuffer: return try machine.object(value, as: BufferObject.self).remainingBytes(on: machine)
        case .date: return ValueCodec.bytes(try machine.object(value, as: DateObject.self).time, .long)
        case .localDate: return ValueCodec.bytes(try machine.object(value, as: DateObject.self).time + (1 << 31), .int)
        case .bigInteger, .bigDecimal:
            let number: BigNumberObject = try machine.object(value, as: BigNumberObject.self)
            try machine.spend(number.byteCount)
            return (javaClass == .bigDecimal ? ValueCodec.bytes(number.scale, .int) : [])
                + number.unscaled.twosComplement
        case .tupleValue, .udtValue:
            return CollectionValue.tuple(try machine.object(value, as: RecordObject.self).fields)
        case .list, .set, .map: return try serializeCollection(value, on: machine)
        default: return try machine.object(value, as: SerializedObject.self).bytes
        }
    }

    /// Returns the elements of a collection; for a map, alternating keys and values.
    func members(of value: Value, on machine: Machine) throws -> [Value] {
        guard javaClass == .map else {
            return try machine.object(value, as: CollectionObject.self).elements(on: machine)
        }
        return try machine.object(value, as: MapObject.self).entries(on: machine).flatMap { $0.references }
    }

    private func serializeCollection(_ value: Value, on machine: Machine) throws -> [UInt8] {
        var (elements, byteCount): ([[UInt8]], Int) = ([], 0)
        for member in try members(of: value, on: machine) {
            let codec: ValueCodec = parts[elements.count % parts.count]
            guard member != .null else { throw Raised(.nullPointer, "Collection elements cannot be null") }
            guard machine.isInstance(member, of: codec.javaType), let bytes = try codec.encode(member, on: machine)
            else {
                throw Raised(
                    .invalidType,
                    "Invalid type for an element of \(type.cqlName): \(try machine.object(member).type.name)")
            }
            byteCount += 4 + bytes.count
            try machine.expect(byteCount: byteCount)
            try machine.spend(12)
            elements.append(bytes)
        }
        if case .vector(let element, let dimension) = type {
            guard elements.count == dimension else {
                throw Raised(.invalidType, "Required \(dimension) elements, but saw \(elements.count)")
            }
            return try CollectionValue.vector(elements, of: element)
        }
        return ValueCodec.bytes(elements.count / parts.count, .int) + CollectionValue.tuple(elements)
    }
}
