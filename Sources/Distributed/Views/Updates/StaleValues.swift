import Coordination
import DataModel
import Primitives
import Storage

/// Keeps old values from reappearing when a base row returns to a view key that it left long ago.
///
/// The hidden row has received no deletions meanwhile, and the base table may have purged their tombstones.
struct StaleValues {
    private let table: TableStore
    private let now: Int64
    /// The base table still has every tombstone from this second on.
    private let cutoff: Int64

    init(_ projection: ViewProjection, table: TableStore, now: Int64) {
        let options: TableOptions = projection.base.options
        let floor: Int64 = min(options.graceFloorMicroseconds / 1_000_000, now) + 1
        (self.table, self.now) = (table, now)
        cutoff = options.purgesImmediately ? now + 1 : max(now - Int64(options.gcGraceSeconds), floor)
    }

    /// Whether an update is known, without a disk read, to reveal no such values.
    func areRuledOut(for update: ViewRow) throws -> Bool {
        guard update.row.cell(of: HiddenColumn.viewLiveness)?.isLive(at: now) == true else { return true }
        let command: ReadCommand = ReadCommand(
            partitions: .one(token: update.key.token, key: update.key.partition), slices: [.row(update.key.clustering)])
        let cursor: ReadCursor = table.cursor(command, where: { $0.firstDeletionSeconds < cutoff })
        while true {
            switch try cursor.step() {
            case .end: return true
            case .blocked: return false
            case .partition: continue
            case .row: return !isRevived(try DecodedRow([UInt8](cursor.row)), by: update)
            }
        }
    }

    /// Tombstones for the stored values that a whole-row update would reveal but does not contain; nil if there are none.
    func tombstones(for update: ViewRow) async throws -> ViewRow? {
        if try areRuledOut(for: update) { return nil }
        let scan: RowScan = RowScan(table, partition: update.key.partition, slices: [.row(update.key.clustering)])
        let stored: DecodedRow = try DecodedRow(try await scan.next()?.body ?? [])
        guard isRevived(stored, by: update) else { return nil }
        let names: Set<DecodedCell.Name> = Set(update.row.cells.map(\.name))
        var row: DecodedRow = DecodedRow()
        row.cells = stored.cells.filter { $0.isLive(at: now) && !names.contains($0.name) }.map { $0.deleted(at: now) }
        return row.isEmpty ? nil : ViewRow(table: update.table, key: update.key, row: row)
    }

    private func isRevived(_ stored: DecodedRow, by update: ViewRow) -> Bool {
        guard let new = update.row.cell(of: HiddenColumn.viewLiveness) else { return false }
        guard let old = stored.cell(of: HiddenColumn.viewLiveness) else {
            return stored.deletion.localSeconds < cutoff && !stored.deletion.covers(new.timestamp)
        }
        return old.seconds < cutoff && old.timestamp < new.timestamp
    }
}
