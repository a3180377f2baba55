import CQL
import Driver
import Environment
import Logging
import Tracing

/// Emits spans, metrics and log lines for requests, following OpenTelemetry's database conventions.
///
/// The span's context is sent with the request as a custom payload: `traceparent` and whatever else the tracer writes.
struct Telemetry: RequestObserver {
    private let logger: Logger
    private let time: any TimeSource
    private let times = RequestTimes()

    init(logger: Logger, time: any TimeSource) {
        self.logger = logger
        self.time = time
    }

    func observe(
        _ request: SessionRequest, keyspace: String?, send: (SessionRequest) async throws -> QueryResult
    ) async throws -> QueryResult {
        let summary = RequestSummary(request.content)
        let start: UInt64 = time.monotonicNanoseconds
        do {
            let result = try await withSpan(summary.name, ofKind: .client) { span in
                try await Telemetry.trace(request, summary, keyspace, span, send)
            }
            times.add(time.monotonicNanoseconds &- start, to: summary.operation, failure: nil)
            for warning in result.warnings {
                logger.debug(
                    "The server returned a warning",
                    metadata: ["db.query.summary": "\(summary.name)", "warning": "\(warning)"])
            }
            return result
        } catch {
            times.add(time.monotonicNanoseconds &- start, to: summary.operation, failure: Telemetry.kind(of: error))
            logger.debug(
                "A request has failed", metadata: ["db.query.summary": "\(summary.name)", "error": "\(error)"])
            throw error
        }
    }

    /// Sends the request with the span's context, and sets the span's attributes.
    private static func trace(
        _ request: SessionRequest, _ summary: RequestSummary, _ keyspace: String?, _ span: any Span,
        _ send: (SessionRequest) async throws -> QueryResult
    ) async throws -> QueryResult {
        guard span.isRecording else { return try await send(request) }
        var request: SessionRequest = request
        InstrumentationSystem.instrument.inject(span.context, into: &request.payload, using: PayloadInjector())
        span.updateAttributes { describe(request, summary, keyspace, &$0) }
        do {
            let result = try await send(request)
            span.updateAttributes { attributes in
                attributes["server.address"] = result.coordinator.hostText
                attributes["server.port"] = Int(result.coordinator.port)
            }
            return result
        } catch {
            span.updateAttributes { attributes in
                attributes["error.type"] = kind(of: error)
                if let error = error as? CQLError { attributes["db.response.status_code"] = String(error.code) }
            }
            span.setStatus(SpanStatus(code: .error))
            throw error
        }
    }

    private static func describe(
        _ request: SessionRequest, _ summary: RequestSummary, _ keyspace: String?, _ attributes: inout SpanAttributes
    ) {
        attributes["db.system.name"] = "cassandra"
        attributes["db.operation.name"] = summary.operation
        attributes["db.query.summary"] = summary.name
        if let keyspace { attributes["db.namespace"] = keyspace }
        if let target = summary.target { attributes["db.collection.name"] = target }
        attributes["cassandra.consistency.level"] = request.options.consistency.name.lowercased()
        attributes["cassandra.query.idempotent"] = request.isIdempotent
        if let pageSize = request.options.pageSize { attributes["cassandra.page.size"] = Int(pageSize) }
        switch request.content {
        // A statement without markers may contain sensitive literals.
        case .text(_, let values) where values.isEmpty: break
        case .text(let text, _): attributes["db.query.text"] = text
        case .prepared(let statement, _): attributes["db.query.text"] = StatementSecrets.redacted(statement.text)
        case .batch(let statements, _): attributes["db.operation.batch.size"] = statements.count
        }
    }

    /// Returns a low-cardinality name for an error.
    static func kind(of error: any Error) -> String {
        switch error {
        case let error as CQLError: String(error.code)
        case is CancellationError: "cancelled"
        case ClientError.timedOut: "timeout"
        default: String(describing: type(of: error))
        }
    }
}

/// Writes the context of a span into the payload of a request.
private struct PayloadInjector: Injector {
    func inject(_ value: String, forKey key: String, into payload: inout [String: [UInt8]?]) {
        payload[key] = Array(value.utf8)
    }
}
