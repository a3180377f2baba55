import AdminProtocol
import Cluster
import DataModel

/// For each token of a keyspace, how many complete replicas a backup needs in order to contain every QUORUM write.
struct BackupCoverage: Report {
    let keyspace: String
    /// At index `n`, the tokens that need more than `n` replicas.
    let levels: [TokenRanges]

    init(of keyspace: KeyspaceDefinition, in topology: Topology) throws {
        let placement: Placement = try topology.placement(forKeyspace: keyspace.name, replication: keyspace.replication)
        var levels: [[RingRange]] = []
        for placed in placement.scanRanges {
            for level in 0..<BackupCoverage.replicasNeeded(of: placed.replicas) {
                if level == levels.count { levels.append([]) }
                levels[level].append(placed.range)
            }
        }
        self.keyspace = keyspace.name
        self.levels = levels.map { TokenRanges($0) }
    }

    /// A set of (n + 1) / 2 intersects every majority of n. Replicas that are gone may have been part of a quorum, so
    /// the replication factor is used if it exceeds their current number.
    static func replicasNeeded(of replicas: ReplicaSet) -> Int {
        let count: Int = replicas.natural.count
        return min(count, (max(count, replicas.strategy.totalFactor ?? 0) + 1) / 2)
    }

    /// Returns the tokens that have too few complete replicas.
    ///
    /// - Parameter replicaRanges: for each replica, the tokens for which it is complete.
    func uncovered(by replicaRanges: [TokenRanges]) -> TokenRanges {
        var held: [TokenRanges] = levels.map { _ in .none }
        for copy in replicaRanges {
            for level in held.indices.reversed() {
                held[level] = held[level].union(level == 0 ? copy : held[level - 1].intersection(copy))
            }
        }
        return TokenRanges(zip(levels, held).flatMap { $0.subtracting($1).runs })
    }

    var json: JSONValue {
        .record(["keyspace": .string(keyspace), "levels": .array(levels.map { .record(["tokens": .tokens($0)]) })])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        keyspace = try record.text("keyspace")
        levels = try record.list("levels").map { (level) throws(MalformedReport) in
            try JSONRecord(level).tokens("tokens")
        }
    }
}

extension TokenRanges {
    /// The first range and the number of the others, for messages.
    var summary: String {
        guard let first = runs.first else { return "no tokens" }
        return "tokens \(first.lowerBound) to \(first.upperBound)"
            + (runs.count > 1 ? " and \(runs.count - 1) more ranges" : "")
    }
}

extension Topology {
    /// Returns the tokens of a keyspace for which a node serves reads.
    func tokens(of node: NodeID, in keyspace: KeyspaceDefinition) throws -> TokenRanges {
        TokenRanges(try placement(forKeyspace: keyspace.name, replication: keyspace.replication).ranges(of: node))
    }
}
