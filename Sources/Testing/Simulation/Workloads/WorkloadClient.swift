import CQL
import Driver
package import Primitives

/// The outcome of a request, as far as its client can know.
package enum Attempt<Value: Sendable>: Sendable {
    case done(Value)
    /// The request had no effect and never will.
    case refused(String)
    /// The request may have taken effect, may do so later, or may never do so.
    case unknown(String)

    var summary: String {
        switch self {
        case .done: "done"
        case .refused(let reason): "refused: \(reason)"
        case .unknown(let reason): "unknown: \(reason)"
        }
    }
}

/// One client of a workload: its random generator and its lazily opened connections to nodes.
///
/// It never retries a request, because only the workload knows whether that is safe.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class WorkloadClient: @unchecked Sendable {
    package let number: Int
    package var generator: SeededGenerator
    private let cluster: SimulatedCluster
    private let options: ConnectionOptions
    private var connections: [Int: CQLConnection] = [:]
    private var statements: [Int: [String: PreparedStatement]] = [:]
    private var preferredNode = 0
    /// The number of consecutive failed requests.
    private var failureCount = 0

    package init(_ number: Int, _ cluster: SimulatedCluster, _ generator: SeededGenerator, timeout: Duration) {
        self.number = number
        self.cluster = cluster
        self.generator = generator
        var options = ConnectionOptions()
        options.requestTimeout = timeout
        options.connectTimeout = .milliseconds(500)
        self.options = options
    }

    /// Returns the next coordinator: usually the last one, to reuse its connection, or a random one after a failure.
    func nextNode() -> Int {
        let present: [Int] = cluster.present
        if failureCount > 0 || generator.oneIn(4) { preferredNode = generator.pick(present) }
        return preferredNode
    }

    /// Returns the next coordinator from among `nodes`.
    func nextNode(in nodes: [Int]) -> Int {
        let node: Int = nextNode()
        let nodes: [Int] = nodes.filter(cluster.present.contains)
        return nodes.contains(node) || nodes.isEmpty ? node : generator.pick(nodes)
    }

    /// Sends a logged batch to a node.
    func sendBatch(
        _ statements: [(text: String, values: [(any CQLEncodable)?])], _ options: QueryOptions, to node: Int,
        isPrepared: Bool
    ) async -> Attempt<QueryResult> {
        let connection: CQLConnection
        var entries: [Driver.BatchStatement] = []
        do {
            connection = try await self.connection(to: node)
            for (text, values) in statements {
                guard isPrepared else {
                    entries.append(Driver.BatchStatement(text, values: values))
                    continue
                }
                entries.append(Driver.BatchStatement(try await prepare(text, connection, node), values: values))
            }
        } catch {
            failureCount += 1
            try? await cluster.clients.sleep(for: .milliseconds(10))
            return .refused("\(error)")
        }
        return await outcome { try await connection.batch(entries, type: .logged, options: options) }
    }

    /// Sends a statement to a node.
    ///
    /// - Parameter isPrepared: whether to prepare it first, as drivers do for frequent statements.
    func send(
        _ text: String, _ values: [(any CQLEncodable)?] = [], _ options: QueryOptions, to node: Int,
        isPrepared: Bool = true
    ) async -> Attempt<QueryResult> {
        let connection: CQLConnection
        do {
            connection = try await self.connection(to: node)
        } catch {
            failureCount += 1
            try? await cluster.clients.sleep(for: .milliseconds(10))
            return .refused("\(error)")
        }
        var statement: PreparedStatement?
        if isPrepared {
            do {
                statement = try await prepare(text, connection, node)
            } catch {
                failureCount += 1
                return .refused("\(error)")
            }
        }
        let sent: PreparedStatement? = statement
        return await outcome {
            if let sent { return try await connection.execute(sent, values: values, options: options) }
            return try await connection.query(text, values: values, options: options)
        }
    }

    /// Waits for a request and classifies its outcome.
    private func outcome(_ request: () async throws -> QueryResult) async -> Attempt<QueryResult> {
        do {
            let result: QueryResult = try await request()
            failureCount = 0
            return .done(result)
        } catch {
            failureCount += 1
            return WorkloadClient.isRejection(error) ? .refused("\(error)") : .unknown("\(error)")
        }
    }

    /// Sleeps for a random time, so that clients do not run in lockstep.
    func sleep(_ milliseconds: Int) async {
        try? await cluster.clients.sleep(for: .microseconds(100 + generator.below(milliseconds * 2_000)))
    }

    func sleep(exactly duration: Duration) async {
        try? await cluster.clients.sleep(for: duration)
    }

    package func close() {
        for node in connections.keys.sorted() { connections[node]?.close() }
        connections = [:]
    }

    private func connection(to node: Int) async throws -> CQLConnection {
        if let connection = connections[node], connection.isOpen { return connection }
        connections[node] = nil
        statements[node] = nil
        let connection = try await cluster.clients.connect(to: cluster.nodes[node], options: options, loop: number % 2)
        connections[node] = connection
        return connection
    }

    private func prepare(_ text: String, _ connection: CQLConnection, _ node: Int) async throws -> PreparedStatement {
        if let statement = statements[node]?[text] { return statement }
        let statement = try await connection.prepare(text)
        statements[node, default: [:]][text] = statement
        return statement
    }

    /// Whether an error guarantees that the request had no effect.
    static func isRejection(_ error: any Error) -> Bool {
        switch error {
        case let error as CQLError:
            switch error {
            case .unavailable, .overloaded, .isBootstrapping, .syntaxError, .unauthorized, .invalid, .configError,
                .alreadyExists, .unprepared, .protocolError, .badCredentials:
                true
            default: false
            }
        case let error as ClientError:
            switch error {
            case .unreachable, .noHosts, .unknownHost, .tooManyRequests, .versionRefused: true
            default: false
            }
        default: false
        }
    }
}
