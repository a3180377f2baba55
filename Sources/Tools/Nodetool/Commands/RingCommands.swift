import AdminProtocol
import DataModel

/// Commands that show the cluster, its nodes and data placement.
enum RingCommands {
    static let all: [NodetoolCommand] = nodes + cluster + messages

    private static func fetchReport<Response: Report>(
        _ call: NodetoolCall, _ path: String, _ query: [HTTPRequest.Parameter] = [], as type: Response.Type,
        _ text: (Response) -> String
    ) async throws(AdminClientError) -> NodetoolOutput {
        let report: Response = try await call.client.get(path, query, as: type)
        return NodetoolOutput(report.json, text(report))
    }

    private static let resolveIPOption = NodetoolCommand.Option(
        ["-r", "--resolve-ip"], "Nodes are always shown by IP address.", isIgnored: true)

    private static let nodes: [NodetoolCommand] = [
        NodetoolCommand(
            "status", "Show the state, load and ownership of all nodes", operands: "[KEYSPACE]", 0...1,
            options: [
                .init(["-s", "--sort"], value: "KEY", "Sort by ip, load, owns, host_id, token, rack or status."),
                .init(["-o", "--order"], value: "ORDER", "The sort order: asc or desc."), resolveIPOption,
            ]
        ) { (call) throws(AdminClientError) in
            let sorting = try RingSorting(call.value("-s"), call.value("-o"))
            return try await fetchReport(
                call, "/status", .given(["keyspace": call.operands.first]), as: RingReport.self
            ) {
                RingText.status($0, withPorts: call.withPorts, sorting)
            }
        },
        NodetoolCommand(
            "ring", "Show the token ring", operands: "[KEYSPACE]", 0...1, options: [resolveIPOption]
        ) { (call) throws(AdminClientError) in
            try await fetchReport(call, "/ring", .given(["keyspace": call.operands.first]), as: RingReport.self) {
                RingText.ring($0, withPorts: call.withPorts)
            }
        },
        NodetoolCommand(
            "info", "Show this node's load, uptime, memory and tokens",
            options: [.init(["-T", "--tokens"], "Show all tokens.")]
        ) { (call) throws(AdminClientError) in
            try await fetchReport(call, "/info", as: NodeReport.self) { NodeText.info($0, showsTokens: call.has("-T")) }
        },
        NodetoolCommand(
            "version", "Show this node's version",
            options: [.init(["-v", "--verbose"], "Also show the CQL and native protocol versions.")]
        ) { (call) throws(AdminClientError) in
            try await fetchReport(call, "/version", as: VersionReport.self) {
                NodeText.version($0, isVerbose: call.has("-v"))
            }
        },
    ]

    private static let cluster: [NodetoolCommand] = [
        NodetoolCommand("describecluster", "Show the cluster name, schema versions, node versions and keyspaces") {
            (call) throws(AdminClientError) in
            try await fetchReport(call, "/cluster", as: ClusterReport.self) {
                ClusterText.describe($0, withPorts: call.withPorts)
            }
        },
        NodetoolCommand("upgrade", "Show each node's release and whether a rollback is possible") {
            (call) throws(AdminClientError) in
            try await fetchReport(call, "/upgrade", as: UpgradeReport.self) {
                UpgradeText.text($0, withPorts: call.withPorts)
            }
        },
        NodetoolCommand(
            "describering", "Show the token ranges of a keyspace and their replicas", operands: "KEYSPACE", 1...1
        ) { (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/describering", .given(["keyspace": call.operands[0]]))
            return NodetoolOutput(json, RangeText.describe(json))
        },
        NodetoolCommand("rangekeysample", "Show the first and last tokens of this node's SSTables") {
            (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/rangekeysample")
            let tokens: [String] = json["tokens"].elements.map(\.plainText)
            return NodetoolOutput(json, "RangeKeySample: \n" + tokens.map { "\t\($0)\n" }.joined())
        },
        NodetoolCommand(
            "getendpoints", "Show the replicas of a partition key", operands: "KEYSPACE TABLE KEY", 3...3
        ) { (call) throws(AdminClientError) in
            let query: [HTTPRequest.Parameter] = zip(["keyspace", "table", "key"], call.operands).map {
                HTTPRequest.Parameter($0, $1)
            }
            return try await fetchReport(call, "/endpoints", query, as: ReplicasReport.self) { report in
                report.endpoints.map { $0.text(withPort: call.withPorts) + "\n" }.joined()
            }
        },
        NodetoolCommand("getseeds", "Show the configured seed nodes, excluding this node") {
            (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/seeds")
            let seeds: [String] = json["seeds"].elements.map(\.plainText)
            return NodetoolOutput(
                json,
                seeds.isEmpty
                    ? "Seed node list does not contain any remote node IPs\n"
                    : "Current list of seed node IPs, excluding the current node's IP: \(seeds.joined(separator: " "))\n"
            )
        },
    ]

    private static let messages: [NodetoolCommand] = [
        NodetoolCommand("gossipinfo", "Show the gossip state of all nodes", options: [resolveIPOption]) {
            (call) throws(AdminClientError) in
            try await fetchReport(call, "/gossipinfo", as: GossipReport.self) {
                GossipText.states($0, withPorts: call.withPorts)
            }
        },
        NodetoolCommand("failuredetector", "Show the failure detector's state for each other node") {
            (call) throws(AdminClientError) in
            try await fetchReport(call, "/failuredetector", as: DetectorReport.self) {
                GossipText.detector($0, withPorts: call.withPorts)
            }
        },
        NodetoolCommand(
            "netstats", "Show this node's mode, streams and internode messages",
            options: [
                .init(["-P", "--peers"], "Also show message counts per peer."),
                .init(["-H", "--human-readable"], "Show sizes in human-readable units."),
            ]
        ) { (call) throws(AdminClientError) in
            let report: NetworkReport = try await call.client.get("/netstats", as: NetworkReport.self)
            // A node that is still starting has no streams yet.
            let streams: JSONValue =
                report.mode == "STARTING" ? .record(["streams": .array([])]) : try await call.get("/streams")
            return NodetoolOutput(
                .object(report.json.members + streams.members),
                NetworkText.statistics(report, streams, flags: call.arguments.flags, withPorts: call.withPorts))
        },
        NodetoolCommand("listpendinghints", "Show the pending hints on this node, by target node") {
            (call) throws(AdminClientError) in
            try await fetchReport(call, "/hints/pending", as: PendingHintsReport.self) {
                HintText.pending($0, withPorts: call.withPorts)
            }
        },
        NodetoolCommand(
            "truncatehints", "Delete the pending hints on this node, for all or some target nodes",
            operands: "[NODE…]", 0...1_000
        ) { (call) throws(AdminClientError) in
            if call.operands.isEmpty { try await call.post("/hints/truncate") }
            for node in call.operands { try await call.post("/hints/truncate", .given(["node": node])) }
            return .done
        },
        NodetoolCommand("statushandoff", "Show whether hinted handoff is enabled") { (call) throws(AdminClientError) in
            try await fetchReport(call, "/hints", as: HandoffReport.self, HintText.handoff)
        },
    ]
}
