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
