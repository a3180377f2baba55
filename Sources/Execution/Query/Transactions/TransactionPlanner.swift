import CQL
import DataModel

/// Plans each statement of a transaction, and checks that no partition key depends on a read.
struct TransactionPlanner {
    private let preparer: StatementPreparer
    private let markerCount: Int
    private let values: TransactionValues

    static let statementLimit: Int = 1_000

    init(_ preparer: StatementPreparer, markerCount: Int) {
        (self.preparer, self.markerCount) = (preparer, markerCount)
        values = TransactionValues(markerCount: markerCount)
    }

    func plan(_ statement: TransactionStatement, _ markers: inout MarkerSpecifications) throws(CQLError)
        -> TransactionPlan
    {
        let count: Int = statement.variables.count + statement.writes.count
        guard count <= TransactionPlanner.statementLimit else {
            throw .invalid(
                message:
                    "The transaction has \(count) statements; at most \(TransactionPlanner.statementLimit) are allowed")
        }
        for variable in statement.variables {
            let select: SelectPlan = try self.select(variable.select, &markers)
            try TransactionPlanner.checkOneRow(select, variable.name)
            try values.declare(variable.name, select)
        }
        let (output, metadata): (TransactionPlan.Output, ResultMetadata) = try output(of: statement, &markers)
        markers.transaction = values
        var writes: [TransactionPlan.Write] = []
        for (modification, branch) in statement.writes { writes.append(try write(modification, in: branch, &markers)) }
        var readTable: CompiledTable? = values.variables.first?.select.table
        if case .select(let select) = output { readTable = readTable ?? select.table }
        guard let table = readTable ?? writes.first?.plan.table, !writes.isEmpty || !metadata.columns.isEmpty
        else {
            throw .invalid(message: "The transaction neither returns nor writes anything")
        }
        var binder: TermBinder = TermBinder(markers: markers, table: table, keyspace: try preparer.keyspace(table))
        var conditions: [BranchCondition?] = []
        for branch in statement.branches {
            conditions.append(
                try branch.condition.map { (parsed: TransactionCondition) throws(CQLError) in
                    try condition(parsed, &binder)
                })
        }
        binder.markers.transaction = nil
        var id: Expression?
        if let term = statement.id { id = try binder.bind(term, to: .uuid, named: "[id]") }
        if id?.isVolatile == true { throw .invalid(message: "The ID of a transaction must be the same in each retry") }
        markers = binder.markers
        return TransactionPlan(
            id: id, variables: values.variables, output: output, metadata: metadata, conditions: conditions,
            writes: writes,
            slotCount: values.slotCount, maskedUses: values.maskedUses)
    }

    private func select(_ statement: SelectStatement, _ markers: inout MarkerSpecifications) throws(CQLError)
        -> SelectPlan
    {
        if statement.readsChanges { throw .invalid(message: "A transaction cannot read a change feed") }
        if statement.timeout != nil { throw TransactionPlanner.misplacedTimeout }
        try TransactionPlanner.check(try preparer.table(statement.table))
        var nestedMarkers: MarkerSpecifications = markers.forNestedStatement
        let plan: SelectPlan = try preparer.select(statement, &nestedMarkers)
        markers.merge(nestedMarkers)
        guard plan.restrictions.namesPartitions else {
            throw .invalid(message: "A SELECT in a transaction must restrict the whole partition key with = or IN")
        }
        if plan.annOrdering != nil { throw .invalid(message: "A transaction cannot order by ANN") }
        if plan.order.valueOrdering != nil {
            throw .invalid(message: "A transaction cannot order by an indexed column")
        }
        if plan.ranksText || !plan.textCalls.scores.isEmpty {
            throw .invalid(message: "A transaction cannot use BM25, which depends on the whole table")
        }
        return plan
    }

    private static func checkOneRow(_ select: SelectPlan, _ name: String) throws(CQLError) {
        let isOneRow: Bool =
            select.restrictions.clustering.count == select.table.clustering.count || select.limit != nil
            || select.isDistinct || select.table.definition.isStaticCompact
            || (!select.aggregates.isEmpty && select.groupColumnCount == 0)
        guard select.restrictions.namesOnePartition, isOneRow else {
            throw .invalid(
                message: "The LET assignment '\(name)' must select one row: restrict the whole primary key with =, or "
                    + "the partition key and add LIMIT 1")
        }
    }

    private func output(of transaction: TransactionStatement, _ markers: inout MarkerSpecifications)
        throws(CQLError) -> (TransactionPlan.Output, ResultMetadata)
    {
        switch transaction.resultClause {
        case .none: return (.none, .empty)
        case .select(let statement):
            let plan: SelectPlan = try select(statement, &markers)
            return (.select(plan), plan.metadata)
        case .references(let outputs):
            var (expressions, columns): ([TransactionPlan.Value], [ColumnSpecification]) = ([], [])
            for output in outputs {
                switch output.value {
                case .call(let function):
                    if function == .branch, transaction.branches.isEmpty {
                        throw .invalid(message: "branch() needs a transaction with IF")
                    }
                    guard let (write, _) = transaction.writes.first else {
                        throw .invalid(message: "\(function.rawValue)() needs a transaction with writes")
                    }
                    expressions.append(.call(function))
                    columns.append(
                        try preparer.table(write.table).specification(
                            named: output.alias ?? function.rawValue, type: function == .branch ? .int : .timeuuid))
                case .reference(let reference):
                    let table: CompiledTable = try values.value(of: reference).table
                    var binder: TermBinder = TermBinder(
                        markers: markers, table: table, keyspace: try preparer.keyspace(table))
                    binder.markers.transaction = values
                    let (expression, type): (Expression, CQLType) = try binder.bind(reference)
                    markers = binder.markers
                    expressions.append(.expression(expression))
                    columns.append(table.specification(named: output.alias ?? reference.resultName, type: type))
                }
            }
            return (.values(expressions), ResultMetadata(columns: columns))
        }
    }

    private func write(_ statement: Modification, in branch: Int?, _ markers: inout MarkerSpecifications)
        throws(CQLError)
        -> TransactionPlan.Write
    {
        guard Statement(statement).timeouts.isEmpty else { throw TransactionPlanner.misplacedTimeout }
        var nestedMarkers: MarkerSpecifications = markers.forNestedStatement
        let plan: ModificationPlan = try preparer.modification(statement, &nestedMarkers)
        markers.merge(nestedMarkers)
        try TransactionPlanner.check(plan.table)
        if plan.condition.isPresent {
            throw .invalid(message: "Writes in a transaction cannot have their own conditions; use IF … THEN … END IF")
        }
        if plan.timestamp != nil { throw .invalid(message: "Writes in a transaction cannot have USING TIMESTAMP") }
        var isRoutable: Bool = true
        _ = plan.restrictions.mappingPartitionKey { (key: Expression) in
            if key.usesSlot(from: markerCount) { isRoutable = false }
            return key
        }
        guard isRoutable else {
            throw .invalid(message: "The partition keys of a transaction's writes must not depend on what it reads")
        }
        return TransactionPlan.Write(
            plan: plan, storedValues: values.takeStoredValues(), branch: branch,
            hasLateKeys: plan.restrictions.clusteringExpressions.contains {
                $0.isVolatile || $0.usesSlot(from: markerCount)
            })
    }

    private func condition(_ condition: TransactionCondition, _ binder: inout TermBinder) throws(CQLError)
        -> BranchCondition
    {
        switch condition {
        case .all(let parts), .any(let parts):
            var planned: [BranchCondition] = []
            for part in parts { planned.append(try self.condition(part, &binder)) }
            if case .all = condition { return .all(planned) }
            return .any(planned)
        case .isMissing(let row, let isMissing): return .isMissing(variable: try values.index(of: row), isMissing)
        case .isNull(let term, let isNull):
            return .isNull(try binder.bind(term, to: try type(of: [term], binder), named: "[condition]"), isNull)
        case .not(let inner): return .not(try self.condition(inner, &binder))
        case .compare(let left, let comparison, let right): return try compare(left, comparison, [right], &binder)
        case .isAmong(let value, let choices): return try compare(value, .equal, choices, &binder)
        case .isIn(let value, let collection): return try contains(collection, value, inKeys: false, &binder)
        case .contains(let collection, let value, let inKeys):
            return try contains(collection, value, inKeys: inKeys, &binder)
        }
    }

    private func compare(_ left: Term, _ comparison: ComparisonOperator, _ operands: [Term], _ binder: inout TermBinder)
        throws(CQLError) -> BranchCondition
    {
        let type: CQLType = try type(of: [left] + operands.prefix(16), binder)
        if comparison.isRange { try ModificationPlanner.checkRange(type, comparison) }
        let value: BranchCondition.Operand = try operand(
            left, of: type, named: TransactionPlanner.name(ofOperandBeside: operands.first ?? left), &binder)
        let name: String = TransactionPlanner.name(ofOperandBeside: left)
        var bound: [BranchCondition.Operand] = []
        for term in operands { bound.append(try operand(term, of: type, named: name, &binder)) }
        return .compare(value, comparison, bound)
    }

    private func operand(_ term: Term, of type: CQLType, named name: String, _ binder: inout TermBinder)
        throws(CQLError) -> BranchCondition.Operand
    {
        let expression: Expression = try binder.bind(term, to: type, named: name)
        // A frozen column can be compared with a non-frozen one, and only the latter is empty when it is null.
        guard type.isCollection, case .reference(let reference) = term.withoutParentheses else {
            return BranchCondition.Operand(expression: expression, type: type)
        }
        return BranchCondition.Operand(expression: expression, type: try binder.type(of: reference))
    }

    /// A collection of unknown type, such as a marker, is a list.
    private func contains(_ collection: Term, _ value: Term, inKeys: Bool, _ binder: inout TermBinder) throws(CQLError)
        -> BranchCondition
    {
        let whole: CQLType =
            if let known = try binder.type(of: collection) { known } else {
                .list(try type(of: [value], binder), isMultiCell: false)
            }
        let element: CQLType
        switch (whole, inKeys) {
        case (.list(let part, _), false), (.set(let part, _), false), (.map(_, let part, _), false),
            (.map(let part, _, _), true):
            element = part
        default:
            throw .invalid(
                message:
                    "\(collection.cqlText) is not a \(inKeys ? "map" : "collection"), but has the type \(whole.cqlName)"
            )
        }
        return .contains(
            try operand(collection, of: whole, named: TransactionPlanner.name(ofOperandBeside: value), &binder),
            element: try operand(
                value, of: element, named: TransactionPlanner.name(ofOperandBeside: collection), &binder),
            inKeys: inKeys)
    }

    /// The name is copied for each marker in the operand, so it has to be short.
    private static func name(ofOperandBeside other: Term) -> String {
        guard case .reference = other, other.cqlText.utf8.count <= 100 else { return "[condition]" }
        return other.cqlText
    }

    /// The type in which terms are compared.
    private func type(of terms: [Term], _ binder: TermBinder) throws(CQLError) -> CQLType {
        if let type = try binder.commonNumericType(of: terms) { return type }
        var types: [CQLType] = []
        for term in terms {
            // A sum with a marker can be ambiguous until it has a receiver. Binding it reports any other error.
            if let type = term.isSum ? try? binder.type(of: term) : try binder.type(of: term) { types.append(type) }
        }
        if types.isEmpty {
            // Text, a timestamp or a date keeps its type when a marker is added to it.
            for summand in terms.flatMap({ $0.withoutParentheses.summands(after: .add) }) {
                if let type = try binder.type(of: summand.term), type != .duration { types.append(type) }
            }
        }
        let common: CQLType? = types.first { (target: CQLType) in
            types.allSatisfy { ScalarFunctions.isAssignable($0, to: target) }
        }
        guard let type = common ?? types.first else {
            throw .invalid(
                message: "Cannot infer the type of \(terms.map(\.cqlText).joined(separator: " and ")) in a condition; "
                    + "use a column of a LET assignment or a type hint, such as (int) ?")
        }
        return type
    }

    static func check(_ table: CompiledTable) throws(CQLError) {
        let name: String = "\(table.keyspace).\(table.name)"
        if table.isCounter { throw .invalid(message: "A transaction cannot use the counter table \(name)") }
        if table.views.isView { throw .invalid(message: "A transaction cannot use the materialized view \(name)") }
        if table.isComputed || table.isNodeLocal {
            throw .invalid(message: "A transaction cannot use \(name), which is not replicated")
        }
    }

    static let disabled: CQLError = .invalid(
        message: "Transactions are disabled on this node. Set transactions_enabled to use them.")

    private static let misplacedTimeout: CQLError = .invalid(
        message: "In a transaction, USING TIMEOUT follows BEGIN TRANSACTION")
}
