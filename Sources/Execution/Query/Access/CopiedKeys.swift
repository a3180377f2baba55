import CQL
import ChangeFeeds
import Coordination
package import DataModel
import Primitives

/// The primary keys of other tables that a table holds. They have the permissions and masks of those tables.
///
/// Each read looks those tables up in the current schema, so a mask applies to the keys that were copied before it.
/// DROP TABLE leaves masks on the export tables themselves.
package enum CopiedKeys: Equatable, Sendable {
    /// The state table with this name, or a view of it.
    case export(ExportState, tableName: String)
    /// The positions of named consumers. Each partition belongs to one table.
    case consumers

    /// Replaces a position that contains a key. A feed refuses it, so a reader cannot resume at a wrong place.
    package static let maskedPosition: String = "masked"

    /// Only a position within a snapshot contains a key. Readers without UNMASK depend on seeing all others.
    private static let positionMask = ScalarFunction("system.mask_position", [.text], returns: .text) {
        values, _ throws(CQLError) in
        snapshotPosition(in: values[0]) == nil ? values[0] : Array(maskedPosition.utf8)
    }

    /// Returns nil unless the text is a position within a snapshot.
    static func snapshotPosition(in text: [UInt8]?) -> FeedPosition? {
        guard let text, let bytes = Hexadecimal.bytes(of: text), let position = try? FeedPosition(bytes) else {
            return nil
        }
        return position.snapshot == nil ? nil : position
    }

    init?(in table: TableDefinition) {
        if table.id == ChangeConsumers.definition.id {
            self = .consumers
        } else if let state = ExportState(table) {
            self = .export(state, tableName: table.name)
        } else {
            return nil
        }
    }

    func mask(of column: ColumnDefinition) -> ScalarFunction? {
        column.name == "position" && column.type == .text ? CopiedKeys.positionMask : nil
    }

    /// Returns what a role may see of the positions.
    ///
    /// - Parameter partitions: the partition keys that are read, or nil for a scan.
    /// - Throws: `unauthorized` if the role may not read the table at all.
    func access(
        of principal: Principal, keyspace: String, partitions: [[UInt8]]?, in schema: Schema
    ) throws(CQLError) -> MaskAccess {
        guard case .export(let state, let tableName) = self else {
            let tables: [(keyspace: String, name: String)] =
                partitions?.map(CopiedKeys.consumedTable) ?? schema.changeFeeds.map { ($0.base.keyspace, $0.base.name) }
            return tables.map { (keyspace, name) -> MaskAccess in
                let permissions: PermissionSet = principal.permissions(on: .table(keyspace: keyspace, name: name))
                guard permissions.contains(.select) else { return .masked }
                return CopiedKeys.access(toKeysOf: schema.table(keyspace, name), with: permissions)
            }.max() ?? .clear
        }
        if state == .keys, schema.table(keyspace, tableName)?.partitionKey.first?.mask != nil {
            try principal.require(.unmask, on: .table(keyspace: keyspace, name: tableName))
        }
        let exported: TableDefinition? = schema.table(keyspace, state.exportedName(of: tableName))
        let resource: AccessResource = .table(keyspace: keyspace, name: exported?.name ?? tableName)
        let permissions: PermissionSet = principal.permissions(on: resource)
        let access: MaskAccess = CopiedKeys.access(toKeysOf: exported, with: permissions)
        // Masks would not hide the exported keys, which are also in paging states.
        if permissions.contains(.select), state != .keys || access == .clear { return access }
        throw .unauthorized(
            message:
                "User \(principal.role) has no \(permissions.contains(.select) ? "UNMASK" : "SELECT") permission on "
                + "\(resource) or any of its parents, and \(keyspace).\(tableName) holds exported primary keys")
    }

    /// - Parameter table: nil if it has been dropped. Its keys then count as masked.
    private static func access(toKeysOf table: TableDefinition?, with permissions: PermissionSet) -> MaskAccess {
        if let table, (table.partitionKey + table.clustering).allSatisfy({ $0.mask == nil }) { return .clear }
        return MaskAccess(permissions)
    }

    private static func consumedTable(inPartition key: [UInt8]) -> (keyspace: String, name: String) {
        let names: [String] = ((try? PartitionKey.components(of: key.span.bytes, count: 2)) ?? []).map {
            String(decoding: $0, as: UTF8.self)
        }
        return (names.first ?? "", names.last ?? "")
    }
}
