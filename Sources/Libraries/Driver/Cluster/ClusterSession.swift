public import CQL
public import DataModel
public import Environment
import Primitives
import Synchronization

/// A token-aware session with connections to all usable nodes of a cluster.
///
/// It discovers the nodes from the first contact point that responds, tracks topology changes, reconnects, and retries
/// requests where that is safe and useful. Any number of tasks may use it concurrently. For a single node, `CQLSession`
/// is simpler.
public final class ClusterSession: Sendable, RequestTransport {
    struct State {
        var topology = ClusterTopology(nodes: [])
        var localDataCenter = ""
        var pools: [SocketAddress: NodePool] = [:]
        var control: ControlConnection?
        var controlTask: (any BackgroundWork)?
        var keyspace: String?
        var turn = 0
        var timestamps = WriteTimestamps()
        var isClosed = false
    }

    let contactPoints: [SocketAddress]
    let options: ClusterOptions
    let host: Host
    let state: Mutex<State>

    private init(contactPoints: [SocketAddress], options: ClusterOptions, host: Host) {
        self.contactPoints = contactPoints
        self.options = options
        self.host = host
        var state = State()
        state.keyspace = options.keyspace
        self.state = Mutex(state)
    }

    /// Connects to the first of `contactPoints` that responds, and to the nodes that it knows.
    ///
    /// - Parameter host: provides the network, clocks and event loops.
    /// - Throws: `NoNodeAvailable` if none responds; the server's error if it rejects the keyspace in the options;
    ///   `NetworkError.insecure` if the TLS settings cannot be used.
    public static func connect(
        to contactPoints: [SocketAddress], options: ClusterOptions = ClusterOptions(), host: Host
    ) async throws -> ClusterSession {
        var options: ClusterOptions = options
        if let security = options.security { options.connection.security = try await host.network.prepare(security) }
        let session = ClusterSession(contactPoints: contactPoints, options: options, host: host)
        do {
            let control = try await session.openControl(contactPoints)
            try session.checkDataCenter()
            await session.connectPools()
            session.trackCluster(control)
            if let keyspace = options.keyspace { _ = try await session.query("USE \(Identifier.quoted(keyspace))") }
        } catch {
            session.close()
            throw error
        }
        return session
    }

    /// - Throws: `ClientError.invalidValue` if the requested datacenter has no nodes.
    private func checkDataCenter() throws {
        let (topology, local) = state.withLock { ($0.topology, $0.localDataCenter) }
        guard !topology.nodes.contains(where: { $0.dataCenter == local }) else { return }
        let dataCenters: [String] = Set(topology.nodes.map(\.dataCenter)).sorted()
        throw ClientError.invalidValue(
            "no node is in the datacenter '\(local)' (RoutingPolicy.localDataCenter); the cluster has "
                + dataCenters.map { "'\($0)'" }.joined(separator: ", "))
    }

    /// The current view of the cluster.
    public var topology: ClusterTopology { state.withLock { $0.topology } }
    /// The datacenter whose nodes are tried first.
    public var localDataCenter: String { state.withLock { $0.localDataCenter } }
    /// The keyspace of unqualified names.
    public var keyspace: String? { state.withLock { $0.keyspace } }
    /// The nodes that have an open connection.
    public var connectedAddresses: [SocketAddress] {
        let (topology, pools) = state.withLock { ($0.topology, $0.pools) }
        return topology.nodes.map(\.address).filter { pools[$0]?.isUp ?? false }
    }

    var requestTimeout: Duration { options.connection.requestTimeout }
    var isClosed: Bool { state.withLock { $0.isClosed } }

    var openConnections: [CQLConnection] {
        let (topology, pools) = state.withLock { ($0.topology, $0.pools) }
        return topology.nodes.flatMap { pools[$0.address]?.openConnections ?? [] }
    }

    /// Executes an unprepared statement, with values for its bind markers.
    ///
    /// - Parameters:
    ///   - isIdempotent: whether it is safe to execute twice. If so, it is retried when a response is lost.
    ///   - token: the token of the partition, for routing to a replica.
    /// - Throws: the server's `CQLError`, a `ClientError`, or `NoNodeAvailable`.
    public func query(
        _ text: String, values: [(any CQLEncodable)?] = [], options: QueryOptions = QueryOptions(),
        isIdempotent: Bool = false, token: Token? = nil, isTraced: Bool = false
    ) async throws -> QueryResult {
        var request = SessionRequest(.text(text, values: values), options: options)
        (request.isIdempotent, request.token, request.isTraced) = (isIdempotent, token, isTraced)
        return try await send(request)
    }

    /// Prepares a statement on one node. It is prepared on other nodes when it is first executed there.
    public func prepare(_ text: String) async throws -> PreparedStatement {
        let nodes = NodeQueue(try plan(token: nil, keyspace: keyspace))
        return try await attempt(on: nodes, isIdempotent: true) { connection in try await connection.prepare(text) }
    }

    /// Executes a prepared statement on a replica of the partition that its values select.
    public func execute(
        _ statement: PreparedStatement, values: [(any CQLEncodable)?] = [], options: QueryOptions = QueryOptions(),
        isIdempotent: Bool = false, isTraced: Bool = false
    ) async throws -> QueryResult {
        var request = SessionRequest(.prepared(statement, values: values), options: options)
        (request.isIdempotent, request.isTraced) = (isIdempotent, isTraced)
        return try await send(request)
    }

    /// Executes a batch, routed by `token`.
    public func batch(
        _ statements: [BatchStatement], type: BatchType = .logged, options: QueryOptions = QueryOptions(),
        isIdempotent: Bool = false, token: Token? = nil, isTraced: Bool = false
    ) async throws -> QueryResult {
        var request = SessionRequest(.batch(statements, type), options: options)
        (request.isIdempotent, request.token, request.isTraced) = (isIdempotent, token, isTraced)
        return try await send(request)
    }

    /// Closes all connections. Releasing the session does the same.
    public func close() {
        let (pools, control, work) = state.withLock { state in
            state.isClosed = true
            let resources = (Array(state.pools.values), state.control, state.controlTask)
            state.pools = [:]
            state.control = nil
            state.controlTask = nil
            return resources
        }
        work?.cancel()
        control?.connection.close()
        for pool in pools { pool.close() }
    }

    deinit {
        close()
    }

    /// Returns the token of the partition that the bound values select, or nil if they do not determine one.
    static func token(of statement: PreparedStatement, _ values: [(any CQLEncodable)?]) -> Token? {
        let (indexes, columns) = (statement.markers.partitionKeyIndexes, statement.markers.columns)
        var parts: [[UInt8]] = []
        for index in indexes {
            guard Int(index) < values.count, Int(index) < columns.count,
                case .bytes(let bytes)? = try? values[Int(index)]?.boundValue(as: columns[Int(index)].type)
            else { return nil }
            parts.append(bytes)
        }
        guard let first = parts.first else { return nil }
        if parts.count == 1 { return Token(ofKey: first.span.bytes) }
        var writer = ByteWriter()
        for part in parts where part.count <= PartitionKey.maximumByteCount {
            PartitionKey.appendComponent(part.span.bytes, to: &writer)
        }
        let key: [UInt8] = writer.array()
        return Token(ofKey: key.span.bytes)
    }

    /// Returns the nodes to try, best first. If none is connected, it returns all, so that their errors are reported.
    func plan(token: Token?, keyspace: String?) throws -> [NodePool] {
        let (topology, pools, local, turn, isClosed) = state.withLock { state in
            state.turn = (state.turn + 1) & Int(Int32.max)
            return (state.topology, state.pools, state.localDataCenter, state.turn, state.isClosed)
        }
        if isClosed { throw ClientError.connectionClosed(nil) }
        let order: [Int] = options.routing.plan(
            topology, local: local, token: token, keyspace: keyspace, turn: turn
        ) { pools[topology.nodes[$0].address]?.isUp ?? false }
        let indices: [Int] = order.isEmpty ? Array(topology.nodes.indices) : order
        return indices.compactMap { pools[topology.nodes[$0].address] }
    }

    func switchKeyspace(_ connection: CQLConnection) async throws {
        guard let target = keyspace, connection.keyspace != target else { return }
        _ = try await connection.query("USE \(Identifier.quoted(target))")
    }
}
