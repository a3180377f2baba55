import DataModel
import Primitives
import Testing

@testable import Indexes
@testable import Storage

/// Release 1.0 stored frozen sets in the order in which clients sent them.
@Suite struct UnsortedTermTests {
    @Test func anUnsortedSetHasTheTermOfTheSortedOne() {
        let key = ColumnDefinition(name: "k", kind: .partitionKey, position: 0, type: .int)
        let column = ColumnDefinition(name: "f", id: 1, kind: .regular, type: .set(.tinyint, isMultiCell: false))
        let table = TableDefinition(
            keyspace: "k", name: "t", id: UUID(high: 1, low: 1), columns: [key, column], nextColumnID: 2)
        let index = IndexDefinition(name: "i", id: 7, part: .full)
        let target = IndexTarget(index, on: column, of: table)
        let (sorted, unsorted) = (CollectionValue.list([[1], [2]]), CollectionValue.list([[2], [1]]))
        #expect(target.terms(of: sorted).count == 1 && target.terms(of: unsorted) == target.terms(of: sorted))
        #expect(!target.isPlain, "the hot path encodes a value as it is stored")
        #expect(target.id != index.id, "files with unsorted terms are rebuilt")
    }
}
