import CommitLog
import TextAnalysis

/// Finds the documents of a segment that satisfy all clauses of a search, in ascending order.
///
/// A single-term clause uses a cursor, which skips blocks. All other clauses are combined in a bitmap.
final class SegmentMatcher {
    private let cursors: PostingCursors
    private let bitmap: [UInt64]?

    private init(_ lists: [RetainedBytes], _ bitmap: [UInt64]?) {
        self.cursors = PostingCursors(
            lists.sorted { PostingCursor.count(of: $0.bytes) < PostingCursor.count(of: $1.bytes) })
        self.bitmap = bitmap
    }

    /// Returns nil if no document can match or the search was aborted.
    static func make(
        _ clauses: [TextClause], _ rows: RowSet?, _ segment: any TextSegment, _ documents: Range<Int>,
        _ budget: inout SearchBudget
    ) async throws(StorageError) -> SegmentMatcher? {
        var lists: [RetainedBytes] = []
        var bitmap: [UInt64]?
        for clause in clauses {
            if budget.isAborted { return nil }
            if clause.prefix == nil, clause.terms.count == 1 {
                guard let list = try await segment.postings(of: StoredTerm.of(clause.terms[0])) else { return nil }
                lists.append(list)
                await budget.count(PostingListBuilder.blockCount)
            } else {
                let found: [UInt64] = try await union(clause, segment, documents, &budget)
                bitmap = bitmap.map { zip($0, found).map { $0 & $1 } } ?? found
                if bitmap?.allSatisfy({ $0 == 0 }) == true { return nil }
            }
        }
        guard let rows, let admitted = try await segment.documents(of: rows) else {
            return SegmentMatcher(lists, bitmap)
        }
        await budget.count(4 * admitted.count + 128)
        if admitted.isEmpty { return nil }
        var both: [UInt64] = [UInt64](repeating: 0, count: (documents.upperBound + 63) / 64)
        for document in admitted where document < documents.upperBound {
            both[Int(document >> 6)] |= 1 &<< document & (bitmap?[Int(document >> 6)] ?? .max)
        }
        return SegmentMatcher(lists, both)
    }

    private static func union(
        _ clause: TextClause, _ segment: any TextSegment, _ documents: Range<Int>, _ budget: inout SearchBudget
    ) async throws(StorageError) -> [UInt64] {
        var bitmap: [UInt64] = [UInt64](repeating: 0, count: (documents.upperBound + 63) / 64)
        var isCorrupt: Bool = false
        func add(_ list: UnsafeRawBufferPointer) -> Int {
            PostingCursor.forEachPosting(of: list, in: documents, &isCorrupt) {
                bitmap[$0.document >> 6] |= 1 &<< UInt64($0.document & 63)
            }
        }
        for term in clause.terms where !budget.isAborted {
            guard let list = try await segment.postings(of: StoredTerm.of(term)) else { continue }
            await budget.count(withExtendedLifetime(list) { add(list.bytes) })
        }
        if let prefix = clause.prefix {
            try await segment.forEachPostings(withPrefix: StoredTerm.prefix(prefix), &budget, add)
        }
        if isCorrupt { throw segment.corruption }
        return bitmap
    }

    var isCorrupt: Bool { cursors.isCorrupt }

    /// Returns the first match at or after `start`, or `PostingCursor.end`. `start` must not decrease between calls.
    func firstMatch(from start: Int) -> Int {
        let all: UnsafeMutableBufferPointer<PostingCursor> = cursors.all
        var candidate: Int = start
        search: while candidate != PostingCursor.end {
            if let bitmap { candidate = SegmentMatcher.firstBit(in: bitmap, from: candidate) }
            for index in all.indices {
                unsafe all[index].seek(candidate)
                if unsafe all[index].document > candidate {
                    candidate = unsafe all[index].document
                    continue search
                }
            }
            break
        }
        return candidate
    }

    private static func firstBit(in bitmap: [UInt64], from start: Int) -> Int {
        var index: Int = start >> 6
        var mask: UInt64 = .max &<< UInt64(start & 63)
        while index < bitmap.count {
            if bitmap[index] & mask != 0 { return index << 6 + (bitmap[index] & mask).trailingZeroBitCount }
            (index, mask) = (index + 1, .max)
        }
        return PostingCursor.end
    }
}
