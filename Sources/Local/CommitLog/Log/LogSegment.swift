import Environment
import Synchronization

/// A commit log segment that is open for writing.
final class LogSegment: Sendable {
    let id: UInt64
    let path: String
    let file: any LogFile
    let byteCount: Int
    /// The offset of the next chunk. Shards advance it without a lock.
    private let reserved: Atomic<Int>
    /// The end of the previous segment's chunks, or 0 if that segment is untrusted.
    private let endBefore: Atomic<Int>

    init(id: UInt64, path: String, file: any LogFile, byteCount: Int) {
        self.id = id
        self.path = path
        self.file = file
        self.byteCount = byteCount
        self.reserved = Atomic(LogFormat.firstChunkOffset)
        self.endBefore = Atomic(0)
    }

    /// Reserves space for a chunk. Returns nil if the segment has too little left. Thread-safe.
    func reserve(_ extent: Int) -> Int? {
        var start: Int = reserved.load(ordering: .relaxed)
        while start &+ extent <= byteCount {
            let result = reserved.compareExchange(
                expected: start, desired: start &+ extent, ordering: .acquiringAndReleasing)
            if result.exchanged { return start }
            start = result.original
        }
        return nil
    }

    /// The end of the chunks reserved so far.
    var end: Int { reserved.load(ordering: .acquiring) & ~LogSegment.sealBit }

    var previousEnd: Int { endBefore.load(ordering: .acquiring) }

    /// Records the end of the previous segment. Call it before the first chunk is reserved in this one.
    func follow(_ previous: LogSegment) {
        endBefore.store(previous.end, ordering: .releasing)
    }

    /// Prevents further chunk reservations.
    func seal() {
        _ = reserved.bitwiseOr(LogSegment.sealBit, ordering: .acquiringAndReleasing)
    }

    /// Larger than any file size, so that every reservation in a sealed segment fails.
    private static let sealBit: Int = 1 << 60
}
