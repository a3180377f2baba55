import DataModel

/// What a benchmark ran against, as the servers describe it.
package struct BenchSetup: Sendable {
    /// The key in `factors` for a replication factor that is not specific to a datacenter.
    package static let anyDataCenter: String = "replication_factor"

    /// The contact points.
    package var targets: [String] = []
    /// The distinct values among the coordinators.
    package var versions: Set<String> = []
    package var durabilityModes: Set<String> = []
    /// The number of nodes in the cluster; 0 if unknown.
    package var nodeCount: Int = 0
    /// The datacenter of the coordinators.
    package var dataCenter: String = ""
    package var keyspace: String = ""
    /// The keyspace's replication factors by datacenter; empty if unknown.
    package var factors: [String: Int] = [:]
    /// The requests sent to each node during the measurement, including those that failed.
    package var coordinators: [(address: String, requestCount: Int)] = []
    /// An operation sends one statement of each of its steps.
    package var statements: [(operation: String, steps: [[String]])] = []
    /// The processes whose CPU time is reported.
    package var serverProcesses: [Int32] = []

    package init() {}

    var replicaCount: Int { factors.values.reduce(0) { $0 &+ $1 } }
    var durability: String { durabilityModes.sorted().joined(separator: ", ") }
    private var server: String { versions.sorted().joined(separator: ", ") }

    /// Returns the number of replicas that count toward a consistency level.
    func eligibleReplicas(_ level: Consistency) -> Int {
        level.isDatacenterLocal ? factors[dataCenter] ?? replicaCount : replicaCount
    }

    func requiredReplicas(_ level: Consistency) -> Int {
        switch level {
        case .two: 2
        case .three: 3
        case .quorum, .localQuorum: eligibleReplicas(level) / 2 + 1
        case .eachQuorum: factors.values.reduce(0) { $0 &+ $1 / 2 &+ 1 }
        case .all: replicaCount
        default: 1
        }
    }

    /// `3`, or `east: 3, west: 2`.
    static func text(of factors: [String: Int]) -> String {
        let entries: [String] = factors.sorted { $0.key < $1.key }.map { name, factor in
            name == anyDataCenter ? "\(factor)" : "\(name): \(factor)"
        }
        return entries.isEmpty ? "unknown" : entries.joined(separator: ", ")
    }

    var lines: [(String, String)] {
        let nodes: String = nodeCount == 0 ? "" : ", \(nodeCount) node\(nodeCount == 1 ? "" : "s")"
        var lines: [(String, String)] = [
            ("cluster", server + nodes),
            ("replication", "factor \(Self.text(of: factors))" + (keyspace.isEmpty ? "" : " in keyspace \(keyspace)")),
            ("durability", durability),
        ]
        if !serverProcesses.isEmpty {
            let processes: String = serverProcesses.map { String($0) }.joined(separator: ", ")
            let part: String =
                serverProcesses.count < nodeCount ? " (\(serverProcesses.count) of \(nodeCount) nodes)" : ""
            lines.append(("CPU time of", "PID \(processes)\(part)"))
        }
        lines += coordinators.map { ("coordinator", "\($0.address)  \($0.requestCount) sent") }
        for (operation, steps) in statements {
            for step in steps {
                let text: String = (step.first ?? "").split(whereSeparator: \.isNewline).joined(separator: " ")
                lines.append(("statement", "\(operation): \(text)" + (step.count > 1 ? " (1 of \(step.count))" : "")))
            }
        }
        return lines
    }

    var json: String {
        JSONText.object([
            ("targets", JSONText.strings(targets)), ("server", JSONText.string(server)),
            ("nodes", nodeCount == 0 ? "null" : "\(nodeCount)"), ("keyspace", JSONText.string(keyspace)),
            ("replication_factor", factors.isEmpty ? "null" : "\(replicaCount)"),
            ("replication", JSONText.string(Self.text(of: factors))), ("durability", JSONText.string(durability)),
            ("coordinators", JSONText.object(coordinators.map { ($0.address, "\($0.requestCount)") })),
            (
                "statements",
                JSONText.object(statements.map { ($0.operation, JSONText.strings($0.steps.flatMap { $0 })) })
            ),
            ("server_pids", "[\(serverProcesses.map { String($0) }.joined(separator: ","))]"),
        ])
    }
}
