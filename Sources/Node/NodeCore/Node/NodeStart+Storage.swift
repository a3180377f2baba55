import AntiEntropy
import Backup
import Cluster
import Coordination
import DataModel
import Environment
import Logging
import NodeRuntime
import Primitives
import Query
import RingChanges
import Storage
import Views

/// Opening storage, and handling disk failures.
extension NodeStart {
    private static let fillingTimeout: Duration = .seconds(2)
    private static let fillingPollInterval: Duration = .milliseconds(20)

    /// Opens storage from a single metadata version. With two, a restored table could appear as neither staged nor
    /// published.
    func openTables(
        _ local: LocalNode, _ membership: ClusterMembership, _ repair: NodeRepair
    ) async throws -> (Schema, StorageEngine, RestoreStaging) {
        let metadata: ClusterMetadata? = membership.metadata.current
        let schema: Schema = LiveSchema.withLocalKeyspaces(metadata?.schema ?? Schema())
        let engine: StorageEngine = try await openStorage(schema, repair, metadata)
        let staging: RestoreStaging = try await RestoreStaging(
            engine, membership.metadata, opened: metadata, local: NodeID(local.hostID), host: host,
            log: logs.logger("backup"))
        return (schema, engine, staging)
    }

    /// - Parameter metadata: the source of `schema`.
    private func openStorage(
        _ schema: Schema, _ repair: NodeRepair, _ metadata: ClusterMetadata?
    ) async throws -> StorageEngine {
        let formats: FormatVersion = metadata?.formats ?? .first
        var tables: [TableDefinition] = try metadata?.stagingTables() ?? []
        // Change logs are marked incomplete even without other replicas, so that no reader skips over the gap.
        let alwaysMarked: Set<UUID> = Set(tables.map(\.id)).union(schema.changeFeeds.map(\.log.id))
        var unlogged: [UUID] = []
        for keyspace in schema.sortedKeyspaces where !keyspace.isVirtual {
            for table in keyspace.sortedTables where !SystemTables.isComputed(keyspace.name, table.name) {
                tables.append(table)
                if !keyspace.logsWrites(to: table) { unlogged.append(table.id) }
            }
        }
        var options: StorageOptions = configuration.storage
        options.sstableFormat = SSTableFormat(formats)
        options.manifestFormat = ShardManifest.Format(formats)
        options.interleavesShards = formats >= .rangeStates
        options.hasIncrementalBackups = configuration[.incrementalBackups]
        options.truncationTimes = try await openTruncations().all
        // Losing the writes of a dropped table, traces or the repair history is harmless.
        let needed: Set<UUID> = Set(tables.map(\.id))
        let expendable: Set<UUID> = Set(tables.filter { SystemKeyspaceNames.isReplicated($0.keyspace) }.map(\.id))
        let engine = try await StorageEngine.open(
            options, host: host, tables: tables, purgeRule: repair.purgeRule,
            logLoss: { id in
                if alwaysMarked.contains(id) { return .healable }
                return needed.contains(id) && !expendable.contains(id) ? repair.logLoss(of: id) : .tolerable
            },
            isLocked: true, events: storage.handle)
        shutdownSequence.add(.storage) { await engine.close() }
        for id in unlogged { try await engine.setLogged(false, table: id) }
        let counters: [UUID] = tables.filter(\.isCounter).map(\.id)
        if !options.writesRecords {
            // These formats do not record the counter ID, and the host ID may have a stale count.
            try await engine.renewLossSalts(of: counters)
        } else if engine.wasInterrupted {
            // The last process may have run with another `durable_writes` or `commitlog_sync`.
            try await engine.renewLossSalts(of: counters + unlogged)
        }
        for note in engine.startupMessages {
            logs.logger("storage").warning("Commit log replay found a problem", metadata: ["note": "\(note)"])
        }
        if let metadata { await dropOrphans(engine, metadata.clusterID, metadata.schema.epoch) }
        return engine
    }

    func openTruncations() async throws -> TruncationTimes {
        let folder: String = configuration.dataDirectory + "/metadata"
        let times = try await LoopWork("open truncation times", on: host.loops[0], of: host) { [disk = host.disk] in
            try await TruncationTimes.open(directory: folder, disk: disk)
        }.value()
        times.whenAdoptionFails { [log = logs.logger("storage")] table, reason in
            log.error(
                "A truncation could not be recorded; counter updates that this node leads time out until it can be",
                metadata: ["table.id": "\(table)", "reason": "\(reason)"])
        }
        return times
    }

    func finishRemovalsAtShutdown(_ schema: LiveSchema) {
        let log: Logger = logs.logger("storage")
        shutdownSequence.add(.drops) {
            guard let failure = await schema.finishRemovals() else { return }
            log.warning(
                "A dropped table could not be removed; the next start keeps its data in a snapshot named dropped-…-unknown",
                metadata: ["reason": "\(StorageFailure.message(failure))"])
        }
    }

    private func removePartialSnapshots(ofDropped tables: [UUID], _ engine: StorageEngine) async {
        do throws(StorageError) { try await engine.removePartialSnapshots(ofDropped: tables) } catch {
            logs.logger("storage").warning(
                "A partial snapshot of a dropped table could not be removed; delete the folder that has no manifest.json",
                metadata: ["reason": "\(StorageFailure.message(error))"])
        }
    }

    /// Removes the tables that were dropped while this node was down. Failures are retried at the next startup.
    private func dropOrphans(_ engine: StorageEngine, _ cluster: UUID, _ epoch: UInt64) async {
        let log: Logger = logs.logger("storage")
        do throws(StorageError) {
            let (tables, isProven): ([UUID], Bool) = try await engine.dropOrphans(cluster: cluster, schemaEpoch: epoch)
            await removePartialSnapshots(ofDropped: tables, engine)
            for table in tables where isProven {
                log.notice(
                    "Removed a table that was dropped while the node was down", metadata: ["table.id": "\(table)"])
            }
            for table in tables where !isProven {
                log.warning(
                    "A table had data and is not in the schema; its SSTables are now in a snapshot named orphan-…",
                    metadata: ["table.id": "\(table)", "data.directory": "\(configuration.dataDirectory)"])
            }
            try await engine.recordOrigin(cluster: cluster, schemaEpoch: epoch)
        } catch {
            log.warning(
                "Data of dropped tables could not be checked or removed; the next start tries again",
                metadata: ["reason": "\(StorageFailure.message(error))"])
        }
    }

    func watchLogs(of group: ShardGroup) async throws {
        for shard in group.executors.indices { try await group.run(on: shard) { $0.replica.watchLog() } }
    }

    func makeHealer(
        _ streams: NodeStreams, _ data: DataServices, _ repair: NodeRepair, _ views: NodeViews,
        _ confidence: LivenessConfidence
    ) -> RangeHealer {
        let (health, condition): (StorageHealth, HealthReporter) = (streams.engine.health, data.condition)
        storage.whenCorruptionChanges { [weak health, weak views] in
            // Shards report from their own threads, so repeat until the published reason reflects the latest change.
            func reason(_ health: StorageHealth) -> String? {
                let isFilling: Bool = health.quarantinedSSTables.allSatisfy {
                    $0.kind != .lost || $0.incompleteRanges.isEmpty
                }
                return NodeHealth.reason(incomplete: health.incompleteTables, isFilling: isFilling)
            }
            guard let health else { return }
            views?.noteCorrupt(tables: health.quarantinedSSTables.map(\.table))
            var noted: String?
            repeat {
                noted = reason(health)
                condition.note(.data, noted)
            } while reason(health) != noted
        }
        return RangeHealer(
            RangeHealer.Services(
                host: host, local: streams.local, engine: streams.engine, receiver: streams.receiver, repair: repair,
                changes: data.changes, gossip: data.gossip,
                metadata: streams.metadata, confidence: confidence, log: logs.logger("storage")))
    }

    /// Keeps clients out while stale rows of regained ranges cannot be discarded: their reads would be served from those rows.
    /// `MetadataFollower` logs the failure and retries.
    func waitUntilStaleRowsAreGone(_ services: Node.Services) async throws {
        while services.staleRowsWaitReason != nil {
            try await host.time.sleep(for: NodeStart.fillingTimeout)
        }
    }

    /// A range is handed over only when its new replica is complete.
    func healWhileJoining(_ services: Node.Services) {
        guard services.metadata.current?.member(NodeID(services.local.hostID))?.state.isOwner != true else { return }
        storage.whenLost { services.healer.begin($0) }
    }

    /// Briefly waits for self-healing to fill the ranges that this node gained without streaming. A small keyspace is
    /// then complete before clients connect, and a large one does not delay startup further.
    func fillGainedRanges(_ services: Node.Services) async throws {
        func isFilling() -> Bool { services.engine.health.quarantinedSSTables.contains { $0.kind != .lost } }
        guard isFilling() else { return }
        storage.whenLost { services.healer.begin($0) }
        try await host.time.poll(every: NodeStart.fillingPollInterval, within: NodeStart.fillingTimeout) {
            !isFilling()
        }
    }

    /// Starts healing corrupt files, and applies `commit_failure_policy` if the commit log fails permanently.
    func watchStorage(_ services: Node.Services) {
        watchGuardrails(services)
        storage.whenLost { services.healer.begin($0) }
        storage.whenRefusing(services.engine.health) {
            [condition = services.condition, hints = services.hints] reason in
            if case .outOfSpace? = reason { hints.setDiskFull(true) } else { hints.setDiskFull(false) }
            condition.note(.writes, reason.map { "rejects writes: \(StorageFailure.message($0))" })
        }
        let (host, die): (Host, (@Sendable () -> Void)?) = (self.host, self.die)
        switch configuration.storage.commitFailurePolicy {
        case .ignore, .stopCommit: return
        case .die where die != nil: storage.whenLogFails { die?() }
        case .stop, .die:
            storage.whenLogFails {
                host.background.run("leave service", on: host.loops[0]) { await services.leaveService() }
            }
        }
    }
}

extension Node.Services {
    /// The reason why a starting node must not accept clients yet, if stale rows are the cause.
    package var staleRowsWaitReason: String? {
        let applied: AppliedEpoch = coordination.services.applied
        guard applied.epoch == 0, metadata.current?.handovers.hasUnconfirmed(by: NodeID(local.hostID)) == true else {
            return nil
        }
        return "The node accepts no clients until it has deleted the stale rows of ranges that it has regained"
            + (applied.failure.map { "; it retries after this failure: \($0)" } ?? ".")
    }
}

extension SSTableFormat {
    /// The newest SSTable format that all nodes can read at the cluster's format version.
    init(_ formats: FormatVersion) {
        self = formats >= .largeRows ? .split : formats >= .packedFiles ? .packed : .first
    }
}

extension ShardManifest.Format {
    init(_ formats: FormatVersion) {
        switch formats {
        case FormatVersion.indexExpiry...: self = .indexExpiry
        case FormatVersion.rangeStates...: self = .rangeStates
        case FormatVersion.storageRecords...: self = .records
        default: self = .first
        }
    }
}
