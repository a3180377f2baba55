/// What the command line says: a folder, and numbers with names.
struct EngineSettings: Sendable {
    let folder: String
    private let values: [String: Int]

    init?(_ arguments: [String]) {
        guard arguments.count >= 2 else { return nil }
        folder = arguments[1]
        var values: [String: Int] = [:]
        for argument in arguments.dropFirst(2) {
            let parts: [Substring] = argument.split(separator: "=")
            guard parts.count == 2, let number = Int(parts[1]), number > 0 else { return nil }
            values[String(parts[0])] = number
        }
        let names: Set<String> = ["rows", "value", "block", "memtable", "filter", "sync"]
        guard names.isSubset(of: values.keys) else { return nil }
        self.values = values
    }

    var rowCount: Int { values["rows", default: 0] }
    var valueByteCount: Int { values["value", default: 0] }
    var blockByteCount: Int { values["block", default: 0] }
    var memtableByteCount: Int { values["memtable", default: 0] }
    var syncMilliseconds: Int { values["sync", default: 0] }
    /// Whether tables have the default compaction strategy. The number is RocksDB's limit for garbage.
    var isAging: Bool { values["garbage"] != nil }
}

/// A line of standard input: which requests of which part, and what comes before and after them.
struct EngineOrder: Sendable {
    let part: Work.Part
    let requests: Range<UInt64>
    let cacheByteCount: Int
    /// Whether everything is read once before.
    let isWarm: Bool
    /// Whether the part ends, and with it everything goes into files.
    let isLast: Bool

    init?(_ line: String) {
        let fields: [Substring] = line.split(separator: " ")
        guard fields.count == 6, let part = Work.Part(rawValue: String(fields[0])), let first = UInt64(fields[1]),
            let end = UInt64(fields[2]), first <= end, let cacheByteCount = Int(fields[3])
        else { return nil }
        self.part = part
        self.requests = first..<end
        self.cacheByteCount = cacheByteCount
        self.isWarm = fields[4] == "1"
        self.isLast = fields[5] == "1"
    }
}
