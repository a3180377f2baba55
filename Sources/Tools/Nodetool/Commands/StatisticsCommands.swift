import AdminProtocol
import DataModel

/// Commands that show statistics of tables, requests, compactions and clients.
enum StatisticsCommands {
    static let all: [NodetoolCommand] = tables + requests + compactions

    private static let tables: [NodetoolCommand] = [
        NodetoolCommand(
            "tablestats", aliases: ["cfstats"], "Show table statistics",
            operands: "[KEYSPACE | KEYSPACE.TABLE…]", 0...1_000,
            options: [
                .init(["-H", "--human-readable"], "Show sizes in human-readable units."),
                .init(["-i", "--ignore"], "Exclude the listed tables."),
                .init(["-s", "--sort"], value: "KEY", "Sort by a field of the JSON output, in descending order."),
                .init(["-t", "--top"], value: "N", "Show only the top tables; requires -s."),
                .init(["-l", "--sstable-location-check"], "Ignored: there is only one data directory."),
            ]
        ) { (call) throws(AdminClientError) in
            let query: [HTTPRequest.Parameter] =
                .many("name", call.operands) + .given(["ignore": call.has("-i") ? "true" : nil])
            let selection = try TableSelection(sorting: call.value("-s"), top: call.value("-t"))
            let json: JSONValue = try selection.applied(to: try await call.get("/tablestats", query))
            return NodetoolOutput(json, TableStatisticsText.text(json, isHuman: call.has("-H"), selection))
        },
        NodetoolCommand(
            "tablehistograms", aliases: ["cfhistograms"], "Show latency and partition histograms of tables",
            operands: "[KEYSPACE TABLE | KEYSPACE.TABLE]", 0...2
        ) { (call) throws(AdminClientError) in
            var query: [HTTPRequest.Parameter] = .tables(call.operands)
            if call.operands.count == 1 { query = .many("tables", call.operands) }
            let json: JSONValue = try await call.get("/tablehistograms", query)
            return NodetoolOutput(json, HistogramText.tables(json))
        },
        NodetoolCommand(
            "toppartitions", aliases: ["profileload"], "Sample requests and show the most active partitions",
            operands: "[KEYSPACE TABLE] [MILLISECONDS]", 0...3,
            options: [
                .init(["-s"], value: "CAPACITY", "The sampler capacity, in partitions (default: 1024)."),
                .init(["-k"], value: "N", "The number of partitions to show (default: 10)."),
                .init(["-a"], value: "SAMPLERS", "Comma-separated samplers: READS, WRITES, WRITE_SIZE (default: all)."),
            ]
        ) { (call) throws(AdminClientError) in try await topPartitions(call) },
    ]

    private static func topPartitions(_ call: NodetoolCall) async throws(AdminClientError) -> NodetoolOutput {
        var operands: [String] = call.operands
        var duration: String?
        if operands.count == 1 || operands.count == 3 { duration = operands.removeLast() }
        let query: [HTTPRequest.Parameter] =
            .tables(operands)
            + .given(["duration": duration, "size": call.value("-s"), "top": call.value("-k")])
        // The node responds only after the sampling period.
        let client = call.withTimeout(for: duration)
        let json: JSONValue = try await client.get("/toppartitions", query)
        let samplers: [String] = ["READS", "WRITES", "WRITE_SIZE"]
        let requested: [String] = call.value("-a").map { $0.split(separator: ",").map { $0.uppercased() } } ?? samplers
        guard requested.allSatisfy(samplers.contains) else {
            throw .invalid("The samplers are \(samplers.joined(separator: ", ")).")
        }
        return NodetoolOutput(json, PartitionText.top(json, requested))
    }

    private static let requests: [NodetoolCommand] = [
        NodetoolCommand("proxyhistograms", "Show coordinator latency histograms") {
            (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/proxyhistograms")
            return NodetoolOutput(json, HistogramText.proxy(json))
        },
        NodetoolCommand("tpstats", "Show active, pending, completed and blocked tasks per stage") {
            (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/tpstats")
            return NodetoolOutput(json, StageText.text(json))
        },
        NodetoolCommand(
            "clientstats", "Show client connections",
            options: [
                .init(["--all"], "Show every connection."),
                .init(["--by-protocol"], "Show clients by protocol version."),
                .init(["--clear-history"], "Clear the protocol version history."),
                .init(["--client-options"], "Also show the clients' STARTUP options."),
                .init(["--verbose"], "Show every connection with all details."),
                .init(["--metadata"], "Ignored: clients have no metadata."),
            ]
        ) { (call) throws(AdminClientError) in
            if call.has("--clear-history") {
                try await call.post("/clientstats/clear")
                return NodetoolOutput(.object([]), "Clearing connection history\n")
            }
            let json: JSONValue = try await call.get("/clientstats")
            return NodetoolOutput(json, ClientText.text(json, flags: call.arguments.flags))
        },
    ]

    private static let compactions: [NodetoolCommand] = [
        NodetoolCommand(
            "compactionstats", "Show running and pending compactions",
            options: [
                .init(["-H", "--human-readable"], "Show sizes in human-readable units."),
                .init(["-V", "--vtable"], "Show the fields of the table system_views.sstable_tasks."),
            ]
        ) { (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/compactionstats")
            return NodetoolOutput(
                json, CompactionText.running(json, isHuman: call.has("-H"), asTable: call.has("-V")))
        },
        NodetoolCommand(
            "compactionhistory", "Show the compactions of the last week",
            options: [.init(["-H", "--human-readable"], "Show sizes in human-readable units.")]
        ) { (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/compactionhistory")
            return NodetoolOutput(json, CompactionText.history(json, isHuman: call.has("-H")))
        },
    ]
}

extension NodetoolCall {
    /// Returns the same call with a timeout that exceeds the given duration in milliseconds.
    func withTimeout(for milliseconds: String?) -> NodetoolCall {
        let duration: Int = milliseconds.flatMap { Int($0) } ?? 10_000
        return NodetoolCall(
            client: client.withTimeout(for: .milliseconds(max(0, min(duration, 600_000)) + 30_000)),
            arguments: arguments,
            writeError: writeError, canRedraw: canRedraw)
    }
}
