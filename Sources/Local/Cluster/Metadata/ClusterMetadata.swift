package import DataModel
package import Primitives

/// The cluster metadata at one epoch: the members, the data placement and the schema that all nodes agree on.
///
/// An immutable value. Every change is a `MetadataEdit` that leads from one epoch to the next, so all nodes that apply
/// the same edits have the same value.
package struct ClusterMetadata: Hashable, Sendable {
    /// Counts the changes, starting at 1.
    package var epoch: UInt64
    /// Distinguishes clusters with the same name. Generated when the cluster is founded.
    package var clusterID: UUID
    package var clusterName: String
    /// Sorted by ID. Includes members that have left.
    package private(set) var members: [Member]
    /// The members that vote on the next epoch, sorted.
    package var voters: [NodeID]
    /// The keyspaces that all nodes share. Local keyspaces are never included.
    package private(set) var schema: Schema
    /// The ring changes in progress, in the order in which they started.
    package private(set) var changes: [RingChange]
    /// The epoch of the last change to data placement. Requests carry it to show which placement routed them.
    package private(set) var placementEpoch: UInt64
    /// The format version that all nodes write. It never decreases.
    package var formats: FormatVersion
    /// Roles and permissions.
    package var access = AccessRules()
    /// By keyspace: the previous replication, which determines placement until the one in the schema takes effect.
    package private(set) var formerReplications: [String: [String: String]] = [:]
    /// The ranges that changed replicas without a stream between them.
    package var handovers: Handovers = Handovers()
    /// Members that an operator has declared lost and that are still in the ring. They are not chosen as voters, and
    /// ring changes do not wait for them.
    package var lostNodes: Set<NodeID> = []
    /// Backup jobs and schedules, by name. The `Backup` target defines their contents.
    package var backupRecords: [String: [UInt8]] = [:]
    package var repairPolicy = RepairPolicy()
    /// Empty before format 15.
    var lineage: MetadataLineage = MetadataLineage()
    var recentPlacements = RecentPlacements()

    /// The maximum number of concurrent ring changes. They must not overlap.
    package static let maximumChangeCount = 4
    /// The limit if all changes are replacements within their racks. Each needs one bit of a 64-bit mask.
    package static let maximumReplacementCount = 60

    /// A decoding limit far beyond any real cluster, so that a corrupt count cannot cause a huge allocation.
    package static let maximumMemberCount = 100_000

    /// Creates the metadata of a new single-node cluster.
    package init(
        founder: Member, clusterID: UUID, clusterName: String, schema: Schema = Schema(),
        formats: FormatVersion = .first
    ) {
        self.formats = formats
        self.epoch = 1
        self.clusterID = clusterID
        self.clusterName = clusterName
        self.members = [founder]
        self.voters = [founder.id]
        self.changes = []
        self.placementEpoch = 1
        self.schema = Schema()
        self.schema.keyspaces = ClusterMetadata.shared(schema)
        self.schema.epoch = 1
        self.schema.version = SchemaCodec.contentVersion(of: self.schema)
    }

    init(
        epoch: UInt64, clusterID: UUID, clusterName: String, members: [Member], voters: [NodeID], schema: Schema,
        changes: [RingChange] = [], placementEpoch: UInt64 = 0, formats: FormatVersion = .first,
        access: AccessRules = AccessRules(), formerReplications: [String: [String: String]] = [:]
    ) {
        self.formerReplications = formerReplications
        self.access = access
        self.formats = formats
        self.epoch = epoch
        self.clusterID = clusterID
        self.clusterName = clusterName
        self.members = members.sorted { $0.id < $1.id }
        self.voters = voters.sorted()
        self.schema = schema
        self.changes = changes.sorted { ($0.beganEpoch, NodeID($0.id)) < ($1.beganEpoch, NodeID($1.id)) }
        self.placementEpoch = placementEpoch
    }

    package func member(_ id: NodeID) -> Member? { members.first { $0.id == id } }

    /// Adds a member, or replaces the one with the same ID.
    package mutating func set(_ member: Member) {
        if let index = members.firstIndex(where: { $0.id == member.id }) {
            if !members[index].hasSamePlacement(member) { placementEpoch = epoch &+ 1 }
            members[index] = member
        } else {
            let insertionIndex: Int = members.firstIndex { $0.id > member.id } ?? members.count
            members.insert(member, at: insertionIndex)
            placementEpoch = epoch &+ 1
        }
    }

    /// Removes a member without a trace, so that it can join again.
    mutating func removeMember(_ id: NodeID) {
        placementEpoch = epoch &+ 1
        members.removeAll { $0.id == id }
    }

    /// Infers the phase that formats before 15 do not store.
    mutating func inferPhases() {
        for index in changes.indices where changes[index].phase == .streaming && remaining(of: changes[index]).isEmpty {
            changes[index].phase = .finishing
        }
    }

    package func change(_ id: UUID) -> RingChange? { changes.first { $0.id == id } }

    /// Adds a ring change, or replaces the one with the same ID.
    package mutating func set(_ change: RingChange) {
        placementEpoch = epoch &+ 1
        if let index = changes.firstIndex(where: { $0.id == change.id }) {
            changes[index] = change
        } else {
            changes.append(change)
            changes.sort { ($0.beganEpoch, NodeID($0.id)) < ($1.beganEpoch, NodeID($1.id)) }
        }
    }

    package mutating func removeChange(_ id: UUID) {
        placementEpoch = epoch &+ 1
        changes.removeAll { $0.id == id }
    }

    /// Replaces the schema with the non-local keyspaces of `schema`. Assigns a new schema version if anything changes.
    package mutating func set(_ schema: Schema) {
        let shared: [String: KeyspaceDefinition] = ClusterMetadata.shared(schema)
        guard shared != self.schema.keyspaces else { return }
        if formats >= .disasterRecovery { recordMasks(droppedBy: shared) }
        for (name, keyspace) in self.schema.keyspaces {
            guard let altered = shared[name] else {
                forget(keyspace: name)
                continue
            }
            guard altered.replication != keyspace.replication, formats >= .replicationChanges else { continue }
            formerReplications[name] = formerReplications[name] ?? keyspace.replication
        }
        if formats >= .checkedWrites, recreatesTable(shared) { placementEpoch = epoch &+ 1 }
        self.schema.keyspaces = shared
        settleReplications()
        self.schema.epoch = epoch &+ 1
        self.schema.version = SchemaCodec.contentVersion(of: self.schema)
    }

    /// Whether a table is created with an ID that an earlier table may have had. Requests identify tables by ID, so
    /// this counts as a placement change: a replica that still has the earlier table catches up before it responds.
    private func recreatesTable(_ keyspaces: [String: KeyspaceDefinition]) -> Bool {
        keyspaces.values.contains { keyspace in
            keyspace.tables.values.contains {
                $0.incarnation > 0 && schema.keyspaces[keyspace.name]?.tables[$0.name]?.incarnation != $0.incarnation
            }
        }
    }

    private mutating func forget(keyspace name: String) {
        formerReplications[name] = nil
        handovers.forget(keyspace: name)
        if let change = replicationChange(of: name) { removeChange(change.id) }
    }

    /// Makes `replication` the effective replication of a keyspace.
    mutating func setEffectiveReplication(keyspace name: String, by replication: [String: String]) {
        if effectiveReplications[name] != replication { placementEpoch = epoch &+ 1 }
        formerReplications[name] = replication == schema.keyspaces[name]?.replication ? nil : replication
    }

    /// Makes replicas apply this change before they serve requests from coordinators that have applied it.
    package mutating func fenceReplicas() { placementEpoch = epoch &+ 1 }

    /// Moves to an epoch far ahead, past anything that lost voters may have decided on their own.
    mutating func skip(epochs count: UInt64) {
        epoch &+= count
        placementEpoch = epoch
        // A lost voter that returns adopts this value, whatever it has decided.
        lineage = MetadataLineage()
    }

    private static func shared(_ schema: Schema) -> [String: KeyspaceDefinition] {
        schema.keyspaces.filter { !$0.value.isLocal }
    }

    /// The number of voters that a decision needs.
    package var majority: Int { voters.count / 2 + 1 }

    /// Returns the metadata that results from an edit.
    ///
    /// - Throws: if the edit is not for the next epoch, or the result is invalid.
    package func applying(_ edit: MetadataEdit) throws(DecodingError) -> ClusterMetadata {
        guard edit.epoch == epoch &+ 1 else { throw .invalid(offset: 0, what: "an edit of another epoch") }
        if let changed = try changingTables(edit) { return changed }
        var entries: MetadataEntries = MetadataEntries(self)
        entries.apply(edit)
        var next: ClusterMetadata = try entries.metadata(epoch: edit.epoch)
        next.recentPlacements = recentPlacements
        return next
    }
}

extension ClusterMetadata {
    /// Applies an edit that changes only tables, access rules or backup records. Returns nil for any other edit.
    ///
    /// Most edits take this path, whose cost is independent of the number of tables. Other edits rebuild the whole
    /// value.
    private func changingTables(_ edit: MetadataEdit) throws(DecodingError) -> ClusterMetadata? {
        var changed: ClusterMetadata = self
        for change in edit.changes {
            if try AccessEntries.applyEntry(change.key, change.value, into: &changed.access) { continue }
            if MetadataEntries.applyBackupRecord(change.key, change.value, into: &changed.backupRecords) { continue }
            let path: [Substring] = MetadataEntries.path(of: change.key)
            if path.count == 1, path[0] == "schema", let value = change.value {
                let head: Schema = try MetadataEntries.schemaVersion(value)
                changed.schema.epoch = head.epoch
                changed.schema.version = head.version
                continue
            }
            guard path.count == 3, path[0] == "table" else { return nil }
            let (keyspace, name) = (String(path[1]), String(path[2]))
            guard let types = schema.keyspaces[keyspace]?.types else { throw MetadataEntries.mismatch }
            var table: TableDefinition?
            if let value = change.value {
                table = try MetadataEntries.table(value, name, in: keyspace, types: types)
            }
            changed.schema.keyspaces[keyspace]?.tables[name] = table
        }
        changed.epoch = edit.epoch
        return changed
    }
}

extension Member {
    /// Whether both members result in the same data placement.
    fileprivate func hasSamePlacement(_ other: Member) -> Bool {
        tokens == other.tokens && state == other.state && datacenter == other.datacenter && rack == other.rack
    }
}
