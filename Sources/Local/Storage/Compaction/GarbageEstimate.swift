internal import DataModel

/// What a survey has found: how much smaller some SSTables of a table would become if they were compacted together.
package struct GarbageEstimate: Sendable, Equatable {
    /// Ascending.
    let generations: [UInt64]
    let byteCount: Int
    let garbageByteCount: Int
    /// When the survey was made, in seconds since 1970.
    let seconds: Int64
    /// The result of `agedCount` at that time.
    let agedCount: Int
    /// Whether the compaction has failed, or would fill the disk because a snapshot keeps its inputs.
    var isPostponed: Bool = false

    /// - Parameter share: the part of the SSTables' bytes that is garbage.
    init(_ files: [CompactionCandidate], share: Double, _ context: CompactionContext) {
        self.generations = files.map(\.generation).sorted()
        self.byteCount = files.byteCount
        self.garbageByteCount = Int(Double(files.byteCount) * share)
        self.seconds = context.nowSeconds
        self.agedCount = GarbageEstimate.agedCount(of: files, context)
    }

    var liveByteCount: Int { byteCount - garbageByteCount }

    /// A count that rises when a cell expires, and again when a tombstone becomes purgeable.
    static func agedCount(of files: [CompactionCandidate], _ context: CompactionContext) -> Int {
        files.reduce(0) { (sum: Int, file: CompactionCandidate) in
            let times: TombstoneHistogram = file.statistics.tombstoneDropTimes
            return sum + times.count(before: context.nowSeconds)
                + times.count(before: file.graceStart ?? context.grace.start(at: context.nowSeconds))
        }
    }
}
