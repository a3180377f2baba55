package import DataModel

/// Converts between values and CSV fields according to the options of a COPY.
package struct CopyValues: Sendable {
    let options: CopyOptions
    private let formatter: ValueFormatter

    package init(_ options: CopyOptions) {
        var formatter = ValueFormatter(isColored: false)
        formatter.isExact = true
        formatter.floatPrecision = options.floatPrecision ?? formatter.floatPrecision
        formatter.doublePrecision = options.doublePrecision ?? formatter.doublePrecision
        formatter.roundsFloats = options.floatPrecision != nil
        formatter.roundsDoubles = options.doublePrecision != nil
        formatter.trueText = options.trueText
        formatter.falseText = options.falseText
        formatter.timeFormat = options.exportFormat
        self.options = options
        self.formatter = formatter
    }

    // MARK: Export

    /// The text of a value, or the null marker.
    package func field(of bytes: [UInt8]?, type: CQLType) -> String {
        csvField(of: bytes, type: type).text
    }

    /// The field of a value. It is quoted where it would otherwise be read as null.
    package func csvField(of bytes: [UInt8]?, type: CQLType) -> CSVField {
        guard let bytes, !bytes.isEmpty || type.kind == .text || type.kind == .ascii || type.kind == .blob else {
            return CSVField(options.null)
        }
        var text: String = formatter.text(of: bytes.span.bytes, type: type).plain
        if CopyValues.isNumber(type) { text = withSeparators(text) }
        if options.escapesFormulas, type == .text || type == .ascii, CopyValues.needsEscape(text.utf8.first) {
            text = "'" + text
        }
        return CSVField(text, isQuoted: text.utf8.elementsEqual(options.null.utf8))
    }

    /// Whether text that begins with this byte is a formula to a spreadsheet, or looks like an escaped one.
    private static func needsEscape(_ first: UInt8?) -> Bool {
        first.map { "=+-@\t\r\n'".utf8.contains($0) } ?? false
    }

    static func isNumber(_ type: CQLType) -> Bool {
        switch type {
        case .tinyint, .smallint, .int, .bigint, .varint, .counter, .float, .double, .decimal: true
        default: false
        }
    }

    private func withSeparators(_ text: String) -> String {
        if options.thousandsSeparator.isEmpty, options.decimalSeparator == "." { return text }
        let sign: Substring = text.prefix { $0 == "-" }
        let whole: Substring = text.dropFirst(sign.count).prefix { $0.isNumber }
        let rest: Substring = text.dropFirst(sign.count + whole.count)
        var grouped = ""
        for (index, digit) in whole.enumerated() {
            if index > 0, (whole.count - index) % 3 == 0 { grouped += options.thousandsSeparator }
            grouped.append(digit)
        }
        return sign + grouped + (rest.hasPrefix(".") ? options.decimalSeparator + rest.dropFirst() : String(rest))
    }

    // MARK: Import

    /// Why a field is not a valid value for its column.
    package struct Fault: Error, Equatable, CustomStringConvertible {
        package let message: String

        package var description: String { message }
    }

    /// The bytes of a value; nil for null.
    package func value(of field: String, type: CQLType) throws(Fault) -> [UInt8]? {
        try value(in: CSVField(field), type: type)
    }

    /// Returns the bytes of a value; nil for null. A quoted null marker is a value if the type can parse it.
    package func value(in field: CSVField, type: CQLType) throws(Fault) -> [UInt8]? {
        var clues: ValueClues = ValueClues()
        return try value(in: field, type: type, &clues)
    }

    func value(in field: CSVField, type: CQLType, _ clues: inout ValueClues) throws(Fault) -> [UInt8]? {
        guard field.text.utf8.elementsEqual(options.null.utf8) else { return try parsed(field.text, type, &clues) }
        guard field.isQuoted, !options.dialect.needsQuotes(options.null) else { return nil }
        if type == .blob, options.hasBase64Blobs == true, field.text.isEmpty { return [] }
        return try? parsed(field.text, type, &clues)
    }

    private func parsed(_ field: String, _ type: CQLType, _ clues: inout ValueClues) throws(Fault) -> [UInt8]? {
        do {
            switch type {
            case .text, .ascii:
                let isEscaped: Bool =
                    options.escapesFormulas && field.utf8.first == UInt8(ascii: "'")
                    && CopyValues.needsEscape(field.utf8.dropFirst().first)
                return try type.valueBytes(ofText: isEscaped ? String(field.unicodeScalars.dropFirst()) : field)
            // For other types, an empty field is always null, whatever the null marker is.
            default:
                let text: String = CopyValues.unquoted(field.unicodeScalars[...])
                let isEmptyBlob: Bool = type == .blob && field.contains("'")
                return text.isEmpty && !isEmptyBlob ? nil : try value(of: text, type, depth: 0, &clues)
            }
        } catch let error as Fault {
            throw error
        } catch {
            throw Fault(field, (error as? InvalidValue)?.message ?? "\(error)")
        }
    }

    /// - Parameter isRewritten: whether the text is part of a value that was JSON or Python.
    private func value(
        of text: String, _ type: CQLType, depth: Int, isRewritten: Bool = false, _ clues: inout ValueClues
    ) throws -> [UInt8] {
        guard depth < 64 else { throw Fault(text, "nested too deeply") }
        switch type {
        case .list, .set, .map, .tuple, .userDefined, .vector:
            // A key of a JSON object is a string, which can hold JSON again.
            let isPython: Bool = depth == 0 && options.hasPythonCollections == true
            guard isPython || (depth == 0 || isRewritten) && ForeignLiteral.isForeign(text, null: options.null) else {
                if depth == 0 { return try cqlComposite(text, type, &clues) }
                return try composite(text, type, depth: depth, isRewritten: isRewritten, &clues)
            }
            // Unquoted text can resemble Python, as in `[None, b'day]`.
            if depth == 0, !isPython, !ForeignLiteral.hasPythonQuotes(text),
                let bytes = try? cqlComposite(text, type, &clues)
            {
                return bytes
            }
            return try composite(ForeignLiteral.rewritten(text), type, depth: depth, isRewritten: true, &clues)
        // Numbers inside other values are written without the separators of the options.
        case _ where depth == 0 && CopyValues.isNumber(type): return try number(text, type, &clues)
        case .boolean where depth > 0 && !text.isEmpty:
            return try (try? scalar(text, type, &clues)) ?? type.valueBytes(ofText: text)
        default: return try scalar(text, type, &clues)
        }
    }

    /// Reads a whole field in the notation of COPY TO, where text may also be unquoted. A failure leaves no clues.
    private func cqlComposite(_ text: String, _ type: CQLType, _ clues: inout ValueClues) throws -> [UInt8] {
        var found: ValueClues = clues
        let bytes: [UInt8] = try composite(text, type, depth: 0, isRewritten: false, &found)
        if found.hasNullWord, !found.hasUnquotedText, text.unicodeScalars.contains("'") {
            throw Fault(text, CopyValues.missingValueReason)
        }
        found.hasLiteralBackslash = text.utf8.contains(UInt8(ascii: "\\"))
        clues = found
        return bytes
    }

    private func checkTextElement(_ bare: Scalars, isRewritten: Bool, _ clues: inout ValueClues) throws(Fault) {
        if CopyValues.hasMissingValue(bare) {
            if isRewritten { throw Fault(String(bare), CopyValues.missingValueReason) }
            clues.hasNullWord = true
        } else if bare.first != "'" || bare.last != "'", case let text = String(bare),
            !["true", "false"].contains(text.lowercased()), bare.contains("x") || Double(text)?.isFinite != true
        {
            if isRewritten || ForeignLiteral.isLiteral(text) { throw Fault(text, "a string in quotes is expected") }
            if case let prefix = bare.prefix(while: { $0 != "'" }), bare.last == "'",
                CopyValues.stringPrefixes.contains(String(prefix).lowercased()), bare.count > prefix.count + 1
            {
                throw Fault(text, "the prefix \(String(prefix)) is not supported; remove it")
            }
            clues.hasUnquotedText = true
        }
        // In `ObjectId('a')` or `'a';'b'`, the quotes belong to a notation that is not understood.
        if bare.count(where: { $0 == "'" }) > (bare.first == "'" ? 3 : 1), !CopyValues.isOneString(bare) {
            clues.remarks.insert(.innerQuotes)
        }
    }

    private func composite(_ text: String, _ type: CQLType, depth: Int, isRewritten: Bool, _ clues: inout ValueClues)
        throws -> [UInt8]
    {
        func part(_ text: Scalars, _ type: CQLType) throws -> [UInt8] {
            let bare: Scalars = CopyValues.trimmed(text)
            try checkElement(bare, type, isRewritten: isRewritten, &clues)
            return try value(of: CopyValues.unquoted(bare), type, depth: depth + 1, isRewritten: isRewritten, &clues)
        }
        func partOrNull(_ text: Scalars, _ type: CQLType) throws -> [UInt8]? {
            let bare = String(CopyValues.trimmed(text))
            if bare.isEmpty || bare.lowercased() == "null" { return nil }
            guard bare.utf8.elementsEqual(options.null.utf8) else { return try part(text, type) }
            // cqlsh writes the null marker here too. It is a value only if COPY TO spells one that way.
            guard type != .text && type != .ascii || bare.hasPrefix("'"), let bytes = try? part(text, type) else {
                return nil
            }
            return formatter.text(of: bytes.span.bytes, type: type, isNested: true).plain == bare ? bytes : nil
        }
        switch type {
        case .list(let element, _):
            return CollectionValue.list(try CopyValues.elements(text).map { try part($0, element) })
        case .set(let element, _):
            return CollectionValue.set(try CopyValues.elements(text).map { try part($0, element) }, of: element)
        case .map(let key, let element, _):
            let entries: [(key: [UInt8], value: [UInt8])] = try CopyValues.entries(text).map { entry in
                (key: try part(entry.key, key), value: try part(entry.value, element))
            }
            try CopyValues.checkKeys(of: entries, in: text)
            return CollectionValue.map(entries, keyType: key)
        case .tuple(let types):
            var texts: [Scalars] = try CopyValues.parts(text)
            if texts.count > types.count, texts.last?.isEmpty == true { texts.removeLast() }
            guard texts.count <= types.count else { throw Fault(text, "too many fields") }
            return CollectionValue.tuple(try zip(texts, types).map { try partOrNull($0, $1) })
        case .userDefined(let definition, _):
            var fields = [[UInt8]?](repeating: nil, count: definition.fieldNames.count)
            for entry in try CopyValues.entries(text) {
                let name: String = CopyValues.unquoted(entry.key)
                guard let index = definition.fieldNames.firstIndex(where: { $0.utf8.elementsEqual(name.utf8) }) else {
                    throw Fault(text, "there is no field \(name)")
                }
                let field: [UInt8]? = try partOrNull(entry.value, definition.fieldTypes[index])
                if let first = fields[index], first != field { throw Fault(text, "\(name) has two values; remove one") }
                fields[index] = field
            }
            return CollectionValue.tuple(fields)
        case .vector(let element, let dimension):
            let elements: [[UInt8]] = try CopyValues.elements(text).map { try part($0, element) }
            guard elements.count == dimension else {
                throw Fault(
                    message: "The length of given vector value '\(elements.count)' is not equal to the vector size "
                        + "from the type definition '\(dimension)'")
            }
            return try CollectionValue.vector(elements, of: element)
        default: return try scalar(text, type, &clues)
        }
    }

    private static func checkKeys(of entries: [(key: [UInt8], value: [UInt8])], in text: String) throws(Fault) {
        var values: [[UInt8]: [UInt8]] = [:]
        for entry in entries {
            if let first = values.updateValue(entry.value, forKey: entry.key), first != entry.value {
                throw Fault(text, "a key has two values; remove one")
            }
        }
    }

    private func checkElement(_ bare: Scalars, _ type: CQLType, isRewritten: Bool, _ clues: inout ValueClues) throws {
        if type == .text || type == .ascii {
            try checkTextElement(bare, isRewritten: isRewritten, &clues)
        } else if bare.elementsEqual("null".unicodeScalars) {
            throw Fault(message: "A collection cannot contain null; remove it")
        } else if type == .blob, options.hasPythonCollections == nil,
            CopyValues.isPythonBytes(String(bare.prefix(2)))
        {
            // The whole field is Python and must be rewritten, or its strings would keep their escapes.
            throw Fault(String(bare), "Python's bytes need COLLECTIONFORMAT = 'python'")
        }
    }

    private func scalar(_ text: String, _ type: CQLType, _ clues: inout ValueClues) throws -> [UInt8] {
        if text.isEmpty, ![.text, .ascii, .blob, .custom].contains(type.kind) {
            throw Fault(message: "An element of type \(type.cqlName) is empty")
        }
        do {
            return try literal(text, type, &clues)
        } catch let error as InvalidValue {
            let normalized: String = PythonSpelling.normalized(text, type: type)
            if normalized == text { throw error }
            return try literal(normalized, type, &clues)
        }
    }

    private func literal(_ text: String, _ type: CQLType, _ clues: inout ValueClues) throws -> [UInt8] {
        switch type {
        case .boolean:
            // The two words may differ only in case.
            if text == options.falseText { return [0] }
            if text.lowercased() == options.trueText.lowercased() { return [1] }
            if text.lowercased() == options.falseText.lowercased() { return [0] }
            if text == "1" || text == "0", options.trueText == "True" { return [text == "1" ? 1 : 0] }
            throw Fault(
                text,
                "it is neither \(options.trueText) nor \(options.falseText); set "
                    + "BOOLSTYLE to match the file")
        case .time where CopyValues.isWholeNumber(text):
            // The server would interpret it as nanoseconds.
            throw Fault(text, "a number is not a valid time; export it from the spreadsheet as hh:mm:ss")
        case .timestamp: return try timestamp(text, &clues)
        case .date: return try date(text, &clues)
        case .tinyint, .smallint, .int, .bigint, .varint, .counter: return try integer(text, type)
        case .blob: return try blob(text, &clues)
        case .float, .double: return try floatingPoint(text, type, &clues)
        case .custom where text.hasPrefix("0x") && !text.contains(":"):
            return try CQLType.blob.valueBytes(ofText: text)
        default: return try type.valueBytes(ofText: text)
        }
    }

    private func number(_ text: String, _ type: CQLType, _ clues: inout ValueClues) throws -> [UInt8] {
        var plain: String = CopyValues.replacing(options.thousandsSeparator, in: text, with: "")
        if options.thousandsSeparator == options.decimalSeparator, plain != text,
            type == .float || type == .double || type == .decimal
        {
            throw Fault(text, "it is ambiguous, because THOUSANDSSEP equals DECIMALSEP")
        }
        if plain != text, !separatesThousands(options.thousandsSeparator, in: text) {
            throw Fault(text, "THOUSANDSSEP '\(options.thousandsSeparator)' does not separate thousands in it")
        }
        if options.decimalSeparator != "." {
            if plain.contains("."), separatesThousands(".", in: plain) {
                throw Fault(text, "'.' is not DECIMALSEP; if it separates thousands, use THOUSANDSSEP = '.'")
            }
            plain = CopyValues.replacing(options.decimalSeparator, in: plain, with: ".")
        }
        return try scalar(plain, type, &clues)
    }

    /// Whether a separator groups the integer part of a number, with three digits last. `0,25` must not become 25.
    private func separatesThousands(_ separator: String, in text: String) -> Bool {
        let groups: [Substring] = text.split(separator: separator, omittingEmptySubsequences: false)
        // The separator in `0,125` or `1234,567` is not a thousands separator either.
        let lead: String = String(groups[0].filter(\.isNumber))
        return groups.last?.prefix(while: \.isNumber).count == 3 && (1...3).contains(lead.count)
            && (lead != "0" || groups.count > 2)
            && groups.dropFirst().dropLast().allSatisfy { (2...3).contains($0.count) }
            && !groups.dropLast().contains { $0.contains(options.decimalSeparator) }
    }

    /// What Python and SQL put before a string.
    private static let stringPrefixes: Set<String> = ["b", "br", "e", "f", "n", "r", "rb", "u", "ur"]
    private static let nullWords: Set<String> = ["nan", "<NA>", "NaT", "None", "null"]
    private static let missingValueReason: String =
        "an element is a missing value; remove it, or quote it if it is text"

    static func isWholeNumber(_ text: String) -> Bool {
        !text.isEmpty && text.allSatisfy { $0.isASCII && $0.isNumber }
    }

    private static func replacing(_ old: String, in text: String, with new: String) -> String {
        guard !old.isEmpty else { return text }
        return String(decoding: Array(text.utf8).replacing(Array(old.utf8), with: Array(new.utf8)), as: UTF8.self)
    }

    // MARK: Nested text

    /// Nested text is split by code points: a `Character` would join a quote with a combining mark after it.
    typealias Scalars = Substring.UnicodeScalarView

    static func trimmed(_ text: Scalars) -> Scalars {
        var text: Scalars = text.drop { $0.properties.isWhitespace }
        while text.last?.properties.isWhitespace == true { text = text.dropLast() }
        return text
    }

    /// Whether all that an element has outside quotes is missing values. NumPy puts no commas between them and strings.
    static func hasMissingValue(_ element: Scalars) -> Bool {
        let pieces: [Scalars] = element.split(separator: "'", omittingEmptySubsequences: false)
        let words: [Scalars] = stride(from: 0, to: pieces.count, by: 2).flatMap {
            pieces[$0].split(whereSeparator: \.properties.isWhitespace)
        }
        return !words.isEmpty && words.allSatisfy { nullWords.contains(String($0)) }
    }

    /// Whether an element has nothing outside its quotes.
    private static func isOneString(_ element: Scalars) -> Bool {
        let pieces: [Scalars] = element.split(separator: "'", omittingEmptySubsequences: false)
        return stride(from: 0, to: pieces.count, by: 2).allSatisfy { pieces[$0].isEmpty }
    }

    /// Returns the text without surrounding whitespace and single quotes.
    private static func unquoted(_ text: Scalars) -> String {
        let bare: Scalars = trimmed(text)
        guard bare.first == "'", bare.dropFirst().last == "'" else { return String(bare) }
        return replacing("''", in: String(bare.dropFirst().dropLast()), with: "'")
    }

    /// Splits a bracketed text into its comma-separated parts.
    private static func parts(_ text: String) throws -> [Scalars] {
        let bare: Scalars = trimmed(text.unicodeScalars[...])
        let pairs: [Unicode.Scalar: Unicode.Scalar] = ["[": "]", "{": "}", "(": ")"]
        guard let open = bare.first, let close = pairs[open], bare.last == close else {
            throw Fault(
                message: "Invalid composite string, it should start and end with matching parentheses: "
                    + FieldExcerpt.of(text))
        }
        let inner: Scalars = bare.dropFirst().dropLast()
        return trimmed(inner).isEmpty ? [] : try split(inner, at: ",")
    }

    private static func elements(_ text: String) throws -> [Scalars] {
        var elements: [Scalars] = try parts(text)
        // cqlsh ignores a comma directly before the bracket, but reads a space there as an element.
        if elements.last?.isEmpty == true { elements.removeLast() }
        if let last = elements.last, trimmed(last).isEmpty { throw Fault(text, "no element follows the last comma") }
        return elements
    }

    private static func entries(_ text: String) throws -> [(key: Scalars, value: Scalars)] {
        try elements(text).map { entry in
            let sides: [Scalars] = try split(entry, at: ":")
            guard sides.count > 1, let first = sides.first else {
                throw Fault(text, "'\(String(entry))' is not a map entry")
            }
            return (key: first, value: entry[first.endIndex...].dropFirst())
        }
    }

    /// Splits at each separator outside quotes and brackets.
    ///
    /// - Throws: `Fault` if an unmatched quote or bracket would join two parts.
    private static func split(_ text: Scalars, at separator: Unicode.Scalar) throws -> [Scalars] {
        var parts: [Scalars] = []
        var (start, depth, isQuoted): (Scalars.Index, Int, Bool) = (text.startIndex, 0, false)
        /// Whether the last quote that opened is inside a word.
        var isApostrophe: Bool = false
        for index in text.indices {
            let scalar: Unicode.Scalar = text[index]
            if scalar == "'", !isQuoted, text[..<index].last != "'" {
                let previous: Unicode.Scalar = text[..<index].last { !$0.properties.isWhitespace } ?? ","
                if previous == "'" { throw Fault(String(text), "a comma is missing between two strings") }
                isApostrophe = !"[{(,:".unicodeScalars.contains(previous)
            }
            if scalar == "'" { isQuoted.toggle() }
            if isQuoted, isApostrophe, scalar == separator { throw Fault(String(text), "a quote is not closed") }
            if isQuoted { continue }
            switch scalar {
            case "[", "{", "(": depth += 1
            case "]", "}", ")": depth -= 1
            case "," where separator == "," && depth < 0: throw Fault(String(text), "a bracket is not matched")
            case separator where depth == 0:
                parts.append(text[start..<index])
                start = text.index(after: index)
            default: break
            }
        }
        if isQuoted || depth != 0, text[start...].contains(separator) {
            throw Fault(String(text), isQuoted ? "a quote is not closed" : "a bracket is not matched")
        }
        parts.append(text[start...])
        return parts
    }
}

extension CopyValues.Fault {
    /// - Parameter reason: may repeat the field, so it is shortened too.
    init(_ field: String, _ reason: String) {
        self.init(message: "Failed to parse \(FieldExcerpt.of(field)) : \(FieldExcerpt.of(reason, limit: 160))")
    }
}
