/// The special characters of a CSV file, one byte each.
package struct CSVDialect: Equatable, Sendable {
    package var delimiter = UInt8(ascii: ",")
    package var quote = UInt8(ascii: "\"")
    package var escape = UInt8(ascii: "\\")
    /// Whether spaces at the start of a field are dropped when reading.
    package var skipsInitialSpace: Bool = false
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

    package init(_ text: String, isQuoted: Bool = false) {
        self.text = text
        self.isQuoted = isQuoted
    }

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
    private var firstEscapeLine: Int?
    /// Whether a quoted field contains a quote that is not escaped, which COPY TO never writes.
    private var hasUnescapedQuotes: Bool = false
    /// The first line on which the escape character precedes a character that needs none, as in `C:\temp`.
    private var redundantEscapeLine: Int?
    /// The first line with text after a closing quote, as in `"Big" Jim`. Those quotes are dropped.
    private(set) var droppedQuoteLine: Int?

    var hasEscapes: Bool { firstEscapeLine != nil }
    /// The first line with an escape character that was probably meant as text.
    var strayEscapeLine: Int? { redundantEscapeLine ?? (hasUnescapedQuotes ? firstEscapeLine : nil) }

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
        }
        if isFinished, state == .plainEscape {
            firstEscapeLine = firstEscapeLine ?? line
            redundantEscapeLine = redundantEscapeLine ?? line
        }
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
            if byte != dialect.delimiter, byte > UInt8(ascii: " ") { hasUnescapedQuotes = true }
            // A doubled quote is a literal quote; anything else ends the quoted part.
            if byte == dialect.quote {
                field.append(byte)
                state = .quoted
            } else if line > quoteLine, byte != dialect.delimiter, byte > UInt8(ascii: " ") {
                // Text follows, so this quote opens a field of a later row: the rows between would become one value.
                unclosedQuoteLine = quoteLine
            } else {
                state = .plain
                return stepInPlain(byte)
            }
        case .plainEscape, .quotedEscape:
            firstEscapeLine = firstEscapeLine ?? line
            if redundantEscapeLine == nil, byte != dialect.escape, byte != dialect.quote, byte != dialect.delimiter {
                redundantEscapeLine = byte == UInt8(ascii: "\n") || byte == UInt8(ascii: "\r") ? line - 1 : line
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
            return true
        } else if byte == dialect.escape, dialect.escape != dialect.quote {
            state = .plainEscape
        } else {
            if hasQuotes, droppedQuoteLine == nil, byte > UInt8(ascii: " ") { droppedQuoteLine = line }
            field.append(byte)
        }
        return false
    }

    private mutating func endField() {
        row.append(CSVField(String(decoding: field, as: UTF8.self), isQuoted: hasQuotes))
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
