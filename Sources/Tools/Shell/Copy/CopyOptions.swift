package import Primitives

/// The options of COPY, with cqlsh's names and defaults.
package struct CopyOptions: Equatable, Sendable {
    package var dialect = CSVDialect()
    /// The encoding of the files; nil for UTF-8 or for the encoding of a byte order mark.
    package var encoding: TextEncoding?
    /// Whether the first row of each file is a header.
    package var hasHeader = false
    /// The null marker.
    package var null = ""
    package var decimalSeparator = "."
    package var thousandsSeparator = ""
    package var trueText = "True"
    package var falseText = "False"
    /// The `strftime` format of timestamps; nil for ISO 8601 with milliseconds and time zone.
    package var timeFormat: TimeFormat?
    /// The `time_format` of cqlshrc, which COPY FROM tries first if there is no `timeFormat`.
    private(set) var displayFormat: TimeFormat?
    /// Whether the statement or cqlshrc sets ESCAPE.
    private(set) var isEscapeChosen: Bool = false
    /// The interval between progress reports.
    package var reportSeconds = 0.25
    package var attemptLimit = 5
    /// Whether text that a spreadsheet would evaluate is prefixed with an apostrophe.
    package var escapesFormulas: Bool = false
    /// The options of the statement that have no effect.
    package var ignoredOptions: Set<String> = []
    /// The options that the statement sets, in its order.
    var explicitSettings: [CopySetting] = []

    // Options of COPY FROM.
    /// Whether rows are only checked.
    package var isDryRun: Bool = false
    /// The format of `date` values; nil for ISO 8601.
    package var dateFormat: TimeFormat?
    /// Nil if the form of each blob decides.
    var hasBase64Blobs: Bool?
    /// Whether backslashes in single quotes are always escapes; nil if the option is not set.
    var hasPythonCollections: Bool?
    /// The unit of numeric timestamps; nil for milliseconds, where they are plausible.
    var timestampUnitsPerSecond: Int?
    var truncatesTimestamps: Bool = false
    package var rowLimit: Int?
    package var skippedRows = 0
    package var skippedColumns: [String] = []
    package var parseErrorLimit: Int?
    package var insertErrorLimit: Int? = 1_000
    package var errorPath: String?
    package var timeToLive: Int?
    /// The maximum rows per second; nil for no limit.
    package var rateLimit: Int?
    /// The maximum number of partitions per request.
    package var batchLimit = 10

    // Options of COPY TO.
    package var pageSize: Int32 = 1_000
    package var beginToken: String?
    package var endToken: String?
    /// The maximum number of rows per output file; nil for a single file.
    package var rowsPerFile: Int?
    /// Digits after the decimal point; nil for as many as the value needs.
    package var floatPrecision: Int?
    package var doublePrecision: Int?

    package init() {}

    /// Options that tune cqlsh's worker processes. They are accepted and ignored.
    private static let ignoredNames: Set<String> = [
        "numprocesses", "configfile", "ratefile", "chunksize", "minbatchsize",
        "pagetimeout", "maxrequests", "maxinflightmessages", "maxbackoffattempts", "maxpendingchunks",
        "requesttimeout", "childtimeout", "preparedstatements",
    ]

    mutating func set(
        _ name: String, _ value: String, _ direction: CopyCommand.Direction
    ) throws(CopyCommand.Fault) {
        if name == "preparedstatements" { _ = try boolean(name, value) }
        if CopyOptions.ignoredNames.contains(name) || name == "maxattempts" && direction == .to {
            ignoredOptions.insert(name)
        } else if try !apply(name, value, direction) {
            throw CopyCommand.Fault(message: "Unrecognized COPY options: \(name)")
        }
    }

    /// Applies the `time_format` of cqlshrc, unless it has `%s`: cqlsh then reads numbers as milliseconds.
    mutating func inherit(displayFormat format: TimeFormat) {
        if !format.parts.contains(.epochSeconds) { displayFormat = format }
    }

    /// The format in which COPY TO writes timestamps. A display format may omit fields, so it is used only if COPY FROM
    /// would mistake the standard format for it.
    var exportFormat: TimeFormat {
        if let timeFormat { return timeFormat }
        guard let displayFormat,
            let reading = TimeParser.reading(of: "2001-02-03 04:05:06.007+0000", in: displayFormat),
            reading.flaw == nil, reading.milliseconds != 981_173_106_007
        else { return .standard }
        return displayFormat
    }

    /// Whether an option exists for a direction and has an effect.
    static func hasEffect(_ name: String, _ direction: CopyCommand.Direction) -> Bool {
        var options = CopyOptions()
        // Only an existing option can reject a value.
        return (try? options.apply(name, "", direction)) ?? true
    }

    /// - Returns: false if the direction has no such option.
    private mutating func apply(
        _ name: String, _ value: String, _ direction: CopyCommand.Direction
    ) throws(CopyCommand.Fault) -> Bool {
        let value: String = CopyOptions.namesAllowingEscapes.contains(name) ? CopyOptions.unescaped(value) : value
        switch name {
        case "delimiter": dialect.delimiter = try byte(name, value)
        case "quote": dialect.quote = try byte(name, value)
        case "escape":
            dialect.escape = try byte(name, value)
            isEscapeChosen = true
        case "header": hasHeader = try boolean(name, value)
        case "escapeformulas": escapesFormulas = try boolean(name, value)
        case "null": null = value
        case "decimalsep":
            if value.isEmpty { throw invalidValue(name, value) }
            decimalSeparator = value
        case "thousandssep": thousandsSeparator = value
        case "boolstyle": try setBooleans(value)
        case "datetimeformat": timeFormat = TimeFormat(value)
        case "maxattempts": attemptLimit = max(1, try number(name, value) ?? 1)
        case "reportfrequency":
            guard let seconds = Double(value), seconds >= 0 else { throw invalidValue(name, value) }
            reportSeconds = seconds
        case "encoding":
            guard let known = TextEncoding(named: value) else {
                throw CopyCommand.Fault(
                    message: "'\(value)' is not an encoding that COPY supports; use one of \(TextEncoding.names)")
            }
            if direction == .to, known != .utf8 { throw CopyCommand.Fault(message: "COPY TO writes UTF-8 only") }
            encoding = known == .utf8 ? nil : known
        default: return direction == .to ? try setExport(name, value) : try setImport(name, value)
        }
        return true
    }

    private mutating func setExport(_ name: String, _ value: String) throws(CopyCommand.Fault) -> Bool {
        switch name {
        case "pagesize": pageSize = Int32(clamping: max(1, try number(name, value) ?? 1_000))
        case "begintoken": beginToken = try token(name, value)
        case "endtoken": endToken = try token(name, value)
        case "maxoutputsize": rowsPerFile = try number(name, value)
        case "floatprecision": floatPrecision = try precision(name, value)
        case "doubleprecision": doublePrecision = try precision(name, value)
        default: return false
        }
        return true
    }

    private mutating func setImport(_ name: String, _ value: String) throws(CopyCommand.Fault) -> Bool {
        switch name {
        case "dryrun": isDryRun = try boolean(name, value)
        case "skiplines": dialect.skippedLineCount = try number(name, value) ?? 0
        case "skipinitialspace": dialect.skipsInitialSpace = try boolean(name, value)
        case "dateformat": dateFormat = TimeFormat(value)
        case "escapeunquoted": dialect.escapesUnquoted = try boolean(name, value)
        case "blobformat": hasBase64Blobs = try choice(name, value, ["hex": false, "base64": true])
        case "collectionformat": hasPythonCollections = try choice(name, value, ["cql": false, "python": true])
        case "timestampunit":
            timestampUnitsPerSecond = try choice(
                name, value, ["s": 1, "ms": 1_000, "us": 1_000_000, "ns": 1_000_000_000])
        case "truncatetimestamps": truncatesTimestamps = try boolean(name, value)
        case "maxrows": rowLimit = try number(name, value)
        case "skiprows": skippedRows = try number(name, value) ?? 0
        case "skipcols":
            skippedColumns = value.unicodeScalars.split(separator: ",").map { String(CopyValues.trimmed($0)) }
        case "maxparseerrors": parseErrorLimit = try number(name, value)
        case "maxinserterrors": insertErrorLimit = try number(name, value)
        case "errfile": errorPath = value
        case "ttl": timeToLive = try number(name, value)
        case "ingestrate": rateLimit = try number(name, value)
        case "maxbatchsize": batchLimit = max(1, try number(name, value) ?? 1)
        default: return false
        }
        return true
    }

    private mutating func setBooleans(_ value: String) throws(CopyCommand.Fault) {
        let styles: [String] = value.split(separator: ",", omittingEmptySubsequences: false).map {
            String($0.filter { !$0.isWhitespace })
        }
        guard styles.count == 2, styles[0] != styles[1], !styles[0].isEmpty, !styles[1].isEmpty else {
            throw CopyCommand.Fault(message: "Invalid boolean styles \(value)")
        }
        trueText = styles[0]
        falseText = styles[1]
    }

    /// Parses an integer. Returns nil for a negative one, which means no limit.
    private func number(_ name: String, _ value: String) throws(CopyCommand.Fault) -> Int? {
        guard let number = Int(value) else { throw invalidValue(name, value) }
        return number < 0 ? nil : number
    }

    /// No double has more digits after the decimal point.
    private static let precisionLimit: Int = 1_074

    private func precision(_ name: String, _ value: String) throws(CopyCommand.Fault) -> Int? {
        try number(name, value).map { min(max(1, $0), CopyOptions.precisionLimit) }
    }

    private func boolean(_ name: String, _ value: String) throws(CopyCommand.Fault) -> Bool {
        switch value.lowercased() {
        case "true": return true
        case "false": return false
        default: throw CopyCommand.Fault(message: invalidValue(name, value).message + ": it must be true or false")
        }
    }

    private func choice<Value>(_ name: String, _ value: String, _ choices: KeyValuePairs<String, Value>)
        throws(CopyCommand.Fault) -> Value
    {
        if let chosen = choices.first(where: { $0.key == value.lowercased() }) { return chosen.value }
        let names: String = choices.map(\.key).joined(separator: ", ")
        throw CopyCommand.Fault(message: invalidValue(name, value).message + ": it must be one of " + names)
    }

    private func token(_ name: String, _ value: String) throws(CopyCommand.Fault) -> String? {
        if value.isEmpty { return nil }
        guard let number = Int64(value) else { throw invalidValue(name, value) }
        return String(number)
    }

    private func byte(_ name: String, _ value: String) throws(CopyCommand.Fault) -> UInt8 {
        guard value.utf8.count == 1, let byte = value.utf8.first else { throw invalidValue(name, value) }
        return byte
    }

    /// Options whose value may have escapes, such as `\t` and `\x01`.
    private static let namesAllowingEscapes: Set<String> = [
        "delimiter", "quote", "escape", "null", "decimalsep", "thousandssep",
    ]

    /// Resolves escape sequences. A backslash before any other character is kept.
    static func unescaped(_ text: String) -> String {
        let letters: [Character: String] = [
            "t": "\t", "n": "\n", "r": "\r", "0": "\0", "a": "\u{07}", "b": "\u{08}", "f": "\u{0C}", "v": "\u{0B}",
            "\\": "\\", "'": "'", "\"": "\"",
        ]
        let digitCounts: [Character: Int] = ["x": 2, "u": 4, "U": 8]
        var result = ""
        var rest = Substring(text)
        while let first = rest.popFirst() {
            guard first == "\\", let letter = rest.first else {
                result.append(first)
                continue
            }
            let digits: Substring = rest.dropFirst().prefix(digitCounts[letter] ?? 0)
            if let known = letters[letter] {
                result += known
                rest = rest.dropFirst()
            } else if let count = digitCounts[letter], digits.count == count, let code = UInt32(digits, radix: 16),
                let scalar = Unicode.Scalar(code)
            {
                result.unicodeScalars.append(scalar)
                rest = rest.dropFirst(1 + count)
            } else {
                result.append(first)
            }
        }
        return result
    }

    private func invalidValue(_ name: String, _ value: String) -> CopyCommand.Fault {
        CopyCommand.Fault(message: "Invalid value '\(value)' for COPY option \(name.uppercased())")
    }
}
