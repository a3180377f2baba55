import DataModel
import Environment
import Synchronization

/// Keeps the SSTables and index files that interleaved shards share open only once. Otherwise a conversion would
/// multiply the node's file descriptors by the number of shards.
///
/// Their links have the same name in all shards, and no other shared file has that name.
final class SharedSSTables: Sendable {
    private let opened: Mutex<[Substring: (table: SSTable, userCount: Int)]> = Mutex([:])

    /// Returns a shard's own view of a file, or nil if no other shard has it open.
    func view(at path: String, clip: ClosedRange<Token> = Token.minimum...Token.maximum) -> SSTable? {
        use(path, orKeep: nil).map { $0.view(at: path, through: Handle($0.file, path, self), clip: clip) }
    }

    /// Takes over a file that a shard has just opened, and returns that shard's view of it.
    func share(_ table: SSTable) async -> SSTable {
        let original: SSTable = use(table.path, orKeep: table) ?? table
        if original !== table { await table.close() }
        return original.view(at: table.path, through: Handle(original.file, table.path, self), clip: table.clip)
    }

    private func use(_ path: String, orKeep table: SSTable?) -> SSTable? {
        let name: Substring = path.split(separator: "/").last ?? ""
        return opened.withLock { opened in
            if opened[name] == nil { opened[name] = table.map { ($0, 0) } }
            opened[name]?.userCount += 1
            return opened[name]?.table
        }
    }

    /// Returns whether this was the last user.
    private func release(_ path: String) -> Bool {
        let name: Substring = path.split(separator: "/").last ?? ""
        return opened.withLock { opened in
            opened[name]?.userCount -= 1
            return opened[name]?.userCount == 0 && opened.removeValue(forKey: name) != nil
        }
    }

    private final class Handle: DiskFile {
        private let file: any DiskFile
        private let path: String
        private let owner: SharedSSTables
        private let isClosed: Atomic<Bool> = Atomic(false)

        init(_ file: any DiskFile, _ path: String, _ owner: SharedSSTables) {
            (self.file, self.path, self.owner) = (file, path, owner)
        }

        var byteCount: Int { file.byteCount }

        func read(_ count: Int, at offset: Int) async throws(DiskError) -> [UInt8] {
            try await file.read(count, at: offset)
        }
        func startRead(
            _ count: Int, at offset: Int, on loop: any Loop,
            completion: @escaping @Sendable (UnsafeRawBufferPointer) -> Void
        ) -> Bool {
            file.startRead(count, at: offset, on: loop, completion: completion)
        }
        func readIfCached(into target: UnsafeMutableRawBufferPointer, at offset: Int) -> Int? {
            file.readIfCached(into: target, at: offset)
        }
        func write(_ bytes: [UInt8], at offset: Int) async throws(DiskError) { throw .closed(path: path) }
        func sync() async throws(DiskError) { throw .closed(path: path) }
        func truncate(to byteCount: Int) async throws(DiskError) { throw .closed(path: path) }

        func close() async {
            if !isClosed.exchange(true, ordering: .relaxed), owner.release(path) { await file.close() }
        }
    }
}

extension SSTable {
    fileprivate func view(at path: String, through file: any DiskFile, clip: ClosedRange<Token>) -> SSTable {
        SSTable(
            path: path, file: file, format: format, clip: clip, statistics: statistics, rows: rows,
            deletions: deletions,
            filter: filterParts.map(StoredFilter.parts) ?? filter.map(StoredFilter.unpartitioned) ?? StoredFilter.none,
            dictionary: dictionary)
    }
}
