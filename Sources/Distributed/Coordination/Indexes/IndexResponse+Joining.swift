import DataModel
package import Storage

extension IndexResponse {
    /// Combines the responses of shards or nodes to a search that is not in token order. If one of them could not
    /// search, its response is the result.
    package init(joining responses: [IndexResponse]) {
        if responses.count == 1 {
            self = responses[0]
            return
        }
        var rowKeys: Set<IndexedRowKey> = []
        var (areAllComplete, horizon): (Bool, Float) = (true, .infinity)
        var ranked: [RankedRowKey]?
        var statistics: TextStatistics?
        var sets: [RowSet] = []
        for response in responses {
            switch response {
            case .tooMany, .notReady:
                self = response
                return
            case .places(let found, let isComplete, let responseHorizon):
                rowKeys.formUnion(found)
                (areAllComplete, horizon) = (areAllComplete && isComplete, min(horizon, responseHorizon))
            case .rows(let rows): sets.append(rows)
            case .ranked(let found): ranked = (ranked ?? []) + found
            case .statistics(let part): if statistics == nil { statistics = part } else { statistics?.add(part) }
            }
        }
        if !sets.isEmpty {
            self = .rows(RowSet(uniting: sets))
            return
        }
        let ordered: [(bytes: [UInt8], rowKey: IndexedRowKey)] = rowKeys.map { ($0.bytes, $0) }
            .sorted { ByteOrder.precedes($0.bytes, $1.bytes) }
        self =
            statistics.map(IndexResponse.statistics) ?? ranked.map(IndexResponse.ranked)
            ?? .places(ordered.map(\.rowKey), isComplete: areAllComplete, horizon: horizon)
    }
}
