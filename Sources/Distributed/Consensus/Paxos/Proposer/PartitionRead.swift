package import Coordination
import Primitives
import Storage

/// A read of one partition under a ballot, which may take several pages.
package struct PartitionRead: Sendable {
    let firstPage: PageRequest
    /// Whether the pages read so far are sufficient. Runs on the partition's shard after each page.
    let isEnough: @Sendable ([MergedPage]) throws -> Bool
    /// If false, `isEnough` receives one page at a time, and the read returns no pages.
    package var keepsPages: Bool = true

    package init(_ firstPage: PageRequest, isEnough: @escaping @Sendable ([MergedPage]) throws -> Bool) {
        (self.firstPage, self.isEnough) = (firstPage, isEnough)
    }
}

/// The progress of a `PartitionRead`.
struct PartitionPages: Sendable {
    let read: PartitionRead
    /// The request for the next page; nil once the pages are sufficient.
    private(set) var next: PageRequest?
    private(set) var pages: [MergedPage] = []
    private(set) var byteCount: Int = 0

    private static var laterPageRowLimit: Int { 5_000 }

    init(_ read: PartitionRead) { (self.read, next) = (read, read.firstPage) }

    /// Adds the responses to `next`.
    mutating func add(_ responses: PrepareRound) throws {
        guard var request = next.take() else { return }
        let page: MergedPage = responses.mergedPage(isReversed: request.command.isReversed)
        pages.append(page)
        byteCount += page.byteCount
        guard byteCount <= PaxosCoordinator.readByteLimit || !read.keepsPages else {
            throw CoordinationFailure.overloaded
        }
        let isEnough: Bool = try read.isEnough(pages)
        if !read.keepsPages { pages = [] }
        guard !isEnough, let mark = page.covered, mark.clustering != nil else { return }
        request.command = request.command.after(mark)
        request.rowLimit = max(request.rowLimit, PartitionPages.laterPageRowLimit)
        next = request
    }
}
