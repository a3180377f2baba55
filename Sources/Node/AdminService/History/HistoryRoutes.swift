import AdminProtocol
import Cluster
import DataModel
import Environment
import Logging
import NodeCore
import NodeMetrics
import NodeRuntime

/// `GET /history`: the metric history of all nodes, collected through internode messages.
struct HistoryRoutes: Sendable {
    /// The outcome of asking one node.
    private enum Status: String, Sendable {
        case ok, down, unresponsive, unsupported
    }

    private struct Answer: Sendable {
        let status: Status
        let failure: MessageFailure?
        /// From a mirror unless the status is `ok`.
        let excerpt: HistoryExcerpt?
    }

    private let source: ServiceSource<any HistoryServices>
    private let draining: DrainState
    private let failures: HistoryFailures = HistoryFailures()

    init(_ lifecycle: NodeLifecycle, draining: DrainState) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.draining = draining
    }

    var routes: [AdminRoute] {
        [.get("/history") { (request) throws(AdminFailure) in try await self.history(request) }]
    }

    private func history(_ request: HTTPRequest) async throws(AdminFailure) -> JSONValue {
        let (services, metadata): (any HistoryServices, ClusterMetadata) = try source.current()
        // Without internode messages, every node would seem unresponsive.
        if let phase = draining.phase { throw .unavailable("The node is \(phase.rawValue).") }
        let range: Int = try request.number("range", defaultValue: 900, in: 1...Int(MetricHistory.spanSeconds))
        let start: UInt64 = UInt64(clamping: services.host.time.wallSeconds - Int64(range))
        let since: UInt64 = max(start, UInt64(try request.number("since", defaultValue: 0, in: 0...Int.max)))
        let step: UInt64 = MetricHistory.tiers.first { $0.spanSeconds >= range }?.stepSeconds ?? 0
        let members: [Member] = metadata.members.filter { $0.state != .left }
        let exchange: HistoryExchange = HistoryExchange(
            messenger: services.messages.service, liveness: services.gossip.liveness, members: members,
            failures: failures,
            log: services.log, clock: services.host.time
        )
        let pending = RequestFanOut<Member, Answer>("fetch a metric history", to: members, of: services.host) {
            member in
            await Self.ask(HistoryQuery(node: member.id, stepSeconds: step, sinceSeconds: since), exchange)
        }
        let endpoints: [EndpointState] = await services.gossip.endpoints()
        var nodes: [JSONValue] = []
        var events: [(observer: String, event: HistoryEvent)] = []
        for (member, result) in zip(members, await pending.results()) {
            guard case .success(let answer) = result else { throw .unavailable("The node is stopping.") }
            nodes.append(Self.json(answer, member, endpoints.first { $0.id == member.id }))
            for event in answer.excerpt?.events ?? [] { events.append((member.id.description, event)) }
        }
        return .record([
            "now": .big(services.host.time.wallSeconds), "step": .big(step),
            "columns": .texts(["time"] + HistoryMetric.allCases.map(\.name)), "nodes": .array(nodes),
            "events": .array(ObservedEvent.merge(events).map { Self.json($0) }),
        ])
    }

    private static func ask(_ query: HistoryQuery, _ exchange: HistoryExchange) async -> Answer {
        do throws(MessageFailure) {
            return Answer(status: .ok, failure: nil, excerpt: try await exchange.fetch(query, from: query.node))
        } catch {
            var status: Status = exchange.liveness.isAlive(query.node) ? .unresponsive : .down
            if case .refused(_, TransportFailure.noHandler, _) = error { status = .unsupported }
            return Answer(status: status, failure: error, excerpt: await exchange.fetchMirrored(query))
        }
    }

    private static func json(_ answer: Answer, _ member: Member, _ endpoint: EndpointState?) -> JSONValue {
        let latest: JSONValue? = answer.excerpt?.latest.map { json($0) }
        let samples: [JSONValue] = (answer.excerpt?.samples ?? []).map { json($0) }
        // Gossip is more recent than the sample, but has no value until the node first opens its port.
        let refusesClients: Bool =
            endpoint?[.nativeReady].map { $0 == "false" } ?? (answer.excerpt?.latest?[.refusesClients] == 1)
        return .record([
            "host_id": .string(member.id.description), "address": .string(member.internode.hostText),
            "status": .string(answer.status.rawValue), "error": .optional(answer.failure?.description),
            "release": .optional(endpoint?[.martletRelease]),
            "refuses_clients": .boolean(refusesClients),
            "uptime": number(answer.status == .ok ? answer.excerpt?.uptimeSeconds : nil),
            "age": number(answer.excerpt?.ageSeconds), "latest": latest ?? .null, "samples": .array(samples),
        ])
    }

    private static func json(_ sample: MetricSample) -> JSONValue {
        .array([number(sample.seconds)] + sample.values.map(number))
    }

    private static func json(_ observed: ObservedEvent) -> JSONValue {
        let event: HistoryEvent = observed.event
        return .record([
            "time": .big(event.seconds), "kind": .string("\(event.kind)"), "text": .string(event.text),
            "host_id": event.subject.isEmpty ? .null : .string(event.subject), "seen_by": .texts(observed.observers),
        ])
    }

    private static func number(_ value: UInt64?) -> JSONValue { value.map { .big($0) } ?? .null }
}

/// The node services that `HistoryRoutes` uses.
protocol HistoryServices: Sendable {
    var host: Host { get }
    var log: Logger { get }
    var messages: NodeMessages { get }
    var gossip: GossipLoop { get }
}

extension Node.Services: HistoryServices {}
