import Environment

/// Tracks and reports the row count and the rate of a COPY.
struct CopyProgress {
    private let time: any TimeSource
    private let isShown: Bool
    private let reportNanoseconds: UInt64
    private let startedNanoseconds: UInt64
    private var reportedNanoseconds: UInt64
    private var reportedCount = 0
    var rowCount = 0

    init(_ options: CopyOptions, _ time: any TimeSource, isShown: Bool) {
        self.time = time
        self.isShown = isShown
        self.reportNanoseconds = UInt64(min(options.reportSeconds, 1e6) * 1e9)
        self.startedNanoseconds = time.monotonicNanoseconds
        self.reportedNanoseconds = startedNanoseconds
    }

    /// Returns a progress line if one is due.
    mutating func report() -> String? {
        guard isShown, reportNanoseconds > 0 else { return nil }
        let now: UInt64 = time.monotonicNanoseconds
        guard now &- reportedNanoseconds >= reportNanoseconds else { return nil }
        let rate: Int = CopyProgress.rate(rowCount - reportedCount, now &- reportedNanoseconds)
        reportedNanoseconds = now
        reportedCount = rowCount
        return line(rate)
    }

    /// Returns the final progress line, which is empty if progress is not shown.
    func lastReport() -> String {
        (isShown ? line(average) : "") + "\n"
    }

    private func line(_ rate: Int) -> String {
        "\rProcessed: \(rowCount) rows; Rate: \(padded(rate)) rows/s; Avg. rate: \(padded(average)) rows/s"
    }

    private var average: Int { CopyProgress.rate(rowCount, time.monotonicNanoseconds &- startedNanoseconds) }

    private func padded(_ number: Int) -> String {
        let digits = String(number)
        return String(repeating: " ", count: max(0, 7 - digits.count)) + digits
    }

    private static func rate(_ count: Int, _ nanoseconds: UInt64) -> Int {
        nanoseconds == 0 ? 0 : Int(Double(count) * 1e9 / Double(nanoseconds))
    }

    /// The elapsed time, such as `1 minute and 2.345 seconds`.
    var duration: String {
        let milliseconds = Int((time.monotonicNanoseconds &- startedNanoseconds) / 1_000_000)
        let minutes: Int = milliseconds / 60_000
        let thousandths = String(1_000 + milliseconds % 1_000).dropFirst()
        let seconds = "\(milliseconds / 1_000 % 60).\(thousandths) seconds"
        return minutes == 0 ? seconds : "\(minutes) minute\(minutes == 1 ? "" : "s") and \(seconds)"
    }

    /// Returns the delay that keeps the rate at or below `limit` rows per second.
    func throttleDelay(sentCount: Int, limit: Int) -> Duration? {
        guard limit > 0 else { return nil }
        let due: UInt64 = UInt64(sentCount) &* 1_000_000_000 / UInt64(limit)
        let elapsed: UInt64 = time.monotonicNanoseconds &- startedNanoseconds
        return due > elapsed &+ 1_000_000 ? .nanoseconds(Int64(due &- elapsed)) : nil
    }
}
