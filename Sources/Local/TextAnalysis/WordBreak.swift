import CUTF8Proc

/// The Word_Break property of a code point, and the words of a text (Unicode Standard Annex 29, section 4).
///
/// utf8proc lacks the property, so it is derived from the general category and a list of exceptions. As in Cassandra, each
/// ideograph and hiragana is a word, and so is a run of Thai, Lao, Khmer or another script that is written without spaces.
enum WordBreak {
    case letter, hebrewLetter, numeric, katakana, extendNumLet
    case midLetter, midNum, midNumLet, singleQuote, doubleQuote
    /// Extend, Format and ZWJ.
    case extend
    case ideograph, southeastAsian, other

    /// Calls `consumer` with each word of a text, in order. A word must contain a letter or a digit.
    static func forEachWord(of text: [Int32], _ consumer: (ArraySlice<Int32>) -> Void) {
        let kinds: [WordBreak] = text.map { WordBreak($0) }
        forEachWord(before: kinds.count, kindAt: { (kinds[$0], $0 + 1) }, { consumer(text[$0]) }, emojiEnd: { $0 })
    }

    /// The UTF-8 variant. `consumer` receives the byte range of each word and emoji.
    @inline(__always)
    static func forEachWord(inUTF8 text: UnsafeRawBufferPointer, _ consumer: (Range<Int>) -> Void) {
        kindsInASCII.withUnsafeBufferPointer { (kinds: UnsafeBufferPointer<WordBreak>) in
            @inline(__always)
            func kind(at offset: Int) -> (kind: WordBreak, next: Int) {
                if text[offset] < 0x80 { return (unsafe kinds[Int(text[offset])], offset &+ 1) }
                let (point, next): (Int32, Int) = CodePoints.next(in: text, at: offset)
                return (WordBreak(point), next)
            }
            forEachWord(before: text.count, kindAt: kind, consumer) { Emoji.end(in: text, from: $0) }
        }
    }

    private static let kindsInASCII: [WordBreak] = (0..<0x80).map { WordBreak($0) }

    /// - Parameter kindAt: the kind of the code point at an index, and the index of the next one.
    @inline(__always)
    private static func forEachWord(
        before count: Int, kindAt: (Int) -> (kind: WordBreak, next: Int), _ consumer: (Range<Int>) -> Void,
        emojiEnd: (Int) -> Int
    ) {
        var start: Int = 0
        while start < count {
            var (last, end): (WordBreak, Int) = kindAt(start)
            var isWord: Bool = last.makesWord
            if !isWord, case let next = emojiEnd(start), next > start {
                consumer(start..<next)
                start = next
                continue
            }
            while end < count {
                var (kind, next): (WordBreak, Int) = kindAt(end)
                // WB4: marks and format characters attach to the preceding character.
                if kind == .extend || kind == .letter && last == .letter {
                    end = next
                    continue
                }
                if last.joins(kind) {
                    (last, end) = (kind, next)
                } else {
                    if kind == .other || last == .other { break }
                    while next < count, kindAt(next).kind == .extend { next = kindAt(next).next }
                    guard next < count, last.joins(kindAt(next).kind, across: kind) else {
                        if last == .hebrewLetter, kind == .singleQuote { end = next }  // WB7a
                        break
                    }
                    (last, end) = kindAt(next)
                }
                isWord = isWord || last.makesWord
            }
            if isWord { consumer(start..<end) }
            start = end
        }
    }

    private var isLetter: Bool { self == .letter || self == .hebrewLetter }
    private var isAlphanumeric: Bool { isLetter || self == .numeric }
    private var makesWord: Bool { isAlphanumeric || self == .katakana || self == .ideograph || self == .southeastAsian }

    /// Rules WB5, WB8 to WB10, and WB13 to WB13b.
    private func joins(_ next: WordBreak) -> Bool {
        switch self {
        case .letter, .hebrewLetter, .numeric: next.isAlphanumeric || next == .extendNumLet
        case .katakana: next == .katakana || next == .extendNumLet
        case .extendNumLet: next.isAlphanumeric || next == .katakana || next == .extendNumLet
        case .southeastAsian: next == .southeastAsian
        default: false
        }
    }

    /// Rules WB6, WB7, WB7b, WB7c, WB11 and WB12.
    private func joins(_ next: WordBreak, across middle: WordBreak) -> Bool {
        switch middle {
        case .midLetter: isLetter && next.isLetter
        case .midNum: self == .numeric && next == .numeric
        case .midNumLet, .singleQuote: isLetter && next.isLetter || self == .numeric && next == .numeric
        case .doubleQuote: self == .hebrewLetter && next == .hebrewLetter
        default: false
        }
    }

    init(_ point: Int32) {
        switch point {
        case 0x61...0x7A, 0x41...0x5A: self = .letter
        case 0x20, 0x200B: self = .other
        case 0x22: self = .doubleQuote
        case 0x27: self = .singleQuote
        case 0x2E, 0x2018, 0x2019, 0x2024, 0xFE52, 0xFF07, 0xFF0E: self = .midNumLet
        case 0x3A, 0xB7, 0x387, 0x55F, 0x5F4, 0x2027, 0xFE13, 0xFE55, 0xFF1A: self = .midLetter
        case 0x2C, 0x3B, 0x37E, 0x589, 0x60C, 0x60D, 0x66C, 0x7F8, 0x2044, 0xFE10, 0xFE14, 0xFE50, 0xFE54, 0xFF0C,
            0xFF1B:
            self = .midNum
        case 0x66B: self = .numeric
        case 0x202F: self = .extendNumLet
        case 0xFF9E, 0xFF9F, 0x1F3FB...0x1F3FF: self = .extend
        case 0x2C2...0x2C5, 0x2D2...0x2D7, 0x2DE, 0x2DF, 0x2E5...0x2FF, 0x55A...0x55C, 0x55E, 0x58A, 0x5F3,
            0x24B6...0x24E9, 0xA708...0xA716, 0xA720, 0xA721, 0xA789, 0xA78A, 0xAB5B, 0x1F130...0x1F149,
            0x1F150...0x1F169, 0x1F170...0x1F189:
            self = .letter
        case 0x3031...0x3035, 0x309B, 0x309C, 0x30A0...0x30FA, 0x30FC...0x30FF, 0x31F0...0x31FF, 0x32D0...0x32FE,
            0x3300...0x3357, 0xFF66...0xFF9D, 0x1AFF0...0x1B000, 0x1B120...0x1B122, 0x1B155...0x1B167:
            self = .katakana
        case 0x2E80...0x2FD5, 0x3005...0x3007, 0x3021...0x3029, 0x3038...0x303B, 0x3041...0x3096, 0x309D...0x309F,
            0x3400...0x4DBF, 0x4E00...0x9FFF, 0xF900...0xFAFF, 0x17000...0x18D08, 0x1B001...0x1B2FB, 0x1F200,
            0x20000...0x3FFFD:
            self = .ideograph
        default: self = WordBreak.byCategory(point)
        }
    }

    private static func byCategory(_ point: Int32) -> WordBreak {
        switch utf8proc_category(point) {
        case UTF8PROC_CATEGORY_LU, UTF8PROC_CATEGORY_LL, UTF8PROC_CATEGORY_LT, UTF8PROC_CATEGORY_NL: return .letter
        case UTF8PROC_CATEGORY_MN, UTF8PROC_CATEGORY_MC, UTF8PROC_CATEGORY_ME, UTF8PROC_CATEGORY_CF: return .extend
        case UTF8PROC_CATEGORY_ND: return .numeric
        case UTF8PROC_CATEGORY_PC: return .extendNumLet
        case UTF8PROC_CATEGORY_LM, UTF8PROC_CATEGORY_LO: break
        default: return .other
        }
        switch point {
        case 0x5D0...0x5F2, 0xFB1D...0xFB4F: return .hebrewLetter
        case 0xE00...0xEFF, 0x1000...0x109F, 0x1780...0x17FF, 0x1950...0x19DF, 0x1A20...0x1AAF, 0xA9E0...0xA9FF,
            0xAA60...0xAADF, 0x11700...0x1174F:
            return .southeastAsian
        default: return .letter
        }
    }
}
