import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Indexes
@testable import Storage
@testable import TextAnalysis

/// The words that indexes make of text, and what happens to files that have other words.
@Suite struct TextAnalysisTests {
    private static let standard: [String: String] = ["analyzer_class": "StandardAnalyzer"]

    /// The words, separated by bars.
    private func words(_ text: String, _ options: [String: String], className: String = "sai") throws -> [UInt8] {
        let analysis = try #require(
            TermAnalysis(IndexDefinition(name: "i", id: 7, className: className, options: options)))
        return Array(analysis.words(of: [UInt8](text.utf8)).joined(separator: [UInt8(ascii: "|")]))
    }

    @Test(arguments: [
        ("version 3.14, of foo_bar.", "version|3.14|of|foo_bar"), ("it's 'a' b-c 1,000 x,y", "it's|a|b|c|1,000|x|y"),
        ("北京のタワー", "北|京|の|タワー"), ("ภาษาไทย 한국어", "ภาษาไทย|한국어"), ("e\u{301}a __ a a", "\u{E9}a|a"), ("", ""),
    ])
    func textIsSplitAtWordBoundaries(_ text: String, _ expected: String) throws {
        #expect(try words(text, Self.standard, className: IndexDefinition.sasiClass) == [UInt8](expected.utf8))
    }

    @Test(arguments: [("en_US", "news generous dying", "news|generous|die"), ("de", "häuser", "haus")])
    func wordsAreStemmedInTheirLanguage(_ locale: String, _ text: String, _ expected: String) throws {
        var options: [String: String] = Self.standard
        options["tokenization_enable_stemming"] = "true"
        options["tokenization_locale"] = locale
        #expect(try words(text, options, className: IndexDefinition.sasiClass) == [UInt8](expected.utf8))
    }

    @Test func everyLanguageHasAStemmer() {
        #expect(Stemmer.languages.filter { Stemmer(language: $0) == nil }.isEmpty)
    }

    @Test func lettersAreFolded() throws {
        #expect(try words("ΟΔΟΣ οδος Straße", ["case_sensitive": "false"]) == [UInt8]("οδοσ οδοσ straße".utf8))
        #expect(try words("Ｆｕｌｌ ĳ m² Ə «e\u{301}» 北", ["ascii": "true"]) == [UInt8]("Full ij m2 A \"e\" 北".utf8))
        #expect(try words("a\u{307}\u{323}", ["normalize": "true"]) == [UInt8]("\u{1EA1}\u{307}".utf8))
    }

    @Test func aLongRunOfMarksIsNormalizedInPieces() throws {
        let marks: (String, String) = (String(repeating: "\u{301}", count: 30), "\u{323}")
        #expect(try words("1" + marks.0 + marks.1, ["normalize": "true"]) == [UInt8](("1" + marks.0 + marks.1).utf8))
    }

    /// The index has the same ID in both lives, but different terms.
    @Test func filesAndSearchesWithOtherTermsAreNotUsed() throws {
        func table(_ options: [String: String]) -> TableDefinition {
            EngineChange.definition.replacingColumns(
                EngineChange.definition.columns.map { column in
                    guard column.id == EngineChange.a else { return column }
                    var text = ColumnDefinition(name: "a", id: column.id, kind: .regular, type: .text)
                    text.indexes = [IndexDefinition(name: "i", id: 7, className: "sai", options: options)]
                    return text
                })
        }
        let (before, after): (TableDefinition, TableDefinition) = (table([:]), table(["case_sensitive": "false"]))
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a", loopCount: 1)
        let options = StorageOptions(dataDirectory: "/data", commitLogDirectory: "/log")
        try world.run(on: machine.host.loops[0]) {
            let old = try await StorageEngine.open(options, host: machine.host, tables: [before])
            let change = EngineChange(
                key: [1], kind: .insert(row: 0, value: UInt8(ascii: "A"), ttl: 0), timestamp: 100, nowSeconds: 1_000_000
            )
            let written = try #require(old.shards[0].table(EngineChange.table))
            _ = try old.shards[0].apply(change.encoded().span.bytes, to: written)
            try await old.flush()
            await old.close()
        }
        machine.restart()
        try world.run(on: machine.host.loops[0]) {
            let engine = try await StorageEngine.open(options, host: machine.host, tables: [after])
            let table = try #require(engine.shards[0].table(EngineChange.table))
            let index = try #require(table.indexes.first)
            let names: [String] = try await machine.host.disk.list(engine.shards[0].directory.folder)
            #expect(!names.contains { $0.hasSuffix("-7.idx") })
            let lowercase = IndexTerms.range(start: [UInt8(ascii: "a")], end: [UInt8(ascii: "b")])
            var search = IndexCommand(index: index.id, terms: [lowercase], partitions: .all, placeLimit: 10)
            var count: Int?
            if case .places(let rowKeys, isComplete: true, _) = try await table.searchIndex(search) {
                count = rowKeys.count
            }
            #expect(count == 1)
            search.index = 7
            #expect(try await table.searchIndex(search) == .tooMany)
            await engine.close()
        }
    }
}
