import Primitives

/// The probable encoding of a text that is not valid UTF-8.
enum LikelyEncoding: Equatable, Sendable {
    /// UTF-8 with a corrupt sequence.
    case corruptUTF8
    case known(TextEncoding)
    /// An unsupported encoding, such as Shift-JIS or GB18030.
    case unsupported

    /// - Parameters:
    ///   - bytes: the chunk that contains the invalid byte.
    ///   - earlierCount: the number of valid multibyte UTF-8 characters before this chunk.
    ///   - western: the encoding to assume if accented letters occur among ASCII letters.
    init(_ bytes: [UInt8], earlierCount: Int, western: TextEncoding) {
        let (validCount, invalidCount): (Int, Int) = LikelyEncoding.characters(bytes)
        let runs = LetterRuns(bytes)
        if validCount + earlierCount >= max(1, invalidCount) {
            self = .corruptUTF8
        } else if runs.nonWesternCount <= runs.westernCount {
            self = .known(western)
        } else {
            self = runs.areCyrillic ? .known(.windows1251) : .unsupported
        }
    }

    /// Counts the valid multibyte UTF-8 characters and the invalid bytes.
    private static func characters(_ bytes: [UInt8]) -> (valid: Int, invalid: Int) {
        var (valid, invalid, index): (Int, Int, Int) = (0, 0, 0)
        while index < bytes.count {
            let byte: UInt8 = bytes[index]
            let length: Int = byte < 0x80 ? 1 : byte >= 0xF0 ? 4 : byte >= 0xE0 ? 3 : 2
            let character: ArraySlice<UInt8> = bytes[index..<min(bytes.count, index + length)]
            if length == 1 || String(validating: character, as: UTF8.self) != nil {
                valid += length == 1 ? 0 : 1
                index += length
            } else {
                // The end of the chunk may split a character.
                let isTruncated: Bool =
                    character.count < length && character.dropFirst().allSatisfy { $0 & 0xC0 == 0x80 }
                if !isTruncated || byte < 0xC2 { invalid += 1 }
                index += 1
            }
        }
        return (valid, invalid)
    }
}

/// Classifies runs of non-ASCII bytes.
///
/// In Western European languages, an accented letter occurs among ASCII letters. In other scripts, non-ASCII bytes are
/// adjacent or, as in Shift-JIS, at every second position.
private struct LetterRuns {
    private(set) var westernCount = 0
    private(set) var nonWesternCount = 0
    /// The frequency of each byte in the non-Western runs.
    private var counts = [Int](repeating: 0, count: 256)

    init(_ bytes: [UInt8]) {
        var index = 0
        while let start = bytes[index...].firstIndex(where: { $0 >= 0x80 }) {
            var end: Int = start + 1
            while end < bytes.count, bytes[end] >= 0x80 || end + 1 < bytes.count && bytes[end + 1] >= 0x80 { end += 1 }
            add(bytes[start..<end], isInWord: LetterRuns.isInWord(bytes, start..<end))
            index = end
        }
    }

    private mutating func add(_ run: ArraySlice<UInt8>, isInWord: Bool) {
        let letters: [UInt8] = run.filter { $0 >= 0x80 }
        // Accented Western letters start at 0xC0; symbols and quotes are below.
        let isPair: Bool = letters.count == 2 && run.count == 2 && letters[0] != letters[1] && !isInWord
        guard letters.count > 2 || isPair && letters.contains(where: { $0 < 0xC0 }) else {
            westernCount += letters.count
            return
        }
        nonWesternCount += letters.count
        for letter in letters { counts[Int(letter)] += 1 }
    }

    /// Whether two ASCII letters precede or follow the run.
    private static func isInWord(_ bytes: [UInt8], _ run: Range<Int>) -> Bool {
        func areLetters(_ range: Range<Int>) -> Bool {
            range.lowerBound >= 0 && range.upperBound <= bytes.count
                && bytes[range].allSatisfy { (UInt8(ascii: "a")...UInt8(ascii: "z")).contains($0 | 0x20) }
        }
        return areLetters(run.lowerBound - 2..<run.lowerBound) || areLetters(run.upperBound..<run.upperBound + 2)
    }

    /// Whether the runs are Cyrillic in Windows-1251: all letters are at 0xC0 or above, and 0xE0 (а) is frequent,
    /// unlike in Greek, Arabic and KOI8. It is frequent in Hebrew too, but Hebrew has no letters below 0xE0 or above
    /// 0xFA.
    var areCyrillic: Bool {
        let symbolCount: Int = counts[0x80..<0xC0].reduce(0, +)
        let otherCount: Int = counts[0xC0..<0xE0].reduce(0, +) + counts[0xFB...].reduce(0, +)
        return symbolCount * 8 <= nonWesternCount && counts[0xE0] > counts[0xE1] && otherCount > 0
    }
}
