import Cluster
import Coordination
import DataModel
import Environment
import Logging
import Primitives
import Storage

/// Fills new views from the base rows that this node stores. Writes that arrive meanwhile update the view themselves.
///
/// Confined to loop 0; `Sendable` is unchecked for that reason.
final class ViewBuilder: @unchecked Sendable {
    let throttle: ByteThrottle
    private let registry: ViewRegistry
    private let records: BuildRecords

    private static let smallRowCount: Int = 1_000
    private static let retryDelay: Duration = .seconds(5)

    init(_ registry: ViewRegistry, _ records: BuildRecords) {
        (self.registry, self.records) = (registry, records)
        throttle = ByteThrottle(bytesPerSecond: 0, pacing: .bursty, time: registry.host.time)
    }

    /// Starts the builds that are not running yet.
    func start() {
        for entry in registry.entries where entry.build.position != nil {
            let view: TableDefinition = entry.projection.view
            registry.tasks.startJob("view build", of: "\(view.keyspace).\(view.name)", key: "\(entry.id)") {
                [self] job in
                if entry.build.position != nil { await build(entry, job) }
            }
        }
    }

    private func build(_ entry: ViewRegistry.Entry, _ job: Job) async {
        var credit: Int = 256 << 10
        while entry.build.position != nil {
            do {
                try await scan(entry, &credit, job)
            } catch {
                if Task.isCancelled { return }
                if entry.buildFailure != "\(error)" {
                    registry.log.warning(
                        "Cannot build a view yet; retrying", metadata: entry.logMetadata(["reason": "\(error)"]))
                }
                entry.buildFailure = "\(error)"
                job.note(error: entry.buildFailure)
                guard await registry.host.time.tick(ViewBuilder.retryDelay) else { return }
            }
        }
        entry.buildFailure = nil
        // Base replicas that differ have built different rows, among them deleted ones.
        entry.checks.verifiesBuild = !entry.build.needsCheck
        if entry.build.rowCount > 0 {
            registry.doubt(entry, [.base], registry.ownedTokens(entry), "the view is new")
            if !entry.isComplete, entry.basis?.replicaCount ?? 0 > 1, registry.formats >= .rangeStates {
                entry.build.needsCheck = true
            }
        }
        registry.log.info(
            "Sent this node's base rows to a new view", metadata: entry.logMetadata(["rows": "\(entry.build.rowCount)"])
        )
        records.publish()
    }

    /// Continues until the build is complete or the ring changes.
    private func scan(_ entry: ViewRegistry.Entry, _ credit: inout Int, _ job: Job) async throws {
        let (node, scope): (NodeCoordination, ViewScope) = (registry.node, try registry.scope(of: entry.id))
        let ranges: TokenRanges = scope.tokens(of: node.services.local)
        // Ranges and paired replicas have changed, at a different point of each node's scan.
        if let epoch = entry.build.placementEpoch, epoch != scope.epoch { entry.build.needsCheck = true }
        entry.build.placementEpoch = scope.epoch

        while let step = entry.build.position?.step(in: ranges, node.replica.slices) {
            try Task.checkCancellation()
            if credit < 0 { credit = try await self.credit(for: entry, among: scope.participants()) }
            let (writer, projection): (ViewWriter, ViewProjection) = (registry.writers[step.shard], entry.projection)
            let (page, isSent): (LocalPage, Bool) = try await node.replica.run(on: step.shard) { replica in
                try await ViewBuilder.send(step.command, projection, from: replica, writer, entry.oversizedKeys)
            }
            throttle.charge(page.cost)
            credit -= page.cost
            // A small table does not queue behind the builds of large ones.
            if page.cost > 0, page.covered != nil || entry.build.rowCount > ViewBuilder.smallRowCount {
                try await throttle.settle()
            }
            guard registry.topology.epoch == scope.epoch else { return }
            entry.buildFailure = nil
            entry.build.position = step.position(after: page)
            entry.build.rowCount += page.rows.count
            job.note(done: entry.build.rowCount, of: 0, unit: "rows")
            if !isSent { entry.build.needsCheck = true }
        }
        entry.build.position = nil
    }

    /// Returns how many bytes to send before asking again for the disk space of the nodes, any of which may get them all.
    private func credit(for entry: ViewRegistry.Entry, among nodes: [NodeID]) async throws -> Int {
        let request: [UInt8] = StatusRequest(view: entry.id, kind: .space).bytes
        let responses: [Result<[UInt8], any Error>] = await registry.concurrently(nodes) { [registry] in
            try await registry.sendRequest($0, .viewStatus, request, timeout: StatusRequest.timeout)
        }
        var least: Int = 4 << 30
        for (node, result) in zip(nodes, responses) {
            // A node that is down does not hold up the build, nor does one whose release cannot report its space.
            let mustRespond: Bool = registry.node.services.liveness.isAlive(node) && registry.formats >= .rangeStates
            if case .failure = result, !mustRespond { continue }
            let response: [UInt8] = try result.get()
            var reader: ByteReader = ByteReader(response.span.bytes)
            least = min(least, Int(try reader.readInt64()))
            if least < 0 {
                throw ViewFailure("the disk of \(registry.name(of: node)) is nearly full; free space, or drop the view")
            }
        }
        return least / max(1, 2 * nodes.count * registry.entries.count { $0.build.position != nil })
    }

    /// Returns the disk space that builds may still take on this node. Memtables that would take much of it are flushed first.
    static func space(_ registry: ViewRegistry) async throws -> Int {
        let (replica, views): (NodeReplica, [UUID]) = (registry.node.replica, registry.entries.map(\.id))
        /// A compaction that begins before the next request may take half of the space, and does not know of the memtables.
        /// If the build took that half too, both could run out of space, and the finished output would stay in the floor.
        func measure() async throws -> Int {
            let balance: DiskBalance = try await replica.shards[0].store.ledger.measure()
            return min(balance.growthByteCount, balance.writableByteCount - balance.headroomByteCount) / 2
        }
        let share: Int = try await measure() / (2 * replica.shards.count)
        for index in replica.shards.indices where share >= 0 {
            try await replica.run(on: index) { try await $0.store.flush(views, above: share) }
        }
        return try await measure()
    }

    /// Returns the page, and whether all its view rows were acknowledged. Called on the shard's loop.
    private static func send(
        _ command: ReadCommand, _ projection: ViewProjection, from replica: ReplicaShard, _ writer: ViewWriter,
        _ oversizedKeys: OversizedKeyWarning
    ) async throws -> (LocalPage, Bool) {
        let base: UUID = projection.base.id
        let ticket: WriteTicket = writer.ticket(for: base)
        let page: LocalPage = try await LocalPage(command, of: base, on: replica)
        var batches: [ViewBatch] = []
        try await page.decode { key, row in
            guard let update = try projection.project(row, at: key) else {
                return try oversizedKeys.warnIfOversized(row, at: key, from: projection, now: replica.trustedSeconds)
            }
            if update.row.isEmpty { return }
            let mutations: [[UInt8]] = update.mutations(byteLimit: replica.store.log.mutationLimit)
            batches.append(ViewBatch(base: base, baseToken: key.token, ticket: ticket, mutations: mutations))
        }
        return (page, await writer.delivery.sender.send(batches, to: .partners))
    }
}
