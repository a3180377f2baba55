internal import CQL
internal import Cluster
internal import Coordination
internal import DataModel
internal import Query

/// Column masks: MASKED WITH in any statement, and DROP MASKED.
extension SchemaChangeApplier {
    /// ALTER TABLE … ALTER column. A nil mask removes the column's mask.
    func masking(
        _ name: String, with mask: ColumnMask?, ifExists: Bool, in table: TableDefinition,
        of keyspace: KeyspaceDefinition
    ) throws(CQLError) -> TableDefinition {
        var columns: [ColumnDefinition] = table.columns
        guard let index = columns.firstIndex(where: { $0.name.isExactly(name) }), !table.hidesColumn(name) else {
            if ifExists { return table }
            throw .invalid(message: "Column with name '\(name)' doesn't exist on table '\(table.name)'")
        }
        columns[index].mask = try definition(of: mask, for: name, columns[index].type, in: keyspace, table: table.name)
        return table.replacingColumns(columns)
    }

    /// Applies the declared masks to the columns of a new table.
    func mask(
        _ columns: inout [ColumnDefinition], as declarations: [ColumnDeclaration], in keyspace: KeyspaceDefinition
    ) throws(CQLError) {
        let indexes: [String: Int] = columns.indices.keyed { columns[$0].name }
        for declaration in declarations where declaration.mask != nil {
            guard let index = indexes[declaration.name] else { continue }
            columns[index].mask = try definition(
                of: declaration.mask, for: declaration.name, columns[index].type, in: keyspace)
        }
    }

    /// Gives the export tables of a dropped table masks of their own, because the next table with its name may have none.
    func maskExportedKeys(of dropped: TableDefinition, in keyspace: inout KeyspaceDefinition) {
        guard (dropped.partitionKey + dropped.clustering).contains(where: { $0.mask != nil }) else { return }
        for state in ExportState.allCases {
            guard let table = keyspace.tables[dropped.name + state.rawValue], ExportState(table) == state else {
                continue
            }
            let name: String = state == .keys ? table.partitionKey[0].name : "position"
            for holder in keyspace.tables.values where holder.id == table.id || holder.view?.baseID == table.id {
                var columns: [ColumnDefinition] = holder.columns
                guard let index = columns.firstIndex(where: { $0.name == name }) else { continue }
                columns[index].mask =
                    state == .keys
                    ? MaskDefinition(.standard)
                    : MaskDefinition(.replace, arguments: [Array(CopiedKeys.maskedPosition.utf8)])
                keyspace.tables[holder.name] = holder.replacingColumns(columns)
            }
        }
    }

    /// Resolves a declared mask for a column of the given type.
    func definition(
        of mask: ColumnMask?, for column: String, _ type: CQLType, in keyspace: KeyspaceDefinition,
        table: String? = nil
    ) throws(CQLError) -> MaskDefinition? {
        guard let mask else { return nil }
        try checkFormats()
        var name = QualifiedName(keyspace: "system", name: MaskDefinition.Function.standard.rawValue)
        var terms: [Term] = []
        if case .function(let function, let arguments) = mask { (name, terms) = (function, arguments) }
        let callText: String = "\(name.displayName)(\(terms.map(\.cqlText).joined(separator: ", ")))"
        // Cassandra's error messages show the column's value as its type's class name.
        let value = FunctionArgument(text: type.marshalClassName, type: type)
        let arguments: [FunctionArgument] = [value] + terms.map { FunctionArgument($0) }
        let resolver: FunctionResolver = FunctionResolver(FunctionCatalog().following(schema))
        let overloads: [UserFunction] = resolver.overloads(of: name, in: keyspace.name)
        let function: ScalarFunction? =
            overloads.isEmpty
            ? try ScalarFunctions.find(name, arguments, receiver: type)
            : try resolver.choose(name, among: overloads, arguments, receiver: type)
        if function?.user?.definition.isAggregate ?? AggregateFunctions.isName(name) {
            throw .invalid(message: "Aggregate function \(callText) cannot be used for masking table columns")
        }
        guard let function else {
            if context.isSnapshot { return MaskDefinition(.null) }
            throw .invalid(
                message: "Unable to find masking function for \(column), no declared function matches the signature "
                    + callText)
        }
        if let user = function.user, user.keyspace != keyspace.name {
            let subject: String = table.map { "the table \(keyspace.name).\($0)" } ?? "the table"
            throw .invalid(message: "Masking function \(callText) doesn't belong to the same keyspace as \(subject)")
        }
        let kind: MaskDefinition.Function? = function.user == nil ? .init(rawValue: function.shortName) : .userDefined
        guard let kind else {
            throw .invalid(message: "Not-masking function \(callText) cannot be used for masking table columns")
        }
        guard function.returnType.frozen == type.frozen else {
            throw .invalid(
                message:
                    "Masking function \(callText) return type is \(function.returnType.cqlName). This is different to "
                    + "the type of the masked column \(column) of type \(type.cqlName). Masking functions can only be "
                    + "attached to table columns if they return the same data type as the masked column.")
        }
        let constants: [[UInt8]?] = try values(of: terms, for: function, in: keyspace)
        if let user = function.user { return MaskDefinition(calling: user.definition.signature, arguments: constants) }
        let definition: MaskDefinition = MaskDefinition(kind, arguments: constants)
        // Call the mask once now, so that invalid arguments fail this statement instead of later reads.
        _ = try MaskingFunctions.function(of: definition, for: type)
            .call([[]], Bindings(values: [], nowMicroseconds: 0, timeUUIDs: nil))
        return definition
    }

    private func checkFormats() throws(CQLError) {
        guard context.formats < .columnMasks else { return }
        throw .invalid(
            message:
                "Columns cannot be masked until all nodes run a release that supports masks. The cluster writes "
                + "formats \(context.formats), and masks need \(FormatVersion.columnMasks)")
    }

    /// Evaluates the arguments that follow the column's value.
    private func values(
        of terms: [Term], for function: ScalarFunction, in keyspace: KeyspaceDefinition
    ) throws(CQLError) -> [[UInt8]?] {
        var binder = TermBinder(
            markers: MarkerSpecifications([]), table: SchemaChangeApplier.placeholderTable, keyspace: keyspace)
        var values: [[UInt8]?] = []
        for (index, term) in terms.enumerated() {
            let type: CQLType = function.argumentTypes[index + 1]
            let bound = try binder.bind(term, to: type, named: "arg\(index + 1)(\(function.name))")
            guard case .constant(let value) = bound else {
                throw .invalid(
                    message:
                        "The arguments of a column's masking function must be constants, and \(term.cqlText) is not one"
                )
            }
            values.append(value)
        }
        return values
    }

    /// A placeholder: binding a term requires a table, although constants do not use it.
    static let placeholderTable = CompiledTable(
        SchemaKeyspaceTables.columnMasks, replicas: ReplicaCounts(replication: [:], localDatacenter: ""),
        replication: [:], isComputed: true)
}
