import AdminProtocol
import DataModel

/// Commands that read and change settings at run time.
enum SettingCommands {
    static let all: [NodetoolCommand] = general + rates + timeouts + logging

    /// Fetches a setting, with its value in the syntax of the configuration file.
    private static func value(_ name: String, _ call: NodetoolCall) async throws(AdminClientError) -> JSONValue {
        try await call.get("/settings", .given(["name": name]))["settings"].elements.first ?? .null
    }

    private static func set(_ name: String, _ value: String, _ call: NodetoolCall) async throws(AdminClientError)
        -> NodetoolOutput
    {
        NodetoolOutput(try await call.post("/settings", .given(["name": name, "value": value])), "")
    }

    private static let general: [NodetoolCommand] = [
        NodetoolCommand("getsetting", "Show one setting or all settings", operands: "[NAME…]", 0...1_000) {
            (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/settings", .many("name", call.operands))
            var table = TextTable(separator: "  ")
            for setting in json["settings"].elements {
                table.add(setting["name"].plainText, setting["value"].plainText)
            }
            return NodetoolOutput(json, table.text())
        },
        NodetoolCommand(
            "setsetting", "Change a setting until the node restarts", operands: "NAME VALUE", 2...2
        ) { (call) throws(AdminClientError) in try await set(call.operands[0], call.operands[1], call) },
        NodetoolCommand("datapaths", "Show the node's data directories") { (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/datapaths")
            let lines: [String] = json.members.map { "\($0.name): \($0.value.plainText)\n" }
            return NodetoolOutput(json, lines.joined())
        },
        NodetoolCommand("getconcurrentcompactors", "Show the number of concurrent compactors: four per shard") {
            (call) throws(AdminClientError) in
            let count: JSONValue = try await call.get("/compactionstats")["concurrent_compactors"]
            return NodetoolOutput(
                .record(["concurrent_compactors": count]),
                "Current concurrent compactors in the system is: \n\(count.plainText)\n")
        },
        NodetoolCommand("getmaxhintwindow", "Show the maximum hint window") {
            (call) throws(AdminClientError) in
            let setting: JSONValue = try await value("max_hint_window", call)
            let milliseconds: Int = SettingValue.milliseconds(setting["value"].plainText)
            return NodetoolOutput(setting, "Current max hint window: \(milliseconds) ms\n")
        },
        NodetoolCommand(
            "setmaxhintwindow", "Set the maximum hint window", operands: "MILLISECONDS",
            1...1
        ) { (call) throws(AdminClientError) in
            try await set("max_hint_window", try SettingValue.number(call.operands[0]) + "ms", call)
        },
        NodetoolCommand("gettraceprobability", "Show the trace probability") {
            (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/traceprobability")
            return NodetoolOutput(
                json, "Current trace probability: \(json["trace_probability"].plainText)\n")
        },
        NodetoolCommand(
            "settraceprobability", "Set the trace probability, from 0 to 1", operands: "SHARE", 1...1
        ) { (call) throws(AdminClientError) in
            try await call.post("/traceprobability", .given(["value": call.operands[0]]))
            return .done
        },
    ]

    /// A throughput setting, with the name and unit of its commands.
    private struct Rate {
        let commandName: String
        let setting: String
        let unit: String
        let title: String
        let subject: String
    }

    private static let automaticMinimums: [String: Int] = [
        "compaction_throughput": 64, "repair_throughput": 16, "stream_throughput_outbound": 24,
    ]

    private static let rates: [NodetoolCommand] = [
        Rate(
            commandName: "compactionthroughput", setting: "compaction_throughput", unit: "MiB/s",
            title: "Current compaction throughput", subject: "total compaction throughput"),
        Rate(
            commandName: "streamthroughput", setting: "stream_throughput_outbound", unit: "MiB/s",
            title: "Current stream throughput", subject: "outbound streaming throughput"),
        Rate(
            commandName: "interdcstreamthroughput", setting: "inter_dc_stream_throughput_outbound", unit: "MiB/s",
            title: "Current inter-datacenter stream throughput", subject: "inter-datacenter streaming throughput"),
        Rate(
            commandName: "repairthroughput", setting: "repair_throughput", unit: "MiB/s",
            title: "Current repair throughput", subject: "repair validation throughput"),
        Rate(
            commandName: "hintedhandoffthrottlekb", setting: "hinted_handoff_throttle", unit: "KiB",
            title: "Current hinted handoff throttle", subject: "hint delivery throughput"),
        Rate(
            commandName: "batchlogreplaythrottle", setting: "batchlog_replay_throttle", unit: "KiB",
            title: "Batchlog replay throttle", subject: "batchlog replay throughput"),
        Rate(
            commandName: "snapshotthrottle", setting: "snapshot_links_per_second", unit: "",
            title: "Current snapshot throttle", subject: "snapshot hard links per second"),
    ].flatMap { rate in
        [
            NodetoolCommand(
                "get" + rate.commandName, "Show the limit on \(rate.subject)",
                options: [
                    .init(["-d", "--precise-mib"], "Show decimal places."),
                    .init(["-m", "--mib"], "Ignored: the unit is fixed."),
                    .init(["-e", "--entire-sstable-throughput"], "Ignored: there is only one limit."),
                ]
            ) { (call) throws(AdminClientError) in
                let setting: JSONValue = try await value(rate.setting, call)
                let valueText: String = SettingValue.inUnit(
                    setting["value"].plainText, rate.unit, isPrecise: call.has("-d"))
                let unit: String = rate.unit.isEmpty ? "links/s" : rate.unit
                let limit: String = valueText == "0" ? "unlimited" : "\(valueText) \(unit)"
                let text: String =
                    setting["value"].plainText == "auto"
                    ? "\(automaticMinimums[rate.setting] ?? 0) MiB/s or more (auto)" : limit
                return NodetoolOutput(setting, "\(rate.title): \(text)\n")
            },
            NodetoolCommand(
                "set" + rate.commandName, "Limit \(rate.subject); 0 for no limit",
                operands: rate.unit.isEmpty ? "N" : rate.unit,
                1...1,
                options: [
                    .init(["-m", "--mib"], "Ignored: the unit is fixed."),
                    .init(["-e", "--entire-sstable-throughput"], "Ignored: there is only one limit."),
                ]
            ) { (call) throws(AdminClientError) in
                let text: String = call.operands[0]
                return try await set(
                    rate.setting, text == "auto" ? text : try SettingValue.number(text) + rate.unit, call)
            },
        ]
    }

    /// Maps Cassandra's timeout types to settings.
    private static let timeoutSettings: [(typeName: String, setting: String)] = [
        ("read", "read_request_timeout"), ("range", "range_request_timeout"), ("write", "write_request_timeout"),
        ("counterwrite", "counter_write_request_timeout"), ("cascontention", "cas_contention_timeout"),
        ("truncate", "truncate_request_timeout"), ("misc", "request_timeout"),
        ("internodeconnect", "internode_tcp_connect_timeout"),
    ]

    private static func timeoutSetting(_ typeName: String) throws(AdminClientError) -> String {
        if let found = timeoutSettings.first(where: { $0.typeName == typeName }) { return found.setting }
        if typeName == "internodeuser" || typeName == "internodestreaminguser" {
            throw .failed("There is no such timeout: gossip detects stalled internode connections.")
        }
        throw .invalid("The timeout types are \(timeoutSettings.map(\.typeName).joined(separator: ", ")).")
    }

    private static let timeouts: [NodetoolCommand] = [
        NodetoolCommand("gettimeout", "Show a timeout in milliseconds", operands: "KIND", 1...1) {
            (call) throws(AdminClientError) in
            let setting: JSONValue = try await value(try timeoutSetting(call.operands[0]), call)
            let milliseconds: Int = SettingValue.milliseconds(setting["value"].plainText)
            return NodetoolOutput(
                setting, "Current timeout for type \(call.operands[0]): \(milliseconds) ms\n")
        },
        NodetoolCommand("settimeout", "Set a timeout", operands: "KIND MILLISECONDS", 2...2) {
            (call) throws(AdminClientError) in
            try await set(
                try timeoutSetting(call.operands[0]), try SettingValue.number(call.operands[1]) + "ms", call)
        },
    ]

    private static let logging: [NodetoolCommand] = [
        NodetoolCommand("getlogginglevels", "Show the log level of each component") {
            (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/logging")
            var text = "\n" + TextTable.padded("Logger Name", 50) + "Log Level\n"
            for level in json["levels"].members {
                text += TextTable.padded(level.name == "root" ? "ROOT" : level.name, 50)
                text += level.value.plainText.uppercased() + "\n"
            }
            return NodetoolOutput(json, text)
        },
        NodetoolCommand(
            "setlogginglevel", "Set a log level; without arguments, restore the startup levels",
            operands: "[COMPONENT [LEVEL]]", 0...2
        ) { (call) throws(AdminClientError) in
            switch call.operands.count {
            case 0: try await call.post("/logging")
            case 1: throw .invalid("setlogginglevel takes a component and a level.")
            default: try await call.post("/logging", .given(["part": call.operands[0], "level": call.operands[1]]))
            }
            return .done
        },
    ]
}

/// Converts setting values between their text form and the numbers that Cassandra's nodetool uses.
enum SettingValue {
    static func number(_ text: String) throws(AdminClientError) -> String {
        guard let number = Int64(text), number >= 0 else { throw .invalid("\(text) is not a non-negative number.") }
        return String(number)
    }

    /// Converts a duration such as `3h` to milliseconds.
    static func milliseconds(_ text: String) -> Int {
        let (number, unit) = parts(text)
        let factors: [String: Double] = [
            "d": 86_400_000, "h": 3_600_000, "m": 60_000, "s": 1_000, "ms": 1, "us": 0.001,
        ]
        return Int(number * (factors[unit] ?? 0))
    }

    /// Converts a size or a rate such as `64MiB/s` to a unit such as `MiB/s`.
    static func inUnit(_ text: String, _ unit: String, isPrecise: Bool) -> String {
        let (number, sourceUnit) = parts(text)
        let factors: [String: Double] = ["": 1, "B": 1, "KiB": 1_024, "MiB": 1_048_576, "GiB": 1_073_741_824]
        func factor(_ unit: String) -> Double {
            factors[unit.hasSuffix("/s") ? String(unit.dropLast(2)) : unit] ?? 1
        }
        let value: Double = number * factor(sourceUnit) / factor(unit)
        // A value rounded to 0 would read as "unlimited".
        if value > 0, value < 1, !isPrecise { return NumberText.decimal(max(value, 0.001), places: 3) }
        return isPrecise ? String(value) : NumberText.decimal(value, places: 0)
    }

    private static func parts(_ text: String) -> (number: Double, unit: String) {
        let digits: Substring = text.prefix { $0.isNumber }
        return (Double(digits) ?? 0, text.dropFirst(digits.count).filter { $0 != " " })
    }
}
