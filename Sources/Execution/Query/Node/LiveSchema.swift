package import CQL
package import Cluster
import Coordination
package import DataModel
import Environment
import Primitives
import Storage

/// Applies each committed schema to this node: storage, the catalogs of all shards, and client events.
///
///     new metadata ─▶ SchemaDifference ─▶ storage: new and altered tables ─▶ catalogs ─▶ events ─▶ storage: dropped ones
///
/// It is called with one metadata version at a time, in order. Dropped tables may be removed beside later versions.
package actor LiveSchema {
    private var catalog: Catalog
    private let localDatacenter: String
    private let group: ShardGroup
    private let notifyClients: @Sendable (SchemaChange) -> Void
    /// Tables that storage was asked to create for a schema that is not published yet.
    private var unpublished: [UUID] = []
    /// Dropped tables that storage may still have, in the order in which they were dropped. Each has the first epoch that
    /// can have dropped it.
    private var dropped: [(id: UUID, epoch: UInt64)] = [] {
        didSet { removals.firstEpoch = dropped.first?.epoch ?? .max }
    }
    private let removals: PendingRemovals
    /// The epoch of the schema that was applied last.
    private var epoch: UInt64 = 0
    /// Held while one of them is removed, which is then `removingID`.
    private let removalGate = SerialGate()
    private var removingID: UUID?

    package init(
        catalog: Catalog, localDatacenter: String, group: ShardGroup, removals: PendingRemovals = PendingRemovals(),
        notifyClients: @escaping @Sendable (SchemaChange) -> Void
    ) {
        self.catalog = catalog
        self.localDatacenter = localDatacenter
        self.group = group
        self.removals = removals
        self.notifyClients = notifyClients
    }

    /// Returns the schema that statements see: the cluster's `shared` schema plus this node's local keyspaces.
    package static func withLocalKeyspaces(_ shared: Schema) -> Schema {
        // Nodes with the same shared schema report the same version, regardless of their local keyspaces.
        SystemTables.merged(in: shared)
    }

    /// Applies a schema. Returns when every shard uses it.
    ///
    /// - Returns: whether it has dropped tables, for which the caller must call `removeDroppedTables`.
    /// - Throws: a storage error. Nothing is published in that case, and the next call retries.
    @discardableResult
    package func apply(_ shared: Schema) async throws -> Bool {
        let schema: Schema = LiveSchema.withLocalKeyspaces(shared)
        let difference = SchemaDifference(from: catalog.schema, to: schema)
        if !difference.createdTables.isEmpty { try await group.engine.recordSchemaEpoch(shared.epoch) }
        for table in difference.createdTables {
            if isDropped(table.id) || difference.droppedTables.contains(where: { $0.id == table.id }) {
                try await makeWay(for: table)
            }
            if !unpublished.contains(table.id) { unpublished.append(table.id) }
            try await group.engine.createTable(
                table, isLogged: schema.keyspaces[table.keyspace]?.logsWrites(to: table) ?? true)
        }
        for table in difference.alteredTables { try await group.engine.alterTable(table) }
        try await applyDurability(schema)
        let next = Catalog(schema, localDatacenter: localDatacenter, after: catalog)
        try await group.publish(next)
        catalog = next
        // Tables that an earlier call created but could not publish have now been recreated or are obsolete.
        let created: Set<UUID> = Set(difference.createdTables.map(\.id))
        let ids: [UUID] = (difference.droppedTables.map(\.id) + unpublished).filter { !created.contains($0) }
        dropped += ids.map { (id: $0, epoch: epoch + 1) }
        (unpublished, epoch) = ([], shared.epoch)
        for event in difference.events { notifyClients(event) }
        return !ids.isEmpty
    }

    private func isDropped(_ id: UUID) -> Bool { dropped.contains { $0.id == id } }

    /// Prepares for a table that reuses a dropped table's ID. Storage can distinguish their rows only by incarnation.
    private func makeWay(for table: TableDefinition) async throws(StorageError) {
        // Reads wait for the new table's epoch.
        group.engine.snapshotThrottle.suspend()
        defer { group.engine.snapshotThrottle.resume() }
        while removingID == table.id {
            await removalGate.enter()
            removalGate.leave()
        }
        // From here on, no removal of this ID begins.
        let listed: [(id: UUID, epoch: UInt64)] = dropped.filter { $0.id == table.id }
        dropped.removeAll { $0.id == table.id }
        guard table.incarnation == 0 else { return }
        do { try await group.engine.dropTable(id: table.id) } catch {
            dropped = (dropped + listed).sorted { $0.epoch < $1.epoch }
            throw error
        }
    }

    /// Removes dropped tables from storage. Returns the first error, or nil if all were removed.
    ///
    /// Statements do not see them either way, so a full disk does not block the caller.
    @discardableResult
    package func removeDroppedTables() async -> (any Error)? {
        var failure: (any Error)?
        for id in dropped.map(\.id) {
            await removalGate.enter()
            defer { removalGate.leave() }
            guard isDropped(id) else { continue }
            removingID = id
            defer { removingID = nil }
            var isRemoved: Bool = true
            do throws(StorageError) { try await group.engine.dropTable(id: id) } catch {
                (failure, isRemoved) = (failure ?? error, false)
            }
            await group.coordination.forget([id])
            if isRemoved { dropped.removeAll { $0.id == id } }
        }
        return failure
    }

    /// Completes the snapshots of dropped tables before the node stops. The next start would not know their names and columns.
    ///
    /// - Returns: the first error, or nil if all were removed.
    package func finishRemovals() async -> (any Error)? {
        group.engine.snapshotThrottle.suspend()
        defer { group.engine.snapshotThrottle.resume() }
        return await removeDroppedTables()
    }

    /// Updates the tables of keyspaces whose `durable_writes` has changed.
    private func applyDurability(_ schema: Schema) async throws {
        for keyspace in schema.sortedKeyspaces {
            guard let before = catalog.schema.keyspaces[keyspace.name], before.durableWrites != keyspace.durableWrites
            else { continue }
            for table in keyspace.sortedTables {
                try await group.engine.setLogged(keyspace.logsWrites(to: table), table: table.id)
            }
        }
    }
}
