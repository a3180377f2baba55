import CQL
import Cluster
import DataModel
import Environment
import Primitives
import Query

/// Converts traces to OpenTelemetry spans: one for the coordinator, as a child of the application's span, and under it
/// one for each other node that took part.
struct TraceSpans: Sendable {
    let hostID: UUID
    let entropy: any Entropy
    private static let spanKindServer: Int = 2
    private static let statusCodeError: Int = 2

    /// Builds an ExportTraceServiceRequest (opentelemetry-proto).
    func message(of traces: [CompletedTrace]) -> JSONValue {
        let resource: JSONValue = .record([
            "attributes": .array([
                Self.attribute("service.name", "martlet"), Self.attribute("service.instance.id", "\(hostID)"),
            ])
        ])
        let scope: JSONValue = .record([
            "scope": .record(["name": .string("martlet")]), "spans": .array(traces.flatMap { spans(of: $0) }),
        ])
        return .record(["resourceSpans": .array([.record(["resource": resource, "scopeSpans": .array([scope])])])])
    }

    private func spans(of trace: CompletedTrace) -> [JSONValue] {
        let traceID: String =
            trace.request.parent?.traceID ?? Self.hexString(trace.id.high) + Self.hexString(trace.id.low)
        let coordinatorSpanID: String = makeID()
        let state: String? = trace.request.parent?.state
        let byNode: [SocketAddress: [TraceEvent]] = Dictionary(grouping: trace.events, by: \.source)
        let query: String = trace.request.parameters.first { $0.0 == "query" }?.1 ?? ""
        let redactedQuery: String = StatementShape.of(query)
        var attributes: [JSONValue] = [
            Self.attribute("db.system.name", "cassandra"), Self.attribute("server.address", trace.source.hostText),
        ]
        if !redactedQuery.isEmpty { attributes.append(Self.attribute("db.query.text", redactedQuery)) }
        for (name, value) in trace.request.parameters where name == "consistency_level" {
            attributes.append(Self.attribute("cassandra.consistency.level", value.lowercased()))
        }
        if let code = trace.request.errorCode {
            let digits = String(code)
            attributes += [Self.attribute("db.response.status_code", digits), Self.attribute("error.type", digits)]
        }
        let verb: Substring = redactedQuery.prefix { $0 != " " }
        let coordinatorSpan: JSONValue = Self.span(
            SpanContext(trace: traceID, span: coordinatorSpanID, parent: trace.request.parent?.spanID, state: state),
            name: verb.isEmpty ? trace.request.request : verb.uppercased(), kind: Self.spanKindServer,
            from: trace.startedMicroseconds, to: trace.startedMicroseconds + trace.durationMicroseconds, attributes,
            byNode[trace.source] ?? [], isFailure: trace.request.errorCode != nil)
        let replicaSpans: [JSONValue] = byNode.filter { $0.key != trace.source }.sorted { "\($0.key)" < "\($1.key)" }
            .map {
                node, events in
                let times: [Int64] = events.map(\.wallMicroseconds)
                return Self.span(
                    SpanContext(trace: traceID, span: makeID(), parent: coordinatorSpanID, state: state),
                    name: "replica \(node.hostText)",
                    kind: Self.spanKindServer,
                    from: times.min() ?? 0, to: times.max() ?? 0, [Self.attribute("server.address", node.hostText)],
                    events)
            }
        return [coordinatorSpan] + replicaSpans
    }

    /// The IDs of a span, in hexadecimal.
    private struct SpanContext {
        let trace: String
        let span: String
        let parent: String?
        let state: String?
    }

    private func makeID() -> String { Self.hexString(max(1, entropy.next())) }

    private static func hexString(_ number: UInt64) -> String {
        let text = String(number, radix: 16)
        return String(repeating: "0", count: 16 - text.count) + text
    }

    private static func attribute(_ name: String, _ value: String) -> JSONValue {
        .record(["key": .string(name), "value": .record(["stringValue": .string(value)])])
    }

    /// Removes the literal values from the statement in a "Parsing" trace event.
    private static func redacted(_ activity: String) -> String {
        let start = "Parsing "
        return activity.hasPrefix(start) ? start + StatementShape.of(String(activity.dropFirst(start.count))) : activity
    }

    /// The protobuf JSON mapping encodes 64-bit integers as strings.
    private static func time(_ microseconds: Int64) -> JSONValue { .string("\(microseconds)000") }

    private static func span(
        _ context: SpanContext, name: String, kind: Int, from start: Int64, to end: Int64, _ attributes: [JSONValue],
        _ events: [TraceEvent], isFailure: Bool = false
    ) -> JSONValue {
        var members: [JSONValue.Member] = [
            .init(name: "traceId", value: .string(context.trace)),
            .init(name: "spanId", value: .string(context.span)),
        ]
        if let parent = context.parent { members.append(.init(name: "parentSpanId", value: .string(parent))) }
        if let state = context.state { members.append(.init(name: "traceState", value: .string(state))) }
        members += [
            .init(name: "name", value: .string(name)), .init(name: "kind", value: .integer(kind)),
            .init(name: "startTimeUnixNano", value: time(start)), .init(name: "endTimeUnixNano", value: time(end)),
            .init(name: "attributes", value: .array(attributes)),
            .init(
                name: "events",
                value: .array(
                    events.sorted { $0.wallMicroseconds < $1.wallMicroseconds }.map { event in
                        .record([
                            "timeUnixNano": time(event.wallMicroseconds),
                            "name": .string(redacted(event.activity)),
                        ])
                    })),
        ]
        if isFailure { members.append(.init(name: "status", value: .record(["code": .integer(statusCodeError)]))) }
        return .object(members)
    }
}
