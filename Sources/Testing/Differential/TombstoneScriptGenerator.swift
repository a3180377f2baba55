import DataModel
import Primitives
import ReferenceModel

/// What the default tombstone thresholds make of a read.
enum TombstoneOutcome {
    case quiet, warning, failure

    static let warningThreshold: Int = 1_000
    static let failureThreshold: Int = 100_000

    /// Only a plain read fails. A filter, aggregate or ranking counts in internal pages, which the scripts never fill.
    init(of query: ModelQuery, nullCellCount: Int) {
        let isPlain: Bool = query.ranking == nil && !query.allowsFiltering && query.selectors.isEmpty
        if isPlain, nullCellCount > TombstoneOutcome.failureThreshold {
            self = .failure
        } else {
            self = nullCellCount > TombstoneOutcome.warningThreshold ? .warning : .quiet
        }
    }
}

/// Generates a script that reads just below and above the default tombstone thresholds, although it deletes nothing.
///
/// The rows of one partition have null columns, which count. Those of another have assigned collections, which do not.
struct TombstoneScriptGenerator {
    private static let rowsPerWrite: Int = 100
    /// More than the rows of a partition.
    private static let pageSize: Int32 = 10_000

    private let key = ModelColumn("k", .int, .partitionKey)
    private let clustering = ModelColumn("c", .int, .ascending)
    private let price = ModelColumn("price", .int, .regular)
    private let nulls: [ModelColumn]
    private let collections: [ModelColumn]
    private let allowsSwitches: Bool
    private var pools: ValuePools
    private var script: Script

    init(seed: UInt64, allowsSwitches: Bool) {
        var pools = ValuePools(SeededGenerator(seed: seed))
        // An internal page of 5,000 rows stays below the failure threshold.
        let width: Int = pools.pick([16, 18, 19])
        self.nulls = (0..<width).map { ModelColumn("n\($0)", pools.pick([.int, .frozen(.set(.int))]), .regular) }
        self.collections = (0..<width).map {
            ModelColumn("v\($0)", pools.pick([.list(.int), .set(.int), .map(.int, .int)]), .regular)
        }
        let nodeCount: Int = pools.pick([1, 3])
        self.script = Script(
            seed: seed, nodeCount: nodeCount, replicationFactor: nodeCount, shardCount: pools.pick([1, 2]),
            hasSmallLimits: false, table: ModelTable(columns: [key, clustering, price] + nulls + collections),
            tableOptions: [], checksTombstones: true)
        self.allowsSwitches = allowsSwitches
        self.pools = pools
    }

    mutating func draw() -> Script {
        script.steps.append(.neutral("CREATE INDEX ON t (price) USING 'sai'"))
        let partitions: [ModelRelation] = [0, 1].map { .compare(key, .equal, .int($0)) }
        for (partition, columns) in zip(partitions, [nulls, collections]) { fill(partition, columns: columns) }
        for node in 0..<script.nodeCount where pools.random.oneIn(2) { script.steps.append(.flush(node: node)) }
        for partition in partitions {
            for threshold in [TombstoneOutcome.warningThreshold, TombstoneOutcome.failureThreshold] {
                for comparison: ModelOperator in [.less, .atMost] {
                    var slice = ModelQuery()
                    slice.relations = [
                        partition, .compare(clustering, comparison, .int(Int32(threshold / nulls.count))),
                    ]
                    if pools.random.oneIn(3) { slice.reversed = clustering }
                    add(.select(slice), pageSize: TombstoneScriptGenerator.pageSize)
                }
            }
            addReadsWithInternalPages(of: partition)
        }
        return script
    }

    private mutating func fill(_ partition: ModelRelation, columns: [ModelColumn]) {
        let step: Int = TombstoneScriptGenerator.rowsPerWrite
        for first in stride(from: 0, through: TombstoneOutcome.failureThreshold / columns.count, by: step) {
            let rows: [ModelValue] = (first..<(first + step)).map { .int(Int32($0)) }
            var write = ModelWrite(.update, key: [partition, .among(clustering, rows)])
            write.changes = columns.map {
                ($0, .assign($0.type.isMultiCell && pools.random.oneIn(4) ? pools.draw($0.type) : nil))
            }
            write.changes.append((price, .assign(pools.draw(.int))))
            add(.write(write), pageSize: nil)
        }
    }

    private mutating func addReadsWithInternalPages(of partition: ModelRelation) {
        var whole = ModelQuery()
        whole.relations = [partition]
        var aggregate: ModelQuery = whole
        aggregate.selectors = [.count(nil), .minimum(price)]
        var filter: ModelQuery = whole
        filter.relations.append(.contains(collections[0], .int(-7)))
        filter.allowsFiltering = true
        var ranking: ModelQuery = whole
        ranking.ranking = .value(price, isDescending: pools.random.oneIn(2))
        ranking.limit = 3
        for query in [aggregate, filter, ranking] { add(.select(query), pageSize: 5_000) }
    }

    private mutating func add(_ statement: ModelStatement, pageSize: Int32?) {
        let route = Script.Route(
            node: pools.random.below(script.nodeCount),
            consistency: pageSize == nil ? .all : pools.pick([.one, .quorum]),
            isPrepared: pools.random.oneIn(2), pageSize: pageSize,
            usesHotPath: !pools.random.oneIn(4) || !allowsSwitches)
        script.steps.append(.statement(statement, route))
    }
}
