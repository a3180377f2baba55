import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Completes a page of a range in which replicas have sent only the first rows of each partition.
///
/// Replicas that differ stop at different rows, and a partition is complete only up to the earliest of those. It is *short* if
/// that leaves fewer rows than its quota. Only the short partitions are read again, together and with a growing limit. Each
/// replaces its earlier rows, so that it comes from one read.
struct ShortPartitions {
    /// The rows of one partition that count as the coordinator's schema sees them.
    struct Tally {
        let token: Token
        let key: [UInt8]
        var liveCount: Int = 0
        var isShort: Bool = false

        /// The position after the partition.
        var end: ReadMark { ReadMark(token: token, key: key, clustering: nil) }
    }

    let run: SelectRun
    let quota: Int
    /// The most partitions of one request.
    let groupLimit: Int

    /// Returns the partitions of a page in order, each with at most `quota` rows.
    ///
    /// - Parameter limit: the per-partition limit of the page's request.
    static func tallies(of page: MergedPage, limit: Int?, quota: Int, _ run: SelectRun) throws -> [Tally] {
        let isReversed: Bool = run.plan.isReversed
        let cuts: [[UInt8]: [UInt8]] =
            try limit.map { try page.partitionCuts(limit: $0, nowSeconds: run.now, isReversed: isReversed) } ?? [:]
        var (tallies, cut): ([Tally], [UInt8]?) = ([], nil)
        try run.visitRows(of: page) { cursor in
            let key: [UInt8] = [UInt8](cursor.key)
            cut = cuts[key]
            tallies.append(Tally(token: cursor.token, key: key, isShort: cut != nil))
        } row: { cursor, isLive in
            let last: Int = tallies.count - 1
            guard isLive, tallies[last].liveCount < quota else { return }
            if let order = cut?.withUnsafeBytes({ ByteOrder.compare(cursor.clustering, $0) }),
                isReversed ? order < 0 : order > 0
            {
                return
            }
            tallies[last].liveCount += 1
            if tallies[last].liveCount == quota { tallies[last].isShort = false }
        }
        return tallies
    }

    /// Returns the page with its short partitions replaced. It ends earlier if they do not fit into their requests.
    ///
    /// - Parameters:
    ///   - request: the request of the page, whose per-partition limit is the quota.
    ///   - refillLimit: the limit that the partitions of the last page have needed; zero for none.
    func complete(
        _ page: MergedPage, for request: PageRequest, refillLimit: inout Int,
        _ send: (PageRequest) async throws -> MergedPage
    ) async throws -> MergedPage {
        #if PLANTS
        if InjectedBug.isEnabled(.keepShortPartition) { return page }
        #endif
        // A row with only dropped columns is live only on its replica, and so is a hidden view row.
        if page.pages.count == 1, try run.rowCounts(of: page).dead == 0 { return page }
        let all: [Tally] = try ShortPartitions.tallies(of: page, limit: quota, quota: quota, run)
        var short: [Tally] = all.filter(\.isShort)
        // The first step asks for no more rows than it must, since tombstones may follow them. Replicas that differed have
        // usually been repaired by now.
        let leastLimit: Int = quota + (page.pages.count > 1 ? 0 : missingCount(of: short))
        var steps: RefillSteps = RefillSteps(limit: refillLimit, leastLimit: leastLimit, groupLimit: groupLimit)
        var whole: MergedPage = page
        while !short.isEmpty {
            if case let count = mayGroup(short, request.command) ? steps.groupLimit : 1, count < short.count {
                short.removeLast(short.count - count)
                whole.shorten(to: short[count - 1].end)
            }
            var refill: MergedPage
            do { refill = try await send(self.request(for: short, limit: steps.limit, like: request)) } catch {
                guard TombstoneReport.isCause(of: error) else { throw error }
                if steps.retreat(partitionCount: short.count) { continue }
                // The partitions before this one may be all that the statement needs.
                guard let before = all.prefix(while: { $0.key != short[0].key }).last else { throw error }
                whole.shorten(to: before.end)
                return whole
            }
            if let end = try end(of: &refill, among: &short) {
                whole.shorten(to: end)
            } else if let last = short.last, whole.covered?.key == last.key {
                whole.covered = last.end
            }
            refill.exemptFromTombstoneLimit()
            try whole.replace(Set(short.map(\.key)), with: refill)
            let requestedCount: Int = short.count
            short = try ShortPartitions.tallies(of: refill, limit: steps.limit, quota: quota, run).filter(\.isShort)
            refillLimit = steps.limit
            steps.advance(missingCount: missingCount(of: short), hasCompletedAny: short.count < requestedCount)
        }
        return whole
    }

    /// The fewest rows that any of the partitions lacks.
    private func missingCount(of partitions: [Tally]) -> Int { quota - (partitions.map(\.liveCount).max() ?? quota) }

    /// The partitions of one request must have the same slices, in ascending order. A resumed one has its own.
    private func mayGroup(_ partitions: [Tally], _ range: ReadCommand) -> Bool {
        let slices: [ClusteringSlice] = partitions[0].key.withUnsafeBytes { range.slices(of: partitions[0].token, $0) }
        return !range.isReversed && slices == range.slices
    }

    private func request(for partitions: [Tally], limit: Int, like range: PageRequest) -> PageRequest {
        let commands: [ReadCommand] = partitions.map { (partition: Tally) in
            ReadCommand(
                partitions: .one(token: partition.token, key: partition.key),
                slices: partition.key.withUnsafeBytes { range.command.slices(of: partition.token, $0) },
                isReversed: range.command.isReversed)
        }
        var request: PageRequest = range
        (request.command, request.further) = (commands[0], Array(commands.dropFirst()))
        (request.rowLimit, request.partitionRowLimit) = (SelectRun.maximumInnerPageSize, limit)
        // Nobody can tell which of its tombstones were needed, so a second read has the whole limit to itself.
        request.tombstoneLimit = run.replicaTombstoneLimit(after: 0)
        request.pushdown = range.pushdown.flatMap { Pushdown(columns: $0.columns, statement: []) }
        return request
    }

    /// Returns where the page must end if `refill` has reached a limit, and keeps only the partitions up to there.
    ///
    /// A partition is divided between two reads only if it fills a request by itself.
    private func end(of refill: inout MergedPage, among partitions: inout [Tally]) throws -> ReadMark? {
        guard let covered = refill.covered else { return nil }
        guard let index = partitions.firstIndex(where: { $0.key == covered.key }) else {
            throw StorageError.decoding(
                .invalid(offset: 0, what: "a page that ends in a partition that was not requested"))
        }
        let isDivided: Bool = covered.clustering != nil && index > 0
        partitions.removeLast(partitions.count - (isDivided ? index : index + 1))
        if isDivided { refill.covered = partitions[index - 1].end }
        return refill.covered
    }
}

extension MergedPage {
    /// Ends the page earlier. The tombstones after that are read again, so none of those that it omits count toward the limit.
    mutating func shorten(to end: ReadMark) {
        covered = end
        exemptFromTombstoneLimit()
    }

    /// Makes the tombstones that the page omits count only toward the warning.
    fileprivate mutating func exemptFromTombstoneLimit() {
        for index in pages.indices { pages[index].tombstoneCount = 0 }
    }
}
