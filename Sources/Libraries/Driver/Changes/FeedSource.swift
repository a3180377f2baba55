package import CQL
import DataModel
package import Environment

/// Sends the requests for one table's change feed. All are idempotent, and are retried on transient failures.
package struct FeedSource: Sendable {
    /// The result of one read.
    package struct Page: Sendable {
        package let changes: [FeedRow]
        package let progress: FeedRow
        package let isCaughtUp: Bool
        package let coordinator: SocketAddress
    }

    /// A consumer's position and its write timestamp.
    package typealias StoredPosition = (position: ChangePosition, timestamp: Int64)

    package let keyspace: String
    package let table: String
    package var options: ChangeFeedOptions
    package let session: CQLSession

    private static let consumers: String = "system_distributed.change_consumers"
    private static let consumerKey: String = "keyspace_name = ? AND table_name = ? AND consumer = ?"

    /// - Parameter name: the table name in CQL syntax, such as `shop."Orders"`.
    package init(_ name: String, session: CQLSession, options: ChangeFeedOptions) throws {
        guard case .select(let select)? = (try? CQLParser.parse("SELECT * FROM changes(\(name))"))?.statement,
            let keyspace = select.table.keyspace ?? session.keyspace
        else { throw ClientError.invalidValue("'\(name)' is not a table name of the form keyspace.table") }
        (self.keyspace, self.table, self.session, self.options) = (keyspace, select.table.name, session, options)
    }

    package var withoutRetries: FeedSource {
        var source: FeedSource = self
        source.options.retryTimeout = .zero
        return source
    }

    private var name: String { Identifier.quoted(keyspace) + "." + Identifier.quoted(table) }

    package func partitionKey() async throws -> [String] {
        let columns: [TableColumn] = try await TableColumn.declared { try await send($0, [keyspace, table], at: .one) }
        if columns.isEmpty { throw CQLError.invalid(message: "table \(keyspace).\(table) does not exist") }
        return columns.filter { $0.kind == "partition_key" }.sorted { $0.position < $1.position }.map(\.name)
    }

    /// The table's columns, if possible from the node that sent `page`: another may have an older schema.
    package func columns(of page: Page) async throws -> [ColumnSpecification] {
        let text: String = "SELECT * FROM \(name)"
        let connection: CQLConnection? = session.openConnections.first { $0.address == page.coordinator }
        if let statement = try? await connection?.prepare(text) { return statement.resultColumns }
        return try await retrying { try await session.prepare(text).resultColumns }
    }

    package func position(of consumer: String) async throws -> StoredPosition? {
        do {
            let result: QueryResult = try await send(
                "SELECT position, writetime(position) FROM \(Self.consumers) WHERE \(Self.consumerKey)",
                [keyspace, table, consumer],
                at: .quorum
            )
            return try FeedSource.storedPosition(in: result)
        } catch CQLError.invalid(let message) {
            // The consumers table is created with the first feed. If there is no feed, a read gives a more useful
            // error.
            _ = try await read(after: .now, isFirst: true)
            throw CQLError.invalid(message: message)
        }
    }

    /// Reads a result with a position and its write time.
    package static func storedPosition(in result: QueryResult) throws -> StoredPosition? {
        guard let row = Array(result.rows).first, let text = try row[0, as: String.self] else { return nil }
        return (ChangePosition(rawValue: text), try row[1, as: Int64.self] ?? 0)
    }

    /// A timestamp that overwrites a position even if its writer's clock was ahead of this one.
    package func timestamp(after last: StoredPosition?) -> Int64 {
        max(session.host.time.wallMicroseconds, (last?.timestamp ?? 0) &+ 1)
    }

    package func store(_ position: ChangePosition, of consumer: String, replacing last: StoredPosition?) async throws
        -> StoredPosition
    {
        let timestamp: Int64 = timestamp(after: last)
        _ = try await send(
            "UPDATE \(Self.consumers) SET position = ? WHERE \(Self.consumerKey)",
            [position.rawValue, keyspace, table, consumer], at: .quorum, timestamp: timestamp)
        return (position, timestamp)
    }

    /// - Parameter isFirst: the first read sets the token range, which later positions carry. It does not wait, because
    ///   a retry would move `now` past the changes made in the meantime.
    func read(after position: ChangePosition, isFirst: Bool) async throws -> Page {
        var text: String = "SELECT \(FeedRow.selection) FROM changes(\(name)) WHERE position = ?"
        var values: [(any CQLEncodable)?] = [position.rawValue]
        if isFirst, let tokens = options.tokens {
            let token: String =
                "token(\(try await partitionKey().map { Identifier.quoted($0) }.joined(separator: ", ")))"
            // As an upper bound of <=, the smallest token would mean the end of the ring.
            text += " AND \(token) >= ? AND \(token) \(tokens.upperBound == .min ? "=" : "<=") ?"
            values += [tokens.lowerBound, tokens.upperBound]
        }
        if !isFirst, options.follows {
            // After the wait, the node still needs time for writes in flight and for the read.
            let wait: Duration = min(session.transport.requestTimeout / 4, .seconds(5))
            text += " AND wait = \(Int(wait / .milliseconds(1)))ms"
        }
        // Until a position is stored, a restart takes a new snapshot, and misses deletions of the rows delivered so far.
        let limit: Int32 = position == .snapshot || position == .snapshotWithTombstones ? 0 : options.pageSize
        let result: QueryResult = try await send(text + " LIMIT ?", values + [limit], at: options.consistency)
        var rows: [FeedRow] = try result.rows.map { try FeedRow($0) }
        guard let progress = rows.popLast(), progress.operation == .progress,
            case .object(let details)? = try? JSONValue(parsing: progress.details ?? "")
        else { throw ClientError.malformedResponse("changes without a progress row") }
        let isCaughtUp: Bool = details.contains(JSONValue.Member(name: "caught_up", value: .boolean(true)))
        return Page(changes: rows, progress: progress, isCaughtUp: isCaughtUp, coordinator: result.coordinator)
    }

    private func send(_ text: String, _ values: [(any CQLEncodable)?], at level: Consistency, timestamp: Int64? = nil)
        async throws
        -> QueryResult
    {
        try await retrying {
            var request: SessionRequest = SessionRequest(
                .prepared(try await session.prepared(text), values: values), options: QueryOptions(consistency: level))
            request.isIdempotent = true
            request.options.timestamp = timestamp
            return try await session.send(request)
        }
    }

    package func retrying<Value>(_ request: () async throws -> Value) async throws -> Value {
        let host: Host = session.transport.host
        let start: UInt64 = host.time.monotonicNanoseconds
        var schedule: ReconnectionSchedule = ReconnectionSchedule()
        (schedule.first, schedule.limit) = (.milliseconds(100), .seconds(5))
        while true {
            try Task.checkCancellation()
            do {
                return try await request()
            } catch let error where Self.isTransient(error) && !session.transport.isClosed {
                let elapsed: Duration = .nanoseconds(host.time.monotonicNanoseconds - start)
                if let limit = options.retryTimeout, elapsed >= limit { throw error }
                options.onRetry?(error)
                try await host.time.sleep(for: schedule.nextDelay(random: host.entropy.next()))
            }
        }
    }

    package static func isTransient(_ error: any Error) -> Bool {
        switch error {
        case CQLError.unavailable, CQLError.overloaded, CQLError.isBootstrapping, CQLError.serverError,
            CQLError.readTimeout, CQLError.readFailure, CQLError.writeTimeout, CQLError.writeFailure,
            CQLError.casWriteUnknown, CQLError.unprepared, ClientError.unreachable, ClientError.noHosts,
            ClientError.connectionClosed,
            ClientError.timedOut, ClientError.tooManyRequests:
            true
        case is NoNodeAvailable, CQLError.badCredentials: !ReconnectionSchedule.isCredentialError(error)
        default: false
        }
    }
}
