/// A node's disk space at one moment, and how much of it each kind of work may take (docs/decisions/disk-space.md).
///
///     ├── SSTables ──┼──── all work ────┼── headroom ──┼─── floor ───┤
///                                       │              └ writes stop, and only rewrites continue
///                                       └ streams, restores and builds stop
///
/// A rewrite is a compaction, a cleanup or the healing of an SSTable: it returns the space that it takes. A pure value.
package struct DiskBalance: Sendable, Equatable {
    /// How the free space limits writes.
    package enum Pressure: Sendable {
        case none
        /// Writes are slowed, so that compaction can free space before they reach the floor. There they wait for a while.
        case slowed
        /// The floor is reached. Deletions may take a quarter of it.
        case onlyDeletions
        case full

        var refusesWrites: Bool { self == .onlyDeletions || self == .full }
    }

    /// A disk that is large enough for this floor needs a higher one only for very large SSTables and pieces.
    static let ampleFloorByteCount: Int = 8 << 30

    /// What the file system reports.
    package var freeByteCount: Int
    /// The live SSTables of all shards, and those that ingests have written so far.
    package var tableByteCount: Int = 0
    /// With its index files. A small size may be reported as 0.
    var largestSSTableByteCount: Int = 0
    /// What ingests have reserved and not yet written.
    var ingestByteCount: Int = 0
    /// What the running rewrites have yet to write before they free anything.
    var rewriteByteCount: Int = 0
    /// What they have yet to take for good, because snapshots keep their inputs.
    var copyByteCount: Int = 0
    /// What the running rewrites have taken and will return, and the replaced SSTables that are still open.
    package var returningByteCount: Int = 0
    /// Whether writes should wait for compaction: it is running, and has not kept them at the floor for long.
    var awaitsCompaction: Bool = false

    /// The space available to tables. It excludes snapshots, the commit log and the files of other programs.
    package var diskByteCount: Int { freeByteCount + tableByteCount + returningByteCount }

    /// The free space that writes leave to rewrites. What deletions leave of it holds the largest SSTable, so that any can
    /// be split into pieces. It also holds sixteen pieces, so that several sorted runs can be merged.
    package var floorByteCount: Int {
        max(
            min(diskByteCount / 16, max(DiskBalance.ampleFloorByteCount, diskByteCount / 256)),
            min(diskByteCount / 10, largestSSTableByteCount / 5 * 8))
    }

    /// The space above the floor that other work leaves to writes.
    package var headroomByteCount: Int { min(diskByteCount / 32, 2 << 30) }

    /// What flushes may add before writes are refused. It is negative below the floor. Writes go before ingests.
    package var writableByteCount: Int {
        freeByteCount - max(floorByteCount - returningByteCount, rewriteByteCount + floorByteCount / 8)
    }

    /// What streams, imports, restores and the builds of views and indexes may add. It can be negative.
    package var growthByteCount: Int {
        freeByteCount + returningByteCount - ingestByteCount - copyByteCount - floorByteCount - headroomByteCount
    }

    /// What all rewrites together may take without stopping writes: most of the floor, and half of the space above it.
    var sharedRewriteLimit: Int {
        min(unreservedByteCount, floorByteCount) / 8 * 7 + max(0, unreservedByteCount - floorByteCount) / 2
    }

    /// What one rewrite may take if an operator has requested it, or if it restores data.
    var rewriteLimit: Int { unreservedByteCount - unreservedByteCount / 16 }

    /// The size of a compaction's output SSTables. An input frees its space only as a whole, so they shrink as the disk fills.
    var pieceByteLimit: Int { max(DiskBalance.leastPieceByteCount, diskByteCount / 4_096, freeByteCount / 32) }
    static let leastPieceByteCount: Int = 512 << 10

    /// What automatic rewrites may add while snapshots keep their inputs. It can be negative.
    var duplicableByteCount: Int { unreservedByteCount + returningByteCount - copyByteCount - diskByteCount / 5 }

    /// Whether the SSTables take more space than is free.
    var isShort: Bool { freeByteCount < tableByteCount }

    /// The space above the floor in which writes are throttled while a compaction runs.
    var throttledByteCount: Int { min(diskByteCount / 16, 4 * floorByteCount) }

    package var pressure: Pressure {
        let writable: Int = writableByteCount
        if awaitsCompaction, writable < throttledByteCount { return .slowed }
        if writable > 0 { return .none }
        return writable + floorByteCount / 4 > 0 && freeByteCount > rewriteByteCount ? .onlyDeletions : .full
    }

    /// Whether a compaction that has taken this much space may stop for another task. That space no longer counts as
    /// returning then, so all shards together strand at most an eighth of the floor.
    func allowsInterruption(holding byteCount: Int) -> Bool {
        let spare: Int = freeByteCount + returningByteCount - floorByteCount / 8 * 7
        return !isShort || byteCount <= max(0, min(unreservedByteCount / 4, spare))
    }

    /// Writes may take the space that an ingest has reserved. It then gives way, and rewrites keep theirs.
    private var unreservedByteCount: Int {
        max(freeByteCount - ingestByteCount, min(freeByteCount, floorByteCount + headroomByteCount))
    }
}
