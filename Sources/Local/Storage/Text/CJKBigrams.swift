/// Turns runs of Chinese, Japanese and Korean characters into overlapping pairs. Other parts of a token pass unchanged.
///
/// An isolated character becomes its own token. Each character has its own position, so phrases work across pairs.
struct CJKBigrams {
    private struct Character {
        let point: Int32
        let position: Int
        let start: Int
        let end: Int
        var isPaired: Bool = false
    }

    private let keepsUnigrams: Bool
    private var last: Character?
    /// The end offset of the token whose final character is `last`. The run continues if the next token starts there.
    private var runEnd: Int = -1
    /// The positions that were added by splitting tokens.
    private var addedCount: Int = 0

    init(keepsUnigrams: Bool) {
        self.keepsUnigrams = keepsUnigrams
    }

    mutating func add(_ token: TextToken, _ take: (TextToken) -> Void) {
        if token.start != runEnd { finish(take) }
        let term: UnsafeRawBufferPointer = token.term
        // If a filter changed the term's length, its offsets do not map to the text, so use the whole token's.
        let isAligned: Bool = term.count == token.end - token.start
        var (offset, position): (Int, Int) = (0, token.position + addedCount)
        while offset < term.count {
            var (point, end): (Int32, Int) = CodePoints.next(in: term, at: offset)
            let isCJK: Bool = CJKBigrams.isCJK(point)
            while !isCJK, end < term.count, case let more = CodePoints.next(in: term, at: end),
                !CJKBigrams.isCJK(more.point)
            {
                end = more.next
            }
            let (first, after): (Int, Int) =
                isAligned ? (token.start + offset, token.start + end) : (token.start, token.end)
            if isCJK {
                add(Character(point: point, position: position, start: first, end: after), take)
            } else {
                finish(take)
                let part: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: term[offset..<end])
                take(TextToken(term: part, position: position, start: first, end: after))
            }
            (offset, position) = (end, position + 1)
        }
        addedCount = position - 1 - token.position
        runEnd = token.end
    }

    /// Ends the current run.
    mutating func finish(_ take: (TextToken) -> Void) {
        if let last, !last.isPaired, !keepsUnigrams { emit(last, nil, take) }
        last = nil
    }

    private mutating func add(_ character: Character, _ take: (TextToken) -> Void) {
        var character: Character = character
        if let last {
            emit(last, character, take)
            character.isPaired = true
        }
        if keepsUnigrams { emit(character, nil, take) }
        last = character
    }

    private func emit(_ first: Character, _ second: Character?, _ take: (TextToken) -> Void) {
        CodePoints.encode(second.map { [first.point, $0.point] } ?? [first.point]).withUnsafeBytes {
            take(TextToken(term: $0, position: first.position, start: first.start, end: (second ?? first).end))
        }
    }

    private static func isCJK(_ point: Int32) -> Bool {
        guard point >= 0x1100 else { return false }
        let isHangul: Bool = point <= 0x11FF || (0x3130...0x318F).contains(point) || (0xAC00...0xD7FF).contains(point)
        return isHangul || WordBreak(point) == .ideograph || WordBreak(point) == .katakana
    }
}
