import AdminProtocol
import DataModel

/// Commands that add, remove and move nodes.
enum MembershipCommands {
    static let all: [NodetoolCommand] = departures + aborts + arrivals + recoveries + data

    private static func node(_ text: String?) -> [HTTPRequest.Parameter] { .given(["node": text]) }

    private static let departures: [NodetoolCommand] = [
        NodetoolCommand(
            "decommission", "Stream this node's data to other nodes and leave the ring",
            options: [
                .init(
                    ["-f", "--force"],
                    "Proceed even if too few nodes remain, or ranges that were never streamed would be lost."),
                .init(["--abort"], "Abort a decommission in progress."),
                .init(["--resume"], "Wait for the decommission that is in progress."),
            ] + NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            if call.has("--abort") {
                return NodetoolOutput(try await call.operate("/ring/abort", .given(["kind": "leave"])), "")
            }
            if call.has("--resume") {
                return NodetoolOutput(try await call.operate("/ring/resume", .given(["kind": "leave"])), "")
            }
            let force: String? = call.has("-f") ? "true" : nil
            return NodetoolOutput(try await call.operate("/ring/decommission", .given(["force": force])), "")
        },
        NodetoolCommand(
            "removenode", "Remove a dead node from the ring, or show, abort or force a removal",
            operands: "ID | status | force | abort", 1...1,
            options: [
                .init(["-f", "--force"], "Proceed even if it held the only replica, or too few other replicas are up.")
            ] + NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            switch call.operands[0] {
            case "status":
                let json: JSONValue = try await call.get("/ring/changes")
                return NodetoolOutput(json, MembershipText.removals(json))
            case "force": return NodetoolOutput(try await call.operate("/ring/force", .given(["kind": "remove"])), "")
            case "abort": return try await operate("/ring/abort", .given(["kind": "remove"]), call)
            default:
                let force: String? = call.has("-f") ? "true" : nil
                return NodetoolOutput(
                    try await call.operate("/ring/removenode", node(call.operands[0]) + .given(["force": force])), "")
            }
        },
        NodetoolCommand(
            "assassinate", "Remove a node immediately without streaming its data; run repair afterwards",
            operands: "ADDRESS | ID",
            1...1
        ) { (call) throws(AdminClientError) in
            try await call.post("/ring/assassinate", node(call.operands[0]))
            return .done
        },
    ]

    /// Runs an operation and prints its warning, if it has one.
    private static func operate(_ path: String, _ query: [HTTPRequest.Parameter], _ call: NodetoolCall)
        async throws(AdminClientError) -> NodetoolOutput
    {
        let operation: JSONValue = try await call.operate(path, query)
        if case .string(let warning) = operation["result"]["warning"] { call.writeError(warning + "\n") }
        return NodetoolOutput(operation, "")
    }

    /// Commands that abort a ring change, under their Cassandra names.
    private static let aborts: [NodetoolCommand] = [
        ("abortdecommission", "leave", "Abort the decommission of a node"),
        ("abortmove", "move", "Abort the move of a node"),
        ("abortremovenode", "remove", "Abort the removal of a dead node"),
    ].map { name, kind, summary in
        NodetoolCommand(name, summary, operands: "[NODE]", 0...1, options: NodetoolCall.operationOptions) {
            (call) throws(AdminClientError) in
            let query: [HTTPRequest.Parameter] = node(call.operands.first) + .given(["kind": kind])
            return try await operate("/ring/abort", query, call)
        }
    }

    private static let arrivals: [NodetoolCommand] = [
        NodetoolCommand(
            "move", "Move this node to new tokens; list all of them", operands: "[--] TOKEN…", 1...1_536,
            options: NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            NodetoolOutput(try await call.operate("/ring/move", .many("token", call.operands)), "")
        },
        NodetoolCommand(
            "bootstrap", "Take over a ring change whose coordinator is down, or wait for a bootstrap",
            operands: "resume [NODE]",
            1...2,
            options: NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            guard call.operands[0] == "resume" else { throw .invalid("The only subcommand of bootstrap is resume.") }
            return NodetoolOutput(
                try await call.operate("/ring/resume", node(call.operands.count > 1 ? call.operands[1] : nil)), "")
        },
        NodetoolCommand(
            "abortbootstrap", "Abort the bootstrap of a node",
            options: [
                .init(["--node"], value: "ID", "The host ID of the node."),
                .init(["--ip"], value: "ADDRESS", "The address of the node."),
            ] + NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            guard let nodeName = call.value("--node") ?? call.value("--ip") else {
                throw .invalid("Either --node or --ip is required.")
            }
            return try await operate("/ring/abort", node(nodeName), call)
        },
        NodetoolCommand(
            "rebalance", "Move tokens so that the nodes of each datacenter own even shares",
            options: [
                .init(["-n", "--dry-run"], "Only show the plan."), .init(["--abort"], "Abort all moves in progress."),
            ] + NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            if call.has("--abort") {
                return NodetoolOutput(try await call.operate("/ring/rebalance", .given(["abort": "true"])), "")
            }
            let plan: JSONValue = try await call.get("/ring/rebalance")
            let isEven: Bool = plan["nodes"].elements.allSatisfy { $0["moved_tokens"].integerValue == 0 }
            let text: String = MembershipText.rebalance(plan) + (isEven ? "No token needs to move.\n" : "")
            if isEven || call.has("-n") { return NodetoolOutput(plan, text) }
            call.writeError(text)
            return NodetoolOutput(try await call.operate("/ring/rebalance", []), "")
        },
        NodetoolCommand("ringchanges", "List the ring changes in progress") {
            (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/ring/changes")
            return NodetoolOutput(json, MembershipText.changes(json) + MembershipText.abandonedNodes(json))
        },
    ]

    private static let recoveries: [NodetoolCommand] = [
        NodetoolCommand(
            "forceringchange", "Continue a ring change that is waiting for dead nodes, using the live replicas",
            operands: "[CHANGE | ID | KEYSPACE]", 0...1, options: NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            NodetoolOutput(try await call.operate("/ring/proceed", .given(["change": call.operands.first])), "")
        },
        NodetoolCommand(
            "recovervoters",
            "Choose new metadata voters after the permanent loss of a majority; list all dead nodes",
            operands: "ADDRESS | ID…", 1...1_000
        ) { (call) throws(AdminClientError) in
            try await call.post("/ring/recovervoters", .many("node", call.operands))
            let message: String =
                "New metadata voters were chosen without \(call.operands.joined(separator: ", ")); "
                + "'nodetool describecluster' lists them. Now replace or remove the dead nodes."
            return NodetoolOutput(.record(["message": .string(message)]), message + "\n")
        },
    ]

    private static let data: [NodetoolCommand] = [
        NodetoolCommand(
            "rebuild", "Fetch the data that this node lacks from other nodes, such as another datacenter",
            operands: "[DATACENTER]", 0...1,
            options: [.init(["-ks", "--keyspace"], value: "KEYSPACE", "Only this keyspace.")]
                + NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            let query: [HTTPRequest.Parameter] = .given(["datacenter": call.operands.first])
            return try await operate("/ring/rebuild", query + .many("keyspace", call.values("-ks")), call)
        },
        NodetoolCommand(
            "cleanup", "Remove data that this node no longer owns, without waiting for automatic cleanup",
            operands: "[KEYSPACE…]", 0...1_000,
            options: [
                .init(["-j", "--jobs"], value: "N", "Ignored: each shard runs one job at a time."),
                .init(["-f", "--force"], "Also delete ranges that were never streamed to their new owners."),
            ] + NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            let force: [HTTPRequest.Parameter] = .given(["force": call.has("-f") ? "true" : nil])
            return NodetoolOutput(try await call.operate("/cleanup", .many("keyspace", call.operands) + force), "")
        },
        NodetoolCommand(
            "streams", "Show active and recent streams for ring changes",
            options: [.init(["-H", "--human-readable"], "Show sizes in human-readable units.")]
        ) { (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/streams")
            return NodetoolOutput(json, StreamText.all(json, isHuman: call.has("-H"), withPorts: call.withPorts))
        },
    ]
}

/// Formats ring changes.
enum MembershipText {
    static func removals(_ json: JSONValue) -> String {
        let removals: [JSONValue] = json["changes"].elements.filter { $0["kind"] == .string("remove") }
        if removals.isEmpty { return "RemovalStatus: No token removals in process.\n" }
        return removals.map { change in
            let fetching: String = change["fetching"].elements.map(\.plainText).joined(separator: ", ")
            return "RemovalStatus: Removing node (\(change["address"].plainText)). "
                + "Waiting for replication confirmation from [\(fetching)].\n"
        }.joined()
    }

    static func abandonedNodes(_ json: JSONValue) -> String {
        json["given_up"].elements.map { node in
            "\(node["address"].plainText) (\(node["node"].plainText)) is given up: self-healing and ring changes do not "
                + "wait for it. Start, replace or remove it.\n"
        }.joined()
    }

    static func rebalance(_ json: JSONValue) -> String {
        var table: TextTable = TextTable(separator: "  ")
        table.add("Datacenter", "Rack", "Address", "Owns", "Will own", "Tokens to move")
        let rows: [[String]] = json["nodes"].elements.map { (node: JSONValue) -> [String] in
            ["datacenter", "rack", "address"].map { node[$0].plainText }
                + ["share_before", "share_after"].map { NumberText.percent(node[$0].decimalValue, places: 1) } + [
                    node["moved_tokens"].plainText
                ]
        }
        for row in rows.sorted(by: { $0.lexicographicallyPrecedes($1) }) { table.add(cells: row) }
        return table.text()
    }

    static func changes(_ json: JSONValue) -> String {
        let changes: [JSONValue] = json["changes"].elements
        if changes.isEmpty { return "No ring changes are in progress.\n" }
        return changes.map { change in
            var line: String = "\(change["kind"].plainText) \(change["address"].plainText)"
            if change["keyspace"] == .null { line += " (\(change["node"].plainText))" }
            if change["is_aborting"].isTrue { line += ", aborting" }
            line += change["is_queued"].isTrue ? ", queued" : ", coordinated by \(change["driver"].plainText)"
            if change["share"] != .null, !change["is_queued"].isTrue {
                line += ", \(NumberText.percent(change["share"].decimalValue, places: 1)) streamed"
            }
            if case let total = change["bytes_total"].integerValue, total > 0 {
                line += " (\(NumberText.byteCount(change["bytes"].integerValue)) of \(NumberText.byteCount(total)))"
            }
            if case let seconds = change["seconds_left"].integerValue, seconds > 0 {
                line += ", about \(RepairText.duration(seconds &* 1_000)) left"
            }
            let waitReason: String = change["waits_for"].plainText
            return line + (waitReason.isEmpty ? "" : ": \(waitReason)") + "\n"
        }.joined()
    }
}
