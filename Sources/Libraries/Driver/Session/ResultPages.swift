import CQL

/// An asynchronous sequence of the pages of a result.
///
///     for try await page in session.pages("SELECT * FROM events") {
///         for row in page.rows { … }
///     }
public struct ResultPages: AsyncSequence, Sendable {
    public typealias Element = QueryResult

    /// The options for each page request. The page size and paging state are added to them.
    let options: QueryOptions
    let pageSize: Int32
    let fetch: @Sendable (QueryOptions) async throws -> QueryResult

    /// The rows of all pages.
    public var rows: AsyncRows { AsyncRows(pages: self) }

    public func makeAsyncIterator() -> Iterator {
        var options: QueryOptions = self.options
        options.pageSize = pageSize
        return Iterator(options: options, fetch: fetch)
    }

    /// Fetches each page on demand, without prefetching.
    public struct Iterator: AsyncIteratorProtocol {
        var options: QueryOptions
        let fetch: @Sendable (QueryOptions) async throws -> QueryResult
        var isFinished = false

        public mutating func next() async throws -> QueryResult? {
            if isFinished { return nil }
            let page = try await fetch(options)
            options.pagingState = page.pagingState
            isFinished = page.pagingState == nil
            return page
        }
    }
}

/// The rows of a result, fetched page by page.
public struct AsyncRows: AsyncSequence, Sendable {
    public typealias Element = Row

    let pages: ResultPages

    public func makeAsyncIterator() -> Iterator {
        Iterator(pages: pages.makeAsyncIterator(), rows: ResultRows.none.makeIterator())
    }

    /// Iterates over one page, then fetches the next.
    public struct Iterator: AsyncIteratorProtocol {
        var pages: ResultPages.Iterator
        var rows: ResultRows.Iterator

        public mutating func next() async throws -> Row? {
            while true {
                if let row = rows.next() { return row }
                guard let page = try await pages.next() else { return nil }
                rows = page.rows.makeIterator()
            }
        }
    }
}
