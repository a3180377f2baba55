/// A CQL type that the model supports.
package indirect enum ModelType: Hashable, Sendable {
    case tinyint, smallint, int, bigint, varint, float, double, decimal, boolean, text, blob, counter
    case list(ModelType)
    case set(ModelType)
    case map(ModelType, ModelType)
    case frozen(ModelType)

    /// The type name as written in `CREATE TABLE`.
    package var name: String {
        switch self {
        case .list(let element): "list<\(element.name)>"
        case .set(let element): "set<\(element.name)>"
        case .map(let key, let value): "map<\(key.name), \(value.name)>"
        case .frozen(let type): "frozen<\(type.name)>"
        default: "\(self)"
        }
    }

    /// Whether each element is a separate cell.
    package var isMultiCell: Bool {
        switch self {
        case .list, .set, .map: true
        default: false
        }
    }

    package var isScalar: Bool {
        if case .frozen = self { return false }
        return !isMultiCell
    }
}

/// A CQL value. Values of one type are ordered as CQL orders them.
package enum ModelValue: Hashable, Comparable, Sendable {
    case tinyint(Int8)
    case smallint(Int16)
    case int(Int32)
    case bigint(Int64)
    case varint(Int64)
    /// The bit pattern, so that 0.0 and -0.0 differ.
    case double(UInt64)
    case float(Float)
    /// Without its scale, so that 1.0 and 1.00 are equal.
    case decimal(units: Int64)
    case boolean(Bool)
    /// UTF-8, so that canonically equivalent texts differ.
    case text([UInt8])
    case blob([UInt8])
    case list([ModelValue])
    /// Ascending, without duplicates.
    case set([ModelValue])
    /// Keys and values alternate; keys ascend.
    case map([ModelValue])

    package static func < (left: ModelValue, right: ModelValue) -> Bool {
        switch (left, right) {
        case (.tinyint(let first), .tinyint(let second)): first < second
        case (.smallint(let first), .smallint(let second)): first < second
        case (.float(let first), .float(let second)): first < second
        case (.decimal(let first), .decimal(let second)): first < second
        case (.int(let first), .int(let second)): first < second
        case (.bigint(let first), .bigint(let second)), (.varint(let first), .varint(let second)): first < second
        case (.double(let first), .double(let second)):
            first != second && Double(bitPattern: first).isTotallyOrdered(belowOrEqualTo: Double(bitPattern: second))
        case (.list(let first), .list(let second)), (.set(let first), .set(let second)),
            (.map(let first), .map(let second)):
            first.lexicographicallyPrecedes(second)
        default: left.bytes.lexicographicallyPrecedes(right.bytes)
        }
    }

    /// The elements of a list or set, or the values of a map.
    package var elements: [ModelValue] {
        switch self {
        case .list(let elements), .set(let elements): elements
        default: entries.map(\.value)
        }
    }

    /// The entries of a map; none for other values.
    package var entries: [(key: ModelValue, value: ModelValue)] {
        guard case .map(let parts) = self else { return [] }
        return stride(from: 0, to: parts.count - 1, by: 2).map { (parts[$0], parts[$0 + 1]) }
    }

    package var literal: String {
        switch self {
        case .tinyint(let number): return "\(number)"
        case .smallint(let number): return "\(number)"
        case .float(let number): return "\(number)"
        case .decimal(let units):
            return units.isMultiple(of: ModelValue.unitsPerOne)
                ? "\(units / ModelValue.unitsPerOne)" : "\(units)e-\(ModelValue.decimalPlaceCount)"
        case .int(let number): return "\(number)"
        case .bigint(let number), .varint(let number): return "\(number)"
        case .double(let bits):
            let number: Double = Double(bitPattern: bits)
            return number.isFinite ? "\(number)" : number > 0 ? "Infinity" : "-Infinity"
        case .boolean(let isTrue): return isTrue ? "True" : "False"
        case .text(let bytes):
            let quote: UInt8 = UInt8(ascii: "'")
            let escaped: [UInt8] = bytes.flatMap { $0 == quote ? [quote, quote] : [$0] }
            return String(decoding: [quote] + escaped + [quote], as: UTF8.self)
        case .blob(let bytes):
            return "0x" + bytes.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined()
        case .list(let elements): return "[\(elements.map(\.literal).joined(separator: ", "))]"
        case .set(let elements): return "{\(elements.map(\.literal).joined(separator: ", "))}"
        case .map: return "{\(entries.map { "\($0.key.literal): \($0.value.literal)" }.joined(separator: ", "))}"
        }
    }

    /// The value in the native protocol (protocol specification, section 6).
    package var bytes: [UInt8] {
        switch self {
        case .tinyint(let number): return ModelValue.bigEndian(number)
        case .smallint(let number): return ModelValue.bigEndian(number)
        case .float(let number): return ModelValue.bigEndian(number.bitPattern)
        case .decimal(let units):
            return ModelValue.bigEndian(Int32(ModelValue.decimalPlaceCount)) + ModelValue.varint(units).bytes
        case .int(let number): return ModelValue.bigEndian(number)
        case .bigint(let number): return ModelValue.bigEndian(number)
        case .double(let bits): return ModelValue.bigEndian(bits)
        case .varint(let number):
            var bytes: [UInt8] = ModelValue.bigEndian(number)
            while bytes.count > 1, bytes[0] == (bytes[1] < 0x80 ? 0 : 0xFF) { bytes.removeFirst() }
            return bytes
        case .boolean(let isTrue): return [isTrue ? 1 : 0]
        case .text(let bytes), .blob(let bytes): return bytes
        case .list(let parts), .set(let parts): return ModelValue.collection(parts, count: parts.count)
        case .map(let parts): return ModelValue.collection(parts, count: parts.count / 2)
        }
    }

    /// Decodes the native protocol encoding. Malformed bytes become a blob, which equals no expected value.
    package init(_ bytes: [UInt8], as type: ModelType) {
        let number: Int64 = bytes.reduce(bytes.first ?? 0 < 0x80 ? 0 : -1) { $0 << 8 | Int64($1) }
        switch type {
        case .decimal:
            self = ModelValue(decimal: bytes) ?? .blob(bytes)
            return
        case .tinyint: self = .tinyint(Int8(truncatingIfNeeded: number))
        case .smallint: self = .smallint(Int16(truncatingIfNeeded: number))
        case .float: self = .float(Float(bitPattern: UInt32(truncatingIfNeeded: number)))
        case .int: self = .int(Int32(truncatingIfNeeded: number))
        case .bigint, .counter: self = .bigint(number)
        case .varint: self = .varint(number)
        case .double: self = .double(UInt64(bitPattern: number))
        case .boolean: self = .boolean(number != 0)
        case .text: self = .text(bytes)
        case .blob: self = .blob(bytes)
        case .list(let element): self = .list(ModelValue.parts(of: bytes, [element]))
        case .set(let element): self = .set(ModelValue.parts(of: bytes, [element]))
        case .map(let key, let value): self = .map(ModelValue.parts(of: bytes, [key, value]))
        case .frozen(let inner): self.init(bytes, as: inner)
        }
        if self.bytes != bytes { self = .blob(bytes) }
    }

    static func bigEndian<Number: FixedWidthInteger>(_ number: Number) -> [UInt8] {
        stride(from: Number.bitWidth - 8, through: 0, by: -8).map { UInt8(truncatingIfNeeded: number >> $0) }
    }

    private static func collection(_ parts: [ModelValue], count: Int) -> [UInt8] {
        bigEndian(Int32(count)) + parts.map(\.bytes).flatMap { bigEndian(Int32($0.count)) + $0 }
    }

    private static func parts(of bytes: [UInt8], _ types: [ModelType]) -> [ModelValue] {
        var parts: [ModelValue] = []
        var rest: ArraySlice<UInt8> = bytes.dropFirst(4)
        while !rest.isEmpty {
            let count: Int = rest.prefix(4).reduce(0) { $0 << 8 | Int($1) }
            parts.append(ModelValue(Array(rest.dropFirst(4).prefix(count)), as: types[parts.count % types.count]))
            rest = rest.dropFirst(4 + count)
        }
        return parts
    }
}
