import CQL
import DataModel
import Synchronization

/// Limits the work that a request does without yielding to other requests on its shard.
///
/// A unit is roughly a nanosecond. It is estimated from bytes and digits, so the outcome does not depend on the load.
/// All statements of a write share one meter. A read resets its meter after each row, where it can yield, and each
/// concurrent part of a read has its own.
final class WorkMeter: Sendable {
    static let limit: Int = 1 << 30
    /// What a function costs for each byte that it converts.
    static let unitsPerByte: Int = 16
    /// Numbers of up to this many bytes cost no more than other values.
    static let shortByteCount: Int = 64
    /// Atomic because the partitions of one write can be on several shards.
    private let unitCount: Atomic<Int> = Atomic(0)
    private let unitLimit: Int

    init(unitLimit: Int = WorkMeter.limit) {
        self.unitLimit = unitLimit
    }

    static var exceeded: CQLError {
        .invalid(
            message: "The request needs too much CPU time for one write or row; split it, or use fewer function calls, "
                + "conditions or long varint and decimal values")
    }

    /// Resets the meter and returns its units. No other shard may be using it.
    @discardableResult
    func reset() -> Int {
        let count: Int = unitCount.load(ordering: .relaxed)
        unitCount.store(0, ordering: .relaxed)
        return count
    }

    /// Once this has thrown, it throws until the meter is reset.
    func add(_ count: Int) throws(CQLError) {
        if unitCount.wrappingAdd(count, ordering: .relaxed).newValue > unitLimit { throw WorkMeter.exceeded }
    }

    /// Counts a value that is copied, validated, compared or encoded as a key.
    func add(_ value: [UInt8]?, as type: CQLType) throws(CQLError) {
        guard let value, value.count > WorkMeter.shortByteCount else { return try add(WorkMeter.shortByteCount) }
        try add(WorkMeter.traversalCost(value, type))
        if type.containsKind(.decimal) { try addNumbers(in: value, type) }
    }

    /// Counts cells that are sorted and encoded.
    func add(cells: ArraySlice<PendingCell>) throws(CQLError) {
        var count: Int = 0
        for cell in cells {
            let byteCount: Int = (cell.path?.count ?? 0) + (cell.value?.count ?? 0)
            count += 128 + 4 * byteCount
        }
        try add(count)
    }

    func add(literal: Literal, as type: CQLType) throws(CQLError) {
        if type.isBigNumber { try addConversion(of: literal.rawText) }
    }

    /// Counts the long numbers in a JSON value.
    func add(json: JSONValue, as type: CQLType) throws(CQLError) {
        if type.hasBigNumbers { try addNumbers(in: json) }
    }

    /// Counts a call before it runs.
    func add(call function: ScalarFunction, _ arguments: [[UInt8]?]) throws(CQLError) {
        let isPrinted: Bool = function.returnType.kind == .text || function.returnType.kind == .ascii
        var count: Int = 256
        for (type, argument) in zip(function.argumentTypes, arguments) {
            guard let argument else { continue }
            count +=
                function.isAccessor ? WorkMeter.traversalCost(argument, type) : argument.count * WorkMeter.unitsPerByte
            if isPrinted, argument.count > WorkMeter.shortByteCount {
                try addNumbers(in: argument, type)
            } else if type.isBigNumber, Number.types.contains(function.returnType) {
                let digitCount: Int = min(argument.count * 12 / 5, DecimalValue.maximumDigitCount)
                let isSeries: Bool = ["system.exp", "system.log", "system.log10"].contains(function.name)
                count +=
                    isSeries
                    ? 1_800 * WorkMeter.conversionCost(digitCount + 64) : 16 * WorkMeter.conversionCost(digitCount)
            }
        }
        try add(count)
    }

    /// Whether the numbers in a value can be converted to digits within the limit.
    static func canPrint(_ value: RawSpan, as type: CQLType) -> Bool { (try? printingCost(value, type)) ?? 0 <= limit }

    /// The cost of traversing a value once. A collection starts with its element count.
    private static func traversalCost(_ value: [UInt8], _ type: CQLType) -> Int {
        guard type.isCollection else { return value.count }
        let elementCount: Int = value.prefix(4).reduce(0) { $0 << 8 | Int($1) }
        return value.count / 8 + 64 * min(elementCount, value.count / 4)
    }

    /// The cost of converting a number to or from digits.
    private static func conversionCost(_ digitCount: Int) -> Int { digitCount * digitCount / 128 }

    private func addNumbers(in json: JSONValue) throws(CQLError) {
        switch json {
        case .null, .boolean: break
        case .number(let text), .string(let text): try addConversion(of: text)
        case .array(let elements): for element in elements { try addNumbers(in: element) }
        case .object(let members):
            for member in members {
                try addConversion(of: member.name)
                try addNumbers(in: member.value)
            }
        }
    }

    /// Counts the runs of digits in a text.
    private func addConversion(of text: String) throws(CQLError) {
        guard text.utf8.count > WorkMeter.shortByteCount else { return }
        let runs: [Substring.UTF8View] = text.utf8.split { $0 &- UInt8(ascii: "0") > 9 && $0 != UInt8(ascii: ".") }
        // Longer numbers are rejected with a separate message.
        for run in runs where run.count <= 80_000 { try add(WorkMeter.conversionCost(run.count)) }
    }

    private func addNumbers(in value: [UInt8], _ type: CQLType) throws(CQLError) {
        // A malformed value is rejected when it is validated.
        try add((try? WorkMeter.printingCost(value.span.bytes, type)) ?? 0)
    }

    private static func printingCost(_ bytes: RawSpan, _ type: CQLType) throws -> Int {
        if type.isBigNumber {
            return conversionCost(min(bytes.byteCount, ValueValidator.maximumIntegerByteCount) * 12 / 5)
        }
        guard bytes.byteCount > shortByteCount, type.hasBigNumbers else { return 0 }
        let parts: [CQLType] = type.parts
        var total: Int = 0
        switch type {
        case .tuple, .userDefined:
            var reader: TupleReader = TupleReader(bytes)
            for part in parts {
                if let field = try reader.next() { total += try printingCost(field, part) }
            }
        case .vector(let element, let dimension):
            var reader: VectorReader = VectorReader(bytes, elementByteCount: 0, dimension: dimension)
            while let value = try reader.next() { total += try printingCost(value, element) }
        default:
            var reader: CollectionReader = try CollectionReader(bytes, isMap: type.kind == .map)
            var index: Int = 0
            while let value = try reader.next() {
                total += try printingCost(value, parts[index % parts.count])
                index += 1
            }
        }
        return total
    }
}

extension CQLType {
    fileprivate var isBigNumber: Bool { kind == .varint || kind == .decimal }
    fileprivate var hasBigNumbers: Bool { isBigNumber || parts.contains { $0.hasBigNumbers } }
    func containsKind(_ target: ValueKind) -> Bool { kind == target || parts.contains { $0.containsKind(target) } }
}
