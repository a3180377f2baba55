import DataModel
package import Storage

/// The pages of the queried replicas, which together form one page of a read at its consistency level.
package struct MergedPage: Sendable {
    package var pages: [ReadPage]
    /// The point up to which all pages are complete; nil if they cover the whole request.
    package var covered: ReadMark?

    package init(pages: [ReadPage], covered: ReadMark?) {
        self.pages = pages
        self.covered = covered
    }

    /// The number of tombstones that a replica read for the page but omitted from it.
    package var omittedTombstoneCount: Int { pages.lazy.map(\.omitted.tombstoneCount).max() ?? 0 }
    package var reportedTombstoneCount: Int { pages.lazy.map(\.reportedTombstoneCount).max() ?? 0 }

    /// Returns a cursor over the merged pages, up to `covered`.
    package func cursor(isReversed: Bool) -> ReadCursor {
        let sources = pages.map { FragmentCursor($0.fragments, limit: covered, isReversed: isReversed) }
        return ReadCursor(sources: sources, isReversed: isReversed)
    }

    /// Set if the replicas agree, and one has filtered or aggregated the rows. The page then has no other source.
    package var summary: PageSummary? { pages.first?.summary }

    /// Returns a cursor over the rows between two folds of the summary.
    ///
    /// - Parameter end: nil for the end of the page.
    package func cursor(from start: Int, to end: Int?, isReversed: Bool) -> ReadCursor {
        let fragments: [UInt8] = Array(pages[0].fragments[start..<(end ?? pages[0].fragments.count)])
        return ReadCursor(
            sources: [FragmentCursor(fragments, limit: covered, isReversed: isReversed)], isReversed: isReversed)
    }
}
