package import DataModel

/// The size of a collection as Cassandra's guardrails count it.
package struct CollectionSize {
    /// The timestamp, TTL and deletion time of a cell.
    static let cellOverheadByteCount: Int = 20

    package private(set) var cellCount: Int = 0
    package private(set) var byteCount: Int = 0

    package init() {}

    package static func applies(to type: CQLType) -> Bool { type.isCollection }

    /// - Parameter count: the size of the cell's path and value.
    package mutating func addCell(byteCount count: Int) {
        cellCount += 1
        byteCount += CollectionSize.cellOverheadByteCount + count
    }
}
