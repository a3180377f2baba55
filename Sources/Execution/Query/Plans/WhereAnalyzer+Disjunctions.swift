import CQL
import DataModel

/// OR. All of its relations are filters, also those on primary key columns.
extension WhereAnalyzer {
    mutating func add(_ disjunction: Disjunction, _ binder: inout TermBinder) throws(CQLError) -> Conjunct<Int> {
        var alternatives: [[Conjunct<Int>]] = []
        for clause in foldingEqualities(disjunction.alternatives) {
            if let expression = clause.indexExpressions.first {
                throw indexExpressionError(of: expression, isOnly: true)
            }
            var conjuncts: [Conjunct<Int>] = []
            for relation in clause.relations {
                conjuncts.append(.one(result.filters.count))
                switch relation.subject {
                case .column(let name):
                    result.filters.append(try filter(try table.required(name), relation.predicate, &binder))
                case .element(let name, let key):
                    try addElement(try table.required(name), key, relation.predicate, &binder)
                case .columns, .token:
                    throw .invalid(
                        message:
                            "OR cannot contain a token or multi-column relation: \(relation.cqlText). Join it with AND")
                }
                result.filters[result.filters.count - 1].isAlternative = true
            }
            for inner in clause.disjunctions { conjuncts.append(try add(inner, &binder)) }
            alternatives.append(conjuncts)
        }
        return .any(alternatives)
    }

    /// Turns `a = 1 OR a = 2` into `a IN (1, 2)`, which takes one index search, and one binary search for each row.
    private func foldingEqualities(_ alternatives: [WhereClause]) -> [WhereClause] {
        var terms: [String: [Term]] = [:]
        for (name, term) in alternatives.compactMap(\.onlyEquality) { terms[name, default: []].append(term) }
        terms = terms.filter { $0.value.count > 1 && treatsMembershipAsEquality(column: $0.key) }
        var folded: Set<String> = []
        return alternatives.compactMap { clause in
            guard let name = clause.onlyEquality?.column, let values = terms[name] else { return clause }
            guard folded.insert(name).inserted else { return nil }
            return WhereClause(relations: [Relation(.column(name), .isIn(.terms(values)))])
        }
    }

    /// Returns whether IN on a column has the meaning of `=`, and the same indexes.
    private func treatsMembershipAsEquality(column name: String) -> Bool {
        // The relation itself reports an unknown column.
        guard let column = try? table.required(name), !column.isMultiCell else { return false }
        return table.indexes.allSatisfy {
            $0.column !== column || $0.ordersValues || $0.definition.family == .plain && $0.definition.part == .whole
        }
    }
}

extension WhereClause {
    /// The parts of a clause that consists of `column = term`.
    fileprivate var onlyEquality: (column: String, term: Term)? {
        guard relations.count == 1, disjunctions.isEmpty, indexExpressions.isEmpty,
            case .column(let name) = relations[0].subject, case .compare(.equal, let term) = relations[0].predicate
        else { return nil }
        return (name, term)
    }
}

extension Relation {
    func rejectInequality() throws(CQLError) {
        if case .compare(.notEqual, _) = predicate {
            throw .invalid(message: "Unsupported \"!=\" relation: \(cqlText)")
        }
    }
}
