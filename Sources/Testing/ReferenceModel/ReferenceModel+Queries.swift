extension ReferenceModel {
    /// Returns the selector of each result column.
    package func selectors(of query: ModelQuery) -> [ModelSelector] {
        query.selectors.isEmpty ? (query.view?.table ?? table).wildcard.map(ModelSelector.column) : query.selectors
    }

    func answer(_ query: ModelQuery) -> [[ModelValue?]] {
        let selectors: [ModelSelector] = selectors(of: query)
        let matchesByPartition: [[VisibleRow]] = source(of: query).map { rows in
            let matches: [VisibleRow] = rows.filter { row in query.relations.allSatisfy { $0.holds(for: row.values) } }
            return query.reversed == nil ? matches : matches.reversed()
        }
        if let ranking = query.ranking {
            return ranking.sorted(inTokenOrder(matchesByPartition)).dropFirst(query.offset ?? 0).prefix(
                query.limit ?? .max
            ).map { row in selectors.map { value(of: $0, in: [row]) } }
        }
        if query.groups.isEmpty, selectors.contains(where: \.isAggregate) {
            return [selectors.map { value(of: $0, in: Array(matchesByPartition.joined())) }]
        }
        let groups: [[VisibleRow]] = matchesByPartition.flatMap { rows in
            self.groups(of: rows, by: query.groups).prefix(query.isDistinct ? 1 : query.perPartitionLimit ?? .max)
        }
        return groups.prefix(query.limit ?? .max).map { group in selectors.map { value(of: $0, in: group) } }
    }

    /// Returns the number of null cells in the live rows that a query's key relations select.
    package func nullCellCount(of query: ModelQuery) -> Int {
        rows(matching: query.relations.filter { $0.columns.allSatisfy(\.isKey) }).reduce(0) { $0 + $1.nullCellCount }
    }

    func rows(matching relations: [ModelRelation]) -> [VisibleRow] {
        var query = ModelQuery()
        query.relations = relations
        return source(of: query).joined().filter { row in relations.allSatisfy { $0.holds(for: row.values) } }
    }

    private func inTokenOrder(_ partitions: [[VisibleRow]]) -> [VisibleRow] {
        func token(_ row: VisibleRow) -> Int64 { ModelToken.of(table.partitionKey.compactMap { row.values[$0.name] }) }
        return partitions.joined().sorted { token($0) < token($1) }
    }

    /// The rows of each partition that a query reads.
    private func source(of query: ModelQuery) -> [[VisibleRow]] {
        guard let view = query.view else { return partitionKeys(for: query, among: Array(partitions.keys)).map(rows) }
        let derived: [[ModelValue]: [VisibleRow]] = view.partitions(of: partitions.keys.flatMap(rows))
        return partitionKeys(for: query, among: Array(derived.keys)).compactMap { derived[$0] }
    }

    /// Partitions named by the query are in key order. Scanned partitions are in token order.
    private func partitionKeys(for query: ModelQuery, among stored: [[ModelValue]]) -> [[ModelValue]] {
        let namedKeys: [[ModelValue]] = ReferenceModel.keys(
            of: (query.view?.table ?? table).partitionKey, in: query.relations)
        guard namedKeys.isEmpty else { return namedKeys }
        return stored.map { (ModelToken.of($0), $0) }.sorted { $0.0 < $1.0 }.map(\.1)
    }

    /// The rows of a partition, in clustering order.
    private func rows(of key: [ModelValue]) -> [VisibleRow] {
        guard let partition = partitions[key] else { return [] }
        var staticRow: VisibleRow = VisibleRow()
        for (column, value) in zip(table.partitionKey, key) { staticRow.values[column.name] = value }
        let hasStatics: Bool = partition.statics.addLiveValues(
            table.statics, after: partition.deletion, in: self, to: &staticRow)
        let (clustering, regulars): ([ModelColumn], [ModelColumn]) = (table.clustering, table.regulars)
        var rows: [VisibleRow] = []
        for (values, stored) in partition.rows.sorted(by: { ReferenceModel.precedes($0.key, $1.key, clustering) }) {
            var row: VisibleRow = staticRow
            for (column, value) in zip(clustering, values) { row.values[column.name] = value }
            let deletion: Int64 = partition.deletion(of: values, in: table)
            if stored.addLiveValues(regulars, after: deletion, in: self, to: &row) { rows.append(row) }
        }
        // Static cells alone make one row, which satisfies no relation on a clustering or regular column.
        return rows.isEmpty && hasStatics ? [staticRow] : rows
    }

    static func precedes(_ left: [ModelValue], _ right: [ModelValue], _ columns: [ModelColumn]) -> Bool {
        guard let index = columns.indices.first(where: { left[$0] != right[$0] }) else { return false }
        return (left[index] < right[index]) == (columns[index].kind == .ascending)
    }

    /// Without GROUP BY, each row is a separate group.
    private func groups(of rows: [VisibleRow], by columns: [ModelColumn]) -> [[VisibleRow]] {
        var groups: [[VisibleRow]] = []
        for row in rows {
            if !columns.isEmpty, let last = groups.last?.last,
                columns.allSatisfy({ last.values[$0.name] == row.values[$0.name] })
            {
                groups[groups.count - 1].append(row)
            } else {
                groups.append([row])
            }
        }
        return groups
    }

    private func value(of selector: ModelSelector, in group: [VisibleRow]) -> ModelValue? {
        switch selector {
        case .column(let column): group.first?.values[column.name]
        case .writeTime(let column): group.first?.cells[column.name].map { .bigint($0.timestamp) }
        case .timeToLive(let column):
            group.first?.cells[column.name].flatMap { $0.expiry == .max ? nil : .int(Int32($0.expiry - period)) }
        case .element(let column, let key): group.first?.values[column.name]?.entries.first { $0.key == key }?.value
        case .count(let column):
            .bigint(Int64(group.count { row in column.map { row.values[$0.name] != nil } ?? true }))
        case .minimum(let column): group.compactMap { $0.values[column.name] }.min()
        case .maximum(let column): group.compactMap { $0.values[column.name] }.max()
        }
    }
}
