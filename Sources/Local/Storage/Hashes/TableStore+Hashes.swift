package import DataModel
import Environment

/// How hashing uses the cached hash tree.
package enum HashMode: UInt8, Sendable {
    /// Leaves with a valid cached hash are not read.
    case cached = 0
    /// All leaves are read, and the cache is updated.
    case fresh = 1
    /// All leaves are read and compared with the cached hashes.
    case verify = 2
}

/// The hashes of some leaves, and the cost of computing them.
package struct HashedLeaves: Sendable, Equatable {
    /// The hashes of the requested leaves, in order. Only a prefix if the deadline passed.
    package var hashes: [LeafHash] = []
    /// The number of leaves served from the cache.
    package var knownCount = 0
    /// Bytes of rows that were read.
    package var readByteCount = 0
    /// In `.verify` mode, the number of leaves whose cached hash did not match the SSTables.
    package var wrongCount = 0

    package init() {}
}

extension TableStore {
    /// Returns the last hashed leaf that contains a token, clipped to the shard's tokens, or nil if there is none.
    package func knownLeaf(at token: Token) -> ClosedRange<Token>? {
        guard let leaf = hashCache.tree.leafRange(at: token), leaf.contains(token) else { return nil }
        return leaf
    }

    /// Whether any memtable has data in a token range.
    package func hasUnflushed(_ tokens: ClosedRange<Token>) -> Bool {
        if let memtable, TableStore.hasPartitions(memtable, tokens) { return true }
        return frozen.contains { TableStore.hasPartitions($0.memtable, tokens) }
    }

    private static func hasPartitions(_ memtable: Memtable, _ tokens: ClosedRange<Token>) -> Bool {
        let cursor = memtable.makeCursor(ReadCommand(partitions: PartitionRange(tokens), slices: []))
        do throws(StorageError) {
            if case .ready = try cursor.nextPartition() { return true }
            return false
        } catch {
            return true
        }
    }

    /// Returns a cursor over the SSTables only, without memtables.
    private func fileCursor(_ command: ReadCommand, bypassesCache: Bool) -> ReadCursor {
        let cache: BlockCache? = bypassesCache ? nil : shard.cache
        let sources: [any SourceCursor] = sstables.filter { $0.canHold(command, shard.cache) }.map {
            $0.table.makeCursor(command, cache: cache)
        }
        let cursor = ReadCursor(sources: sources + lostSources(command), isReversed: false)
        cursor.droppedCells = droppedCells
        return cursor
    }

    /// Hashes leaves of the SSTables' contents, yielding the event loop regularly.
    ///
    /// - Parameters:
    ///   - leaves: ascending, disjoint, and within the shard's tokens.
    ///   - deadline: in nanoseconds of the monotonic clock. After it, no leaf is started except the first.
    /// - Throws: `.cancelled` if the task is canceled, and any read error.
    package func hash(
        _ leaves: [ClosedRange<Token>], _ frame: HashFrame, _ mode: HashMode, deadline: UInt64
    ) async throws(StorageError) -> HashedLeaves {
        var result = HashedLeaves()
        var index = 0
        while index < leaves.count {
            if mode == .cached, let cachedLeaf = hashCache.tree.leaf(leaves[index], frame) {
                result.hashes.append(cachedLeaf.hash)
                result.knownCount += 1
                index += 1
                continue
            }
            if index > 0, shard.host.time.monotonicNanoseconds > deadline { return result }
            var end: Int = index + 1
            while end < leaves.count, mode != .cached || hashCache.tree.leaf(leaves[end], frame) == nil { end += 1 }
            let scan = HashScan(Array(leaves[index..<end]), frame, deadline: deadline)
            let version: UInt64 = hashCache.version
            let cursor: ReadCursor = fileCursor(scan.command, bypassesCache: end - index >= min(65, leaves.count))
            shard.maintenance.scheduler.scheduleReport()
            try await scan.run(cursor, time: shard.host.time, throttle: shard.hashThrottle)
            if mode == .verify {
                result.wrongCount += scan.hashedLeaves.count { leaf in
                    hashCache.tree.leaf(leaf.tokens, frame).map { $0.hash != leaf.hash } ?? false
                }
            }
            // The hashes reflect the start of the scan, so cache them only if nothing has changed since.
            if hashCache.acceptsHashes(of: version) { cacheLeaves(scan.hashedLeaves) }
            result.hashes += scan.hashedLeaves.map(\.hash)
            result.readByteCount += scan.readByteCount
            index += scan.hashedLeaves.count
        }
        return result
    }

    /// Caches leaf hashes, except those that a pending flush will invalidate.
    private func cacheLeaves(_ leaves: [HashTree.Leaf]) {
        defer { shard.maintenance.hashSaver.saveHashesSoon() }
        hashCache.tree.put(
            frozen.isEmpty
                ? leaves
                : leaves.filter { leaf in
                    !frozen.contains { TableStore.hasPartitions($0.memtable, leaf.tokens) }
                })
    }
}

extension PartitionRange {
    /// All partitions in a token range.
    package init(_ tokens: ClosedRange<Token>) {
        self = .range(start: .before(tokens.lowerBound), end: .after(tokens.upperBound))
    }
}

/// Hashes the partitions of one table, leaf by leaf.
private final class HashScan {
    /// The number of rows between checks of the clock.
    private static let rowsPerYield = 128
    /// How long a scan may run before it yields.
    private static let timeSliceNanoseconds: UInt64 = 500_000

    let command: ReadCommand
    private let leaves: [ClosedRange<Token>]
    private let deadline: UInt64
    private var hasher: RowHasher
    private var sum = LeafHash.empty
    private(set) var hashedLeaves: [HashTree.Leaf] = []
    private(set) var readByteCount = 0
    private var isPastDeadline = false

    init(_ leaves: [ClosedRange<Token>], _ frame: HashFrame, deadline: UInt64) {
        self.leaves = leaves
        self.deadline = deadline
        self.hasher = RowHasher(frame)
        let last: Token = leaves.last?.upperBound ?? .minimum
        let tokens: ClosedRange<Token> = (leaves.first?.lowerBound ?? last)...last
        self.command = ReadCommand(partitions: PartitionRange(tokens))
    }

    func run(_ cursor: ReadCursor, time: any TimeSource, throttle: ByteThrottle) async throws(StorageError) {
        var rowsUntilYield: Int = HashScan.rowsPerYield
        var startNanoseconds: UInt64 = time.monotonicNanoseconds
        var throttledByteCount = 0
        while true {
            switch try cursor.step() {
            case .blocked: try await cursor.load()
            case .end:
                readByteCount += cursor.takeOmittedByteCount()
                while hashedLeaves.count < leaves.count { endLeaf() }
                return try await throttle.spend(readByteCount - throttledByteCount)
            case .partition:
                readByteCount += cursor.takeOmittedByteCount()
                guard try begin(cursor) else { return try await throttle.spend(readByteCount - throttledByteCount) }
            case .row:
                readByteCount += cursor.clustering.count + cursor.row.count
                if let unit = try hasher.row(cursor.clustering, cursor.row) { sum.add(unit) }
            }
            rowsUntilYield -= 1
            guard rowsUntilYield <= 0 else { continue }
            readByteCount += cursor.takeOmittedByteCount()
            rowsUntilYield = HashScan.rowsPerYield
            if Task.isCancelled { throw .cancelled }
            try await throttle.spend(readByteCount - throttledByteCount)
            throttledByteCount = readByteCount
            let now: UInt64 = time.monotonicNanoseconds
            isPastDeadline = now > deadline
            // A simulated clock does not advance while code runs, so also yield when no time has passed.
            guard now &- startNanoseconds >= HashScan.timeSliceNanoseconds || now == startNanoseconds else { continue }
            await Task.yield()
            startNanoseconds = time.monotonicNanoseconds
        }
    }

    /// Starts a partition and advances to its leaf. Returns false if the deadline has passed.
    private func begin(_ cursor: ReadCursor) throws(StorageError) -> Bool {
        while hashedLeaves.count < leaves.count, leaves[hashedLeaves.count].upperBound < cursor.token { endLeaf() }
        if isPastDeadline, !hashedLeaves.isEmpty { return false }
        guard hashedLeaves.count < leaves.count, leaves[hashedLeaves.count].contains(cursor.token) else {
            cursor.skipPartition()
            return true
        }
        readByteCount += cursor.key.count + cursor.staticRow.count
        hasher.beginPartition(cursor.token, cursor.key)
        let head: UnitHash? = try hasher.head(
            deletion: cursor.partitionDeletion, ranges: cursor.rangeDeletions, staticRow: cursor.staticRow)
        if let head { sum.add(head) }
        return true
    }

    private func endLeaf() {
        hashedLeaves.append(HashTree.Leaf(tokens: leaves[hashedLeaves.count], hash: sum, validity: hasher.validity))
        sum = .empty
        hasher.beginLeaf()
    }
}
