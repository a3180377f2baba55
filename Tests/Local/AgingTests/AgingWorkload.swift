import DataModel
import Primitives

/// One version of a partition with a single row.
struct AgingRow {
    let key: UInt64
    let token: Token
    /// In microseconds.
    let timestamp: Int64
    /// When the row expires or was deleted; `.max` if neither.
    var deletionSeconds: Int64
    var isTombstone: Bool

    init(key: UInt64, timestamp: Int64, deletionSeconds: Int64 = .max, isTombstone: Bool = false) {
        self.key = key
        self.token = Token(ofKey: AgingRow.bytes(of: key).span.bytes)
        self.timestamp = timestamp
        self.deletionSeconds = deletionSeconds
        self.isTombstone = isTombstone
    }

    static func bytes(of key: UInt64) -> [UInt8] { withUnsafeBytes(of: key.bigEndian) { Array($0) } }
}

/// How much time passes between flushes.
enum AgingPace: CaseIterable {
    /// The shard never becomes idle.
    case fast
    /// The shard becomes idle after every flush.
    case slow
    /// Twenty fast flushes follow each pause.
    case bursts

    func seconds(before flush: Int) -> Int64 {
        switch self {
        case .fast: 5
        case .slow: 100
        case .bursts: flush % 20 == 0 ? 1_905 : 5
        }
    }

    var meanSeconds: Int64 { self == .fast ? 5 : 100 }
}

/// What an application writes to a table over its life.
enum AgingWorkload: CaseIterable {
    case inserts
    /// A twentieth of the flushes load the table, and the others overwrite its rows.
    case uniformOverwrites
    /// Like `uniformOverwrites`, but half of the writes go to a sixteenth of the rows.
    case skewedOverwrites
    /// Rows expire after fourteen windows. Clients' clocks are a second apart.
    case series
    /// Like `series`, and in every seventh window one row arrives three windows late.
    case lateSeries
    /// Each row is deleted a fiftieth of the run after it was inserted.
    case queue
    /// The last flush deletes nine tenths of the rows.
    case massDeletion
}

/// A workload at a pace on a table with a compaction strategy.
struct AgingScenario: CustomStringConvertible {
    static let rowsPerFlush = 16
    static let liveWindowCount: Int64 = 14
    static let strategies = ["Unified", "SizeTiered", "Leveled", "TimeWindow"]

    var workload: AgingWorkload
    var pace: AgingPace
    var strategy = "Unified"
    var flushCount = 10_000
    /// The default gives flushes of 48 MiB, about those of a node with default settings.
    var rowByteCount = 3 << 20
    /// The share of the disk that the loaded rows take; nil for a disk of any size.
    var diskShare: Double?

    var description: String { "\(workload), \(pace), \(strategy)" }

    /// A run has about fifty windows.
    var windowMinutes: Int64 { max(1, Int64(flushCount) * pace.meanSeconds / 3_000) }
    var graceSeconds: Int64 { windowMinutes * 6 }
    var ttlSeconds: Int64 { AgingScenario.liveWindowCount * windowMinutes * 60 }
    var loadedRowCount: Int { AgingScenario.rowsPerFlush * max(flushCount / 21, 20) }
    var diskByteCount: Int? { diskShare.map { Int(Double(loadedRowCount * rowByteCount) / $0) } }

    var compaction: [String: String] {
        let windows = ["compaction_window_unit": "MINUTES", "compaction_window_size": "\(windowMinutes)"]
        return ["class": strategy + "CompactionStrategy"].merging(strategy == "TimeWindow" ? windows : [:]) { $1 }
    }

    func rows(ofFlush flush: Int, at now: Int64, _ random: inout SeededGenerator) -> [AgingRow] {
        let first = flush * AgingScenario.rowsPerFlush
        let numbers = first..<first + AgingScenario.rowsPerFlush
        let timestamp = now * 1_000_000
        func deletion(_ number: Int) -> AgingRow {
            AgingRow(key: UInt64(number), timestamp: timestamp, deletionSeconds: now, isTombstone: true)
        }
        let inserts = numbers.map { AgingRow(key: UInt64($0), timestamp: timestamp) }
        switch workload {
        case .inserts: return inserts
        case .uniformOverwrites, .skewedOverwrites:
            if first < loadedRowCount { return inserts }
            var keys: Set<UInt64> = []
            while keys.count < numbers.count {
                let isHot = workload == .skewedOverwrites && keys.count % 2 == 0
                keys.insert(random.next(upperBound: UInt64(loadedRowCount / (isHot ? 16 : 1))))
            }
            return keys.sorted().map { AgingRow(key: $0, timestamp: timestamp) }
        case .series, .lateSeries:
            let isLate = workload == .lateSeries && flush % max(1, flushCount / 7) == 0
            // The first row follows the previous flush at once, and its client's clock is behind.
            let delays = [pace.seconds(before: flush) + 1, isLate ? 3 * windowMinutes * 60 : 0]
            return numbers.map { number in
                let delay = number - first < delays.count ? delays[number - first] : 0
                return AgingRow(
                    key: UInt64(number), timestamp: timestamp - delay * 1_000_000, deletionSeconds: now + ttlSeconds)
            }
        case .queue:
            let length = AgingScenario.rowsPerFlush * max(flushCount / 50, 20)
            return inserts + numbers.filter { $0 >= length }.map { deletion($0 - length) }
        case .massDeletion:
            return flush == flushCount - 1 ? (0..<first).filter { $0 % 10 != 0 }.map(deletion) : inserts
        }
    }
}

/// The three amplifications of a run.
struct AgingReport: CustomStringConvertible {
    var flushedByteCount = 0
    var compactedByteCount = 0
    /// The size of the SSTables a day after the last flush, and that of their live rows.
    var finalByteCount = 0
    var finalLiveByteCount = 0
    /// The following are taken before each flush. The means cover the second half of the run.
    var largestByteCount = 0
    var largestDepth = 0
    var largestWindowCount = 0
    private var sums = (depth: 0, byteCount: 0, liveByteCount: 0, count: 0)

    var writeAmplification: Double { Double(compactedByteCount) / Double(flushedByteCount) }
    var spaceAmplification: Double { Double(sums.byteCount) / Double(max(1, sums.liveByteCount)) }
    var readAmplification: Double { Double(sums.depth) / Double(max(1, sums.count)) }

    mutating func observe(depth: Int, byteCount: Int, liveByteCount: Int, isInSecondHalf: Bool) {
        largestByteCount = max(largestByteCount, byteCount)
        largestDepth = max(largestDepth, depth)
        guard isInSecondHalf else { return }
        sums = (sums.depth + depth, sums.byteCount + byteCount, sums.liveByteCount + liveByteCount, sums.count + 1)
    }

    var description: String {
        let figures = [writeAmplification, spaceAmplification, readAmplification].map { ($0 * 100).rounded() / 100 }
        return "write \(figures[0]), space \(figures[1]), read \(figures[2]) (at most \(largestDepth))"
    }
}

/// The rows that a client can read.
struct LiveRows {
    /// When the latest version of each row expires.
    private var expiries: [UInt64: Int64] = [:]
    /// The expiring rows, in order of expiry.
    private var expiring: ArraySlice<AgingRow> = []

    mutating func apply(_ rows: [AgingRow]) {
        for row in rows {
            expiries[row.key] = row.isTombstone ? nil : row.deletionSeconds
            if !row.isTombstone, row.deletionSeconds != .max { expiring.append(row) }
        }
    }

    mutating func count(at now: Int64) -> Int {
        while let row = expiring.first, row.deletionSeconds <= now {
            expiries[row.key] = nil
            expiring.removeFirst()
        }
        return expiries.count
    }
}
