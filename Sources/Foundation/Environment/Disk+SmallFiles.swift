extension Disk {
    /// Writes and syncs a small file that is about to be renamed. Removes what an earlier attempt has left.
    package func writeTemporary(_ bytes: [UInt8], to path: String, _ mode: DiskOpenMode) async throws(DiskError) {
        if try await kind(of: path) != nil { try await remove(path) }
        let file: any DiskFile = try await open(path, mode)
        do {
            try await file.write(bytes, at: 0)
            try await file.sync()
        } catch {
            await file.close()
            throw error
        }
        await file.close()
    }

    /// Replaces a small file atomically. The new name is durable once the directory is synced.
    package func replaceSecret(_ path: String, with bytes: [UInt8]) async throws(DiskError) {
        try await writeTemporary(bytes, to: path + ".new", .createSecret)
        try await rename(path + ".new", to: path)
    }
}
