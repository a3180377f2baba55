import Primitives
import Testing

/// Files as people save them.
@Suite struct TextDecoderTests {
    private func decoded(_ bytes: [UInt8], _ encoding: TextEncoding? = nil) throws -> String {
        String(decoding: try TextDecoder.decode(bytes, encoding), as: UTF8.self)
    }

    private func utf16(_ text: String, isBigEndian: Bool, hasMark: Bool = true) -> [UInt8] {
        ((hasMark ? "\u{FEFF}" : "") + text).utf16.flatMap { unit in
            isBigEndian ? [UInt8(unit >> 8), UInt8(unit & 0xFF)] : [UInt8(unit & 0xFF), UInt8(unit >> 8)]
        }
    }

    @Test func whatATextSaysOfItselfIsBelieved() throws {
        let text = "1,Zoë 雪 😀\n"
        #expect(try decoded(Array(text.utf8)) == text)
        #expect(try decoded([0xEF, 0xBB, 0xBF] + Array(text.utf8)) == text)
        #expect(try decoded(utf16(text, isBigEndian: false)) == text)
        #expect(try decoded(utf16(text, isBigEndian: true)) == text)
        #expect(try decoded([]) == "" && decoded([0xEF, 0xBB, 0xBF]) == "")
    }

    @Test(arguments: [
        (TextEncoding.windows1252, [0x80, 0xE9] as [UInt8], "€é"), (.latin1, [0xE9, 0xDF], "éß"),
        (.latin9, [0xA4, 0xE9], "€é"), (.codePage850, [0x81, 0x82], "üé"), (.macRoman, [0x8E, 0x9F], "éü"),
        (.windows1251, [0xCF, 0xF0], "Пр"), (.windows1250, [0xB9, 0xE8], "ąč"), (.latin2, [0xB1, 0xE8], "ąč"),
    ])
    func otherEncodingsAreReadWhenTheyAreNamed(encoding: TextEncoding, bytes: [UInt8], text: String) throws {
        #expect(try decoded(bytes, encoding) == text)
        #expect(TextEncoding(named: encoding.rawValue.lowercased()) == encoding)
    }

    @Test(arguments: 1...7)
    func piecesMayEndInsideOfACharacter(size: Int) throws {
        let text = "ä雪😀\nx,é\n"
        for bytes in [Array(text.utf8), utf16(text, isBigEndian: false), utf16(text, isBigEndian: true)] {
            var decoder = TextDecoder()
            var result: [UInt8] = []
            for start in stride(from: 0, to: bytes.count, by: size) {
                let end: Int = min(start + size, bytes.count)
                result += try decoder.decode(Array(bytes[start..<end]), isLast: false)
            }
            result += try decoder.decode([], isLast: true)
            #expect(String(decoding: result, as: UTF8.self) == text)
        }
    }

    @Test(
        arguments: [
            (Array("1,Anna\n2,Zo".utf8) + [0xEB, 0x6E], 2, 5, 0xEB, TextEncoding.windows1252),
            (Array("M".utf8) + [0x81] + Array("ller".utf8), 1, 2, 0x81, .codePage850),
            (Array("é\néé".utf8) + [0xC3], 2, 3, 0xC3, .windows1252),
            ([0x31, 0, 0x2C, 0, 0x61, 0], 1, 1, 0, .utf16LittleEndian), ([0, 0x31, 0, 0x2C], 1, 1, 0, .utf16BigEndian),
        ] as [([UInt8], Int, Int, UInt8, TextEncoding)])
    func whatIsNoTextIsToldWithItsPlace(
        bytes: [UInt8], line: Int, column: Int, byte: UInt8, likely: TextEncoding
    ) {
        #expect {
            try TextDecoder.decode(bytes)
        } throws: { error in
            guard let fault = error as? UndecodableText else { return false }
            return fault.line == line && fault.column == column && fault.byte == byte && fault.likelyEncoding == likely
        }
    }

    @Test func halfACharacterOfUTF16IsNoText() {
        #expect(throws: UndecodableText.self) { try TextDecoder.decode([0xFF, 0xFE, 0x31, 0, 0x32]) }
        #expect(throws: UndecodableText.self) { try TextDecoder.decode([0xFF, 0xFE, 0x00, 0xDC, 0x32, 0]) }
    }
}
