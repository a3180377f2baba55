import CQL
import Cluster
import Coordination
import DataModel

/// Keeps prepared statements in `system.prepared_statements`, so that they survive a restart.
struct PreparedStatementStore {
    let executor: ShardExecutor

    /// A statement that is not stored stays cached until a restart, when clients prepare it again.
    func add(_ statement: PreparedStatement, evicting evicted: [PreparedStatement]) async {
        // Drivers prepare on every node and wait for all, so one sick disk would delay each new statement.
        let view: ClusterView = executor.coordination.view
        guard view.messages.condition(of: view.local).writes.nanoseconds < HealthEstimate.ceilingNanoseconds / 4 else {
            return
        }
        do {
            try await store(statement)
            for old in evicted { try await remove(old.id.bytes) }
        } catch {
            // Storage reports the failure.
        }
    }

    private func store(_ statement: PreparedStatement) async throws {
        guard mayBeStored(statement) else { return }
        let insert = try executor.parse(
            "INSERT INTO system.prepared_statements (prepared_id, logged_keyspace, query_string, signature) "
                + "VALUES (?, ?, ?, ?)",
            keyspace: nil)
        let keyspace: TermValue = statement.keyspace.map { .bytes(Array($0.utf8)) } ?? .null
        let values: [TermValue] = [
            .bytes(statement.id.bytes), keyspace, .bytes(Array(statement.text.utf8)), .bytes(statement.signature),
        ]
        _ = try await executor.execute(insert, values, RequestContext())
    }

    /// Deletes an evicted statement, so that it is not prepared again after a restart.
    private func remove(_ id: [UInt8]) async throws {
        let delete = try executor.parse("DELETE FROM system.prepared_statements WHERE prepared_id = ?", keyspace: nil)
        _ = try await executor.execute(delete, [.bytes(id)], RequestContext())
    }

    /// Prepares the stored statements again after a restart. A statement whose markers or result columns have changed
    /// is deleted: its clients must prepare it again, or they would use the wrong types.
    func restore(_ cache: (PreparedStatement) async throws -> Void) async throws {
        let select = try executor.parse(
            "SELECT prepared_id, logged_keyspace, query_string, signature FROM system.prepared_statements",
            keyspace: nil)
        let result = try await executor.execute(select, [], RequestContext())
        guard case .rows(let rows) = result.kind else { return }
        var reader = StoredValueReader(rows.bytes)
        var outdated: [[UInt8]] = []
        for _ in 0..<rows.rowCount {
            let id: [UInt8] = reader.next() ?? []
            let keyspace: String? = reader.next().map { String(decoding: $0, as: UTF8.self) }
            let text: String? = reader.next().map { String(decoding: $0, as: UTF8.self) }
            let signature: [UInt8]? = reader.next()
            guard let text, let statement = try? executor.parse(text, keyspace: keyspace),
                statement.signature == signature
            else {
                outdated.append(id)
                continue
            }
            try await cache(statement)
        }
        // Delete in groups, because each write waits for the commit log.
        let delete = try executor.parse("DELETE FROM system.prepared_statements WHERE prepared_id IN ?", keyspace: nil)
        for start in stride(from: 0, to: outdated.count, by: 100) {
            let ids: [UInt8] = CollectionValue.list(Array(outdated[start...].prefix(100)))
            _ = try await executor.execute(delete, [.bytes(ids)], RequestContext())
        }
    }

    /// Readers of the table must not learn passwords from it.
    private func mayBeStored(_ statement: PreparedStatement) -> Bool {
        if case .use = statement.plan { return false }
        return !StatementSecrets.containsSecrets(statement.text)
    }
}

extension PreparedStatement {
    /// A digest of what clients cache: the names and types of the markers and result columns.
    fileprivate var signature: [UInt8] { ResultMetadata(columns: markers.columns).id + result.id }
}
