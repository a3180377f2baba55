package import AdminProtocol
import Cluster
package import DataModel

/// One line of the plan of a restore.
package struct RestoreStep: Report {
    package let subject: String
    package let detail: String

    init(_ subject: String, _ detail: String) { (self.subject, self.detail) = (subject, detail) }

    package var json: JSONValue { .record(["subject": .string(subject), "detail": .string(detail)]) }

    package init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        (subject, detail) = (try record.text("subject"), try record.text("detail"))
    }
}

/// Describes how a restore changes the metadata. A pure value.
struct RestoreChanges {
    private(set) var steps: [RestoreStep] = []
    /// The columns that lose their masks or get other ones.
    private(set) var unmasked: [String] = []
    /// The columns and indexes that replaced tables lose.
    private var removed: [String] = []

    var warnings: [String] {
        [("removes or changes the masks of", unmasked), ("removes", removed)].filter { !$1.isEmpty }.map {
            what, names in
            "The restore \(what) \(names.prefix(20).joined(separator: ", "))\(names.count > 20 ? ", …" : "")."
        }
    }

    init(from live: ClusterMetadata, to next: ClusterMetadata) throws {
        for keyspace in next.schema.sortedKeyspaces where !ClusterMetadata.builtInKeyspaces.contains(keyspace.name) {
            let old: KeyspaceDefinition? = live.schema.keyspace(keyspace.name)
            if old == nil {
                add(
                    "schema",
                    "Create the keyspace \(keyspace.name) with the replication \(JSONValue.options(keyspace.replication).compactText)."
                )
            }
            compare("schema", "type \(keyspace.name).", old?.types ?? [:], keyspace.types)
            compare("schema", "function \(keyspace.name).", old?.functions ?? [:], keyspace.functions)
            for (kind, isView) in [("table", false), ("view", true)] {
                func chosen(_ entry: (key: String, value: TableDefinition)) -> Bool {
                    entry.value.isView == isView && !entry.value.isChangeLog
                }
                compare(
                    "schema", "\(kind) \(keyspace.name).", old?.tables.filter(chosen) ?? [:],
                    keyspace.tables.filter(chosen))
            }
            for table in keyspace.backedUpTables where old?.tables[table.name]?.id != table.id && !table.isChangeLog {
                compare(old?.tables[table.name], table)
                let masked: Set<String> = live.droppedMasks(of: table)
                let names: [String] = table.columns.filter { $0.mask == nil && masked.contains($0.name) }.map {
                    "\(table.keyspace).\(table.name).\($0.name)"
                }
                unmasked += names.filter { !unmasked.contains($0) }
            }
        }
        compare("role", "role ", live.access.roles, next.access.roles)
        for (resource, grants) in next.access.grants.sorted(by: { $0.key.path < $1.key.path }) {
            for (role, permissions) in grants.sorted(by: { $0.key < $1.key }) {
                let added: PermissionSet = permissions.subtracting(live.access.grants[resource]?[role] ?? [])
                if !added.isEmpty {
                    add(
                        "grant",
                        "Grant \(added.permissions.map(\.rawValue).joined(separator: ", ")) on \(resource) to \(role).")
                }
            }
        }
        for schedule in try next.schedules() where try live.schedule(schedule.name) == nil {
            let retention: String =
                schedule.retentionMicroseconds.map { "for \($0 / 3_600_000_000) hours" } ?? "for ever"
            add(
                "schedule",
                "Continue the schedule \(schedule.name) to \(schedule.destination), which keeps backups \(retention).")
        }
    }

    private mutating func add(_ subject: String, _ detail: String) { steps.append(RestoreStep(subject, detail)) }

    private mutating func compare<Value: Equatable>(
        _ subject: String, _ prefix: String, _ old: [String: Value], _ new: [String: Value]
    ) {
        for name in Set(old.keys).union(new.keys).sorted() where old[name] != new[name] {
            add(subject, "\(old[name] == nil ? "Create" : new[name] == nil ? "Drop" : "Replace") the \(prefix)\(name).")
        }
    }

    private mutating func compare(_ old: TableDefinition?, _ new: TableDefinition) {
        let prefix: String = "\(new.keyspace).\(new.name)."
        let (before, after): ([String: ColumnDefinition], [String: ColumnDefinition]) = (
            old?.columns.reduce(into: [:]) { $0[$1.name] = $1 } ?? [:],
            new.columns.reduce(into: [:]) { $0[$1.name] = $1 }
        )
        compare("mask", "mask of " + prefix, before.compactMapValues(\.mask), after.compactMapValues(\.mask))
        guard let old else { return }
        let indexes: [[String: Bool]] = [old, new].map { $0.indexes.reduce(into: [:]) { $0[$1.index.name] = true } }
        compare("schema", "column " + prefix, before.mapValues(\.type), after.mapValues(\.type))
        compare("schema", "index \(new.keyspace).", indexes[0], indexes[1])
        unmasked += old.columns.filter { $0.mask != nil && after[$0.name]?.mask != $0.mask }.map { prefix + $0.name }
        removed += old.columns.filter { after[$0.name] == nil }.map { "the column " + prefix + $0.name }
        removed += indexes[0].keys.filter { indexes[1][$0] == nil }.sorted().map { "the index \(new.keyspace).\($0)" }
    }
}
