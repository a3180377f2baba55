import CQL
import Coordination
import DataModel
import Primitives

/// What a client is shown of a partition whose conditions do not hold: as if it had selected, from the rows that the
/// conditions are about, the columns that they name.
struct ShownPartition {
    /// Those of the conditions in their order, regular ones before static ones; all when one asks whether a row exists.
    let columns: [CompiledColumn]
    private let work: PartitionWork
    private let found: StoredPartition
    /// The static columns that are read: all if the request writes one, otherwise those of the conditions.
    private let statics: [CompiledColumn]
    private let showsRegulars: Bool

    init(_ work: PartitionWork, _ found: StoredPartition, isBatch: Bool) {
        self.work = work
        self.found = found
        var named: [CompiledColumn] = []
        var asksExistence = false
        for step in work.steps {
            switch step.plan.condition {
            case .none: break
            case .exists, .notExists: asksExistence = true
            case .columns(let conditions):
                let all: [CompiledColumn] = conditions.map(\.column)
                for column in all.filter({ $0.kind != .static }) + all.filter({ $0.kind == .static })
                where !named.contains(where: { $0 === column }) {
                    named.append(column)
                }
            }
        }
        let keys: [CompiledColumn] = isBatch ? work.table.partitionKey + work.table.clustering : []
        self.columns = asksExistence ? work.table.columns : keys + named
        let writesStatics: Bool = work.steps.contains { !$0.plan.staticChanges.isEmpty }
        self.statics = writesStatics ? work.table.statics : named.filter { $0.kind == .static }
        self.showsRegulars =
            !asksExistence
            || work.steps.contains { $0.plan.namesRows || $0.plan.restrictions.restrictsClustering }
    }

    /// Each row as the values of `columns`; none when there is nothing.
    func rows() throws -> [[[UInt8]?]] {
        var places: [[UInt8]] = []
        var now: Int64 = 0
        for step in work.steps where step.plan.condition.isPresent {
            now = step.times.nowSeconds
            places += try step.conditionPlaces().compactMap { $0 }
        }
        let hasPlaces: Bool = !places.isEmpty
        if !hasPlaces { places = Array(found.rows.keys) }
        places.sort { ByteOrder.precedes($0, $1) }
        var rows: [[[UInt8]?]] = []
        var last: [UInt8]?
        for place in places where place != last {
            last = place
            let position: CurrentPosition = try found.position(place, work, now: now)
            guard position.regulars.isLive else { continue }
            rows.append(try values(position))
            // Of a partition whose static columns alone matter, the first row.
            if !hasPlaces { break }
        }
        if rows.isEmpty, !statics.isEmpty {
            let position: CurrentPosition = try found.position(nil, work, now: now)
            if position.statics.isLive { rows.append(try values(position)) }
        }
        return rows
    }

    private func values(_ position: CurrentPosition) throws -> [[UInt8]?] {
        var values: [[UInt8]?] = []
        for column in columns {
            let isHidden: Bool =
                column.kind == .static ? !statics.contains { $0 === column } : column.kind == .regular && !showsRegulars
            let value: [UInt8]? = isHidden ? nil : try position.array(column)
            values.append(work.showsMasks ? try column.masked(value, work.steps[0].bindings) : value)
        }
        return values
    }
}

extension StoredPartition {
    /// Stands on a row, or with nil on the partition itself.
    func position(_ clustering: [UInt8]?, _ work: PartitionWork, now: Int64) throws -> CurrentPosition {
        let position = CurrentPosition(work.table)
        try position.keep(
            key: work.key, staticRow: staticRow, clustering: clustering,
            row: clustering.flatMap { rows[$0] } ?? [], now: now)
        return position
    }
}

extension ModificationExecution {
    /// What the conditions are about: the keys of rows, and nil for the static row.
    func conditionPlaces() throws(CQLError) -> [[UInt8]?] {
        let row: [UInt8]? = plan.namesRows ? try clusteringKeys().first : nil
        guard case .columns(let conditions) = plan.condition else { return [row] }
        var places: [[UInt8]?] = []
        if conditions.contains(where: { $0.column.kind != .static }) { places.append(row) }
        if conditions.contains(where: { $0.column.kind == .static }) { places.append(nil) }
        return places
    }
}
