/// The row counts and errors of a COPY FROM.
struct CopyCounts {
    private static let messageLimit: Int = 20
    private static let reasonLengthLimit: Int = 600

    private let options: CopyOptions
    private let header: [String]?
    var parseErrors = 0
    var insertErrors = 0
    /// The number of rows read, including skipped rows.
    var read = 0
    var skipped = 0
    var isInterrupted = false
    /// Whether reading stopped because of too many errors.
    var isAbandoned: Bool = false
    private var hasTakenRows: Bool = false
    /// The rows that failed, in a format that the same command can import.
    private var failedRows: CSVWriter
    /// The distinct errors in order of appearance, each with its count and first location.
    private var reasons: [(text: String, count: Int, location: String?)] = []

    /// - Parameter header: the column names, if the files have a header.
    init(_ options: CopyOptions, header: [String]?) {
        self.options = options
        self.header = header
        self.failedRows = CSVWriter(options.dialect)
    }

    mutating func reject(_ fields: [CSVField], _ fault: CopyValues.Fault, at location: String) {
        parseErrors += 1
        reject(fields, "ParseError - \(fault.message)", at: location)
    }

    mutating func reject(_ fields: [CSVField], _ fullReason: String, at location: String?) {
        if !options.isDryRun {
            if let header, !hasTakenRows, failedRows.bytes.isEmpty { failedRows.write(header) }
            failedRows.write(fields: fields)
        }
        let reason: String = FieldExcerpt.of(fullReason, limit: CopyCounts.reasonLengthLimit)
        if let index = reasons.firstIndex(where: { $0.text == reason }) {
            reasons[index].count += 1
        } else if reasons.count < CopyCounts.messageLimit {
            reasons.append((text: reason, count: 1, location: location))
        }
    }

    var failedByteCount: Int { failedRows.bytes.count }

    /// Takes the next part of the error file.
    mutating func takeFailedRows() -> [UInt8] {
        if hasTakenRows { return failedRows.take() }
        hasTakenRows = true
        // The rows are UTF-8. A byte order mark overrides the statement's ENCODING.
        let mark: [UInt8] = options.encoding == nil ? [] : Array("\u{FEFF}".utf8)
        // Empty lines, so that SKIPLINES skips no row of this file.
        return mark + [UInt8](repeating: UInt8(ascii: "\n"), count: options.dialect.skippedLineCount)
            + failedRows.take()
    }

    var messages: [String] {
        let verb: String = options.isDryRun ? "Cannot import" : "Failed to import"
        let otherCount: Int = parseErrors + insertErrors - reasons.reduce(0) { $0 + $1.count }
        let listed: [String] = reasons.map { reason in
            let location: String = reason.location.map { reason.count > 1 ? ", first in \($0)" : ", in \($0)" } ?? ""
            return "\(verb) \(reason.count) rows: \(reason.text)\(location)"
        }
        return listed + (otherCount > 0 ? ["The errors of \(otherCount) more rows are not shown."] : [])
    }

    var exceedsLimits: Bool {
        options.parseErrorLimit.map { parseErrors > $0 } ?? false
            || options.insertErrorLimit.map { insertErrors > $0 } ?? false
    }
}
