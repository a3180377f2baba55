import CQL
import DataModel
import Driver

/// Machine-readable results: CSV or JSON, with nothing else on standard output.
extension ShellSession {
    func showPlain(
        _ first: QueryResult, _ statement: String, _ sent: QueryOptions, _ shown: inout ResultDisplayState
    ) async throws {
        var page: QueryResult = first
        var next: QueryOptions = sent
        if options.resultFormat == .csv { show(PlainRows.header(first.rows)) }
        var losses: CopyLosses = CopyLosses(CopyOptions())
        defer { for line in losses.warnings { terminal.writeError(line) } }
        var hasBackslashes: Bool = false
        defer { if hasBackslashes { terminal.writeError(PlainRows.backslashWarning.line) } }
        while true {
            let text: String =
                options.resultFormat == .csv
                ? PlainRows.csv(page.rows, escapesFormulas: options.escapesFormulas, losses: &losses)
                : PlainRows.json(page.rows)
            show(text)
            if options.resultFormat == .csv, text.utf8.contains(CSVDialect().escape) { hasBackslashes = true }
            guard let state = page.pagingState, let client, capturePath != nil || !terminal.isOutputLost else { return }
            next.pagingState = state
            page = try await client.query(statement, options: next)
            shown.add(page)
        }
    }
}

/// Formats rows as CSV or JSON.
enum PlainRows {
    /// COPY FROM cannot tell two literal backslashes from an escaped one, so the export has to warn.
    static let backslashWarning: CopyWarnings.Warning = CopyWarnings.Warning(
        text: "the output contains backslashes. To keep them in COPY FROM", remedy: CopyWarnings.literalBackslashes)

    /// Quotes are doubled, as RFC 4180 specifies and spreadsheets expect.
    private static let dialect: CSVDialect = {
        var dialect = CSVDialect()
        dialect.escape = dialect.quote
        return dialect
    }()

    static func header(_ rows: ResultRows) -> String {
        var writer = CSVWriter(dialect)
        writer.write(rows.columns.map(\.name))
        return String(decoding: writer.take(), as: UTF8.self)
    }

    static func csv(_ rows: ResultRows, escapesFormulas: Bool, losses: inout CopyLosses) -> String {
        var options = CopyOptions()
        options.escapesFormulas = escapesFormulas
        let values = CopyValues(options)
        var writer = CSVWriter(dialect)
        for row in rows {
            var fields: [CSVField] = []
            for (index, column) in row.columns.enumerated() {
                let bytes: [UInt8]? = row.bytes(at: index)
                // COPY writes 1 for 1.0, as cqlsh does. Here, numbers use CQL's format.
                let isFloating: Bool = column.type == .float || column.type == .double
                let whole: String? = isFloating ? bytes.flatMap { column.type.plainText(of: $0.span.bytes) } : nil
                fields.append(whole.map { CSVField($0) } ?? values.csvField(of: bytes, type: column.type))
                losses.note(bytes, type: column.type, writtenAs: fields[index])
            }
            writer.write(fields: fields)
        }
        return String(decoding: writer.take(), as: UTF8.self)
    }

    static func json(_ rows: ResultRows) -> String {
        var text = ""
        for row in rows {
            var members: [String] = []
            for (index, column) in row.columns.enumerated() {
                var value = "null"
                if let bytes = row.bytes(at: index) {
                    value = column.type.json(of: bytes.span.bytes)
                    // A zero duration has empty text.
                    if column.type == .duration, !bytes.isEmpty, value == "\"\"" { value = "\"0ns\"" }
                }
                members.append("\(JSONValue.quoted(column.name)): \(value)")
            }
            text += "{\(members.joined(separator: ", "))}\n"
        }
        return text
    }
}
