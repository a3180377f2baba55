/// The special characters of a CSV file, one byte each.
package struct CSVDialect: Equatable, Sendable {
    package var delimiter = UInt8(ascii: ",")
    package var quote = UInt8(ascii: "\"")
    package var escape = UInt8(ascii: "\\")
    /// Whether spaces at the start of a field are dropped when reading.
    package var skipsInitialSpace: Bool = false
    /// Whether the escape character also applies outside quotes when reading.
    var escapesUnquoted: Bool = true
    /// How many lines precede the first row. They need not be CSV.
    package var skippedLineCount: Int = 0

    package init() {}

    /// Whether quotes and escapes are those of cqlsh, which differ from RFC 4180.
    var escapesWithBackslash: Bool { escape == CSVDialect().escape && quote == CSVDialect().quote }

    /// Whether a text must be quoted to be read back unchanged.
    func needsQuotes(_ text: String) -> Bool {
        // At the start of a file, U+FEFF would be read as a byte order mark.
        text.unicodeScalars.first == "\u{FEFF}"
            || text.utf8.contains { byte in
                byte == delimiter || byte == quote || byte == UInt8(ascii: "\n") || byte == UInt8(ascii: "\r")
            }
    }
}

/// One field of a row. Quotes distinguish a value from the null marker with the same text.
package struct CSVField: Equatable, Sendable {
    package let text: String
    package let isQuoted: Bool
    /// The field as it was read, if it has escapes or inner quotes. The error file must not lose them.
    fileprivate(set) var spelling: [UInt8]?
    /// Whether an escape character is where no CSV writer puts one, as in `C:\temp`.
    fileprivate(set) var hasStrayEscape: Bool = false
    /// Whether an escape character may be text, although some writers put one there, as in `"a\,b"`.
    fileprivate(set) var hasDoubtfulEscape: Bool = false
    /// Whether an unquoted field continues after an escaped line feed, as Python's `QUOTE_NONE` writes it.
    fileprivate(set) var hasEscapedLineFeed: Bool = false
    /// Whether text follows the closing quote, as in `"Big" Jim`.
    fileprivate(set) var hasPartialQuotes: Bool = false

    package init(_ text: String, isQuoted: Bool = false) {
        self.text = text
        self.isQuoted = isQuoted
    }

    /// Whether the field begins like `"[\"a`.
    var isEscapedJSON: Bool { [#""[\""#, #""{\""#].contains { spelling?.starts(with: $0.utf8) == true } }
    var hasInitialSpace: Bool { !isQuoted && text.utf8.first == UInt8(ascii: " ") }
}

/// Parses bytes into CSV rows and fields.
///
/// A quoted field may contain delimiters and line breaks; a quote inside it is escaped or doubled. A pure value that
/// reads every byte once, however the input is chunked.
package struct CSVReader {
    private enum CSVParseState {
        case fieldStart, plain, quoted, afterQuote, plainEscape, quotedEscape
    }

    /// The special characters that a field has had so far.
    private struct FieldMarks: Equatable {
        var hasEscape: Bool = false
        var hasEscapedQuote: Bool = false
        var hasEscapedLineFeed: Bool = false
        var hasStrayEscape: Bool = false
        var hasRedundantEscape: Bool = false
        var hasUnescapedQuote: Bool = false
        var hasPartialQuotes: Bool = false
    }

    private let dialect: CSVDialect
    private var bytes: [UInt8] = []
    private var offset = 0
    private var state: CSVParseState = .fieldStart
    private var field: [UInt8] = []
    private var row: [CSVField] = []
    private var isFinished = false
    private var hasCarriageReturn = false
    /// Whether the current field began with a quote, so that it counts even if it is empty.
    private var hasQuotes = false
    /// Counts line breaks, including those inside quotes.
    private var line = 1
    /// The line on which the last row begins, from 1.
    package private(set) var rowLine = 1
    private var nextRowLine = 1
    private var previousByte: UInt8 = 0
    /// The line on which the last quoted field begins.
    private var quoteLine: Int = 1
    /// The line of a quote that is not closed. Neither its row nor any later one is returned.
    package private(set) var unclosedQuoteLine: Int?
    private(set) var hasEscapes: Bool = false
    /// Whether any field so far had a doubled quote, which COPY TO does not combine with escapes.
    private var hasDoubledQuotes: Bool = false
    /// The bytes of the current field, with its quotes and escapes.
    private var spelling: [UInt8] = []
    private var marks: FieldMarks = FieldMarks()

    package init(_ dialect: CSVDialect) {
        self.dialect = dialect
    }

    package mutating func append(_ more: [UInt8]) {
        guard unclosedQuoteLine == nil else { return }
        bytes.removeSubrange(..<offset)
        offset = 0
        bytes.append(contentsOf: more)
    }

    /// Marks the end of the input, which completes a last row without a line break.
    package mutating func finish() {
        isFinished = true
    }

    /// Takes the texts of the next row that is not empty; nil when more bytes are needed.
    package mutating func next() -> [String]? {
        nextFields()?.map(\.text)
    }

    /// Takes the next row that is not empty; nil when more bytes are needed.
    package mutating func nextFields() -> [CSVField]? {
        while offset < bytes.count, unclosedQuoteLine == nil {
            let byte: UInt8 = bytes[offset]
            offset += 1
            let endsCRLF: Bool = hasCarriageReturn && byte == UInt8(ascii: "\n")
            hasCarriageReturn = false
            let isSkipped: Bool = line <= dialect.skippedLineCount
            if byte == UInt8(ascii: "\r") || byte == UInt8(ascii: "\n") && previousByte != UInt8(ascii: "\r") {
                line += 1
            }
            previousByte = byte
            if isSkipped { nextRowLine = line }
            if endsCRLF || isSkipped { continue }
            if step(byte), let row = takeRow() { return row }
            if state != .fieldStart { spelling.append(byte) }
        }
        if isFinished, state == .plainEscape {
            (hasEscapes, marks.hasStrayEscape) = (true, true)
        }
        // The last row ends with a path such as `C:\`, which has swallowed its line feed.
        if isFinished, state == .plain, previousByte == UInt8(ascii: "\n") { marks.hasStrayEscape = true }
        if isFinished, state == .quoted || state == .quotedEscape { unclosedQuoteLine = quoteLine }
        return isFinished && unclosedQuoteLine == nil ? takeRow() : nil
    }

    /// Consumes one byte. Returns true if it ends a row.
    private mutating func step(_ byte: UInt8) -> Bool {
        switch state {
        case .fieldStart:
            if dialect.skipsInitialSpace, byte == UInt8(ascii: " "), byte != dialect.delimiter { return false }
            state = .plain
            if byte == dialect.quote {
                state = .quoted
                hasQuotes = true
                quoteLine = line
                return false
            }
            return stepInPlain(byte)
        case .plain: return stepInPlain(byte)
        case .quoted:
            if byte == dialect.escape, dialect.escape != dialect.quote {
                state = .quotedEscape
            } else if byte == dialect.quote {
                state = .afterQuote
            } else {
                field.append(byte)
            }
        case .afterQuote:
            if byte != dialect.delimiter, byte > UInt8(ascii: " ") { marks.hasUnescapedQuote = true }
            // A doubled quote is a literal quote; anything else ends the quoted part.
            if byte == dialect.quote {
                field.append(byte)
                hasDoubledQuotes = true
                state = .quoted
            } else if line > quoteLine, byte != dialect.delimiter, byte > UInt8(ascii: " ") {
                // Text follows, so this quote opens a field of a later row: the rows between would become one value.
                unclosedQuoteLine = quoteLine
            } else {
                state = .plain
                return stepInPlain(byte)
            }
        case .plainEscape, .quotedEscape:
            (hasEscapes, marks.hasEscape) = (true, true)
            if byte == dialect.quote {
                marks.hasEscapedQuote = true
            } else if byte == UInt8(ascii: "\n"), state == .plainEscape {
                marks.hasEscapedLineFeed = true
            } else if byte != dialect.escape, byte != dialect.delimiter || state != .plainEscape,
                byte != UInt8(ascii: "'")
            {
                marks.hasRedundantEscape = true
                if byte > UInt8(ascii: " "), byte != dialect.delimiter { marks.hasStrayEscape = true }
            }
            field.append(byte)
            state = state == .plainEscape ? .plain : .quoted
        }
        return false
    }

    private mutating func stepInPlain(_ byte: UInt8) -> Bool {
        if byte == dialect.delimiter {
            endField()
        } else if byte == UInt8(ascii: "\n") || byte == UInt8(ascii: "\r") {
            hasCarriageReturn = byte == UInt8(ascii: "\r")
            // A path such as `C:\` has swallowed half of a CRLF.
            if !hasCarriageReturn, spelling.last == UInt8(ascii: "\r") { marks.hasStrayEscape = true }
            return true
        } else if byte == dialect.escape, dialect.escape != dialect.quote, dialect.escapesUnquoted {
            state = .plainEscape
        } else {
            if hasQuotes, byte > UInt8(ascii: " ") { marks.hasPartialQuotes = true }
            field.append(byte)
        }
        return false
    }

    private mutating func endField() {
        var ended: CSVField = CSVField(String(decoding: field, as: UTF8.self), isQuoted: hasQuotes)
        if marks != FieldMarks() || !dialect.escapesUnquoted && field.contains(dialect.escape) {
            let doublesQuotes: Bool = marks.hasUnescapedQuote || hasDoubledQuotes && !marks.hasEscapedQuote
            ended.spelling = spelling
            ended.hasStrayEscape = marks.hasStrayEscape || marks.hasEscape && marks.hasPartialQuotes
            ended.hasDoubtfulEscape = marks.hasRedundantEscape || marks.hasEscape && doublesQuotes
            ended.hasEscapedLineFeed = marks.hasEscapedLineFeed
            if marks.hasEscapedLineFeed, field.last == UInt8(ascii: "\n") { ended.hasDoubtfulEscape = true }
            ended.hasPartialQuotes = marks.hasPartialQuotes
        }
        row.append(ended)
        marks = FieldMarks()
        spelling.removeAll(keepingCapacity: true)
        hasQuotes = false
        field.removeAll(keepingCapacity: true)
        state = .fieldStart
    }

    private mutating func takeRow() -> [CSVField]? {
        rowLine = nextRowLine
        nextRowLine = line
        if row.isEmpty, field.isEmpty, !hasQuotes {
            state = .fieldStart
            return nil
        }
        endField()
        defer { row = [] }
        return row
    }
}

/// Encodes fields as CSV.
package struct CSVWriter {
    private let dialect: CSVDialect
    package private(set) var bytes: [UInt8] = []

    package init(_ dialect: CSVDialect) {
        self.dialect = dialect
    }

    package mutating func write(_ texts: [String]) {
        write(fields: texts.map { CSVField($0) })
    }

    package mutating func write(fields: [CSVField]) {
        for (index, field) in fields.enumerated() {
            if index > 0 { bytes.append(dialect.delimiter) }
            write(field, isAlone: fields.count == 1)
        }
        bytes.append(UInt8(ascii: "\n"))
    }

    /// Takes what was written so far.
    package mutating func take() -> [UInt8] {
        defer { bytes.removeAll(keepingCapacity: true) }
        return bytes
    }

    private mutating func write(_ field: CSVField, isAlone: Bool) {
        if let spelling = field.spelling { return bytes.append(contentsOf: spelling) }
        let text: String = field.text
        // An empty line is not a row, and `\.` ends the rows of standard input.
        let needsQuotes: Bool =
            field.isQuoted || dialect.needsQuotes(text) || isAlone && (text.isEmpty || text == "\\.")
        if needsQuotes { bytes.append(dialect.quote) }
        for byte in text.utf8 {
            if byte == dialect.quote || byte == dialect.escape { bytes.append(dialect.escape) }
            bytes.append(byte)
        }
        if needsQuotes { bytes.append(dialect.quote) }
    }
}
