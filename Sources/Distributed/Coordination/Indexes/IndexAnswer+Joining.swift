import DataModel
import Storage

extension IndexResponse {
    /// Combines the responses of shards or nodes to a search that is not in token order. If one of them could not
    /// search, its response is the result.
    init(joining answers: [IndexResponse]) {
        if answers.count == 1 {
            self = answers[0]
            return
        }
        var rowKeys: Set<IndexedRowKey> = []
        var (isAll, horizon): (Bool, Float) = (true, .infinity)
        var ranked: [RankedRowKey]?
        var statistics: TextStatistics?
        for answer in answers {
            switch answer {
            case .tooMany, .notReady:
                self = answer
                return
            case .rowKeys(let found, let isComplete, let reach):
                rowKeys.formUnion(found)
                (isAll, horizon) = (isAll && isComplete, min(horizon, reach))
            case .ranked(let found): ranked = (ranked ?? []) + found
            case .statistics(let part): if statistics == nil { statistics = part } else { statistics?.add(part) }
            }
        }
        let ordered: [(bytes: [UInt8], rowKey: IndexedRowKey)] = rowKeys.map { ($0.bytes, $0) }
            .sorted { ByteOrder.precedes($0.bytes, $1.bytes) }
        self =
            statistics.map(IndexResponse.statistics) ?? ranked.map(IndexResponse.ranked)
            ?? .rowKeys(ordered.map(\.rowKey), isComplete: isAll, horizon: horizon)
    }
}
