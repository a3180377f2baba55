package import DataModel

/// The progress of a row stream. Everything before the position has been delivered.
package struct StreamPosition: Sendable, Hashable {
    package var token: Token
    package var key: [UInt8]
    /// The last delivered row of the partition, or nil if the entire partition was delivered.
    package var clustering: [UInt8]?

    package init(token: Token, key: [UInt8], clustering: [UInt8]?) {
        self.token = token
        self.key = key
        self.clustering = clustering
    }

    /// Returns a command that resumes from this position to the end of `run`, or nil if nothing remains.
    ///
    /// A partly delivered partition is read again with its tombstones, its static row and its remaining rows.
    func command(in run: ClosedRange<Token>) -> ReadCommand? {
        let end: PartitionPosition = .after(run.upperBound)
        if token < run.lowerBound {
            return ReadCommand(partitions: .range(start: .before(run.lowerBound), end: end))
        }
        guard token <= run.upperBound else { return nil }
        guard let clustering else {
            return ReadCommand(partitions: .range(start: .after(token, key), end: end))
        }
        // No other key sorts between a key and that key followed by a zero byte.
        let rest = ClusteringSlice(start: clustering + [0], end: ClusteringBound.afterEverything)
        return ReadCommand(
            partitions: .range(start: .before(token, key), end: end), firstPartitionSlices: [rest])
    }

    /// Returns the part of `ranges` that may still have undelivered data.
    package func remaining(of ranges: TokenRanges) -> TokenRanges {
        ranges.clamped(to: token...Token.maximum)
    }
}
