package import Cluster
package import Coordination
package import DataModel
import Environment
package import Logging
package import Primitives
import Storage
import Synchronization

/// The change feeds of one node: it captures writes, serves readers and deletes expired changes.
package final class NodeChanges: Sendable {
    private struct State {
        var feeds: [(base: TableDefinition, log: TableDefinition)] = []
        var isStopped: Bool = false
        /// The tables that have had a warning in one minute of the monotonic clock.
        var warned: (minute: UInt64, tables: Set<UUID>) = (0, [])
    }

    private let node: NodeCoordination
    private let ledger: ChangeLedger
    private let gaps: GapKeeper
    private let polls: FeedPolls = FeedPolls()
    private let log: Logger
    private let tasks: TaskSet
    private let state: Mutex<State> = Mutex(State())

    private static let expiryPeriod: Duration = .seconds(2)
    private static let inheritanceTimeout: Duration = .seconds(10)

    /// - Parameter directory: where closed and expired times are stored.
    package init(_ node: NodeCoordination, directory: String, log: Logger) {
        (self.node, self.log, self.tasks) = (node, log, TaskSet(node.services.host))
        ledger = ChangeLedger(node, directory: directory)
        gaps = GapKeeper(node, ledger.clock.gaps, directory: directory)
    }

    /// Called before the node accepts writes.
    package func start(_ schema: Schema) async throws {
        try await ledger.load(logs: Set(schema.changeFeeds.map(\.log.id)))
        try await gaps.load(bases: Set(schema.changeFeeds.map(\.base.id)))
        let tables: TableLookup = { [tables = node.tables] in tables.find($0) }
        let report: ChangeCapture.StaleImageReporter = { [weak self] in
            self?.warn(
                "A late change may keep its old row images; start readers that rely on images from 'snapshot'", $0, $1)
        }
        for (index, shard) in node.shards.enumerated() {
            try await node.replica.run(on: index) { [self] replica in
                let changes = ChangeCapture(
                    shard, clock: ledger.clock, polls: polls, tables: tables, reportStaleImage: report
                ) { [weak self] mutations, log in
                    guard let self else { throw StorageError.closed }
                    try await ChangeRecovery(node: node, shard: node.shards[index], log: log).recover(mutations)
                } publish: {
                    [weak self] record, log, ticket, stored in
                    guard let self else { return nil }
                    let publisher: ChangePublisher = ChangePublisher(
                        node: node, shard: node.shards[index], clock: ledger.clock)
                    if ticket.origin == .hint, let stored,
                        let table = await publisher.forward(stored, at: record.token, ticket)
                    {
                        warn(
                            "A late write did not reach all replicas; repair the table and start its row exports from 'snapshot'",
                            table, "a replica did not answer")
                    }
                    return await publisher.publish(record, to: log)
                }
                replica.bind(changes, schema)
            }
        }
        handle(.changeStatus) { await $0.status(try StatusRequest($1)).bytes }
        handle(.changeRead) { try await $0.read(ReadRequest($1)).bytes }
        handle(.changePublish) { try await $0.store(PublishRequest($1)) }
        handle(.changeLookup) { try await $0.lookUp(LookupRequest($1)) }
        handle(.changeRepaired) { replica, body in
            var reader: ByteReader = ByteReader(body.span.bytes)
            try replica.node.services.missed?.clear(
                reader.readIdentifier(), reader.readRun(), cutAtSeconds: reader.readInt64())
            return []
        }
        node.truncation.beforeEmptying { [weak self] in await self?.truncations.orderTruncation(of: $0) }
        node.truncation.pauseWrites { [weak self] base, deadline in
            guard let self, state.withLock({ $0.feeds.contains { $0.base.id == base } }) else { return nil }
            return try await node.replica.run(on: 0) { [truncations] _ in
                try await truncations.pauseWrites(to: base, until: deadline)
            }
        }
        follow(schema)
    }

    package func follow(_ schema: Schema) {
        state.withLock { state in
            state.feeds = schema.changeFeeds
            polls.keep(only: Set(state.feeds.map(\.log.id)))
            if state.feeds.isEmpty { return tasks.cancel { _ in true } }
            tasks.start("expire changes") { await self.runExpiryLoop() }
        }
    }

    /// Tells all members of a repair that may have filled their gaps. The coordinator of a change need not be one of its replicas.
    package static func announceRepair(
        of table: TableDefinition, _ tokens: ClosedRange<Token>, cutSeconds: Int64, to metadata: ClusterMetadata,
        _ messenger: any Messenger
    ) {
        guard metadata.formats >= .changeGaps, table.options.cdc || table.isChangeLog else { return }
        var writer: ByteWriter = ByteWriter()
        writer.writeIdentifier(table.id)
        writer.write(run: tokens)
        writer.write(cutSeconds)
        for member in metadata.members where member.state != .left {
            messenger.send(.changeRepaired, writer.array(), to: member.id)
        }
    }

    /// Whether a table is a change log whose readers on this node may have passed changes that it lacks. A stream would store
    /// those without repeating them, and so hide them from the repair.
    package func hasPendingGap(in table: UUID) async throws -> Bool {
        try await node.replica.run(on: 0) { [node] shard in
            guard let feed = shard.store.table(table)?.definition.changeFeed else { return false }
            let (view, body): (ClusterView, [UInt8]) = (
                node.shards[0].view, StatusRequest(log: table, base: feed.baseID, time: 0).bytes
            )
            let members: [NodeID] = view.topology.members.map(\.id).filter { view.isResponsive($0) }
            let responses: [NodeID: Result<[UInt8], MessageFailure>] = await FeedResponseCollector.send(
                .changeStatus, members.map { ($0, body) }, timeout: NodeChanges.inheritanceTimeout, node,
                on: shard.store.loop)
            return try members.compactMap { responses[$0] }.flatMap { try FeedStatus($0.get()).gaps }.contains {
                $0.pending != nil && ["", view.topology.localDatacenter].contains($0.datacenter)
            }
        }
    }

    /// Takes over the promises that a node has made to readers, after streaming a table from it.
    package func inherit(_ table: UUID, from source: NodeID) async throws {
        let feed: ChangeFeed? = try await node.replica.run(on: 0) { $0.store.table(table)?.definition.changeFeed }
        guard let feed else { return }
        let request: StatusRequest = StatusRequest(log: table, base: feed.baseID, time: 0)
        let status: FeedStatus = try FeedStatus(
            await node.services.messages.request(
                .changeStatus, request.bytes, to: source, timeout: NodeChanges.inheritanceTimeout))
        try await ledger.close(status.closed)
        try await ledger.expire(table, through: status.horizon)
    }

    /// Learns of earlier truncations, for a node that joins without streaming some keyspaces. Its changes would seem to
    /// precede them, and Paxos state that comes with other keyspaces would bring truncated rows back.
    package func inheritTruncations(of schema: Schema) async throws {
        // Other tables can get a feed later.
        let shared: [TableDefinition] = schema.sortedKeyspaces.filter { !$0.isLocal }.flatMap(\.visibleTables)
        let tables: [TableDefinition] = shared.filter(\.options.cdc) + shared.filter { !$0.options.cdc }
        try await node.replica.run(on: 0) { [truncations] _ in try await truncations.inherit(of: tables) }
    }

    /// Expires all existing positions of a change log that has lost rows on this node. Does nothing for other tables.
    package func recordLoss(in table: UUID) async throws {
        let feed: ChangeFeed? = try await node.replica.run(on: 0) { $0.store.table(table)?.definition.changeFeed }
        guard let feed else { return }
        let request: StatusRequest = StatusRequest(log: table, base: feed.baseID, time: node.services.clock.data.agreed)
        let status: FeedStatus = await ChangeReplica(node: node, ledger: ledger).status(request)
        try await ledger.expire(table, through: status.now + 1)
    }

    package func stop() {
        state.withLock { $0.isStopped = true }
        tasks.close()
    }

    private var truncations: FeedTruncations { FeedTruncations(node: node, ledger: ledger, log: log) }

    /// Logs at most one warning a minute for each table.
    private func warn(_ message: Logger.Message, _ table: TableDefinition, _ reason: String) {
        let minute: UInt64 = node.services.host.time.monotonicNanoseconds / 60_000_000_000
        let isFirst: Bool = state.withLock { state in
            if state.warned.minute != minute { state.warned = (minute, []) }
            return state.warned.tables.insert(table.id).inserted
        }
        guard isFirst else { return }
        log.warning(message, metadata: ["table.name": "\(table.keyspace).\(table.name)", "reason": "\(reason)"])
    }

    private func handle(_ verb: Verb, _ body: @escaping @Sendable (ChangeReplica, [UInt8]) async throws -> [UInt8]) {
        node.services.messages.handle(verb) { [weak self] message in
            guard let self, !state.withLock({ $0.isStopped }) else {
                throw Refusal(code: ReplicaFailure.nodeDown.rawValue, reason: "The node is stopping")
            }
            do {
                return try await body(ChangeReplica(node: node, ledger: ledger), message.body)
            } catch { throw Refusal(code: ReplicaError.reason(error).rawValue, reason: "\(error)") }
        }
    }

    private func runExpiryLoop() async {
        var (failing, losing): (Set<UUID>, Set<UUID>) = ([], [])
        var timers: [UUID: RetentionTimer] = [:]
        while await node.services.host.time.tick(NodeChanges.expiryPeriod) {
            guard node.services.clock.data.hasMeasuredSkew else { continue }
            let feeds: [(base: TableDefinition, log: TableDefinition)] = state.withLock { $0.feeds }
            for id in Set(timers.keys).subtracting(feeds.map(\.log.id)) { timers[id] = nil }
            for (base, table) in feeds {
                do {
                    let time: Int64 = try await cutoff(after: base.options.changes.retentionSeconds, &timers[table.id])
                    if await !gaps.review(base.id, log: table.id, cutoff: time) {
                        losing.remove(table.id)
                    } else if losing.insert(table.id).inserted {
                        log.warning(
                            "Changes whose hints were lost have expired before a repair; their readers must start from 'snapshot'",
                            metadata: ["table.name": "\(base.keyspace).\(base.name)"])
                    }
                    try await expire(table.id, through: time)
                    try await gaps.save()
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

    /// Returns the latest time whose changes have been kept for the full retention period.
    private func cutoff(after seconds: UInt32, _ timer: inout RetentionTimer?) async throws -> Int64 {
        let (wall, retention): (Int64, Int64) = (node.services.clock.data.agreed, Int64(seconds) * 1_000_000)
        let now: Int64 = ledger.clock.advance(to: 0).now
        var next: RetentionTimer = timer.take() ?? RetentionTimer()
        guard now > wall + retention else { return wall - retention }
        next.observe(
            now, uptime: .nanoseconds(node.services.host.time.monotonicNanoseconds), retention: .seconds(seconds))
        try await ledger.close(next.closed)
        timer = next
        return max(wall - retention, next.expired)
    }

    private func expire(_ table: UUID, through cutoff: Int64) async throws {
        for index in node.shards.indices where !Task.isCancelled {
            try await node.replica.run(on: index) { [ledger] shard in
                try await shard.store.table(table)?.expireTimeline(through: cutoff) {
                    try await ledger.expire(table, through: $0)
                }
            }
        }
    }
}
