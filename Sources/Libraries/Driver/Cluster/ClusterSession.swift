public import CQL
public import DataModel
public import Environment
import Primitives
import Synchronization

/// Connections to all nodes of a cluster that are of use, each request sent to a node that holds its data.
///
/// It learns the nodes from the first that answers, follows their changes, makes lost connections anew, and sends
/// a request again where that helps and does no harm. Any number of tasks may use it at once. For a single node
/// `CQLSession` is less work.
public final class ClusterSession: Sendable, RequestCarrier {
    struct State {
        var topology = ClusterTopology(nodes: [])
        var localDataCenter = ""
        var pools: [SocketAddress: NodePool] = [:]
        var control: ControlConnection?
        var controlWork: (any BackgroundWork)?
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

    /// Connects to the first of `contactPoints` that answers, and to the nodes that it knows.
    ///
    /// - Parameter host: the world outside of the process.
    /// - Throws: `NoNodeAvailable` when none answers; the server's error when the keyspace of the options is refused;
    ///   `NetworkError.insecure` when connections cannot be encrypted as the options say.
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
            session.follow(control)
            if let keyspace = options.keyspace { _ = try await session.query("USE \(Identifier.quoted(keyspace))") }
        } catch {
            session.close()
            throw error
        }
        return session
    }

    /// - Throws: `ClientError.invalidValue` when there is no node in the data center that was asked for.
    private func checkDataCenter() throws {
        let (topology, local) = state.withLock { ($0.topology, $0.localDataCenter) }
        guard !topology.nodes.contains(where: { $0.dataCenter == local }) else { return }
        let present: [String] = Set(topology.nodes.map(\.dataCenter)).sorted()
        throw ClientError.invalidValue(
            "no node is in the datacenter '\(local)' (RoutingPolicy.localDataCenter); the cluster has "
                + present.map { "'\($0)'" }.joined(separator: ", "))
    }

    /// What is known of the cluster.
    public var topology: ClusterTopology { state.withLock { $0.topology } }
    /// The data center whose nodes are asked first.
    public var localDataCenter: String { state.withLock { $0.localDataCenter } }
    /// The keyspace of unqualified names.
    public var keyspace: String? { state.withLock { $0.keyspace } }
    /// The nodes to which there is a connection.
    public var connectedAddresses: [SocketAddress] {
        let (topology, pools) = state.withLock { ($0.topology, $0.pools) }
        return topology.nodes.map(\.address).filter { pools[$0]?.isUp ?? false }
    }

    var requestTimeout: Duration { options.connection.requestTimeout }
    var isClosed: Bool { state.withLock { $0.isClosed } }

    /// The connections that are up.
    var openConnections: [CQLConnection] {
        let (topology, pools) = state.withLock { ($0.topology, $0.pools) }
        return topology.nodes.flatMap { pools[$0.address]?.openConnections ?? [] }
    }

    /// Sends a statement's text, with values for its bind markers.
    ///
    /// - Parameters:
    ///   - isIdempotent: whether it may be executed twice; if so it is sent again when an answer is lost.
    ///   - token: where the data is, so that a replica is asked.
    /// - Throws: the server's `CQLError`, a `ClientError`, or `NoNodeAvailable`.
    public func query(
        _ text: String, values: [(any CQLEncodable)?] = [], options: QueryOptions = QueryOptions(),
        isIdempotent: Bool = false, token: Token? = nil, isTraced: Bool = false
    ) async throws -> QueryResult {
        var request = SessionRequest(.text(text, values: values), options: options)
        (request.isIdempotent, request.token, request.isTraced) = (isIdempotent, token, isTraced)
        return try await send(request)
    }

    /// Prepares a statement on one node; the others learn it when they are first asked to execute it.
    public func prepare(_ text: String) async throws -> PreparedStatement {
        let nodes = NodeQueue(try plan(token: nil, keyspace: keyspace))
        return try await attempt(on: nodes, isIdempotent: true) { connection in try await connection.prepare(text) }
    }

    /// Executes a prepared statement on a replica of the row that its values name.
    public func execute(
        _ statement: PreparedStatement, values: [(any CQLEncodable)?] = [], options: QueryOptions = QueryOptions(),
        isIdempotent: Bool = false, isTraced: Bool = false
    ) async throws -> QueryResult {
        var request = SessionRequest(.prepared(statement, values: values), options: options)
        (request.isIdempotent, request.isTraced) = (isIdempotent, isTraced)
        return try await send(request)
    }

    /// Sends a batch; `token` says where its data is.
    public func batch(
        _ statements: [BatchStatement], type: BatchType = .logged, options: QueryOptions = QueryOptions(),
        isIdempotent: Bool = false, token: Token? = nil, isTraced: Bool = false
    ) async throws -> QueryResult {
        var request = SessionRequest(.batch(statements, type), options: options)
        (request.isIdempotent, request.token, request.isTraced) = (isIdempotent, token, isTraced)
        return try await send(request)
    }

    /// Ends all connections, as does forgetting the session.
    public func close() {
        let (pools, control, work) = state.withLock { state in
            state.isClosed = true
            let left = (Array(state.pools.values), state.control, state.controlWork)
            state.pools = [:]
            state.control = nil
            state.controlWork = nil
            return left
        }
        work?.cancel()
        control?.connection.close()
        for pool in pools { pool.close() }
    }

    deinit {
        close()
    }

    // MARK: Routing

    /// The token of the partition that the values of a statement name; nil when they do not.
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

    /// The nodes to try, best first. When there is a connection to none of them, they are all there, to say why.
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

    func enterKeyspace(_ connection: CQLConnection) async throws {
        guard let wanted = keyspace, connection.keyspace != wanted else { return }
        _ = try await connection.query("USE \(Identifier.quoted(wanted))")
    }
}
