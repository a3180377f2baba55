import DataModel
import Driver
import Environment
import Primitives
import Shell

/// Reads a tracing session from the server's tables and lays it out.
struct TraceReader {
    struct Trace {
        var client: [UInt8]?
        var coordinator: [UInt8]?
        var request: String
        var startedMilliseconds: Int64
        /// The duration; nil while the request is running.
        var microseconds: Int64?
    }

    let client: CQLSession
    let time: any TimeSource
    let waitLimit: Duration
    let formatter: ValueFormatter

    /// Polls a session until it has a duration or the wait times out.
    func awaitTrace(_ identifier: UUID, isPartial: Bool) async throws -> Trace? {
        let deadline = Deadline(waitLimit, time)
        var backoff = Backoff(from: .milliseconds(3), to: .milliseconds(500))
        while true {
            let found: Trace? = try await readTrace(identifier)
            if found?.microseconds != nil || isPartial || deadline.hasPassed(time) { return found }
            try await backoff.sleep(time)
        }
    }

    private func readTrace(_ identifier: UUID) async throws -> Trace? {
        let text =
            "SELECT client, coordinator, request, started_at, duration FROM system_traces.sessions "
            + "WHERE session_id = \(identifier)"
        guard let row = try await client.query(text).rows.first(where: { _ in true }) else { return nil }
        return Trace(
            client: row.bytes("client"), coordinator: row.bytes("coordinator"),
            request: try row["request", as: String.self] ?? "",
            startedMilliseconds: try row["started_at", as: Int64.self] ?? 0,
            microseconds: try row["duration", as: Int64.self])
    }

    /// The events of a session, in cqlsh's columns.
    func table(_ identifier: UUID, _ trace: Trace) async throws -> ResultTable {
        let text =
            "SELECT activity, event_id, source, source_elapsed, thread FROM system_traces.events "
            + "WHERE session_id = \(identifier)"
        let started: Int64 = trace.startedMilliseconds.multipliedReportingOverflow(by: 1_000).partialValue
        func line(_ activity: String, _ microseconds: Int64, _ source: [UInt8]?, _ elapsed: Int64?) -> [StyledText] {
            let time: String = ClockText.dateAndTime(microseconds: microseconds) ?? String(microseconds)
            return [
                formatter.string(activity), formatter.string(time), address(source),
                elapsed.map { formatter.number($0) } ?? formatter.string("--"), address(trace.client),
            ]
        }
        var rows: [[StyledText]] = [line(trace.request, started, trace.coordinator, 0)]
        for row in try await client.query(text).rows {
            let activity: String = try row["activity", as: String.self] ?? ""
            let thread: String = try row["thread", as: String.self] ?? ""
            let time: Int64 = try row["event_id", as: UUID.self].map { TraceReader.microseconds(of: $0) } ?? 0
            rows.append(
                line("\(activity) [\(thread)]", time, row.bytes("source"), try row["source_elapsed", as: Int64.self]))
        }
        if let duration = trace.microseconds {
            rows.append(line("Request complete", started &+ duration, trace.coordinator, duration))
        }
        let names: [String] = ["activity", "timestamp", "source", "source_elapsed", "client"]
        return ResultTable(names: names.map { formatter.name($0) }, rows: rows)
    }

    /// Draws the result of `table` for a narrow terminal, with the start time and the client above it.
    func drawn(_ table: ResultTable, _ trace: Trace, fitting width: Int) -> String {
        let start: String =
            formatter.timeFormat?.text(milliseconds: trace.startedMilliseconds)
            ?? ClockText.timestamp(milliseconds: trace.startedMilliseconds)
        let narrow: ResultTable = ResultTable(
            names: ["activity", "source", "µs"].map { formatter.name($0) },
            rows: table.rows.map { [$0[0], $0[2], $0[3]] })
        var widths: [Int] = narrow.widths
        widths[0] = max(narrow.names[0].width, widths[0] - max(0, narrow.width - width))
        return TextLayout.paragraph("Started at \(start) by \(address(trace.client).styled)", indent: "", width: width)
            + "\n" + narrow.drawn(wrappedTo: widths, leftAligned: 0)
    }

    private func address(_ bytes: [UInt8]?) -> StyledText {
        guard let bytes else { return formatter.null }
        return formatter.text(of: bytes.span.bytes, type: .inet)
    }

    /// Returns the time of a time-based UUID, in microseconds since 1970.
    private static func microseconds(of identifier: UUID) -> Int64 {
        (Int64(bitPattern: identifier.timestamp) &- UUID.unixEpoch) / 10
    }
}
