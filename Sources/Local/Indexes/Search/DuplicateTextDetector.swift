package import CommitLog
import Tables

/// Finds SSTables that contain duplicates of the same texts, so that they are compacted together.
///
/// Term statistics are summed over SSTables. A ring change streams a range from several replicas, and a compaction
/// strategy may never merge those SSTables, so their rows would be counted several times.
package struct DuplicateTextDetector {
    /// The number of documents per SSTable that are looked up in the others.
    private static let sampleCount: Int = 64
    /// Duplicates are compacted once they reach this fraction of their SSTables' documents. New SSTables are checked
    /// once they reach this fraction of the bytes. This keeps the work proportional to the data that has arrived.
    private static let minimumRatio: Double = 0.05

    /// The index of one SSTable.
    private struct Source {
        let file: IndexedSSTable
        let segments: [FileSegment]

        var documentCount: Int { segments.reduce(0) { $0 + $1.summary.documentCount } }
    }

    /// The generations of the SSTables in which the last check found few duplicates. Group members are excluded, so
    /// that the remains of an interrupted compaction are checked again.
    private var examined: Set<UInt64> = []
    /// Disjoint sets of SSTable generations to compact together.
    package private(set) var groups: [Set<UInt64>] = []

    /// Whether enough of `files` is new to justify another check.
    package func needsCheck(at files: [IndexedSSTable], _ index: TableIndex) -> Bool {
        var (newByteCount, byteCount): (Int, Int) = (0, 0)
        for file in DuplicateTextDetector.candidates(among: files, index) {
            byteCount += file.table.byteCount
            if !examined.contains(file.generation) { newByteCount += file.table.byteCount }
        }
        return newByteCount > 0 && Double(newByteCount) >= DuplicateTextDetector.minimumRatio * Double(byteCount)
    }

    package static func find(
        among files: [IndexedSSTable], _ index: TableIndex, _ shard: any IndexingShard
    ) async throws(StorageError) -> DuplicateTextDetector {
        var sources: [Source] = []
        for file in candidates(among: files, index) {
            guard let entries = index.files[file.generation] else { continue }
            let summaries: [SegmentSummary] = try await index.summaries(of: file.generation, entries, shard.cache)
            let segments: [FileSegment] = summaries.enumerated().map {
                FileSegment(entries, $0, $1, within: file.tokens, shard.cache)
            }
            sources.append(Source(file: file, segments: segments))
        }
        var detector: DuplicateTextDetector = DuplicateTextDetector()
        var grouped: Set<UInt64> = []
        for source in sources where !grouped.contains(source.file.generation) {
            if shard.isClosed { throw .closed }
            let others: [Source] = sources.filter {
                !grouped.contains($0.file.generation) && mayShareWrites(source.file, $0.file)
            }
            guard let group = try await group(of: source, among: others) else { continue }
            detector.groups.append(group)
            grouped.formUnion(group)
        }
        detector.examined = Set(sources.map(\.file.generation)).subtracting(grouped)
        return detector
    }

    private static func candidates(among files: [IndexedSSTable], _ index: TableIndex) -> [IndexedSSTable] {
        let indexed: [IndexedSSTable] = files.filter { index.files[$0.generation] != nil }
        return indexed.filter { (file: IndexedSSTable) in indexed.contains { mayShareWrites(file, $0) } }
    }

    /// Duplicates have overlapping timestamps, which successive flushes rarely do.
    private static func mayShareWrites(_ one: IndexedSSTable, _ other: IndexedSSTable) -> Bool {
        one.generation != other.generation && one.tokens.overlaps(other.tokens)
            && one.table.statistics.minTimestamp <= other.table.statistics.maxTimestamp
            && other.table.statistics.minTimestamp <= one.table.statistics.maxTimestamp
    }

    /// Returns the generations of a source and of those that duplicate its rows, or nil if there are few duplicates.
    private static func group(of source: Source, among others: [Source]) async throws(StorageError) -> Set<UInt64>? {
        let stride: Int = max(1, source.documentCount / sampleCount)
        var group: Set<UInt64> = [source.file.generation]
        var (documentCount, duplicateCount, next): (Int, Int, Int) = (source.documentCount, 0, stride / 2)
        for segment in source.segments where !others.isEmpty {
            while next < segment.summary.documentCount {
                let rowKey: IndexedRowKey = try await segment.decodedRowKey(of: next)
                next += stride
                for other in others where source.file.tokens.contains(rowKey.token) {
                    guard try await has(other, rowKey) else { continue }
                    duplicateCount += stride
                    if group.insert(other.file.generation).inserted { documentCount += other.documentCount }
                }
                await Task.yield()
            }
            next -= segment.summary.documentCount
        }
        return duplicateCount > 0 && Double(duplicateCount) >= minimumRatio * Double(documentCount) ? group : nil
    }

    private static func has(_ source: Source, _ rowKey: IndexedRowKey) async throws(StorageError) -> Bool {
        guard source.file.tokens.contains(rowKey.token) else { return false }
        let row: ClusteringSlice = .row(rowKey.bytes)
        for segment in source.segments where segment.summary.tokens.contains(rowKey.token) {
            if try await !segment.documents(in: row).isEmpty { return true }
        }
        return false
    }
}
