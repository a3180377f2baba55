import AdminProtocol
import DataModel
import Synchronization

/// Commands that repair replicas and show their repair status.
enum RepairCommands {
    static let all: [NodetoolCommand] = [repair, repairAdmin] + policy

    private static let repair = NodetoolCommand(
        "repair", "Run anti-entropy repair: compare replicas and stream the differences",
        operands: "[KEYSPACE [TABLE…]]", 0...1_000,
        options: [
            .init(["--cluster"], "Repair the whole cluster, each range once."),
            .init(["--resume"], "Continue this node's unfinished cluster repair, or follow the running one."),
            .init(["-full", "--full"], "Run a full repair, including data known to be unchanged."),
            .init(["-pr", "--partitioner-range"], "Only the node's primary ranges."),
            .init(["-st", "--start-token"], value: "TOKEN", "Only tokens after this one."),
            .init(["-et", "--end-token"], value: "TOKEN", "Only tokens up to this one."),
            .init(
                ["-dc", "--in-dc"], value: "DATACENTER", "Only replicas in this datacenter; may be repeated."),
            .init(["-local", "--in-local-dc"], "Only replicas in the local datacenter."),
            .init(["-hosts", "--in-hosts"], value: "HOST", "Only replicas on this host; may be repeated."),
            .init(["-prv", "--preview"], "Report differences without repairing them."),
            .init(
                ["-vd", "--validate"], "Read all data, check it against the stored hashes, and report differences."),
            .init(["--fail-on-differences"], "With --preview or --validate: exit with status 3 if anything differs."),
            .init(["-force", "--force"], "Skip replicas that are down."),
            .init(["-seq", "--sequential"], "One replica at a time."),
            .init(["-dcpar", "--dc-parallel"], "One replica per datacenter at a time."),
            .init(["-j", "--job-threads"], value: "N", "Number of ranges to repair concurrently, 1 to 4."),
            .init(["--status"], "Show the repair status of the node's ranges, or with --cluster of each table."),
            .init(["--details"], "With --status, --preview or --validate: list all tables and ranges."),
            .init(["--on"], "Enable continuous repair until the node restarts."),
            .init(["--off"], "Disable continuous repair."),
            .init(["--progress"], "Print progress to standard error even if it is not a terminal."),
            .init(["--no-progress"], "Do not print progress."),
            .init(["--background"], "Return once the repair has started; 'repair_admin' shows its progress."),
            .init(["-tr", "--trace"], "'repair_admin' shows the details of a repair.", isIgnored: true),
            .init(["-pl", "--pull"], "Rows are streamed to every replica that lacks them.", isIgnored: true),
            .init(["-os", "--optimise-streams"], "Only rows that differ are streamed.", isIgnored: true),
            .init(
                ["-iuk", "--ignore-unreplicated-keyspaces"], "Keyspaces with replication factor 1 are always skipped.",
                isIgnored: true),
            .init(
                ["-skip-paxos", "--skip-paxos"], "Lightweight transactions need no separate repair.", isIgnored: true),
        ]
    ) { (call) throws(AdminClientError) in
        try RepairCommands.checkOptions(call)
        if call.has("--on") || call.has("--off") {
            try await call.post("/repair/continuous", .given(["enabled": call.has("--off") ? "false" : "true"]))
            return .done
        }
        if call.has("--status"), call.has("--cluster") {
            let json: JSONValue = try await call.get("/repair/tables", .tables(call.operands))
            return NodetoolOutput(json, RepairStatusText.clusterText(json))
        }
        if call.has("--status") {
            let json: JSONValue = try await call.get("/repair/status", .tables(call.operands))
            return NodetoolOutput(json, RepairStatusText.text(json, isDetailed: call.has("--details")))
        }
        do throws(AdminClientError) {
            return try await RepairCommands.run(call)
        } catch {
            guard case .invalid(let reason) = error, reason.hasPrefix("There is no endpoint /repair/") else {
                throw error
            }
            throw .invalid(
                "This node runs an earlier release, without --cluster and --resume. Contact an upgraded node, "
                    + "or run 'nodetool repair -pr' on every node.")
        }
    }

    static func isResumable(_ arguments: NodetoolArguments) -> Bool {
        arguments.flags.contains("--resume") || arguments.flags.contains("--cluster") && !isPreview(arguments)
    }

    private static func isPreview(_ arguments: NodetoolArguments) -> Bool {
        arguments.flags.contains("-prv") || arguments.flags.contains("-vd")
    }

    /// Rejects options that would be ignored.
    private static func checkOptions(_ call: NodetoolCall) throws(AdminClientError) {
        let given: [String] = call.arguments.flags + call.arguments.values.map(\.name) + call.operands
        let resumeOptions: Set<String> = ["--resume", "--cluster", "--progress", "--no-progress", "--background"]
        if call.has("--resume"), let other = given.first(where: { !resumeOptions.contains($0) }) {
            throw .invalid("--resume uses the keyspace, tables and options of the unfinished repair: omit \(other).")
        }
        let nodeOption: String? = ["--status", "--on", "--off"].first { call.has($0) }
        if call.has("--cluster"), let nodeOption, nodeOption != "--status" {
            throw .invalid(
                "\(nodeOption) applies to one node and cannot be combined with --cluster. See 'nodetool pauserepair'.")
        }
        if let nodeOption {
            let allowed: [String] =
                [nodeOption, "--no-progress"]
                + (nodeOption == "--status" ? [call.has("--cluster") ? "--cluster" : "--details"] + call.operands : [])
            if let other = given.first(where: { !allowed.contains($0) }) {
                let scope: String = call.operands.contains(other) ? " It applies to all keyspaces." : ""
                throw .invalid("\(nodeOption) cannot be combined with \(other).\(scope)")
            }
        }
        // An empty token leaves that end of the range open.
        if let empty = call.arguments.values.first(where: {
            !["-st", "-et"].contains($0.name) && commaSeparated([$0.value]).isEmpty
        }) {
            throw .invalid("The option \(empty.name) needs a value.")
        }
        let showsPreview: Bool = isPreview(call.arguments) && nodeOption == nil && !call.has("--background")
        if call.has("--fail-on-differences"), !showsPreview {
            throw .invalid("--fail-on-differences requires --preview or --validate, in the foreground.")
        }
        if call.has("--fail-on-differences"), call.has("-force") {
            throw .invalid(
                "--fail-on-differences cannot be combined with --force, which may leave ranges uncompared. "
                    + "Select the replicas with --in-hosts instead.")
        }
        if call.has("--details"), !showsPreview, !call.has("--status") {
            throw .invalid("--details requires --status, or --preview or --validate in the foreground.")
        }
    }

    private static func run(_ call: NodetoolCall) async throws(AdminClientError) -> NodetoolOutput {
        let kinds: [(String, String)] = [("-full", "full"), ("-prv", "preview"), ("-vd", "validate")]
        // A plain preview uses cached hashes. A full preview reads all data, which makes it a validation.
        let kind: String? = call.has("-full") && call.has("-prv") ? "validate" : kinds.last { call.has($0.0) }?.1
        var datacenters: [String] = commaSeparated(call.values("-dc"))
        if call.has("-local") { datacenters.append(try await call.get("/info")["datacenter"].plainText) }
        let query: [HTTPRequest.Parameter] =
            .tables(call.operands)
            + .given([
                "kind": kind, "primary": call.has("-pr") ? "true" : nil, "start_token": call.value("-st"),
                "end_token": call.value("-et"), "force": call.has("-force") ? "true" : nil, "jobs": call.value("-j"),
                "parallelism": call.has("-seq") ? "sequential" : (call.has("-dcpar") ? "dc_parallel" : nil),
            ]) + .many("datacenter", datacenters) + .many("host", commaSeparated(call.values("-hosts")))
        let path: String =
            call.has("--resume") ? "/repair/resume" : call.has("--cluster") ? "/repair/cluster" : "/repair"
        if call.has("--background") { return try await startInBackground(path, query, call) }
        let report: OperationReport = try await follow(path, query, call)
        guard report.state == .done else {
            let canResume: Bool = report.state == .stopped && isResumable(call.arguments)
            throw .failed((report.reason ?? "The repair did not finish.") + (canResume ? resumeAdvice : ""))
        }
        let json: JSONValue = report.result
        if call.has("--fail-on-differences"), leavesAllUncompared(json) {
            throw .failed(
                "No range was compared, so the replicas may differ. Select at least two replicas of a range.\n"
                    + RepairText.skipped(json).dropLast())
        }
        var output: NodetoolOutput = NodetoolOutput(json, RepairText.summary(json, isDetailed: call.has("--details")))
        let differs: Bool = json["differences"].integerValue > 0 || json["wrong_hashes"].integerValue > 0
        output.failsCheck = differs && call.has("--fail-on-differences")
        return output
    }

    /// Whether a repair has compared no range although there are replicas that could differ.
    private static func leavesAllUncompared(_ json: JSONValue) -> Bool {
        guard json["ranges"] == .integer(0) else { return false }
        // An older node gives no reasons.
        guard case .array(let skipped) = json["skipped"] else { return true }
        return skipped.contains { !["single_replica", "no_replica"].contains($0["cause"].plainText) }
    }

    private static let resumeAdvice: String = " 'nodetool repair --resume' on the same node continues the repair."

    /// Waits for a repair to finish, and shows its progress.
    private static func follow(
        _ path: String, _ query: [HTTPRequest.Parameter], _ call: NodetoolCall
    ) async throws(AdminClientError) -> OperationReport {
        let isShown: Bool = !call.has("--no-progress") && (call.canRedraw || call.has("--progress"))
        let progress: ProgressLine? = isShown ? ProgressLine(call.writeError) : nil
        let hasStarted: Atomic<Bool> = Atomic(false)
        defer { progress?.erase() }
        do throws(AdminClientError) {
            return try await call.client.operate(path, query) { report in
                hasStarted.store(true, ordering: .relaxed)
                guard report.state == .running else { return }
                if call.canRedraw, let line = RepairText.shortProgress(report) {
                    progress?.draw(line)
                } else if let line = RepairText.progress(report) {
                    progress?.append(line)
                }
            }
        } catch {
            guard hasStarted.load(ordering: .relaxed), isResumable(call.arguments) else { throw error }
            throw .failed(error.description + resumeAdvice)
        }
    }

    /// Starts a repair, and waits only until it has the ID that `repair_admin` uses.
    private static func startInBackground(
        _ path: String, _ query: [HTTPRequest.Parameter], _ call: NodetoolCall
    ) async throws(AdminClientError) -> NodetoolOutput {
        let report: OperationReport = try await call.client.operate(
            path, query, onProgress: { _ in }, shouldStopWaiting: { RepairText.id($0) != nil })
        guard let id = RepairText.id(report) else {
            throw .failed(report.reason ?? "The repair ended in state \(report.state.rawValue).")
        }
        return NodetoolOutput(
            try await call.get("/repairs", .given(["id": id])),
            "The repair \(id) has started: 'nodetool repair_admin summarize \(id)' shows its progress, and "
                + "'repair_admin cancel' with the same ID cancels it.\n")
    }

    private static func commaSeparated(_ values: [String]) -> [String] {
        values.flatMap { $0.split(separator: ",").map(String.init) }
    }

    private static let policy: [NodetoolCommand] = [
        SwitchCommands.postCommand(
            "pauserepair", "Pause continuous repair and cluster repairs on all nodes", "/repair/pause"),
        SwitchCommands.postCommand("resumerepair", "Resume the repairs that pauserepair has paused", "/repair/unpause"),
        SwitchCommands.statusCommand(
            "getrepairhours", "Print the hours that continuous repair prefers", "/repair/policy"
        ) {
            $0["hours"] == .null ? "any" : $0["hours"].plainText + " UTC"
        },
        NodetoolCommand(
            "setrepairhours", "Set the hours, in UTC, that continuous repair prefers on all nodes",
            operands: "HH:MM-HH:MM | any", 1...1
        ) { (call) throws(AdminClientError) in
            try await call.post("/repair/hours", .given(["hours": call.operands[0]]))
            return .done
        },
    ]

    private static let repairAdmin = NodetoolCommand(
        "repair_admin", "List, cancel or summarize the repairs coordinated by this node",
        operands: "[list | cancel ID | summarize ID]", 0...2
    ) { (call) throws(AdminClientError) in
        switch (call.operands.first ?? "list", call.operands.dropFirst().first) {
        case ("list", nil):
            let json: JSONValue = try await call.get("/repairs")
            return NodetoolOutput(json, RepairText.list(json["repairs"].elements))
        case ("cancel", let id?):
            try await call.post("/repairs/cancel", .given(["id": id]))
            return .done
        case ("summarize", let id?):
            let json: JSONValue = try await call.get("/repairs", .given(["id": id]))
            return NodetoolOutput(json, RepairText.summary(json, isDetailed: true))
        default: throw .invalid("repair_admin takes list, cancel ID or summarize ID.")
        }
    }
}
