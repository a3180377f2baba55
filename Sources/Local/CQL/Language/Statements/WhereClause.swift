package import DataModel

/// Everything after WHERE: relations, disjunctions and custom index expressions, all of which must hold.
package struct WhereClause: Hashable, Sendable {
    package var relations: [Relation]
    package var indexExpressions: [IndexExpression]
    /// Only a SELECT from a table can have any.
    package var disjunctions: [Disjunction] = []

    package init(relations: [Relation] = [], indexExpressions: [IndexExpression] = []) {
        self.relations = relations
        self.indexExpressions = indexExpressions
    }

    /// Adds the relations and disjunctions of a clause in parentheses.
    mutating func append(_ inner: WhereClause) {
        let count: Int = relations.count
        relations += inner.relations
        disjunctions += inner.disjunctions.map {
            Disjunction(alternatives: $0.alternatives, precedingRelationCount: count + $0.precedingRelationCount)
        }
    }

    package var isEmpty: Bool { relations.isEmpty && indexExpressions.isEmpty && disjunctions.isEmpty }
}

/// Two or more clauses joined by OR.
package struct Disjunction: Hashable, Sendable {
    package let alternatives: [WhereClause]
    /// As in `IndexExpression`.
    package let precedingRelationCount: Int
}

/// `expr(index, term)`: a custom expression that only the named index interprets.
package struct IndexExpression: Hashable, Sendable {
    package let index: String
    package let term: Term
    /// The number of relations before it in the text, which determines the order of bind markers.
    package let precedingRelationCount: Int

    package init(index: String, term: Term, precedingRelationCount: Int = 0) {
        self.index = index
        self.term = term
        self.precedingRelationCount = precedingRelationCount
    }
}

/// One restriction of a WHERE clause.
package struct Relation: Hashable, Sendable {
    package let subject: Subject
    package let predicate: Predicate

    package init(_ subject: Subject, _ predicate: Predicate) {
        self.subject = subject
        self.predicate = predicate
    }

    /// The left-hand side of a relation.
    package enum Subject: Hashable, Sendable {
        case column(String)
        /// `(a, b)`: several clustering columns, compared as a tuple.
        case columns([String])
        /// `token(a, b)`.
        case token([String])
        /// `m[key]`.
        case element(column: String, key: Term)
    }
}

/// The operator and operands of a relation in a WHERE clause or of a condition in an IF clause.
package enum Predicate: Hashable, Sendable {
    case compare(ComparisonOperator, Term)
    case isIn(MembershipValues)
    case isNotIn(MembershipValues)
    case contains(Term)
    case containsKey(Term)
    case notContains(Term)
    case notContainsKey(Term)
    case like(Term)
    /// The `:` operator.
    case matches(TextMatchMode, Term)
    case isNotNull
    /// Both bounds are inclusive.
    case between(Term, Term)
}

package enum ComparisonOperator: String, Hashable, Sendable, CaseIterable {
    case equal = "="
    case notEqual = "!="
    case less = "<"
    case lessOrEqual = "<="
    case greater = ">"
    case greaterOrEqual = ">="
}

/// The values after IN.
package enum MembershipValues: Hashable, Sendable {
    case terms([Term])
    /// `IN ?`: the whole list is bound at once.
    case bindMarker(BindMarkerReference)
}
