import DataModel
package import Driver
import Environment
package import LoadGeneration
import Primitives

/// A parsed cassandra-stress command line.
package struct StressPlan: Sendable {
    /// Reads a file that the command line names.
    package typealias ReadFile = (_ path: String) throws(BenchError) -> [UInt8]

    package private(set) var plan = BenchPlan(.user)
    /// The comma-separated contact points; nil if none is given.
    package private(set) var target: String?
    /// The number of concurrent requests; nil to increase it until the throughput stops improving.
    package private(set) var threads: Int?
    /// The range of thread counts to try.
    package private(set) var threadRange: ClosedRange<Int> = 4...1_000
    /// The path of the HTML report.
    package private(set) var reportPath: String?
    package private(set) var histogramLog: String?
    package private(set) var printsSummary = true
    /// The names of operations in the results, where they differ from those in the profile.
    package private(set) var partNames: [String: String] = [:]
    /// Notes about options that were given but have no effect.
    package private(set) var notes: [String] = []
    /// Whether only the run with the first thread count truncates the table.
    private var truncatesOnce: Bool = false

    private static let options: [String] = [
        "", "col", "credentials-file", "errors", "graph", "insert", "jmx", "log", "mode", "node", "pop", "port", "rate",
        "reporting", "schema", "tokenrange", "transport",
    ]

    /// - Throws: for any argument that is not understood, rather than running an unintended load.
    package init(_ arguments: [String], readFile: ReadFile) throws(BenchError) {
        var parser = try StressArguments(arguments)
        plan.isPreloading = false
        plan.showsStressLines = true
        plan.allowsOtherTables = true
        let size: Int64 = try parseExtent(&parser)
        switch parser.command {
        case "user": try parseProfile(&parser, readFile)
        case "write", "read", "mixed", "counter_write", "counter_read": try parsePredefinedCommand(&parser)
        default:
            throw BenchError(
                "\"\(parser.command)\" is not a command: use write, read, mixed, counter_write, counter_read or user.")
        }
        try parsePopulation(&parser, size)
        try parseInsert(&parser)
        try parseRate(&parser)
        try parseMode(&parser)
        try parseNodes(&parser, readFile)
        try parseTransport(&parser, readFile)
        parseOutput(&parser)
        parseErrors(&parser)
        try parser.checkEnd(known: StressPlan.options)
    }

    /// Sets credentials that come from outside the command line.
    package mutating func logIn(_ credentials: Credentials?) { plan.credentials = credentials }

    /// Returns the plan for `threads` concurrent requests, spread over up to 16 connections.
    package func plan(threads: Int) -> BenchPlan {
        var plan: BenchPlan = self.plan
        let limit: Int = min(threads, Self.connectionLimit)
        // Equal shares if that leaves enough connections; otherwise the last one gets fewer requests.
        let divisor: Int = ((limit + 1) / 2...limit).last { threads % $0 == 0 } ?? limit
        plan.inFlight = (threads + divisor - 1) / divisor
        plan.connections = (threads + plan.inFlight - 1) / plan.inFlight
        plan.concurrency = threads
        if truncatesOnce, self.threads == nil, threads > threadRange.lowerBound { plan.truncates = false }
        return plan
    }

    private static let connectionLimit = 16

    private static func number(_ text: String, _ name: String) throws(BenchError) -> Int64 {
        guard let value = ValueDistribution.number(text), value > 0 else {
            throw BenchError("\(name) must be a number such as 1000, 10K or 1M, not \"\(text)\".")
        }
        return value
    }

    // MARK: Workload and extent

    /// - Returns: the default population size.
    private mutating func parseExtent(_ parser: inout StressArguments) throws(BenchError) -> Int64 {
        let error: String? = parser.consume("err<", of: "")
        let minimumCount: Int64? = try parser.consume("n>", of: "").map { (text) throws(BenchError) in
            try Self.number(text, "n>")
        }
        let maximumCount: Int64? = try parser.consume("n<", of: "").map { (text) throws(BenchError) in
            try Self.number(text, "n<")
        }
        let count: Int64? = try parser.consume("n", of: "").map { (text) throws(BenchError) in
            try Self.number(text, "n")
        }
        if let text = parser.consume("duration", of: "") {
            guard let length = DurationText.parse(text), length > .zero else {
                throw BenchError("duration must be a time such as 30s, 5m or 1h, not \"\(text)\".")
            }
            plan.extent = .duration(length)
            if count != nil { notes.append("With duration=, n= sets only the default population.") }
        } else if let count {
            plan.extent = .requests(Int(count))
        } else {
            let share: Double =
                try error.map { (text) throws(BenchError) in
                    guard let share = Double(text), share > 0, share < 1 else {
                        throw BenchError("err< must be a fraction such as 0.02, not \"\(text)\".")
                    }
                    return share
                } ?? 0.02
            let shortest: Int = Int(minimumCount ?? min(30, maximumCount ?? 30))
            let seconds: ClosedRange<Int> = shortest...max(shortest, Int(maximumCount ?? 200))
            plan.extent = .steady(error: share, seconds: seconds)
        }
        if parser.consumeFlag("no-warmup", "no_warmup", of: "") { plan.warmup = .zero }
        if let level = parser.consume("cl", of: "") { try plan.setConsistency(level) }
        if let when = parser.consume("truncate", of: "")?.lowercased(), when != "never" {
            guard when == "once" || when == "always" else {
                throw BenchError("truncate must be never, once or always, not \"\(when)\".")
            }
            plan.truncates = true
            truncatesOnce = when == "once"
        }
        if let serial = parser.consume("serial-cl", of: "") {
            guard let level = Consistency(named: serial), level.isSerial else {
                throw BenchError("serial-cl must be SERIAL or LOCAL_SERIAL, not \"\(serial)\".")
            }
            plan.serialConsistency = level
        }
        for name in ["tries", "clustering", "at-once"] where parser.consume(name, of: "") != nil {
            notes.append("\(name) has no effect: requests are sent once, one by one.")
        }
        plan.ignoresErrors = parser.consumeFlag("ignore_errors", "ignore-errors", of: "")
        return count ?? 1_000_000
    }

    private mutating func parseProfile(_ parser: inout StressArguments, _ readFile: ReadFile) throws(BenchError) {
        guard let path = parser.consume("profile", of: "") else {
            throw BenchError("user needs a profile: profile=FILE.")
        }
        for part in path.split(separator: ",") {
            let profile: LoadProfile = try LoadProfile(try readFile(String(part.trimmingPrefix("file://"))))
            guard !plan.profiles.contains(where: { $0.name == profile.name }) else {
                throw BenchError("Two profiles are named \(profile.name): give \(part) its own specname.")
            }
            plan.profiles.append(profile)
        }
        guard let shares = parser.consume("ops", of: "") else {
            throw BenchError("user needs operation ratios: ops(insert=1).")
        }
        plan.operations = try OperationShare.list(shares)
        if parser.has("schema") {
            throw BenchError("-schema does not apply to user: the profile defines the schema.")
        }
    }

    /// Parses a command for the predefined tables `standard1` and `counter1`.
    private mutating func parsePredefinedCommand(_ parser: inout StressArguments) throws(BenchError) {
        let table: StressTable = try parseTable(&parser)
        let shares: [OperationShare] =
            parser.command == "mixed"
            ? try OperationShare.list(parser.consume("ratio", of: "") ?? "read=1,write=1")
            : [OperationShare(parser.command, 1)]
        for share in shares {
            let command: String = StressArguments.command(named: share.name)
            guard ["read", "write", "counter_read", "counter_write"].contains(command) else {
                throw BenchError("ratio accepts read, write, counter_read and counter_write, not \(share.name).")
            }
            var commandTable: StressTable = table
            if command.hasPrefix("counter") { (commandTable.isCounter, commandTable.timestamp) = (true, nil) }
            let profile: LoadProfile = LoadProfile(commandTable)
            if !plan.profiles.contains(where: { $0.name == profile.name }) { plan.profiles.append(profile) }
            let prefix: String = plan.profiles[0].name == profile.name ? "" : profile.name + "."
            let name: String = prefix + (command.hasSuffix("read") ? "read" : "insert")
            plan.operations.append(OperationShare(name, share.weight))
            partNames[name] = command.uppercased()
        }
    }

    private mutating func parseTable(_ parser: inout StressArguments) throws(BenchError) -> StressTable {
        var table: StressTable = StressTable(isCounter: false)
        if let text = parser.consume("add", of: "") { table.increment = try ValueDistribution(text) }
        if let text = parser.consume("timestamp", of: "col") {
            guard let timestamp = Int64(text) else {
                throw BenchError("-col timestamp= must be a number of microseconds, not \"\(text)\".")
            }
            table.timestamp = timestamp
        }
        ignore(["super", "comparator"], of: "col", &parser, because: "it applies only to Thrift")
        if let size = parser.consume("keysize", of: "") { table.keySize = try Self.number(size, "keysize") }
        if let count = parser.consume("n", of: "col") {
            // The column count may be a distribution. Every row gets its maximum.
            let counts: ValueDistribution =
                count.contains("(") ? try ValueDistribution(count) : .fixed(try Self.number(count, "-col n"))
            table.columns = (0..<max(1, min(1_000, counts.maximum))).map { "C\($0)" }
            if counts.minimum != table.columns.count {
                notes.append("-col n= is limited: every row has \(table.columns.count) columns.")
            }
        }
        if let names = parser.consume("names", of: "col") {
            table.columns = names.split(separator: ",").map { String($0) }
        }
        if let size = parser.consume("size", of: "col") {
            table.valueSize =
                size.contains("(") ? try ValueDistribution(size) : .fixed(try Self.number(size, "-col size"))
        }
        if parser.consumeFlag("slice", of: "col") { notes.append("slice has no effect: all columns are read.") }
        if let name = parser.consume("keyspace", of: "schema") { table.keyspace = name }
        if let text = parser.consume("replication", of: "schema") { table.replication = StressTable.options(text) }
        if let text = parser.consume("compaction", of: "schema") { table.compaction = StressTable.options(text) }
        if let name = parser.consume("compression", of: "schema") { table.compression = name }
        guard table.keySize <= UInt16.max else { throw BenchError("keysize must be at most \(UInt16.max).") }
        guard table.valueSize.maximum <= Self.largestRowByteCount / max(1, table.columns.count) else {
            throw BenchError("-col describes rows of more than \(Self.largestRowByteCount >> 20) MiB.")
        }
        return table
    }

    /// The largest frame of the native protocol.
    private static let largestRowByteCount: Int = 256 << 20

    private mutating func parsePopulation(_ parser: inout StressArguments, _ size: Int64) throws(BenchError) {
        let isInsertOnly: Bool = plan.operations.allSatisfy { $0.name == "insert" }
        let name: String = parser.consume("generator", of: "pop") ?? "cassandra"
        guard let generator = RowGenerator(rawValue: name.lowercased()) else {
            throw BenchError("-pop generator= must be cassandra, scylla or martlet, not \"\(name)\".")
        }
        plan.generator = generator
        if let text = parser.consume("layout", of: "pop") {
            guard let layout = RowLayout(rawValue: text.lowercased()) else {
                throw BenchError("-pop layout= must be auto, current or legacy, not \"\(text)\".")
            }
            plan.rowLayout = layout
        }
        if parser.consume("contents", of: "pop") != nil {
            notes.append("contents has no effect: rows come in any order.")
        }
        try parseLookback(&parser)
        let isNoWrap: Bool = parser.consumeFlag("no-wrap", of: "pop")
        if let text = parser.consume("seq", of: "pop") {
            guard let range = ValueDistribution.range(text), range.lowerBound >= 0 else {
                throw BenchError("-pop seq= must be a range such as 1..1M, not \"\(text)\".")
            }
            plan.population = .sequential(range, wraps: !isNoWrap)
        } else if let text = parser.consume("dist", of: "pop") {
            if plan.lookback != nil { throw BenchError("-pop read-lookback= requires seq=, not dist=.") }
            let numbers: ValueDistribution = try ValueDistribution(text)
            if numbers.isSequence, numbers.minimum < 0 { throw BenchError("-pop dist=seq() must not start below 0.") }
            if numbers.isSequence, numbers.isInverted {
                notes.append("~ has no effect on -pop dist=seq(): the order is ascending.")
            }
            plan.population =
                numbers.isSequence ? .sequential(numbers.minimum...numbers.maximum, wraps: !isNoWrap) : .drawn(numbers)
        } else if isInsertOnly || plan.lookback != nil {
            plan.population = .sequential(1...size, wraps: !isNoWrap)
        } else {
            plan.population = .drawn(try ValueDistribution("gaussian(1..\(size))"))
        }
        if isNoWrap, case .drawn = plan.population { notes.append("no-wrap has no effect without -pop seq=.") }
    }

    private mutating func parseLookback(_ parser: inout StressArguments) throws(BenchError) {
        guard let text = parser.consume("read-lookback", of: "pop") else { return }
        guard plan.profiles.count == 1, plan.insertIndex != nil else {
            throw BenchError("-pop read-lookback= requires a run that writes and uses one table, such as mixed.")
        }
        let distances: ValueDistribution = try ValueDistribution(text)
        guard distances.minimum >= 0, distances.maximum <= ReadLookback.distanceLimit else {
            throw BenchError("-pop read-lookback= must be from 0 to \(ReadLookback.distanceLimit).")
        }
        plan.lookback = distances
    }

    private mutating func parseInsert(_ parser: inout StressArguments) throws(BenchError) {
        if parser.consume("visits", of: "insert") != nil {
            notes.append("visits has no effect: select determines which rows of a partition are written.")
        }
        if let text = parser.consume("revisit", of: "insert") {
            let range: ValueDistribution = try ValueDistribution(text)
            plan.revisitCount = range.maximum - range.minimum + 1
            notes.append(
                "revisit only changes the keys, which match those of cassandra-stress if its range is a power of ten.")
        }
        if parser.consume("row-population-ratio", of: "insert") != nil {
            notes.append("row-population-ratio has no effect: all columns have values.")
        }
        let type: String? = parser.consume("batchtype", of: "insert")
        let partitions: String? = parser.consume("partitions", of: "insert")
        let rows: String? = parser.consume("select-ratio", of: "insert")
        for index in plan.profiles.indices {
            try plan.profiles[index].replaceInsert(type: type, partitions: partitions, rows: rows)
        }
    }

    // MARK: Rate and connections

    private mutating func parseRate(_ parser: inout StressArguments) throws(BenchError) {
        for name in ["throttle", "fixed"] {
            // A rate of 0 means no limit.
            guard let text = parser.consume(name, of: "rate"), text != "0/s", text != "0" else { continue }
            plan.rate = Double(try Self.number(String(text.prefix { $0 != "/" }), "-rate \(name)"))
        }
        if let text = parser.consume("threads", of: "rate") {
            threads = Int(try Self.number(text, "-rate threads"))
        } else if plan.operations.allSatisfy({ $0.name == "insert" }), !parser.has("rate") {
            threads = 200
        }
        let minimumThreads: Int? = try parser.consume("threads>=", of: "rate").map { (text) throws(BenchError) in
            Int(try Self.number(text, "threads>="))
        }
        let maximumThreads: Int? = try parser.consume("threads<=", of: "rate").map { (text) throws(BenchError) in
            Int(try Self.number(text, "threads<="))
        }
        let fewest: Int = minimumThreads ?? min(4, maximumThreads ?? 4)
        threadRange = fewest...max(fewest, maximumThreads ?? 1_000)
        _ = parser.consumeFlag("auto", of: "rate")
    }

    private mutating func parseMode(_ parser: inout StressArguments) throws(BenchError) {
        while parser.consumeFlag("native", "cql3", "prepared", of: "mode") {}
        if parser.consumeFlag("unprepared", "simplenative", of: "mode") {
            notes.append("Statements are always prepared, regardless of -mode.")
        }
        if let text = parser.consume("protocolversion", of: "mode"), text.uppercased() != "NEWEST_SUPPORTED" {
            try plan.setVersion(UInt8(clamping: try Self.number(text, "protocolVersion")))
        }
        if let text = parser.consume("compression", of: "mode") { try plan.setCompression(text) }
        let user: String? = parser.consume("user", of: "mode")
        let password: String? = parser.consume("password", of: "mode")
        if let user { plan.credentials = Credentials(user: user, password: password ?? "") }
        for name in ["connectionsPerHost", "maxPending"] where parser.consume(name, of: "mode") != nil {
            notes.append("\(name) has no effect: the number of threads determines the connections.")
        }
        if parser.consume("auth-provider", of: "mode") != nil { notes.append("auth-provider has no effect.") }
    }

    private mutating func parseNodes(_ parser: inout StressArguments, _ readFile: ReadFile) throws(BenchError) {
        plan.isTokenAware = !parser.consumeFlag("whitelist", of: "node")
        plan.dataCenter = parser.consume("datacenter", of: "node")
        var nodes: [String] = []
        let path: String? = parser.consume("file", of: "node")
        if let path {
            let bytes: [UInt8] = try readFile(path)
            let text: String
            do {
                text = String(decoding: try TextDecoder.decode(bytes), as: UTF8.self)
            } catch { throw BenchError("\(path) cannot be read: \(error).") }
            nodes = text.split(whereSeparator: \.isWhitespace).map { String($0) }
        }
        nodes += parser.consumeRemaining(of: "node").flatMap { $0.split(separator: ",").map { String($0) } }
        if let path, nodes.isEmpty { throw BenchError("\(path) lists no nodes.") }
        let modePort: String? = parser.consume("port", of: "mode")
        let port: String? = parser.consume("native", of: "port") ?? modePort
        _ = parser.consume("jmx", of: "port")
        if let port, UInt16(port) == nil { throw BenchError("-port native= must be a port, not \"\(port)\".") }
        if nodes.isEmpty, port != nil { nodes = ["127.0.0.1"] }
        if !nodes.isEmpty {
            target = nodes.map { node in
                let host: String = !node.hasPrefix("[") && node.count(where: { $0 == ":" }) > 1 ? "[\(node)]" : node
                guard let port, host.hasSuffix("]") || !host.contains(":") else { return node }
                return "\(host):\(port)"
            }.joined(separator: ",")
        }
        if parser.has("credentials-file") {
            throw BenchError(
                "-credentials-file is not supported: use -mode user=… password=…, or set MARTLET_USERNAME and MARTLET_PASSWORD."
            )
        }
    }

    private mutating func parseTransport(_ parser: inout StressArguments, _ readFile: ReadFile) throws(BenchError) {
        guard parser.has("transport") else { return }
        func read(_ path: String, conversion: String) throws(BenchError) -> [UInt8] {
            let bytes: [UInt8] = try readFile(path)
            if String(decoding: bytes, as: UTF8.self).contains("-----BEGIN ") { return bytes }
            throw BenchError("\(path) is not a PEM file. To convert a Java keystore, run: \(conversion)")
        }
        guard let truststore = parser.consume("truststore", of: "transport") else {
            throw BenchError("-transport requires truststore=FILE, with the CA certificates in PEM.")
        }
        var security: ClientSecurity = ClientSecurity()
        security.trusted = try read(truststore, conversion: "keytool -list -rfc -keystore FILE > ca.pem")
        if let path = parser.consume("keystore", of: "transport") {
            let bytes: [UInt8] = try read(
                path,
                conversion: "keytool -importkeystore -srckeystore FILE -destkeystore new.p12 "
                    + "-deststoretype PKCS12 && openssl pkcs12 -in new.p12 -nodes -out client.pem")
            security.identity = TransportIdentity(certificateChain: bytes, privateKey: bytes)
        }
        plan.security = security
        ignore(
            ["truststore-password", "keystore-password", "store-type"], of: "transport", &parser,
            because: "the files are unencrypted PEM")
        ignore(
            ["ssl-protocol", "ssl-alg", "ssl-ciphers", "factory"], of: "transport", &parser,
            because: "the TLS version and cipher are negotiated")
    }

    private mutating func parseOutput(_ parser: inout StressArguments) {
        reportPath = parser.consume("file", of: "graph")
        ignore(["title", "revision", "op"], of: "graph", &parser, because: "runs are named by their settings")
        histogramLog = parser.consume("hdrfile", of: "log")
        plan.keepsHistograms = histogramLog != nil
        printsSummary = !parser.consumeFlag("no-summary", of: "log")
        _ = parser.consumeFlag("no-settings", of: "log")
        for name in ["level", "interval", "file"] where parser.consume(name, of: "log") != nil {
            notes.append("-log \(name)= has no effect: one line per second goes to standard output.")
        }
        ignore(
            ["output-frequency", "header-frequency", "output-type"], of: "reporting", &parser,
            because: "there is one line per second")
        ignore(["user", "password"], of: "jmx", &parser, because: "garbage collection is not measured")
        if !parser.consumeRemaining(of: "tokenrange").isEmpty {
            notes.append("-tokenrange has no effect: each token range query reads one page from a random token.")
        }
    }

    private mutating func parseErrors(_ parser: inout StressArguments) {
        if parser.consumeFlag("ignore", of: "errors") { plan.ignoresErrors = true }
        plan.validatesReads = !parser.consumeFlag("skip-read-validation", of: "errors")
        ignore(["retries"], of: "errors", &parser, because: "requests are sent once")
    }

    private mutating func ignore(
        _ names: [String], of option: String, _ parser: inout StressArguments, because reason: String
    ) {
        for name in names where parser.consume(name, of: option) != nil {
            notes.append("-\(option) \(name)= has no effect: \(reason).")
        }
    }
}
