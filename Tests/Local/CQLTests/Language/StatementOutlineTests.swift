import DataModel
import Primitives
import Testing

@testable import CQL

@Suite struct StatementOutlineTests {
    private func outline(_ text: String) -> (text: String, gaps: [StatementOutline.Gap])? {
        var outline = StatementOutline()
        guard Array(text.utf8).withUnsafeBytes({ outline.take($0) }) else { return nil }
        return (String(decoding: outline.text.array(), as: UTF8.self), outline.gaps)
    }

    @Test func constantsBecomeMarkers() {
        let text = #"UPDATE k.t2 USING TTL 60 SET "a 1"='x''?',b=NULL, c = ? WHERE d>=-1.5e3;"#
        #expect(outline(text)?.text == #"UPDATE k.t2 USING TTL ? SET "a 1"=?,b=?, c = ? WHERE d>=?;"#)
    }

    @Test(arguments: [
        "a = 1 -- 2", "a = /* 1 */ 2", "a = $$1$$", "a = :b", "a = [1]", "a = 1+2", "a = (int) 1", "a = 1h5m", "a = 'b",
        "a = 1mo", "1",
    ])
    func whatIsNotSimpleHasNone(text: String) {
        #expect(outline(text) == nil)
    }

    @Test func theLimitIsOfTheOutlineAndNotOfItsConstants() {
        let long = String(repeating: "a", count: StatementOutline.byteLimit)
        #expect(outline("a = '\(long)'") != nil && outline(long) == nil)
    }

    @Test func theLexerSeesTheSameWithConstantsInThePlacesOfTheGaps() {
        let pieces =
            #" | | |=|=|,|(|)|<|.|;|a|e|x|P|true|null|1|0|0x|-|'|'a'|"|?|d|m|s|h|ä|a2345678-3f90-4c93-8f61-eabfa4a803e2"#
            .split(separator: "|")
        let kinds: [LiteralKind: Lexeme.Kind] = [
            .string: .string, .integer: .integer, .float: .float, .boolean: .boolean, .uuid: .uuid, .hexadecimal: .blob,
            .duration: .duration,
        ]
        var (generator, constantCount) = (SeededGenerator(seed: 1), 0)
        for _ in 0..<40_000 {
            let text = "a=" + (0...generator.below(7)).map { _ in pieces[generator.below(pieces.count)] }.joined()
            guard let made = outline(text) else { continue }
            let (whole, shape) = (Lexer(Array(text.utf8)), Lexer(Array(made.text.utf8)))
            var gaps = made.gaps[...]
            #expect(whole.lexemes.count == shape.lexemes.count, "\(text)")
            for (one, other) in zip(whole.lexemes, shape.lexemes) {
                switch other.kind == .questionMark ? gaps.popFirst() : nil {
                case .constant(let kind, let range)?:
                    let (before, after) = kind == .string ? (1, 1) : (kind == .hexadecimal ? 2 : 0, 0)
                    #expect(
                        one.kind == kinds[kind]
                            && one.range == (range.lowerBound - before)..<(range.upperBound + after), "\(text)")
                    constantCount += 1
                case .null?: #expect(whole.bytes[one.range].elementsEqual("null".utf8), "\(text)")
                case .marker?, nil: #expect(whole.bytes[one.range] == shape.bytes[other.range], "\(text)")
                }
            }
        }
        #expect(constantCount > 500)
    }
}
