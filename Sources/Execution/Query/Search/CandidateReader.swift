import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Reads the candidates of an exact ranking, best first, until no unread row can be among the results.
///
/// The current value of any row is indexed on one of the queried replicas, so its index entries bound its rank.
struct CandidateReader {
    /// A row key, and a sort key that the row's own cannot precede.
    typealias Candidate = (bound: [UInt8], rowKey: [UInt8])

    let search: CandidateSearch
    let command: ReadCommand
    let namesPartitions: Bool
    let rowCount: Int
    var seen: Set<[UInt8]> = []

    /// Returns whether the best rows have been found.
    ///
    /// - Parameters:
    ///   - candidates: in the order of their bounds.
    ///   - horizon: the bound of all other rows, or nil if there are none.
    mutating func read(_ candidates: [Candidate], horizon: [UInt8]?, limit: Int = .max) async throws -> Bool {
        var unread: ArraySlice<Candidate> = candidates.filter { !seen.contains($0.rowKey) }[...]
        let batchCount: Int = max(rowCount, min(limit, unread.count) / 6, internalLimit(20, small: 1))
        while let bound = [unread.first?.bound, horizon].compactMap(\.self).min(by: ByteOrder.precedes),
            search.read.run.bufferedRowCount(upTo: bound) < rowCount
        {
            #if PLANTS
            if InjectedBug.isEnabled(.rankingTrustsIndex), unread.isEmpty { return true }
            #endif
            if unread.isEmpty || seen.count >= limit { return false }
            let batch: [[UInt8]] = unread.prefix(batchCount).map(\.rowKey).sorted(by: ByteOrder.precedes)
            let rowKeys: [IndexedRowKey] = try batch.map { try IndexedRowKey($0.span.bytes) }
            try await search.readCandidates(command.rows(at: rowKeys, namesPartitions: namesPartitions))
            unread = unread.dropFirst(batchCount)
            seen.formUnion(batch)
        }
        return true
    }
}
