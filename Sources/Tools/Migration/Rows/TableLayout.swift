import CQL
import DataModel
import Driver

/// The columns of a table, as `copy` and `verify` address them.
struct TableLayout: Sendable {
    /// A column, or a field of a non-frozen user-defined type.
    struct Part: Sendable {
        /// As written in statements.
        let name: String
        let type: CQLType
        let kind: String
        var isDescending: Bool = false
        var isField: Bool = false

        var isStatic: Bool { kind == "static" }
        var isList: Bool { if case .list(_, true) = type { true } else { false } }
        var declaration: String { "\(name) \(type.cqlName) (\(kind)\(isDescending ? ", descending" : ""))" }
    }

    private(set) var keys: [Part] = []
    private(set) var parts: [Part] = []
    let partitionKeyCount: Int
    let id: String
    let defaultTimeToLive: Int32
    /// Each as its name, function and arguments.
    let maskedColumns: Set<String>

    init(_ name: TableName, on link: ClusterLink) async throws {
        let condition: String = "WHERE keyspace_name = ? AND table_name = ?"
        guard
            let table = try await link.rows(
                "SELECT * FROM system_schema.tables \(condition)", name.keyspace, name.table
            ).first
        else {
            throw MigrationFailure("the \(link.name) has no such table. Run martlet migrate schema first")
        }
        let columns: [TableColumn] = try await link.columns(of: name)
        (id, defaultTimeToLive) = (table.literal("id"), try table["default_time_to_live", as: Int32.self] ?? 0)
        partitionKeyCount = columns.count { $0.kind == "partition_key" }
        let masks: [Row]? = try await link.ifSupported {
            try await link.rows(
                "SELECT * FROM system_schema.column_masks \(condition)", name.keyspace, name.table)
        }
        maskedColumns = Set(try (masks ?? []).map(Self.describeMask))
        let descending: [String] = try await link.rows(
            "SELECT * FROM system_schema.columns \(condition)", name.keyspace, name.table
        )
        .filter(\.isDescending).map { $0.text("column_name") }
        let selection: String = columns.map { Identifier.quoted($0.name) }.joined(separator: ", ")
        for (column, result) in zip(
            columns, try await link.prepare("SELECT \(selection) FROM \(name.cqlText)").resultColumns)
        {
            add(column, type: result.type.frozen, isDescending: descending.contains(column.name))
        }
    }

    /// Describes a row of `system_schema.column_masks`, such as `v with mask_inner(1, null)`.
    private static func describeMask(_ mask: Row) throws -> String {
        let nulls: [Bool] = try mask["function_argument_nulls", as: [Bool].self] ?? []
        let types: [String] = try mask.texts("function_argument_types")
        let arguments: [String] = zip(try mask.texts("function_argument_values"), zip(types, nulls)).map {
            value, traits in
            let (type, isNull): (String, Bool) = traits
            if isNull { return "null" }
            return ["ascii", "text", "inet", "date", "time", "timestamp"].contains(type)
                ? Identifier.stringLiteral(value) : value
        }
        return "\(mask.name("column_name")) with \(mask.name("function_name"))(\(arguments.joined(separator: ", ")))"
    }

    /// The protocol does not say whether a type is frozen.
    private mutating func add(_ column: TableColumn, type frozen: CQLType, isDescending: Bool) {
        let name: String = Identifier.quoted(column.name)
        guard ["static", "regular"].contains(column.kind) else {
            return keys.append(Part(name: name, type: frozen, kind: column.kind, isDescending: isDescending))
        }
        var type: CQLType = frozen
        switch frozen {
        case _ where column.type.hasPrefix("frozen<"): break
        case .list(let element, _): type = .list(element, isMultiCell: true)
        case .set(let element, _): type = .set(element, isMultiCell: true)
        case .map(let key, let value, _): type = .map(key, value, isMultiCell: true)
        case .userDefined(let user, _):
            parts += zip(user.fieldNames, user.fieldTypes).map {
                Part(name: "\(name).\(Identifier.quoted($0))", type: $1.frozen, kind: column.kind, isField: true)
            }
            return
        default: break
        }
        parts.append(Part(name: name, type: type, kind: column.kind))
    }

    var isCounter: Bool { parts.contains { $0.type == .counter } }

    func condition(keyCount: Int) -> String {
        keys.prefix(keyCount).map { "\($0.name) = ?" }.joined(separator: " AND ")
    }

    func text(of key: [[UInt8]]) -> String {
        zip(keys, key).map { part, value in "\(part.name) = \(part.type.cqlLiteral(of: value.span.bytes))" }.joined(
            separator: " AND ")
    }

    /// Compares what limits who sees the data, and for how long.
    func requireSameProtection(_ target: TableLayout) throws {
        if let column = maskedColumns.subtracting(target.maskedColumns).min() {
            throw MigrationFailure("the target does not mask the column \(column). Alter it to match the source")
        }
        guard defaultTimeToLive == target.defaultTimeToLive else {
            throw MigrationFailure(
                "default_time_to_live is \(target.defaultTimeToLive) on the target. Alter it to \(defaultTimeToLive)")
        }
    }

    /// The target may have more columns.
    func requireFit(_ target: TableLayout) throws {
        guard keys.map(\.declaration) == target.keys.map(\.declaration) else {
            throw MigrationFailure(
                "the target's table must have the primary key \(keys.map(\.declaration).joined(separator: ", "))")
        }
        for part in keys + parts {
            let other: Part? = (target.keys + target.parts).first { $0.declaration == part.declaration }
            guard other?.type.fields == part.type.fields else {
                throw MigrationFailure(
                    "the target's table lacks \(part.declaration), or its type has other fields. Alter it to match the source"
                )
            }
        }
    }
}

extension CQLType {
    /// The fields of all user-defined types in this one.
    fileprivate var fields: [String] {
        guard case .userDefined(let user, _) = self else { return parts.flatMap(\.fields) }
        return zip(user.fieldNames, user.fieldTypes).flatMap { ["\($0) \($1.frozen.cqlName)"] + $1.fields }
    }
}

/// A table on both clusters.
struct TablePair: Sendable {
    let source: TableReader
    let target: TableReader
    /// Changes when either table is created again.
    let id: String

    init(_ name: TableName, on source: ClusterLink, _ targetName: TableName, on target: ClusterLink) async throws {
        let (layout, other): (TableLayout, TableLayout) = (
            try await TableLayout(name, on: source), try await TableLayout(targetName, on: target)
        )
        try layout.requireFit(other)
        self.source = try await TableReader(layout, name, on: source)
        self.target = try await TableReader(layout, targetName, on: target)
        id = "\(layout.id)/\(other.id)"
    }

    /// Equal parts of the ring.
    static let ranges: [ClosedRange<Int64>] = (Int64(-128)..<128).map { ($0 << 56)...($0 << 56 + (1 << 56 - 1)) }
}
