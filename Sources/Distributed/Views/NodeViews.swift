package import Cluster
package import Coordination
package import DataModel
import Environment
package import Logging
package import Primitives
import Storage

/// The maintenance of materialized views on one node: updates, builds and checks.
///
/// Called on any loop. Its variables are confined to loop 0; `Sendable` is unchecked for that reason.
package final class NodeViews: @unchecked Sendable {
    /// Writes this node's row of `system_distributed.view_build_status`; a nil status deletes it.
    package typealias StatusWriter =
        @Sendable (_ keyspace: String, _ view: String, _ status: String?) async throws -> Void
    /// Receives the progress of a check, from 0 to 1, and returns whether to continue.
    package typealias CheckProgress = @Sendable (Double) -> Bool

    private let node: NodeCoordination
    /// One writer per shard, indexed by shard.
    let writers: [ViewWriter]
    private let requests: CheckRequests
    private let registry: ViewRegistry
    private let records: BuildRecords
    private let builder: ViewBuilder
    private let watcher: BuildWatcher
    private let checker: ViewChecker
    private let checkRecords: CheckRecords
    private let suspectChecker: SuspectChecker

    private static let tick: Duration = .seconds(2)

    /// - Parameter directory: where the progress of builds is stored.
    package init(
        _ node: NodeCoordination, outbox: TableDefinition, suspects table: TableDefinition, directory: String,
        log: Logger
    ) {
        let requests: CheckRequests = CheckRequests()
        (self.node, self.requests) = (node, requests)
        let suspects: SuspectLogs = SuspectLogs(table, node.replica)
        writers = node.shards.indices.map { ViewWriter(node: node, shard: $0, outbox: outbox, suspects, requests) }
        registry = ViewRegistry(node, writers: writers, suspects: suspects, log: log)
        records = BuildRecords(registry, directory: directory)
        builder = ViewBuilder(registry, records)
        watcher = BuildWatcher(registry)
        checker = ViewChecker(
            CheckTriggers(registry: registry, requests: requests, stateTables: [outbox.id, table.id]))
        checkRecords = CheckRecords(registry, directory: directory)
        suspectChecker = SuspectChecker(registry, checkRecords)
    }

    private var loop: any Loop { node.services.host.loops[0] }

    /// Starts deriving view updates.
    package func start(_ schema: Schema) async throws {
        checker.register()
        for (index, writer) in writers.enumerated() {
            try await node.replica.run(on: index) { [self] _ in
                do { try await registry.suspects.shards[index].load() } catch {
                    requests.add(.loss, in: registry.suspects.shards[index].definition.id)
                }
                writer.start(schema)
            }
        }
    }

    package func configure(_ options: ViewOptions) async {
        await loop.value { [self] in
            builder.throttle.restart(bytesPerSecond: options.buildBytesPerSecond)
            registry.checkThrottle.restart(bytesPerSecond: options.checkBytesPerSecond)
            checker.triggers.period = options.checkPeriod
            checkRecords.syncsEveryWrite = options.syncsEveryWrite
        }
    }

    /// Applies new cluster metadata. All shards must already have its schema and placement.
    package func follow(_ metadata: ClusterMetadata) async {
        await loop.value { [self] in
            for entry in registry.update(metadata) {
                registry.tasks.cancel { $0 == "\(entry.id)" }
                records.drop(entry.build)
            }
            checker.triggers.collect()
            resume()
        }
    }

    /// Starts builds and checks, and resends undelivered view updates. Called once the node has its ranges.
    package func begin(writeStatus: @escaping StatusWriter) async throws {
        try await node.replica.run(on: 0) { [self] _ in
            await records.load()
            await watcher.load()
            records.writeStatus = writeStatus
            await checkRecords.load()
            if !registry.entries.isEmpty || !records.isEmpty { replay() }
            registry.hasStarted = true
            checker.triggers.collect()
            await checkRecords.save()
            resume()
        }
    }

    /// Records which tables currently have corrupt or missing SSTables.
    package func noteCorrupt(tables: [UUID]) { requests.noteCorrupt(tables) }

    /// Requests a check of a table's views.
    package func noteImport(into table: UUID) { requests.add(.import, in: table) }

    /// How many views have suspects on this node, although no other node would check them after its departure.
    package func unattendedViewCount() async -> Int {
        var suspected: Set<UUID> = []
        for log in registry.suspects.shards { suspected.formUnion(await log.loop.value { Array(log.tables.keys) }) }
        return await loop.value { [registry, suspected] in
            registry.entries.count { entry in
                !suspected.isDisjoint(with: [entry.id, entry.projection.base.id])
                    && entry.basis?.members.contains(registry.node.services.local) == false
            }
        }
    }

    /// Ordered by keyspace and name.
    package func statuses() async -> [ViewStatus] {
        if await loop.value({ [registry] in registry.entries.isEmpty }) { return [] }
        // In this order, because an update becomes a suspect, and a suspect a range in doubt.
        var (backlog, suspected): ([UUID?: [ViewBacklog.Entry]], [UUID: Duration]) = ([:], [:])
        for (shard, writer) in zip(node.replica.shards, writers) {
            for entry in await shard.store.loop.value({ Array(writer.delivery.backlog.entries.values) }) {
                backlog[entry.base, default: []].append(entry)
            }
        }
        for log in registry.suspects.shards {
            suspected.merge(await log.loop.value { log.tables.mapValues(\.since) }, uniquingKeysWith: min)
        }
        return await loop.value { [self, backlog, suspected] in
            checker.triggers.collect()
            return registry.entries.map { entry in
                let since: Duration? = [entry.id, entry.projection.base.id].compactMap { suspected[$0] }.min()
                var status: ViewStatus = ViewStatus(
                    entry, isPublished: records.isPublished(entry.build), suspectedSince: since, at: registry.now)
                for update in backlog[entry.projection.base.id] ?? [] {
                    status.backlogByteCount += update.byteCount
                    let now: UInt64 = registry.host.time.monotonicNanoseconds
                    status.lagNanoseconds = max(
                        status.lagNanoseconds, now - min(now, update.startNanoseconds), 1_000_000)
                }
                return status
            }
        }
    }

    /// Requests the build progress of a view from all members.
    package func builds(of view: UUID) async throws -> [(NodeID, Result<BuildProgress, any Error>)] {
        try await node.replica.run(on: 0) { [registry, watcher] _ in
            let members: [NodeID] = registry.members
            return Array(zip(members, await watcher.builds(of: view, on: members)))
        }
    }

    /// Checks a view in the whole cluster now. Returns how many rows were fixed; throws unless the check was complete.
    package func check(_ view: UUID, progress: @escaping CheckProgress = { _ in true }) async throws -> Int {
        try await node.replica.run(on: 0) { [self] _ in
            let nodes: [NodeID] = try registry.scope(of: view, without: registry.lostNodes).participants()
            for (node, build) in zip(nodes, await watcher.builds(of: view, on: nodes))
            where try build.get().position != nil {
                throw ViewFailure("\(registry.name(of: node)): the view is still being built")
            }
            return try await checker.checkAll(of: registry.entry(view), progress: progress)
        }
    }

    /// Stops builds and checks, without waiting for other nodes.
    package func stopBackgroundWork() async {
        await node.services.host.background.run("stop view maintenance", on: loop) { [self] in
            checker.triggers.collect()
            registry.isStopped = true
            registry.tasks.close()
            records.writeStatus = nil
            if registry.hasStarted, await checkRecords.save(isFinal: true) { await records.save(isFinal: true) }
        }.wait()
    }

    /// Stops background work and rejects further writes to base tables.
    package func stop() async {
        await stopBackgroundWork()
        for (shard, writer) in zip(node.replica.shards, writers) { await shard.store.loop.value { writer.stop() } }
    }

    private func replay() {
        for (index, writer) in writers.enumerated() {
            registry.tasks.start("replay view updates", key: "\(index)", on: node.replica.shards[index].store.loop) {
                [self] in
                do { try await writer.delivery.replay { writer.noteMissed($0.span.bytes) } } catch {
                    if Task.isCancelled { return }
                    registry.log.warning(
                        "Cannot replay undelivered view updates; the view check will restore them",
                        metadata: ["reason": "\(error)"])
                    for base in writer.projections.keys { requests.add(.loss, in: base) }
                }
            }
        }
    }

    private var hasWork: Bool {
        registry.hasStarted && !registry.isStopped
            && !(registry.entries.isEmpty && records.isEmpty && suspectChecker.isIdle)
    }

    private func resume() {
        guard hasWork else { return }
        watcher.onPoll = { [weak self] in
            self?.checker.triggers.collect()
            self?.checker.start()
            self?.records.publish()
        }
        builder.start()
        watcher.start()
        if records.hasDropped { records.publish() }
        registry.tasks.start("maintain views") { [self] in
            while hasWork, await registry.host.time.tick(NodeViews.tick) {
                checker.triggers.collect()
                checker.start()
                suspectChecker.start()
                records.publish()
                // A finished build must not be stored without the check that follows it.
                if await checkRecords.save() { await records.save() }
            }
        }
    }
}
