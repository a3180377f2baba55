import CQL
package import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// The request-level fields of a trace.
package struct TracedRequest: Sendable {
    /// A description of the kind of request.
    package var request: String
    /// The address of the client.
    package var client: [UInt8]
    package var parameters: [(String, String)]
    /// The parent span in the application's distributed trace.
    package var parent: TraceParent?
    /// The error code, if the request failed. The message is omitted because it may contain values.
    package var errorCode: Int32?

    package init(request: String = "", client: [UInt8], parameters: [(String, String)] = []) {
        self.request = request
        self.client = client
        self.parameters = parameters
    }
}

/// Samples requests for tracing and stores their traces in `system_traces`. That keyspace is replicated like a user
/// keyspace, so any node can read any trace.
extension ShardExecutor {
    /// Randomly decides whether to trace a request whose client did not ask for it (`ShardGroup.traceProbability`).
    ///
    /// Called only while `traceThreshold` is not 0.
    package func shouldSampleTrace() -> Bool {
        host.entropy.next() <= traceThreshold
    }

    package func makeTrace() -> RequestTrace {
        coordination.view.messages.makeTrace(identifiers.next())
    }

    /// How long to wait for replica responses that arrive after the client's response. Clients wait for the session row
    /// before reading a trace, and some drivers time out quickly.
    private static let traceEventTimeout: Duration = .milliseconds(50)
    /// Events that arrive later than this are omitted.
    private static let lateTraceEventTimeout: Duration = .seconds(12)

    /// Stores the trace of a request that has just finished. The client does not wait for it.
    ///
    /// - Parameter isStored: whether to write it to `system_traces`. A configured collector receives every trace.
    package func saveTrace(_ trace: RequestTrace, of request: TracedRequest, isStored: Bool = true) {
        let duration: Int64 = trace.elapsedMicroseconds
        host.background.run("keep a trace", on: loop) { [self] in
            await trace.settle(within: ShardExecutor.traceEventTimeout, on: loop)
            let events: [TraceEvent] = trace.takeEvents()
            node.exportTrace?(
                CompletedTrace(
                    id: trace.id, startedMicroseconds: trace.startedMicroseconds, durationMicroseconds: duration,
                    source: trace.source, request: request, events: events))
            guard isStored else { return }
            let tables = TraceStore(executor: self)
            do {
                // The session row signals to readers that the events have been stored.
                try await tables.store(events, of: trace)
                try await tables.storeSession(trace, request, duration)
                guard trace.hasOpenMessages else { return }
                await trace.settle(within: ShardExecutor.lateTraceEventTimeout, on: loop)
                try await tables.store(trace.takeEvents(), of: trace)
            } catch {
                // Tracing is best effort, and the traced request has already been answered.
            }
        }
    }
}

/// Writes traces to the tables of `system_traces`.
private struct TraceStore {
    let executor: ShardExecutor

    private static let timeToLiveSeconds = 86_400

    func storeSession(_ trace: RequestTrace, _ request: TracedRequest, _ duration: Int64) async throws {
        let insertion = try executor.parse(
            "INSERT INTO system_traces.sessions (session_id, command, client, coordinator, coordinator_port, duration, "
                + "parameters, request, started_at) VALUES (?, 'QUERY', ?, ?, ?, ?, ?, ?, ?) USING TTL "
                + "\(TraceStore.timeToLiveSeconds)", keyspace: nil)
        let pairs = request.parameters.map { name, value in
            (key: Array(name.utf8), value: Array(StatementSecrets.redacted(value).utf8))
        }
        let source: SocketAddress = trace.source
        _ = try await executor.execute(
            insertion,
            [
                .bytes(trace.id.bytes), .bytes(request.client), .bytes(source.host),
                .bytes(SelectorEvaluation.int(Int32(source.port))),
                .bytes(SelectorEvaluation.int(Int32(clamping: duration))),
                .bytes(CollectionValue.map(pairs, keyType: .text)), .bytes(Array(request.request.utf8)),
                .bytes(SelectorEvaluation.bigint(trace.startedMicroseconds / 1_000)),
            ], RequestContext(consistency: .any))
    }

    /// Stores events in one request.
    func store(_ events: [TraceEvent], of trace: RequestTrace) async throws {
        let insertion = try executor.parse(
            "INSERT INTO system_traces.events (session_id, event_id, activity, source, source_port, source_elapsed, thread) "
                + "VALUES (?, ?, ?, ?, ?, ?, ?) USING TTL \(TraceStore.timeToLiveSeconds)", keyspace: nil)
        guard case .modification(let plan) = insertion.plan else { return }
        var last: [SocketAddress: UInt64] = [:]
        var rows: [(plan: ModificationPlan, values: [TermValue])] = []
        // A node that forwards a message reports two event sequences that overlap in time.
        for event in events.sorted(by: { $0.wallMicroseconds < $1.wallMicroseconds }) {
            let id: UUID = identifier(of: event, after: &last)
            let elapsed = Int32(clamping: event.elapsedMicroseconds)
            let values: [TermValue] = [
                .bytes(trace.id.bytes), .bytes(id.bytes), .bytes(Array(event.activity.utf8)),
                .bytes(event.source.host), .bytes(SelectorEvaluation.int(Int32(event.source.port))),
                .bytes(SelectorEvaluation.int(elapsed)), .bytes(Array(event.thread.utf8)),
            ]
            rows.append((plan, values))
        }
        guard !rows.isEmpty else { return }
        _ = try await executor.modify(rows, kind: nil, RequestContext(consistency: .any))
    }

    /// Returns an event ID. IDs sort by time, and keep the order of events from the same node.
    private func identifier(of event: TraceEvent, after last: inout [SocketAddress: UInt64]) -> UUID {
        let time = UInt64(bitPattern: event.wallMicroseconds &* 10 &+ UUID.unixEpoch)
        let uniqueTime: UInt64 = max(time, (last[event.source] ?? 0) &+ 1)
        last[event.source] = uniqueTime
        // The multicast bit marks a node that is not a hardware address (RFC 9562, section 6.10).
        return .timeBased(timestamp: uniqueTime, low: executor.host.entropy.next() | 0x0000_0100_0000_0000)
    }
}

extension RequestTrace {
    /// Records the start of a read that only this node's shards serve.
    func addRead(_ commands: [ReadCommand], of table: CompiledTable) {
        guard let first = commands.first else { return }
        guard case .one = first.partitions else { return add("Executing seq scan for \(table.name)") }
        add(
            commands.count == 1
                ? "Executing single-partition query on \(table.name)"
                : "Executing \(commands.count) single-partition queries on \(table.name)")
    }
}
