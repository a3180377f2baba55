import DataModel
import Primitives

@testable import Storage
@testable import Tables

/// The SSTables of one table on one shard, as lists of keys and times without values.
struct DescribedTable {
    /// Beside its value, a row takes about this much. A tombstone has no value.
    static let overheadByteCount = 32

    struct File {
        /// Ascending by token.
        let rows: [AgingRow]
        let candidate: CompactionCandidate

        func contains(_ token: Token) -> Bool {
            let index = count(before: token)
            return index < rows.count && rows[index].token == token
        }

        func count(before token: Token) -> Int {
            var (low, high) = (0, rows.count)
            while low < high {
                if rows[(low + high) / 2].token < token { low = (low + high) / 2 + 1 } else { high = (low + high) / 2 }
            }
            return low
        }
    }

    static let ring = Token.minimum...Token.maximum

    let rowByteCount: Int
    private(set) var files: [File] = []
    private var nextGeneration: UInt64 = 1

    init(rowByteCount: Int) {
        self.rowByteCount = rowByteCount
    }

    var candidates: [CompactionCandidate] { files.map(\.candidate) }

    func byteCount(of rows: some Collection<AgingRow>) -> Int {
        rows.count * DescribedTable.overheadByteCount + rows.count { !$0.isTombstone } * rowByteCount
    }

    /// Returns the size of the new SSTable.
    mutating func add(_ rows: [AgingRow], tokens: ClosedRange<Token> = ring, at now: Int64) -> Int {
        if rows.isEmpty { return 0 }
        var statistics = SSTableStatistics(tableID: UUID(high: 0, low: 0), generation: nextGeneration)
        nextGeneration += 1
        (statistics.firstToken, statistics.lastToken) = (tokens.lowerBound, tokens.upperBound)
        (statistics.createdSeconds, statistics.rowCount, statistics.cellCount) = (now, rows.count, rows.count)
        for row in rows { statistics.addTimestamp(row.timestamp) }
        // In this order, the histogram inserts at its end.
        let times = rows.lazy.map(\.deletionSeconds).filter { $0 != .max }.sorted()
        for seconds in times { statistics.addDeletionTime(at: seconds) }
        statistics.isAllDeletedOrExpiring = times.count == rows.count
        var candidate = CompactionCandidate(
            SSTableDescription(path: "", byteCount: byteCount(of: rows), statistics: statistics))
        candidate.coverage = min(1, tokens.width / DescribedTable.ring.width)
        files.append(File(rows: rows, candidate: candidate))
        return candidate.byteCount
    }

    mutating func remove(_ generations: [UInt64]) {
        let removed = Set(generations)
        files.removeAll { removed.contains($0.candidate.generation) }
    }

    /// Replaces SSTables with their merge, in the pieces that the strategy wants. Returns the bytes written.
    mutating func compact(_ generations: [UInt64], _ strategy: any CompactionStrategy, _ context: CompactionContext)
        -> Int
    {
        let inputs = candidates.filter { generations.contains($0.generation) }
        let covered = TokenRanges(inputs.map(\.tokens)).runs
        guard let first = covered.first?.lowerBound, let last = covered.last?.upperBound else { return 0 }
        let density = Double(inputs.byteCount) * DescribedTable.ring.width / covered.reduce(0) { $0 + $1.width }
        let pieceCount = strategy.pieceCount(density: density, context)
        var rows = merge(generations, context).output[...]
        remove(generations)
        var (start, written) = (first, 0)
        for end in IncrementalCompaction.ends(of: pieceCount, in: DescribedTable.ring, within: first...last) {
            let piece = rows.prefix { $0.token <= end }
            if piece.isEmpty { continue }
            written += add(Array(piece), tokens: start...end, at: context.nowSeconds)
            rows.removeFirst(piece.count)
            start = Token(ordinal: end.ordinal &+ 1)
        }
        return written
    }

    /// Like a survey, this merges a sample of about 1,000 rows.
    func garbageShare(of generations: [UInt64], _ context: CompactionContext) -> Double {
        let inputs = files.filter { generations.contains($0.candidate.generation) }
        let rowCount = inputs.reduce(0) { $0 + $1.rows.count }
        let first = inputs.map(\.candidate.tokens.lowerBound.ordinal).min() ?? 0
        let last = inputs.map(\.candidate.tokens.upperBound.ordinal).max() ?? 0
        let end = Token(ordinal: first + (last - first) / UInt64(max(1, rowCount / 1_000)))
        let (inputByteCount, output) = merge(generations, before: end, context)
        return inputByteCount == 0 ? 0 : 1 - Double(byteCount(of: output)) / Double(inputByteCount)
    }

    /// Keeps the newest version of each row. A tombstone is purged after its grace, unless it may shadow another SSTable.
    private func merge(_ generations: [UInt64], before end: Token = .maximum, _ context: CompactionContext)
        -> (inputByteCount: Int, output: [AgingRow])
    {
        let chosen = Set(generations)
        let others = files.filter { !chosen.contains($0.candidate.generation) && !$0.candidate.isFullyExpired(context) }
        var versions: [AgingRow] = []
        for file in files where chosen.contains(file.candidate.generation) {
            versions += file.rows[..<file.count(before: end)]
        }
        versions.sort { $0.token != $1.token ? $0.token < $1.token : $0.timestamp > $1.timestamp }
        let graceStart = context.grace.start(at: context.nowSeconds)
        var output: [AgingRow] = []
        for (index, version) in versions.enumerated() where index == 0 || versions[index - 1].token != version.token {
            var row = version
            row.isTombstone = row.deletionSeconds <= context.nowSeconds
            let isPurged =
                row.deletionSeconds < graceStart
                && !others.contains { $0.candidate.statistics.minTimestamp <= row.timestamp && $0.contains(row.token) }
            if !isPurged { output.append(row) }
        }
        return (byteCount(of: versions), output)
    }
}
