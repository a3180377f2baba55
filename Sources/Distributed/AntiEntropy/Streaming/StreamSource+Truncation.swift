package import Cluster
import Environment
package import Primitives

/// Truncation of tables while they are streamed. Rows that were streamed before must not survive on the receiver. It
/// may have truncated the table before they arrived, or missed the truncation because it was not a member yet.
extension StreamSource {
    /// Sets the check for whether a node has left the ring. Such a node's data no longer matters, and it may not
    /// respond. Called once, at startup.
    package func ignoreFetchers(where hasLeft: @escaping @Sendable (NodeID) -> Bool) {
        self.hasLeft.set(hasLeft)
    }

    /// Ends the streams of a table, and truncates it on the nodes that fetched it while the truncation may have been in
    /// progress. Must be called after the local truncation and before it is acknowledged.
    ///
    /// - Throws: `MessageFailure` if a node could not be notified.
    package func truncated(_ table: UUID) async throws {
        let peers: [NodeID] = await host.loops[0].value { [self] in
            truncationCounts[table, default: 0] += 1
            endSessions(of: table)
            forgetFetchers()
            return fetchers[table]?.keys.filter { hasLeft.function?($0) != true }.sorted() ?? []
        }
        guard !peers.isEmpty else { return }
        let body: [UInt8] = table.bytes
        let (messenger, timeout): (any Messenger, Duration) = (messenger, settings.requestTimeout)
        let notices = RequestFanOut<NodeID, Void>("empty what was streamed", to: peers, of: host) { peer in
            _ = try await messenger.request(.streamTruncated, body, to: peer, timeout: timeout)
        }
        for result in await notices.results() { try result.get() }
    }

    /// Handles the notice that a source has truncated a table that it streamed to this node.
    func handleSourceTruncation(_ message: IncomingMessage) async throws -> [UInt8] {
        let body: [UInt8] = message.body
        guard body.count == 16, let table = UUID(body.span.bytes) else {
            throw Refusal(code: StreamRefusal.malformed, reason: "an invalid table ID")
        }
        do {
            try await truncate(table, message.sender)
        } catch { throw Refusal(code: StreamRefusal.failed, reason: "\(error)") }
        return []
    }

    /// Forgets the receivers that fetched so long ago that no concurrent truncation can still be in progress.
    func forgetFetchers() {
        let now: UInt64 = host.time.monotonicNanoseconds
        let retentionNanoseconds = UInt64(max(0, settings.truncationMemory / .nanoseconds(1)))
        for (table, peers) in fetchers {
            let recent: [NodeID: UInt64] = peers.filter { now - $0.value <= retentionNanoseconds }
            fetchers[table] = recent.isEmpty ? nil : recent
        }
    }
}
