import Cluster
import DataModel

extension RepairTarget {
    /// Returns a target with the same replicas for a subrange.
    ///
    /// - Parameter other: a table with the same placement, to use instead of this target's.
    func part(_ range: RingRange, of other: RepairTable? = nil) -> RepairTarget {
        RepairTarget(
            table: other ?? table, range: range, replicas: replicas, shares: shares, isComplete: isComplete,
            datacenters: datacenters)
    }
}

extension [RepairTarget] {
    /// Returns the parts of these targets, which must be in token order, that lie within `tokens`.
    func parts(in tokens: ClosedRange<Token>, of table: RepairTable) -> [RepairTarget] {
        var low: Int = 0
        var high: Int = count
        while low < high {
            let middle: Int = (low + high) / 2
            if self[middle].range.start < tokens.lowerBound { low = middle + 1 } else { high = middle }
        }
        return self[Swift.max(0, low - 1)...].prefix { $0.range.start <= tokens.upperBound }.compactMap { target in
            guard let own = target.range.tokens, own.overlaps(tokens) else { return nil }
            return target.part(RingRange(tokens.clamped(to: own)), of: table)
        }
    }
}
