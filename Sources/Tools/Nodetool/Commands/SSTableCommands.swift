import AdminProtocol
import DataModel

/// Commands that flush, compact, verify and rewrite SSTables, and that manage such operations.
enum SSTableCommands {
    static let all: [NodetoolCommand] = writing + checking + operations

    private static let writing: [NodetoolCommand] = [
        NodetoolCommand(
            "flush", "Flush memtables to SSTables", operands: "[KEYSPACE [TABLE…]]", 0...1_000,
            options: NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            NodetoolOutput(try await call.operate("/flush", .tables(call.operands)), "")
        },
        NodetoolCommand(
            "compact", "Force a compaction of tables, a token range, a partition or specific SSTables",
            operands: "[KEYSPACE [TABLE…]] | --user-defined FILE…", 0...1_000,
            options: [
                .init(["-st", "--start-token"], value: "TOKEN", "Only SSTables with tokens at or after this one."),
                .init(["-et", "--end-token"], value: "TOKEN", "Only SSTables with tokens at or before this one."),
                .init(["--partition"], value: "KEY", "Only SSTables that may contain this partition."),
                .init(["--user-defined"], "Treat the arguments as paths of SSTables to compact."),
                .init(["-s", "--split-output"], "Not supported: each shard compacts a table into one SSTable."),
                .init(["-j", "--jobs"], value: "N", "Ignored: each shard runs one job at a time."),
            ] + NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            if call.has("--user-defined") {
                return NodetoolOutput(try await call.operate("/compact", .many("file", call.operands)), "")
            }
            let range: [HTTPRequest.Parameter] = .given([
                "start_token": call.value("-st"), "end_token": call.value("-et"), "key": call.value("--partition"),
                "split": call.has("-s") ? "true" : nil,
            ])
            return NodetoolOutput(try await call.operate("/compact", .tables(call.operands) + range), "")
        },
        NodetoolCommand(
            "garbagecollect", "Remove overwritten and deleted data from all SSTables, keeping time windows apart",
            operands: "[KEYSPACE [TABLE…]]", 0...1_000,
            options: [
                .init(["-g", "--granularity"], value: "KIND", "Ignored: cells are removed too, within a time window."),
                .init(["-j", "--jobs"], value: "N", "Ignored: each shard runs one job at a time."),
            ] + NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            NodetoolOutput(try await call.operate("/garbagecollect", .tables(call.operands)), "")
        },
        NodetoolCommand(
            "rebuild_index", "Rebuild a table's secondary indexes", operands: "KEYSPACE TABLE [INDEX…]", 2...1_000,
            options: NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            // Cassandra's nodetool also accepts index names qualified with the table name.
            let names: [String] = call.operands.dropFirst(2).map { name in
                name.hasPrefix(call.operands[1] + ".") ? String(name.dropFirst(call.operands[1].count + 1)) : name
            }
            return NodetoolOutput(
                try await call.operate(
                    "/rebuild_index", .tables(Array(call.operands.prefix(2))) + .many("index", names)), "")
        },
        NodetoolCommand(
            "upgradesstables", "Rewrite older SSTables in the current format", operands: "[KEYSPACE [TABLE…]]",
            0...1_000,
            options: [
                .init(["-a", "--include-all-sstables"], "Also rewrite SSTables that are in the current format."),
                .init(["-j", "--jobs"], value: "N", "Ignored: each shard runs one job at a time."),
            ] + NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            let all: [HTTPRequest.Parameter] = .given(["all": call.has("-a") ? "true" : nil])
            return NodetoolOutput(try await call.operate("/upgradesstables", .tables(call.operands) + all), "")
        },
        NodetoolCommand(
            "import", "Import SSTables from a snapshot or from Cassandra 3 to 5",
            operands: "[KEYSPACE TABLE] DIRECTORY…", 1...16_000,
            options: [.init(["-v", "--no-verify"], "Do not verify the SSTables first.")]
                + NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            // A path contains a slash, which a keyspace name cannot.
            let nameCount: Int = call.operands[0].contains("/") ? 0 : 2
            guard call.operands.count > nameCount else {
                throw .invalid("Specify at least one directory by its absolute path, such as /restore/night.")
            }
            let query: [HTTPRequest.Parameter] =
                .tables(Array(call.operands.prefix(nameCount))) + .given(["no_verify": call.has("-v") ? "true" : nil])
            let directories: [HTTPRequest.Parameter] = .many("directory", call.operands.dropFirst(nameCount))
            do throws(AdminClientError) {
                return try await runImports([query + directories], call)
            } catch {
                guard FormBody.isUnsupported(error) else { throw error }
                call.writeError(
                    "The node runs an earlier release, so the directories are imported in groups. If one fails, deleted rows "
                        + "may be visible until all directories are imported.\n")
                return try await runImports(batches(of: directories).map { query + $0 }, call)
            }
        },
    ]

    private static func runImports(_ queries: [[HTTPRequest.Parameter]], _ call: NodetoolCall)
        async throws(AdminClientError) -> NodetoolOutput
    {
        var all: [JSONValue] = []
        var warnings: Set<String> = []
        for query in queries {
            all.append(try await call.operate("/import", query))
            if case .string(let warning)? = all.last?["result"]["warning"], warnings.insert(warning).inserted {
                call.writeError(warning + "\n")
            }
        }
        let tables: [JSONValue] = all.flatMap { $0["result"]["tables"].elements }
        var json: JSONValue = .record(["tables": .array(tables)])
        // Scripts read the tables of a long list at the top level, where a grouped import has them.
        if all.count == 1, case .object(let report) = all[0], case .object(let summary) = json {
            json = .object(report + summary)
        }
        return NodetoolOutput(json, tables.map(importSummary).joined())
    }

    private static func importSummary(_ table: JSONValue) -> String {
        func count(_ name: String) -> String { table[name].plainText }
        let source: String = table["directory"] == .null ? "" : " in \(count("directory"))"
        return "\(count("table")): \(count("rows")) rows in \(count("partitions")) partitions, \(count("tombstones")) "
            + "tombstones, from \(count("files")) SSTables\(source)\n"
    }

    /// Splits the directories into groups that each fit into a query string, with 1 KiB left for other parameters.
    private static func batches(of directories: [HTTPRequest.Parameter]) -> [[HTTPRequest.Parameter]] {
        var batches: [[HTTPRequest.Parameter]] = []
        var byteCount: Int = 0
        for directory in directories {
            let needed: Int = PercentEncoding.encodedQuery([directory]).utf8.count + 1
            if batches.isEmpty || byteCount + needed > FormBody.maximumQueryByteCount - 1_024 {
                batches.append([])
                byteCount = 0
            }
            batches[batches.count - 1].append(directory)
            byteCount += needed
        }
        return batches
    }

    private static let checking: [NodetoolCommand] = [
        NodetoolCommand(
            "verify", "Verify the checksums of all SSTables of tables",
            operands: "[KEYSPACE [TABLE…]]", 0...1_000,
            options: [
                .init(["-e", "--extended-verify"], "Ignored: all data is always verified."),
                .init(
                    ["--status"], "Show the progress of background verification and any corrupt SSTables."),
            ] + NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            if call.has("--status") {
                let json: JSONValue = try await call.get("/verify/status")
                return NodetoolOutput(json, CorruptionText.status(json))
            }
            let json: JSONValue = try await call.operate("/verify", .tables(call.operands))
            return NodetoolOutput(json, "")
        },
        NodetoolCommand(
            "scrub", "Take a snapshot, then verify and rewrite all SSTables of tables", operands: "[KEYSPACE [TABLE…]]",
            0...1_000,
            options: [
                .init(["-ns", "--no-snapshot"], "Do not take a snapshot."),
                .init(["--accept-loss"], "Accept the loss of data that the reachable replicas cannot supply."),
                .init(["-j", "--jobs"], value: "N", "Ignored: each shard runs one job at a time."),
            ] + NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in
            let query: [HTTPRequest.Parameter] =
                .tables(call.operands)
                + .given([
                    "no_snapshot": call.has("-ns") ? "true" : nil,
                    "accept_loss": call.has("--accept-loss") ? "true" : nil,
                ])
            let json: JSONValue = try await call.operate("/scrub", query)
            return NodetoolOutput(json, CorruptionText.scrubbed(json["result"]["damaged"].elements))
        },
        NodetoolCommand(
            "getsstables", "List the SSTables on this node that may contain a partition key",
            operands: "KEYSPACE TABLE KEY", 3...3,
            options: [
                .init(["-hf", "--hex-format"], "The key is in hexadecimal."),
                .init(["-l", "--show-levels"], "Ignored: SSTables have no levels."),
            ]
        ) { (call) throws(AdminClientError) in
            let query: [HTTPRequest.Parameter] = .given([
                "keyspace": call.operands[0], "table": call.operands[1], "key": call.operands[2],
                "hex": call.has("-hf") ? "true" : nil,
            ])
            let json: JSONValue = try await call.get("/sstables", query)
            return NodetoolOutput(json, json["files"].elements.map { $0.plainText + "\n" }.joined())
        },
    ]

    private static let operations: [NodetoolCommand] = [
        NodetoolCommand(
            "stop",
            "Stop running compactions: all, or COMPACTION, CLEANUP, SCRUB, UPGRADE_SSTABLES or GARBAGE_COLLECT",
            operands: "[KIND]", 0...1,
            options: [.init(["-id", "--compaction-id"], value: "ID", "Only the compaction with this ID.")]
        ) { (call) throws(AdminClientError) in
            let json: JSONValue = try await call.post(
                "/stop", .given(["kind": call.operands.first, "id": call.value("-id")]))
            return NodetoolOutput(json, "")
        },
        NodetoolCommand(
            "operations", "List the operations started on this node and their progress", operands: "[ID]", 0...1,
            options: [.init(["--stop"], "Stop the operation.")]
        ) { (call) throws(AdminClientError) in
            if call.has("--stop") {
                try await call.post("/operations/stop", .given(["id": call.operands.first]))
                return .done
            }
            let json: JSONValue = try await call.get("/operations", .given(["id": call.operands.first]))
            let all: [JSONValue] = call.operands.isEmpty ? json["operations"].elements : [json]
            return NodetoolOutput(json, OperationText.table(all))
        },
        NodetoolCommand(
            "drain", "Flush all memtables and stop serving requests; the process keeps running",
            options: NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in NodetoolOutput(try await call.operate("/drain"), "") },
        NodetoolCommand(
            "replaybatchlog", "Replay overdue batches from the batchlog now",
            options: NodetoolCall.operationOptions
        ) { (call) throws(AdminClientError) in NodetoolOutput(try await call.operate("/replaybatchlog"), "") },
    ]
}
