package import DataModel
package import Primitives

/// The matches of index searches that have already been read at the consistency level, in token order.
package struct AgreedRows: Sendable {
    private var fragments: [UInt8] = []
    /// The token of each partition that has not been taken, and the end of its fragment.
    private var partitions: ArraySlice<(token: Token, end: Int)> = []
    private var start: Int = 0
    /// The first rows of partitions that have further matches, and are therefore also read by key.
    private var prefixes: [Token: [UInt8]] = [:]
    /// What stands for the rows that replicas have filtered out.
    private var summary: PageSummary?
    /// The largest mean size of the stored rows that a replica has read, or 0 if none has read any.
    package private(set) var rowByteCount: Int = 0

    package init() {}

    package var isEmpty: Bool { partitions.isEmpty && prefixes.isEmpty && summary == nil }

    mutating func append(_ fragment: ArraySlice<UInt8>, of token: Token, isPrefix: Bool) {
        guard !isPrefix else {
            prefixes[token, default: []] += fragment
            return
        }
        fragments += fragment
        partitions.append((token, fragments.count))
    }

    /// Notes what a replica's page says about all its rows.
    mutating func note(_ page: ReadPage) {
        if page.liveRowCount > 0 {
            rowByteCount = max(rowByteCount, (page.fragments.count + page.savedByteCount) / page.liveRowCount)
        }
        guard let other = page.summary else { return }
        var sum: PageSummary = summary ?? PageSummary()
        sum.rowCount += other.rowCount
        sum.rejectedRowCount += other.rejectedRowCount
        sum.tombstoneCount += other.tombstoneCount
        sum.searchedCount += other.searchedCount
        summary = sum
    }

    /// Removes the first rows of a token, if the replicas have read only those.
    package mutating func takePrefix(of token: Token) -> MergedPage? {
        guard !prefixes.isEmpty, let fragments = prefixes.removeValue(forKey: token) else { return nil }
        let page = ReadPage(
            covered: nil, liveRowCount: 0, tombstoneCount: 0, digest: PageDigest(), fragments: fragments)
        return MergedPage(pages: [page], covered: nil)
    }

    /// Removes the rows up to a token, or all of them. Returns nil if there are none.
    package mutating func take(through token: Token?, graceStart: Int64) throws(DecodingError) -> MergedPage? {
        let taken: ArraySlice<(token: Token, end: Int)> =
            token.map { end in partitions.prefix { $0.token <= end } }
            ?? partitions
        guard !taken.isEmpty || token == nil && summary != nil else { return nil }
        let (first, all): (Int, [UInt8]) = (start, fragments)
        var page = ReadPage(covered: nil, liveRowCount: 0, tombstoneCount: 0, digest: PageDigest(), fragments: [])
        for (_, end) in taken {
            // No cursor counts the tombstone of a deleted partition.
            if try MergedPage.isOnlyDeletion(all.span.bytes.extracting((start + 4)..<end), graceStart) {
                page.omitted.tombstoneCount += 1
            }
            start = end
        }
        partitions = partitions.dropFirst(taken.count)
        page.fragments = Array(all[first..<start])
        if token == nil { page.summary = summary.take() }
        return MergedPage(pages: [page], covered: nil)
    }
}
