import Environment

/// Commit log segments beside a new data directory: the data disk was lost, and the log was on another one.
///
/// They must not be replayed. Which of their records were truncated or dropped was recorded in the lost manifests.
enum OrphanedLog {
    /// Moves the segments of a directory into a subdirectory.
    ///
    /// - Returns: what to tell the operator; nil if there were none.
    static func setAside(in directory: String, on host: Host) async throws(StorageError) -> String? {
        let disk: any Disk = host.disk
        let target: String = "\(directory)/orphaned-\(host.time.wallMicroseconds / 1_000)"
        do throws(DiskError) {
            let names: [String] = try await disk.list(directory).filter { LogFormat.segmentID($0) != nil }
            if names.isEmpty { return nil }
            try await disk.createDirectory(target)
            for name in names { try await disk.rename(directory + "/" + name, to: target + "/" + name) }
            try await disk.syncDirectory(target)
            try await disk.syncDirectory(directory)
        } catch { throw StorageError(error) }
        return "the data directory is new, so the segments of an earlier one were not replayed but moved to \(target); "
            + "delete them, or move them back if the earlier data directory returns"
    }
}
