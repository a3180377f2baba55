package import Environment

/// The disk space that a long job may take. Part of the free space at its start is left to the writes of clients.
package struct DiskAllowance: Sendable {
    package let reserve: Int
    private let disk: any Disk
    private let directory: String

    package init(_ disk: any Disk, directory: String) async throws(DiskError) {
        let free: Int = try await disk.freeByteCount(directory)
        (self.disk, self.directory) = (disk, directory)
        reserve = min(2 << 30, max(free / 4, min(free / 2, 64 << 20)))
    }

    /// The free bytes beyond the reserve.
    package func available() async throws(DiskError) -> Int { try await disk.freeByteCount(directory) - reserve }
}
