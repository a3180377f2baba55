package import Environment
import Primitives

/// The directory and segment range of a node's commit log. It is stored in the data directory, so that startup treats a
/// missing commit log as data loss and not as a fresh start.
///
/// A value, persisted by `LogLocationFile`.
package struct LogLocation: Equatable, Sendable {
    static let magic: UInt32 = 0x4D52_4C50  // MRLP
    static let fileName = "commitlog-location"

    var directory: String
    /// Every segment in this inclusive range exists. At most one more has been created since.
    var firstSegment: UInt64
    var lastSegment: UInt64

    init(directory: String, firstSegment: UInt64, lastSegment: UInt64) {
        self.directory = directory
        self.firstSegment = firstSegment
        self.lastSegment = lastSegment
    }

    init(decoding bytes: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(bytes.span.bytes)
        self.firstSegment = try reader.readUInt64()
        self.lastSegment = try reader.readUInt64()
        let byteCount = Int(try reader.readUInt32())
        let name = try reader.readBytes(byteCount)
        self.directory = String(decoding: [UInt8](copying: name), as: UTF8.self)
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "bytes after the name") }
    }

    func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 64)
        writer.write(firstSegment)
        writer.write(lastSegment)
        writer.write(UInt32(truncatingIfNeeded: directory.utf8.count))
        writer.write(Array(directory.utf8).span.bytes)
        return writer.array()
    }

    func lists(_ segment: UInt64) -> Bool { firstSegment <= segment && segment <= lastSegment }

    /// Returns an error describing the missing part of the commit log, or nil if nothing is missing.
    ///
    /// - Parameter present: the segments in `directory`, ascending.
    func loss(in present: [UInt64], of directory: String) -> StorageError? {
        guard firstSegment <= lastSegment else { return nil }
        // An older release that does not maintain this file has used the commit log since.
        if let oldest = present.first, oldest > lastSegment &+ 1 { return nil }
        let range: ClosedRange<UInt64> = firstSegment...lastSegment
        if directory != self.directory, !present.contains(where: { range.contains($0) }) {
            return .damaged(
                file: self.directory + "/" + LogFormat.segmentName(firstSegment), offset: 0,
                reason: "the node stopped without closing its commit log, which is not in \(directory)")
        }
        guard let missing = range.first(where: { !present.contains($0) }) else { return nil }
        return .damaged(
            file: directory + "/" + LogFormat.segmentName(missing), offset: 0, reason: "the segment is missing")
    }
}

/// The file that stores a `LogLocation`.
package struct LogLocationFile: Sendable {
    private let file: ManifestFile
    private let directory: String
    private let disk: any Disk

    package init(in dataDirectory: String, disk: any Disk) {
        self.file = ManifestFile(path: dataDirectory + "/" + LogLocation.fileName, magic: LogLocation.magic, disk: disk)
        self.directory = dataDirectory
        self.disk = disk
    }

    /// Returns nil if no location is recorded.
    ///
    /// - Throws: `.damaged` if the file is corrupt.
    package func read() async throws(StorageError) -> LogLocation? {
        guard let bytes = try await file.read() else { return nil }
        do throws(DecodingError) {
            return try LogLocation(decoding: bytes)
        } catch { throw .corrupt(manifest: file.path, error) }
    }

    /// Replaces the recorded location. If the write fails, for example on a full disk, the file is removed so that it
    /// is not left stale.
    ///
    /// - Throws: if the previous location may still be recorded.
    func write(_ location: LogLocation) async throws(StorageError) {
        do throws(StorageError) {
            try await file.write(location.encoded())
        } catch { try await remove() }
    }

    /// Removes the file durably. Segments are deleted afterward, and startup must not expect them.
    package func remove() async throws(StorageError) {
        do throws(DiskError) {
            if try await disk.kind(of: file.path) != nil { try await disk.remove(file.path) }
            try await disk.syncDirectory(directory)
        } catch { throw StorageError(error) }
    }
}
