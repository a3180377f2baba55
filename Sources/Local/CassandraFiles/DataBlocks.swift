import Environment
import Primitives

/// Reads a `Data.db` sequentially as decompressed blocks, verifying each block's checksum.
///
/// A compressed file has a checksum after each chunk that `CompressionInfo.db` lists. An uncompressed file has its
/// checksums in `CRC.db`. A file with neither component is read without verification.
final class DataBlocks {
    private enum Layout {
        case compressed(ChunkIndex)
        case plain(blockByteCount: Int, hasChecksums: Bool)
    }

    let path: String
    let contentByteCount: Int
    private let file: any DiskFile
    private let layout: Layout
    /// The chunk offsets of a compressed file, or the block checksums of an uncompressed one.
    private var blockEntries: PagedIntegerArray?
    private var index = 0

    /// The read size for an uncompressed file without `CRC.db`.
    private static let uncheckedByteCount = 65_536
    private static let maximumBlockByteCount = 256 << 20

    /// - Parameters:
    ///   - isCompressed: whether the statistics mark the SSTable as compressed.
    ///   - sibling: returns the path of another component of the SSTable.
    init(
        path: String, disk: any Disk, version: CassandraFormat, isCompressed: Bool, sibling: (String) -> String
    ) async throws(CassandraFileError) {
        self.path = path
        let file: any DiskFile = try await onDisk { () throws(DiskError) in try await disk.open(path, .read) }
        self.file = file
        let (infoPath, checksumPath) = (sibling("CompressionInfo.db"), sibling("CRC.db"))
        func exists(_ path: String) async throws(CassandraFileError) -> Bool {
            try await onDisk { () throws(DiskError) in try await disk.kind(of: path) } != nil
        }
        if try await exists(infoPath) {
            let offsets: any DiskFile = try await onDisk { () throws(DiskError) in try await disk.open(infoPath, .read)
            }
            let info: ChunkIndex = try await DataBlocks.info(offsets, infoPath, version)
            self.layout = .compressed(info)
            self.contentByteCount = info.contentByteCount
            self.blockEntries = PagedIntegerArray(
                offsets, infoPath, from: info.offsetsStart, width: 8, count: info.offsetCount)
            return
        }
        guard !isCompressed else {
            await file.close()
            throw .unsupported(
                path: path, what: "\(infoPath), which holds its chunk offsets, is missing. Copy it too.")
        }
        self.contentByteCount = file.byteCount
        guard try await exists(checksumPath) else {
            self.layout = .plain(blockByteCount: DataBlocks.uncheckedByteCount, hasChecksums: false)
            return
        }
        let checksumFile: any DiskFile = try await onDisk { () throws(DiskError) in
            try await disk.open(checksumPath, .read)
        }
        let head = PagedIntegerArray(checksumFile, checksumPath, from: 0, width: 4, count: 1)
        let blockByteCount = Int(try await head.number(0))
        guard (1...DataBlocks.maximumBlockByteCount).contains(blockByteCount) else {
            throw .corrupt(path: checksumPath, offset: 0, part: .file, what: "the block size is invalid")
        }
        self.layout = .plain(blockByteCount: blockByteCount, hasChecksums: true)
        self.blockEntries = PagedIntegerArray(
            checksumFile, checksumPath, from: 4, width: 4, count: (file.byteCount - 1) / blockByteCount + 1)
    }

    private static func info(_ file: any DiskFile, _ path: String, _ version: CassandraFormat)
        async throws(CassandraFileError) -> ChunkIndex
    {
        // The header is a few hundred bytes. The chunk offsets after it are read on demand.
        let header: [UInt8] = try await onDisk { () throws(DiskError) in try await file.read(65_536, at: 0) }
        var unknownCompressor: String?
        do throws(DecodingError) {
            let info = try ChunkIndex(header.span.bytes, version, unknownCompressor: &unknownCompressor)
            guard info.offsetsStart + info.offsetCount * 8 <= file.byteCount else {
                throw .truncated(
                    offset: file.byteCount, missing: info.offsetsStart + info.offsetCount * 8 - file.byteCount)
            }
            return info
        } catch {
            if let unknownCompressor {
                throw .unsupported(
                    path: path,
                    what:
                        "it uses the unsupported compressor \(unknownCompressor). Rewrite the table with LZ4Compressor in Cassandra."
                )
            }
            throw CassandraFileError(error, path: path, from: 0, .file)
        }
    }

    /// Returns the next block, or nil after the last.
    func next() async throws(CassandraFileError) -> [UInt8]? {
        defer { index += 1 }
        switch layout {
        case .compressed(let info): return index < info.chunkCount ? try await chunk(info) : nil
        case .plain(let blockByteCount, let hasChecksums):
            let start: Int = index * blockByteCount
            guard start < contentByteCount else { return nil }
            let expectedByteCount: Int = min(blockByteCount, contentByteCount - start)
            let bytes: [UInt8] = try await read(expectedByteCount, at: start)
            if hasChecksums, let blockEntries,
                try await blockEntries.number(index) != UInt64(Checksum.crc32(bytes.span.bytes))
            {
                throw .corrupt(
                    path: path, offset: start, part: .file,
                    what: "the checksum of \(expectedByteCount) bytes is not the one in CRC.db")
            }
            return bytes
        }
    }

    private func chunk(_ info: ChunkIndex) async throws(CassandraFileError) -> [UInt8]? {
        guard let blockEntries else { return nil }
        let start: UInt64 = try await blockEntries.number(index)
        let end: UInt64 =
            index + 1 < info.offsetCount ? try await blockEntries.number(index + 1) : UInt64(file.byteCount)
        guard start <= end, end <= UInt64(file.byteCount), end - start >= 4 else {
            throw .corrupt(
                path: path, offset: Int(clamping: start), part: .file, what: "a chunk is truncated")
        }
        // Compression expands incompressible data only slightly, so a much longer chunk means that its offsets are
        // corrupt.
        guard end - start <= UInt64(info.chunkByteCount) * 2 + 1_024 else {
            throw .corrupt(
                path: path, offset: Int(start), part: .file,
                what: "a chunk has an invalid length of \(end - start) bytes")
        }
        let stored: [UInt8] = try await read(Int(end - start), at: Int(start))
        let byteCount: Int = stored.count - 4
        let body: RawSpan = stored.span.bytes.extracting(0..<byteCount)
        let checksum: UInt32 = stored[byteCount...].reduce(0) { $0 << 8 | UInt32($1) }
        guard Checksum.crc32(body) == checksum else {
            throw .corrupt(
                path: path, offset: Int(start), part: .file,
                what: "the checksum of a chunk of \(byteCount) bytes is wrong")
        }
        let expectedByteCount: Int = min(info.chunkByteCount, info.contentByteCount - index * info.chunkByteCount)
        if byteCount >= info.maximumCompressedByteCount {
            guard byteCount >= expectedByteCount else { throw decompressionError(start) }
            return Array(stored[..<expectedByteCount])
        }
        var didDecompress = false
        let bytes = [UInt8](unsafeUninitializedCapacity: expectedByteCount) { target, count in
            didDecompress = body.withUnsafeBytes {
                info.compression.decompress($0, into: UnsafeMutableRawBufferPointer(target))
            }
            count = didDecompress ? expectedByteCount : 0
        }
        guard didDecompress else { throw decompressionError(start) }
        return bytes
    }

    private func decompressionError(_ start: UInt64) -> CassandraFileError {
        .corrupt(path: path, offset: Int(start), part: .file, what: "a chunk cannot be decompressed")
    }

    private func read(_ count: Int, at offset: Int) async throws(CassandraFileError) -> [UInt8] {
        let file: any DiskFile = file
        let bytes: [UInt8] = try await onDisk { () throws(DiskError) in try await file.read(count, at: offset) }
        guard bytes.count == count else {
            throw .corrupt(
                path: path, offset: offset + bytes.count, part: .file, what: "\(count - bytes.count) bytes are missing")
        }
        return bytes
    }

    func close() async {
        await file.close()
        await blockEntries?.close()
    }
}

/// An array of big-endian integers in a file, read one page at a time.
final class PagedIntegerArray {
    private let file: any DiskFile
    private let path: String
    private let start: Int
    private let width: Int
    private let count: Int
    private var page: [UInt8] = []
    private var first = 0

    private static let entriesPerPage = 8_192

    init(_ file: any DiskFile, _ path: String, from start: Int, width: Int, count: Int) {
        self.file = file
        self.path = path
        self.start = start
        self.width = width
        self.count = count
    }

    func number(_ index: Int) async throws(CassandraFileError) -> UInt64 {
        if index < first || (index - first + 1) * width > page.count {
            let (file, offset) = (file, start + index * width)
            let expectedByteCount: Int = min(PagedIntegerArray.entriesPerPage, count - index) * width
            page = try await onDisk { () throws(DiskError) in try await file.read(expectedByteCount, at: offset) }
            first = index
            guard page.count >= width else {
                throw .corrupt(path: path, offset: offset, part: .file, what: "unexpected end of file")
            }
        }
        let pageOffset: Int = (index - first) * width
        return page[pageOffset..<(pageOffset + width)].reduce(0) { $0 << 8 | UInt64($1) }
    }

    func close() async { await file.close() }
}
