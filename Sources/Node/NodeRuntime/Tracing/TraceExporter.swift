import AdminProtocol
import DataModel
package import Environment
package import Logging
package import Primitives
package import Query
import Synchronization

/// Exports traces to an OpenTelemetry collector (OTLP over HTTP, with JSON).
///
///     traced request ─▶ queue ─ every second ─▶ one message ─▶ collector
///
/// Traces that the collector does not accept are dropped, and the loss is logged. Requests never wait for the
/// collector.
package final class TraceExporter: Sendable {
    private static let interval: Duration = .seconds(1)
    private static let queueLimit = 1_000
    /// The HTTP statuses that OTLP defines as retryable.
    private static let retryableStatuses: Set<Int> = [429, 502, 503, 504]
    private static let retryLimit: Int = 2
    private static let retryAfterLimitSeconds: Int = 30

    private struct State {
        var waiting: [CompletedTrace] = []
        var lostCount = 0
        var limiter = LogLimiter()
    }

    private let state = Mutex(State())
    private let collector: AdminClient
    private let endpoint: TraceEndpoint
    private let spans: TraceSpans
    private let host: Host
    private let tasks: TaskSet
    private let log: Logger

    package init(_ endpoint: TraceEndpoint, hostID: UUID, on host: Host, _ log: Logger) async throws {
        var security: (any TransportSecurity)?
        if endpoint.isEncrypted {
            var clientSecurity = ClientSecurity()
            clientSecurity.hostName = endpoint.host
            security = try await host.network.prepare(clientSecurity)
        }
        self.endpoint = endpoint
        self.collector = AdminClient(endpoint.host, port: endpoint.port, security: security, host: host)
        self.spans = TraceSpans(hostID: hostID, entropy: host.entropy)
        (self.host, tasks) = (host, TaskSet(host))
        self.log = log
    }

    package func enqueue(_ trace: CompletedTrace) {
        let mustBegin: Bool = state.withLock { state in
            if state.waiting.count < TraceExporter.queueLimit {
                state.waiting.append(trace)
            } else {
                state.lostCount += 1
            }
            return state.waiting.count == 1
        }
        if mustBegin { tasks.start("export traces") { await self.send() } }
    }

    /// Sends the traces that have gathered after an interval.
    private func send() async {
        guard await host.time.tick(TraceExporter.interval) else { return }
        let (traces, lostCount): ([CompletedTrace], Int) = state.withLock {
            (exchange(&$0.waiting, with: []), exchange(&$0.lostCount, with: 0))
        }
        if traces.isEmpty { return }
        let reason: String?
        do throws(AdminClientError) {
            reason = TraceExporter.loss(in: try await deliver(Array(spans.message(of: traces).compactText.utf8)))
        } catch { reason = TraceExporter.message(error) }
        if let reason { logLoss(reason, traces.count + lostCount) }
        if reason == nil, lostCount > 0 { logLoss("the export queue is full", lostCount) }
    }

    /// Sends a message, and retries while the collector reports that it is busy.
    private func deliver(_ body: [UInt8]) async throws(AdminClientError) -> HTTPResponse {
        var retryCount: Int = 0
        while true {
            let response: HTTPResponse = try await collector.send(body, to: endpoint.path, query: endpoint.query)
            guard TraceExporter.retryableStatuses.contains(response.status), retryCount < TraceExporter.retryLimit
            else {
                return response
            }
            retryCount += 1
            let pause: Duration = TraceExporter.backoff(after: response, retryCount: retryCount)
            do { try await host.time.sleep(for: pause) } catch { return response }
        }
    }

    /// The exponential backoff, or the collector's Retry-After if that is longer.
    static func backoff(after response: HTTPResponse, retryCount: Int) -> Duration {
        max(interval * (1 << retryCount), .seconds(min(response.retryAfterSeconds ?? 0, retryAfterLimitSeconds)))
    }

    /// Returns why the collector did not accept all spans, or nil if it did.
    static func loss(in response: HTTPResponse) -> String? {
        guard (200...299).contains(response.status) else { return "it responded with status \(response.status)" }
        guard let json = try? JSONValue(parsing: String(decoding: response.body, as: UTF8.self)),
            let count = Int(json["partialSuccess"]["rejectedSpans"].plainText), count > 0
        else { return nil }
        return "it rejected \(count) spans"
    }

    private static func message(_ error: AdminClientError) -> String {
        switch error {
        case .refused: "connection refused"
        case .timedOut: "it does not respond"
        case .insecure(_, _, let fault): "\(fault)"
        case .unknownHost: "its host name cannot be resolved"
        default: "its response is not HTTP"
        }
    }

    private func logLoss(_ reason: String, _ count: Int) {
        guard let suppressed = state.withLock({ $0.limiter.admits(host.time.monotonicNanoseconds) }) else { return }
        log.warning(
            "Cannot export traces to the collector",
            metadata: [
                "collector": "\(endpoint.host):\(endpoint.port)", "traces": "\(count)", "reason": "\(reason)",
                "suppressed": "\(suppressed)",
            ])
    }
}

/// The URL of a collector, such as `http://127.0.0.1:4318`, with an optional path.
package struct TraceEndpoint: Sendable, Equatable {
    let isEncrypted: Bool
    let host: String
    let port: UInt16
    let path: String
    let query: [HTTPRequest.Parameter]

    private static let defaultPort: UInt16 = 4_318

    /// - Throws: an error that shows the expected format.
    package init(_ text: String) throws(ConfigurationError) {
        let invalidURL = ConfigurationError(
            "tracing_endpoint must be a URL such as http://127.0.0.1:4318 or https://collector.example:4318, not \(text)."
        )
        guard let end = text.firstRange(of: "://"), ["http", "https"].contains(text[..<end.lowerBound]) else {
            throw invalidURL
        }
        isEncrypted = text[..<end.lowerBound] == "https"
        let rest: Substring = text[end.upperBound...]
        let authority: Substring = rest.prefix { $0 != "/" && $0 != "?" }
        let givenPath: String = String(rest.dropFirst(authority.count).prefix { $0 != "?" })
        var parameters: [HTTPRequest.Parameter] = []
        for pair in rest.drop(while: { $0 != "?" }).dropFirst().split(separator: "&") {
            let key: Substring = pair.prefix { $0 != "=" }
            guard let name = PercentEncoding.decoded(key.utf8, plusIsSpace: true),
                let value = PercentEncoding.decoded(pair.dropFirst(key.count + 1).utf8, plusIsSpace: true)
            else { throw invalidURL }
            parameters.append(HTTPRequest.Parameter(name, value))
        }
        query = parameters
        path = givenPath.isEmpty || givenPath == "/" ? "/v1/traces" : givenPath
        let colon: Substring.Index? = authority.last == "]" ? nil : authority.lastIndex(of: ":")
        let name: Substring = authority[..<(colon ?? authority.endIndex)]
        host = String(name.hasPrefix("[") && name.hasSuffix("]") ? name.dropFirst().dropLast() : name)
        let number: UInt16? = colon.map { UInt16(authority[authority.index(after: $0)...]) ?? 0 }
        port = number ?? TraceEndpoint.defaultPort
        guard !host.isEmpty, port > 0, !host.contains(where: { $0 == "@" || $0.isWhitespace }) else { throw invalidURL }
    }
}
