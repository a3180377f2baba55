package import CQL

/// The metadata of a statement's bind markers. It is filled in during planning and returned to clients by PREPARE.
package struct MarkerSpecifications: Sendable {
    private var specifications: [Int: ColumnSpecification] = [:]
    private let names: [String?]
    /// For each partition key column, the marker that supplies its value, if any.
    package var partitionKeyMarkers: [Int?]
    /// Meters the work of planning the statement. Copies share it.
    let meter: WorkMeter = WorkMeter()
    /// Copies share this too.
    let functions: FunctionResolver
    /// Set while the conditions and writes of a transaction are planned. Copies share it.
    var transaction: TransactionValues?

    package init(_ markers: [BindMarker], functions: FunctionCatalog = FunctionCatalog()) {
        self.functions = FunctionResolver(functions)
        self.names = markers.map(\.name)
        self.partitionKeyMarkers = []
    }

    package var count: Int { names.count }

    /// A copy for one statement of a batch. It starts empty, so that filling it in does not copy the others' markers.
    var forNestedStatement: MarkerSpecifications {
        var nestedMarkers: MarkerSpecifications = self
        (nestedMarkers.specifications, nestedMarkers.partitionKeyMarkers) = ([:], [])
        return nestedMarkers
    }

    mutating func merge(_ nested: MarkerSpecifications) {
        specifications.merge(nested.specifications) { _, later in later }
        partitionKeyMarkers = nested.partitionKeyMarkers
    }

    /// Records the specification of the marker at `index`. A named marker keeps its own name.
    package mutating func set(_ index: Int, _ specification: ColumnSpecification) {
        guard names.indices.contains(index) else { return }
        var named = specification
        if let name = names[index] { named.name = name }
        specifications[index] = named
    }

    package func name(of index: Int) -> String? { names[index] }

    /// Returns the specifications of all markers. Throws if one has not been recorded by now.
    package func complete() throws(CQLError) -> [ColumnSpecification] {
        var all: [ColumnSpecification] = []
        for index in names.indices {
            guard let specification = specifications[index] else {
                throw .invalid(message: "Cannot infer type of a bind marker; add a type hint in front of it")
            }
            all.append(specification)
        }
        return all
    }

    /// The indexes of the partition key's markers if every key column has one, otherwise empty.
    package var routingIndexes: [UInt16] {
        var indexes: [UInt16] = []
        for marker in partitionKeyMarkers {
            guard let marker, let index = UInt16(exactly: marker) else { return [] }
            indexes.append(index)
        }
        return indexes
    }
}
