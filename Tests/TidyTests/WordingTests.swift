import Testing

/// The manual, the product's messages and its comments use the terms of Cassandra's documentation.
@Suite struct WordingTests {
    /// Each standard term, with the phrases that it replaces, in lower case.
    static let replacements: [(term: String, phrases: [String])] = [
        ("replication factor", ["number of copies", "numbers of copies"]),
        ("too few replicas", ["too few copies"]),
        ("CPU time", ["processor time"]),
        ("p99 latency", ["answered within"]),
        ("requests per second", ["requests a second"]),
        ("repair", ["mend", "mends", "mending"]),
        ("repaired", ["whole again"]),
        ("compaction is falling behind", ["merges lag"]),
        ("hard link, or alias", ["second name"]),
        ("datacenter", ["data centre", "data centres"]),
        ("compare with", ["held against", "hold against", "holds against"]),
        ("depend on, or signed by", ["stand on", "stands on"]),
        ("unlike Cassandra", ["other than in cassandra"]),
        ("again", ["anew"]),
        ("user-defined function", ["function of users", "functions of users"]),
        ("CHECK constraint", ["condition on values", "conditions on values"]),
        ("NaN", ["number that is none", "near nothing"]),
        ("comma-separated", ["with commas between"]),
        ("ignored", ["taken and not used"]),
        ("a client that, or if you", ["whoever"]),
    ]

    /// The words of each phrase and its term, by the first word.
    private static let phrases: [String: [(words: [String], term: String)]] = Dictionary(
        grouping: replacements.flatMap { entry in
            entry.phrases.map { (words: words(in: $0), term: entry.term) }
        }, by: { $0.words[0] })

    @Test func theManualAndTheWebPagesUseStandardTerms() {
        let prefixes: [String] = [
            "README.md", "docs/", "conf/martlet.yaml", "conf/monitoring/", "Sources/C/CWebAssets/Pages/",
        ]
        let pages = SourceTree.all.filter { file in prefixes.contains { file.path.hasPrefix($0) } }
        let findings = pages.flatMap(Self.findings)
        #expect(findings.isEmpty, Comment(rawValue: report(findings)))
    }

    @Test func stringLiteralsAndCommentsUseStandardTerms() {
        let findings = SourceTree.swift.filter { $0.path.hasPrefix("Sources/") }.flatMap(Self.findings)
        #expect(findings.isEmpty, Comment(rawValue: report(findings)))
    }

    @Test(
        arguments: [
            (#"let x = "Whoever asks""#, [2]), ("// whoever", [2]), ("let whoever = 1", []),
            (#"let x = "\(anew)""#, []),
            (#"let x = "a\nanew""#, [2]), (#"let x = "amend martlet_mending_total""#, []),
            ("let x = \"\"\"\n  fine\n  its processor time\n  \"\"\"", [4]), (#"let x = ["processor", "time"]"#, []),
            ("/// its processor\n    /// time", [2]), ("// processor\nlet b = 2  // time", []), ("/// `mend(_:)`", []),
        ] as [(String, [Int])])
    func aPhraseIsFoundInStringLiteralsAndCommentsOnly(_ code: String, _ lines: [Int]) {
        let file = SourceFile(path: "Sources/Local/Storage/Made.swift", text: "let a = 1\n\(code)\n")
        #expect(Self.findings(in: file).map(\.line) == lines)
    }

    @Test func aPhraseIsFoundInAPage() {
        let page = SourceFile(path: "docs/made.md", text: "# Title\nSet the **number of copies**.\n")
        #expect(report(Self.findings(in: page)) == "docs/made.md:2: number of copies — write: replication factor")
    }

    /// A comment without the identifiers that it quotes in backticks.
    private static func prose(_ comment: String) -> String {
        guard !TextSearch.indicesOfLines(in: comment, containing: ["`"]).isEmpty else { return comment }
        let parts = comment.utf8.split(separator: UInt8(ascii: "`"), omittingEmptySubsequences: false)
        return stride(from: 0, to: parts.count, by: 2).map { String(Substring(parts[$0])) }.joined(separator: " _ ")
    }

    /// An underscore joins words, so that names of metrics and settings pass.
    private static func words(in text: String) -> [String] {
        let isASCII: Bool = text.utf8.count == text.utf16.count
        return isASCII
            ? TextSearch.words(in: text[...])
            : text.split { !$0.isLetter && !$0.isNumber && $0 != "_" }.map(String.init)
    }

    private static func findings(in file: SourceFile) -> [Finding] {
        let texts: [(line: Int, text: String)] =
            file.mask.map { $0.literals + $0.comments.map { ($0.line, prose($0.text)) } }
            ?? file.lines.enumerated().map { ($0.offset + 1, String($0.element)) }
        var found: [Finding] = []
        for (line, text) in texts {
            let words: [String] = words(in: text.lowercased())
            for (index, word) in words.enumerated() {
                guard let candidates = phrases[word] else { continue }
                for phrase in candidates where words[index...].starts(with: phrase.words) {
                    let advice = "\(phrase.words.joined(separator: " ")) — write: \(phrase.term)"
                    found.append(Finding(path: file.path, line: line, words: advice))
                }
            }
        }
        return found
    }
}
