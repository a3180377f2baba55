import DataModel
import Primitives
import Testing

@testable import Storage
@testable import TextAnalysis

@Suite struct AnalyzerTests {
    private func terms(_ text: String, _ analyzer: String, isForQueries: Bool = false) throws -> String {
        let chain = try AnalyzerChain.parse(analyzer, isForQueries: isForQueries)
        var terms: [String] = []
        Array(text.utf8).withUnsafeBytes { bytes in
            Analyzer(chain).forEachToken(in: bytes) { terms.append(String(decoding: $0.term, as: UTF8.self)) }
        }
        return terms.joined(separator: "|")
    }

    private static func json(_ tokenizer: String, _ filters: String...) -> String {
        #"{"tokenizer": {"name": "\#(tokenizer)"}, "filters": [\#(filters.joined(separator: ", "))], "charFilters": []}"#
    }

    @Test(arguments: [
        ("STANDARD", "The swift's 3.14 Wi-Fi", "the|swift's|3.14|wi|fi"),
        ("turkish", "İstanbul'da ve Ankara’nın", "istanbul|ankar"), ("standard", "İzmir 👍🏽🇩🇪", "izmir|👍🏽|🇩🇪"),
        ("german", "die Häuser", "haus"),
        (
            json("whitespace", #"{"name": "porterstem"}"#), "us possibly trekking hoping generalization",
            "us|possibl|trek|hope|gener"
        ),
        (json("whitespace", #"{"name": "stop", "args": {"language": "french", "words": "nid"}}"#), "le nid the", "the"),
        (
            json(
                "whitespace", #"{"name": "asciifolding", "args": {"preserveOriginal": true}}"#, #"{"name": "truncate"}"#
            ), "éclair nid", "eclai|éclai|nid"
        ),
        ("simple", "R2D2's Nest", "r|d|s|nest"),
        ("whitespace", " A-b\tc\u{3000}d\u{A0}e ", "A-b|c|d\u{A0}e"),
        ("keyword", "A b", "A b"), ("lowercase", "A b", "a b"), ("ngram", "Abc", "a|ab|abc|b|bc|c"),
        ("english", "The Swift’s migrations are running", "swift|migrat|run"),
        ("french", "L'hirondelle chantait", "hirondel|chant"), ("german", "Häuser", "haus"),
        ("russian", "Птицы", "птиц"), ("turkish", "KUŞLAR IRMAK", "kuş|ırmak"),
        ("standard", "北京のタワー", "北|京|の|タワー"),
        ("cjk", "北京 API를 ﾀﾜ", "北|北京|京|api|를|タ|タワ|ワ"),
    ])
    func builtInAnalyzersMakeTheseTerms(analyzer: String, text: String, expected: String) throws {
        #expect(try terms(text, analyzer) == expected)
    }

    @Test func aCJKQueryHasPairsAndLoneCharacters() throws {
        #expect(try terms("東京都 京 한국어", "cjk", isForQueries: true) == "東京|京都|京|한국|국어")
    }

    @Test(arguments: [
        (json("standard", #"{"name": "lowercase"}"#, #"{"name": "asciifolding"}"#), "Café Ｂ", "cafe|b"),
        (
            json("keyword", #"{"name": "asciifolding"}"#, #"{"name": "length", "args": {"min": 2, "max": 2}}"#), "한й",
            "한й"
        ),
        (json("whitespace", #"{"name": "porterstem"}"#), "generously dogs", "gener|dog"),
        (json("whitespace", #"{"name": "stop", "args": {"words": "a,B", "ignoreCase": true}}"#), "A b c", "c"),
        (json("whitespace", #"{"name": "stop"}"#), "the The", "The"),
        (json("letter", #"{"name": "length", "args": {"min": "2", "max": 3}}"#), "a éé cccc", "éé"),
        (json("standard", #"{"name": "snowballPorter", "args": {"language": "Spanish"}}"#), "cantando", "cant"),
        (json("standard", #"{"name": "edgengram", "args": {"minGramSize": 2, "maxGramSize": 3}}"#), "a nest", "ne|nes"),
        (
            json(
                "standard",
                #"{"name": "ngram", "args": {"minGramSize": 2, "maxGramSize": 2, "preserveOriginal": true}}"#),
            "a egg", "a|eg|egg|gg"
        ),
        (#"{"tokenizer": {"name": "ngram", "args": {"minGramSize": "2", "maxGramSize": "3"}}}"#, "é b", "é |é b| b"),
        (#" {"filters": [{"name": "trim"}]}"#, " a b ", "a b"),
    ])
    func customAnalyzersMakeTheseTerms(analyzer: String, text: String, expected: String) throws {
        #expect(try terms(text, analyzer) == expected)
    }

    @Test(arguments: [
        ("klingon", "there is no analyzer 'klingon'"), ("{}", "needs a tokenizer or a filter"),
        (json("nope"), "there is no tokenizer 'nope'"), (json("standard", #"{"name": "x"}"#), "there is no filter 'x'"),
        (json("standard", #"{"args": {}}"#), "must have the form"),
        (json("standard", #"{"name": "lowercase", "args": {"x": 1}}"#), "has no argument 'x'"),
        (json("standard", #"{"name": "ngram", "args": {"minGramSize": 1, "maxGramSize": 33}}"#), "<= 32"),
        (json("standard", #"{"name": "ngram", "args": {"minGramSize": 3, "maxGramSize": 2}}"#), "needs integers"),
        (#"{"tokenizer": {"name": "ngram", "args": {"minGramSize": "x"}}}"#, "needs integers"),
        (json("ngram", #"{"name": "cjkbigram"}"#), "only one of"),
        (#"{"charFilters": [{"name": "htmlstrip"}]}"#, "charFilters are not supported"),
        (#"{"tokeniser": {"name": "standard"}}"#, "unknown field"),
    ])
    func invalidAnalyzersAreRefusedWithTheCause(analyzer: String, cause: String) throws {
        let error = #expect(throws: InvalidValue.self) { try AnalyzerChain.parse(analyzer, isForQueries: false) }
        #expect(error?.message.contains(cause) == true, "\(error?.message ?? "")")
    }

    @Test(arguments: AnalyzerChain.languages) func everyLanguageHasAStemmer(language: String) throws {
        #expect(try AnalyzerChain.parse(language, isForQueries: false).filters.contains(.stem(language)))
    }

    @Test func aMissingStemmerIsRefused() {
        let error = #expect(throws: InvalidValue.self) {
            try AnalyzerChain(tokenizer: .standard, filters: [.stem("klingon")]).checkStemmers()
        }
        #expect(error?.message.contains("no stemmer for klingon") == true)
    }

    @Test(arguments: [7, 8, 9, 16, 17]) func wordsKeepTheirOrderAndPositions(count: Int) throws {
        let words = (0..<count).map { "w\($0)" }
        var found: [String] = []
        let analyzer = Analyzer(try AnalyzerChain.parse("standard", isForQueries: false))
        Array(words.joined(separator: " ").utf8).withUnsafeBytes { bytes in
            analyzer.forEachToken(in: bytes) {
                found.append("\(String(decoding: $0.term, as: UTF8.self)) \($0.position)")
            }
        }
        #expect(found == words.indices.map { "w\($0) \($0)" })
    }

    @Test func theCacheAndTheASCIIShortcutsChangeNoTerm() throws {
        var random = SeededGenerator(seed: 1)
        let filters = try AnalyzerChain.parse("english", isForQueries: false).filters + [.asciiFolding, .narrowed]
        let (cached, stemmer) = (CachedFilters(filters), Stemmer(language: "english"))
        let parts = ["a", "S", "'s", "ing", "é", "the", "Ａ", "aaaaaaaa"]
        for _ in 0..<20_000 {
            let word = Array((0...random.below(7)).map { _ in parts[random.below(parts.count)] }.joined().utf8)
            let expected = filters.reduce(word) { $0.isEmpty ? $0 : $1.applyToCodePoints($0, stemmer) }
            #expect(word.withUnsafeBytes { [UInt8](cached.term(of: $0)) } == expected)
        }
    }

    @Test func bytesThatAreNotUTF8AreAnalysedWithoutATrap() throws {
        var random = SeededGenerator(seed: 2)
        for name in AnalyzerChain.names + ["english"] {
            let analyzer = Analyzer(try AnalyzerChain.parse(name, isForQueries: false))
            for _ in 0..<500 {
                let text: [UInt8] = (0..<random.below(12)).map { _ in
                    [0x61, 0x20, 0xE5, 0x8C, 0x97, 0xFF][random.below(6)]
                }
                text.withUnsafeBytes { bytes in
                    analyzer.forEachToken(in: bytes) { #expect($0.start < $0.end && $0.end <= text.count) }
                }
            }
        }
    }
}
