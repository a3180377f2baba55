package import Environment

/// The keys that a data directory has used: an empty file `ID` for each, and a file `OLD_NEW` for each wrapped key.
package struct KeyFolder {
    private let path: String
    private let disk: any Disk

    package init(in directory: String, on disk: any Disk) {
        (path, self.disk) = (directory + "/" + KeyRing.folderName, disk)
    }

    /// Adds the wrapped keys to a ring, and returns the used ones.
    @discardableResult
    package func load(into keys: KeyRing?) async throws(DiskError) -> [KeyID] {
        guard try await disk.kind(of: path) == .directory else { return [] }
        let names: [String] = try await disk.list(path)
        for copy in ["", KeyFolder.copySuffix, ""] {
            var files: [String: [UInt8]] = [:]
            for name in names where name.utf8.count == 33 + copy.utf8.count {
                do {
                    files[String(name.prefix(33))] = try await disk.contents(
                        of: "\(path)/\(name)", KeyRing.wrappedByteCount)
                } catch {
                    if !error.isUnreadable { throw error }
                }
            }
            keys?.unwrap(files)
        }
        return names.compactMap { KeyID(text: $0) }
    }

    private static let copySuffix: String = ".copy"

    /// Records the current key before its first use, and wraps the used keys under it. The caller has checked that nothing needs
    /// the missing ones. Unused keys are not wrapped: a future key must not be stored under a past one.
    package func record(_ keys: KeyRing?, after used: [KeyID]) async throws(DiskError) {
        for id in used where keys?.has(id) != true { try await disk.remove("\(path)/\(id)") }
        guard let keys, keys.coverage != .nothing else { return }
        try await disk.createDurableDirectory(path)
        for id in used + [keys.current] where keys.has(id) { try await disk.open("\(path)/\(id)", .update).close() }
        for id in used where id != keys.current {
            #if PLANTS
            if InjectedBug.isEnabled(.forgetFormerKey) { break }
            #endif
            guard let (name, fresh) = keys.wrap(id) else { continue }
            let bytes: [UInt8] = keys.wrapped[name] ?? fresh
            for target in [name, name + KeyFolder.copySuffix].map({ "\(path)/\($0)" })
            where (try? await disk.contents(of: target, bytes.count)) != bytes {
                try await disk.replaceSecret(target, with: bytes)
            }
            keys.unwrap([name: bytes])
        }
        try await disk.syncDirectory(path)
    }
}
