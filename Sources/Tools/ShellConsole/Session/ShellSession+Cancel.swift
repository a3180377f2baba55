import CQL
import Driver
import Environment
import Primitives

/// Cancels on the server a read or a backup job that the shell no longer waits for.
extension ShellSession {
    /// Whether the server has confirmed that `statement` is cancelled. It never does for a write.
    func cancelOnServer(_ statement: String) async -> Bool {
        switch (try? CQLParser.parse(statement))?.statement {
        case .select?, .explain?: break
        case .backup(let backup)? where backup.startsJob: break
        default: return false
        }
        let time: any TimeSource = host.time
        let start: UInt64 = time.monotonicNanoseconds
        let isCancelled: Bool? = await followUp { client in
            let running: QueryResult = try await client.query(
                "SELECT id, statement FROM system_views.running_statements "
                    + "WHERE same_connection = true AND cancellable = true AND cancelled = false")
            // After the timeout the shell has moved on, and the list may have a later execution of the same text.
            guard .nanoseconds(time.monotonicNanoseconds &- start) < ShellSession.followUpTimeout else { return false }
            var isFound: Bool = false
            for row in running.rows {
                // The server shortens long statements, possibly inside a character.
                guard let id = try row["id", as: UUID.self], let text = try row["statement", as: String.self],
                    statement.unicodeScalars.starts(with: text.unicodeScalars.dropLast())
                else { continue }
                _ = try await client.query("DELETE FROM system_views.running_statements WHERE id = ?", values: [id])
                isFound = true
            }
            return isFound
        }
        return isCancelled == true
    }
}
