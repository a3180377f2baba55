import Coordination
import DataModel
import Primitives
import Storage

/// A part of a base table or a view that needs a check, usually one row.
struct Suspect: Hashable, Sendable {
    enum Extent: UInt8, Sendable {
        case row, partition
        /// The table and its counterparts. The partition key is the table's ID.
        case table
    }

    let table: UUID
    let key: RowKey
    let extent: Extent

    private static let clusteringByteLimit: Int = 16 << 10

    init(table: UUID, _ key: RowKey, _ extent: Extent = .row) {
        self.table = table
        self.extent = key.clustering.count > Suspect.clusteringByteLimit ? .partition : extent
        self.key = self.extent == .row ? key : RowKey(partition: key.partition, clustering: [])
    }

    init(wholeOf table: UUID) { self.init(table: table, RowKey(partition: table.bytes, clustering: []), .table) }

    /// The suspects for a mutation of a base table that a replica has missed.
    static func all(in change: BaseChange, of base: TableDefinition) -> [Suspect] {
        if change.ranges.isEmpty { return change.keys.map { Suspect(table: base.id, $0) } }
        return [
            Suspect(
                table: base.id, RowKey(partition: change.partition, clustering: []),
                base.clustering.isEmpty ? .row : .partition)
        ]
    }

    /// The suspect for a view update that may not take effect. A row that no view replica has is found only from its base row.
    init(_ update: ViewRow, _ projection: ViewProjection) {
        if update.row.hasValues, let base = try? projection.baseKey(of: update.row, at: update.key) {
            self.init(table: projection.base.id, base)
        } else {
            self.init(table: update.table, update.key)
        }
    }
}
