import CQL
import DataModel
import Primitives

/// Limits the time that `varint` and `decimal` values take where a shard cannot pause.
///
/// Converting a number of n digits counts as n² units.
struct NumberWork {
    /// Less than a second.
    private static let limit: Int = 32 * 65_536 * 65_536
    private var unitCount: Int = 0

    /// Returns the work as steps of a cursor, and starts again from zero.
    mutating func takeSteps() -> Int {
        defer { unitCount = 0 }
        return unitCount >> 20
    }

    private mutating func add(_ count: Int) throws(CQLError) {
        unitCount += count
        guard unitCount > NumberWork.limit else { return }
        throw .invalid(
            message: "Too many conversions or functions of long varint or decimal values in one row or statement; "
                + "split the statement, or bind and select the values directly")
    }

    mutating func add(_ literal: Literal, as type: CQLType) throws(CQLError) {
        guard type.isBigNumber else { return }
        try addConversion(digitCount: literal.rawText.utf8.count)
    }

    /// Longer numbers are refused with their own message.
    private mutating func addConversion(digitCount: Int) throws(CQLError) {
        if digitCount <= 80_000 { try add(digitCount * digitCount) }
    }

    /// Counts the runs of digits in a JSON text.
    mutating func add(json: [UInt8], as type: CQLType) throws(CQLError) {
        guard json.count > 1 << 20, type.hasBigNumbers else { return }
        var digitCount: Int = 0
        for byte in json {
            if byte &- UInt8(ascii: "0") < 10 || byte == UInt8(ascii: ".") {
                digitCount += 1
            } else {
                try addConversion(digitCount: digitCount)
                digitCount = 0
            }
        }
    }

    /// Counts a call before it is made.
    mutating func add(_ function: ScalarFunction, _ arguments: [[UInt8]?]) throws(CQLError) {
        let isPrinted: Bool = function.returnType.kind == .text || function.returnType.kind == .ascii
        for (type, argument) in zip(function.argumentTypes, arguments) {
            guard let argument else { continue }
            if isPrinted, argument.count > 64 {
                try add((try? NumberWork.printing(argument.span.bytes, type)) ?? 0)
            } else if type.isBigNumber, Number.types.contains(function.returnType) {
                let digitCount: Int = min(argument.count * 12 / 5, DecimalValue.maximumDigitCount)
                let isSeries: Bool = ["system.exp", "system.log", "system.log10"].contains(function.name)
                try add(isSeries ? 1_800 * (digitCount + 64) * (digitCount + 64) : 16 * digitCount * digitCount)
            }
        }
    }

    private static func printing(_ bytes: RawSpan, _ type: CQLType) throws -> Int {
        if type.isBigNumber { return bytes.byteCount * bytes.byteCount * 29 / 5 }
        guard type.hasBigNumbers else { return 0 }
        let parts: [CQLType] = type.parts
        var total: Int = 0
        switch type {
        case .tuple, .userDefined:
            var reader: TupleReader = TupleReader(bytes)
            for part in parts {
                if let field = try reader.next() { total += try printing(field, part) }
            }
        case .vector(let element, let dimension):
            var reader: VectorReader = VectorReader(bytes, elementByteCount: 0, dimension: dimension)
            while let value = try reader.next() { total += try printing(value, element) }
        default:
            var reader: CollectionReader = try CollectionReader(bytes, isMap: type.kind == .map)
            var index: Int = 0
            while let value = try reader.next() {
                total += try printing(value, parts[index % parts.count])
                index += 1
            }
        }
        return total
    }
}

extension CQLType {
    fileprivate var isBigNumber: Bool { kind == .varint || kind == .decimal }
    fileprivate var hasBigNumbers: Bool { isBigNumber || parts.contains { $0.hasBigNumbers } }
}
