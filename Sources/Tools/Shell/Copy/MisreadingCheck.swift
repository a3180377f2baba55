import DataModel

/// Rejects rows that COPY FROM knows it would change.
///
/// Suspicion alone never fails a row: the value is read as the options say, with a warning that names the other option.
struct MisreadingCheck {
    static let literalBackslashes: CopySetting = CopySetting("escape", "\"")
    /// Milliseconds after the year 9999, which COPY TO writes as a number.
    private static let lateMilliseconds: PartialRangeFrom<Int> = 253_402_300_800_000...

    private let options: CopyOptions
    private var rowCount: Int = 0
    private var spacedRowCount: Int = 0
    /// Whether a row has a space before a text and before a value of another type, which COPY TO never writes.
    private var hasSpacedValues: Bool = false
    private var hasStrayEscapes: Bool = false
    /// Where each doubt first arose.
    private var headerLocation: String?
    private var repeatedHeaderLocation: String?
    private var escapeLocation: String?
    private var hexLocation: String?
    private var nullWordLocation: String?
    private var remarkLocations: [ValueClues.Remark: String] = [:]
    /// The first timestamp that looks like seconds or a date, with its location.
    private var doubtfulTimestamp: String?
    private var base64Location: String?
    /// By field index, the one notation of the current file's blobs. The sample decides it, or else the first value.
    private var isBase64: [Int: Bool] = [:]
    private var hasMixedBlobs: Bool = false
    /// Whether a collection has a backslash that is text in CQL and an escape in Python.
    private(set) var hasPythonEscapes: Bool = false
    private var lateTimestamp: Int?
    /// The likely formats of all numeric timestamps; nil means milliseconds.
    private var timestampFormats: Set<String?> = []

    init(_ options: CopyOptions) {
        self.options = options
    }

    /// Finds the columns of a file that have Base64 or hexadecimal blobs, before any of its rows is written.
    mutating func beginFile(sample: [[CSVField]], _ source: CopyRows) {
        var votes: [Int: Int] = [:]
        for fields in sample {
            for (index, found) in (try? source.row(fields, timestamp: 0))?.clues ?? [] {
                if found.hasBase64 { votes[index, default: 0] += 1 }
                // Any word or typo can be Base64, but Base64 rarely looks like ordinary hexadecimal.
                if found.hasHex { votes[index, default: 0] -= found.hasDoubtfulHex ? 1 : 10 }
            }
        }
        isBase64 = votes.mapValues { $0 >= 0 }
    }

    /// Converts a row, unless it would be misread.
    mutating func row(_ fields: [CSVField], _ source: CopyRows, timestamp: Int64, location: () -> String)
        throws(CopyValues.Fault) -> CopyRow
    {
        rowCount += 1
        if fields.count == source.fieldCount {
            noteSpaces(fields, source)
            for marker in source.markers {
                try check(fields[marker.index], marker.type, isAlone: fields.count == 1, location)
            }
        } else if fields.contains(where: { $0.hasStrayEscape || $0.hasDoubtfulEscape || $0.hasEscapedLineFeed }) {
            try rejectEscape()
        }
        let row: CopyRow = try source.row(fields, timestamp: timestamp)
        for clue in row.clues { try checkBlobs(clue.found, at: clue.index) }
        for clue in row.clues { note(clue.found, location) }
        noteNames(fields, source, location)
        return row
    }

    /// The settings that select the likely reading.
    var remedies: [CopySetting] {
        var settings: [CopySetting] = []
        // With stray escapes, the dry run chooses between ESCAPE and ESCAPEUNQUOTED.
        if escapeLocation != nil, !hasStrayEscapes { settings.append(Self.literalBackslashes) }
        if headerLocation != nil { settings.append(CopySetting("header", "true")) }
        if spacedRowCount * 2 > rowCount { settings.append(CopySetting("skipinitialspace", "true")) }
        if let timestampRemedy { settings.append(timestampRemedy) }
        if hasMixedBlobs { settings.append(CopySetting("blobformat", "base64")) }
        if nullWordLocation != nil { settings.append(CopySetting("collectionformat", "python")) }
        return settings
    }

    /// Lines for standard error.
    var warnings: [String] {
        let timeAdvice: String = timestampRemedy.map { "use " + CopySetting.clause([$0]) } ?? "set TIMESTAMPUNIT"
        let doubts: [String?] = [
            escapeLocation.map {
                "backslashes were dropped as escape characters, first in \($0). To keep them, use ESCAPE = '\"'"
            },
            headerLocation.map {
                "the column names in \($0) were read as data. To read them as a header, use HEADER = true"
            },
            repeatedHeaderLocation.map { "the column names in \($0) were read as data. Remove that line" },
            hexLocation.map { "a blob in \($0) was read as hexadecimal. If that is wrong, use BLOBFORMAT = 'base64'" },
            base64Location.map {
                "blobs were read as Base64, first in \($0). If that is wrong, use BLOBFORMAT = 'hex'"
            },
            nullWordLocation.map {
                "a word such as None in \($0) was read as text. If it means null, use COLLECTIONFORMAT = 'python'"
            },
            doubtfulTimestamp.map { "the timestamp \($0) was read as milliseconds. If that is wrong, \(timeAdvice)" },
        ]
        var texts: [String] = doubts.compactMap { $0 }
        texts += ValueClues.Remark.allCases.compactMap { remarkLocations[$0].map($0.warning) }
        if hasSpacedValues || spacedRowCount * 2 > rowCount {
            texts.append("text values begin with a space. To remove it, use SKIPINITIALSPACE = true")
        }
        if hasPythonEscapes {
            texts.append("backslashes in collections were kept. If they are escapes, use COLLECTIONFORMAT = 'python'")
        }
        if let lateTimestamp {
            texts.append("the timestamp \(lateTimestamp) is after the year 9999. If that is wrong, set TIMESTAMPUNIT")
        }
        return texts.map { "Warning: \($0).\n" }
    }

    private var timestampRemedy: CopySetting? {
        guard timestampFormats.count == 1, case let format?? = timestampFormats.first,
            !options.specifies("datetimeformat")
        else { return nil }
        return CopySetting("datetimeformat", format)
    }

    private var hasDefaultEscape: Bool { options.dialect.escapesWithBackslash && !options.isEscapeChosen }

    private mutating func note(_ clues: ValueClues, _ location: () -> String) {
        if clues.hasBase64, base64Location == nil { base64Location = location() }
        if clues.hasDoubtfulHex, hexLocation == nil { hexLocation = location() }
        if clues.hasNullWord, nullWordLocation == nil, options.hasPythonCollections == nil {
            nullWordLocation = location()
        }
        for remark in clues.remarks where remarkLocations[remark] == nil { remarkLocations[remark] = location() }
        for number in clues.numericTimestamps {
            let format: String? = CopyValues.likelyFormat(of: number)
            timestampFormats.insert(format)
            if format != nil, doubtfulTimestamp == nil { doubtfulTimestamp = "\(number) in \(location())" }
            if lateTimestamp == nil, Self.lateMilliseconds.contains(number) { lateTimestamp = number }
        }
        if clues.hasLiteralBackslash, options.dialect.escape == options.dialect.quote,
            options.hasPythonCollections == nil
        {
            hasPythonEscapes = true
        }
    }

    /// - Parameter isAlone: whether rows have one field, so that an escaped line feed can join two unnoticed.
    private mutating func check(_ field: CSVField, _ type: CQLType, isAlone: Bool, _ location: () -> String)
        throws(CopyValues.Fault)
    {
        guard let spelling = field.spelling else { return }
        // Python's bytes and JSON have their own escapes.
        let hasOwnEscapes: Bool =
            type == .blob && field.text.hasPrefix("b'") && spelling.contains(options.dialect.escape)
            || field.hasDoubtfulEscape && !type.parts.isEmpty
                && ForeignLiteral.isForeign(field.text, null: options.null)
        // With NULL = 'N', `\N` is null as intended.
        if hasOwnEscapes || field.hasStrayEscape && (options.null.isEmpty || field.text != options.null) {
            try rejectEscape()
        }
        if field.hasPartialQuotes {
            throw CopyValues.Fault(message: "Quotes around part of a field would be dropped. Quote the whole field")
        }
        if field.hasDoubtfulEscape || isAlone && field.hasEscapedLineFeed, escapeLocation == nil, hasDefaultEscape {
            escapeLocation = location()
        }
    }

    private mutating func rejectEscape() throws(CopyValues.Fault) {
        guard hasDefaultEscape else { return }
        hasStrayEscapes = true
        throw CopyValues.Fault(
            message: "A backslash would be dropped. To keep it, use ESCAPE = '\"' (for pandas, with "
                + "COLLECTIONFORMAT = 'python'), or ESCAPEUNQUOTED = false for DSBulk. To drop it, use ESCAPE = '\\'")
    }

    private mutating func checkBlobs(_ clues: ValueClues, at index: Int) throws(CopyValues.Fault) {
        guard clues.hasBase64 || clues.hasHex else { return }
        let isBase64Column: Bool = isBase64[index] ?? clues.hasBase64
        isBase64[index] = isBase64Column
        if isBase64Column, clues.hasHex {
            hasMixedBlobs = true
            throw CopyValues.Fault(
                message:
                    "A blob would be read as hexadecimal, but its column has Base64. If all are, use BLOBFORMAT = 'base64'"
            )
        }
        if !isBase64Column, clues.hasBase64 {
            throw CopyValues.Fault(
                message:
                    "A blob is not hexadecimal, unlike others in its column. Correct it, or import all rows with BLOBFORMAT set"
            )
        }
    }

    private mutating func noteSpaces(_ fields: [CSVField], _ source: CopyRows) {
        guard fields.dropFirst().allSatisfy({ $0.hasInitialSpace || $0.isQuoted || $0.text.isEmpty }),
            !options.specifies("skipinitialspace")
        else { return }
        let areText: [Bool] = source.markers.filter {
            $0.index > 0 && fields[$0.index].hasInitialSpace && fields[$0.index].text != options.null
        }.map { $0.type == .text || $0.type == .ascii }
        guard areText.contains(true) else { return }
        spacedRowCount += 1
        if areText.contains(false) { hasSpacedValues = true }
    }

    private mutating func noteNames(_ fields: [CSVField], _ source: CopyRows, _ location: () -> String) {
        let isFirstLine: Bool = rowCount == 1 && !options.hasHeader && options.skippedRows == 0
        // In a list of words, one may well equal the name of the column.
        guard let first = source.markers.first,
            isFirstLine || source.markers.count > 1 && first.column.isNamed(fields[first.index].text),
            options.hasHeader || !options.specifies("header"), source.isColumnNames(fields)
        else { return }
        if isFirstLine {
            headerLocation = location()
        } else if repeatedHeaderLocation == nil {
            repeatedHeaderLocation = location()
        }
    }
}
