import CQL

/// Matches the beginning of a statement against `Syntax`, and collects what can come next.
///
/// All parses are followed in parallel, as a set of word positions, so there is no backtracking.
package struct SyntaxMatch {
    /// The keywords that can come next, in the order of the syntax.
    package private(set) var keywords: [String] = []
    /// The placeholders that can come next or are still open.
    package private(set) var placeholders: Set<String> = []
    /// The index of the word that names the statement's table.
    package private(set) var tableIndex: Int?
    private let words: [String]

    private static let arithmetic: Set<String> = ["+", "-", "*", "/", "%"]
    private static let operators: Set<String> = ["=", "<", ">", "!", "+", "-"]

    /// - Parameter words: in lower case, without the word that is being typed.
    package init(_ words: [String]) {
        self.words = words
        _ = ends(of: Syntax.statement, from: [0])
    }

    private mutating func ends(of syntax: Syntax, from starts: Set<Int>) -> Set<Int> {
        if starts.isEmpty { return [] }
        switch syntax {
        case .literal(let text):
            if starts.contains(words.count), text.first?.isLetter == true, !keywords.contains(text) {
                keywords.append(text)
            }
            return Set(starts.filter { word(at: $0) == text.lowercased() }.map { $0 + 1 })
        case .placeholder(let name):
            if let definition = Syntax.definitions[name] { return ends(of: definition, from: starts) }
            return Set(starts.sorted().compactMap { end(of: name, from: $0) })
        case .sequence(let items): return items.reduce(starts) { ends(of: $1, from: $0) }
        case .choice(let items): return items.reduce([]) { $0.union(ends(of: $1, from: starts)) }
        case .list(let item, let separator):
            var all: Set<Int> = []
            var latest: Set<Int> = ends(of: item, from: starts)
            while !latest.isEmpty {
                all.formUnion(latest)
                latest = ends(of: .sequence([.literal(separator), item]), from: latest).filter { !all.contains($0) }
            }
            return all
        }
    }

    private mutating func end(of name: String, from start: Int) -> Int? {
        guard let first = word(at: start) else { return expect(name) }
        if name.hasPrefix("'") { return first.hasPrefix("'") ? start + 1 : nil }
        switch name {
        case "<value>", "<selector>", "<map>", "<number>", "<duration>", "<seconds>", "<microseconds>", "<mask>":
            return endOfExpression(name, from: start)
        case "<operator>":
            let count: Int = words[start...].prefix { SyntaxMatch.operators.contains($0) }.count
            return count > 0 ? start + count : nil
        case "<data_type>":
            guard first == "set" || SyntaxMatch.isName(first) else { return nil }
            return word(at: start + 1) == "<" ? endOfBrackets(name, from: start + 1) : start + 1
        case "<copy_option>": return start + 1
        default:
            guard first.hasPrefix("'") || SyntaxMatch.isName(first) else { return nil }
            if name == "<table>" { tableIndex = start }
            return word(at: start + 1) == "[" ? endOfBrackets("<value>", from: start + 1) : start + 1
        }
    }

    /// Skips constants, names, calls and bracketed values that are joined by arithmetic.
    private mutating func endOfExpression(_ name: String, from start: Int) -> Int? {
        var index: Int = start
        while true {
            if word(at: index) == "-" { index += 1 }
            guard let first = word(at: index)?.first else { return expect(name) }
            let isWord: Bool = first == "'" || first == "?" || Vocabulary.isWordCharacter(first)
            guard isWord || "([{".contains(first) else { return nil }
            if isWord { index += 1 }
            while let next = word(at: index), ["(", "[", "{"].contains(next) {
                guard let end = endOfBrackets(name, from: index) else { return nil }
                index = end
            }
            guard let next = word(at: index), SyntaxMatch.arithmetic.contains(next) else { return index }
            index += 1
        }
    }

    private mutating func endOfBrackets(_ name: String, from start: Int) -> Int? {
        var depth: Int = 0
        for index in start..<words.count {
            if ["(", "[", "{", "<"].contains(words[index]) { depth += 1 }
            if [")", "]", "}", ">"].contains(words[index]) { depth -= 1 }
            if depth == 0 { return index + 1 }
        }
        return expect(words.last == "as" ? "<data_type>" : name)
    }

    /// Records that the words end inside a placeholder, which ends this parse.
    private mutating func expect(_ name: String) -> Int? {
        placeholders.insert(name)
        return nil
    }

    private func word(at index: Int) -> String? {
        guard index < words.count else { return nil }
        return words[index] == "columnfamily" ? "table" : words[index]
    }

    /// The parser knows which words are reserved.
    private static func isName(_ word: String) -> Bool {
        (try? CQLParser.parse("DROP TABLE \(word)")) != nil
    }
}
