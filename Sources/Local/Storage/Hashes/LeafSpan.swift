package import DataModel
import Environment

/// Adjacent cached leaves and the sum of their hashes.
///
/// Equal sums mean equal data apart from the tombstones that either side omitted, even if the frames differ.
package struct LeafSpan: Sendable, Hashable {
    package var tokens: ClosedRange<Token>
    package var hash: LeafHash

    /// A span ends at this many units, so that it is tiny compared with its rows.
    private static let unitCount: UInt64 = 1 << 10

    package init(tokens: ClosedRange<Token>, hash: LeafHash) {
        self.tokens = tokens
        self.hash = hash
    }

    /// Adds up the shards' leaves. Returns, ascending, those that every shard with some of their tokens has.
    static func summing(_ leaves: [HashTree.Leaf], _ slices: ShardSlices) -> [HashTree.Leaf] {
        Dictionary(grouping: leaves, by: \.tokens).filter { $0.value.count == slices.shards(in: $0.key).count }.map {
            tokens, parts in
            HashTree.Leaf(
                tokens: tokens, hash: parts.reduce(into: LeafHash.empty) { $0.add($1.hash) }, validity: LeafValidity())
        }.sorted { $0.tokens.lowerBound < $1.tokens.lowerBound }
    }

    /// - Parameter leaves: ascending and disjoint.
    static func joining(_ leaves: [HashTree.Leaf], unitLimit: UInt64 = LeafSpan.unitCount) -> [LeafSpan] {
        var spans: [LeafSpan] = []
        for leaf in leaves {
            if let last = spans.last, last.hash.unitCount < unitLimit,
                last.tokens.upperBound.ordinal + 1 == leaf.tokens.lowerBound.ordinal
            {
                spans[spans.count - 1].tokens = last.tokens.lowerBound...leaf.tokens.upperBound
                spans[spans.count - 1].hash.add(leaf.hash)
            } else {
                spans.append(LeafSpan(tokens: leaf.tokens, hash: leaf.hash))
            }
        }
        return spans
    }
}

extension ShardCapture {
    /// Returns the part of `ranges` in which nothing is lost or skipped. Cached hashes count only there.
    func intact(_ ranges: TokenRanges) -> TokenRanges {
        ranges.clamped(to: shard.tokens).subtracting(
            TokenRanges(incompleteRanges.runs + avoided.values.flatMap(\.runs)))
    }
}

extension StreamCapture {
    /// Returns for each span whether this node's cached leaves have the same sum. It reads no rows.
    ///
    /// - Parameters:
    ///   - spans: ascending and disjoint.
    ///   - watermark: a leaf may omit only tombstones from before it. A later one may shadow a row of another source.
    package func matches(
        _ spans: [LeafSpan], watermark: @escaping @Sendable (ClosedRange<Token>) -> Int64
    ) async -> [Bool] {
        guard let slices = parts.first?.shard.slices else { return spans.map { _ in false } }
        var sums: [[HashTree.Leaf]] = spans.map { _ in [] }
        for part in parts where spans.contains(where: { $0.tokens.overlaps(part.shard.tokens) }) {
            let found: [[HashTree.Leaf]] = await part.shard.loop.value { [self] in
                guard let table = part.shard.table(tableID) else { return [] }
                let intact: TokenRanges = part.intact(ranges).subtracting(table.incompleteRanges)
                return spans.map { span in
                    table.hashCache.tree.validLeaves(in: span.tokens).filter { leaf in
                        let omitted: Int64 = leaf.validity.newestOmittedTombstone
                        return intact.contains(leaf.tokens) && (omitted == .min || omitted < watermark(leaf.tokens))
                    }

                }
            }
            for (index, leaves) in found.enumerated() { sums[index] += leaves }
        }
        return zip(spans, sums).map { LeafSpan.joining(LeafSpan.summing($1, slices), unitLimit: .max) == [$0] }
    }
}
