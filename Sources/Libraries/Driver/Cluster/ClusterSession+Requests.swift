import CQL
import DataModel
import Environment
import Synchronization

/// The remaining nodes of a request's query plan, best first, shared by its concurrent attempts.
final class NodeQueue: Sendable {
    private let rest: Mutex<ArraySlice<NodePool>>

    init(_ nodes: [NodePool]) {
        self.rest = Mutex(nodes[...])
    }

    func next() -> NodePool? { rest.withLock { $0.popFirst() } }

    var isEmpty: Bool { rest.withLock(\.isEmpty) }
}

/// Sends requests, with retries and speculative execution.
extension ClusterSession {
    package func send(_ request: SessionRequest) async throws -> QueryResult {
        var request: SessionRequest = withClientTimestamp(request)
        if request.content.isBackup { request.isIdempotent = false }
        var (token, routingKeyspace): (Token?, String?) = (request.token, keyspace)
        if case .prepared(let statement, let values) = request.content {
            token = ClusterSession.token(of: statement, values)
            routingKeyspace = statement.markers.columns.first?.keyspace ?? routingKeyspace
        }
        let nodes = NodeQueue(try plan(token: token, keyspace: routingKeyspace))
        var result: QueryResult
        if request.isIdempotent, let speculation = options.speculativeExecution {
            result = try await sendSpeculatively(request, on: nodes, speculation)
        } else {
            result = try await attempt(on: nodes, isIdempotent: request.isIdempotent) { try await $0.send(request) }
        }
        switch result.outcome {
        case .setKeyspace(let name): state.withLock { $0.keyspace = name }
        case .schemaChange: if let warning = await awaitSchemaAgreement() { result.warnings.append(warning) }
        default: break
        }
        return result
    }

    /// Gives a write a client-side timestamp that is greater than those of all earlier writes.
    private func withClientTimestamp(_ request: SessionRequest) -> SessionRequest {
        guard options.stampsWrites, request.options.timestamp == nil, !request.content.isSelect else { return request }
        var request: SessionRequest = request
        let now: Int64 = host.time.wallMicroseconds
        request.options.timestamp = state.withLock { $0.timestamps.next(wallMicroseconds: now) }
        return request
    }

    /// Tries a request on successive nodes until it succeeds or must not be retried.
    func attempt<Value: Sendable>(
        on nodes: NodeQueue, isIdempotent: Bool, _ request: (CQLConnection) async throws -> Value
    ) async throws -> Value {
        var failures: [NoNodeAvailable.Attempt] = []
        var retryCount = 0
        while let pool = nodes.next() {
            var isSameNode = true
            while isSameNode {
                isSameNode = false
                guard let connection = pool.connection() else {
                    failures.append(.init(address: pool.address, error: pool.failure))
                    break
                }
                do {
                    try await switchKeyspace(connection)
                    return try await request(connection)
                } catch {
                    switch options.retries.decision(for: error, isIdempotent: isIdempotent, retryCount: retryCount) {
                    case .fail: throw error
                    case .sameNode: isSameNode = true
                    case .nextNode: failures.append(.init(address: pool.address, error: error))
                    }
                    retryCount += 1
                }
            }
        }
        // If the only attempt got an error from the server, that is more useful than a list of attempts.
        if failures.count == 1, let only = failures.first, only.error is CQLError { throw only.error }
        throw NoNodeAvailable(attempts: failures)
    }

    private enum SpeculationEvent {
        case responded(QueryResult)
        case failed(any Error)
        /// The speculation delay passed without a response.
        case delayElapsed
    }

    /// Starts an attempt on another node after each speculation delay. The first response wins.
    ///
    /// - Throws: the first error, once all attempts have failed.
    private func sendSpeculatively(
        _ request: SessionRequest, on nodes: NodeQueue, _ speculation: SpeculativeExecution
    ) async throws -> QueryResult {
        try await withThrowingTaskGroup(of: SpeculationEvent.self) { group in
            defer { group.cancelAll() }
            var (startedCount, runningCount): (Int, Int) = (0, 0)
            var failure: (any Error)?
            var event = SpeculationEvent.delayElapsed
            while true {
                switch event {
                case .responded(let result): return result
                case .failed(let error):
                    runningCount -= 1
                    if failure == nil { failure = error }
                    if runningCount == 0 { throw failure ?? error }
                case .delayElapsed:
                    if startedCount > 0, nodes.isEmpty { break }
                    startedCount += 1
                    runningCount += 1
                    group.addTask { [self] in
                        do {
                            return .responded(
                                try await attempt(on: nodes, isIdempotent: true) { try await $0.send(request) })
                        } catch { return .failed(error) }
                    }
                    if startedCount <= speculation.additionalNodeCount {
                        group.addTask { [host] in
                            try await host.time.sleep(for: speculation.delay)
                            return .delayElapsed
                        }
                    }
                }
                guard let next = try await group.next() else { throw failure ?? NoNodeAvailable(attempts: []) }
                event = next
            }
        }
    }
}
