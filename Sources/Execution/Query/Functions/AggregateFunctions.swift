package import CQL
package import DataModel
import Primitives

/// The built-in aggregates: `count`, `min`, `max`, `sum`, `avg`.
package enum AggregateFunctions {
    package static let countRows = AggregateFunction("system.count", returns: .bigint) { CountState() }

    package static func isName(_ name: QualifiedName) -> Bool {
        guard name.keyspace == nil || name.keyspace == "system" else { return false }
        return ["count", "min", "max", "sum", "avg"].contains(name.name)
    }

    /// - Parameter displayName: the function's name in error messages.
    package static func resolve(
        _ name: QualifiedName, argument type: CQLType, displayName: String? = nil
    ) throws(CQLError) -> AggregateFunction {
        switch name.name {
        case "count": return countRows
        case "min", "max":
            let isMaximum: Bool = name.name == "max"
            let form = ByteComparableEncoding(type)
            return AggregateFunction("system.\(name.name)", returns: type.frozen) {
                MinMaxState(form, isMaximum: isMaximum)
            }
        default:
            let isAverage: Bool = name.name == "avg"
            if let make = NumberFold.factory(type, isAverage: isAverage) {
                return AggregateFunction("system.\(name.name)", returns: type, make: make)
            }
            let compatible: [CQLType] = Number.types.filter { ScalarFunctions.isAssignable(type, to: $0) }
            if compatible.count == 1, let make = NumberFold.factory(compatible[0], isAverage: isAverage) {
                return AggregateFunction("system.\(name.name)", returns: compatible[0], make: make)
            }
            func signatures(_ types: [CQLType]) -> String {
                types.map { "system.\(name.name) : (\($0.cqlName)) -> \($0.cqlName)" }.joined(separator: ", ")
            }
            guard compatible.isEmpty else {
                throw .invalid(
                    message:
                        "Ambiguous call to function \(displayName ?? name.name) (can be matched by following signatures: "
                        + "\(signatures(compatible))): use type casts to disambiguate")
            }
            throw .invalid(
                message:
                    "Invalid call to function \(displayName ?? name.name), none of its type signatures match (known "
                    + "type signatures: \(signatures(Number.types)))")
        }
    }
}

final class CountState: MergeableAggregateState {
    var count: Int64 = 0

    func add(_ value: [UInt8]?) throws(CQLError) { count &+= 1 }
    func add(bytes: UnsafeRawBufferPointer) { count &+= 1 }
    func merge(_ later: any AggregateState) { count += (later as? CountState)?.count ?? 0 }
    func write(to writer: inout ByteWriter) { writer.write(count) }
    func merge(from reader: inout ByteReader) throws { count &+= try reader.readInt64() }
    func result() throws(CQLError) -> [UInt8]? { SelectorEvaluation.bigint(count) }
}

private final class MinMaxState: MergeableAggregateState {
    private let form: ByteComparableEncoding
    private let isMaximum: Bool
    private var best: [UInt8]?

    init(_ form: ByteComparableEncoding, isMaximum: Bool) {
        self.form = form
        self.isMaximum = isMaximum
    }

    func add(_ value: [UInt8]?) throws(CQLError) {
        if let value, improves(value.span.bytes) { best = value }
    }

    func add(bytes: UnsafeRawBufferPointer) {
        if improves(bytes.bytes) { best = [UInt8](bytes) }
    }

    private func improves(_ value: RawSpan) -> Bool {
        guard let best else { return true }
        let order: Int = form.order(value, best.span.bytes)
        return isMaximum ? order > 0 : order < 0
    }

    func merge(_ later: any AggregateState) throws(CQLError) { try add(try later.result()) }
    func write(to writer: inout ByteWriter) { SelectRun.write(best, to: &writer) }

    func merge(from reader: inout ByteReader) throws {
        let length = Int(Int32(bitPattern: try reader.readUInt32()))
        if length >= 0 { try add(try reader.readArray(length)) }
    }

    func result() throws(CQLError) -> [UInt8]? { best }
}
