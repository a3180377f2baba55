package import DataModel
package import Primitives

/// What all nodes agree on, at one epoch: who they are, where their data is, what the tables are.
///
/// An immutable value. Every change is a `MetadataEdit` that leads from one epoch to the next, and every node that
/// applies the same edits has the same value.
package struct ClusterMetadata: Hashable, Sendable {
    /// Counts the changes; the first value has epoch 1.
    package var epoch: UInt64
    /// Tells clusters of one name apart; made up when the cluster was founded.
    package var clusterID: UUID
    package var clusterName: String
    /// Ascending by id, those that have left included.
    package private(set) var members: [Member]
    /// Who decides the next epoch; ascending.
    package var voters: [NodeID]
    /// The keyspaces that all nodes share. Those of each node alone are never in it.
    package private(set) var schema: Schema
    /// The changes of the ring that are under way, in the order in which they began.
    package private(set) var changes: [RingChange]
    /// The epoch in which it last changed where data is: what requests are planned by.
    package private(set) var placementEpoch: UInt64
    /// What all nodes write; it only grows.
    package var formats: Formats
    /// Who may do what.
    package var access = AccessRules()
    /// The replication that still places a keyspace whose replication in the schema is not in effect yet, by keyspace.
    package private(set) var formerReplications: [String: [String: String]] = [:]
    /// Ranges that nodes no longer own and must not delete.
    package var retained = RetainedRanges()
    /// Ranges that nodes own without having streamed them, until those nodes have taken note.
    package var missed = MissedRanges()
    /// Members that an operator has declared lost and that are still in the ring. They are not chosen as voters, and
    /// ring changes do not wait for them.
    package var lostNodes: Set<NodeID> = []
    /// Backup jobs and schedules, by name. The `Backup` target defines their contents.
    package var backupRecords: [String: [UInt8]] = [:]

    /// So many changes of the ring may be under way at once, where they do not touch each other.
    package static let maximumChangeCount = 4

    /// The most members that are read. Far beyond any cluster, it keeps a damaged count from reserving memory.
    package static let maximumMemberCount = 100_000

    /// A cluster that starts with one node.
    package init(
        founder: Member, clusterID: UUID, clusterName: String, schema: Schema = Schema(), formats: Formats = .first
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
        changes: [RingChange] = [], placementEpoch: UInt64 = 0, formats: Formats = .first,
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

    /// Adds a member or replaces the one of its id.
    package mutating func set(_ member: Member) {
        if let index = members.firstIndex(where: { $0.id == member.id }) {
            if !members[index].isPlacedAs(member) { placementEpoch = epoch &+ 1 }
            members[index] = member
        } else {
            let place: Int = members.firstIndex { $0.id > member.id } ?? members.count
            members.insert(member, at: place)
            placementEpoch = epoch &+ 1
        }
    }

    package func change(_ id: UUID) -> RingChange? { changes.first { $0.id == id } }

    /// Adds a change of the ring or replaces the one of its id.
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

    /// Replaces the schema by the keyspaces of `schema` that all nodes share, and gives it another version if that
    /// changes anything.
    package mutating func set(_ schema: Schema) {
        let shared: [String: KeyspaceDefinition] = ClusterMetadata.shared(schema)
        guard shared != self.schema.keyspaces else { return }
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

    /// Whether a table is created with an id that another one may have had. Requests name a table by its id, so this counts
    /// as a change of placement: a replica that still has the former table catches up before it answers.
    private func recreatesTable(_ keyspaces: [String: KeyspaceDefinition]) -> Bool {
        keyspaces.values.contains { keyspace in
            keyspace.tables.values.contains {
                $0.incarnation > 0 && schema.keyspaces[keyspace.name]?.tables[$0.name]?.incarnation != $0.incarnation
            }
        }
    }

    private mutating func forget(keyspace name: String) {
        formerReplications[name] = nil
        retained.forget(keyspace: name)
        missed.forget(keyspace: name)
        if let change = replicationChange(of: name) { removeChange(change.id) }
    }

    /// Places a keyspace by a replication from now on.
    mutating func place(keyspace name: String, by replication: [String: String]) {
        if effectiveReplications[name] != replication { placementEpoch = epoch &+ 1 }
        formerReplications[name] = replication == schema.keyspaces[name]?.replication ? nil : replication
    }

    /// Makes replicas apply this change before they answer requests from coordinators that have applied it.
    package mutating func fenceReplicas() { placementEpoch = epoch &+ 1 }

    /// Moves to an epoch far ahead, past anything that lost voters may have decided on their own.
    mutating func skip(epochs count: UInt64) {
        epoch &+= count
        placementEpoch = epoch
    }

    private static func shared(_ schema: Schema) -> [String: KeyspaceDefinition] {
        schema.keyspaces.filter { !$0.value.isLocal }
    }

    /// How many voters a decision needs.
    package var majority: Int { voters.count / 2 + 1 }

    /// The value that an edit leads to.
    ///
    /// - Throws: when the edit is not for this epoch, or leads to what is no metadata.
    package func applying(_ edit: MetadataEdit) throws(DecodingError) -> ClusterMetadata {
        guard edit.epoch == epoch &+ 1 else { throw .invalid(offset: 0, what: "an edit of another epoch") }
        if let changed = try changingTables(edit) { return changed }
        var entries: MetadataEntries = MetadataEntries(self)
        entries.apply(edit)
        return try entries.metadata(epoch: edit.epoch)
    }
}

extension ClusterMetadata {
    /// The value that an edit leads to which changes tables, or who may do what, and nothing else; nil for another one.
    ///
    /// Most edits are such, and cost the same however many tables there are; for the others all is put together anew.
    private func changingTables(_ edit: MetadataEdit) throws(DecodingError) -> ClusterMetadata? {
        var changed: ClusterMetadata = self
        for change in edit.changes {
            if try AccessEntries.take(change.key, change.value, into: &changed.access) { continue }
            if MetadataEntries.takeBackupRecord(change.key, change.value, into: &changed.backupRecords) { continue }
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
    /// Whether data is in the same places with the one as with the other.
    fileprivate func isPlacedAs(_ other: Member) -> Bool {
        tokens == other.tokens && state == other.state && datacenter == other.datacenter && rack == other.rack
    }
}
