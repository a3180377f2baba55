package import Environment
package import Logging
package import Primitives
import Synchronization

/// The slow executions of one statement: their count, and a time breakdown of the slowest.
package struct SlowRequest: Sendable {
    /// When the latest execution finished.
    package var endedMilliseconds: Int64
    package var count = 1
    package let durationNanoseconds: UInt64
    /// The statement without its values.
    package let statement: String
    /// The table, if `statement` does not name it.
    package var table: UUID?
    package let client: String
    let queuedNanoseconds: UInt64
    /// The work that stalled its shard in the meantime.
    let stallShares: [LoopStalls.Share]
    /// Nil unless the result is a set of rows.
    package let rowCount: Int?

    /// A readable breakdown of where the time went.
    package var reason: String {
        func milliseconds(_ nanoseconds: UInt64) -> String { "\(nanoseconds / 1_000_000) ms" }
        var parts: [String] = []
        if queuedNanoseconds >= 1_000_000 { parts.append("\(milliseconds(queuedNanoseconds)) queued") }
        for work in stallShares {
            parts.append("\(milliseconds(work.nanoseconds)) while its shard was busy with \(work.name)")
        }
        let known: UInt64 = stallShares.reduce(queuedNanoseconds) { $0 &+ $1.nanoseconds }
        let rest: UInt64 = durationNanoseconds > known ? durationNanoseconds - known : 0
        if rest >= 1_000_000 || parts.isEmpty {
            let rows: String = rowCount.map { ", for \($0) row\($0 == 1 ? "" : "s")" } ?? ""
            parts.append("\(milliseconds(rest)) in disk I/O, the commit log and other nodes\(rows)")
        }
        return parts.joined(separator: "; ")
    }
}

/// Keeps the most recent slow requests, and logs them at a limited rate.
package final class SlowRequests: Sendable {
    /// The maximum number of distinct statements.
    private static let keptCount = 100

    private struct Key: Hashable {
        let statement: String
        let table: UUID?
    }

    private struct State {
        var requests: [Key: SlowRequest] = [:]
        var limiter = LogLimiter()
        var log: Logger?

        /// Counts another execution. Returns the longest duration so far, or 0 for a new statement.
        mutating func count(_ key: Key, _ ended: Int64) -> UInt64 {
            guard let index = requests.index(forKey: key) else { return 0 }
            requests.values[index].count += 1
            requests.values[index].endedMilliseconds = ended
            return requests.values[index].durationNanoseconds
        }

        mutating func keep(_ request: SlowRequest, _ key: Key) {
            var kept: SlowRequest = request
            if let known = requests[key] {
                kept.count = known.count
            } else if requests.count >= SlowRequests.keptCount,
                let oldest = requests.min(by: { $0.value.endedMilliseconds < $1.value.endedMilliseconds })
            {
                requests[oldest.key] = nil
            }
            requests[key] = kept
        }
    }

    private let state = Mutex(State())
    private let stalls: LoopStalls
    private let time: any TimeSource

    package init(_ stalls: LoopStalls, _ time: any TimeSource) {
        self.stalls = stalls
        self.time = time
    }

    package func setLogger(_ log: Logger) { state.withLock { $0.log = log } }

    /// Newest first.
    package var all: [SlowRequest] {
        state.withLock { Array($0.requests.values) }.sorted {
            ($1.endedMilliseconds, $0.statement) < ($0.endedMilliseconds, $1.statement)
        }
    }

    /// - Parameters:
    ///   - duration: nanoseconds from arrival to response.
    ///   - queued: the part of it spent in the queue.
    package func note(
        _ statement: String, table: UUID? = nil, client: SocketAddress?, shard: Int, duration: UInt64,
        queued: UInt64 = 0, rowCount: Int? = nil
    ) {
        let now: UInt64 = time.monotonicNanoseconds
        let ended: Int64 = time.wallMicroseconds / 1_000
        let key = Key(statement: statement, table: table)
        let logEntry: (request: SlowRequest, log: Logger, suppressed: Int)? = state.withLock { state in
            let longest: UInt64 = state.count(key, ended)
            let suppressed: Int? = state.limiter.admits(now)
            // Under overload every request is slow, so this must be cheap. The breakdown is recomputed only for a
            // clearly longer execution, or for a log line.
            let isLongest: Bool = duration > longest &+ longest / 8
            guard isLongest || suppressed != nil else { return nil }
            let request = SlowRequest(
                endedMilliseconds: ended, durationNanoseconds: duration, statement: statement, table: table,
                client: client.map { "\($0)" } ?? "", queuedNanoseconds: queued,
                stallShares: stalls.shares(shard: shard, from: now &- duration &+ queued, to: now), rowCount: rowCount)
            if isLongest { state.keep(request, key) }
            guard let log = state.log, let suppressed else { return nil }
            return (request, log, suppressed)
        }
        guard let (request, log, suppressed) = logEntry else { return }
        log.info(
            "A request was slow",
            metadata: [
                "milliseconds": "\(duration / 1_000_000)", "statement": "\(statement)", "reason": "\(request.reason)",
                "suppressed": "\(suppressed)",
            ])
    }
}
