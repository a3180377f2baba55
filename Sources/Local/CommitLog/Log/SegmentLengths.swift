/// Checks the existence and length of the commit log segments against their own headers. A pure value.
///
/// A segment's name and size are durable before anything is written to it, and segments are removed in order. A gap
/// between segments or a truncated segment therefore means that data was lost outside the node's control.
struct SegmentLengths {
    struct Finding: Equatable {
        var segment: UInt64
        var offset: Int = 0
        var reason: String
        /// Whether records appear to be lost.
        var isLoss = true
    }

    private struct Entry {
        let segment: UInt64
        let byteCount: Int
        /// The size in the chunk headers. 0 without chunks, and for releases that removed segments in any order.
        var declaredByteCount = 0
        /// The end of the last chunk, and whether all its records and its terminator were found.
        var end = 0
        var isLastChunkIntact = false
    }

    /// Ascending.
    private var entries: [Entry] = []

    mutating func begin(_ segment: UInt64, byteCount: Int) {
        entries.append(Entry(segment: segment, byteCount: byteCount))
    }

    /// Adds the next chunk of the segment most recently passed to `begin`.
    mutating func add(_ header: ChunkHeader, at offset: Int, isIntact: Bool) {
        guard let last = entries.indices.last else { return }
        entries[last].declaredByteCount = max(entries[last].declaredByteCount, header.segmentByteCount)
        entries[last].end = offset + header.extent
        entries[last].isLastChunkIntact = isIntact
    }

    /// - Parameter location: lists the segments that are known to have been fully created.
    func findings(_ evidence: DurabilityEvidence, _ location: LogLocation?) -> [Finding] {
        var found: [Finding] = []
        var isOrdered = false
        for (index, entry) in entries.enumerated() {
            if isOrdered, index > 0, entry.segment > entries[index - 1].segment + 1 {
                let missing: UInt64 = entry.segment - entries[index - 1].segment - 1
                let reason: String = missing == 1 ? "it is missing" : "it and the \(missing - 1) after it are missing"
                found.append(Finding(segment: entries[index - 1].segment + 1, reason: reason))
            }
            isOrdered = isOrdered || entry.declaredByteCount > 0
            if let finding = SegmentLengths.finding(entry, recordedEnd: evidence.end(of: entry.segment)) {
                found.append(finding)
            } else if entry.byteCount < LogFormat.firstChunkOffset + ChunkHeader.byteCount,
                location?.lists(entry.segment) == true
            {
                let reason: String = "the file has \(entry.byteCount) bytes, fewer than any segment"
                found.append(Finding(segment: entry.segment, offset: entry.byteCount, reason: reason))
            }
        }
        return found
    }

    private static func finding(_ entry: Entry, recordedEnd end: Int) -> Finding? {
        let expectedByteCount: Int = max(entry.declaredByteCount, entry.end, end)
        guard entry.byteCount < expectedByteCount else { return nil }
        let size: String = entry.declaredByteCount > 0 ? "\(expectedByteCount)" : "at least \(expectedByteCount)"
        let reason: String = "the file has \(entry.byteCount) bytes, and had \(size)"
        // Only unused space in the last chunk was cut off. Only the next segment can prove that no chunk followed.
        let isComplete: Bool = entry.end > entry.byteCount && entry.isLastChunkIntact && end > 0 && end <= entry.end
        if isComplete {
            return Finding(segment: entry.segment, reason: reason + "; no record of it is missing", isLoss: false)
        }
        return Finding(segment: entry.segment, offset: entry.byteCount, reason: reason)
    }
}
