/// A term and its location in a text.
package struct TextToken {
    /// Valid only during the callback that receives the token.
    package var term: UnsafeRawBufferPointer
    /// Counts words from 0, including removed ones. For n-gram tokenizers and CJK bigrams it counts characters.
    package var position: Int
    /// The byte range of the text that the term came from.
    package var start: Int
    package var end: Int
    var branch: Branch?
    /// Whether the token only adds to a score, because another one at its position finds the same texts.
    var isOptional: Bool = false

    /// The place of a token among the synonyms that replace one phrase. Lengths count words.
    struct Branch {
        let number: UInt8
        let offset: UInt8
        let length: UInt8
        let longest: UInt8
        /// The number of words that the synonyms replace.
        let replacedLength: UInt8
        /// The number of the replaced phrase itself, if it stays.
        let original: UInt8?
    }
}

extension AnalyzerChain.Tokenizer {
    /// Calls `consumer` with each token, in the order of their positions. No token is empty.
    @inline(__always)
    func forEachToken(in text: UnsafeRawBufferPointer, lengthLimit: Int, _ consumer: (TextToken) -> Void) {
        var position: Int = 0
        func emit(_ range: Range<Int>) {
            let term: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: text[range])
            consumer(TextToken(term: term, position: position, start: range.lowerBound, end: range.upperBound))
            position &+= 1
        }
        func emitWord(_ range: Range<Int>) {
            if range.count <= lengthLimit { return emit(range) }
            for piece in pieces(of: range, in: text, lengthLimit) { emit(piece) }
        }
        switch self {
        case .standard: WordBreak.forEachWord(inUTF8: text, emitWord)
        case .whitespace: Self.forEachRun(in: text, where: { !CodePoints.isWhitespace($0) }, emitWord)
        case .letter: Self.forEachRun(in: text, where: CodePoints.isLetterOrMark, emitWord)
        case .keyword: if !text.isEmpty { emit(0..<text.count) }
        case .grams(let sizes):
            sizes.forEachGram(of: text) { (range: Range<Int>, index: Int) in
                position = index
                emit(range)
            }
        }
    }

    /// Splits a long word. As in Lucene, each piece is the first word among the next `limit` code points.
    @inline(never)
    private func pieces(of word: Range<Int>, in text: UnsafeRawBufferPointer, _ limit: Int) -> [Range<Int>] {
        var (pieces, start): ([Range<Int>], Int) = ([], word.lowerBound)
        while start < word.upperBound {
            var (end, count): (Int, Int) = (start, 0)
            while end < word.upperBound, count < limit {
                (end, count) = (CodePoints.next(in: text, at: end).next, count + 1)
            }
            var first: Range<Int>? = self == .standard ? nil : 0..<(end - start)
            if first == nil {
                WordBreak.forEachWord(inUTF8: UnsafeRawBufferPointer(rebasing: text[start..<end])) {
                    first = first ?? $0
                }
            }
            if let first, first.lowerBound == 0 { pieces.append(start..<(start + first.count)) }
            start = first.map { start + ($0.lowerBound == 0 ? $0.count : $0.lowerBound) } ?? end
        }
        return pieces
    }

    private static func forEachRun(
        in text: UnsafeRawBufferPointer, where isInside: (Int32) -> Bool, _ consumer: (Range<Int>) -> Void
    ) {
        var (start, offset): (Int, Int) = (0, 0)
        while offset < text.count {
            let (point, next): (Int32, Int) = CodePoints.next(in: text, at: offset)
            if !isInside(point) {
                if start < offset { consumer(start..<offset) }
                start = next
            }
            offset = next
        }
        if start < offset { consumer(start..<offset) }
    }
}

extension AnalyzerChain.GramSizes {
    /// Calls `consumer` with the byte range of each n-gram, and the index of its first code point.
    func forEachGram(of text: UnsafeRawBufferPointer, _ consumer: (Range<Int>, Int) -> Void) {
        var (start, index): (Int, Int) = (0, 0)
        while start < text.count {
            var (end, size): (Int, Int) = (start, 0)
            while end < text.count, size < sizes.upperBound {
                end = CodePoints.next(in: text, at: end).next
                size += 1
                if size >= sizes.lowerBound { consumer(start..<end, index) }
            }
            if start == 0, keepsOriginal, end < text.count || size < sizes.lowerBound { consumer(0..<text.count, 0) }
            if isEdge { return }
            (start, index) = (CodePoints.next(in: text, at: start).next, index + 1)
        }
    }
}
