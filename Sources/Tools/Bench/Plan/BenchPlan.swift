package import CQL
package import DataModel
package import Driver
package import Environment
package import LoadGeneration

/// The relative frequency of an operation.
package struct OperationShare: Sendable, Equatable {
    package let name: String
    package let weight: Double

    package init(_ name: String, _ weight: Double) {
        self.name = name
        self.weight = weight
    }

    /// Parses `insert=1,simple1=9`, optionally enclosed in `ops(…)`.
    package static func list(_ text: String) throws(BenchError) -> [OperationShare] {
        let syntaxError = BenchError("\"\(text)\" is not a list of ratios, such as insert=1,simple1=9.")
        var inner: Substring = text.filter { !$0.isWhitespace }[...]
        if inner.hasPrefix("ops("), inner.hasSuffix(")") { inner = inner.dropFirst(4).dropLast() }
        var shares: [OperationShare] = []
        for part in inner.split(separator: ",", omittingEmptySubsequences: false) {
            let sides: [Substring] = part.split(separator: "=", omittingEmptySubsequences: false)
            guard sides.count == 2, !sides[0].isEmpty, let weight = Double(sides[1]), weight >= 0, weight.isFinite
            else {
                throw syntaxError
            }
            if shares.contains(where: { $0.name == sides[0].lowercased() }) {
                throw BenchError("\"\(text)\" lists \(sides[0]) twice.")
            }
            if weight > 0 { shares.append(OperationShare(sides[0].lowercased(), weight)) }
        }
        if shares.isEmpty { throw syntaxError }
        return shares
    }
}

/// The parameters of a benchmark: everything that the user chooses on the command line.
package struct BenchPlan: Sendable {
    package enum Workload: String, Sendable, CaseIterable {
        case read, write, mixed
        case ycsbA = "ycsb-a"
        case ycsbB = "ycsb-b"
        case ycsbC = "ycsb-c"
        case ycsbD = "ycsb-d"
        case ycsbE = "ycsb-e"
        case ycsbF = "ycsb-f"
        case wide, series, counter, conditional, bank, batch, scan, index, inbox
        /// Single rows of a table that is far larger than memory.
        case large
        /// Tables and statements of a profile.
        case user
        /// Statements supplied by the user.
        case query

        package var isYCSB: Bool { rawValue.hasPrefix("ycsb") }
    }

    /// When the measured part ends.
    package enum Extent: Sendable, Equatable {
        case duration(Duration)
        case requests(Int)
        /// Until the rate's relative standard error falls to `error`, within a minimum and maximum duration.
        case steady(error: Double, seconds: ClosedRange<Int>)
    }

    package var workload: Workload
    package var host = "127.0.0.1"
    package var port: UInt16 = BenchPlan.defaultPort
    /// Additional nodes over which the connections are spread.
    package private(set) var otherTargets: [(host: String, port: UInt16)] = []
    package var connections = 8
    /// The maximum number of in-flight requests per connection.
    package var inFlight = 32
    /// The limit on in-flight requests over all connections of the single client thread: `threads` in cassandra-stress.
    package var concurrency: Int?
    /// Requests per second over all connections, sent on schedule regardless of earlier responses (open loop). If nil,
    /// each response triggers the next request.
    package var rate: Double?
    /// The final rate of a linear ramp that starts at `rate`.
    package var lastRate: Double?
    /// If set, the benchmark searches for the highest rate that meets this objective.
    package var objective: LatencyObjective?
    /// Whether to discover the other nodes from the contact point and route requests to replicas.
    package var isTokenAware = false
    /// Nil for the datacenter of the contact point.
    package var dataCenter: String?
    package var extent: Extent = .duration(.seconds(10))
    package var warmup: Duration = .seconds(2)
    /// The number of distinct rows that are read and written.
    package var rows: Int?
    package var columns: Int?
    package var valueByteCount: Int?
    /// Rows per batch.
    package var batchSize = 10
    /// Rows per partition, for tables with clustering columns.
    package var partitionRows = 100
    package var consistency: Consistency = .localOne
    /// Further levels to compare with `consistency`.
    private var otherLevels: [Consistency] = []
    /// Nil for the serial level that matches `consistency`.
    package var serialConsistency: Consistency?
    /// Nil for 1, or for up to 3 when levels are compared.
    package var replicationFactor: Int?
    package var keyspace = "bench"
    /// Nil for the newest version that the server supports.
    package var version: ProtocolVersion?
    package var compression: Compression = .none
    /// How the server's certificate is verified; nil to disable TLS.
    package var security: ClientSecurity?
    package var credentials: Credentials?
    /// Applies to mixed workloads.
    package var readPercent: Int?
    /// Whether to write the rows before a workload that reads.
    package var isPreloading = true
    package var distribution: RowDistribution?
    /// Nil for different requests in each run.
    package var seed: UInt64?
    /// For the `user` workload.
    package var profiles: [LoadProfile] = []
    package var generator: RowGenerator = .martlet
    package var rowLayout: RowLayout = .auto
    var revisitCount: Int64 = RowGenerator.defaultRevisitCount
    /// Whether a read of a predefined cassandra-stress table fails unless it returns the generated row.
    package var validatesReads: Bool = true
    /// Whether the run continues even if every request fails.
    package var ignoresErrors: Bool = false
    /// The relative frequencies of a profile's operations or of `statements`. If empty, a profile only inserts and all
    /// statements are equally frequent.
    package var operations: [OperationShare] = []
    /// For the `query` workload.
    package var statements: [String] = []
    /// The partitions that a profile accesses; nil to derive them from `rows`.
    package var population: Population?
    /// How many writes back a read finds its partition; nil to take it from `population`.
    var lookback: ValueDistribution?
    /// Whether values encode their identity and version, and reads are checked against the writes.
    package var isVerified = false
    /// Whether a profile's table is truncated after the warm-up.
    package var truncates = false
    /// Whether progress is printed in the format of cassandra-stress.
    package var showsStressLines = false
    /// Whether per-second latency histograms are kept for a log.
    package var keepsHistograms = false
    /// Whether the table may be created in a keyspace that holds non-benchmark tables.
    package var allowsOtherTables = false
    /// Whether the table is dropped at the end.
    package var dropsTable = false

    private static let defaultPort: UInt16 = 9_042
    package static let largestConnectionCount = 10_000
    package static let largestRowByteCount = 8 << 20

    package init(_ workload: Workload) {
        self.workload = workload
    }

    var levels: [Consistency] { [consistency] + otherLevels }

    /// The index of a profile's insert in `operations`.
    var insertIndex: Int? { operations.firstIndex { $0.name == "insert" || $0.name.hasSuffix(".insert") } }

    /// The contact points, as `HOST:PORT`.
    package var targetNames: [String] { ([(host, port)] + otherTargets).map { "\($0.0):\($0.1)" } }

    var usesReadPercent: Bool { [.mixed, .large, .wide, .series, .counter, .index].contains(workload) }
    var usesPartitionRows: Bool { workload == .wide || workload == .inbox }
    /// Whether `connections` is raised to the number of nodes, because the threads of cassandra-stress use them all.
    var connectsToAllNodes: Bool { concurrency != nil && isTokenAware }
    /// Whether the user defines the tables and the statements.
    var isCustom: Bool { workload == .user || workload == .query }

    /// The percentage of requests that are reads.
    package var readShare: Int {
        switch workload {
        case .read: 100
        case .write: 0
        case .series: readPercent ?? 10
        case .large: readPercent ?? 90
        default: readPercent ?? 50
        }
    }

    // Workload-specific defaults for options that were not given.
    var rowCount: Int { rows ?? (workload == .conditional || workload == .bank ? 1_000 : 100_000) }
    /// The serial consistency of conditional writes and transactions; nil for the server's default.
    var serialLevel: Consistency? {
        let isLocal: Bool = (workload == .conditional || workload == .bank) && consistency.isDatacenterLocal
        return serialConsistency ?? (isLocal ? .localSerial : nil)
    }
    /// The upper bound of the partition numbers in a profile's requests.
    var highestPartitionNumber: Int64 {
        switch population {
        case .drawn(let numbers): numbers.maximum
        case .sequential(let range, _): range.upperBound
        case nil: Int64(rowCount)
        }
    }
    var columnCount: Int {
        switch workload {
        case .wide, .series, .counter, .bank: 1
        case .conditional, .index, .inbox: 2
        default: columns ?? (workload.isYCSB ? 10 : 5)
        }
    }

    var valueSize: Int {
        workload == .counter || workload == .bank
            ? 8 : valueByteCount ?? (workload.isYCSB ? 100 : workload == .large ? 200 : 34)
    }
    var rowDistribution: RowDistribution {
        distribution ?? (workload == .ycsbD ? .latest : workload.isYCSB ? .scrambled : .uniform)
    }

    /// Parses a comma-separated list of `HOST`, `HOST:PORT`, `[ADDRESS]:PORT` or IPv6 addresses.
    ///
    /// - Parameter ports: the default ports of known hosts. Other hosts default to 9042.
    package mutating func setTarget(_ text: String, ports: [String: UInt16] = [:]) throws(BenchError) {
        var targets: [(host: String, port: UInt16)] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let (name, explicitPort) = try BenchPlan.target(String(part))
            targets.append((name, explicitPort ?? ports[name] ?? BenchPlan.defaultPort))
        }
        (host, port) = targets[0]
        otherTargets = Array(targets.dropFirst())
    }

    private static func target(_ text: String) throws(BenchError) -> (host: String, port: UInt16?) {
        let syntaxError = BenchError("\"\(text)\" is not HOST or HOST:PORT.")
        var name: Substring = text[...]
        var portText: Substring?
        if text.hasPrefix("[") {
            guard let end = text.firstIndex(of: "]") else { throw syntaxError }
            name = text[text.index(after: text.startIndex)..<end]
            let rest: Substring = text[text.index(after: end)...]
            if !rest.isEmpty {
                guard rest.hasPrefix(":") else { throw syntaxError }
                portText = rest.dropFirst()
            }
        } else if text.count(where: { $0 == ":" }) == 1, let colon = text.firstIndex(of: ":") {
            name = text[..<colon]
            portText = text[text.index(after: colon)...]
        }
        guard !name.isEmpty else { throw syntaxError }
        guard let portText else { return (String(name), nil) }
        guard let port = UInt16(portText), port > 0 else { throw syntaxError }
        return (String(name), port)
    }

    package mutating func setConsistency(_ name: String) throws(BenchError) {
        guard let level = Consistency(named: name), !level.isSerial else {
            throw BenchError("\"\(name)\" is not a consistency level for reads and writes.")
        }
        consistency = level
    }

    /// Parses one consistency level, or a comma-separated list to compare.
    package mutating func setLevels(_ names: String) throws(BenchError) {
        var found: [Consistency] = []
        for name in names.filter({ !$0.isWhitespace }).split(separator: ",", omittingEmptySubsequences: false) {
            try setConsistency(String(name))
            if found.contains(consistency) { throw BenchError("--consistency lists \(consistency.name) twice.") }
            found.append(consistency)
        }
        (consistency, otherLevels) = (found[0], Array(found.dropFirst()))
    }

    package mutating func setCompression(_ name: String) throws(BenchError) {
        switch name.lowercased() {
        case "none": compression = .none
        case "lz4": compression = .lz4
        case "snappy": compression = .snappy
        default: throw BenchError("\"\(name)\" is not a protocol compression: use none, lz4 or snappy.")
        }
    }

    package mutating func setVersion(_ number: UInt8) throws(BenchError) {
        // The beta version is for experiments, not for measurements.
        guard let known = ProtocolVersion(rawValue: number), !known.isBeta else {
            throw BenchError("Protocol version \(number) is not supported: use 3, 4 or 5.")
        }
        version = known
    }

    package func validate(clusterCount: Int = 1) throws(BenchError) {
        let runCount: Int = clusterCount * levels.count
        if runCount > 1, lastRate != nil || objective != nil {
            throw BenchError(
                "A comparison needs a fixed --rate or none. To compare ramps or searches, give separate runs the same --report."
            )
        }
        try check(connections, 1...BenchPlan.largestConnectionCount, "--connections")
        try check(inFlight, 1...32_768, "--in-flight")
        try check(rowCount, 1...1_000_000_000_000, "--rows")
        if workload == .bank, !rowCount.isMultiple(of: BankWorkload.groupSize) {
            throw BenchError("--rows must be a multiple of \(BankWorkload.groupSize) for the bank workload.")
        }
        try check(columnCount, 1...1_000, "--columns")
        try check(valueSize, 0...BenchPlan.largestRowByteCount / columnCount, "--value-size")
        try check(replicationFactor ?? 1, 1...1_000, "--replication-factor")
        try check(readPercent ?? 50, 0...100, "--read-percent")
        try check(batchSize, 1...10_000, "--batch-size")
        try check(partitionRows, 1...10_000_000, "--partition-rows")
        if isVerified { try validateVerification(runCount) }
        for rate in [rate, lastRate].compactMap({ $0 }) where !(rate >= 1e-6 && rate <= 1e9) {
            throw BenchError("--rate must be from 1e-6 to 1e9.")
        }
        if lastRate != nil || objective != nil, case .requests = extent {
            throw BenchError("A rate range requires --duration, not --count.")
        }
        if warmup < .zero { throw BenchError("--warmup must not be negative.") }
        switch extent {
        case .duration(let duration):
            if duration <= .zero { throw BenchError("--duration must be more than 0.") }
        case .requests(let count): try check(count, 1...Int.max, "--count")
        case .steady: break
        }
        if workload == .user, profiles.isEmpty {
            throw BenchError("The user workload requires a profile: --profile FILE.")
        }
        if workload != .user, !profiles.isEmpty { throw BenchError("--profile requires the user workload.") }
        if workload == .query, statements.isEmpty {
            throw BenchError("The query workload requires statements: --query \"SELECT …\".")
        }
        if dropsTable, isCustom {
            throw BenchError("--drop applies only to tables that the benchmark creates.")
        }
        let first: Character = keyspace.first ?? " "
        let isWord: Bool = keyspace.utf8.allSatisfy { byte in
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"):
                true
            default: false
            }
        }
        guard isWord, first.isLetter, keyspace.utf8.count <= 48 else {
            throw BenchError("\"\(keyspace)\" is not a valid keyspace name.")
        }
    }

    /// The maximum number of values whose versions are tracked, at 8 bytes each.
    package static let largestVerifiedCount = 100_000_000

    private func validateVerification(_ runCount: Int) throws(BenchError) {
        guard workload.isYCSB || [.read, .write, .mixed, .large].contains(workload) else {
            throw BenchError("--verify applies only to the read, write, mixed and YCSB workloads.")
        }
        guard valueSize >= VerifiedValue.minimumByteCount else {
            throw BenchError(
                "--verify requires values of at least \(VerifiedValue.minimumByteCount) bytes: see --value-size.")
        }
        guard rowCount <= BenchPlan.largestVerifiedCount / columnCount / runCount else {
            throw BenchError(
                "--verify tracks at most \(BenchPlan.largestVerifiedCount) values: reduce --rows or --columns.")
        }
    }

    private func check(_ value: Int, _ range: ClosedRange<Int>, _ name: String) throws(BenchError) {
        guard range.contains(value) else {
            throw BenchError("\(name) must be from \(range.lowerBound) to \(range.upperBound).")
        }
    }
}
