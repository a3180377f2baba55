package import DataModel
import Environment
package import Primitives

/// A point-in-time set of a table's SSTables. They stay readable for the lifetime of this value.
package struct BackupCapture: Sendable {
    package struct File: Sendable {
        package var captured: CapturedFile
        let shard: ShardStore
        let table: UUID
        let generation: UInt64
        /// The tokens whose rows in this file a restore must skip.
        package var hidden: TokenRanges = .none

        package var tokens: ClosedRange<Token> { captured.tokens }
    }

    package var files: [File] = []
    /// The tokens for which the files may lack rows or tombstones.
    package var incompleteRanges: TokenRanges = .none

    /// Lists an SSTable that neighboring shards share only once.
    fileprivate static func joining(_ files: [File]) -> [File] {
        var (joined, shared): ([File], [UInt64: Int]) = ([], [:])
        for file in files {
            if let index = shared[file.generation], case let known = joined[index].captured,
                known.tokens == file.tokens, joined[index].hidden == file.hidden,
                known.stripe.offsets.upperBound + 1 == file.captured.stripe.offsets.lowerBound,
                known.table.toleratedCorruption == nil, known.table.statistics == file.captured.table.statistics
            {
                joined[index].captured.stripe = known.stripe.spanning(file.captured.stripe)
                continue
            }
            if file.captured.stripe != .all { shared[file.generation] = joined.count }
            joined.append(file)
        }
        return joined
    }
}

extension StorageEngine {
    /// Flushes a table and retains all its intact SSTables. Returns nil if the table does not exist.
    package func captureForBackup(table id: UUID) async throws(StorageError) -> BackupCapture? {
        try await flush(tables: [id])
        let perShard: [BackupCapture?] = try await fromEachShard("capture a table") { (shard) -> BackupCapture? in
            guard let table = shard.table(id), !table.isDropped else { return nil }
            var capture: BackupCapture = BackupCapture()
            capture.incompleteRanges = table.rangeState.states.tokens(denying: .vouch)
            for file in table.sstables {
                guard let tokens = file.table.tokens else { continue }
                guard table.rangeState.corruptSSTables[file.generation] == nil else {
                    capture.incompleteRanges = capture.incompleteRanges.union(TokenRanges([tokens]))
                    continue
                }
                // Earlier releases would restore the hidden rows.
                if !shard.directory.copiesBlocks {
                    capture.incompleteRanges = capture.incompleteRanges.union(file.entry.discarded)
                }
                let captured: CapturedFile = CapturedFile(
                    table: file.table, tokens: tokens, deletions: file.entry.deletions,
                    stripe: file.table.restriction ?? .all)
                capture.files.append(
                    .init(
                        captured: captured, shard: shard, table: id, generation: file.generation,
                        hidden: file.entry.discarded))
            }
            return capture
        }
        let found: [BackupCapture] = perShard.compactMap(\.self)
        guard found.count == shards.count else { return nil }
        return BackupCapture(
            files: BackupCapture.joining(found.flatMap(\.files)),
            incompleteRanges: TokenRanges(found.flatMap(\.incompleteRanges.runs)))
    }
}

/// Reads a captured SSTable sequentially and verifies its checksums, so that corruption is not copied unnoticed.
package struct CheckedFileReader {
    private let file: BackupCapture.File
    private var scanner: BlockScanner
    private var offset: Int = 0
    private var trees: [TreeBlocks]

    private static let bytesPerYield: Int = 128 << 10

    package init(_ file: BackupCapture.File) {
        self.file = file
        self.scanner = BlockScanner(file.captured.table.file, format: file.captured.table.format)
        self.trees = file.captured.table.trees.map { TreeBlocks($0, of: file.captured.table) }
    }

    /// Returns up to `count` more bytes, or nil at the end.
    ///
    /// - Throws: `.damaged`, which is also reported to self-healing.
    package mutating func next(_ count: Int) async throws(StorageError) -> [UInt8]? {
        let table: SSTable = file.captured.table
        let end: Int = min(offset + count, table.byteCount)
        guard offset < end else { return nil }
        var yielded: Int = scanner.offset
        while scanner.offset < end, let part = try await nextPart() {
            if case .corrupt(let block) = part { throw report(at: block.offset, "a block has a wrong checksum") }
            guard scanner.offset - yielded >= CheckedFileReader.bytesPerYield else { continue }
            yielded = scanner.offset
            await Task.yield()
        }
        if end == table.byteCount {
            let footer: [UInt8] = try await scanner.footer()
            do throws(BlockCorruption) {
                _ = try SSTableFooter(footer, endingAt: end)
            } catch { throw report(at: scanner.end, error.reason) }
        }
        let bytes: [UInt8] = try await table.readBytes(end - offset, at: offset)
        guard bytes.count == end - offset else { throw report(at: offset, "the file is truncated") }
        offset = end
        return bytes
    }

    /// Data blocks, which make up most of the file, are located through the index. Other blocks are found by scanning.
    private mutating func nextPart() async throws(StorageError) -> BlockScanner.Part? {
        for index in trees.indices {
            guard let byteCount = await trees[index].byteCount(ofBlockAt: scanner.offset) else { continue }
            return try await scanner.next(ofSize: byteCount)
        }
        return try await scanner.next()
    }

    private func report(at offset: Int, _ reason: String) -> StorageError {
        let error: StorageError = .damaged(file: file.captured.table.path, offset: offset, reason: reason)
        file.shard.loop.execute { [file] in
            guard let table = file.shard.table(file.table) else { return }
            file.shard.maintenance.corruption.corruptionFound(in: file.generation, of: table, error)
        }
        return error
    }
}

/// Follows the data blocks of one tree through its file.
private struct TreeBlocks {
    private var fetcher: BlockFetcher
    private var indexCursor: BlockIndexCursor
    /// The data block that the index cursor has reached.
    private var upcoming: BlockLocation?
    private var hasMoreIndexEntries: Bool = true

    init(_ tree: BlockTree, of table: SSTable) {
        self.fetcher = BlockFetcher(table, cache: nil, isScan: false)
        self.indexCursor = BlockIndexCursor(tree)
    }

    /// Returns nil if none of its blocks starts there. Offsets must ascend.
    mutating func byteCount(ofBlockAt offset: Int) async -> Int? {
        let start: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
        while hasMoreIndexEntries, (upcoming?.offset ?? -1) < offset {
            do throws(StorageError) {
                switch upcoming == nil
                    ? try indexCursor.seek(0, start, start, &fetcher) : try indexCursor.next(&fetcher)
                {
                case .end: hasMoreIndexEntries = false
                case .blocked: try await fetcher.load()
                case .moved(let location): upcoming = location
                }
            } catch {
                // The scan also reaches the index blocks and reports their corruption.
                hasMoreIndexEntries = false
            }
        }
        return upcoming?.offset == offset ? upcoming?.storedByteCount : nil
    }
}
