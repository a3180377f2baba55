/// Reads a change feed page by page. Its position advances only when a page has arrived.
package struct FeedCursor: Sendable {
    package let source: FeedSource
    private var position: ChangePosition
    private var isFirst: Bool = true
    private var isFinished: Bool = false

    package init(_ source: FeedSource, from position: ChangePosition) {
        (self.source, self.position) = (source, position)
    }

    /// The next page, which may have no changes; nil once a cursor that does not follow has caught up.
    package mutating func next() async throws -> FeedSource.Page? {
        if isFinished { return nil }
        let page: FeedSource.Page = try await source.read(after: position, isFirst: isFirst)
        (position, isFirst, isFinished) = (page.progress.position, false, page.isCaughtUp && !source.options.follows)
        return page
    }
}
