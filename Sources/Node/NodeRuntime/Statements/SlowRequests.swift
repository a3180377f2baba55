package import Cluster
package import DataModel
package import Environment
package import Logging
import Primitives
import Synchronization

/// The slow executions of one statement: their count, and a time breakdown of the slowest.
package struct SlowRequest: Sendable {
    /// When the latest execution finished.
    package var endedMilliseconds: Int64
    package var count = 1
    package let durationNanoseconds: UInt64
    /// The statement without its values.
    package let statement: String

    package let client: String
    let queuedNanoseconds: UInt64
    /// The work that stalled its shard in the meantime.
    let stallShares: [LoopStalls.Share]
    /// What the node was waiting for in the meantime.
    let waits: WaitHistory.Breakdown
    /// Nil unless the result is a set of rows.
    package let rowCount: Int?

    /// A readable breakdown of where the time went.
    package var reason: String {
        func milliseconds(_ nanoseconds: UInt64) -> String { "\(nanoseconds / 1_000_000) ms" }
        var parts: [String] = []
        if queuedNanoseconds >= 1_000_000 { parts.append("\(milliseconds(queuedNanoseconds)) queued") }
        for work in stallShares {
            parts.append("\(milliseconds(work.nanoseconds)) while its shard \(SlowRequest.activity(work.name))")
        }
        parts += waits.shares.map { "\(milliseconds($0.nanoseconds)) \($0.name)" }
        let known: UInt64 = stallShares.reduce(queuedNanoseconds &+ waits.coveredNanoseconds) { $0 &+ $1.nanoseconds }
        let rest: UInt64 = durationNanoseconds > known ? durationNanoseconds - known : 0
        if rest >= 1_000_000 || parts.isEmpty || rowCount != nil {
            let rows: String = rowCount.map { ", for \($0) row\($0 == 1 ? "" : "s")" } ?? ""
            parts.append("\(milliseconds(rest)) in execution and other waits\(rows)")
        }
        return parts.joined(separator: "; ")
    }

    private static func activity(_ work: String) -> String {
        if work == "job" { return "was handling requests and messages" }
        // This frequent task does almost nothing, so the thread was probably not running.
        if work == "watch metadata lag" { return "was stalled, probably for lack of CPU" }
        return "was running the task \"\(work)\""
    }
}

/// Keeps the most recent slow requests, and logs them at a limited rate.
package final class SlowRequests: Sendable {
    /// The maximum number of distinct statements.
    private static let keptCount = 100
    /// The maximum number of tables named for a batch.
    private static let tableLimit: Int = 8

    private struct Key: Hashable {
        let statement: String
        let table: UUID?
    }

    private struct State {
        var requests: [Key: SlowRequest] = [:]
        var limiter = LogLimiter()
        var log: Logger?
        var waits: WaitHistory = WaitHistory()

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

    /// Names a batch by its tables, so that batches of any size on the same tables share an entry.
    package static func batchShape(_ tables: some Sequence<TableDefinition>) -> String {
        var seen: Set<UUID> = []
        var names: [String] = []
        for table in tables where seen.insert(table.id).inserted { names.append("\(table.keyspace).\(table.name)") }
        let rest: String = names.count > tableLimit ? " and \(names.count - tableLimit) more" : ""
        return names.isEmpty ? "BATCH" : "BATCH on " + names.sorted().prefix(tableLimit).joined(separator: ", ") + rest
    }

    /// Adds the table to a statement that does not name its keyspace.
    private static func naming(_ table: TableDefinition?, in statement: String) -> String {
        guard let table else { return statement }
        let name: String = "\(table.keyspace).\(table.name)"
        return statement.lowercased().filter { $0 != "\"" }.contains(name.lowercased())
            ? statement : "\(statement) of \(name)"
    }

    func noteWait(for cause: WaitHistory.Cause, during wait: Range<UInt64>) {
        state.withLock { $0.waits.note(cause, during: wait) }
    }

    /// Newest first.
    package var all: [SlowRequest] {
        state.withLock { Array($0.requests.values) }.sorted {
            ($1.endedMilliseconds, $0.statement) < ($0.endedMilliseconds, $1.statement)
        }
    }

    /// - Parameters:
    ///   - duration: nanoseconds from arrival to response.
    ///   - queued: the part of it spent in the queue.
    ///   - operations: what the statement does, which decides the waits that can explain it.
    package func note(
        _ statement: String, table: TableDefinition? = nil, client: SocketAddress?, shard: Int, duration: UInt64,
        queued: UInt64 = 0, rowCount: Int? = nil, operations: [WaitingOperation] = []
    ) {
        let now: UInt64 = time.monotonicNanoseconds
        let ended: Int64 = time.wallMicroseconds / 1_000
        let key = Key(statement: statement, table: table?.id)
        let logEntry: (request: SlowRequest, log: Logger, suppressed: Int)? = state.withLock { state in
            let longest: UInt64 = state.count(key, ended)
            let suppressed: Int? = state.limiter.admits(now)
            // Under overload every request is slow, so this must be cheap. The breakdown is recomputed only for a
            // clearly longer execution, or for a log line.
            let isLongest: Bool = duration > longest &+ longest / 8
            guard isLongest || suppressed != nil else { return nil }
            let request = SlowRequest(
                endedMilliseconds: ended, durationNanoseconds: duration,
                statement: SlowRequests.naming(table, in: statement),
                client: client.map { "\($0)" } ?? "", queuedNanoseconds: queued,
                stallShares: stalls.shares(shard: shard, from: now &- duration &+ queued, to: now),
                waits: state.waits.breakdown(of: min(now, now &- duration &+ queued)..<now, operations),
                rowCount: rowCount)
            if isLongest { state.keep(request, key) }
            guard let log = state.log, let suppressed else { return nil }
            return (request, log, suppressed)
        }
        guard let (request, log, suppressed) = logEntry else { return }
        log.info(
            "A request was slow",
            metadata: [
                "milliseconds": "\(duration / 1_000_000)", "statement": "\(request.statement)",
                "reason": "\(request.reason)",
                "client": "\(request.client)", "suppressed": "\(suppressed)",
            ])
    }
}
