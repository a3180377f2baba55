package import CQL
package import DataModel
import Primitives

/// A function over many rows.
package struct AggregateFunction: Sendable {
    package let name: String
    package let returnType: CQLType
    private let make: @Sendable (Bindings) -> any AggregateState

    package init(_ name: String, returns returnType: CQLType, make: @escaping @Sendable () -> any AggregateState) {
        self.init(name, returns: returnType, forRequest: { _ in make() })
    }

    init(
        _ name: String, returns returnType: CQLType,
        forRequest make: @escaping @Sendable (Bindings) -> any AggregateState
    ) {
        self.name = name
        self.returnType = returnType
        self.make = make
    }

    package func makeState(_ bindings: Bindings) -> any AggregateState { make(bindings) }
}

/// The accumulated state of an aggregate.
package protocol AggregateState: AnyObject {
    /// Adds a row's value. Null values are not added, but `count(*)` receives nil for every row.
    func add(_ value: [UInt8]?) throws(CQLError)
    /// Like `add(_:)`, for bytes that are valid only during the call.
    func add(bytes: UnsafeRawBufferPointer) throws(CQLError)
    func result() throws(CQLError) -> [UInt8]?
}

extension AggregateState {
    package func add(bytes: UnsafeRawBufferPointer) throws(CQLError) { try add([UInt8](bytes)) }
}

/// An aggregate whose partial states can be merged without changing the result. Aggregates that round cannot.
protocol MergeableAggregateState: AggregateState {
    /// Merges another state of the same function, which covers later rows.
    func merge(_ later: any AggregateState) throws(CQLError)
    /// Encodes the state for another node (docs/formats/internode.md).
    func write(to writer: inout ByteWriter)
    /// Merges an encoded state, which covers later rows.
    func merge(from reader: inout ByteReader) throws
}
