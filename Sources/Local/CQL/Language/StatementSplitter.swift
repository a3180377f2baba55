/// Splits a stream of text into statements, for shells and scripts.
///
/// A statement ends at a semicolon outside strings, quoted names, comments, `BEGIN BATCH … APPLY BATCH` and `BEGIN
/// TRANSACTION … COMMIT TRANSACTION`. The splitter knows nothing else about the grammar: it never throws and leaves
/// syntax errors to the parser. It reads every byte once, regardless of chunk boundaries.
package struct StatementSplitter {
    /// A complete statement.
    package struct Piece: Hashable, Sendable {
        /// The statement without leading whitespace and comments, and without its semicolon.
        package let text: String
        /// The range of `text` in all input appended so far, in UTF-8 bytes.
        package let range: Range<Int>
    }

    /// The state of the text after the last complete statement.
    package enum Remainder: Hashable, Sendable {
        /// Only whitespace and comments.
        case nothing
        /// A statement without its semicolon, which may be otherwise complete.
        case statement
        /// A batch or a transaction.
        case batch
        case string
        case dollarString
        case quotedName
        case comment
    }

    private enum ScanState {
        case code, word, string, quotedName, dollarString, lineComment, blockComment
    }

    /// The buffered part of the stream, starting at stream offset `base`.
    private var bytes: [UInt8] = []
    private var base = 0
    /// The number of buffered bytes that have already been returned.
    private var consumedCount = 0
    /// The index in `bytes` of the next byte to scan.
    private var offset = 0
    private var scanState: ScanState = .code
    private var wordStart = 0
    /// The start of the current statement. Nil while there have been only whitespace and comments.
    private var start: Int?
    private var batch = BatchProgress()

    package init() {}

    /// Splits a complete text. The text after the last semicolon is classified but not returned.
    package static func split(_ text: String) -> (pieces: [Piece], remainder: Remainder) {
        var splitter = StatementSplitter()
        splitter.append(text)
        var pieces: [Piece] = []
        while let piece = splitter.next() { pieces.append(piece) }
        return (pieces, splitter.remainder)
    }

    package mutating func append(_ text: String) {
        discardConsumed()
        bytes.append(contentsOf: text.utf8)
    }

    /// Returns the next terminated statement, or nil if more input is needed.
    package mutating func next() -> Piece? {
        while offset < bytes.count {
            // Comment and `$$` delimiters have two bytes, so the last byte may have to wait for the next one.
            guard offset + 1 < bytes.count || !needsLookahead(bytes[offset]) else { return nil }
            if let piece = step() { return piece }
        }
        return nil
    }

    /// Returns the remaining text as a final statement without a semicolon, or nil if there is none.
    package mutating func takeRemainder() -> Piece? {
        guard let start = start ?? (offset < bytes.count ? offset : nil) else { return nil }
        var end = bytes.count
        while end > start, Lexer.isWhitespace(bytes[end - 1]) { end -= 1 }
        return emitPiece(start..<end, consuming: bytes.count)
    }

    package var remainder: Remainder {
        switch scanState {
        case .string: return .string
        case .quotedName: return .quotedName
        case .dollarString: return .dollarString
        case .blockComment: return .comment
        case .code, .word, .lineComment:
            guard start != nil || offset < bytes.count else { return .nothing }
            return batch.isOpen ? .batch : .statement
        }
    }

    private func needsLookahead(_ byte: UInt8) -> Bool {
        switch scanState {
        case .code, .word:
            byte == UInt8(ascii: "-") || byte == UInt8(ascii: "/") || byte == UInt8(ascii: "$")
        case .dollarString: byte == UInt8(ascii: "$")
        case .blockComment: byte == UInt8(ascii: "*")
        default: false
        }
    }

    /// Scans one byte or a two-byte delimiter, and returns the statement that ends there, if any.
    private mutating func step() -> Piece? {
        let byte = bytes[offset]
        let following: UInt8 = offset + 1 < bytes.count ? bytes[offset + 1] : 0
        switch scanState {
        case .code: return stepInCode(byte, following)
        case .word:
            if Lexer.isWordByte(byte) {
                offset += 1
            } else {
                batch.sawWord(bytes[wordStart..<offset])
                scanState = .code
            }
        case .string:
            // For splitting, a doubled quote is equivalent to ending one string and starting another.
            if byte == UInt8(ascii: "'") { scanState = .code }
            offset += 1
        case .quotedName:
            if byte == UInt8(ascii: "\"") { scanState = .code }
            offset += 1
        case .dollarString:
            let isEnd = byte == UInt8(ascii: "$") && following == UInt8(ascii: "$")
            if isEnd { scanState = .code }
            offset += isEnd ? 2 : 1
        case .lineComment:
            if byte == UInt8(ascii: "\n") || byte == UInt8(ascii: "\r") { scanState = .code }
            offset += 1
        case .blockComment:
            let isEnd = byte == UInt8(ascii: "*") && following == UInt8(ascii: "/")
            if isEnd { scanState = .code }
            offset += isEnd ? 2 : 1
        }
        return nil
    }

    private mutating func stepInCode(_ byte: UInt8, _ following: UInt8) -> Piece? {
        let pair = (byte, following)
        if Lexer.isWhitespace(byte) {
            offset += 1
            return nil
        }
        if pair == (UInt8(ascii: "-"), UInt8(ascii: "-")) || pair == (UInt8(ascii: "/"), UInt8(ascii: "/")) {
            scanState = .lineComment
            offset += 2
            return nil
        }
        if pair == (UInt8(ascii: "/"), UInt8(ascii: "*")) {
            scanState = .blockComment
            offset += 2
            return nil
        }
        if byte == UInt8(ascii: ";") { return endStatement() }
        if start == nil { start = offset }
        if Lexer.isLetter(byte) {
            wordStart = offset
            scanState = .word
        } else if byte == UInt8(ascii: "'") {
            scanState = .string
        } else if byte == UInt8(ascii: "\"") {
            scanState = .quotedName
        } else if pair == (UInt8(ascii: "$"), UInt8(ascii: "$")) {
            scanState = .dollarString
            offset += 1
        }
        batch.sawSymbol(byte)
        offset += 1
        return nil
    }

    /// Handles a semicolon, which ends the statement unless it is empty or a batch is still open.
    private mutating func endStatement() -> Piece? {
        let semicolon = offset
        offset += 1
        batch.sawSymbol(UInt8(ascii: ";"))
        guard let start, !batch.isOpen else { return nil }
        return emitPiece(start..<semicolon, consuming: offset)
    }

    /// Discards consumed bytes once they fill half of the buffer, so that each byte is moved only a few times.
    private mutating func discardConsumed() {
        guard consumedCount > 0, consumedCount * 2 >= bytes.count else { return }
        bytes.removeSubrange(..<consumedCount)
        base += consumedCount
        offset -= consumedCount
        wordStart -= consumedCount
        start = start.map { $0 - consumedCount }
        consumedCount = 0
    }

    private mutating func emitPiece(_ range: Range<Int>, consuming end: Int) -> Piece {
        let text = String(decoding: bytes[range], as: UTF8.self)
        let piece = Piece(text: text, range: base + range.lowerBound..<base + range.upperBound)
        consumedCount = end
        offset = end
        start = nil
        scanState = .code
        batch = BatchProgress()
        return piece
    }
}

/// Tracks from a statement's words whether it is an unfinished batch or transaction.
private struct BatchProgress {
    private(set) var isOpen = false
    private var wordCount = 0
    private var startsWithBegin = false
    private var lastWordIsApply = false
    private var isTransaction: Bool = false
    private var lastWordIsCommit: Bool = false

    mutating func sawWord(_ word: ArraySlice<UInt8>) {
        wordCount += 1
        if wordCount == 1 { startsWithBegin = spells("begin", word) }
        if startsWithBegin, wordCount == 2, spells("transaction", word) { (isTransaction, isOpen) = (true, true) }
        if isTransaction {
            if lastWordIsCommit, spells("transaction", word) { isOpen = false }
            lastWordIsCommit = spells("commit", word)
            return
        }
        let isBatch = spells("batch", word)
        if startsWithBegin, wordCount <= 3, isBatch, !lastWordIsApply { isOpen = true }
        if isBatch, lastWordIsApply { isOpen = false }
        lastWordIsApply = spells("apply", word)
    }

    /// APPLY and BATCH do not end a batch if a symbol separates them.
    mutating func sawSymbol(_ byte: UInt8) {
        if !Lexer.isLetter(byte) { (lastWordIsApply, lastWordIsCommit) = (false, false) }
    }

    private func spells(_ word: StaticString, _ bytes: ArraySlice<UInt8>) -> Bool {
        guard bytes.count == word.utf8CodeUnitCount else { return false }
        return zip(bytes, word.description.utf8).allSatisfy { $0 | 0x20 == $1 }
    }
}
