package import Environment

extension StorageEngine {
    /// Whether an engine has ever been opened with these directories.
    package static func hasData(_ options: StorageOptions, on disk: any Disk) async throws(StorageError) -> Bool {
        do throws(DiskError) {
            return try await disk.kind(of: options.dataDirectory + "/" + ShardLayout.fileName) != nil
        } catch { throw StorageError(error) }
    }
}
