package import DataModel

/// A value of a numeric type, for arithmetic.
package enum Number: Sendable {
    case integer(Int64)
    case float(Float)
    case double(Double)
    case varint(BigInteger)
    case decimal(DecimalValue)

    package static let types: [CQLType] = [
        .tinyint, .smallint, .int, .bigint, .float, .double, .decimal, .varint, .counter,
    ]

    /// Decodes a value of `type`. Returns nil for an empty value.
    package init?(_ bytes: [UInt8], _ type: CQLType) throws(ArithmeticFailure) {
        if bytes.isEmpty { return nil }
        switch type {
        case .float: self = .float(Float(bitPattern: UInt32(truncatingIfNeeded: Number.bits(bytes))))
        case .double: self = .double(Double(bitPattern: Number.bits(bytes)))
        case .varint:
            let number = BigInteger(twosComplement: bytes.span.bytes)
            try DecimalValue.check(number)
            self = .varint(number)
        case .decimal: self = .decimal(try DecimalValue(valueBytes: bytes.span.bytes))
        default: self = .integer(Number.integer(bytes))
        }
    }

    package static func integer(_ bytes: [UInt8]) -> Int64 {
        guard let first = bytes.first else { return 0 }
        return bytes.reduce(first & 0x80 == 0 ? Int64(0) : -1) { $0 << 8 | Int64($1) }
    }

    private static func bits(_ bytes: [UInt8]) -> UInt64 { bytes.reduce(UInt64(0)) { $0 << 8 | UInt64($1) } }

    package var doubleValue: Double {
        switch self {
        case .integer(let number): Double(number)
        case .float(let number): Double(number)
        case .double(let number): number
        case .varint(let number): number.doubleValue
        case .decimal(let number): number.doubleValue
        }
    }

    package var floatValue: Float {
        switch self {
        case .integer(let number): Float(number)
        case .float(let number): number
        case .varint(let number): Float(number.text) ?? .infinity
        default: Float(doubleValue)
        }
    }

    /// Returns the integer part. Floating-point values saturate, and larger integers lose their high bits.
    package func int64Value() throws(ArithmeticFailure) -> Int64 {
        switch self {
        case .integer(let number): return number
        case .float(let number): return Number.saturating(Double(number))
        case .double(let number): return Number.saturating(number)
        case .varint(let number): return number.truncatedInt64
        case .decimal(let number): return try number.truncatedInteger().truncatedInt64
        }
    }

    /// Truncates toward zero and saturates at the bounds of `Integer`. NaN becomes zero.
    static func saturating<Integer: FixedWidthInteger>(_ number: Double, to type: Integer.Type = Int64.self) -> Integer
    {
        if number.isNaN { return 0 }
        return Integer(exactly: number.rounded(.towardZero)) ?? (number < 0 ? .min : .max)
    }

    package func bigIntegerValue() throws(ArithmeticFailure) -> BigInteger {
        switch self {
        case .integer(let number): return BigInteger(number)
        case .varint(let number): return number
        case .decimal(let number): return try number.truncatedInteger()
        default: return BigInteger(truncating: doubleValue)
        }
    }

    /// As in Java, integers are converted through `double`, and get its scale, whenever that is lossless.
    package func decimalValue() throws(ArithmeticFailure) -> DecimalValue {
        switch self {
        case .decimal(let number): return number
        case .varint(let number): return DecimalValue(number, scale: 0)
        case .integer(let number):
            guard number.magnitude <= 1 << 53 else { return DecimalValue(BigInteger(number), scale: 0) }
            return try DecimalValue(Double(number))
        default: return try DecimalValue(doubleValue)
        }
    }

    package func bytes(of type: CQLType) throws(ArithmeticFailure) -> [UInt8] {
        switch type {
        case .float: return SelectorEvaluation.int(Int32(bitPattern: floatValue.bitPattern))
        case .double: return SelectorEvaluation.bigint(Int64(bitPattern: doubleValue.bitPattern))
        case .varint:
            let number: BigInteger = try bigIntegerValue()
            try DecimalValue.check(number)
            return number.twosComplement
        case .decimal:
            let number: DecimalValue = try decimalValue()
            try DecimalValue.check(number.unscaled)
            return try number.valueBytes()
        case .tinyint: return [UInt8(truncatingIfNeeded: try narrowValue())]
        case .smallint:
            let number: Int64 = try narrowValue()
            return [UInt8(truncatingIfNeeded: number >> 8), UInt8(truncatingIfNeeded: number)]
        case .int: return SelectorEvaluation.int(Int32(truncatingIfNeeded: try narrowValue()))
        default: return SelectorEvaluation.bigint(try int64Value())
        }
    }

    /// Returns the integer part for types narrower than `bigint`. Floating-point values first saturate to `int`.
    private func narrowValue() throws(ArithmeticFailure) -> Int64 {
        switch self {
        case .float(let number): return Int64(Number.saturating(Double(number), to: Int32.self))
        case .double(let number): return Int64(Number.saturating(number, to: Int32.self))
        default: return try int64Value()
        }
    }
}
