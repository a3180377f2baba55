package import CommitLog
package import DataModel
package import Environment
package import Primitives

extension SSTable {
    /// How much of a file's tail is fetched in one read. It covers all metadata, except in first-format and very large
    /// files.
    package static let tailByteCount: Int = 32 * 1_024

    /// Opens a complete SSTable and reads the parts that stay in memory.
    ///
    /// - Parameters:
    ///   - clip: the tokens to expose.
    ///   - table: the owning table. If given, a corrupt Bloom filter or corrupt statistics are tolerated (`toleratedCorruption`).
    /// - Throws: `.damaged` if any of those parts is corrupt.
    package static func open(
        path: String, disk: any Disk, clip: ClosedRange<Token> = Token.minimum...Token.maximum, of table: UUID? = nil
    ) async throws(StorageError) -> SSTable {
        let file: any DiskFile
        do throws(DiskError) {
            file = try await disk.open(path, .read)
        } catch {
            throw StorageError(error)
        }
        do throws(StorageError) {
            return try await open(path: path, file: file, clip: clip, of: table)
        } catch {
            await file.close()
            if case .damaged = error, !(disk is EncryptedDisk),
                let id = try? await EncryptedDisk.key(of: path, on: disk)
            {
                throw .disk(MissingKey(id).failure(of: path))
            }
            throw error
        }
    }

    package static func open(
        path: String, file: any DiskFile, clip: ClosedRange<Token>, of table: UUID?
    ) async throws(StorageError) -> SSTable {
        let metadata: SSTableMetadataReader = try await SSTableMetadataReader(
            path: path, file: file, tailByteCount: tailByteCount)
        let footer: SSTableFooter = metadata.footer
        // Without statistics or a Bloom filter, assume that the SSTable may contain anything.
        var toleratedCorruption: StorageError?
        var statistics: SSTableStatistics
        do throws(StorageError) {
            statistics = try await metadata.readStatistics()
        } catch {
            guard case .damaged = error, let table else { throw error }
            toleratedCorruption = error
            statistics = SSTableStatistics(unknownOf: table, byteCount: file.byteCount)
        }
        var filter: StoredFilter = .none
        do throws(StorageError) {
            filter = try await metadata.readFilter()
        } catch {
            guard case .damaged = error, table != nil else { throw error }
            toleratedCorruption = error
        }
        let rows = BlockTree(root: try await metadata.readBlock(footer.dataRoot), height: footer.dataHeight)
        var deletions: BlockTree?
        if let root = footer.deletionsRoot {
            deletions = BlockTree(root: try await metadata.readBlock(root), height: footer.deletionsHeight)
        }
        var chunks: BlockTree?
        if let root = footer.chunksRoot {
            chunks = BlockTree(root: try await metadata.readBlock(root), height: footer.chunksHeight)
        }
        return SSTable(
            path: path, file: file, format: footer.format, clip: clip, statistics: statistics, rows: rows,
            deletions: deletions, chunks: chunks, filter: filter, dictionary: try await metadata.readDictionary(),
            toleratedCorruption: toleratedCorruption)
    }

    /// Reads the compression dictionary in its original form, or returns nil if there is none.
    package func readDictionary() async throws(StorageError) -> [UInt8]? {
        if dictionary == nil { return nil }
        let metadata: SSTableMetadataReader = try await SSTableMetadataReader(
            path: path, file: file, tailByteCount: SSTable.tailByteCount)
        guard let location = metadata.footer.dictionary else { return nil }
        return try await metadata.read(location)
    }
}

extension SSTableStatistics {
    /// Creates conservative statistics for an SSTable with unknown contents, so that no read skips it.
    init(unknownOf table: UUID, byteCount: Int) {
        self.init(tableID: table, generation: 0)
        (minTimestamp, maxTimestamp) = (.min, .max)
        (firstToken, lastToken) = (.minimum, .maximum)
        (minClustering, maxClustering) = ([], ClusteringBound.afterEverything)
        (minLocalDeletionSeconds, maxLocalDeletionSeconds) = (.min, .max)
        isAllDeletedOrExpiring = false
        partitionCount = byteCount / 64 + 1
        (tombstoneCount, partitionDeletionCount, rangeDeletionCount, staticRowCount) = (1, 1, 1, 1)
    }
}

/// Reads the metadata at the end of an SSTable, usually with a single disk read.
private struct SSTableMetadataReader {
    let path: String
    let file: any DiskFile
    let footer: SSTableFooter
    private let tail: [UInt8]
    private let tailOffset: Int
    private let decompressor = BlockDecompressor()

    init(path: String, file: any DiskFile, tailByteCount: Int) async throws(StorageError) {
        self.path = path
        self.file = file
        let size: Int = file.byteCount
        var offset: Int = max(0, size - tailByteCount)
        do throws(DiskError) {
            tail = try await file.read(size - offset, at: offset)
        } catch {
            // The unreadable sector may be in a part that opening does not need.
            guard error.isUnreadable else { throw StorageError(error) }
            offset = max(0, size - SSTableFooter.largestByteCount)
            do throws(DiskError) { tail = try await file.read(size - offset, at: offset) } catch {
                guard error.isUnreadable else { throw StorageError(error) }
                throw .damaged(file: path, offset: offset, reason: "the disk cannot read it (\(error))")
            }
        }
        tailOffset = offset
        do throws(BlockCorruption) {
            guard tail.count == size - offset else {
                throw BlockCorruption(offset: size, reason: "the file is shorter than it says")
            }
            footer = try SSTableFooter([UInt8](tail.suffix(SSTableFooter.largestByteCount)), endingAt: size)
        } catch {
            throw .damaged(file: path, offset: max(0, error.offset), reason: error.reason)
        }
    }

    func readStatistics() async throws(StorageError) -> SSTableStatistics {
        let bytes: [UInt8] = try await read(footer.statistics)
        do throws(DecodingError) {
            return try SSTableStatistics(bytes.span.bytes)
        } catch {
            throw .damaged(file: path, offset: footer.statistics.offset, reason: "the statistics are invalid")
        }
    }

    func readFilter() async throws(StorageError) -> StoredFilter {
        guard let location = footer.filter else { return .none }
        let bytes: [UInt8] = try await read(location)
        if footer.format != .first, bytes.first == 0 {
            guard let parts = FilterParts(bytes.span.bytes, fileByteCount: file.byteCount) else {
                throw .damaged(file: path, offset: location.offset, reason: "the parts of the filter are invalid")
            }
            return .parts(parts)
        }
        guard let filter = bytes.withUnsafeBytes({ PartitionFilter($0) }) else {
            throw .damaged(file: path, offset: location.offset, reason: "the filter is invalid")
        }
        return .unpartitioned(filter)
    }

    /// Returns nil if the SSTable has no dictionary. A corrupt dictionary makes the SSTable unreadable.
    func readDictionary() async throws(StorageError) -> BlockDictionary? {
        guard let location = footer.dictionary else { return nil }
        guard let dictionary = try await read(location).withUnsafeBytes({ BlockDictionary($0) }) else {
            throw .damaged(file: path, offset: location.offset, reason: "the dictionary is invalid")
        }
        return dictionary
    }

    /// Reads, verifies and decompresses one part.
    func read(_ location: BlockLocation) async throws(StorageError) -> [UInt8] {
        let memory: UnsafeMutableRawBufferPointer = try open(try await readStored(location), at: location)
        defer { memory.deallocate() }
        return [UInt8](memory)
    }

    func readBlock(_ location: BlockLocation) async throws(StorageError) -> Block {
        let stored: [UInt8] = try await readStored(location)
        do throws(BlockCorruption) {
            return try stored.span.bytes.withUnsafeBytes { (bytes) throws(BlockCorruption) in
                // Index blocks are written without the dictionary.
                try BlockEnvelope.openBlock(bytes, at: location.offset, decompressor: decompressor)
            }
        } catch {
            throw .damaged(file: path, offset: error.offset, reason: error.reason)
        }
    }

    private func readStored(_ location: BlockLocation) async throws(StorageError) -> [UInt8] {
        let end: Int = file.byteCount - footer.byteCount
        guard location.storedByteCount <= end, location.offset <= end - location.storedByteCount else {
            throw .damaged(file: path, offset: location.offset, reason: "the footer points outside the file")
        }
        if location.offset >= tailOffset {
            let start: Int = location.offset - tailOffset
            return [UInt8](tail[start..<(start + location.storedByteCount)])
        }
        do throws(DiskError) {
            return try await file.read(location.storedByteCount, at: location.offset)
        } catch {
            guard error.isUnreadable else { throw StorageError(error) }
            throw .damaged(file: path, offset: location.offset, reason: "the disk cannot read it (\(error))")
        }
    }

    private func open(
        _ stored: [UInt8], at location: BlockLocation
    ) throws(StorageError) -> UnsafeMutableRawBufferPointer {
        do throws(BlockCorruption) {
            return try stored.span.bytes.withUnsafeBytes { (bytes) throws(BlockCorruption) in
                try BlockEnvelope.open(bytes, at: location.offset, decompressor: decompressor)
            }
        } catch {
            throw .damaged(file: path, offset: error.offset, reason: error.reason)
        }
    }
}
