package import CQL
package import DataModel

/// The tables that storage must create, alter and drop, and the events for clients, when the schema changes.
///
/// A pure value. Every node computes it the same way, whether the change was local or remote, and also when a node that
/// was down receives several changes at once.
package struct SchemaDifference: Equatable, Sendable {
    package private(set) var createdTables: [TableDefinition] = []
    package private(set) var alteredTables: [TableDefinition] = []
    package private(set) var droppedTables: [TableDefinition] = []
    package private(set) var events: [SchemaChange] = []

    package init(from before: Schema, to after: Schema) {
        var changed: [String] = before.keyspaces.keys.filter { after.keyspaces.index(forKey: $0) == nil }
        for (name, keyspace) in after.keyspaces where before.keyspaces[name] != keyspace { changed.append(name) }
        for name in changed.sorted() { compare(name, before.keyspaces[name], after.keyspaces[name]) }
    }

    private mutating func compare(_ name: String, _ before: KeyspaceDefinition?, _ after: KeyspaceDefinition?) {
        let tables = TableDifference(from: before, to: after)
        droppedTables += tables.dropped
        createdTables += tables.created
        alteredTables += tables.altered.map(\.after)
        guard let after else {
            events.append(SchemaChange(.dropped, keyspace: name))
            return
        }
        if before == nil {
            events.append(SchemaChange(.created, keyspace: name))
        } else if before?.replication != after.replication || before?.durableWrites != after.durableWrites {
            events.append(SchemaChange(.updated, keyspace: name))
        }
        compareTypes(name, before, after)
        compareFunctions(before, after)
        func addEvent(_ change: SchemaChange.Change, _ table: TableDefinition) {
            if table.isChangeLog { return }
            events.append(SchemaChange(change, keyspace: name, target: .table(table.name)))
        }
        for table in tables.dropped { addEvent(.dropped, table) }
        for table in tables.created { addEvent(.created, table) }
        for table in tables.altered { addEvent(.updated, table.after) }
    }

    private mutating func compareFunctions(_ before: KeyspaceDefinition?, _ after: KeyspaceDefinition) {
        if before?.functions == after.functions { return }
        for old in before?.sortedFunctions ?? [] where after[function: old.signature]?.isAggregate != old.isAggregate {
            events.append(old.event(.dropped, in: after.name))
        }
        for new in after.sortedFunctions {
            let old: FunctionDefinition? = before?[function: new.signature]
            if old == new { continue }
            events.append(new.event(old?.isAggregate == new.isAggregate ? .updated : .created, in: after.name))
        }
    }

    private mutating func compareTypes(
        _ keyspace: String, _ before: KeyspaceDefinition?, _ after: KeyspaceDefinition
    ) {
        let names: Set<String> = Set(after.types.keys).union(before?.types.keys.map { $0 } ?? [])
        for name in names.sorted() {
            let change: SchemaChange.Change
            switch (before?.types[name], after.types[name]) {
            case (nil, .some): change = .created
            case (.some, nil): change = .dropped
            case (let old, let new) where old != new: change = .updated
            default: continue
            }
            events.append(SchemaChange(change, keyspace: keyspace, target: .type(name)))
        }
    }
}
