extension Statement {
    /// The statement as text that parses to an equal statement, without a semicolon.
    package var cqlText: String { CQLPrinter.forParsing.statement(self) }
}

extension Term {
    /// The term as text that parses to an equal term.
    package var cqlText: String { CQLPrinter.forParsing.term(self) }
}

extension Literal {
    package var cqlText: String { CQLPrinter.forParsing.literal(self) }
}

extension TypeName {
    package var cqlText: String { CQLPrinter.forParsing.type(self) }
}

extension Selector {
    /// The selector as text that parses to an equal selector.
    package var cqlText: String { CQLPrinter.forParsing.selector(self) }

    /// The result column name if there is no alias. Names are unquoted, and functions appear as written, without the
    /// keyspace that they resolve to.
    package var resultName: String { CQLPrinter.forResultNames.selector(self) }
}

extension Relation {
    package var cqlText: String { CQLPrinter.forParsing.relation(self) }
}

extension WhereClause {
    /// The text after WHERE.
    package var cqlText: String { CQLPrinter.forParsing.relations(self) }
}

extension Property {
    package var cqlText: String { CQLPrinter.forParsing.property(self) }
}

extension QualifiedName {
    /// The name with its keyspace, both quoted where needed.
    package var cqlText: String { CQLPrinter.forParsing.qualified(self) }
}
