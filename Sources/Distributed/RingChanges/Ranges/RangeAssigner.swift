package import Cluster
import DataModel
import Environment
import Primitives

/// Brings the cluster metadata to this node's range states, and releases the ranges that it has handed over.
///
///     prepare ─▶ the node routes by the metadata and creates its tables ─▶ finish ─▶ confirm handovers ─▶ release
package actor RangeAssigner {
    private let services: RingOperations.Services
    private let settings: RingOperations.Settings
    private var assignments: [String: RangeMap<RangeAssignment>] = [:]
    /// The metadata that `assignments` come from.
    private var prepared: ClusterMetadata?
    /// The metadata that the states of all tables reflect.
    private var applied: ClusterMetadata?
    private var releasedEpoch: UInt64 = 0
    nonisolated let tasks: TaskSet

    init(_ services: RingOperations.Services, _ settings: RingOperations.Settings) {
        (self.services, self.settings, self.tasks) = (services, settings, TaskSet(services.host))
    }

    /// Updates the states of the existing tables. Called for one version at a time, before the node routes by it.
    ///
    /// - Parameter storedEpoch: the epoch that the node had on its disk when it started.
    package func prepare(for metadata: ClusterMetadata, storedEpoch: UInt64 = 0) async throws {
        if let prepared, prepared.hasSameAssignments(as: metadata) { return }
        var next: [String: RangeMap<RangeAssignment>] = metadata.assignments(
            of: services.local, storedEpoch: storedEpoch)
        #if PLANTS
        if InjectedBug.isEnabled(.cleanUpWithoutProof) {
            next = next.mapValues { $0.map { $0.role == .former(.missing) ? RangeAssignment(.former(.handover)) : $0 } }
        }
        #endif
        // After a failure, the shards may reflect either version.
        let known: [String: RangeMap<RangeAssignment>] = exchange(&assignments, with: [:])
        prepared = nil
        try await assign(next, of: metadata) { known[$0.keyspace] != next[$0.keyspace] }
        swap(&assignments, &next)
        prepared = metadata
    }

    /// Gives the tables that were created since `prepare` their states.
    package func finish(_ metadata: ClusterMetadata) async throws {
        func isNew(_ table: TableDefinition) -> Bool {
            applied?.schema.table(table.keyspace, table.name).map {
                ($0.id, $0.incarnation) != (table.id, table.incarnation)
            } ?? true
        }
        try await assign(assignments, of: metadata, where: isNew)
        // Nothing was handed over in a table that has just been created.
        let created: [UUID] =
            applied == nil || metadata.formats < .replicationChanges
            ? [] : metadata.tables(of: nil).filter(isNew).map(\.id)
        if !created.isEmpty { try await services.ranges.release(created, waits: false) }
        applied = metadata
        if metadata.confirming(metadata, by: services.local) != nil {
            tasks.start("confirm handovers") { await self.confirm() }
        }
        tasks.start("release ranges") { await self.releaseWhenQuiet() }
    }

    private func assign(
        _ assignments: [String: RangeMap<RangeAssignment>], of metadata: ClusterMetadata,
        where isChanged: (TableDefinition) -> Bool
    ) async throws {
        var byTable: [UUID: RangeMap<RangeAssignment>] = [:]
        for table in metadata.tables(of: nil) where isChanged(table) { byTable[table.id] = assignments[table.keyspace] }
        if !byTable.isEmpty {
            try await services.ranges.assign(byTable, epoch: metadata.epoch, previousEpoch: applied?.epoch ?? 0)
        }
    }

    /// Removes from the metadata what the range states now record. Self-healing waits for that, and says so.
    private func confirm() async {
        let local: NodeID = services.local
        while let known = applied, known.confirming(known, by: local) != nil {
            // A failure is retried.
            _ = try? await services.log.change(timeout: settings.changeTimeout) { $0.confirming(known, by: local) }
            guard await services.host.time.tick(settings.interval) else { return }
        }
    }

    private func releaseWhenQuiet() async {
        while let before = applied, before.epoch > releasedEpoch {
            guard await services.host.time.tick(settings.cleanupDelay) else { return }
            // Earlier formats do not record whether a range was streamed.
            guard let now = applied, now.changes.isEmpty, now.formats >= .replicationChanges else { return }
            // The metadata keeps no proofs for a node that has left.
            guard now.member(services.local)?.state.isOwner == true else { return }
            guard prepared?.hasSameAssignments(as: before) == true else { continue }
            // This fails only if the node is stopping.
            try? await services.ranges.release(now.tables(of: nil).map(\.id), waits: false)
            releasedEpoch = now.epoch
        }
    }
}

extension ClusterMetadata {
    /// Returns the tables of some keyspaces or, with nil, of all.
    func tables(of keyspaces: [String]?) -> [TableDefinition] {
        schema.sortedTables.filter { keyspaces?.contains($0.keyspace) ?? true }
    }

    func hasSameAssignments(as other: ClusterMetadata) -> Bool {
        placementEpoch == other.placementEpoch && handovers == other.handovers && formats == other.formats
            && effectiveReplications == other.effectiveReplications
    }

    /// Removes the entries that a node has applied. Returns nil if there are none.
    fileprivate func confirming(_ applied: ClusterMetadata, by node: NodeID) -> ClusterMetadata? {
        // The same entry can mean something else for another role.
        guard applied.placementEpoch == placementEpoch else { return nil }
        var after: ClusterMetadata = self
        for (key, map) in handovers.entries where key.node == node && applied.handovers.entries[key] == map {
            after.handovers[key.keyspace, node].update(.all) { ($0.staleBefore, $0.lacksWrites) = (nil, false) }
        }
        for var change in changes where change.uncleared.contains(node) {
            change.uncleared.removeAll { $0 == node }
            after.set(change)
        }
        return after.handovers == handovers && after.changes == changes ? nil : after
    }
}
