import DataModel
import Storage

/// The sort criterion of a top-k query.
enum RowRanking: Sendable {
    case nearest(NearVector, CompiledColumn)
    case best(TextScorer)

    /// The size of the distance or score at the start of a sort key.
    static let measureByteCount: Int = 4

    var column: CompiledColumn {
        switch self {
        case .nearest(_, let column): column
        case .best(let scorer): scorer.index.column
        }
    }

    /// Returns a sort key that is lower for a better value, or nil for a value that is not returned.
    func measure(_ value: [UInt8]) -> [UInt8]? {
        switch self {
        case .nearest(let vector, _):
            // An invalid vector may have been written before the index existed.
            let distance: Float = value.withUnsafeBytes { vector.distance(to: $0) }
            return distance.isFinite || NearVector(value, vector.similarity) != nil ? NearVector.order(distance) : nil
        case .best(let scorer):
            let score: Float = scorer.score(value)
            return score > 0 ? NearVector.order(-score) : nil
        }
    }
}

/// The buffered rows of a top-k query. With a text ranking, each sort key ends with the row's key, which breaks ties.
extension SelectRun {
    /// The constant of reciprocal rank fusion (Cormack, Clarke and Büttcher, 2009).
    private static let fusionConstant: Double = 60

    /// Returns the sort key of the current row, or nil if the row is not returned.
    func order(by ranking: RowRanking) throws -> [UInt8]? {
        guard let value = try position.array(ranking.column), let measure = ranking.measure(value) else { return nil }
        guard plan.bm25Ordering != nil else { return measure }
        analysisStepCount &+= value.count >> 7
        let key: [UInt8] = [UInt8](position.key)
        let clustering: [UInt8] = position.hasRow && !plan.isDistinct ? [UInt8](position.clustering) : []
        return measure + IndexedRowKey(token: Token(ofKey: key.span.bytes), key: key, clustering: clustering).bytes
    }

    /// Returns how many buffered rows are within this distance of the query vector.
    func bufferedRowCount(within distance: Float) -> Int {
        let bound: [UInt8] = NearVector.order(distance)
        return sortBuffer.rows.count { !bound.lexicographicallyPrecedes($0.order.prefix(RowRanking.measureByteCount)) }
    }

    /// Returns how many buffered rows rank no lower than an index entry.
    func bufferedRowCount(upTo entry: RankedRowKey) -> Int {
        let bound: [UInt8] = NearVector.order(-entry.score) + entry.rowKey
        return sortBuffer.rows.count { !ByteOrder.precedes(bound, $0.order) }
    }

    /// Orders the buffered rows of both runs by the sum of 1 / (60 + rank), and keeps the first `limit`.
    func fuse(with other: SelectRun, limit: Int) {
        var fused: [[UInt8]: (score: Double, bytes: [UInt8])] = [:]
        for run in [self, other] {
            run.sortAndTrim()
            for (rank, row) in run.sortBuffer.rows.enumerated() {
                let rowKey: [UInt8] = Array(row.order.dropFirst(RowRanking.measureByteCount))
                fused[rowKey, default: (0, row.bytes)].score += 1 / (SelectRun.fusionConstant + Double(rank + 1))
            }
        }
        sortBuffer = SortBuffer()
        for (rowKey, row) in fused {
            let order: [UInt8] = SelectorEvaluation.bigint(Int64(bitPattern: ~row.score.bitPattern)) + rowKey
            sortBuffer.append(order: order, bytes: row.bytes)
        }
        limits.replaceLimit(limit)
        tombstones.add(other.tombstoneCount)
    }
}
