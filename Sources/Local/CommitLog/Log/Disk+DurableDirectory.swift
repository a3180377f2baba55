package import Environment

extension Disk {
    /// Creates a directory whose entry survives a power failure.
    ///
    /// All ancestors are synced even if they already exist, because an earlier process may have been killed between
    /// creating and syncing one.
    package func createDurableDirectory(_ path: String) async throws(DiskError) {
        try await createDirectory(path)
        var rest: Substring = path[...]
        while let slash = rest.lastIndex(of: "/") {
            rest = rest[..<slash]
            guard try await syncAncestor(rest.isEmpty ? "/" : String(rest)) else { return }
        }
        if !rest.isEmpty { _ = try await syncAncestor(".") }
    }

    /// Returns false if the directory may not be opened, or its file system is read-only or cannot sync directories.
    private func syncAncestor(_ path: String) async throws(DiskError) -> Bool {
        do throws(DiskError) {
            try await syncDirectory(path)
            return true
        } catch {
            // Linux's EPERM, EBADF, EACCES, EINVAL, EROFS, ENOSYS and EOPNOTSUPP.
            guard case .failed(_, let code, _) = error, [1, 9, 13, 22, 30, 38, 95].contains(code) else { throw error }
            return false
        }
    }
}
