import DataModel

/// Detects valid input that COPY FROM probably interprets differently than its author intended.
struct CopyWarnings {
    struct Warning {
        let text: String
        /// The setting that selects the other interpretation.
        let remedy: CopySetting?

        /// For standard error.
        var line: String { "Warning: \(text)\(remedy.map { ", use " + CopySetting.clause([$0]) } ?? "").\n" }
    }

    static let literalBackslashes: CopySetting = CopySetting("escape", "\"")
    /// From 1973 to 2286. As milliseconds, these are the first four months of 1970.
    private static let epochSeconds: Range<Int> = 100_000_000..<10_000_000_000
    /// From 1973 on, also as nanoseconds. As milliseconds, these are after the year 5000.
    private static let epochMicroseconds: PartialRangeFrom<Int> = 100_000_000_000_000...

    /// Where an escape character first preceded a character that needs no escape.
    var strayEscapeLocation: String?
    var droppedQuoteLocation: String?
    private var headerLocation: String?
    private var repeatedHeaderLocation: String?
    /// Where a collection first had a string in double quotes.
    private var jsonLocation: String?
    private var lateTimestamp: String?
    private var rowCount: Int = 0
    private var spacedRowCount: Int = 0
    /// The first number that became a time in 1970, with its location.
    private var earlyTimestamp: String?
    /// The likely formats of all numeric timestamps; nil means milliseconds.
    private var timestampFormats: Set<String?> = []

    mutating func note(_ fields: [CSVField], _ source: CopyRows, at location: @autoclosure () -> String) {
        guard fields.count == source.fieldCount else { return }
        rowCount += 1
        if rowCount == 1, source.isColumnNames(fields) { headerLocation = location() }
        if rowCount > 1, repeatedHeaderLocation == nil, let first = source.markers.first,
            first.column.isNamed(fields[first.index].text), source.isColumnNames(fields)
        {
            repeatedHeaderLocation = location()
        }
        var keepsSpace: Bool = false
        for marker in source.markers {
            let field: CSVField = fields[marker.index]
            switch marker.type {
            case .text, .ascii: keepsSpace = keepsSpace || marker.index > 0 && field.hasInitialSpace
            case .timestamp:
                guard let number = Int(field.text.drop { $0 == " " }), number != 0 else { continue }
                let format: String? = CopyWarnings.likelyFormat(of: number)
                timestampFormats.insert(format)
                if format != nil, earlyTimestamp == nil { earlyTimestamp = "\(number) in \(location())" }
                if lateTimestamp == nil, CopyWarnings.epochMicroseconds.contains(number) {
                    lateTimestamp = "\(number) in \(location())"
                }
            case .list, .set, .map, .tuple:
                let first: UInt8? = field.text.utf8.first { !"[{( ".utf8.contains($0) }
                if jsonLocation == nil, first == UInt8(ascii: "\"") { jsonLocation = location() }
            default: break
            }
        }
        if keepsSpace, fields.dropFirst().allSatisfy({ $0.hasInitialSpace || $0.isQuoted || $0.text.isEmpty }) {
            spacedRowCount += 1
        }
    }

    /// The warnings, except those about an option that the statement sets.
    func all(_ options: CopyOptions) -> [Warning] {
        let lateTimestamp: String? = options.timeFormat?.isNumeric == true ? nil : self.lateTimestamp
        let texts: [String?] = [
            droppedQuoteLocation.map {
                "quotes around part of a field were dropped, first in \($0). Quote the whole field"
            },
            repeatedHeaderLocation.map { "the column names in \($0) were read as data. Remove that line" },
            jsonLocation.map {
                "double quotes became part of a collection's elements, first in \($0). Use single quotes"
            },
            lateTimestamp.map { "the timestamp \($0) was read as milliseconds, which is a time after the year 5000" },
        ]
        var warnings: [Warning] = texts.compactMap { text in text.map { Warning(text: $0, remedy: nil) } }
        if let strayEscapeLocation, options.dialect.escapesWithBackslash {
            let text: String =
                "backslashes were dropped as escape characters, first in \(strayEscapeLocation). To keep them"
            warnings.append(Warning(text: text, remedy: CopyWarnings.literalBackslashes))
        }
        if let headerLocation, !options.hasHeader {
            let text: String = "the column names in \(headerLocation) were read as data. To read them as a header"
            warnings.append(Warning(text: text, remedy: CopySetting("header", "true")))
        }
        if spacedRowCount * 2 > rowCount {
            let text: String = "the space after each delimiter became part of text values. To remove it"
            warnings.append(Warning(text: text, remedy: CopySetting("skipinitialspace", "true")))
        }
        if let earlyTimestamp, options.timeFormat?.isNumeric != true {
            let text: String = "the timestamp \(earlyTimestamp) was read as milliseconds, which is a time in 1970"
            if timestampFormats.count == 1, case let format?? = timestampFormats.first,
                !options.specifies("datetimeformat")
            {
                warnings.append(
                    Warning(text: text + ". If that is wrong", remedy: CopySetting("datetimeformat", format)))
            } else {
                warnings.append(Warning(text: text, remedy: nil))
            }
        }
        return warnings.filter { warning in warning.remedy.map { !options.specifies($0.name) } ?? true }
    }

    private static func likelyFormat(of number: Int) -> String? {
        if epochSeconds.contains(number) { return "%s" }
        let date: CivilDate = CivilDate(year: number / 10_000, month: number / 100 % 100, day: number % 100)
        return (1_900...2_199).contains(date.year) && date.isValid ? "%Y%m%d" : nil
    }
}
