import DataModel
import ReferenceModel

/// A history under one configuration, with everything needed to reproduce the run.
struct Script: Sendable {
    /// How a statement is sent.
    struct Route: Sendable {
        /// The 0-based index of the coordinator. If it is down, the next node is used.
        var node: Int
        var consistency: Consistency
        var isPrepared: Bool
        var pageSize: Int32?
        var usesHotPath: Bool
    }

    enum Step: Sendable {
        case statement(ModelStatement, Route)
        /// A statement that must not change any result, such as CREATE INDEX.
        case neutral(String)
        case period
        case flush(node: Int)
        case compact(node: Int)
        /// Restarts the node that is down, if any, and then kills this one.
        case kill(node: Int)
        case recover
    }

    let seed: UInt64
    let nodeCount: Int
    let replicationFactor: Int
    let shardCount: Int
    let hasSmallLimits: Bool
    let table: ModelTable
    let tableOptions: [String]
    var hasViews: Bool = false
    var hasChanges: Bool = false
    /// Whether each query must also have its `TombstoneOutcome`.
    var checksTombstones: Bool = false
    var steps: [Step] = []

    var definition: String {
        ModelText.definition(of: table, options: tableOptions + (hasChanges ? [FeedReplay.option] : []))
    }

    var configuration: String {
        "nodes \(nodeCount), replication factor \(replicationFactor), shards \(shardCount), "
            + "\(hasSmallLimits ? "small" : "normal") internal limits"
    }

    /// The script in the oracle script format. Steps that the format cannot express become comments.
    var lines: [String] {
        var lines: [String] = ["-- " + configuration, "@nodes \(nodeCount)", "> " + definition]
        for step in steps {
            switch step {
            case .statement(let statement, let route): lines += self.lines(of: statement, route)
            case .neutral(let text): lines.append("> " + text)
            case .period: lines.append("@wait \(ReferenceModel.periodSeconds)")
            case .flush(let node): lines += ["-- on node \(node + 1)", "@flush"]
            case .compact(let node): lines += ["-- on node \(node + 1)", "@compact"]
            case .kill(let node): lines += ["-- the node that is down restarts first", "@down \(node + 1)"]
            case .recover: lines.append("-- the node that is down restarts")
            }
        }
        return lines
    }

    private func lines(of statement: ModelStatement, _ route: Route) -> [String] {
        var renderer: ModelText = ModelText(usesMarkers: route.isPrepared)
        let text: String = renderer.text(of: statement)
        var lines: [String] = nodeCount > 1 ? ["@on \(route.node + 1)", "@consistency \(route.consistency.name)"] : []
        if !route.usesHotPath { lines.append("-- without the hot path") }
        if case .select = statement { lines.append("@page \(route.pageSize ?? 0)") }
        if route.isPrepared {
            lines.append("@prepared " + renderer.values.map { $0?.literal ?? "null" }.joined(separator: ", "))
        }
        return lines + ["> " + text]
    }
}
