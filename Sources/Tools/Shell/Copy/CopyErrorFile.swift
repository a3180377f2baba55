import Environment

/// Writes the failed rows of a COPY FROM while it runs, so that they do not accumulate in memory.
struct CopyErrorFile {
    private static let bufferByteLimit: Int = 64 * 1_024
    /// The maximum number of error files that can be renamed within one second.
    private static let rotationLimit: Int = 1_000

    let path: String
    /// Whether the file may be an input that is opened later. Then it is replaced only at the end.
    private var mayBeInput: Bool = false
    private var isStarted: Bool = false
    /// Why the file is incomplete.
    private(set) var failure: (any Error)?

    init(path: String, inputPaths: [String], disk: any Disk) async {
        self.path = path
        // Sizes are compared because a file can have several names. Errors are reported when a file is used.
        guard let kind = try? await disk.kind(of: path) else { return }
        for other in inputPaths.dropFirst() where (try? await disk.kind(of: other)) == kind { mayBeInput = true }
    }

    func isDue(_ counts: CopyCounts) -> Bool { !mayBeInput && counts.failedByteCount >= CopyErrorFile.bufferByteLimit }

    mutating func write(_ rows: [UInt8], in session: isolated any CopySession) async {
        guard failure == nil else { return }
        do {
            if !isStarted { try await rotate(in: session) }
            isStarted = true
            try session.files.append(rows, to: path)
        } catch {
            failure = error
        }
    }

    /// Renames an earlier error file, which may hold the only copy of its rows. Skips directories, pipes and devices.
    private func rotate(in session: isolated any CopySession) async throws {
        let kind: DiskEntryKind? = try await session.host.disk.kind(of: path)
        // Pipes and devices have no size, but /dev/stderr can be a link to a regular file.
        if kind == .directory || kind == .file(byteCount: 0) || path.hasPrefix("/dev/std") { return }
        let now: Int64 = session.host.time.wallMicroseconds / 1_000
        let time: String = TimeFormat("%Y%m%d_%H%M%S").text(milliseconds: now) ?? "old"
        for number in 1... {
            let target: String = "\(path).\(time)" + (number == 1 ? "" : "_\(number)")
            do {
                if try session.files.rename(path, to: target) {
                    session.printLine("Renaming existing \(path) to \(target)")
                }
                return
            } catch DiskError.alreadyExists where number < CopyErrorFile.rotationLimit {
                continue
            }
        }
    }
}
