import CQL
import DataModel
import Primitives

/// `sum` and `avg`. Integer sums wrap in their own type, as in Cassandra. Integer averages truncate toward zero.
enum NumberFold {
    /// Returns nil for a non-numeric type.
    static func factory(_ type: CQLType, isAverage: Bool) -> (@Sendable () -> any AggregateState)? {
        switch type {
        case .tinyint: return { IntegerFold(byteCount: 1, isAverage: isAverage) }
        case .smallint: return { IntegerFold(byteCount: 2, isAverage: isAverage) }
        case .int: return { IntegerFold(byteCount: 4, isAverage: isAverage) }
        case .bigint, .counter: return { IntegerFold(byteCount: 8, isAverage: isAverage) }
        case .float, .double: return { FloatFold(type, isAverage: isAverage) }
        case .varint: return { VarintFold(isAverage: isAverage) }
        case .decimal: return { DecimalFold(isAverage: isAverage) }
        default: return nil
        }
    }
}

private final class IntegerFold: MergeableAggregateState {
    private let byteCount: Int
    private let isAverage: Bool
    private var sum: Int128 = 0
    private var count: Int128 = 0

    init(byteCount: Int, isAverage: Bool) {
        (self.byteCount, self.isAverage) = (byteCount, isAverage)
    }

    func add(_ value: [UInt8]?) throws(CQLError) { value?.withUnsafeBytes { add(bytes: $0) } }

    func add(bytes: UnsafeRawBufferPointer) {
        guard bytes.count == byteCount else { return }
        var number = Int64(Int8(bitPattern: bytes[0]))
        for index in 1..<byteCount { number = number << 8 | Int64(bytes[index]) }
        sum += Int128(number)
        count += 1
    }

    func merge(_ later: any AggregateState) {
        guard let later = later as? IntegerFold else { return }
        sum += later.sum
        count += later.count
    }

    func write(to writer: inout ByteWriter) {
        writer.write(UInt32(clamping: count))
        writer.write(Int64(truncatingIfNeeded: sum >> 64))
        writer.write(UInt64(truncatingIfNeeded: sum))
    }

    func merge(from reader: inout ByteReader) throws {
        let laterCount = Int128(try reader.readUInt32())
        let high = Int128(try reader.readInt64())
        let laterSum: Int128 = high << 64 | Int128(try reader.readUInt64())
        guard laterSum.magnitude <= laterCount.magnitude << 63 else {
            throw DecodingError.invalid(offset: reader.offset, what: "a sum that its rows cannot have")
        }
        sum += laterSum
        count += laterCount
    }

    func result() throws(CQLError) -> [UInt8]? {
        let number = Int64(truncatingIfNeeded: isAverage ? (count == 0 ? 0 : sum / count) : sum)
        return withUnsafeBytes(of: number.bigEndian) { [UInt8]($0.suffix(byteCount)) }
    }
}

/// Sums with a running correction for rounding error (Kahan summation).
private final class FloatFold: AggregateState {
    private let isDouble: Bool
    private let isAverage: Bool
    private var sum: Double = 0
    private var correction: Double = 0
    private var uncorrectedSum: Double = 0
    /// The sum scaled down so that it stays finite, for averages whose true sum overflows.
    private var scaledSum: Double = 0
    private var hasInfinity = false
    private var count: Double = 0
    private static let scale: Double = 0x1p-128

    init(_ type: CQLType, isAverage: Bool) {
        self.isDouble = type == .double
        self.isAverage = isAverage
    }

    func add(_ value: [UInt8]?) throws(CQLError) {
        value?.withUnsafeBytes { add(bytes: $0) }
    }

    func add(bytes: UnsafeRawBufferPointer) {
        guard bytes.count == (isDouble ? 8 : 4) else { return }
        let number: Double =
            isDouble
            ? Double(bitPattern: UInt64(bigEndian: bytes.loadUnaligned(as: UInt64.self)))
            : Double(Float(bitPattern: UInt32(bigEndian: bytes.loadUnaligned(as: UInt32.self))))
        uncorrectedSum += number
        scaledSum += number * FloatFold.scale
        if !number.isFinite { hasInfinity = true }
        let corrected: Double = number - correction
        let next: Double = sum + corrected
        correction = (next - sum) - corrected
        sum = next
        count += 1
    }

    func result() throws(CQLError) -> [UInt8]? {
        // Infinities make the correction meaningless, but the plain sum is still correct.
        let corrected: Double = sum + correction
        let total: Double = corrected.isNaN && uncorrectedSum.isInfinite ? uncorrectedSum : corrected
        var number: Double = total
        if isAverage {
            let isTooLarge: Bool = !total.isFinite && !hasInfinity
            number = count == 0 ? 0 : isTooLarge ? scaledSum / count / FloatFold.scale : total / count
        }
        if isDouble { return withUnsafeBytes(of: number.bitPattern.bigEndian) { [UInt8]($0) } }
        return withUnsafeBytes(of: Float(number).bitPattern.bigEndian) { [UInt8]($0) }
    }
}

/// Exact at any size.
private final class VarintFold: AggregateState {
    private let isAverage: Bool
    private var sum = BigInteger.zero
    private var count: Int64 = 0

    init(isAverage: Bool) {
        self.isAverage = isAverage
    }

    func add(_ value: [UInt8]?) throws(CQLError) {
        guard let value, !value.isEmpty else { return }
        sum = sum + BigInteger(twosComplement: value.span.bytes)
        count += 1
    }

    func result() throws(CQLError) -> [UInt8]? {
        guard isAverage, count > 0 else { return sum.twosComplement }
        return sum.quotientAndRemainder(dividingBy: BigInteger(count)).quotient.twosComplement
    }
}

/// The sum is exact up to the digit limit of decimals. The average is a running mean that keeps the scale of its inputs
/// and rounds half to even at each step, as in Cassandra.
private final class DecimalFold: AggregateState {
    private let isAverage: Bool
    private var value = DecimalValue.zero
    private var count: Int64 = 0

    init(isAverage: Bool) {
        self.isAverage = isAverage
    }

    func add(_ bytes: [UInt8]?) throws(CQLError) {
        guard let bytes, !bytes.isEmpty else { return }
        do throws(ArithmeticFailure) {
            let number = try DecimalValue(valueBytes: bytes.span.bytes)
            count += 1
            guard isAverage else {
                value = value.adding(number)
                return
            }
            let distance: DecimalValue = number.subtracting(value)
            let increment: DecimalValue = try distance.divided(
                by: DecimalValue(BigInteger(count), scale: 0), scale: distance.scale, roundsHalfToEven: true)
            value = value.adding(increment)
        } catch { throw failure(error) }
    }

    func result() throws(CQLError) -> [UInt8]? {
        do throws(ArithmeticFailure) { return try value.valueBytes() } catch { throw failure(error) }
    }

    private func failure(_ error: ArithmeticFailure) -> CQLError {
        .functionFailure(isAverage ? "system.avg" : "system.sum", [.decimal], error.description)
    }
}
