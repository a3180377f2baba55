import CQL
import DataModel

/// Multi-column relations and token relations.
extension WhereAnalyzer {
    mutating func addColumns(
        _ names: [String], _ relation: Relation, _ binder: inout TermBinder
    ) throws(CQLError) {
        let columns: [CompiledColumn] = try names.map(table.required)
        for (index, column) in columns.enumerated() {
            guard column.kind == .clustering else {
                throw .invalid(
                    message:
                        "Multi-column relations can only be applied to clustering columns but was applied to: \(column.name)"
                )
            }
            guard index == 0 || column.slot == columns[index - 1].slot + 1 else {
                throw .invalid(
                    message: "Clustering columns must appear in the PRIMARY KEY order in multi-column relations: "
                        + relation.cqlText)
            }
        }
        let position: Int = columns[0].slot
        switch relation.predicate {
        case .compare(.equal, let term):
            try addTuple(term, columns, &binder)
        case .isIn(.terms(let terms)) where terms.count == 1:
            try addTuple(terms[0], columns, &binder)
        case .compare(let comparison, let term):
            let bound = RangeBound(values: try tuple(term, columns, &binder), isInclusive: comparison.isInclusive)
            try addBound(position, comparison, bound, "(\(names.joined(separator: ", ")))")
        case .isIn(let values):
            guard clusteringTuples[position] == nil else {
                throw WhereAnalyzer.restrictedTwiceError(columns[0], .isIn(.expressions([])))
            }
            clusteringTuples[position] = try tuples(values, columns, &binder)
        default:
            throw .invalid(message: "Unsupported multi-column relation: (\(names.joined(separator: ", ")))")
        }
    }

    private mutating func addTuple(
        _ term: Term, _ columns: [CompiledColumn], _ binder: inout TermBinder
    ) throws(CQLError) {
        for (column, value) in zip(columns, try tuple(term, columns, &binder)) { try addValue(.equal(value), column) }
    }

    private func tuple(
        _ term: Term, _ columns: [CompiledColumn], _ binder: inout TermBinder
    ) throws(CQLError) -> [Expression] {
        switch term {
        case .tuple(let fields):
            guard fields.count == columns.count else {
                throw .invalid(
                    message:
                        "Expected \(columns.count) elements in value tuple, but got \(fields.count): \(term.cqlText)"
                )
            }
            var bound: [Expression] = []
            for (field, column) in zip(fields, columns) {
                bound.append(try binder.bind(field, to: column.type, named: column.name))
            }
            return bound
        case .bindMarker:
            let type = CQLType.tuple(columns.map { $0.type.frozen })
            let whole = try binder.bind(term, to: type, named: WhereAnalyzer.names(columns))
            return columns.indices.map { index in
                .call(ScalarFunction.field(index, of: type, named: columns[index].name), [whole])
            }
        default:
            throw .invalid(message: "Invalid value for tuple \(WhereAnalyzer.names(columns))")
        }
    }

    private func tuples(
        _ values: MembershipValues, _ columns: [CompiledColumn], _ binder: inout TermBinder
    ) throws(CQLError) -> ClusteringTuples {
        var tuples = ClusteringTuples(columnCount: columns.count, choices: [], list: nil)
        switch values {
        case .terms(let terms):
            for term in terms { tuples.choices.append(try tuple(term, columns, &binder)) }
        case .bindMarker(let marker):
            let type = CQLType.list(.tuple(columns.map { $0.type.frozen }), isMultiCell: false)
            tuples.list = try binder.bind(.bindMarker(marker), to: type, named: "in\(WhereAnalyzer.names(columns))")
        }
        return tuples
    }

    private static func names(_ columns: [CompiledColumn]) -> String {
        "(" + columns.map(\.name).joined(separator: ",") + ")"
    }

    mutating func addToken(
        _ names: [String], _ predicate: Predicate, _ binder: inout TermBinder
    ) throws(CQLError) {
        try checkTokenArguments(names)
        guard allowsFilters else {
            throw .invalid(
                message: "The token function cannot be used in WHERE clauses for \(statementName) statements")
        }
        func bound(_ term: Term) throws(CQLError) -> Expression {
            try binder.bind(term, to: .bigint, named: "partition key token")
        }
        switch predicate {
        case .compare(.equal, let term):
            guard !result.hasTokenRange else { throw duplicateTokenBoundError("start") }
            let value = try bound(term)
            result.tokenLower = RangeBound(values: [value], isInclusive: true)
            result.tokenUpper = RangeBound(values: [value], isInclusive: true)
        case .compare(let comparison, let term):
            let range = RangeBound(values: [try bound(term)], isInclusive: comparison.isInclusive)
            if comparison == .greater || comparison == .greaterOrEqual {
                guard result.tokenLower == nil else { throw duplicateTokenBoundError("start") }
                result.tokenLower = range
            } else {
                guard result.tokenUpper == nil else { throw duplicateTokenBoundError("end") }
                result.tokenUpper = range
            }
        case .between(let low, let high):
            guard !result.hasTokenRange else { throw duplicateTokenBoundError("start") }
            result.tokenLower = RangeBound(values: [try bound(low)], isInclusive: true)
            result.tokenUpper = RangeBound(values: [try bound(high)], isInclusive: true)
        default:
            throw .invalid(message: "Unsupported relation on token()")
        }
    }

    private func checkTokenArguments(_ names: [String]) throws(CQLError) {
        let keys: [String] = table.partitionKey.map(\.name)
        if names == keys { return }
        for name in names { _ = try table.required(name) }
        guard Set(names).isSuperset(of: keys) else {
            throw .invalid(
                message: "The token() function must be applied to all partition key components or none of them")
        }
        guard Set(names).isSubset(of: keys) else {
            throw .invalid(message: "The token() function must contains only partition key components")
        }
        guard names.count == keys.count else {
            throw .invalid(message: "The token() function contains duplicate partition key components")
        }
        throw .invalid(
            message: "The token function arguments must be in the partition key order: "
                + keys.joined(separator: ", "))
    }

    private func duplicateTokenBoundError(_ end: String) -> CQLError {
        let names: String = table.partitionKey.map(\.name).joined(separator: ", ")
        return .invalid(message: "More than one restriction was found for the \(end) bound on \(names)")
    }
}
