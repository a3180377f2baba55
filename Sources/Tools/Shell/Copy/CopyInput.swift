import DataModel
import Environment
import Primitives

/// Reads the rows of a COPY FROM, either from files in sequence or from standard input up to `\.`.
struct CopyInput {
    private enum Source {
        case files([CopyFile])
        case lines(InputLines)
    }

    private static let chunkByteCount: Int = 256 * 1_024

    private let source: Source
    private let options: CopyOptions
    private let disk: any Disk
    private var reader: CSVReader
    private var decoder: ExplainingDecoder
    private var file: (any DiskFile)?
    private var fileIndex = -1
    private var sampledFileIndex: Int = -1
    private var offset = 0
    private var isFinished = false
    /// The padding of the current file or of standard input.
    var padding: CopyHeader.Padding = CopyHeader.Padding()
    /// Lines for standard error on how fields are matched with columns.
    var headerWarnings: [String] = []
    private(set) var misreadings: MisreadingCheck
    /// Whether a backslash was read as an escape character.
    private(set) var hasEscapes: Bool = false

    var isStandardInput: Bool {
        if case .lines = source { true } else { false }
    }

    var paths: [String] {
        if case .files(let files) = source { files.map(\.path) } else { [] }
    }

    /// The number of input files; 1 for standard input.
    var fileCount: Int {
        if case .files(let files) = source { files.count } else { 1 }
    }

    init(files: [CopyFile], disk: any Disk, options: CopyOptions) {
        self.init(.files(files), disk, options)
        self.isFinished = true
    }

    init(lines: InputLines, disk: any Disk, options: CopyOptions) {
        self.init(.lines(lines), disk, options)
    }

    private init(_ source: Source, _ disk: any Disk, _ options: CopyOptions) {
        self.source = source
        self.disk = disk
        self.options = options
        self.misreadings = MisreadingCheck(options)
        self.reader = CSVReader(options.dialect)
        self.decoder = ExplainingDecoder(options.encoding)
    }

    /// The location of the last row read.
    var location: String { CopyInput.location(ofLine: reader.rowLine, in: path) }

    private var path: String? {
        if case .files(let files) = source, files.indices.contains(fileIndex) { files[fileIndex].path } else { nil }
    }

    private static func location(ofLine line: Int, in path: String?) -> String {
        "line \(line) of " + (path.map { "'\($0)'" } ?? "the input")
    }

    /// The next row to import, within SKIPROWS and MAXROWS; nil at the end.
    mutating func nextRow(for rows: CopyRows, _ counts: inout CopyCounts) async throws -> [CSVField]? {
        // Skipped rows count towards MAXROWS, as in cqlsh.
        while options.rowLimit.map({ counts.read < $0 }) ?? true, let fields = try await next() {
            // The last row of an interrupted input may be incomplete.
            try Task.checkCancellation()
            if rows.isBlank(fields) { continue }
            counts.read += 1
            if counts.read > options.skippedRows { return fields }
            counts.skipped += 1
        }
        return nil
    }

    /// Converts the last row read, unless it would be misread.
    mutating func row(_ fields: [CSVField], _ rows: CopyRows, timestamp: Int64) throws(CopyValues.Fault) -> CopyRow {
        if sampledFileIndex != fileIndex {
            sampledFileIndex = fileIndex
            misreadings.beginFile(
                sample: rows.markers.contains { $0.type.containsBlob } ? [fields] + bufferedRows() : [], rows)
        }
        let (line, path): (Int, String?) = (reader.rowLine, path)
        return try misreadings.row(fields, rows, timestamp: timestamp) { CopyInput.location(ofLine: line, in: path) }
    }

    /// The rows that follow in the current chunk, without consuming them.
    private func bufferedRows() -> [[CSVField]] {
        var ahead: CSVReader = reader
        if let file, offset >= file.byteCount { ahead.finish() }
        var rows: [[CSVField]] = []
        while let row = ahead.nextFields() { rows.append(ordered(padding.removed(from: row))) }
        return rows
    }

    /// The next row, its fields in the order of the first file; nil at the end.
    mutating func next() async throws -> [CSVField]? {
        while true {
            let row: [CSVField]? = reader.nextFields()
            if reader.hasEscapes, options.dialect.escapesWithBackslash { hasEscapes = true }
            if let row { return ordered(padding.removed(from: row)) }
            if isFinished {
                if let line = reader.unclosedQuoteLine {
                    // An interrupted input can end anywhere.
                    try Task.checkCancellation()
                    let remedy: String = CopySetting.clause([MisreadingCheck.literalBackslashes])
                    throw CopyCommand.Fault(
                        message:
                            "The quote in \(CopyInput.location(ofLine: line, in: path)) is not closed; the rest was not "
                            + (options.isDryRun ? "checked." : "imported.")
                            + (hasEscapes ? " If backslashes are ordinary text, use \(remedy)." : ""))
                }
                guard try await openNext() else { return nil }
                continue
            }
            try await fill()
        }
    }

    /// Drops the remaining rows of standard input, which would otherwise be executed as statements.
    mutating func discardLines() {
        guard case .lines(let lines) = source, !isFinished else { return }
        lines.discardRows(waits: true)
        isFinished = true
    }

    mutating func close() async {
        await file?.close()
        file = nil
    }

    private func ordered(_ row: [CSVField]) -> [CSVField] {
        guard case .files(let files) = source, let order = files[fileIndex].order, order.count == row.count else {
            return row
        }
        return order.map { row[$0] }
    }

    /// Opens the next file and skips its header. Returns false if there is none.
    private mutating func openNext() async throws -> Bool {
        guard case .files(let files) = source, fileIndex + 1 < files.count else { return false }
        await close()
        fileIndex += 1
        file = try await disk.open(files[fileIndex].path, .read)
        reader = CSVReader(options.dialect)
        decoder = ExplainingDecoder(options.encoding)
        padding = files[fileIndex].padding
        offset = 0
        isFinished = false
        while options.hasHeader, reader.next() == nil, !isFinished { try await fill() }
        return true
    }

    private mutating func fill() async throws {
        switch source {
        case .files:
            let bytes: [UInt8] = try await file?.read(CopyInput.chunkByteCount, at: offset) ?? []
            offset += bytes.count
            reader.append(try decoder.decode(bytes, isLast: bytes.isEmpty))
            isFinished = bytes.isEmpty
        case .lines(let lines):
            if let line = lines.nextRow() {
                if lines.isTruncated(line) {
                    throw CopyCommand.Fault(
                        message: "The terminal truncates lines at \(InputLines.terminalLineByteLimit) bytes. "
                            + "Import the rows from '\(FieldExcerpt.of(line))' on from a file.")
                }
                return reader.append(Array((line + lines.lineEnd).utf8))
            }
            if let fault = lines.fault {
                throw CopyCommand.Fault(
                    message: "Can't read the input: \(fault.message { "--encoding \($0.rawValue)" })")
            }
            isFinished = true
        }
        if isFinished { reader.finish() }
    }
}

extension CQLType {
    fileprivate var containsBlob: Bool { self == .blob || parts.contains(where: \.containsBlob) }
}
