import CQL
import DataModel
import Driver
import Environment

/// The position of a named consumer. `system_distributed.change_consumers` can have all its replicas in another datacenter, so an export at
/// LOCAL_QUORUM also keeps it in the table's keyspace, and relies on that copy.
struct ConsumerPosition {
    private(set) var stored: FeedSource.StoredPosition?
    private let source: FeedSource
    private let consumer: String
    private var local: ExportSession?

    init(of consumer: String, _ source: FeedSource, warn: (String) -> Void) async throws {
        (self.consumer, self.source) = (consumer, source)
        var copy: FeedSource.StoredPosition?
        do { copy = try await openCopy() } catch let error where error is ExportFailure || error is CQLError {
            warn("the position depends on other datacenters: \((error as? CQLError)?.message ?? "\(error)")")
        }
        do {
            stored = try await (copy == nil ? source : source.withoutRetries).position(of: consumer)
            // Deleting the shared row retires the consumer.
            if let shared = stored, let copy, copy.timestamp > shared.timestamp { stored = copy }
        } catch let error where copy != nil && FeedSource.isTransient(error) { stored = copy }
    }

    mutating func store(_ position: ChangePosition) async throws {
        do {
            stored = try await (local == nil || stored == nil ? source : source.withoutRetries).store(
                position, of: consumer, replacing: stored)
        } catch let error where local != nil && stored != nil && FeedSource.isTransient(error) {
            stored = (position, source.timestamp(after: stored))
        }
        guard let local else { return }
        try await local.send(
            "UPDATE \(local.name(.positions)) SET position = ? WHERE consumer = ?",
            [position.rawValue, consumer]
        ) { [stored] in
            $0.timestamp = stored?.timestamp
        }
    }

    private mutating func openCopy() async throws -> FeedSource.StoredPosition? {
        guard source.options.consistency == .localQuorum else { return nil }
        let options: RowExportOptions = RowExportOptions(consumer: consumer, feed: source.options)
        let session: ExportSession = ExportSession(session: source.session, source: source, options: options)
        var datacenters: Set<String?> = []
        for table in ["local", "peers"] {
            let result: QueryResult = try await session.send("SELECT data_center FROM system.\(table)", []) {
                $0.consistency = .one
            }
            datacenters.formUnion(try result.rows.map { try $0[0, as: String.self] })
        }
        // A table without a feed gets no copy; the export reports why.
        var probe: FeedCursor = FeedCursor(source, from: .now)
        guard datacenters.count > 1, (try? await probe.next()) != nil else { return nil }
        try await ExportSession(session: source.session, source: source.withoutRetries, options: options)
            .requireTable(.positions)
        let name: String = session.name(.positions)
        // This deletes nothing, but fails without the permission to write.
        try await session.send("DELETE FROM \(name) USING TIMESTAMP 0 WHERE consumer = ?", [consumer])
        let result: QueryResult = try await session.send(
            "SELECT position, writetime(position) FROM \(name) WHERE consumer = ?", [consumer])
        local = session
        return try FeedSource.storedPosition(in: result)
    }
}
