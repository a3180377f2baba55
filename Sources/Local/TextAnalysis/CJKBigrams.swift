/// Turns runs of Chinese, Japanese and Korean characters into overlapping pairs. Other parts of a token pass unchanged.
///
/// An isolated character becomes its own token. Each character has its own position, so phrases work across pairs.
struct CJKBigrams {
    private struct CJKCharacter {
        let codePoint: Int32
        let position: Int
        let start: Int
        let end: Int
        var isPaired: Bool = false
    }

    private let keepsUnigrams: Bool
    private var last: CJKCharacter?
    /// The end offset of the token whose final character is `last`. The run continues if the next token starts there.
    private var runEnd: Int = -1
    /// The positions that were added by splitting tokens.
    private var addedCount: Int = 0

    init(keepsUnigrams: Bool) {
        self.keepsUnigrams = keepsUnigrams
    }

    mutating func add(_ token: TextToken, _ consumer: (TextToken) -> Void) {
        if token.start != runEnd { finish(consumer) }
        let term: UnsafeRawBufferPointer = token.term
        // If a filter changed the term's length, its offsets do not map to the text, so use the whole token's.
        let isAligned: Bool = term.count == token.end - token.start
        var (offset, position): (Int, Int) = (0, token.position + addedCount)
        while offset < term.count {
            var (codePoint, end): (Int32, Int) = CodePoints.next(in: term, at: offset)
            let isCJK: Bool = CJKBigrams.isCJK(codePoint)
            while !isCJK, end < term.count, case let following = CodePoints.next(in: term, at: end),
                !CJKBigrams.isCJK(following.point)
            {
                end = following.next
            }
            let (startOffset, endOffset): (Int, Int) =
                isAligned ? (token.start + offset, token.start + end) : (token.start, token.end)
            if isCJK {
                add(
                    CJKCharacter(codePoint: codePoint, position: position, start: startOffset, end: endOffset), consumer
                )
            } else {
                finish(consumer)
                let part: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: term[offset..<end])
                consumer(TextToken(term: part, position: position, start: startOffset, end: endOffset))
            }
            (offset, position) = (end, position + 1)
        }
        addedCount = position - 1 - token.position
        runEnd = token.end
    }

    /// Ends the current run.
    mutating func finish(_ consumer: (TextToken) -> Void) {
        if let last, !last.isPaired, !keepsUnigrams { emit(last, nil, consumer) }
        last = nil
    }

    private mutating func add(_ character: CJKCharacter, _ consumer: (TextToken) -> Void) {
        var character: CJKCharacter = character
        if let last {
            emit(last, character, consumer)
            character.isPaired = true
        }
        if keepsUnigrams { emit(character, nil, consumer) }
        last = character
    }

    private func emit(_ first: CJKCharacter, _ second: CJKCharacter?, _ consumer: (TextToken) -> Void) {
        CodePoints.encode(second.map { [first.codePoint, $0.codePoint] } ?? [first.codePoint]).withUnsafeBytes {
            consumer(TextToken(term: $0, position: first.position, start: first.start, end: (second ?? first).end))
        }
    }

    private static func isCJK(_ codePoint: Int32) -> Bool {
        guard codePoint >= 0x1100 else { return false }
        let isHangul: Bool =
            codePoint <= 0x11FF || (0x3130...0x318F).contains(codePoint) || (0xAC00...0xD7FF).contains(codePoint)
        return isHangul || WordBreak(codePoint) == .ideograph || WordBreak(codePoint) == .katakana
    }
}
