import DataModel
import Environment

/// The audit log's files. A new file starts with each roll cycle, at each restart and when a file gets too large. The
/// oldest files are deleted when the total size exceeds the limit.
///
///     audit-2026-01-31T1200-000001.log
///
/// `Sendable` is unchecked because all access happens on loop 0, one task at a time.
final class AuditFiles: @unchecked Sendable {
    private struct Current {
        let file: any DiskFile
        let name: String
        let start: Int64
        var byteCount = 0
    }

    private let disk: any Disk
    private let directory: String
    private let cycle: AuditCycle
    private let byteLimit: Int
    /// The size limit of one file: a fraction of the total, so that deleting a file never removes most of the log.
    private let rollByteLimit: Int
    private var current: Current?
    /// The closed files, oldest first; nil until the directory has been listed.
    private var closedFiles: [(name: String, byteCount: Int)]?

    private static let start = "audit-"
    private static let nameSuffix = ".log"
    private static let largestFileByteCount = 256 << 20

    init(_ options: AuditOptions, on disk: any Disk) {
        self.disk = disk
        self.directory = options.directory
        self.cycle = options.cycle
        self.byteLimit = options.fileByteLimit
        self.rollByteLimit = min(AuditFiles.largestFileByteCount, options.fileByteLimit / 8)
    }

    /// Creates the directory and lists the existing files.
    func open() async throws(DiskError) {
        try await disk.createDirectory(directory)
        var found: [(name: String, byteCount: Int)] = []
        for name in try await disk.list(directory)
        where name.hasPrefix(AuditFiles.start) && name.hasSuffix(AuditFiles.nameSuffix) {
            if case .file(let byteCount) = try await disk.kind(of: path(name)) { found.append((name, byteCount)) }
        }
        closedFiles = found
    }

    /// Appends complete lines. A failed call may be retried with the same lines: they overwrite the partial write.
    func append(_ lines: [UInt8], at microseconds: Int64) async throws(DiskError) {
        let start: Int64 = cycle.start(of: microseconds)
        if let current {
            let isFull: Bool = current.byteCount > 0 && current.byteCount + lines.count > rollByteLimit
            if current.start != start || isFull { await close() }
        }
        if current == nil { try await begin(start) }
        guard let current else { return }
        do throws(DiskError) {
            try await current.file.write(lines, at: current.byteCount)
        } catch {
            // Do not reuse a file that was closed or removed.
            if case .closed = error { self.current = nil }
            throw error
        }
        self.current?.byteCount += lines.count
        await removeOldest()
    }

    /// Syncs and closes the current file. The next line starts a new file.
    func close() async {
        guard let current else { return }
        self.current = nil
        closedFiles?.append((current.name, current.byteCount))
        // If the sync fails, the OS still writes the data back later, unless the machine crashes.
        try? await current.file.sync()
        await current.file.close()
    }

    private func begin(_ start: Int64) async throws(DiskError) {
        if closedFiles == nil { try await open() }
        let time: String = TimestampText.text(start / 1_000).prefix(16).filter { $0 != ":" }
        let prefix: String = AuditFiles.start + time + "-"
        let last: Int =
            closedFiles?.compactMap { file in
                file.name.hasPrefix(prefix)
                    ? Int(file.name.dropFirst(prefix.count).dropLast(AuditFiles.nameSuffix.count)) : nil
            }.max() ?? 0
        let number = String(last + 1)
        let name: String =
            prefix + String(repeating: "0", count: max(0, 6 - number.utf8.count)) + number + AuditFiles.nameSuffix
        let file: any DiskFile
        do throws(DiskError) {
            file = try await disk.open(path(name), .createSecret)
        } catch {
            // List the directory again: it may have been removed, or another process may have added files.
            closedFiles = nil
            throw error
        }
        current = Current(file: file, name: name, start: start)
        try await disk.syncDirectory(directory)
    }

    private func removeOldest() async {
        guard var kept = closedFiles else { return }
        var byteCount: Int = kept.reduce(current?.byteCount ?? 0) { $0 + $1.byteCount }
        while byteCount > byteLimit, let oldest = kept.first {
            do throws(DiskError) {
                try await disk.remove(path(oldest.name))
            } catch {
                // Retry on the next append, unless the file is already gone.
                guard case .notFound = error else { break }
            }
            byteCount -= oldest.byteCount
            kept.removeFirst()
        }
        closedFiles = kept
    }

    private func path(_ name: String) -> String { directory + "/" + name }
}
