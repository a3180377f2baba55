import CQL
import Cluster
import Environment
import NodeRuntime
import Primitives
import Query

/// Runs one request on the general path: decodes it, passes it to the statement service and builds the reply.
struct RequestRun {
    private let session: Session
    private let header: FrameHeader
    private let rawBody: [UInt8]
    private let version: ProtocolVersion
    private let isSampled: Bool

    /// Adapts a session for the statement service.
    private struct Client: StatementClient {
        let session: Session
        let address: SocketAddress?
        var keyspace: String? { session.keyspace }
        var login: Login? { session.loginState.login }

        /// An open session follows rule changes automatically. A closed one must be checked here.
        func confirmLogin() throws(CQLError) {
            if session.loginState.isRevoked { throw Principal.anonymous }
            guard session.isClosed, let earlier = session.loginState.login else { return }
            guard let address else { throw Principal.anonymous }
            session.loginState.renew(try session.renewed(earlier, from: address))
        }
    }

    /// - Parameter isSampled: whether the request was sampled for tracing. The client is not given the trace ID.
    init(_ session: Session, _ header: FrameHeader, _ body: [UInt8], isSampled: Bool) {
        self.session = session
        self.header = header
        self.rawBody = body
        self.version = session.version
        self.isSampled = isSampled
    }

    private var executor: ShardExecutor { session.executor }

    func answer(_ running: RunningRequest, beginningBy deadline: Deadline) async -> Session.Answer {
        var reply: Reply = Reply(body: .void)
        let client: Client = Client(session: session, address: running.client)
        let failure: CQLError? = await session.statements.run(running, for: client, beginningBy: deadline) { run in
            let (body, payload) = try messageBody()
            let isTraceRequested: Bool = header.flags.contains(.tracing)
            let trace: RequestTrace? = run.beginTrace(isStored: isTraceRequested || isSampled, payload: payload)
            reply = try await dispatch(body, &run)
            if isTraceRequested { reply.prefix.tracingID = trace?.id }
            reply.prefix.customPayload = payload
        }
        if let failure { return .failure(failure) }
        return .result(reply)
    }

    /// Splits the message into its body and the custom payload (v4 and later), which is echoed to the client unchanged.
    private func messageBody() throws -> (body: [UInt8], payload: [String: [UInt8]?]) {
        guard header.flags.contains(.customPayload) else { return (rawBody, [:]) }
        let body: [UInt8] = try rawBody.withUnsafeBytes { bytes in
            [UInt8](try Envelope(header: header, body: bytes).requestBody())
        }
        let all: [UInt8] = rawBody
        var reader = ByteReader(all.span.bytes)
        return (body, try reader.readBytesMap())
    }

    private func dispatch(_ body: [UInt8], _ run: inout StatementRun) async throws -> Reply {
        switch header.opcode {
        case .query: return try await query(body, &run)
        case .prepare: return try await prepare(body, &run)
        case .execute: return try await execute(body, &run)
        case .batch: return try await batch(body, &run)
        default: throw CQLError.protocolError(message: "Unexpected message \(header.opcode.name)")
        }
    }

    private func query(_ body: [UInt8], _ run: inout StatementRun) async throws -> Reply {
        let request = try QueryRequest(decoding: body.span.bytes, version: version)
        let text: String = try body.span.bytes.text(of: request.query)
        let result: QueryResult = try await run.query(text, try options(request.parameters, body)) { statement in
            try values(request.parameters, body, statement)
        }
        return reply(result, isSkipped: request.parameters.skipsMetadata, isChanged: false)
    }

    private func prepare(_ body: [UInt8], _ run: inout StatementRun) async throws -> Reply {
        let request = try PrepareRequest(decoding: body.span.bytes, version: version)
        let text: String = try body.span.bytes.text(of: request.query)
        let statement: PreparedStatement = try await run.prepare(
            text, keyspace: request.keyspace.hasBytes ? try body.span.bytes.text(of: request.keyspace) : nil)
        var reply = Reply(body: .prepared(statement))
        if !request.keyspace.hasBytes, let name = statement.keyspace {
            reply.prefix.warnings = [
                "The statement names no keyspace and was prepared in \(name), the keyspace of this connection's last "
                    + "USE. It is a different statement on a connection with another keyspace: qualify the table name."
            ]
        }
        return reply
    }

    private func execute(_ body: [UInt8], _ run: inout StatementRun) async throws -> Reply {
        let request = try ExecuteRequest(decoding: body.span.bytes, version: version)
        let statement = try prepared(body, request.statementID)
        let result: QueryResult = try await run.execute(
            statement, try options(request.parameters, body), values: try values(request.parameters, body, statement))
        // A conditional write's result columns vary, so they are always sent and the client must not cache them.
        let clientCachesMetadata: Bool = version.hasResultMetadataID && !statement.isModification
        let isSkipped: Bool = request.parameters.skipsMetadata
        let hasStaleMetadataID: Bool = !statement.matchesResultMetadataID(
            body.span.bytes.bytes(of: request.resultMetadataID))
        return reply(
            result, isSkipped: isSkipped,
            isChanged: clientCachesMetadata && (hasStaleMetadataID || isSkipped && result.hasOwnMetadata))
    }

    private func prepared(_ body: [UInt8], _ idField: WireValue) throws -> PreparedStatement {
        let span = body.span.bytes
        guard let id = StatementID(span.bytes(of: idField)), let statement = executor.prepared(id) else {
            throw CQLError.unprepared(statementID: span.array(of: idField) ?? [])
        }
        return statement
    }

    private func batch(_ body: [UInt8], _ run: inout StatementRun) async throws -> Reply {
        let request = try BatchRequest(decoding: body.span.bytes, version: version)
        var batch: StatementRun.Batch = run.beginBatch(
            of: request.statementCount, try options(request.parameters, body))
        if request.parameters.hasNames {
            throw CQLError.protocolError(message: "Named values are not supported in a BATCH message")
        }
        let kind: CQL.BatchStatement.Kind =
            switch request.type {
            case .logged: .logged
            case .unlogged: .unlogged
            case .counter: .counter
            }
        var charge: WriteMemory.Charge? = try await executor.takeWriteMemory(
            statementCount: request.statementCount, isCounter: kind == .counter, at: batch.context.consistency)
        defer { executor.releaseWriteMemory(charge, hasEnded: true) }
        if let simpleBatch = body.withUnsafeBytes({ executor.simpleBatch(request, $0, version, batch.context) }) {
            return reply(try await run.execute(batch, kind, encoded: simpleBatch), isSkipped: false, isChanged: false)
        }
        // The schema may change at a yield. With two versions of a table, one partition would be written as two.
        let preparer: StatementPreparer = executor.preparer(keyspace: batch.context.keyspace)
        var members: [(entry: BatchEntry, prepared: PreparedStatement?)] = []
        var cursor = request.statements(version: version)
        while let entry = cursor.next(in: body.span.bytes) {
            members.append((entry, entry.isPrepared ? try prepared(body, entry.queryOrID) : nil))
        }
        var parsedByteCount: Int = 0
        for (entry, known) in members {
            let text: String = entry.isPrepared ? "" : try body.span.bytes.text(of: entry.queryOrID)
            let statement: PreparedStatement = try known ?? preparer.prepare(text)
            try run.add(statement, termValues(entry.values, body), to: &batch)
            // Each statement that is parsed, and each USING TIMEOUT, has a work limit of its own.
            parsedByteCount += text.utf8.count
            guard parsedByteCount >= 4_096 || !statement.timeouts.isEmpty else { continue }
            parsedByteCount = 0
            await Task.yield()
        }
        // The writer counts the planned statements itself.
        executor.releaseWriteMemory(charge.take(), hasEnded: false)
        return reply(try await run.execute(batch, kind), isSkipped: false, isChanged: false)
    }

    private func options(_ parameters: QueryParameters, _ body: [UInt8]) throws -> RequestContext {
        let span = body.span.bytes
        return RequestContext(
            consistency: parameters.consistency, serialConsistency: parameters.serialConsistency,
            pageSize: Int(parameters.pageSize), pagingState: span.array(of: parameters.pagingState),
            timestamp: parameters.timestamp == QueryParameters.noTimestamp ? nil : parameters.timestamp,
            nowSeconds: parameters.nowInSeconds == QueryParameters.noNow ? nil : parameters.nowInSeconds,
            keyspace: parameters.keyspace.hasBytes ? try span.text(of: parameters.keyspace) : nil)
    }

    private func values(
        _ parameters: QueryParameters, _ body: [UInt8], _ statement: PreparedStatement
    ) throws -> [TermValue] {
        guard parameters.hasNames else {
            guard parameters.valueCount == statement.markerNames.count else {
                throw CQLError.invalid(message: "Invalid amount of bind variables")
            }
            return termValues(parameters.values, body)
        }
        let names: [String] = try parameters.values.names(in: body.span.bytes)
        let given: [TermValue] = termValues(parameters.values, body)
        var byName: [String: TermValue] = [:]
        for (name, value) in zip(names, given) { byName[name] = value }
        var values: [TermValue] = []
        for name in statement.markerNames {
            guard let value = byName[name] else {
                throw CQLError.invalid(message: "Invalid amount of bind variables")
            }
            values.append(value)
        }
        return values
    }

    /// Before v4 there are no unset values: every negative length is null.
    private func termValues(_ cursor: ValueCursor, _ body: [UInt8]) -> [TermValue] {
        cursor.all(in: body.span.bytes).map { value in
            if value.isUnset, version.hasUnsetValues { return .unset }
            return body.span.bytes.array(of: value).map(TermValue.bytes) ?? .null
        }
    }

    private func reply(_ result: QueryResult, isSkipped: Bool, isChanged: Bool) -> Reply {
        let body: Reply.Body =
            switch result.kind {
            case .void: .void
            case .rows(let rows):
                .rows(rows, isSkipped: isSkipped, isChanged: isChanged)
            case .setKeyspace(let name): .setKeyspace(name)
            case .schemaChange(let change): .schemaChange(change)
            }
        return Reply(body: body, prefix: ResponsePrefix(warnings: result.warnings))
    }
}
