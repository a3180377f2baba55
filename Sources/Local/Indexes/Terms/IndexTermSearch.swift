package import CommitLog
import DataModel
import Environment
import Primitives
import Tables

/// A term search over the in-memory entries, the index files and the rows that are not indexed yet.
package struct IndexTermSearch {
    private let command: IndexCommand
    private let target: IndexTarget
    private let cache: BlockCache
    private let view: IndexView
    private let budget: SearchBudget

    package init(_ command: IndexCommand, _ index: TableIndex, _ table: any IndexedTable, _ pacer: SearchPacer) {
        (self.command, target, cache) = (command, index.target, pacer.shard.cache)
        view = table.indexView(index, command.rows(of: index.target), at: command.nowSeconds)
        budget = SearchBudget(command, pacer.shard.host.time, pacer)
    }

    package func run() async throws(StorageError) -> IndexResponse {
        switch command.combination.goal {
        case .ascending, .descending: try await run(FirstValues(command))
        case .keys, .partitions, .numbers: try await run(IndexMatches(command))
        }
    }

    private func run<Collector: EntryCollector>(_ collector: Collector) async throws(StorageError) -> IndexResponse {
        var scan: IndexEntryScan<Collector> = IndexEntryScan(collector, command, view.stripe, budget)
        let slice: ClusteringSlice = command.rowKeySlice
        if ByteOrder.precedes(slice.start, slice.end) {
            // The largest file comes first, since its matches bound those of the others best. Files with expired
            // entries come last, where that bound saves passing them.
            func rank(_ file: SSTable) -> Int {
                file.statistics.minLocalDeletionSeconds <= command.nowSeconds ? 0 : file.byteCount
            }
            let files: [SSTable] = view.files.filter { command.partitions.intersects($0.tokens) }.map(\.entries)
                .sorted { rank($0) > rank($1) }
            for terms in command.terms {
                scan.remainingCount = if case .one = terms { .max } else { command.entryLimit }
                for file in files {
                    if case .one(let term) = terms, !file.mightContain(IndexTerms.token(of: term), cache) { continue }
                    try await scan.scan(file, terms, cache)
                }
                for run in view.runs { await scan.scan(run, terms) }
                await scan.budget.count(128)
                if scan.isAborted { return .tooMany }
            }
            guard try await searchRows(&scan) else { return .notReady }
        }
        do throws(DecodingError) { return try scan.collector.answer() } catch { throw .decoding(error) }
    }

    /// Scans the rows that are not indexed yet. Returns false if there are too many or the deadline has passed.
    private func searchRows(_ scan: inout IndexEntryScan<some EntryCollector>) async throws(StorageError) -> Bool {
        if view.rows.isEmpty { return true }
        let cursor: ReadCursor = ReadCursor(sources: view.rows, isReversed: false)
        var work: TermWorkBudget = TermWorkBudget()
        scan.remainingCount = .max
        for _ in 0...command.entryLimit {
            let step: ReadCursor.Step = try cursor.step()
            if step == .end { return true }
            if step == .blocked { try await cursor.load() }
            let terms: [[UInt8]] = try target.terms(of: cursor, at: step)
            let comparisonCount: Int = terms.count * command.terms.count
            // Skip an expensive comparison: the coordinator checks each row anyway, without comparing all pairs.
            let match: [UInt8]? = terms.first { term in
                comparisonCount > TermWorkBudget.unitsPerYield
                    || term.withUnsafeBytes { bytes in command.terms.contains { $0.matches(bytes) } }
            }
            let expiry: IndexExpiry = match == nil ? .never : try target.expiry(of: cursor)
            let next: EntryStep? = match?.withUnsafeBytes { term in
                target.rowKey(of: cursor).withUnsafeBytes { scan.visit(term, $0, expiry: expiry) }
            }
            // The rows are scanned in order.
            if next == .nextTerm { return true }
            await scan.budget.count(
                work.shouldYield(cursor, at: step, comparisonCount: comparisonCount) ? SearchBudget.stepLimit : 128)
            if scan.isAborted { break }
        }
        return false
    }
}
