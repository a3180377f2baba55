package import Environment

/// Stores objects as files in a directory that the nodes share, such as an NFS mount. A key is a relative path.
///
/// Subdirectories are created and removed as needed. Only the owner can read the files, because backups contain
/// password hashes.
package struct FileObjectStore: ObjectStore {
    /// Ends with `/`.
    private let root: String
    private let host: Host

    package init(root: String, host: Host) {
        self.root = root.utf8.last == UInt8(ascii: "/") ? root : root + "/"
        self.host = host
    }

    package func put(_ key: String, _ bytes: [UInt8]) async throws(ObjectStoreError) {
        let upload: any ObjectUpload = try await beginUpload(key, byteCount: bytes.count)
        do {
            try await upload.append(bytes)
            try await upload.finish()
        } catch {
            await upload.abort()
            throw error
        }
    }

    package func beginUpload(_ key: String, byteCount: Int) async throws(ObjectStoreError) -> any ObjectUpload {
        let folder: String = path(try names(in: key).dropLast())
        return try await Self.onDisk { () throws(DiskError) in
            try await FileObjectUpload.begin(root + key, in: folder, byteCount: byteCount, host: host)
        }
    }

    package func get(_ key: String, _ count: Int, at offset: Int) async throws(ObjectStoreError) -> [UInt8] {
        let path: String = path(try names(in: key)[...])
        let bytes: [UInt8]? = try await Self.onDisk { () throws(DiskError) in
            guard case .file = try await host.disk.kind(of: path) else { return nil }
            return try await Self.unlessMissing { () throws(DiskError) in try await read(path, count, at: offset) }
        }
        guard let bytes else { throw .notFound(key: key) }
        return bytes
    }

    package func list(_ folder: String) async throws(ObjectStoreError) -> [StoredObject] {
        var pending: [String] = [folder.isEmpty ? "" : String(decoding: folder.utf8.dropLast(), as: UTF8.self)]
        if !folder.isEmpty { _ = try names(in: pending[0]) }
        var objects: [StoredObject] = []
        while let key = pending.popLast() {
            switch try await Self.onDisk({ () throws(DiskError) in try await host.disk.kind(of: root + key) }) {
            case .directory:
                pending += try await Self.onDisk { () throws(DiskError) in try await keys(directlyIn: key) }
            case .file(let byteCount) where key.utf8.count > folder.utf8.count:
                objects.append(StoredObject(key: key, byteCount: byteCount))
            case nil where !key.isEmpty: try await requireNoBrokenLink(in: try names(in: key))
            case .file, nil: break
            }
        }
        return objects.sorted { $0.key.utf8.lexicographicallyPrecedes($1.key.utf8) }
    }

    package func delete(_ key: String) async throws(ObjectStoreError) {
        var folder: ArraySlice<String> = try names(in: key).dropLast()
        try await Self.onDisk { () throws(DiskError) in
            guard case .file = try await host.disk.kind(of: root + key) else { return }
            try await Self.unlessMissing { () throws(DiskError) in
                try await host.disk.remove(root + key)
                try await host.disk.syncDirectory(path(folder))
            }
            // Removal stops at the first directory that is not empty and, because of the slash, at a symbolic link.
            while !folder.isEmpty, (try? await host.disk.remove(path(folder) + "/")) != nil { folder.removeLast() }
        }
    }

    /// Runs disk operations unless the task is cancelled, and translates their error.
    static func onDisk<Value>(_ body: () async throws(DiskError) -> Value) async throws(ObjectStoreError) -> Value {
        if Task.isCancelled { throw .cancelled }
        do {
            return try await body()
        } catch {
            // EPERM, EACCES, ENOTDIR, EISDIR, EFBIG, EROFS, ENAMETOOLONG and ELOOP.
            let permanentCodes: [Int32] = [1, 13, 20, 21, 27, 30, 36, 40]
            let reason: String = "Cannot use the backup folder: \(error)."
            switch error {
            case .outOfSpace, .alreadyExists: throw .refused(reason)
            case .failed(_, let code, _) where permanentCodes.contains(code): throw .refused(reason)
            case .failed, .notFound, .locked, .closed: throw .unavailable(reason)
            }
        }
    }

    /// Returns nil if another node has removed the file or directory.
    private static func unlessMissing<Value>(
        _ body: () async throws(DiskError) -> Value
    ) async throws(DiskError) -> Value? {
        do {
            return try await body()
        } catch {
            guard case .notFound = error else { throw error }
            return nil
        }
    }

    /// Splits a key by bytes, as the kernel does, and rejects one that could leave the root or name a temporary file.
    private func names(in key: String) throws(ObjectStoreError) -> [String] {
        let names: [String] = key.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self) }
        let isValid: Bool = names.allSatisfy { !["", ".", ".."].contains($0) && !FileObjectUpload.isTemporary($0) }
        guard isValid, !key.utf8.contains(0) else {
            throw .refused("\(key.debugDescription) is not a valid object key below \(root).")
        }
        return names
    }

    /// A directory behind a broken symbolic link must not appear empty: the listing would omit the backups in it.
    private func requireNoBrokenLink(in names: [String]) async throws(ObjectStoreError) {
        let broken: String? = try await Self.onDisk { () throws(DiskError) -> String? in
            for index in names.indices {
                let folder: String = path(names[...index])
                switch try await host.disk.kind(of: folder) {
                case .directory: continue
                case .file: return nil
                case nil: break
                }
                let siblings: [String]? = try await Self.unlessMissing { () throws(DiskError) in
                    try await host.disk.list(path(names[..<index]))
                }
                guard siblings?.contains(names[index]) == true else { return nil }
                // Another node may have just created it.
                return try await host.disk.kind(of: folder) == nil ? folder : nil
            }
            return nil
        }
        if let broken { throw .refused("\(broken) is a broken symbolic link. Restore its target, or remove it.") }
    }

    private func path(_ names: ArraySlice<String>) -> String {
        root + names.joined(separator: "/")
    }

    private func read(_ path: String, _ count: Int, at offset: Int) async throws(DiskError) -> [UInt8] {
        let file: any DiskFile = try await host.disk.open(path, .read)
        do {
            let available: Int = min(count, file.byteCount - offset)
            let bytes: [UInt8] = available > 0 ? try await file.read(available, at: offset) : []
            await file.close()
            return bytes
        } catch {
            await file.close()
            throw error
        }
    }

    /// Also removes the temporary files left by crashed nodes, which callers cannot see.
    private func keys(directlyIn folder: String) async throws(DiskError) -> [String] {
        let names: [String]? = try await Self.unlessMissing { () throws(DiskError) in
            try await host.disk.list(root + folder)
        }
        var keys: [String] = []
        for name in names ?? [] {
            let key: String = folder.isEmpty ? name : folder + "/" + name
            if !FileObjectUpload.isTemporary(name) {
                keys.append(key)
            } else if FileObjectUpload.isAbandoned(name, atSeconds: host.time.wallSeconds) {
                // A listing must work on a read-only mount too.
                try? await host.disk.remove(root + key)
            }
        }
        return keys
    }
}
