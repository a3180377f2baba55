package import Environment

/// Handles commit log segments found with a new data directory, as when the data disk was lost or is not mounted and
/// the commit log is on another disk.
///
/// They must not be replayed, because only the old manifests record which of their mutations were truncated or dropped.
/// They are moved to a subdirectory. A data directory records the subdirectories that predate it, so it can detect when
/// another data directory has moved its commit log.
package struct OrphanedLog {
    private static let prefix = "orphaned-"
    private static let magic: UInt32 = 0x4D52_4F4C  // MROL

    private let directory: String
    private let host: Host
    /// The names of the known subdirectories, separated by newlines.
    private let known: ManifestFile

    package init(_ directory: String, dataDirectory: String, host: Host) {
        self.directory = directory
        self.host = host
        self.known = ManifestFile(
            path: dataDirectory + "/commitlog-orphans", magic: OrphanedLog.magic, disk: host.disk, hasCopy: true
        )
    }

    /// Moves the segments to a subdirectory. Call it before creating a data directory.
    ///
    /// - Returns: a message for the operator, or nil if there were no segments.
    package func moveAside() async throws(StorageError) -> String? {
        let names: [String] = try await list()
        let segments: [String] = names.filter { LogFormat.segmentID($0) != nil }
        let folder: String = "\(OrphanedLog.prefix)\(host.time.wallMicroseconds / 1_000)"
        let folders: [String] = names.filter { $0.hasPrefix(OrphanedLog.prefix) } + (segments.isEmpty ? [] : [folder])
        if !folders.isEmpty { try await known.write(Array(folders.joined(separator: "\n").utf8)) }
        if segments.isEmpty { return nil }
        let target: String = directory + "/" + folder
        do throws(DiskError) {
            try await host.disk.createDirectory(target)
            for name in segments { try await host.disk.rename(directory + "/" + name, to: target + "/" + name) }
            try await host.disk.syncDirectory(target)
            try await host.disk.syncDirectory(directory)
        } catch { throw StorageError(error) }
        return "the data directory is new, so the segments of an earlier one were not replayed but moved to "
            + "\(target); delete that directory unless the earlier data directory is going to return"
    }

    /// Throws if another data directory has replaced the commit log since this one was created.
    package func requireOwnLog() async throws(StorageError) {
        let folders: [String] = try await list().filter { $0.hasPrefix(OrphanedLog.prefix) }
        if folders.isEmpty { return }
        let names: [Substring] = String(decoding: try await known.read() ?? [], as: UTF8.self).split(separator: "\n")
        let unknown: [String] = folders.sorted().filter { !names.contains($0[...]) }
        guard let first = unknown.first else { return }
        let others: String = unknown.dropFirst().joined(separator: ", ")
        throw .damaged(
            file: directory + "/" + first, offset: 0,
            reason: "a start with another data directory moved this one's commit log there. Replace the segments in "
                + "\(directory) with those in that directory, and remove the directory"
                + (others.isEmpty
                    ? "" : ". Remove \(others) too, without using its segments: they belong to other data directories"))
    }

    private func list() async throws(StorageError) -> [String] {
        do throws(DiskError) { return try await host.disk.list(directory) } catch { throw StorageError(error) }
    }
}
