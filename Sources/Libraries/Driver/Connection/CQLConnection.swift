public import CQL
public import Environment
import Primitives
import Synchronization

/// An `async` connection to one server. Any number of tasks may use it concurrently.
public final class CQLConnection: Sendable {
    private struct State {
        var isOpen = true
        var keyspace: String?
    }

    private final class Status: Sendable {
        let state = Mutex(State())
    }

    /// The server's address.
    public let address: SocketAddress
    /// The negotiated protocol version.
    public let version: ProtocolVersion
    private let pipeline: PipelinedConnection
    private let table: RequestTable
    private let status: Status
    private let requestTimeout: Duration

    private init(pipeline: PipelinedConnection, table: RequestTable, status: Status, options: ConnectionOptions) {
        self.address = pipeline.address
        self.version = pipeline.version
        self.pipeline = pipeline
        self.table = table
        self.status = status
        self.requestTimeout = options.requestTimeout
    }

    /// Connects, negotiates a version, authenticates, and registers for the events in the options.
    ///
    /// - Throws: a `ClientError`, or the `CQLError` with which the server rejects the connection.
    public static func connect(
        to address: SocketAddress, on loop: any Loop, network: any Network,
        options: ConnectionOptions = ConnectionOptions()
    ) async throws -> CQLConnection {
        let status = Status()
        let onEvent: (@Sendable (Event) -> Void)? = options.onEvent
        let onClose: (@Sendable () -> Void)? = options.onClose
        let holder = TableHolder()
        let pipeline = try await PipelinedConnection.connect(
            to: address, on: loop, network: network, options: options
        ) { pipeline in
            let table = RequestTable(pipeline: pipeline, onEvent: onEvent) {
                status.state.withLock { $0.isOpen = false }
                onClose?()
            }
            holder.value.withLock { $0 = table }
            return table
        }
        guard let table = holder.value.withLock({ $0 }) else { throw ClientError.connectionClosed(nil) }
        let connection = CQLConnection(pipeline: pipeline, table: table, status: status, options: options)
        if !options.eventTypes.isEmpty {
            let types: [EventType] = options.eventTypes
            _ = try await connection.response(.register) { writer, _ in writer.writeRegister(types) }
        }
        return connection
    }

    /// Passes the request table out of the loop on which it is created.
    private final class TableHolder: Sendable {
        let value = Mutex<RequestTable?>(nil)
    }

    /// Whether requests can still be sent.
    public var isOpen: Bool { status.state.withLock { $0.isOpen } }
    /// The keyspace of unqualified names, as last set by a USE on this connection.
    public var keyspace: String? { status.state.withLock { $0.keyspace } }

    /// Executes an unprepared statement, with values for its bind markers.
    ///
    /// - Parameter isTraced: whether the server traces the request. The result then has a `tracingID`.
    /// - Throws: the server's `CQLError`, or a `ClientError`.
    public func query(
        _ text: String, values: [(any CQLEncodable)?] = [], options: QueryOptions = QueryOptions(),
        isTraced: Bool = false
    ) async throws -> QueryResult {
        var request = SessionRequest(.text(text, values: values), options: options)
        request.isTraced = isTraced
        return try await send(request)
    }

    /// Prepares a statement on this server.
    public func prepare(_ text: String, keyspace: String? = nil) async throws -> PreparedStatement {
        let effectiveKeyspace: String? = keyspace ?? self.keyspace
        let reply = try await response(.prepare) { writer, version in
            writer.writePrepare(text, keyspace: keyspace, version: version)
        }
        guard case .prepared(let prepared) = reply.response else {
            throw ClientError.malformedResponse("an unexpected response to PREPARE")
        }
        return PreparedStatement(
            text: text, keyspace: effectiveKeyspace, statementID: prepared.statementID, markers: prepared.markers,
            resultMetadataID: prepared.resultMetadataID, columns: prepared.result.columns)
    }

    /// Executes a prepared statement, preparing it again if the server does not have it.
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

    func send(_ request: SessionRequest) async throws -> QueryResult {
        let options: QueryOptions = request.options
        switch request.content {
        case .text(let text, let values):
            let bound: [BoundValue] = try bind(values, to: nil)
            return try await result(of: request, .query) { writer, version in
                writer.writeQuery(text, options: options, values: bound, version: version)
            }
        case .prepared(let statement, let values):
            do {
                return try await execute(statement, values, request)
            } catch CQLError.unprepared {
                try await prepareAgain(statement)
                return try await execute(statement, values, request)
            }
        case .batch(let statements, let type): return try await batch(statements, type, request)
        }
    }

    /// Executes a batch. Each statement that the server reports as unprepared is prepared again, one at a time.
    private func batch(
        _ statements: [BatchStatement], _ type: BatchType, _ request: SessionRequest
    ) async throws -> QueryResult {
        let options: QueryOptions = request.options
        var repreparedIDs: Set<[UInt8]> = []
        while true {
            let entries: [BatchedStatement] = try statements.map { try $0.encoded() }
            do {
                return try await result(of: request, .batch) { writer, version in
                    writer.writeBatch(type, statements: entries, options: options, version: version)
                }
            } catch CQLError.unprepared(let message, let identifier) {
                guard
                    let unknown = statements.lazy.compactMap(\.prepared).first(where: { $0.statementID == identifier }),
                    repreparedIDs.insert(identifier).inserted
                else { throw CQLError.unprepared(message: message, statementID: identifier) }
                try await prepareAgain(unknown)
            }
        }
    }

    /// Prepares a statement again in its original keyspace.
    ///
    /// - Throws: `ClientError.invalidValue` if it gets a different ID, and so may refer to another table. Before
    ///   protocol v5, PREPARE has no keyspace, so this happens after a USE.
    private func prepareAgain(_ statement: PreparedStatement) async throws {
        let reprepared: PreparedStatement = try await prepare(statement.text, keyspace: statement.keyspace)
        guard reprepared.statementID == statement.statementID else {
            throw ClientError.invalidValue(
                "the statement got another ID when it was prepared again on \(address), probably because USE has "
                    + "changed the keyspace; qualify its names with a keyspace, or prepare it again")
        }
        statement.update(from: reprepared)
    }

    /// Returns the options in the server's SUPPORTED response.
    public func supportedOptions() async throws -> [String: [String]] {
        let reply = try await response(.options) { _, _ in }
        guard case .supported(let options) = reply.response else {
            throw ClientError.malformedResponse("an unexpected response to OPTIONS")
        }
        return options
    }

    deinit {
        close()
    }

    /// Closes the connection. Releasing it does the same.
    public func close() {
        let pipeline: PipelinedConnection = self.pipeline
        pipeline.loop.execute { pipeline.close() }
    }

    private func execute(
        _ statement: PreparedStatement, _ values: [(any CQLEncodable)?], _ request: SessionRequest
    ) async throws -> QueryResult {
        let bound: [BoundValue] = try bind(values, to: statement.markers.columns)
        let (resultMetadataID, columns) = statement.result
        var options: QueryOptions = request.options
        // Before v5, a server cannot report changed columns if another client has prepared the statement again.
        options.skipsMetadata = !columns.isEmpty && version.hasResultMetadataID
        let (executeOptions, identifier): (QueryOptions, [UInt8]) = (options, statement.statementID)
        return try await result(of: request, .execute, knownColumns: columns, statement) { writer, version in
            writer.writeExecute(
                statementID: identifier, resultMetadataID: resultMetadataID, options: executeOptions, values: bound,
                version: version)
        }
    }

    /// Sends a statement or batch with its tracing flag and custom payload, and decodes the result.
    private func result(
        of request: SessionRequest, _ opcode: Opcode, knownColumns: [ColumnSpecification] = [],
        _ statement: PreparedStatement? = nil,
        writeBody: @escaping @Sendable (inout ByteWriter, ProtocolVersion) -> Void
    ) async throws -> QueryResult {
        var flags: FrameFlags = request.isTraced ? .tracing : []
        let payload: [String: [UInt8]?] = version >= .v4 ? request.payload : [:]
        if !payload.isEmpty { flags.insert(.customPayload) }
        let hasTimeout: Bool = request.hasTimeout && !request.content.isLongRunning
        let reply = try await response(opcode, flags: flags, hasTimeout: hasTimeout) { writer, version in
            if !payload.isEmpty { writer.writeBytesMap(payload) }
            writeBody(&writer, version)
        }
        if let statement, case .rows(let rows) = reply.response, let changedID = rows.metadata.changedID {
            statement.setResult(resultMetadataID: changedID, columns: rows.metadata.columns)
        }
        return try QueryResult(reply, from: address, knownColumns: knownColumns)
    }

    /// Sends a request and decodes its response.
    ///
    /// - Throws: the server's `CQLError`, a `ClientError`, or `CancellationError`.
    private func response(
        _ opcode: Opcode, flags: FrameFlags = [], hasTimeout: Bool = true,
        writeBody: @escaping @Sendable (inout ByteWriter, ProtocolVersion) -> Void
    ) async throws -> DecodedReply {
        let request = PendingRequest()
        let timeout: Duration? = hasTimeout ? requestTimeout : nil
        let (loop, table) = (pipeline.loop, self.table)
        let outcome: Result<Reply, any Error> = await withTaskCancellationHandler {
            await withUnsafeContinuation { continuation in
                loop.execute {
                    guard request.start(continuation) else { return }
                    table.send(request, opcode, flags: flags, timeout: timeout, writeBody: writeBody)
                }
            }
        } onCancel: {
            loop.execute { request.finish(.failure(CancellationError())) }
        }
        let decoded = try DecodedReply(try outcome.get())
        if case .error(let error) = decoded.response { throw error }
        if case .setKeyspace(let name) = decoded.response { status.state.withLock { $0.keyspace = name } }
        return decoded
    }

    private func bind(
        _ values: [(any CQLEncodable)?], to columns: [ColumnSpecification]?
    ) throws -> [BoundValue] {
        if let columns, columns.count != values.count {
            throw ClientError.wrongValueCount(expected: columns.count, given: values.count)
        }
        var bound: [BoundValue] = []
        bound.reserveCapacity(values.count)
        for (index, value) in values.enumerated() {
            bound.append(try value?.boundValue(as: columns?[index].type) ?? .null)
        }
        return bound
    }
}

/// A decoded response and the body that its offsets refer to.
struct DecodedReply: Sendable {
    let body: [UInt8]
    let prefix: ResponsePrefix
    let response: Response

    init(_ reply: Reply) throws {
        self.body = reply.body
        do {
            let decoded = try Response.decode(reply.header, reply.body.span.bytes)
            self.prefix = decoded.prefix
            self.response = decoded.response
        } catch {
            throw ClientError.malformedResponse(error.message)
        }
    }
}
