package import DataModel
import Primitives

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

    package func precedes(_ other: StreamPosition) -> Bool {
        if token != other.token { return token < other.token }
        if key != other.key { return ByteOrder.precedes(key, other.key) }
        guard let clustering else { return false }
        return other.clustering.map { ByteOrder.precedes(clustering, $0) } ?? true
    }

    func isInPartition(of cursor: ReadCursor) -> Bool { token == cursor.token && key.elementsEqual(cursor.key) }

    func precedesPartition(of cursor: ReadCursor) -> Bool {
        token == cursor.token ? key.withUnsafeBytes { ByteOrder.compare($0, cursor.key) < 0 } : token < cursor.token
    }

    /// Whether the cursor is on a later row of the same partition.
    func precedesRow(of cursor: ReadCursor) -> Bool {
        guard isInPartition(of: cursor), let clustering else { return false }
        return clustering.withUnsafeBytes { ByteOrder.compare($0, cursor.clustering) < 0 }
    }

    /// Returns the part of `ranges` that may still have undelivered data.
    package func remaining(of ranges: TokenRanges) -> TokenRanges {
        ranges.clamped(to: token...Token.maximum)
    }
}
