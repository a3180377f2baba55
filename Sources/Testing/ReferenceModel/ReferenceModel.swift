/// A plain in-memory implementation of CQL's data semantics for one table.
///
/// It imports nothing, so that it shares no code with the engine. It keeps every tombstone, and answers a query by
/// filtering all rows. Time passes in whole periods, and every TTL is a number of periods.
package struct ReferenceModel {
    /// Much longer than a history takes to run, so that statement execution time never affects expiration.
    package static let periodSeconds: Int = 10_000

    package private(set) var table: ModelTable
    private(set) var partitions: [[ModelValue]: ModelPartition] = [:]
    private(set) var period: Int = 0
    /// The timestamps up to which the cells of columns are dropped.
    private(set) var dropTimes: [String: Int64] = [:]
    private var defaultTTLPeriods: Int = 0
    /// Models the server's timestamps.
    private var clock: Int64 = 0
    /// Orders the elements of lists.
    private var listPosition: Int64 = 0

    package init(table: ModelTable) {
        self.table = table
    }

    package mutating func advancePeriod() { period += 1 }

    /// Returns the rows of a query, `[applied]` alone for a conditional write, `branch()` for a transaction, and
    /// nothing otherwise.
    package mutating func execute(_ statement: ModelStatement) -> [[ModelValue?]] {
        clock += 2
        switch statement {
        case .write(let write):
            guard let condition = write.condition else {
                apply(write)
                break
            }
            let isApplied: Bool = holds(condition, of: write)
            if isApplied { apply(write) }
            return [[write.isTransaction ? .int(isApplied ? 1 : 0) : .boolean(isApplied)]]
        case .batch(let writes, _): for write in writes { apply(write) }
        case .select(let query): return answer(query)
        case .addColumn(let column): table.columns.append(column)
        case .dropColumn(let column, let timestamp):
            table.columns.removeAll { $0 == column }
            dropTimes[column.name] = max(timestamp ?? .max, dropTimes[column.name] ?? .min)
        case .defaultTTLPeriods(let periods): defaultTTLPeriods = periods
        case .createView: break
        case .truncate: partitions = [:]
        }
        return []
    }

    /// Applies a change from a feed. The clustering key matters only for markers and regular cells.
    package mutating func replay(_ change: ModelFeedChange, at key: [ModelValue], _ clustering: [ModelValue]) {
        partitions[key, default: ModelPartition()].replay(change, at: clustering, in: table)
    }

    private func holds(_ condition: ModelWrite.Condition, of write: ModelWrite) -> Bool {
        if case .column(let test) = condition {
            return test.holds(for: rows(matching: write.key).first?.values ?? [:], inTransaction: write.isTransaction)
        }
        var query: ModelQuery = ModelQuery()
        query.relations = write.key
        if case .holds(let relation) = condition { query.relations.append(relation) }
        if case .notExists = condition { return answer(query).isEmpty }
        return !answer(query).isEmpty
    }

    private mutating func apply(_ write: ModelWrite) {
        let ttlPeriods: Int = write.ttlPeriods ?? defaultTTLPeriods
        let cell: ModelCell = ModelCell(
            value: .boolean(true), timestamp: write.timestamp ?? clock,
            expiry: ttlPeriods == 0 ? .max : period + ttlPeriods
        )
        let clusteringRelations: [ModelRelation] = write.key.filter { $0.columns[0].isClustering }
        for key in ReferenceModel.keys(of: table.partitionKey, in: write.key) {
            var partition: ModelPartition = partitions[key] ?? ModelPartition()
            defer { partitions[key] = partition }
            if write.verb == .delete, write.changes.isEmpty {
                if clusteringRelations.isEmpty {
                    partition.deletion = max(partition.deletion, cell.timestamp)
                } else {
                    partition.rangeDeletions.append((clusteringRelations, cell.timestamp))
                }
                continue
            }
            let clusterings: [[ModelValue]] = ReferenceModel.keys(of: table.clustering, in: write.key)
            // An empty IN changes nothing, static columns included.
            if clusterings.isEmpty, !clusteringRelations.isEmpty { continue }
            for (column, change) in write.changes where column.kind == .static {
                apply(change, column, cell, to: &partition.statics, after: partition.deletion)
            }
            for clustering in clusterings {
                var row: ModelRow = partition.rows[clustering] ?? ModelRow()
                if write.verb == .insert, row.marker.map(cell.supersedes) ?? true { row.marker = cell }
                for (column, change) in write.changes where column.kind == .regular {
                    apply(change, column, cell, to: &row, after: partition.deletion(of: clustering, in: table))
                }
                partition.rows[clustering] = row
            }
        }
    }

    /// - Parameters:
    ///   - template: has the timestamp and expiry of the write.
    ///   - deletion: the timestamp up to which the row is deleted.
    private mutating func apply(
        _ change: ModelChange, _ column: ModelColumn, _ template: ModelCell, to row: inout ModelRow,
        after deletion: Int64
    ) {
        func cell(_ value: ModelValue?) -> ModelCell {
            ModelCell(value: value, timestamp: template.timestamp, expiry: template.expiry)
        }
        switch (change, column.type) {
        case (.assign(let value), let type) where type.isMultiCell:
            row.deleteCollection(column, upTo: template.timestamp - 1)
            if let value { apply(.add(value), column, template, to: &row, after: deletion) }
        case (.delete, let type) where type.isMultiCell: row.deleteCollection(column, upTo: template.timestamp)
        case (.assign(let value), _): row.store(cell(value), in: column)
        case (.compute(let use, let sum), _):
            var visible = VisibleRow()
            _ = row.addLiveValues(table.regulars, after: deletion, in: self, to: &visible)
            row.store(cell(sum.result(use, for: column, in: visible.values)), in: column)
        case (.delete, _): row.store(cell(nil), in: column)
        case (.add(.bigint(let delta)), .counter):
            var sum: Int64 = delta
            if case .bigint(let count) = row.cells[column.name]?[nil]?.value { sum &+= count }
            row.cells[column.name] = [nil: cell(.bigint(sum))]
        case (.add(let list), .list):
            for value in list.elements {
                listPosition += 1
                row.store(cell(value), in: column, at: .bigint(listPosition))
            }
        case (.prepend(let list), _):
            for value in list.elements.reversed() {
                listPosition += 1
                row.store(cell(value), in: column, at: .bigint(-listPosition))
            }
        case (.add(let set), .set): for element in set.elements { row.store(cell(.blob([])), in: column, at: element) }
        case (.add(let map), _): for (key, value) in map.entries { row.store(cell(value), in: column, at: key) }
        case (.remove(let list), .list):
            for (position, value) in row.elements(of: column, after: deletion, in: period)
            where list.elements.contains(value) { row.store(cell(nil), in: column, at: position) }
        case (.remove(let keys), _): for key in keys.elements { row.store(cell(nil), in: column, at: key) }
        case (.put(let key, let value), _): row.store(cell(value), in: column, at: key)
        }
    }

    /// Returns all combinations of the columns' = and IN values, ascending. Empty if a column has neither.
    static func keys(of columns: [ModelColumn], in relations: [ModelRelation]) -> [[ModelValue]] {
        columns.reduce([[]]) { prefixes, column in
            var values: [ModelValue] = []
            for relation in relations where relation.columns == [column] {
                if case .compare(_, .equal, let value) = relation { values = [value] }
                if case .among(_, let listed) = relation { values = Set(listed).sorted() }
            }
            return prefixes.flatMap { prefix in values.map { prefix + [$0] } }
        }
    }
}
