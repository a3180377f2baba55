import Cluster
import DataModel
import Primitives

/// Derives the rows of one view from rows of its base table (docs/formats/views.md).
///
/// Cells keep their timestamps, so updates from different base replicas can arrive in any order and more than once.
final class ViewProjection: Sendable {
    let base: TableDefinition
    let view: TableDefinition
    let definition: ViewDefinition
    let baseLayout: KeyLayout
    let viewLayout: KeyLayout
    /// For each column of the view's primary key, its position in that of the base table; nil for the regular column.
    let sources: [Int?]
    /// Where the view's primary key has the base table's partition key. A check needs its bytes to find the base row.
    private let exactPositions: [Int]
    /// With positions in the view's primary key.
    private let restrictions: [ViewDefinition.Restriction]
    /// Whether the cluster's format allows exact keys. Older nodes' checks would remove such rows. On any loop.
    private let keepsExactKeys: @Sendable () -> Bool
    /// Columns that were dropped and added again under the same ID. Clients do not see their older cells.
    private let readdedColumns: [DroppedColumn]
    private let selected: Set<UInt16>
    private let unselected: Set<UInt16>

    /// Nil unless `view` is a view of `base`.
    init?(base: TableDefinition, view: TableDefinition, keepsExactKeys: @escaping @Sendable () -> Bool = { true }) {
        guard let definition = view.view, definition.baseID == base.id else { return nil }
        let (baseLayout, viewLayout): (KeyLayout, KeyLayout) = (KeyLayout(base), KeyLayout(view))
        let sources: [Int?] = viewLayout.columns.map { column in
            baseLayout.columns.firstIndex { $0.name == column.name }
        }
        restrictions = definition.restrictions.map { restriction in
            var moved: ViewDefinition.Restriction = restriction
            moved.columns = restriction.columns.compactMap {
                sources.firstIndex(of: $0 == baseLayout.columns.count ? nil : $0)
            }
            return moved
        }
        guard restrictions.map(\.columns.count) == definition.restrictions.map(\.columns.count) else { return nil }
        (self.base, self.view, self.definition) = (base, view, definition)
        (self.baseLayout, self.viewLayout) = (baseLayout, viewLayout)
        self.sources = sources
        exactPositions = base.partitionKey.compactMap { column in
            viewLayout.columns.firstIndex { $0.name == column.name }
        }
        self.keepsExactKeys = keepsExactKeys
        readdedColumns = base.droppedColumns.filter(\.keepsLaterCells)
        selected = Set(view.regulars.map(\.id))
        unselected = Set(base.regulars.map(\.id)).subtracting(selected)
    }

    /// The views of a schema, ordered by keyspace and name.
    static func all(in schema: Schema, messages: ShardMessages) -> [ViewProjection] {
        let keepsExactKeys: @Sendable () -> Bool = { messages.formats >= FormatVersion.exactViewKeys }
        return schema.sortedTables.compactMap { view in
            guard let baseID = view.view?.baseID else { return nil }
            return schema.keyspaces[view.keyspace]?.tables.values.first { $0.id == baseID }.flatMap {
                ViewProjection(base: $0, view: view, keepsExactKeys: keepsExactKeys)
            }
        }
    }

    /// The key of the base row that a view row stands for; nil if no base row can have it.
    func baseKey(of row: DecodedRow, at key: RowKey) throws(DecodingError) -> RowKey? {
        guard let values = try viewLayout.values(of: key, row) else { return nil }
        var baseValues: [[UInt8]] = baseLayout.columns.map { _ in [] }
        for case (let source?, let value) in zip(sources, values) { baseValues[source] = value }
        return baseLayout.key(of: baseValues)
    }

    /// Returns the view row that a base row implies, including tombstones and expired cells; nil if it has no view key.
    func project(_ row: DecodedRow, at key: RowKey) throws(DecodingError) -> ViewRow? {
        if row.isEmpty { return nil }
        var row: DecodedRow = row
        for old in readdedColumns { row.cells.removeAll { $0.column == old.id && $0.timestamp <= old.droppedAt } }
        let keyCell: DecodedCell? = definition.keyColumnID.flatMap(row.cell)
        guard !row.isEmpty, definition.keyColumnID == nil || keyCell?.kind == .value,
            let baseValues = try baseLayout.values(of: key, row)
        else { return nil }
        let values: [[UInt8]] = sources.map { $0.map { baseValues[$0] } ?? Array(keyCell?.value ?? []) }
        guard restrictions.allSatisfy({ satisfies($0, values) }), let viewKey = viewLayout.key(of: values) else {
            return nil
        }
        var result: DecodedRow = DecodedRow()
        result.deletion = row.deletion
        result.cells.reserveCapacity(row.cells.count)
        if let keyCell {
            result.cells.append(ViewProjection.liveness(of: keyCell, path: nil))
        } else {
            result.marker = row.marker
            for cell in row.cells where cell.kind != .columnDeletion && unselected.contains(cell.column) {
                let path: [UInt8] = HiddenColumn.path(of: Array(cell.path ?? []), in: cell.column)
                result.cells.append(ViewProjection.liveness(of: cell, path: path[...]))
            }
        }
        for index in row.cells.indices where isSelected(row.cells[index]) { result.cells.append(row.cells[index]) }
        // A row that has only tombstones may not know the scale of its key.
        if result.hasValues {
            result.insert(
                viewLayout.writtenCells(
                    of: values, exact: exactPositions, if: keepsExactKeys,
                    timestamp: { self.sourceCell(at: $0, in: row)?.timestamp ?? row.maxTimestamp }))
        }
        return ViewRow(table: view.id, key: viewKey, row: result)
    }

    /// The updates that follow from a change of a base row. `now` is the deletion time of new tombstones, in seconds.
    func updates(
        from old: DecodedRow, to new: DecodedRow, at key: RowKey, now: Int64
    ) throws(DecodingError) -> [ViewRow] {
        let before: ViewRow? = try project(old, at: key)
        var after: ViewRow? = try project(new, at: key)
        if before == after { return [] }
        var updates: [ViewRow] = []
        if let before {
            if before.key != after?.key {
                let update: ViewRow = removal(of: before, by: new, now: now)
                if !update.row.isEmpty { updates.append(update) }
            } else if definition.keyColumnID == nil, let row = after?.row {
                after?.row.insert(ViewProjection.livenessTombstones(before.row, row, base: new, now: now))
            }
        }
        if let after, !after.row.isEmpty { updates.append(after) }
        return updates
    }

    /// Hides the key of a write that arrives after a newer one. Read repair may have copied that key from the partner of a
    /// replica that saw the writes in order.
    func removal(
        ofLate written: [UInt8], from old: DecodedRow, to new: DecodedRow, at key: RowKey, now: Int64
    ) throws(DecodingError) -> ViewRow? {
        if written.isEmpty || old.isEmpty { return nil }
        guard let column = definition.keyColumnID else {
            return try removal(ofDeleted: written, in: new, at: key, now: now)
        }
        guard old.hasSameCell(of: column, as: new), let late = try project(DecodedRow(written), at: key),
            try late.key != project(new, at: key)?.key
        else { return nil }
        let update: ViewRow = removal(of: late, by: new, now: now)
        return update.row.isEmpty ? nil : update
    }

    /// Whether a row got its key by a later expiry at an equal timestamp, or by another scale of a decimal. If it had that
    /// key before, the tombstone from then shadows the update.
    func mayBeShadowed(from old: DecodedRow, to new: DecodedRow) -> Bool {
        if old.isEmpty { return false }
        for case let source? in sources.prefix(view.partitionKey.count) {
            guard let before = baseLayout.writtenValue(at: source, in: old) else { continue }
            if let after = baseLayout.writtenValue(at: source, in: new), after != before { return true }
        }
        guard let column = definition.keyColumnID, let index = new.index(of: column), new.cells[index].ttl > 0,
            let before = old.cell(of: column)
        else { return false }
        return before.timestamp == new.cells[index].timestamp && before.value != new.cells[index].value
    }

    /// The base cell that has the value of a view's key column as written. A scale takes the timestamp of that cell,
    /// because two scales would tie under that of a newer one.
    private func sourceCell(at position: Int, in row: DecodedRow) -> DecodedCell? {
        guard let source = sources[position] else { return definition.keyColumnID.flatMap(row.cell) }
        return baseLayout.writtenCell(at: source, in: row)
    }

    /// Deletes what a write would have added, had it arrived before the deletion of its partition, range or collection.
    private func removal(
        ofDeleted written: [UInt8], in new: DecodedRow, at key: RowKey, now: Int64
    ) throws(DecodingError) -> ViewRow? {
        var deletion: Deletion = new.deletion
        for cell in new.cells where cell.kind == .columnDeletion && unselected.contains(cell.column) {
            deletion = deletion.merged(with: Deletion(timestamp: cell.timestamp, localSeconds: cell.seconds))
        }
        if deletion.isNone { return nil }
        let write: DecodedRow = try DecodedRow(written)
        let isLate: Bool =
            write.marker.map { deletion.covers($0.timestamp) } == true
            || write.cells.contains { $0.kind == .value && deletion.covers($0.timestamp) }
        guard isLate, let late = try project(write, at: key), let current = try project(new, at: key) else {
            return nil
        }
        var row: DecodedRow = DecodedRow()
        row.deletion = new.deletion
        row.cells = ViewProjection.livenessTombstones(late.row, current.row, base: new, now: now)
        return row.isEmpty ? nil : ViewRow(table: view.id, key: late.key, row: row)
    }

    /// Hides a view row without shadowing its values, which are needed if the base row returns to this key.
    private func removal(of before: ViewRow, by new: DecodedRow, now: Int64) -> ViewRow {
        var row: DecodedRow = DecodedRow()
        row.deletion = new.deletion
        if let column = definition.keyColumnID {
            if let winner = new.cell(of: column), var tombstone = before.row.cells.first?.deleted(at: now) {
                // Other replicas may have had this key until just before. At the winner's timestamp it can still win a tie.
                if winner.timestamp > tombstone.timestamp { tombstone.timestamp = winner.timestamp - 1 }
                row.cells = [tombstone]
            }
        } else {
            // Only the scale of a decimal can move such a row, and a deleted row loses its scale. A deletion as new as one of
            // its tombstones would shadow writes that the base table accepts.
            var timestamps: [Int64] = before.row.cells
                .filter { $0.kind == .value && $0.column != HiddenColumn.writtenValues }.map(\.timestamp)
            if let marker = before.row.marker { timestamps.append(marker.timestamp) }
            if let newest = timestamps.max() {
                row.deletion = row.deletion.merged(with: Deletion(timestamp: newest, localSeconds: now))
            }
        }
        return ViewRow(table: view.id, key: before.key, row: row)
    }

    /// Returns tombstones for the elements removed by the deletion of a whole unselected collection.
    ///
    /// They have the timestamp of that deletion, because a check may have raised those of the elements in the view.
    private static func livenessTombstones(_ before: DecodedRow, _ after: DecodedRow, base: DecodedRow, now: Int64)
        -> [DecodedCell]
    {
        let elements: [DecodedCell] = before.cells.filter { cell in
            cell.column == HiddenColumn.viewLiveness && cell.kind == .value && !after.deletion.covers(cell.timestamp)
        }
        if elements.isEmpty { return [] }
        let kept: Set<DecodedCell.Name> = Set(after.cells.map(\.name))
        let deletions: [DecodedCell] = base.cells.filter { $0.kind == .columnDeletion }
        return elements.filter { !kept.contains($0.name) }.map { element in
            var tombstone: DecodedCell = element.deleted(at: now)
            if let deletion = deletions.first(where: { $0.column == element.owner }) {
                tombstone.timestamp = max(tombstone.timestamp, deletion.timestamp)
            }
            return tombstone
        }
    }

    private static func liveness(of cell: DecodedCell, path: ArraySlice<UInt8>?) -> DecodedCell {
        DecodedCell(
            column: HiddenColumn.viewLiveness, path: path, kind: cell.kind, timestamp: cell.timestamp, ttl: cell.ttl,
            seconds: cell.seconds)
    }

    private func isSelected(_ cell: DecodedCell) -> Bool {
        guard cell.column == HiddenColumn.writtenValues else { return selected.contains(cell.column) }
        guard let path = cell.path, path.count > 2 else { return false }
        return selected.contains(cell.owner)
    }

    private func hasElement(_ restriction: ViewDefinition.Restriction, _ values: [[UInt8]]) -> Bool {
        let position: Int = restriction.columns[0]
        let type: CQLType = viewLayout.columns[position].type
        let form: ByteComparableEncoding = ByteComparableEncoding(restriction.comparison.operandType(for: type))
        return restriction.operands.contains { operand in
            // An empty value is not a valid collection, and has no elements.
            (try? type.collection(
                values[position], contains: operand[0], form, inKeys: restriction.comparison == .containsKey)) == true
        }
    }

    private func satisfies(_ restriction: ViewDefinition.Restriction, _ values: [[UInt8]]) -> Bool {
        let positions: [Int] = restriction.columns
        guard let rowSortKey = viewLayout.sortKey(of: positions.map { values[$0] }, at: positions) else { return false }
        var orders: [Int] {
            restriction.operands.compactMap { operand in
                viewLayout.sortKey(of: operand, at: positions).map { Int(ByteOrder.compare(rowSortKey, $0)) }
            }
        }
        return switch restriction.comparison {
        case .contains, .containsKey: hasElement(restriction, values)
        case .equal: orders.contains(0)
        case .notEqual: !orders.contains(0)
        case .less: orders.contains { $0 < 0 }
        case .lessOrEqual: orders.contains { $0 <= 0 }
        case .greater: orders.contains { $0 > 0 }
        case .greaterOrEqual: orders.contains { $0 >= 0 }
        }
    }
}
