/// The beginning of a file, from which its delimiter and header are detected.
struct CSVSample: Sendable {
    typealias Row = (line: Int, fields: [CSVField])

    /// How many columns the header names, how many rows have the right width, and how many of those have no stray quote.
    private typealias Score = (names: Int, rows: Int, cleanRows: Int)

    /// The delimiters in common use, as an option spells them.
    static let delimiters: [String] = [",", ";", "\\t", "|"]
    private static let byteLimit: Int = 256 * 1_024
    private static let layoutRowLimit: Int = 30

    private var bytes: [UInt8] = []
    private var isComplete: Bool = true

    mutating func append(_ text: [UInt8]) {
        let remainingByteCount: Int = CSVSample.byteLimit - bytes.count
        bytes += text.prefix(remainingByteCount)
        if text.count > remainingByteCount { isComplete = false }
    }

    /// The first complete rows, including the header.
    func rows(_ options: CopyOptions, limit: Int) -> [Row] {
        var reader: CSVReader = CSVReader(options.dialect)
        reader.append(bytes)
        if isComplete { reader.finish() }
        var rows: [Row] = []
        while rows.count < limit, let fields = reader.nextFields() { rows.append((reader.rowLine, fields)) }
        return rows
    }

    /// Returns the settings with which the rows fit the table best. They never override a setting of the statement.
    ///
    /// - Throws: if two delimiters fit equally well, as in `Anna;12,5`.
    func layout(for header: CopyHeader, _ options: CopyOptions, source: CopyRows? = nil) throws(CopyCommand.Fault)
        -> [CopySetting]
    {
        var candidates: [[CopySetting]] = [[]]
        if !options.specifies("delimiter") { candidates += CSVSample.delimiters.map { [CopySetting("delimiter", $0)] } }
        if !options.specifies("skipinitialspace") {
            candidates += candidates.map { $0 + [CopySetting("skipinitialspace", "true")] }
        }
        let width: Int = header.listed.isEmpty ? header.tableColumns.count : header.listed.count
        var best: [CopySetting] = []
        var bestScore: Score = (0, 0, 0)
        var tied: [String] = []
        for candidate in candidates {
            let rows: [Row] = rows(try options.adding(candidate), limit: CSVSample.layoutRowLimit)
            let names: Row? = CSVSample.headerRow(in: rows, header)
            let fitting: [Row] = rows.filter { $0.fields.count == names?.fields.count ?? width }
            let cleanCount: Int = fitting.count { row in
                row.fields.allSatisfy { $0.isQuoted || !$0.text.utf8.contains(options.dialect.quote) }
            }
            let score: Score = (header.matchCount(names?.fields ?? []), fitting.count, cleanCount)
            if score > bestScore { tied = [] }
            if score >= bestScore, let setting = candidate.first, setting.name == "delimiter",
                !tied.contains(setting.value)
            {
                tied.append(setting.value)
            }
            guard score > bestScore else { continue }
            bestScore = score
            best = candidate
            // SKIPROWS may be meant for the header. With both, it would skip rows of data.
            if let names, options.hasHeader || !options.specifies("header") && options.skippedRows == 0 {
                if names.line != rows[0].line { best.append(CopySetting("skiplines", String(names.line - 1))) }
                if !options.hasHeader { best.append(CopySetting("header", "true")) }
                if let extra = header.extraNames(names.fields) { best.append(CopySetting("skipcols", extra)) }
            }
        }
        if tied.count > 1, width > 1, bestScore.names == 0, bestScore.rows > 0 {
            let readable: [CopySetting] = tied.map { CopySetting("delimiter", $0) }.filter { setting in
                // If the formats are ambiguous, the rows can be read in several ways.
                source.flatMap { try? hasValidRow($0, options.adding([setting])) } ?? true
            }
            if readable.count == 1 {
                let chosen: CopyOptions = try options.adding(readable)
                return try (chosen.dialect == options.dialect ? [] : readable) + layout(for: header, chosen)
            }
            let clauses: [String] = tied.map { CopySetting.clause([CopySetting("delimiter", $0)]) }
            throw CopyCommand.Fault(
                message:
                    "The delimiter is ambiguous. Repeat the dry run with \(clauses.joined(separator: " or with ")).")
        }
        return best.filter { !options.specifies($0.name) }
    }

    private func hasValidRow(_ source: CopyRows, _ options: CopyOptions) throws(CopyCommand.Fault) -> Bool {
        let rows: [[CSVField]] = rows(options, limit: CSVSample.layoutRowLimit).map(\.fields)
        let values: CopyValues = CopyValues(try options.adding(ValueFormats.settings(for: rows, source, options)))
        return rows.contains { row in
            row.count == source.fieldCount
                && (try? source.markers.map { try values.value(in: row[$0.index], type: $0.type) }) != nil
        }
    }

    /// The first row that names columns. Only narrower rows, such as titles, may precede it: others may be data.
    private static func headerRow(in rows: [Row], _ header: CopyHeader) -> Row? {
        let widths: [Int] = rows.map { row in row.fields.count { !$0.text.isEmpty } }
        for (index, row) in rows.enumerated() where widths[..<index].allSatisfy({ $0 < widths[index] }) {
            let count: Int = header.matchCount(row.fields)
            if count > 1 || count == 1 && widths.max() == 1 { return row }
        }
        return nil
    }
}
