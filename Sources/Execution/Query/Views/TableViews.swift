import CQL
package import DataModel

/// A table's role in materialized views: a view, a base table, or neither.
package struct TableViews: Equatable, Sendable {
    /// For a view, the name of its base table.
    private(set) var baseName: String?
    /// For a view, those of its base table.
    private(set) var copiedKeys: CopiedKeys?
    /// For a view, which of its stored rows clients see.
    private(set) var visibility: ViewVisibility?
    /// For a view, the positions of the partition key columns whose values `ViewKeyPadding` applies to.
    private(set) var paddedPositions: [Int] = []
    /// For a base table, its views in ascending order of name.
    package private(set) var dependents: [TableDefinition] = []
    /// The limits of those views whose key can be too long.
    private(set) var keyLimits: [ViewKeyLimit] = []

    package init() {}

    var isView: Bool { visibility != nil }
    var isBase: Bool { !dependents.isEmpty }

    /// The views and base tables of a keyspace, by name.
    package static func all(in keyspace: KeyspaceDefinition) -> [String: TableViews] {
        var all: [String: TableViews] = [:]
        for view in keyspace.tables.values.filter(\.isView).sorted(by: { $0.name < $1.name }) {
            guard let base = keyspace.base(of: view) else { continue }
            all[view.name, default: TableViews()].baseName = base.name
            all[view.name]?.copiedKeys = CopiedKeys(in: base)
            all[view.name]?.visibility = view.view?.keyColumnID == nil ? .anyCell : .keyCell
            all[view.name]?.paddedPositions = ViewKeyPadding.positions(in: view, of: base)
            all[base.name, default: TableViews()].dependents.append(view)
            if let limit = ViewKeyLimit(view, of: base) { all[base.name]?.keyLimits.append(limit) }
        }
        return all
    }

    func rejectWrite() throws(CQLError) {
        if isView { throw .invalid(message: "Cannot directly modify a materialized view") }
    }

    func rejectTruncation() throws(CQLError) {
        guard isView else { return }
        throw .invalid(message: "Cannot TRUNCATE materialized view directly; must truncate base table instead")
    }
}

extension KeyspaceDefinition {
    /// Nil for an ordinary table.
    package func base(of view: TableDefinition) -> TableDefinition? {
        guard let id = view.view?.baseID else { return nil }
        return tables.values.first { $0.id == id }
    }
}

extension Schema {
    /// The base table of the view that a statement names; nil if there is no such view.
    func baseName(ofView name: QualifiedName, session: String?) -> QualifiedName? {
        guard let keyspace = (name.keyspace ?? session).flatMap(keyspace), let view = keyspace.tables[name.name] else {
            return nil
        }
        return keyspace.base(of: view).map { QualifiedName(keyspace: keyspace.name, name: $0.name) }
    }
}
