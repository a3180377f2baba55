import CQL

/// OR. All of its relations are filters, also those on primary key columns.
extension WhereAnalyzer {
    mutating func add(_ disjunction: Disjunction, _ binder: inout TermBinder) throws(CQLError) -> Conjunct<Int> {
        var alternatives: [[Conjunct<Int>]] = []
        for clause in disjunction.alternatives {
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
}

extension Relation {
    func rejectInequality() throws(CQLError) {
        if case .compare(.notEqual, _) = predicate {
            throw .invalid(message: "Unsupported \"!=\" relation: \(cqlText)")
        }
    }
}
