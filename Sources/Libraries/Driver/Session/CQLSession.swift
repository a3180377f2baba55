public import CQL
public import Environment

/// The options of a session with a fixed list of hosts.
public struct SessionOptions: Sendable {
    /// The protocol version, compression, credentials and timeouts.
    public var connection = ConnectionOptions()
    /// The number of connections to each host. One connection handles thousands of concurrent requests.
    public var connectionsPerHost = 1
    /// The keyspace of unqualified names.
    public var keyspace: String?

    /// Creates the default options, with one connection to each host.
    public init() {}
}

/// An application's session with a database. Any number of tasks may use it concurrently.
///
/// It is backed either by a `ClusterSession`, which discovers all nodes and routes each request to a replica, or by
/// connections to a fixed list of hosts, which are used round-robin.
public final class CQLSession: Sendable {
    /// The underlying cluster session. Nil if the session uses a fixed list of hosts.
    public let cluster: ClusterSession?
    package let requestDefaults: QueryOptions
    let transport: any RequestTransport
    private let observer: (any RequestObserver)?
    private let statements = StatementCache()

    private init(_ hosts: HostRotation) {
        self.cluster = nil
        self.requestDefaults = QueryOptions()
        self.transport = hosts
        self.observer = nil
    }

    /// Creates a session with an entire cluster.
    ///
    /// - Parameter observer: notified of every request.
    package init(_ cluster: ClusterSession, observer: (any RequestObserver)? = nil) {
        self.cluster = cluster
        self.requestDefaults = cluster.options.requestDefaults
        self.transport = cluster
        self.observer = observer
    }

    /// Connects only to `addresses`, without discovering other nodes. At least one must respond.
    ///
    /// - Parameter host: provides the network, clocks and event loops. Connections are distributed over its loops.
    /// - Throws: the error of the first address if none responds.
    public static func connect(
        to addresses: [SocketAddress], options: SessionOptions = SessionOptions(), host: Host
    ) async throws -> CQLSession {
        CQLSession(try await HostRotation.connect(to: addresses, options: options, host: host))
    }

    /// Resolves a host name and connects to the first of its addresses that responds.
    public static func connect(
        toHost name: String, port: UInt16, options: SessionOptions = SessionOptions(), host: Host
    ) async throws -> CQLSession {
        var lastError: any Error = ClientError.unknownHost(name)
        let addresses: [SocketAddress]
        do {
            addresses = try await host.network.resolve(name, port: port)
        } catch {
            throw ClientError.unknownHost(name)
        }
        for address in addresses {
            do {
                return try await connect(to: [address], options: options, host: host)
            } catch {
                lastError = error
            }
        }
        throw lastError
    }

    /// The protocol version of the connections.
    public var version: ProtocolVersion? { openConnections.first?.version }

    /// The connections that are currently open.
    public var openConnections: [CQLConnection] { transport.openConnections }

    package var host: Host { transport.host }
    package var isClosed: Bool { transport.isClosed }

    /// The keyspace of unqualified names.
    public var keyspace: String? { transport.keyspace }

    /// Executes an unprepared statement, with values for its bind markers.
    ///
    /// - Throws: the server's `CQLError`, a `ClientError`, or `NoNodeAvailable`.
    @_disfavoredOverload
    public func query(
        _ text: String, values: [(any CQLEncodable)?] = [], options: QueryOptions = QueryOptions(),
        isTraced: Bool = false
    ) async throws -> QueryResult {
        var request = SessionRequest(.text(text, values: values), options: options)
        request.isTraced = isTraced
        return try await send(request)
    }

    /// Prepares a statement. A node that does not have it prepares it on first execution.
    public func prepare(_ text: String) async throws -> PreparedStatement {
        try await transport.prepare(text)
    }

    /// Executes a prepared statement.
    public func execute(
        _ statement: PreparedStatement, values: [(any CQLEncodable)?] = [],
        options: QueryOptions = QueryOptions(), isTraced: Bool = false
    ) async throws -> QueryResult {
        var request = SessionRequest(.prepared(statement, values: values), options: options)
        request.isTraced = isTraced
        return try await send(request)
    }

    /// Executes a batch.
    public func batch(
        _ statements: [BatchStatement], type: BatchType = .logged, options: QueryOptions = QueryOptions(),
        isTraced: Bool = false
    ) async throws -> QueryResult {
        var request = SessionRequest(.batch(statements, type), options: options)
        request.isTraced = isTraced
        return try await send(request)
    }

    /// Returns the pages of a statement's result, fetched on demand.
    @_disfavoredOverload
    public func pages(
        _ text: String, values: [(any CQLEncodable)?] = [], options: QueryOptions = QueryOptions(),
        pageSize: Int32 = 5_000
    ) -> ResultPages {
        pages(options: options, pageSize: pageSize) { _ in .text(text, values: values) }
    }

    /// Returns the pages of a prepared statement's result, fetched on demand.
    public func pages(
        _ statement: PreparedStatement, values: [(any CQLEncodable)?] = [], options: QueryOptions = QueryOptions(),
        pageSize: Int32 = 5_000
    ) -> ResultPages {
        pages(options: options, pageSize: pageSize) { _ in .prepared(statement, values: values) }
    }

    /// Returns the pages of the request that `content` builds, which is not called until a page is fetched.
    package func pages(
        options: QueryOptions, pageSize: Int32,
        of content: @escaping @Sendable (CQLSession) async throws -> SessionRequest.Content
    ) -> ResultPages {
        ResultPages(options: options, pageSize: pageSize) { [self] options in
            try await send(SessionRequest(try await content(self), options: options))
        }
    }

    /// Closes all connections. In-flight requests fail.
    public func close() {
        transport.close()
    }

    /// Executes a request through the observer, if there is one.
    package func send(_ request: SessionRequest) async throws -> QueryResult {
        var request: SessionRequest = request
        request.isIdempotent = request.isIdempotent || request.content.isSelect
        guard let observer else { return try await transport.send(request) }
        return try await observer.observe(request, keyspace: keyspace) { request in
            try await transport.send(request)
        }
    }

    /// Returns the cached prepared statement for this text and the current keyspace, preparing it on first use.
    package func prepared(_ text: String) async throws -> PreparedStatement {
        let currentKeyspace: String? = keyspace
        if let cached = statements.find(text, keyspace: currentKeyspace) { return cached }
        let statement = try await prepare(text)
        statements.insert(statement, text: text, keyspace: currentKeyspace)
        return statement
    }
}
