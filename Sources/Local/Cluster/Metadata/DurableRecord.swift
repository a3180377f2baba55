package import Environment
internal import Primitives

/// A small file that is replaced atomically and is durable when `store` returns.
///
///     magic 4 │ payload length 4 │ payload │ CRC-32C of everything before it 4
///
/// The new contents are written to a temporary file, synced and renamed, so a crash leaves either the old or the new
/// contents. The previous contents are kept under another name for manual recovery, and are never read here.
///
/// A node cannot run without these records, so each has a copy that replaces it if it is corrupt. The copy is written
/// first. It is therefore at least as new as the record, and never loses a Paxos promise.
package struct DurableRecord: Sendable {
    /// A payload limit far beyond any schema, so that a corrupt length cannot cause a huge allocation.
    static let maximumByteCount = 256 << 20
    private static let frameByteCount = 12

    let disk: any Disk
    let directory: String
    let name: String
    /// Identifies the kind of file.
    let magic: UInt32

    package init(disk: any Disk, directory: String, name: String, magic: UInt32) {
        self.disk = disk
        self.directory = directory
        self.name = name
        self.magic = magic
    }

    package var path: String { "\(directory)/\(name)" }
    private var temporaryPath: String { path + ".new" }
    private var previousPath: String { path + ".previous" }
    private var copyPath: String { path + ".copy" }

    /// Returns the payload, or nil if none was ever stored.
    package func load() async throws(MetadataError) -> [UInt8]? {
        let corruption: MetadataError
        do throws(MetadataError) {
            let payload: [UInt8]? = try await load(path)
            if let payload { await refreshCopy(of: payload) }
            return payload
        } catch {
            guard case .corrupt = error else { throw error }
            corruption = error
        }
        let payload: [UInt8]?
        do throws(MetadataError) { payload = try await load(copyPath) } catch { throw corruption }
        guard let payload else { throw corruption }
        try await store(payload)
        return payload
    }

    /// Restores all corrupt records of a directory from their copies before their owners read them, and returns the
    /// errors that it fixed. A record that cannot be restored is left for its owner to report.
    package static func restoreCorrupt(in directory: String, disk: any Disk) async -> [MetadataError] {
        var repaired: [MetadataError] = []
        for copy in (try? await disk.list(directory)) ?? [] where copy.hasSuffix(".copy") {
            guard let file = try? await disk.open("\(directory)/\(copy)", .read) else { continue }
            let magic: UInt32 = ((try? await file.read(4, at: 0)) ?? []).reduce(0) { $0 << 8 | UInt32($1) }
            await file.close()
            let record = DurableRecord(disk: disk, directory: directory, name: String(copy.dropLast(5)), magic: magic)
            do throws(MetadataError) {
                _ = try await record.load(record.path)
            } catch {
                if case .corrupt = error, (try? await record.load()) != nil { repaired.append(error) }
            }
        }
        return repaired
    }

    private func load(_ path: String) async throws(MetadataError) -> [UInt8]? {
        let bytes: [UInt8]
        do throws(DiskError) {
            guard try await disk.kind(of: path) != nil else { return nil }
            let file = try await disk.open(path, .read)
            let byteCount: Int = file.byteCount
            guard byteCount <= DurableRecord.maximumByteCount + DurableRecord.frameByteCount else {
                await file.close()
                throw DiskError.failed(path: path, code: 0, reason: "The file is larger than any that is written")
            }
            bytes = try await readAll(file, byteCount)
        } catch {
            if error.isUnreadable { throw .corrupt(path: path, reason: "the disk cannot read it: \(error)") }
            throw .disk(error)
        }
        return try payload(of: bytes)
    }

    /// Rewrites the copy if it is missing, is corrupt, or holds a change that a crash interrupted.
    private func refreshCopy(of payload: [UInt8]) async {
        do throws(MetadataError) {
            if try await load(copyPath) == payload { return }
        } catch {
            // The copy is unreadable, so rewrite it.
        }
        do throws(DiskError) { try await put(stored(payload), at: copyPath) } catch {
            // The next `store` writes the copy, once there is disk space.
        }
    }

    /// Replaces the contents. They are durable on return.
    package func store(_ payload: [UInt8]) async throws(MetadataError) {
        require(payload.count <= DurableRecord.maximumByteCount, "a record has a bounded size")
        let bytes: [UInt8] = stored(payload)
        do throws(DiskError) {
            if try await disk.kind(of: directory) == nil { try await makeDirectory() }
            try await put(bytes, at: copyPath)
            try await put(bytes, at: path, keeping: previousPath)
        } catch {
            throw .disk(error)
        }
    }

    /// Removes the record. The removal is durable once the directory is synced.
    package func remove() async throws(DiskError) {
        try await removeIfPresent(copyPath)
        try await removeIfPresent(path)
    }

    private func stored(_ payload: [UInt8]) -> [UInt8] {
        var writer = ByteWriter(capacity: payload.count + DurableRecord.frameByteCount)
        writer.write(magic)
        writer.write(UInt32(truncatingIfNeeded: payload.count))
        writer.write(payload)
        let checksum: UInt32 = Checksum.crc32c(writer.span)
        writer.write(checksum)
        return writer.array()
    }

    private func put(_ bytes: [UInt8], at path: String, keeping previousPath: String? = nil) async throws(DiskError) {
        // The cluster metadata contains password hashes.
        try await disk.writeTemporary(bytes, to: temporaryPath, .createSecret)
        if let previousPath, try await disk.kind(of: path) != nil {
            try await removeIfPresent(previousPath)
            try await disk.link(path, to: previousPath)
        }
        try await disk.rename(temporaryPath, to: path)
        try await disk.syncDirectory(directory)
    }

    /// Creates the directory and syncs its ancestors. Otherwise a power failure could lose it with all its contents.
    private func makeDirectory() async throws(DiskError) {
        try await disk.createDirectory(directory)
        var folders: [String] = []
        var rest: Substring = directory[...]
        while let slash = rest.lastIndex(of: "/"), rest.count > 1 {
            rest = rest[..<slash]
            folders.append(rest.isEmpty ? "/" : String(rest))
        }
        if !directory.hasPrefix("/") { folders.append(".") }
        for folder in folders {
            do throws(DiskError) { try await disk.syncDirectory(folder) } catch {
                // The process may lack access to distant ancestors. In that case it did not create them.
                return
            }
        }
    }

    private func readAll(_ file: any DiskFile, _ byteCount: Int) async throws(DiskError) -> [UInt8] {
        do throws(DiskError) {
            let bytes: [UInt8] = try await file.read(byteCount, at: 0)
            await file.close()
            return bytes
        } catch {
            await file.close()
            throw error
        }
    }

    private func removeIfPresent(_ path: String) async throws(DiskError) {
        if try await disk.kind(of: path) != nil { try await disk.remove(path) }
    }

    private func payload(of bytes: [UInt8]) throws(MetadataError) -> [UInt8] {
        do throws(DecodingError) {
            var reader = ByteReader(bytes.span.bytes)
            guard try reader.readUInt32() == magic else { throw .invalid(offset: 0, what: "it is of another kind") }
            let byteCount = Int(try reader.readUInt32())
            let payload = try reader.readArray(byteCount)
            let computed: UInt32 = Checksum.crc32c(bytes.span.bytes.extracting(first: reader.offset))
            let stored = try reader.readUInt32()
            guard stored == computed else {
                throw .checksumMismatch(offset: reader.offset, stored: stored, computed: computed)
            }
            try reader.end()
            return payload
        } catch {
            throw .corrupt(path: path, reason: "\(error)")
        }
    }
}
