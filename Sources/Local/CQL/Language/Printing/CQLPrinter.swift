/// Prints statements and their parts as CQL text.
struct CQLPrinter {
    static let forParsing = CQLPrinter(quotesNames: true)
    static let forResultNames = CQLPrinter(quotesNames: false)

    /// Whether the text must parse again. Result column names are only displayed, so they are not quoted.
    let quotesNames: Bool

    func name(_ name: String) -> String {
        quotesNames ? Identifier.quotedIfNeeded(name) : name
    }

    /// Prints a name in a position where even an unreserved keyword must be quoted.
    func nameQuotedAsKeyword(_ name: String) -> String {
        guard quotesNames else { return name }
        return Keyword(rawValue: name) == nil ? Identifier.quotedIfNeeded(name) : Identifier.quoted(name)
    }

    func qualified(_ name: QualifiedName) -> String {
        guard let keyspace = name.keyspace else { return self.name(name.name) }
        return self.name(keyspace) + "." + self.name(name.name)
    }

    func qualifiedFunction(_ function: QualifiedName) -> String {
        let isColumnWord = Keyword(rawValue: function.name)?.use == .columnOnly && function.name != "count"
        let last = isColumnWord ? nameQuotedAsKeyword(function.name) : name(function.name)
        guard let keyspace = function.keyspace else { return last }
        return name(keyspace) + "." + last
    }

    func list<Element>(_ elements: [Element], _ text: (Element) -> String) -> String {
        joined(elements, ", ", text)
    }

    func joined<Element>(_ elements: [Element], _ separator: String, _ text: (Element) -> String) -> String {
        elements.map(text).joined(separator: separator)
    }

    func names(_ names: [String]) -> String { list(names, name) }

    func string(_ text: String) -> String { Identifier.stringLiteral(text) }
}
