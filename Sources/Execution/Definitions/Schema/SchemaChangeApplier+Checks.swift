internal import CQL
internal import Cluster
internal import Coordination
internal import DataModel
internal import Query

/// Column constraints: CHECK in any statement, and DROP CHECK.
extension SchemaChangeApplier {
    /// ALTER TABLE … ALTER column. Empty `declarations` remove the column's constraints.
    func checking(
        _ name: String, _ declarations: [CheckDeclaration], ifExists: Bool, in table: TableDefinition,
        of keyspace: KeyspaceDefinition
    ) throws(CQLError) -> TableDefinition {
        var columns: [ColumnDefinition] = table.columns
        guard let index = columns.firstIndex(where: { $0.name.isExactly(name) }), !table.hidesColumn(name) else {
            if ifExists { return table }
            throw .invalid(message: "Column with name '\(name)' doesn't exist on table '\(table.name)'")
        }
        columns[index].checks = try checks(declarations, on: columns[index], in: keyspace)
        return table.replacingColumns(columns)
    }

    func checks(
        _ declarations: [CheckDeclaration], on column: ColumnDefinition, in keyspace: KeyspaceDefinition
    ) throws(CQLError) -> [ColumnCheck] {
        if declarations.isEmpty { return [] }
        guard context.formats >= .indexes else {
            throw .invalid(
                message:
                    "CHECK constraints are not available until all nodes run a release that supports them. The "
                    + "cluster writes formats \(context.formats), and constraints need \(FormatVersion.indexes)")
        }
        if column.type.isMultiCell || column.type == .counter {
            throw .invalid(
                message: "Constraint cannot be defined on the column \(column.name) of type \(column.type.cqlName)")
        }
        var checks: [ColumnCheck] = []
        for declaration in declarations { checks.append(try check(declaration, on: column, in: keyspace)) }
        return checks
    }

    private func check(
        _ declaration: CheckDeclaration, on column: ColumnDefinition, in keyspace: KeyspaceDefinition
    ) throws(CQLError) -> ColumnCheck {
        let subject: ColumnCheck.Subject = declaration.subject
        if let named = declaration.column, named != column.name {
            throw .invalid(
                message: subject == .value
                    ? "A CHECK constraint on column '\(column.name)' cannot refer to '\(named)'"
                    : "Parameter of \(subject.rawValue) constraint should be the column name (\(column.name))")
        }
        let isText: Bool = column.type == .text || column.type == .ascii
        let valueType: CQLType
        switch subject {
        case .value:
            guard column.type.isNumber else {
                throw .invalid(message: "Column '\(column.name)' is not a number type.")
            }
            valueType = column.type
        case .notNull:
            if column.kind == .partitionKey || column.kind == .clustering {
                throw .invalid(
                    message: "NOT NULL constraint can not be specified on a "
                        + "\(column.kind == .clustering ? "clustering" : "partition") key column '\(column.name)'")
            }
            return ColumnCheck(.notNull)
        case .json, .regexp:
            guard isText else { throw SchemaChangeApplier.wrongType(subject, "text or ascii", column) }
            if subject == .json { return ColumnCheck(.json) }
            valueType = .text
        case .length, .octetLength:
            guard isText || column.type == .blob else {
                throw SchemaChangeApplier.wrongType(subject, "text, ascii or blob", column)
            }
            valueType = .int
        }
        guard let comparison = declaration.comparison, let term = declaration.term else { return ColumnCheck(subject) }
        var binder = TermBinder(
            markers: MarkerSpecifications([]), table: SchemaChangeApplier.placeholderTable, keyspace: keyspace)
        guard case .constant(let value) = try binder.bind(term, to: valueType, named: column.name), let value else {
            throw .invalid(message: "A CHECK constraint must compare with a constant, and \(term.cqlText) is not one")
        }
        if subject == .regexp {
            guard comparison == .equal || comparison == .notEqual else {
                throw .invalid(message: "REGEXP can be used with = and != only")
            }
            let pattern = String(decoding: value, as: UTF8.self)
            guard CheckPattern(pattern) != nil else {
                throw .invalid(message: "String '\(pattern)' is not a valid regular expression")
            }
        }
        return ColumnCheck(subject, comparison: comparison.rawValue, value: value)
    }

    private static func wrongType(
        _ subject: ColumnCheck.Subject, _ types: String, _ column: ColumnDefinition
    ) -> CQLError {
        .invalid(
            message: "Constraint '\(subject.rawValue)' can be used only for columns of type \(types) but it was "
                + "\(column.type.cqlName)")
    }
}

extension CQLType {
    fileprivate var isNumber: Bool {
        switch kind {
        case .tinyint, .smallint, .int, .bigint, .varint, .decimal, .float, .double: true
        default: false
        }
    }
}
