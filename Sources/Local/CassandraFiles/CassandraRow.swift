package import DataModel

/// One item in the sequence that a data file contains.
package enum CassandraItem: Sendable {
    case partition(key: [UInt8], deletion: Deletion)
    /// A regular row, or the static row, which comes first.
    case row(CassandraRow)
    case marker(CassandraMarker)
    case partitionEnd
}

/// A row as Cassandra stores it, with columns numbered as in the SSTable's serialization header.
package struct CassandraRow: Sendable {
    package var isStatic: Bool
    /// A nil element is a null, which occurs only in compact storage tables.
    package var clustering: [[UInt8]?] = []
    package var marker: RowMarker?
    package var deletion: Deletion = .none
    /// Sorted by column. A multi-cell column's tombstone precedes its cells.
    package var cells: [CassandraCell] = []
    /// The storage for the cells' paths and values.
    package var bytes: [UInt8] = []
}

package struct CassandraCell: Sendable {
    package enum Kind: Sendable { case live, tombstone, columnDeletion }

    package var column: Int
    package var kind: Kind
    package var timestamp: Int64
    /// 0 for none.
    package var ttl: UInt32 = 0
    /// When the cell expires or was deleted, or `.max` if neither.
    package var seconds: Int64 = .max
    /// Set for an element of a multi-cell column.
    package var path: Range<Int>?
    package var value: Range<Int> = 0..<0
}

/// A range tombstone marker: one bound of a range, or the boundary between two adjacent ranges.
package struct CassandraMarker: Sendable {
    package struct Bound: Sendable {
        package var clustering: [[UInt8]?]
        /// Whether rows that begin with `clustering` are before the bound.
        package var isAfter: Bool
    }

    package var bound: Bound
    /// The deletion of the range that ends here.
    package var ending: Deletion?
    /// The deletion of the range that starts here.
    package var beginning: Deletion?
}
