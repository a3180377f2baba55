import Environment

/// Writes the rows of a COPY TO to one file or to a series of files.
struct CopyOutput {
    private let path: String?
    private let disk: any Disk
    private let rowsPerFile: Int?
    private var file: (any DiskFile)?
    private var offset = 0
    private var rowCount = 0
    private(set) var fileCount = 0

    init(path: String?, disk: any Disk, rowsPerFile: Int?) {
        self.path = path
        self.disk = disk
        self.rowsPerFile = rowsPerFile
    }

    /// Counts an encoded row. Returns true if it completes the current file.
    mutating func countRow(_ writer: inout CSVWriter) async throws -> Bool {
        guard path != nil, let rowsPerFile else { return false }
        rowCount += 1
        guard rowCount >= rowsPerFile else { return false }
        try await write(writer.take())
        await file?.close()
        file = nil
        rowCount = 0
        return true
    }

    mutating func write(_ bytes: [UInt8]) async throws {
        guard let file = try await opened() else { return }
        try await file.write(bytes, at: offset)
        offset += bytes.count
    }

    mutating func close() async throws {
        if fileCount == 0 { _ = try await opened() }
        await file?.close()
        file = nil
    }

    /// Closes the file of an export that has failed.
    func abandon() async {
        await file?.close()
    }

    /// Returns the next file of the series if an earlier export left one behind.
    func leftover() async throws -> String? {
        guard let path, rowsPerFile != nil else { return nil }
        let next: String = "\(path).\(fileCount)"
        return try await disk.kind(of: next) == nil ? nil : next
    }

    private mutating func opened() async throws -> (any DiskFile)? {
        if let file { return file }
        guard let path else { return nil }
        // Files after the first get a numeric suffix, as in cqlsh.
        let opened = try await disk.open(fileCount == 0 ? path : "\(path).\(fileCount)", .update)
        // A device such as /dev/null cannot be truncated.
        if opened.byteCount > 0 { try await opened.truncate(to: 0) }
        file = opened
        fileCount += 1
        offset = 0
        return opened
    }
}
