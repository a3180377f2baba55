import CQL
import Coordination
import DataModel

/// The current values that a failed lightweight transaction returns: the columns that its conditions name, from the
/// rows that they test.
struct FailedConditionRows {
    /// The condition columns in order, regular before static. All columns if a condition tests a row's existence.
    let columns: [CompiledColumn]
    private let work: PartitionWork
    private let stored: StoredPartition
    /// The static columns that are read: all if the request writes one, otherwise those of the conditions.
    private let statics: [CompiledColumn]
    private let showsRegulars: Bool

    init(_ work: PartitionWork, _ stored: StoredPartition, isBatch: Bool) {
        self.work = work
        self.stored = stored
        var conditionColumns: [CompiledColumn] = []
        var seen: Set<ObjectIdentifier> = []
        var checksExistence = false
        for step in work.steps {
            switch step.plan.condition {
            case .none: break
            case .exists, .notExists: checksExistence = true
            case .columns(let conditions):
                let all: [CompiledColumn] = conditions.map(\.column)
                for column in all.filter({ $0.kind != .static }) + all.filter({ $0.kind == .static })
                where seen.insert(ObjectIdentifier(column)).inserted {
                    conditionColumns.append(column)
                }
            }
        }
        let keys: [CompiledColumn] = isBatch ? work.table.partitionKey + work.table.clustering : []
        self.columns = checksExistence ? work.table.columns : keys + conditionColumns
        let writesStatics: Bool = work.steps.contains { !$0.plan.staticChanges.isEmpty }
        self.statics = writesStatics ? work.table.statics : conditionColumns.filter { $0.kind == .static }
        self.showsRegulars =
            !checksExistence
            || work.steps.contains { $0.plan.namesRows || $0.plan.restrictions.restrictsClustering }
    }

    /// Returns the values of `columns` for each row that exists.
    func rows() throws -> [[[UInt8]?]] {
        var rowKeys: [[UInt8]] = []
        var now: Int64 = 0
        for step in work.steps where step.plan.condition.isPresent {
            now = step.times.nowSeconds
            rowKeys += try step.conditionRowKeys().compactMap { $0 }
        }
        let hasRowKeys: Bool = !rowKeys.isEmpty
        if !hasRowKeys { rowKeys = Array(stored.rows.keys) }
        rowKeys.sort { ByteOrder.precedes($0, $1) }
        var rows: [[[UInt8]?]] = []
        var last: [UInt8]?
        for rowKey in rowKeys where rowKey != last {
            last = rowKey
            let position: CurrentPosition = try stored.position(rowKey, work, now: now)
            guard position.regulars.isLive else { continue }
            rows.append(try values(position))
            // If only static columns are tested, return just the first row.
            if !hasRowKeys { break }
        }
        if rows.isEmpty, !statics.isEmpty {
            let position: CurrentPosition = try stored.position(nil, work, now: now)
            if position.statics.isLive { rows.append(try values(position)) }
        }
        return rows
    }

    private func values(_ position: CurrentPosition) throws -> [[UInt8]?] {
        var values: [[UInt8]?] = []
        let shownStatics = Set(statics.map { ObjectIdentifier($0) })
        for column in columns {
            let isHidden: Bool =
                column.kind == .static
                ? !shownStatics.contains(ObjectIdentifier(column)) : column.kind == .regular && !showsRegulars
            var value: [UInt8]? = isHidden ? nil : try position.array(column)
            if let ended = work.endedFeedMask, column.mask != nil { value = ended.applied(to: value) }
            values.append(work.showsMasks ? try column.masked(value, work.steps[0].bindings) : value)
        }
        return values
    }
}

extension StoredPartition {
    /// Returns a position on a row, or on the static row if `clustering` is nil.
    func position(_ clustering: [UInt8]?, _ work: PartitionWork, now: Int64) throws -> CurrentPosition {
        let position = CurrentPosition(work.table)
        try position.keep(
            key: work.key, staticRow: staticRow, clustering: clustering,
            row: clustering.flatMap { rows[$0] } ?? [], now: now)
        return position
    }
}

extension ModificationExecution {
    /// Returns the clustering keys of the rows that the conditions test, with nil for the static row.
    func conditionRowKeys() throws(CQLError) -> [[UInt8]?] {
        let row: [UInt8]? = plan.namesRows ? try clusteringKeys().first : nil
        guard case .columns(let conditions) = plan.condition else { return [row] }
        var rowKeys: [[UInt8]?] = []
        if conditions.contains(where: { $0.column.kind != .static }) { rowKeys.append(row) }
        if conditions.contains(where: { $0.column.kind == .static }) { rowKeys.append(nil) }
        return rowKeys
    }
}
