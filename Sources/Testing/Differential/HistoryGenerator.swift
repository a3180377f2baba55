import Primitives
import ReferenceModel

/// A table and the events that happen to it. It does not specify how the statements are executed.
struct History {
    enum Event {
        case statement(ModelStatement)
        /// All clocks advance by one period.
        case period
    }

    let table: ModelTable
    /// Whether timestamps only increase, so that purging tombstones changes no result.
    let hasRisingTimestamps: Bool
    let hasViews: Bool
    /// Two columns with a full-text index and one with an index to order by, or none.
    let searchColumns: [ModelColumn]
    let events: [Event]
}

/// Generates a history from a seed.
struct HistoryGenerator {
    /// The number of events in a history.
    private static let length: Int = 500
    /// All periods together are shorter than the default `gc_grace_seconds`.
    private static let periodLimit: Int = 40

    var pools: ValuePools
    private(set) var table: ModelTable = ModelTable(columns: [])
    /// If true, clients supply timestamps, out of order and with ties. If false, the server assigns them, and writes
    /// may be conditional.
    let usesExplicitTimestamps: Bool
    let hasCounters: Bool
    /// One in this many writes has a TTL.
    let ttlOneIn: Int
    /// One in this many writes is a DELETE.
    let deletionOneIn: Int
    private(set) var defaultTTLPeriods: Int = 0
    var writeCount: Int = 0
    /// The keys of the most recent single-row writes.
    var recentRows: [[ModelRelation]] = []
    private var columnCount: Int = 0
    private var periodCount: Int = 0
    private let hasViews: Bool
    private var views: [ModelView] = []
    private let hasSearch: Bool
    private(set) var searchColumns: [ModelColumn] = []

    init(seed: UInt64, hasViews: Bool, hasSearch: Bool = false) {
        self.hasSearch = hasSearch
        self.hasViews = hasViews
        var pools: ValuePools = ValuePools(SeededGenerator(seed: seed))
        self.hasCounters = pools.random.oneIn(12) && !hasViews && !hasSearch
        self.usesExplicitTimestamps = !hasCounters && pools.random.oneIn(2)
        self.ttlOneIn = pools.pick([2, 5, 1_000])
        self.deletionOneIn = pools.pick([3, 6, 25])
        self.pools = pools
    }

    mutating func history() -> History {
        drawTable()
        if hasSearch { searchColumns = drawSearchColumns() }
        table.columns += searchColumns
        let first: ModelTable = table
        var events: [History.Event] = []
        while events.count < HistoryGenerator.length {
            if hasViews, views.count < 3, pools.random.oneIn(views.isEmpty ? 1 : 3) {
                views.append(view(named: "view\(views.count)"))
                events.append(.statement(.createView(views[views.count - 1])))
            }
            for _ in 0..<(1 + pools.random.below(pools.pick([4, 12, 60]))) {
                // Clients retry, so some writes are repeated.
                let count: Int = pools.random.oneIn(10) ? pools.pick([2, 5]) : 1
                events += [History.Event](repeating: .statement(write()), count: count)
            }
            if pools.random.oneIn(3), periodCount < HistoryGenerator.periodLimit {
                periodCount += 1
                events.append(.period)
            }
            if pools.random.oneIn(5), let change = schemaChange() { events.append(.statement(change)) }
            if usesExplicitTimestamps, pools.random.oneIn(30) { events += dropAndAdd().map(History.Event.statement) }
            for _ in 0..<(1 + pools.random.below(20)) {
                if hasSearch, !pools.random.oneIn(8) {
                    events.append(.statement(.select(search())))
                } else {
                    events.append(.statement(.select(hasViews ? viewQuery() : query())))
                }
            }
        }
        return History(
            table: first, hasRisingTimestamps: !usesExplicitTimestamps, hasViews: hasViews,
            searchColumns: searchColumns,
            events: events)
    }

    private mutating func viewQuery() -> ModelQuery {
        let (view, base, rows): (ModelView, ModelTable, [[ModelRelation]]) = (pools.pick(views), table, recentRows)
        (table, recentRows) = (view.table, [])
        defer { (table, recentRows) = (base, rows) }
        var query: ModelQuery = query()
        query.view = view
        return query
    }

    private mutating func drawTable() {
        let keyCount: Int = pools.pick([1, 1, 2])
        let clusteringCount: Int = pools.pick([0, 1, 1, 2, 2, 3])
        let partitionCount: Int = clusteringCount == 0 ? pools.pick([6, 40]) : pools.pick([1, 3, 3, 16])
        for _ in 0..<keyCount { add(.partitionKey, count: keyCount == 1 ? partitionCount : 1 + partitionCount / 5) }
        for _ in 0..<clusteringCount {
            add(
                pools.pick([.ascending, .descending]),
                count: clusteringCount == 1 ? pools.pick([4, 60]) : pools.pick([2, 5]))
        }
        if clusteringCount > 0 { for _ in 0..<pools.pick([0, 0, 1, 2]) { add(.static, count: 3) } }
        for _ in 0..<pools.pick([1, 2, 3, 5]) { add(.regular, count: pools.pick([2, 5])) }
    }

    @discardableResult
    private mutating func add(_ kind: ModelColumn.Kind, count: Int) -> ModelColumn {
        let scalars: [ModelType] = [.int, .int, .int, .text, .text, .bigint, .varint, .double, .blob, .boolean]
        var type: ModelType = pools.pick(scalars)
        let collection: ModelType = pools.pick([.list(type), .set(type), .map(type, pools.pick(scalars))])
        if kind == .static || kind == .regular {
            type =
                hasCounters
                ? .counter : pools.pick([type, type, type, type, collection, collection, .frozen(collection)])
        } else if pools.random.oneIn(10) {
            type = .frozen(collection)
        }
        columnCount += 1
        let prefix: String = [.partitionKey: "k", .static: "s", .regular: "v"][kind] ?? "c"
        let column: ModelColumn = ModelColumn("\(prefix)\(columnCount)", type, kind)
        table.columns.append(column)
        pools.fill(column, count: count)
        return column
    }

    private mutating func schemaChange() -> ModelStatement? {
        switch pools.random.below(10) {
        case 0..<4:
            return .addColumn(add(table.clustering.isEmpty || !pools.random.oneIn(4) ? .regular : .static, count: 3))
        case 4..<7:
            guard table.regulars.count(where: { !searchColumns.contains($0) }) > 1, !hasViews else { return nil }
            let column: ModelColumn = pools.pick(
                (table.regulars + table.statics).filter { !searchColumns.contains($0) })
            table.columns.removeAll { $0 == column }
            return .dropColumn(column, timestamp: nil)
        case 7..<9:
            guard !hasCounters else { return nil }
            defaultTTLPeriods = pools.random.below(3)
            return .defaultTTLPeriods(defaultTTLPeriods)
        default: return .truncate
        }
    }

    /// Drops a column up to a recent timestamp, and adds it again.
    private mutating func dropAndAdd() -> [ModelStatement] {
        guard table.regulars.count(where: { !searchColumns.contains($0) }) > 1, !hasViews else { return [] }
        let column: ModelColumn = pools.pick((table.regulars + table.statics).filter { !searchColumns.contains($0) })
        return [.dropColumn(column, timestamp: Int64(writeCount / 6 * 10_000)), .addColumn(column)]
    }

    /// Returns an equality on each column, or sometimes an IN, whose list may be empty or have duplicates.
    mutating func equalities(_ columns: [ModelColumn], allowsIn: Bool) -> [ModelRelation] {
        columns.map { column in
            guard allowsIn, pools.random.oneIn(6) else { return .compare(column, .equal, pools.value(of: column)) }
            return .among(column, (0..<pools.pick([0, 1, 2, 2, 3, 3, 6])).map { _ in pools.value(of: column) })
        }
    }

    /// Relations that select clustering ranges: equalities on a prefix, then bounds on one column or on a tuple.
    mutating func slice(allowsIn: Bool) -> [ModelRelation] {
        let clustering: [ModelColumn] = table.clustering
        let prefixCount: Int = pools.random.below(clustering.count + 1)
        var relations: [ModelRelation] = equalities(Array(clustering.prefix(prefixCount)), allowsIn: allowsIn)
        let rest: [ModelColumn] = Array(clustering.dropFirst(prefixCount))
        guard let next = rest.first else { return relations }
        let isTuple: Bool = pools.random.oneIn(4)
        for side: [ModelOperator] in [[.greater, .atLeast], [.less, .atMost]] where !pools.random.oneIn(3) {
            let columns: [ModelColumn] = Array(rest.prefix(1 + pools.random.below(rest.count)))
            relations.append(
                isTuple
                    ? .tuple(columns, pools.pick(side), columns.map { pools.value(of: $0) })
                    : .compare(next, pools.pick(side), pools.value(of: next)))
        }
        return relations
    }

    mutating func filter(on column: ModelColumn) -> ModelRelation {
        switch column.type {
        case .list(let element), .set(let element): .contains(column, pools.part(element))
        case .map(let key, let value):
            pools.pick([
                .contains(column, pools.part(value)), .containsKey(column, pools.part(key)),
                .entry(column, key: pools.part(key), value: pools.part(value)),
            ])
        default:
            .compare(
                column, column.type.isScalar && pools.random.oneIn(3) ? pools.pick(ModelOperator.allCases) : .equal,
                pools.value(of: column))
        }
    }
}
