package import Cluster
package import Coordination
package import DataModel
import Environment
package import Logging
package import Primitives
import Storage
import Synchronization

/// The change feeds of one node: it captures writes, answers readers and deletes expired changes.
package final class NodeChanges: Sendable {
    private struct State {
        var feeds: [(base: TableDefinition, log: TableDefinition)] = []
        /// Runs only while there are feeds.
        var expiry: (any BackgroundWork)?
        var isStopped: Bool = false
    }

    private let node: NodeCoordination
    private let ledger: ChangeLedger
    private let log: Logger
    private let state: Mutex<State> = Mutex(State())

    private static let expiryPeriod: Duration = .seconds(2)
    private static let inheritanceTimeout: Duration = .seconds(10)

    /// - Parameter directory: where closed and expired times are stored.
    package init(_ node: NodeCoordination, directory: String, log: Logger) {
        (self.node, self.log) = (node, log)
        ledger = ChangeLedger(node, directory: directory)
    }

    /// Called before the node accepts writes.
    package func start(_ schema: Schema) async throws {
        try await ledger.load(logs: Set(schema.changeFeeds.map(\.log.id)))
        for (index, shard) in node.shards.enumerated() {
            try await node.replica.run(on: index) { [self] replica in
                replica.changes = ChangeCapture(shard, clock: ledger.clock) { [weak self] record, log in
                    guard let self else { return false }
                    return await ChangePublisher(node: node, shard: node.shards[index], clock: ledger.clock)
                        .publish(record, to: log)
                }
                replica.changes?.take(schema)
            }
        }
        handle(.changeStatus) { await $0.status(try StatusRequest($1)).bytes }
        handle(.changeRead) { try await $0.read(ReadRequest($1)).bytes }
        handle(.changePublish) { try await $0.store(PublishRequest($1)) }
        follow(schema)
    }

    package func follow(_ schema: Schema) {
        let host: Host = node.parts.host
        state.withLock { state in
            state.feeds = schema.changeFeeds
            if state.feeds.isEmpty { state.expiry.take()?.cancel() }
            guard state.expiry == nil, !state.feeds.isEmpty, !state.isStopped else { return }
            state.expiry = host.background.run("expire changes", on: host.loops[0]) { [self] in await keepExpiring() }
        }
    }

    /// Takes over the promises that a node has made to readers, after streaming a table from it.
    package func inherit(_ table: UUID, from source: NodeID) async throws {
        let feed: ChangeFeed? = try await node.replica.run(on: 0) { $0.store.table(table)?.definition.changeFeed }
        guard let feed else { return }
        let request: StatusRequest = StatusRequest(log: table, base: feed.baseID, time: 0)
        let status: FeedStatus = try FeedStatus(
            await node.parts.messages.request(
                .changeStatus, request.bytes, to: source, timeout: NodeChanges.inheritanceTimeout))
        try await ledger.close(status.closed)
        try await ledger.expire(table, through: status.horizon)
    }

    package func stop() {
        state.withLock { state in
            state.isStopped = true
            state.expiry.take()?.cancel()
        }
    }

    private func handle(_ verb: Verb, _ body: @escaping @Sendable (ChangeReplica, [UInt8]) async throws -> [UInt8]) {
        node.parts.messages.handle(verb) { [weak self] message in
            guard let self, !state.withLock({ $0.isStopped }) else {
                throw Refusal(code: ReplicaFailure.nodeDown.rawValue, reason: "The node is stopping")
            }
            do {
                return try await body(ChangeReplica(node: node, ledger: ledger), message.body)
            } catch { throw Refusal(code: ReplicaError.reason(error).rawValue, reason: "\(error)") }
        }
    }

    private func keepExpiring() async {
        var failing: Set<UUID> = []
        while true {
            do { try await node.parts.host.time.sleep(for: NodeChanges.expiryPeriod) } catch { return }
            if node.parts.clock.data.standing.isFarOff { continue }
            for (base, table) in state.withLock({ $0.feeds }) {
                do {
                    try await expire(table.id, after: base.options.changes.retentionSeconds)
                    failing.remove(table.id)
                } catch {
                    guard !Task.isCancelled, failing.insert(table.id).inserted else { continue }
                    log.warning(
                        "Cannot delete expired changes; retrying",
                        metadata: ["table.name": "\(base.keyspace).\(base.name)", "reason": "\(error)"])
                }
            }
        }
    }

    private func expire(_ table: UUID, after seconds: UInt32) async throws {
        let cutoff: Int64 = node.parts.clock.data.current - Int64(seconds) * 1_000_000
        for index in node.shards.indices where !Task.isCancelled {
            try await node.replica.run(on: index) { [ledger] shard in
                try await shard.store.table(table)?.expireTimeline(through: cutoff) {
                    try await ledger.expire(table, through: $0)
                }
            }
        }
    }
}
