internal import CQL
internal import Cluster
internal import Coordination
package import DataModel
internal import Query

/// ALTER TABLE.
extension SchemaChangeApplier {
    func alterTable(_ statement: AlterTableStatement) throws(CQLError) -> Outcome {
        let keyspaceName = try keyspaceName(of: statement.table)
        let name: String = statement.table.name
        try checkIsChangeable(keyspaceName, permission: "ALTER", resource: "<table \(keyspaceName).\(name)>")
        guard var keyspace = schema.keyspaces[keyspaceName], let table = keyspace.tables[name] else {
            if statement.ifExists { return noChange(keyspaceName) }
            throw .invalid(message: "Table '\(keyspaceName).\(name)' doesn't exist")
        }
        let altered: TableDefinition
        switch statement.change {
        case .addColumns(let columns, let ifNotExists):
            altered = try adding(columns, ifNotExists: ifNotExists, to: table, in: keyspace)
        case .dropColumns(let names, let ifExists, let timestamp):
            altered = try dropping(names, ifExists: ifExists, at: timestamp, from: table)
        case .renameColumns(let renames, let ifExists):
            altered = try renaming(renames, ifExists: ifExists, in: table)
        case .alterColumnType: throw .invalid(message: "Altering column types is no longer supported")
        case .maskColumn(let column, let mask, let ifExists):
            altered = try masking(column, with: mask, ifExists: ifExists, in: table, of: keyspace)
        case .unmaskColumn(let column, let ifExists):
            altered = try masking(column, with: nil, ifExists: ifExists, in: table, of: keyspace)
        case .checkColumn(let column, let checks, let ifExists):
            altered = try checking(column, checks, ifExists: ifExists, in: table, of: keyspace)
        case .dropCompactStorage: altered = try CompactLayout.removed(from: table)
        case .setProperties(let properties):
            altered = try setting(properties, of: table)
        }
        keyspace.tables[name] = altered
        return Outcome(
            keyspace: keyspace, event: SchemaChange(.updated, keyspace: keyspaceName, target: .table(name)))
    }

    private func adding(
        _ declarations: [ColumnDeclaration], ifNotExists: Bool, to table: TableDefinition,
        in keyspace: KeyspaceDefinition
    ) throws(CQLError) -> TableDefinition {
        let resolver = TypeResolver(keyspace: keyspace)
        var columns: [ColumnDefinition] = table.columns
        var nextID: UInt16 = table.nextColumnID
        var names = Set(columns.map(\.name))
        let droppedByName: [String: DroppedColumn] = table.droppedColumns.keyed(by: \.name)
        let isCounter: Bool = table.isCounter
        for declaration in declarations {
            let name: String = declaration.name
            let type = try resolver.resolve(declaration.type)
            if !names.insert(name).inserted {
                if ifNotExists { continue }
                throw .invalid(message: "Column with name '\(name)' already exists")
            }
            try CompactLayout.checkAdding(to: table)
            if let dropped = droppedByName[name] {
                try check(declaration, type: type, against: dropped, inCounterTable: isCounter)
            }
            let mask: MaskDefinition? = try definition(of: declaration.mask, for: name, type, in: keyspace)
            let kind: ColumnKind = declaration.isStatic ? .static : .regular
            // Older formats would also expose the cells written before the drop time.
            if context.formats >= .returningColumns,
                let dropped = droppedByName[name], dropped.keepsLaterCells
            {
                columns.append(ColumnDefinition(name: name, id: dropped.id, kind: kind, type: type, mask: mask))
                columns[columns.count - 1].checks = try checks(
                    declaration.checks, on: columns[columns.count - 1], in: keyspace)
                continue
            }
            guard nextID <= UInt16(SchemaChangeApplier.maximumColumnID) else {
                throw .invalid(message: "Table '\(table.name)' has had too many columns")
            }
            var column = ColumnDefinition(name: name, id: nextID, kind: kind, type: type, mask: mask)
            column.checks = try checks(declaration.checks, on: column, in: keyspace)
            columns.append(column)
            nextID += 1
        }
        try checkCounters(columns, table: table)
        var altered: TableDefinition = table.replacingColumns(columns)
        altered.nextColumnID = nextID
        return altered
    }

    /// A re-added column sees the cells of the dropped one, so its type must be able to read them.
    private func check(
        _ declaration: ColumnDeclaration, type: CQLType, against dropped: DroppedColumn, inCounterTable: Bool
    ) throws(CQLError) {
        let name: String = declaration.name
        let new: CQLType = type.withoutUserTypes
        guard new.canReadCells(of: dropped.type), !dropped.keepsLaterCells || new.canReadPaths(of: dropped.type) else {
            throw .invalid(
                message: "Cannot re-add previously dropped column '\(name)' of type \(type.cqlName), incompatible "
                    + "with previous type \(dropped.type.cqlName)")
        }
        let kind: ColumnKind = declaration.isStatic ? .static : .regular
        guard kind == dropped.kind else {
            throw .invalid(
                message: "Cannot re-add previously dropped column '\(name)' of kind \(kind.rawValue.uppercased()), "
                    + "incompatible with previous kind \(dropped.kind.rawValue.uppercased())")
        }
        if inCounterTable || dropped.type == .counter {
            throw .invalid(message: "Cannot re-add previously dropped counter column \(name)")
        }
    }

    private func checkCounters(_ columns: [ColumnDefinition], table: TableDefinition) throws(CQLError) {
        let qualifiedName = "\(table.keyspace).\(table.name)"
        let cells: [ColumnDefinition] = columns.filter { $0.kind == .regular || $0.kind == .static }
        let isCounter: Bool = table.isCounterTable
        for column in cells {
            if isCounter, column.type != .counter {
                throw .configError(
                    message:
                        "\(qualifiedName): Cannot have a non counter column (\"\(column.name)\") in a counter table")
            }
            if !isCounter, column.type == .counter {
                throw .configError(
                    message:
                        "\(qualifiedName): Cannot have a counter column (\"\(column.name)\") in a non counter table")
            }
        }
    }

    /// - Parameter timestamp: the statement's USING TIMESTAMP. Later cells survive if the column is added again.
    private func dropping(
        _ names: [String], ifExists: Bool, at timestamp: Int64?, from table: TableDefinition
    ) throws(CQLError) -> TableDefinition {
        var remaining: [String: ColumnDefinition] = table.columns.keyed(by: \.name)
        var dropped: [String: DroppedColumn] = table.droppedColumns.keyed(by: \.name)
        var handled: Set<String> = []
        for name in names where handled.insert(name).inserted {
            guard let column = remaining[name], column.name.isExactly(name) else {
                if ifExists { continue }
                throw .invalid(message: "Column \(name) was not found in table '\(displayName(table))'")
            }
            guard column.kind == .regular || column.kind == .static else {
                throw .invalid(message: "Cannot drop PRIMARY KEY column \(name)")
            }
            if case .userDefined(_, true) = column.type {
                throw .invalid(
                    message: "Cannot drop non-frozen column \(name) of user type \(column.type.cqlName)")
            }
            try CompactLayout.checkDropping(name, column.kind, from: table)
            try checkIndexes(of: column, "Cannot drop")
            remaining[name] = nil
            // Cells that an earlier drop deleted stay deleted.
            let earlier: Int64 = dropped[name].flatMap { $0.id == column.id ? $0.droppedAt : nil } ?? .min
            dropped[name] = DroppedColumn(
                name: name, id: timestamp == nil ? DroppedColumn.noID : column.id, kind: column.kind,
                type: column.type.withoutUserTypes, droppedAt: max(timestamp ?? context.nowMicroseconds, earlier))
        }
        var altered: TableDefinition = table.replacingColumns(table.columns.filter { remaining[$0.name] != nil })
        altered.droppedColumns = dropped.values.sorted { $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) }
        return altered
    }

    private func renaming(
        _ renames: [Rename], ifExists: Bool, in table: TableDefinition
    ) throws(CQLError) -> TableDefinition {
        var columns: [ColumnDefinition] = table.columns
        for rename in renames {
            guard let index = columns.firstIndex(where: { $0.name.isExactly(rename.from) }),
                !table.hidesColumn(rename.from)
            else {
                if ifExists { continue }
                throw .invalid(message: "Undefined column name \(rename.from) in table \(displayName(table))")
            }
            guard columns[index].kind == .partitionKey || columns[index].kind == .clustering else {
                throw .invalid(message: "Cannot rename non PRIMARY KEY column \(rename.from)")
            }
            if columns.contains(where: { $0.name == rename.to }) {
                throw .invalid(
                    message: "Cannot rename column \(rename.from) to \(rename.to) in table '\(displayName(table))'; "
                        + "another column with that name already exists")
            }
            try checkIndexes(of: columns[index], "Can't rename")
            columns[index].name = rename.to
        }
        return table.replacingColumns(columns)
    }

    func setting(_ properties: [Property], of table: TableDefinition) throws(CQLError) -> TableDefinition {
        let map = try PropertyMap(properties)
        let options = try table.options.applying(map, isNew: false)
        if map.has("id") { throw .configError(message: "Cannot alter table id.") }
        var altered: TableDefinition = table
        altered.options = options
        if context.formats >= .checkedWrites {
            altered.options.noteFormerGrace(of: table.options, atMicroseconds: context.nowMicroseconds)
        }
        return altered
    }

    /// Returns the qualified table name, quoted where CQL requires it.
    func displayName(_ table: TableDefinition) -> String {
        "\(CQLIdentifier.quotedIfNeeded(table.keyspace)).\(CQLIdentifier.quotedIfNeeded(table.name))"
    }
}

extension CQLType {
    /// Returns whether a column of this type may reuse the name of a dropped column of type `previous`. The old values
    /// must be valid in the new type, and both types must use the same cell layout.
    func canReadCells(of previous: CQLType) -> Bool {
        guard isMultiCell == previous.isMultiCell, cellByteCount == previous.cellByteCount else { return false }
        return canReadValues(of: previous)
    }

    /// Whether cell paths of the old type are valid in the new one. The elements of a non-frozen set are stored in an
    /// order-preserving encoding, which differs between types whose values are compatible.
    package func canReadPaths(of previous: CQLType) -> Bool {
        guard case .set(let new, isMultiCell: true) = self, case .set(let old, _) = previous else { return true }
        return new == old || (new == .text && old == .ascii)
    }

    package func canReadValues(of previous: CQLType) -> Bool {
        if self == previous { return true }
        switch (self, previous) {
        case (.blob, _): return true
        case (.text, .ascii), (.uuid, .timeuuid), (.timestamp, .bigint), (.bigint, .timestamp), (.varint, .int),
            (.varint, .bigint), (.varint, .timestamp), (.date, .int), (.time, .bigint):
            return true
        case (.list(let new, _), .list(let old, _)), (.set(let new, _), .set(let old, _)):
            return new.canReadValues(of: old)
        case (.map(let newKey, let newValue, _), .map(let oldKey, let oldValue, _)):
            return newKey == oldKey && newValue.canReadValues(of: oldValue)
        case (.tuple(let new), .tuple(let old)):
            return new.count >= old.count && zip(new, old).allSatisfy { $0.canReadValues(of: $1) }
        default: return false
        }
    }

    /// The fixed size of a cell. It follows the rule for vector elements, because Cassandra treats `tinyint`,
    /// `smallint`, `date` and `time` as variable-length.
    private var cellByteCount: Int? { vectorElementByteCount }
}
