import Shell

/// The completion context at the cursor, derived from the preceding text.
///
/// A pure value: the caller looks up schema names over its connection.
package struct Completion: Equatable, Sendable {
    /// The part of a word that has been typed.
    package let prefix: String
    package let subject: CompletionSubject
    /// Whether the cursor is inside a string, which a completion closes.
    package let isInString: Bool
    /// The keywords that are possible besides the names of `subject`.
    private var otherKeywords: [String] = []

    /// - Parameters:
    ///   - text: the statement so far, up to the cursor.
    ///   - following: the text after the cursor, which may name the table of a SELECT.
    package init(text: String, following: String = "") {
        let spans: TextSpans = TextSpans(text)
        var raw: [String] = Completion.words(spans)
        if let end = raw.lastIndex(of: ";") { raw.removeSubrange(...end) }
        let open: TextSpans.Kind? = spans.isOpen ? spans.spans.last?.kind : nil
        self.isInString = open == .string
        let isInsideWord: Bool = open != nil || text.last.map { Vocabulary.isWordCharacter($0) || $0 == "." } ?? false
        let last: String = isInsideWord ? raw.popLast() ?? "" : ""
        let levelWordCount: Int = LevelPrefix.clauses(atStartOf: raw).joined().count
        raw.removeFirst(levelWordCount)
        var words: [String] = raw.map { $0.lowercased() }
        if words.first == "desc" { words[0] = "describe" }
        let parts: [Substring] = last.split(separator: ".", maxSplits: 1, omittingEmptySubsequences: false)
        let keyspace: String? = parts.count == 2 ? Completion.name(parts[0]) : nil
        self.prefix = String(isInString ? last.dropFirst() : parts.last ?? "")
        if open == .comment {
            self.subject = .keywords([])
        } else if isInString {
            self.subject = Completion.subjectInString(words)
        } else if words.isEmpty {
            self.subject = .keywords(levelWordCount > 0 ? LevelPrefix.verbs : Vocabulary.statementStarts)
        } else if let subject = Completion.commandSubject(words) {
            self.subject = subject
        } else {
            let match: SyntaxMatch = SyntaxMatch(words)
            let table: String? =
                match.tableIndex.map { raw[$0] }
                ?? Completion.words(TextSpans(following)).drop { $0.lowercased() != "from" }.dropFirst().first
            let keywords: [String] =
                keyspace == nil ? match.keywords + Completion.builtIns(match, words, hasPrefix: !prefix.isEmpty) : []
            let names: CompletionSubject? = Completion.names(match.placeholders, keyspace: keyspace, table: table)
            self.subject = names ?? .keywords(keywords)
            if names != nil { self.otherKeywords = keywords }
        }
    }

    /// - Parameter words: the statement up to the string.
    private static func subjectInString(_ words: [String]) -> CompletionSubject {
        let isCopy: Bool = words.first == "copy" && (words.last == "from" || words.last == "to")
        if isCopy || words == ["source"] || words == ["capture"] { return .files }
        return .keywords(optionTexts(words))
    }

    /// The names from the schema that fit the expected placeholders.
    private static func names(_ expected: Set<String>, keyspace: String?, table: String?) -> CompletionSubject? {
        if expected.contains("<keyspace>") { return .keyspaces }
        if expected.contains("<table>") { return .tables(keyspace: keyspace) }
        if expected.contains("<index>") { return .indexes(keyspace: keyspace) }
        if expected.contains("<role>") { return .roles }
        if !expected.isDisjoint(with: ["<type>", "<data_type>"]) { return .types(keyspace: keyspace) }
        let parts: [String] = (table ?? "").split(separator: ".", maxSplits: 1).map { name($0) }
        guard !expected.isDisjoint(with: ["<column>", "<selector>"]), let last = parts.last else { return nil }
        return .columns(keyspace: parts.count == 2 ? parts[0] : nil, table: last)
    }

    /// A name as the schema stores it.
    private static func name(_ word: Substring) -> String {
        word.hasPrefix("\"") ? CommandWords.unquoted(String(word)) : word.lowercased()
    }

    /// Splits the text into strings, dotted names and single symbols.
    private static func words(_ text: TextSpans) -> [String] {
        var words: [String] = [""]
        for span in text.spans {
            switch span.kind {
            case .comment: words.append("")
            case .string: words += [span.text.hasPrefix("$") ? "'" + span.text : span.text, ""]
            case .quotedName: words[words.count - 1] += span.text
            case .code:
                for character in span.text {
                    if Vocabulary.isWordCharacter(character) || character == "." {
                        words[words.count - 1].append(character)
                    } else {
                        words += character.isWhitespace ? [""] : [String(character), ""]
                    }
                }
            }
        }
        return words.filter { !$0.isEmpty }
    }

    /// Returns the distinct candidates that start with the typed prefix, in order. Keywords follow its letter case.
    package func matching(_ candidates: [String]) -> [String] {
        if subject == .files { return candidates.filter { $0.hasPrefix(prefix) } }
        let lower: String = prefix.lowercased()
        let isLowerCase: Bool = prefix.first?.isLowercase ?? false
        var found: [String] = []
        for candidate in candidates + otherKeywords {
            // A name that needs quotes is also found without them.
            guard [lower, "\"" + lower].contains(where: candidate.lowercased().hasPrefix) else { continue }
            let isKeyword: Bool = candidate == candidate.uppercased() && !candidate.hasPrefix("\"")
            let shown: String = isKeyword && isLowerCase ? candidate.lowercased() : candidate
            if !found.contains(shown) { found.append(shown) }
        }
        return found
    }

    package static func commonPrefix(_ candidates: [String]) -> String {
        guard var common = candidates.first else { return "" }
        for candidate in candidates.dropFirst() {
            while !candidate.hasPrefix(common) { common.removeLast() }
        }
        return common
    }
}
