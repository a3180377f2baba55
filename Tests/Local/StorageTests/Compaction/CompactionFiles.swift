import DataModel
import Primitives

@testable import Storage
@testable import Tables

/// Live files as strategies see them.
enum CompactionFiles {
    static let mebibyte = 1_048_576

    /// One of some MiB, which holds the tokens between two percentages of the shard's.
    static func file(
        _ generation: UInt64, _ mebibytes: Int, _ percent: ClosedRange<Int> = 0...100, newest: Int64 = 0
    ) -> CompactionCandidate {
        var statistics = SSTableStatistics(tableID: UUID(high: 0, low: 0), generation: generation)
        statistics.firstToken = Token(Int64(percent.lowerBound) * 1_000)
        statistics.lastToken = Token(Int64(percent.upperBound) * 1_000 - 1)
        statistics.minTimestamp = newest
        statistics.maxTimestamp = newest
        var file = CompactionCandidate(
            SSTableDescription(path: "", byteCount: mebibytes * mebibyte, statistics: statistics))
        file.coverage = Double(percent.count - 1) / 100
        return file
    }

    /// Files with the given sizes in MiB, of generations 1, 2, 3 and so on.
    static func files(_ sizes: [Int]) -> [CompactionCandidate] {
        sizes.enumerated().map { file(UInt64($0.offset + 1), $0.element) }
    }

    static func context(now: Int64 = 0, grace: Int64 = 0, flush mebibytes: Int = 1) -> CompactionContext {
        var context = CompactionContext()
        context.nowSeconds = now
        context.grace = GracePeriod(seconds: grace)
        context.flushByteCount = mebibytes * mebibyte
        return context
    }
}
