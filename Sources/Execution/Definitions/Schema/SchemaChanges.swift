package import CQL
package import Cluster
import Coordination
import DataModel
package import Environment
import Primitives
package import Query
import Synchronization

/// Commits schema changes through the metadata log.
///
///     statement ─▶ SchemaTransition of the newest metadata ─▶ metadata log ─▶ every node's LiveSchema
///
/// When the client receives success, every shard of this node uses the new schema, and so do all reachable peers.
package final class SchemaChanges: SchemaStatements {
    private let log: MetadataLog
    private let applied: AppliedEpoch?
    private let time: any TimeSource
    private let areViewsEnabled: Bool
    private let identifiers: TimeUUIDSource
    private let defaultCompaction: DefaultCompaction?
    private let dataCenterAlias: String
    private let recreationStamp: @Sendable ([Member]) -> Int64?
    private let areFunctionsEnabled: Bool
    private let liveness: Liveness?

    private static let placementTimeout: Duration = .seconds(4)
    private static let placementPollInterval: Duration = .milliseconds(20)

    /// - Parameters:
    ///   - defaultCompaction: the compaction strategy for new tables that specify none.
    ///   - dataCenterAlias: an alias for the cluster's only datacenter, or empty for none.
    ///   - applied: the epoch that this node has applied, or nil if it applies each epoch as the log delivers it.
    ///   - areFunctionsEnabled: `user_defined_functions_enabled`.
    ///   - recreationStamp: `TruncationCoordinator.recreationStamp`, or nil for the wall clock.
    ///   - liveness: determines which nodes must confirm a DROP or a new change feed; nil to wait for none.
    package init(
        log: MetadataLog, host: Host, areViewsEnabled: Bool = true,
        defaultCompaction: DefaultCompaction? = nil,
        dataCenterAlias: String = "", applied: AppliedEpoch? = nil, areFunctionsEnabled: Bool = true,
        recreationStamp: (@Sendable ([Member]) -> Int64?)? = nil, liveness: Liveness? = nil
    ) {
        self.liveness = liveness
        self.recreationStamp = recreationStamp ?? { @Sendable _ in host.time.wallMicroseconds }
        self.areFunctionsEnabled = areFunctionsEnabled
        self.dataCenterAlias = dataCenterAlias
        self.defaultCompaction = defaultCompaction
        self.log = log
        self.areViewsEnabled = areViewsEnabled
        self.applied = applied
        self.time = host.time
        self.identifiers = TimeUUIDSource(time: host.time, entropy: host.entropy)
    }

    package func apply(
        _ statement: Statement, keyspace: String?, by creator: Principal?, guardrails: RetriedGuardrails,
        deadline: Deadline
    ) async throws -> QueryResult {
        let lastTransition = Mutex<SchemaTransition?>(nil)
        let tableID: UUID = identifiers.next()
        let now: Int64 = time.wallMicroseconds
        let change: @Sendable (ClusterMetadata) throws -> ClusterMetadata? = { before in
            var context = SchemaContext(
                keyspace: keyspace, nowMicroseconds: now, newTableID: tableID,
                dataCenters: SchemaChanges.datacenters(of: before))
            context.areViewsEnabled = self.areViewsEnabled
            context.formats = before.formats
            context.areFunctionsEnabled = self.areFunctionsEnabled
            context.defaultCompaction = self.defaultCompaction
            context.dataCenterAlias = self.dataCenterAlias
            let schema: Schema = LiveSchema.withLocalKeyspaces(before.schema)
            if let creator { try SchemaChanges.authorize(statement, keyspace, by: creator, before.access, schema) }
            let transition: SchemaTransition? = try self.transition(
                statement, schema, context, before.members, guardrails)
            if let transition { try SchemaChanges.checkReplicationChange(before, transition.unversioned) }
            lastTransition.withLock { $0 = transition }
            guard let transition, transition.event != nil else { return nil }
            var after: ClusterMetadata = before
            after.set(ChangeConsumers.installed(in: transition.unversioned))
            SchemaChanges.updatePermissions(transition, by: creator, &after)
            return after
        }
        let committed: ClusterMetadata
        do {
            // A no-op must be confirmed against the newest schema, not just this node's.
            committed = try await log.change(
                by: deadline, confirmsError: true, sharing: SchemaChanges.sharing(of: statement, guardrails), change)
        } catch let failure as MetadataFailure {
            throw SchemaChanges.error(for: failure)
        } catch let error as CQLError { throw error } catch {
            throw CQLError.serverError(message: "The schema could not be changed: \(StorageFailure.message(error))")
        }
        if let blocker = applied?.pendingReason(to: committed.epoch) {
            throw CQLError.serverError(
                message: "The schema change was committed and will be applied, but this node could not apply it yet "
                    + "and keeps trying: \(blocker)")
        }
        guard let transition = lastTransition.withLock({ $0 }) else {
            throw CQLError.serverError(message: "This statement does not change the schema")
        }
        guard let event = transition.event else { return QueryResult(.void, warnings: transition.warnings) }
        var warnings: [String] = transition.warnings + SchemaChanges.optionWarnings(transition)
        warnings += try await waitForSchemaAgreement(transition, committed)
        if !transition.droppedTables.isEmpty { warnings += try await waitForSnapshots(committed, by: deadline) }
        if case .keyspace = event.target, try await !waitForPlacement(event.keyspace, by: deadline) {
            warnings.append(
                "The new replication of \(event.keyspace) takes effect once its data has been streamed to the new replicas. "
                    + "'nodetool ringchanges' shows the progress.")
        }
        return QueryResult(.schemaChange(event), warnings: warnings)
    }

    private static func error(for failure: MetadataFailure) -> CQLError {
        switch failure {
        case .tooLarge: .invalid(message: "The schema could not be changed: \(failure)")
        case .notPersisted(_, isDecided: true): .serverError(message: "\(failure)")
        default: .serverError(message: "The schema could not be changed: \(failure)")
        }
    }

    private func waitForSnapshots(_ committed: ClusterMetadata, by deadline: Deadline) async throws -> [String] {
        let change = CommittedChange(metadata: committed, log: log)
        guard let nodes = try await change.nodesRemovingTables(by: deadline, time) else { return [] }
        return [
            "The drop is in effect, but the files of dropped tables are not yet saved or deleted on \(nodes). "
                + "A snapshot is complete once its folder has a manifest.json, and the log reports any failure."
        ]
    }

    /// With which others a statement may share an epoch. A table with an explicit ID records its own epoch.
    private static func sharing(of statement: Statement, _ guardrails: RetriedGuardrails) -> EpochSharing? {
        switch statement {
        case .createKeyspace, .createType: .local
        case .createTable(let table) where !table.properties.contains { $0.name == "id" }:
            guardrails.countsTables ? .local : .cluster
        default: nil
        }
    }

    /// Nodes that have missed a change can still form a write quorum among themselves. Their writes would go to a dropped
    /// table or column whose name is in use again, or bypass a new change feed. So these changes wait for them, or warn.
    private func waitForSchemaAgreement(_ transition: SchemaTransition, _ committed: ClusterMetadata) async throws
        -> [String]
    {
        let startsFeed: Bool = !transition.createdTables.isEmpty && transition.createdTables.allSatisfy(\.isChangeLog)
        guard let liveness, startsFeed || transition.dropsWritableData,
            let nodes = try await CommittedChange(metadata: committed, log: log).unconfirmedNodes(liveness)
        else { return [] }
        let schemaAgreement: String = "'nodetool describecluster' shows one schema version"
        return [
            startsFeed
                ? "The change feed has started on all nodes except \(nodes). If they still serve clients, it can lack "
                    + "their writes: start readers from a snapshot once \(schemaAgreement)"
                : "The drop is in effect on all nodes except \(nodes). If they still serve clients, do not reuse the "
                    + "name until \(schemaAgreement): writes that reach only them would be lost"
        ]
    }

    /// Applies a statement to `schema`. `CREATE TABLE … WITH ID` counts as a truncation and gets a truncation stamp.
    private func transition(
        _ statement: Statement, _ schema: Schema, _ context: SchemaContext, _ members: [Member],
        _ guardrails: RetriedGuardrails
    ) throws(CQLError) -> SchemaTransition? {
        let draft: SchemaTransition? = try guardrails.applying(statement, to: schema, context: context)
        guard draft?.createdTables.contains(where: { $0.incarnation > 0 }) == true else { return draft }
        guard let stamp = recreationStamp(members) else {
            throw .serverError(
                message: "Cannot create a table WITH ID: this node's clock is more than a minute behind those of the "
                    + "other nodes. Synchronize the clocks, or use another node")
        }
        var stamped: SchemaContext = context
        stamped.nowMicroseconds = stamp
        return try guardrails.applying(statement, to: schema, context: stamped)
    }

    /// Checks permissions against the metadata that is being changed. It may be newer than what the shard checked, so a
    /// name may refer to a different index or table.
    private static func authorize(
        _ statement: Statement, _ keyspace: String?, by principal: Principal, _ rules: AccessRules, _ schema: Schema
    ) throws(CQLError) {
        let currentPrincipal: Principal = try principal.renewed(under: rules)
        for requirement in RequiredPermission.of(statement, keyspace, schema) {
            try currentPrincipal.require(requirement.permission, on: requirement.resource)
        }
    }

    private static func optionWarnings(_ transition: SchemaTransition) -> [String] {
        transition.createdTables.compactMap { $0.options.warningOnOptionsWithoutEffect(since: TableOptions()) }
            + transition.alteredTables.compactMap {
                $0.after.options.warningOnOptionsWithoutEffect(since: $0.before.options)
            }
    }

    /// Waits briefly for a keyspace's replication to take effect, which is quick unless it has a lot of data.
    private func waitForPlacement(_ keyspace: String, by deadline: Deadline) async throws -> Bool {
        let timeout: Duration = min(deadline.remaining(time) / 2, SchemaChanges.placementTimeout)
        try await time.poll(every: SchemaChanges.placementPollInterval, within: timeout) {
            log.current.map { !$0.isChangingReplication(of: keyspace) && applied?.pendingReason(to: $0.epoch) == nil }
                ?? true
        }
        return log.current?.isChangingReplication(of: keyspace) != true
    }

    /// Grants the creator all permissions on a new object, and removes the permissions on a dropped one.
    private static func updatePermissions(
        _ transition: SchemaTransition, by creator: Principal?, _ metadata: inout ClusterMetadata
    ) {
        guard let event = transition.event else { return }
        let resource: AccessResource
        switch event.target {
        case .keyspace: resource = .keyspace(event.keyspace)
        case .table(let name): resource = .table(keyspace: event.keyspace, name: name)
        case .function(let name, let types), .aggregate(let name, let types):
            resource = .function(keyspace: event.keyspace, name: name, types: types)
        case .type: return
        }
        switch event.change {
        case .dropped:
            metadata.access.revokeAll(resource)
            if case .keyspace(let name) = resource { metadata.access.revokeAll(.functions(keyspace: name)) }
        case .created where !transition.createdTables.contains(where: \.isView):
            guard let creator, creator.enforcesPermissions, metadata.access.roles[creator.role] != nil else { return }
            metadata.access.set(resource.permissions, of: creator.role, on: resource)
            guard case .keyspace(let name) = resource else { return }
            let functions = AccessResource.functions(keyspace: name)
            metadata.access.set(functions.permissions, of: creator.role, on: functions)
        default: break
        }
    }

    /// Rejects a replication change during a ring change, if the cluster's format does not support queuing it.
    private static func checkReplicationChange(_ before: ClusterMetadata, _ after: Schema) throws(CQLError) {
        if before.changes.isEmpty || before.formats >= .replicationChanges { return }
        for keyspace in before.schema.sortedKeyspaces {
            guard let altered = after.keyspace(keyspace.name), altered.replication != keyspace.replication else {
                continue
            }
            let nodes: String = before.changes.map(\.node.description).joined(separator: ", ")
            throw .configError(
                message: "Cannot alter RF while some endpoints are not in normal state (no range movements): [\(nodes)]"
            )
        }
    }

    /// Returns the number of nodes in each datacenter.
    private static func datacenters(of metadata: ClusterMetadata) -> [String: Int] {
        var counts: [String: Int] = [:]
        for member in metadata.members where member.state != .left { counts[member.datacenter, default: 0] += 1 }
        return counts
    }
}
