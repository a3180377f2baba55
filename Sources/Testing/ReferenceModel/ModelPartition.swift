/// The newest version of a column or of an element.
struct ModelCell {
    /// Nil for a tombstone.
    var value: ModelValue?
    var timestamp: Int64
    /// The period in which it expires.
    var expiry: Int = .max

    /// The newer timestamp wins; then the tombstone, then the expiring cell, then the greater value.
    func supersedes(_ other: ModelCell) -> Bool {
        if timestamp != other.timestamp { return timestamp > other.timestamp }
        guard let mine = value, let theirs = other.value else { return value == nil }
        if expiry != other.expiry { return other.expiry == .max || (expiry != .max && expiry > other.expiry) }
        return theirs.bytes.lexicographicallyPrecedes(mine.bytes)
    }

    func isLive(after deletion: Int64, in period: Int) -> Bool {
        value != nil && timestamp > deletion && period < expiry
    }
}

/// The cells of one row, or the static cells of a partition.
struct ModelRow {
    /// The row marker written by INSERT, which lets a row exist without any value.
    var marker: ModelCell?
    /// The cells, by column name and element. A single-cell column uses the element nil.
    var cells: [String: [ModelValue?: ModelCell]] = [:]
    /// The timestamps up to which whole collections are deleted.
    var collectionDeletions: [String: Int64] = [:]

    mutating func store(_ cell: ModelCell, in column: ModelColumn, at element: ModelValue? = nil) {
        if let stored = cells[column.name]?[element], !cell.supersedes(stored) { return }
        cells[column.name, default: [:]][element] = cell
    }

    mutating func deleteCollection(_ column: ModelColumn, upTo timestamp: Int64) {
        collectionDeletions[column.name] = max(timestamp, collectionDeletions[column.name] ?? .min)
    }

    /// The live elements of a collection, ascending.
    func elements(of column: ModelColumn, after deletion: Int64, in period: Int) -> [(ModelValue, ModelValue)] {
        let deleted: Int64 = max(deletion, collectionDeletions[column.name] ?? .min)
        var live: [(ModelValue, ModelValue)] = []
        for case (let element?, let cell) in cells[column.name] ?? [:] where cell.isLive(after: deleted, in: period) {
            if let value = cell.value { live.append((element, value)) }
        }
        return live.sorted { $0.0 < $1.0 }
    }

    /// Adds the live values of `columns` to a visible row. Returns whether the row has any live data.
    func addLiveValues(
        _ columns: [ModelColumn], after deletion: Int64, in model: ReferenceModel, to row: inout VisibleRow
    )
        -> Bool
    {
        let period: Int = model.period
        var isLive: Bool = marker?.isLive(after: deletion, in: period) ?? false
        for column in columns {
            let deletion: Int64 = max(deletion, model.dropTimes[column.name] ?? .min)
            let cell: ModelCell? = cells[column.name]?[nil]
            if let cell, cell.isLive(after: deletion, in: period) {
                row.values[column.name] = cell.value
                row.cells[column.name] = cell
                isLive = true
            }
            if let cell, cell.value == nil, cell.timestamp > deletion { row.nullCellCount += 1 }
            guard column.type.isMultiCell else { continue }
            let live: [(ModelValue, ModelValue)] = elements(of: column, after: deletion, in: period)
            if live.isEmpty { continue }
            isLive = true
            switch column.type {
            case .list: row.values[column.name] = .list(live.map(\.1))
            case .set: row.values[column.name] = .set(live.map(\.0))
            default: row.values[column.name] = .map(live.flatMap { [$0.0, $0.1] })
            }
        }
        return isLive
    }
}

/// A row as a query sees it, with its key and static columns. Null columns are missing.
struct VisibleRow {
    var values: [String: ModelValue] = [:]
    var cells: [String: ModelCell] = [:]
    /// The number of single-cell columns that were set to null.
    var nullCellCount: Int = 0
}

/// Everything that was ever written to a partition. Nothing is purged.
struct ModelPartition {
    var statics: ModelRow = ModelRow()
    var rows: [[ModelValue]: ModelRow] = [:]
    var deletion: Int64 = .min
    /// Row and range tombstones, each as the relations of its DELETE.
    var rangeDeletions: [(relations: [ModelRelation], timestamp: Int64)] = []

    /// The timestamp up to which a row is deleted.
    func deletion(of clustering: [ModelValue], in table: ModelTable) -> Int64 {
        let key: [String: ModelValue] = Dictionary(uniqueKeysWithValues: zip(table.clustering.map(\.name), clustering))
        return rangeDeletions.reduce(deletion) { latest, range in
            range.timestamp > latest && range.relations.allSatisfy { $0.holds(for: key) } ? range.timestamp : latest
        }
    }
}
