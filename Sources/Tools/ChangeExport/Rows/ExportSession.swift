import CQL
import DataModel
import Driver
import Environment

/// Sends the statements of an export at its consistency level. All are idempotent, and are retried like reads of the feed.
struct ExportSession: Sendable {
    typealias Values = [(any CQLEncodable)?]

    let session: CQLSession
    let source: FeedSource
    let options: RowExportOptions

    var host: Host { session.host }
    var now: Duration { .nanoseconds(host.time.monotonicNanoseconds) }
    var serialLevel: Consistency { options.feed.consistency == .localQuorum ? .localSerial : .serial }

    /// The exported table, or one of its state tables.
    func name(_ state: ExportState? = nil) -> String {
        Identifier.quoted(source.keyspace) + "." + Identifier.quoted(source.table + (state?.rawValue ?? ""))
    }

    @discardableResult
    func send(
        _ text: String, _ values: Values, canNarrow: Bool = false, adjust: (inout QueryOptions) -> Void = { _ in }
    ) async throws
        -> QueryResult
    {
        var query: QueryOptions = QueryOptions(consistency: options.feed.consistency)
        query.serialConsistency = serialLevel
        adjust(&query)
        return try await source.retrying {
            var request: SessionRequest = SessionRequest(
                .prepared(try await session.prepared(text), values: values), options: query)
            request.isIdempotent = true
            do { return try await session.send(request) } catch CQLError.readFailure(_, _, _, _, let failures, _)
                where canNarrow && failures.contains(where: { $0.reason == .readTooManyTombstones })
            { throw TooManyTombstones() }
        }
    }

    /// Throws unless the table has a feed, and the role sees its keys unmasked.
    func requireSnapshotAccess() async throws {
        var probe: FeedCursor = FeedCursor(source, from: .snapshot)
        _ = try await probe.next()
    }

    /// Masked keys would name the wrong rows. Masks and permissions can change while an export runs.
    func requireUnmaskedKeys() async throws {
        let masks: QueryResult = try await send(
            "SELECT column_name FROM system_schema.column_masks WHERE keyspace_name = ? AND table_name = ?",
            [source.keyspace, source.table]
        ) { $0.consistency = .one }
        if !Array(masks.rows).isEmpty { try await requireSnapshotAccess() }
    }

    /// Needs the permission CREATE only if the table is missing.
    func requireTable(_ state: ExportState) async throws {
        let found: QueryResult = try await send(
            "SELECT id FROM system_schema.tables WHERE keyspace_name = ? AND table_name = ?",
            [source.keyspace, source.table + state.rawValue]
        ) { $0.consistency = .one }
        guard Array(found.rows).isEmpty else { return }
        let text: String = "CREATE TABLE IF NOT EXISTS \(name(state)) \(state.definitionText)"
        do { _ = try await source.retrying { try await session.query(text) } } catch let error as CQLError {
            throw ExportFailure("\(error.message). The export keeps its state in this table: \(text)")
        }
    }

    /// Runs `body` for all items concurrently, on loop 0.
    @discardableResult
    func map<Item: Sendable, Value: Sendable>(_ items: [Item], _ body: @escaping @Sendable (Item) async throws -> Value)
        async throws -> [Value]
    {
        try await RequestFanOut("export rows", to: items, of: host, body).results().map { try $0.get() }
    }
}

/// A value that already has the encoding of its marker's type.
struct SerializedValue: CQLEncodable {
    let bytes: [UInt8]

    func boundValue(as type: CQLType?) -> BoundValue { .bytes(bytes) }
}

/// Thrown instead of a retry, for a read that can be narrowed.
struct TooManyTombstones: Error {}
