import Testing

/// Rules about declarations that no single file shows.
@Suite struct DeclarationTests {
    /// Lines of code of a type with all its extensions; comments and blank lines do not count.
    static let typeLineLimit = 1_200
    /// A recursive-descent parser has one method for each rule of the grammar, and no state but its position.
    static let largerTypes = ["StatementParser": 2_400]

    /// Declared for a library or the compiler, which use them without naming them here.
    static let usedImplicitly: Set<String> = [
        "Program", "insecurePasswordWithoutWarning", "metadataProvider", "OutboundOut", "InboundOut",
        "handleScheduledCallback", "allKeys",
    ]

    private static let modifiers: Set<String> = [
        "public", "package", "internal", "private", "fileprivate", "final", "indirect", "static", "mutating",
        "nonmutating", "consuming", "borrowing", "lazy", "weak", "unowned", "nonisolated", "set",
    ]
    private static let typeKeywords: Set<String> = ["class", "struct", "enum", "actor", "extension"]
    private static let keywords: Set<String> = [
        "class", "struct", "enum", "actor", "protocol", "typealias", "func", "var", "let",
    ]

    private static var sources: [SourceFile] { SourceTree.swift.filter { $0.path.hasPrefix("Sources/") } }

    @Test func typesAreSmallAcrossTheirExtensions() {
        let findings = Self.sizes(Self.sources).compactMap { name, size in
            size.count > Self.largerTypes[name, default: Self.typeLineLimit]
                ? Finding(path: size.path, line: 1, words: "\(name) has \(size.count) lines of code; split it") : nil
        }
        #expect(findings.isEmpty, Comment(rawValue: report(findings)))
    }

    @Test func everyDeclarationIsUsed() {
        let findings = Self.unused(in: Self.sources, usedBy: SourceTree.swift)
        #expect(findings.isEmpty, Comment(rawValue: report(findings)))
    }

    @Test func theRulesFindWhatTheyLookFor() {
        let files = [
            SourceFile(path: "a.swift", text: "package struct Kept {\n    // lost\n    private func lost() {}\n}\n"),
            SourceFile(path: "b.swift", text: "extension Kept {\n\n    public var api: Int { 1 }\n}\n"),
        ]
        #expect(Self.sizes(files)["Kept"]?.count == 2)
        #expect(Self.unused(in: files, usedBy: files).map(\.description) == ["a.swift:3: nothing uses lost"])
    }

    private static func sizes(_ files: [SourceFile]) -> [String: (count: Int, path: String)] {
        var sizes: [String: (count: Int, path: String)] = [:]
        for file in files {
            var type: String?
            for line in file.codeLines {
                if line.hasPrefix("}") {
                    type = nil
                } else if let type {
                    if line.utf8.contains(where: { $0 != 0x20 }) { sizes[type, default: (0, file.path)].count += 1 }
                } else if !line.hasSuffix("}"), let found = declaration(line), typeKeywords.contains(found.keyword) {
                    type = found.name
                }
            }
        }
        return sizes
    }

    /// Declarations whose name stands nowhere else. Public ones are there for other packages.
    private static func unused(in files: [SourceFile], usedBy users: [SourceFile]) -> [Finding] {
        var uses: [String: (count: Int, path: String, index: Int)] = [:]
        for file in users {
            let comments = Set(
                file.lines(containing: ["//"]).filter { $0.line.utf8.drop { $0 == 0x20 }.starts(with: "//".utf8) }
                    .map(\.index))
            for (index, line) in file.lines.enumerated() where !comments.contains(index) {
                for word in TextSearch.words(in: line) { uses[word, default: (0, file.path, index)].count += 1 }
            }
        }
        let singleUses = Dictionary(grouping: uses.values.filter { $0.count == 1 }, by: \.path)
        var findings: [Finding] = []
        for file in files {
            for index in Set(singleUses[file.path, default: []].map(\.index)).sorted() {
                guard let found = declaration(file.codeLines[index]), keywords.contains(found.keyword), !found.isPublic,
                    uses[found.name]?.count == 1, !usedImplicitly.contains(found.name)
                else { continue }
                findings.append(Finding(path: file.path, line: index + 1, words: "nothing uses \(found.name)"))
            }
        }
        return findings
    }

    /// The first two words of a line behind its attributes and modifiers.
    private static func declaration(_ line: Substring) -> (keyword: String, name: String, isPublic: Bool)? {
        let all = line.utf8.split(separator: 0x20).drop { $0.first == UInt8(ascii: "@") }.prefix(6)
            .flatMap { TextSearch.words(in: Substring($0)) }
        let rest = all.drop(while: modifiers.contains)
        guard let keyword = rest.first, let name = rest.dropFirst().first else { return nil }
        return (keyword, name, all.first == "public")
    }
}
