import DataModel
import Storage

/// Keeps old values from reappearing when a base row returns to a view key that it left long ago.
///
/// The hidden row has received no deletions meanwhile, and the base table may have purged their tombstones. It can also
/// have cells from writes that the base table has lost, or a check's tombstones for them, which shadow the returning values.
struct StaleValues {
    enum Finding {
        case stale(tombstones: ViewRow)
        /// The row was hidden within the grace period. Either the sender has missed the values, or the row was hidden late,
        /// as after an outage, and their tombstones were older. Only a check can tell.
        case uncertain
        /// The hidden row has cells that win over those of the update. The sender may only have missed them.
        case shadowed
    }

    private let projection: ViewProjection
    private let table: TableStore
    private let now: Int64

    init(_ projection: ViewProjection, table: TableStore, now: Int64) {
        (self.projection, self.table, self.now) = (projection, table, now)
    }

    /// The base table still has every tombstone from this second on.
    private var cutoff: Int64 {
        let options: TableOptions = projection.base.options
        return options.purgesImmediately ? now + 1 : options.gracePeriod.flooredStart(at: now, roundingFloorUp: true)
    }

    /// Whether an update is known, without a disk read, to reveal no such values.
    func areRuledOut(for update: ViewRow) throws -> Bool {
        guard let liveness = update.row.cell(of: HiddenColumn.viewLiveness), liveness.isLive(at: now) else {
            return true
        }
        let replacesAll: Bool = projection.view.regulars.allSatisfy { column in
            guard let cell = update.row.cell(of: column.id) else { return false }
            return cell.path == nil && cell.kind != .columnDeletion && cell.timestamp >= liveness.timestamp
        }
        if replacesAll { return true }
        let command: ReadCommand = ReadCommand(
            partitions: .one(token: update.key.token, key: update.key.partition), slices: [.row(update.key.clustering)])
        let cursor: ReadCursor = table.cursor(command, where: { _ in true })
        while true {
            switch try cursor.step() {
            case .end: return true
            case .blocked: return false
            case .partition: continue
            case .row: return !isRevived(try DecodedRow([UInt8](cursor.row)), by: update, hiddenBefore: now + 1)
            }
        }
    }

    /// Looks for stored cells that would make a revived row differ from its whole-row update; nil if there are none.
    func find(for update: ViewRow) async throws -> Finding? {
        if try areRuledOut(for: update) { return nil }
        let scan: RowScan = RowScan(table, partition: update.key.partition, slices: [.row(update.key.clustering)])
        let stored: DecodedRow = try DecodedRow(try await scan.next()?.body ?? [])
        guard isRevived(stored, by: update, hiddenBefore: now + 1) else { return nil }
        let names: Set<DecodedCell.Name> = Set(update.row.cells.map(\.name))
        var row: DecodedRow = DecodedRow()
        let visible: [DecodedCell] = try RowCorrection.merge(stored, update.row).cells.filter { $0.isLive(at: now) }
        row.cells = visible.filter { !names.contains($0.name) }.map { $0.deleted(at: now) }
        if row.isEmpty {
            let isSame: Bool = visible.elementsEqual(update.row.cells.filter { $0.isLive(at: now) }) {
                $0.name == $1.name && $0.value == $1.value && $0.seconds == $1.seconds
            }
            return isSame ? nil : .shadowed
        }
        guard isRevived(stored, by: update, hiddenBefore: cutoff) else { return .uncertain }
        return .stale(tombstones: ViewRow(table: update.table, key: update.key, row: row))
    }

    private func isRevived(_ stored: DecodedRow, by update: ViewRow, hiddenBefore limit: Int64) -> Bool {
        guard let new = update.row.cell(of: HiddenColumn.viewLiveness) else { return false }
        guard let old = stored.cell(of: HiddenColumn.viewLiveness) else {
            // Values that are newer than the row deletion which hid them outlast its purge.
            if stored.deletion.isNone { return true }
            return stored.deletion.localSeconds < limit && !stored.deletion.covers(new.timestamp)
        }
        return old.seconds < limit && old.timestamp < new.timestamp
    }
}
