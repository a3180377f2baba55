package import DataModel

/// What a fetch for self-healing has established about the other replicas.
///
/// A lost SSTable may have held tombstones that the other replicas have already purged. The rows that they shadowed
/// would come back from this node's healthy SSTables. Tombstones are purged only below the repair watermark, and every
/// write below it reached all replicas. So exactly those writes are replaced with what the other replicas have.
package struct HealingProof: Sendable {
    /// Tokens that were repaired, and that a complete replica has just streamed.
    package struct Run: Sendable {
        package var tokens: ClosedRange<Token>
        /// At most the watermark: other replicas may have purged tombstones from before this second.
        package var purgedBeforeSeconds: Int64
        /// How much later the repair compared the replicas. It covers the writes that had arrived by then.
        package var delaySeconds: Int64

        package init(tokens: ClosedRange<Token>, purgedBeforeSeconds: Int64, delaySeconds: Int64 = 0) {
            self.tokens = tokens
            self.purgedBeforeSeconds = purgedBeforeSeconds
            self.delaySeconds = delaySeconds
        }
    }

    /// What a fetch stores.
    package enum Request: Sendable, Equatable {
        /// The rows that this node lacks.
        case differences
        /// Nothing that is needed. The proof is limited to the `Surplus` up to this timestamp.
        case surplus(upTo: Int64)
        /// The rows of those partitions that this node lacks, from the complete replicas alone.
        case refill
    }

    /// Disjoint.
    package var runs: [Run]
    /// The requested tokens that stay incomplete.
    package var unhealed: TokenRanges
    /// The cells that the proof is limited to, as in `Surplus`.
    private(set) var cells: Set<UInt64>?

    package init(runs: [Run] = [], unhealed: TokenRanges = .none) {
        self.runs = runs
        self.unhealed = unhealed
    }

    /// Returns the proof for some of its data.
    package func limited(to surplus: Surplus) -> HealingProof {
        let parts: [Run] = runs.flatMap { run in
            surplus.tokens.clamped(to: run.tokens).runs.map {
                Run(tokens: $0, purgedBeforeSeconds: run.purgedBeforeSeconds, delaySeconds: run.delaySeconds)
            }
        }
        var limited: HealingProof = HealingProof(runs: parts, unhealed: unhealed)
        limited.cells = surplus.cells
        return limited
    }

    /// A token range and the timestamp up to which its cells are removed.
    typealias Cutoff = (tokens: ClosedRange<Token>, timestamp: Int64)

    /// Returns what to remove from an SSTable, in ascending token order. Empty if the SSTable stays unchanged.
    ///
    /// - Parameters:
    ///   - firstWriteSeconds: nothing in the SSTable reached this node earlier.
    ///   - lost: what the lost tombstones may have shadowed.
    func cutoffs(
        in tokens: ClosedRange<Token>, minTimestamp: Int64, firstWriteSeconds: Int64, lost: DeletionSummary
    ) -> [Cutoff] {
        runs.compactMap { run -> Cutoff? in
            let seconds: Int64 = run.purgedBeforeSeconds
            guard seconds > 0, run.tokens.overlaps(tokens), lost.firstDeletionSeconds < seconds else { return nil }
            // The repair does not cover writes that arrived after it, regardless of their timestamps.
            guard firstWriteSeconds < seconds || firstWriteSeconds - seconds < run.delaySeconds else { return nil }
            let timestamp: Int64 = min(lost.maxTimestamp, min(seconds, .max / 1_000_000) * 1_000_000 - 1)
            return minTimestamp <= timestamp ? (run.tokens, timestamp) : nil
        }.sorted { $0.tokens.lowerBound < $1.tokens.lowerBound }
    }
}
