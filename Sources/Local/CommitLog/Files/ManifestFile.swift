package import Environment
package import Primitives

/// Reads and atomically replaces a small checksummed file. A reader sees the complete old or new contents.
///
///     file := magic u32 · version u16 · byte count u32 · body · CRC-32C u32 of everything before it
///
/// The format is in docs/formats/manifest.md. Every change rewrites the entire file. A log of edits could not
/// distinguish a torn tail from a corrupt last record, and confusing the two would lose SSTables.
///
/// A file that a shard cannot work without has a backup copy. The copy is written first, so it holds either the
/// primary's contents or those that the primary was about to get.
package struct ManifestFile: Sendable {
    package let path: String
    private let magic: UInt32
    private let disk: any Disk
    private let hasCopy: Bool

    static let version: UInt16 = 1
    package static let copySuffix = ".copy"
    /// No valid manifest is this large. A larger file is treated as corrupt.
    static let maximumByteCount = 256 << 20
    private static let overheadByteCount = 14

    package init(path: String, magic: UInt32, disk: any Disk, hasCopy: Bool = false) {
        self.path = path
        self.magic = magic
        self.disk = disk
        self.hasCopy = hasCopy
    }

    private var copyPath: String { path + ManifestFile.copySuffix }

    private var directory: String {
        guard let slash = path.lastIndex(of: "/") else { return "." }
        return String(path[..<slash])
    }

    /// Returns the body, or nil if the file does not exist.
    ///
    /// - Parameter observer: called with the primary's error if it was restored from the copy.
    /// - Throws: `.damaged` if the file is corrupt and there is no intact copy.
    package func read(_ observer: (StorageError) -> Void = { _ in }) async throws(StorageError) -> [UInt8]? {
        var corruption: StorageError?
        do throws(StorageError) {
            let body: [UInt8]? = try await read(path)
            guard hasCopy else { return body }
            if let body {
                await refreshCopy(of: body)
                return body
            }
        } catch {
            guard hasCopy, case .damaged = error else { throw error }
            corruption = error
        }
        let body: [UInt8]?
        do throws(StorageError) { body = try await read(copyPath) } catch { throw corruption ?? error }
        guard let body else {
            if let corruption { throw corruption }
            return nil
        }
        try await write(body)
        observer(corruption ?? .damaged(file: path, offset: 0, reason: "it is missing"))
        return body
    }

    /// Rewrites the copy if it is missing, corrupt, or holds an edit that a crash interrupted.
    private func refreshCopy(of body: [UInt8]) async {
        do throws(StorageError) {
            if try await read(copyPath) == body { return }
        } catch {
            // The copy is unusable and is rewritten below.
        }
        do throws(DiskError) { try await replace(copyPath, with: framed(body)) } catch {
            // The next write recreates it if there is disk space.
        }
    }

    private func read(_ path: String) async throws(StorageError) -> [UInt8]? {
        var bytes: [UInt8] = []
        var isTooLarge = false
        do throws(DiskError) {
            guard case .file(let byteCount)? = try await disk.kind(of: path) else { return nil }
            isTooLarge = byteCount > ManifestFile.maximumByteCount
            if !isTooLarge { bytes = try await disk.contents(of: path, byteCount) }
        } catch {
            guard error.isUnreadable else { throw StorageError(error) }
            throw .damaged(file: path, offset: 0, reason: "the disk cannot read it (\(error))")
        }
        if isTooLarge { throw .damaged(file: path, offset: 0, reason: "it is too large to be a manifest") }
        return try body(of: bytes, at: path)
    }

    private func body(of bytes: [UInt8], at path: String) throws(StorageError) -> [UInt8] {
        do throws(DecodingError) {
            var reader = ByteReader(bytes.span.bytes)
            let storedMagic = try reader.readUInt32()
            guard storedMagic == magic else { throw .invalid(offset: 0, what: "the file does not begin as a manifest") }
            let version = try reader.readUInt16()
            guard version <= ManifestFile.version else {
                throw .newer(what: "Manifests", version: Int(version), known: Int(ManifestFile.version))
            }
            guard version == ManifestFile.version else { throw .invalid(offset: 4, what: "an unknown version") }
            let byteCount = Int(try reader.readUInt32())
            let body = try reader.readArray(byteCount)
            let covered: Int = reader.offset
            let stored = try reader.readUInt32()
            let computed: UInt32 = Checksum.crc32c(bytes.span.bytes.extracting(0..<covered))
            guard stored == computed else {
                throw .checksumMismatch(offset: covered, stored: stored, computed: computed)
            }
            guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "trailing bytes") }
            return body
        } catch {
            throw StorageError.corrupt(manifest: path, error)
        }
    }

    /// Replaces the contents durably. If this throws, either the old or the new contents are durable.
    package func write(_ body: [UInt8]) async throws(StorageError) {
        let bytes: [UInt8] = framed(body)
        do throws(DiskError) {
            if hasCopy { try await replace(copyPath, with: bytes) }
            try await replace(path, with: bytes)
        } catch {
            throw StorageError(error)
        }
    }

    private func framed(_ body: [UInt8]) -> [UInt8] {
        var writer = ByteWriter(capacity: body.count + ManifestFile.overheadByteCount)
        writer.write(magic)
        writer.write(ManifestFile.version)
        writer.write(UInt32(truncatingIfNeeded: body.count))
        writer.write(body)
        writer.write(Checksum.crc32c(writer.span))
        return writer.array()
    }

    private func replace(_ path: String, with bytes: [UInt8]) async throws(DiskError) {
        let temporaryPath: String = path + ".tmp"
        try await disk.writeTemporary(bytes, to: temporaryPath, .create)
        try await disk.rename(temporaryPath, to: path)
        try await disk.syncDirectory(directory)
    }
}

extension Disk {
    /// Reads the first `byteCount` bytes of a file.
    package func contents(of path: String, _ byteCount: Int) async throws(DiskError) -> [UInt8] {
        let file: any DiskFile = try await open(path, .read)
        do throws(DiskError) {
            let bytes: [UInt8] = try await file.read(byteCount, at: 0)
            await file.close()
            return bytes
        } catch {
            await file.close()
            throw error
        }
    }
}

extension StorageError {
    /// Converts an error from decoding a manifest into a corruption error.
    package static func corrupt(manifest path: String, _ error: DecodingError) -> StorageError {
        switch error {
        case .truncated(let offset, _): .damaged(file: path, offset: offset, reason: "the file ends too early")
        case .checksumMismatch(let offset, _, _):
            .damaged(file: path, offset: offset, reason: "the checksum does not match")
        case .invalid(let offset, let what): .damaged(file: path, offset: offset, reason: what.description)
        case .newer: .damaged(file: path, offset: 0, reason: "\(error)")
        }
    }
}
