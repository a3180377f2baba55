import DataModel
import Primitives
import ReferenceModel

/// Generates a configuration for a history: the cluster, table options, indexes, maintenance, and statement routes.
struct ScriptGenerator {
    private static let compactions: [String] = [
        "'UnifiedCompactionStrategy'", "'SizeTieredCompactionStrategy', 'enabled': false",
        "'UnifiedCompactionStrategy', 'scaling_parameters': 'L2', 'min_sstable_size': '0B', 'base_shard_count': 8",
        "'LeveledCompactionStrategy'", "'TimeWindowCompactionStrategy', 'compaction_window_unit': 'HOURS'",
    ]

    private static let sasi: String = " USING 'org.apache.cassandra.index.sasi.SASIIndex'"

    private let allowsSwitches: Bool
    private var pools: ValuePools
    private let history: History
    private var script: Script
    private var columns: [ModelColumn]
    /// The node that restarted last, which has missed writes.
    private var staleNode: Int = 0
    private var indexes: [(name: String, column: ModelColumn)] = []
    /// The suffix of CREATE INDEX for each kind of index that the script uses.
    private let indexKinds: [String]
    /// One in this many steps is followed by maintenance.
    private let maintenanceOneIn: Int

    /// - Parameter nodeCount: nil to draw it, with the replication factor.
    init(_ history: History, seed: UInt64, allowsSwitches: Bool, nodeCount: Int? = nil) {
        var pools: ValuePools = ValuePools(SeededGenerator(seed: seed))
        let drawn: (Int, Int) = pools.pick([(1, 1), (1, 1), (1, 1), (3, 3), (3, 3), (3, 1), (4, 3)])
        let (nodeCount, factor): (Int, Int) = nodeCount.map { ($0, $0 < 3 ? 1 : 3) } ?? drawn
        var options: [String] = [
            "compaction = {'class': \(pools.pick(ScriptGenerator.compactions))}",
            "compression = {'class': '\(pools.pick(["LZ4", "Zstd"]))Compressor', 'chunk_length_in_kb': \(pools.pick([1, 16]))}",
            "read_repair = '\(pools.pick(["NONE", "NONE", "BLOCKING"]))'",
        ]
        if history.hasRisingTimestamps, pools.random.oneIn(2) {
            options.append("gc_grace_seconds = \(history.hasViews ? 5_000 : 0)")
        }
        self.script = Script(
            seed: seed, nodeCount: nodeCount, replicationFactor: factor, shardCount: pools.pick([1, 2, 3]),
            hasSmallLimits: !pools.random.oneIn(3) && allowsSwitches, table: history.table, tableOptions: options,
            hasViews: history.hasViews)
        self.indexKinds = pools.pick([[], [""], [" USING 'sai'"], [ScriptGenerator.sasi], ["", " USING 'sai'"]])
        self.maintenanceOneIn = pools.pick([8, 25, 25, 200])
        self.allowsSwitches = allowsSwitches
        self.pools = pools
        self.history = history
        self.columns = history.table.columns
    }

    mutating func draw() -> Script {
        for column in history.searchColumns { createSearchIndex(on: column) }
        for _ in 0..<pools.pick([0, 2, 20]) { addIndex() }
        for event in history.events {
            switch event {
            case .period: script.steps.append(.period)
            case .statement(let statement): add(statement)
            }
            if pools.random.oneIn(maintenanceOneIn) { maintain() }
            if pools.random.oneIn(60) { addIndex() }
            if !history.searchColumns.isEmpty, pools.random.oneIn(100) {
                createSearchIndex(on: pools.pick(history.searchColumns))
            }
            if pools.random.oneIn(200), !indexes.isEmpty { dropIndexes(on: pools.pick(indexes).column) }
            if script.replicationFactor > 1, pools.random.oneIn(25) {
                for case .kill(let node) in script.steps { staleNode = node }
                script.steps.append(
                    pools.random.oneIn(3) ? .recover : .kill(node: pools.random.below(script.nodeCount)))
            }
            if script.nodeCount == 1, pools.random.oneIn(300) { script.steps += [.kill(node: 0), .recover] }
        }
        return script
    }

    private mutating func add(_ statement: ModelStatement) {
        var (isQuery, isPaged): (Bool, Bool) = (false, false)
        switch statement {
        case .addColumn(let column): columns.append(column)
        case .dropColumn(let column, _):
            dropIndexes(on: column)
            columns.removeAll { $0 == column }
        case .select(let query): (isQuery, isPaged) = (true, query.ranking == nil)
        default: break
        }
        let route: Script.Route = Script.Route(
            node: isQuery && pools.random.oneIn(2) ? staleNode : pools.random.below(script.nodeCount),
            consistency: script.replicationFactor > 1 ? .quorum : .one,
            isPrepared: pools.random.oneIn(2), pageSize: isPaged ? pools.pick([nil, 1, 2, 3, 10, 5_000, 5_000]) : nil,
            usesHotPath: !pools.random.oneIn(4) || !allowsSwitches)
        script.steps.append(.statement(statement, route))
        if case .createView(let view) = statement {
            let options: String = script.tableOptions.joined(separator: " AND ")
            script.steps.append(.neutral("ALTER MATERIALIZED VIEW \(view.name) WITH \(options)"))
        }
        // An unprepared statement takes the hot path only from its second execution.
        if isQuery, !route.isPrepared, pools.random.oneIn(2) { script.steps.append(.statement(statement, route)) }
    }

    private mutating func maintain() {
        let node: Int = pools.random.below(script.nodeCount)
        script.steps.append(pools.random.oneIn(5) ? .compact(node: node) : .flush(node: node))
    }

    /// Recreates the index, so that searches encounter rows that are not indexed yet.
    private mutating func createSearchIndex(on column: ModelColumn) {
        let options: String = column == history.searchColumns.last ? "" : " WITH OPTIONS = \(ModelSearch.options)"
        script.steps.append(.neutral("DROP INDEX IF EXISTS by_\(column.name)"))
        script.steps.append(.neutral("CREATE INDEX by_\(column.name) ON t (\(column.name)) USING 'sai'\(options)"))
    }

    private mutating func addIndex() {
        guard !indexKinds.isEmpty, !columns.contains(where: { $0.type == .counter }) else { return }
        let column: ModelColumn = pools.pick(
            columns.filter { $0.kind != .partitionKey || history.table.partitionKey.count > 1 })
        let kind: String = pools.pick(indexKinds)
        if history.searchColumns.contains(column) || indexes.contains(where: { $0.column == column }) { return }
        if kind == ScriptGenerator.sasi, !column.type.isScalar || column.kind == .partitionKey { return }
        var target: String = column.name
        switch column.type {
        case .frozen: target = "FULL(\(target))"
        case .map: target = "\(pools.pick(["KEYS", "VALUES", "ENTRIES"]))(\(target))"
        default: break
        }
        if kind.utf8.contains(UInt8(ascii: "'")), column.type == .blob { return }
        let name: String = "i\(script.steps.count)"
        indexes.append((name, column))
        script.steps.append(.neutral("CREATE \(kind.isEmpty ? "" : "CUSTOM ")INDEX \(name) ON t (\(target))\(kind)"))
    }

    private mutating func dropIndexes(on column: ModelColumn) {
        for index in indexes where index.column == column {
            script.steps.append(.neutral("DROP INDEX IF EXISTS \(index.name)"))
        }
        indexes.removeAll { $0.column == column }
    }
}
