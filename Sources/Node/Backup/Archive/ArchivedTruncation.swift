import AdminProtocol
import Archiving
import Cluster
import DataModel
import Primitives

/// One TRUNCATE, which each shard of each node executed at a different time. A pure value.
struct ArchivedTruncation {
    /// The time before which a node's mutations of some tokens were removed.
    struct Cutoff {
        let node: NodeID
        let tokens: ShardTokens
        let microseconds: Int64
    }

    let table: UUID
    let name: BackupScope
    let stamp: Int64
    private(set) var first: Int64 = .max
    private(set) var last: Int64 = .min
    private(set) var recorded: [Cutoff] = []

    /// Ascending by stamp.
    static func all(in logs: [ArchiveLog]) -> [ArchivedTruncation] {
        var found: [String: ArchivedTruncation] = [:]
        for log in logs {
            for event in log.events where event.kind == .truncation {
                let key: String = "\(event.table) \(event.stamp)"
                var truncation: ArchivedTruncation =
                    found.removeValue(forKey: key)
                    ?? ArchivedTruncation(table: event.table, name: event.name, stamp: event.stamp)
                (truncation.first, truncation.last) = (
                    min(truncation.first, event.microseconds), max(truncation.last, event.microseconds)
                )
                truncation.recorded.append(
                    Cutoff(node: log.keys.node, tokens: event.tokens, microseconds: event.microseconds))
                found[key] = truncation
            }
        }
        return found.sorted { ($0.value.stamp, $0.key) < ($1.value.stamp, $1.key) }.map(\.value)
    }

    /// Whether the truncation may have been acknowledged by `time`. It cannot have been if a replica is known to have
    /// still had its rows.
    func isComplete(at time: Int64, replicas: Set<NodeID>, _ coverage: ArchiveCoverage) -> Bool {
        guard last <= time else { return false }
        return replicas.allSatisfy { node in
            if unrecordedTokens(of: node).isEmpty { return true }
            guard let chain = chain(of: node, coverage) else { return true }
            return chain.end < min(time, first + BackupPlan.truncationMicroseconds)
                || chain.first.keys.start > first - ArchiveBuffer.clockToleranceMicroseconds
        }
    }

    /// Returns cutoffs for all tokens of all nodes. If a node's record of the truncation fell into a gap, everything
    /// that the node archived before the gap predates the truncation.
    func cutoffs(replicas: Set<NodeID>, _ coverage: ArchiveCoverage) -> [Cutoff] {
        coverage.chains.keys.sorted().flatMap { (node: NodeID) -> [Cutoff] in
            let nodeCutoffs: [Cutoff] = recorded.filter { $0.node == node }
            var time: Int64 = last
            if replicas.contains(node), let end = chain(of: node, coverage)?.end,
                end < first + BackupPlan.truncationMicroseconds
            {
                time = max(time, end + 1)
            }
            return nodeCutoffs
                + unrecordedTokens(of: node).map {
                    Cutoff(node: node, tokens: $0, microseconds: time)
                }
        }
    }

    /// A node that was converted to interleaved shards during a truncation has repeated it on all of them.
    private func unrecordedTokens(of node: NodeID) -> [ShardTokens] {
        let own: [ShardTokens] = recorded.filter { $0.node == node }.map(\.tokens)
        let bitCount: UInt64 = own.map(\.ignoredBitCount).max() ?? 0
        return TokenRanges(own.filter { $0.ignoredBitCount == bitCount }.map(\.range)).missing(
            in: Token.minimum...Token.maximum
        ).map { ShardTokens($0, ignoredBitCount: bitCount) }
    }

    /// Returns the chain of logs that a node was writing when the truncation started.
    private func chain(of node: NodeID, _ coverage: ArchiveCoverage) -> ArchiveCoverage.Chain? {
        coverage.chains[node]?.first { $0.span.contains(first) }
    }
}

extension ArchivedTruncation.Cutoff: Report {
    var json: JSONValue {
        .record([
            "node": .id(node.uuid), "tokens": .tokens(TokenRanges([tokens.range])),
            "ignored_bits": .integer(Int(clamping: tokens.ignoredBitCount)), "microseconds": .time(microseconds),
        ])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        node = NodeID(try record.id("node"))
        tokens = try ShardTokens(record)
        microseconds = try record.time("microseconds")
    }
}
