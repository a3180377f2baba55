import DataModel
import Testing

@testable import Definitions
@testable import Query

/// A quote and the combining mark after it are one `Character`, but the quote still counts.
@Suite struct CombiningMarkTests {
    @Test(arguments: ["\u{301}", "\u{E31}", "\u{1F3FD}"])
    func describeDoublesAnApostropheBeforeAMark(mark: String) {
        #expect(StatementText.quoted("a'\(mark)") == "'a''\(mark)'")
    }

    @Test(arguments: ["\u{301}", "\u{E31}", "\u{1F3FD}"])
    func jsonQuotesANameThatBeginsWithAMarkOnce(mark: String) {
        let map: [UInt8] = CollectionValue.map([(key: Array(mark.utf8), value: [0, 0, 0, 1])], keyType: .text)
        let json: String = CQLType.map(.text, .int, isMultiCell: true).json(of: map.span.bytes)
        #expect(json == "{\"\(mark)\": 1}")
        #expect(CQLType.jsonName("\"\(mark)A\"") == "\(mark)A")
    }

    @Test(arguments: ["\u{301}", "\u{E31}", "\u{1F3FD}"])
    func aTupleIsSplitAtAColonBeforeAMark(mark: String) throws {
        let value: [UInt8] = try CQLType.tuple([.text, .text]).valueBytes(ofText: "a\\:\(mark):\(mark)b")
        #expect(value == CollectionValue.tuple([Array("a:\(mark)".utf8), Array("\(mark)b".utf8)]))
    }
}
