package import Coordination
package import DataModel
import Storage

/// A source's state of a table just before it captured its SSTables. It applies to all data fetched from that source.
struct StreamSourceState: Sendable, Hashable {
    /// The last completed truncation. The data contains nothing from before it.
    var truncation: Int64 = 0
    /// The data contains all writes from before these watermarks.
    var watermarks = TokenTimeMap()
    /// The ranges in which the source was incomplete.
    var lacking: TokenRanges = .none
    /// The result of `TablePull.Goal.surplus`.
    var surplus: Surplus = Surplus()

    init(truncation: Int64 = 0, watermarks: TokenTimeMap = TokenTimeMap()) {
        self.truncation = truncation
        self.watermarks = watermarks
    }

    init(_ opened: StreamMessages.Opened) {
        self.init(truncation: opened.truncation, watermarks: opened.watermarks)
        self.lacking = opened.lacking
    }

    /// Merges the state from a later session with the same source, for the ranges that are still missing.
    mutating func add(_ later: StreamSourceState, _ missing: TokenRanges) {
        lacking = lacking.union(later.lacking)
        for (tokens, seconds) in missing.runs.flatMap({ later.watermarks.seconds(in: $0) }) {
            watermarks.change(tokens) { min($0, seconds) }
        }
    }
}

/// What a source that may itself be incomplete has reported about the data that it sent.
package struct SalvagedRanges: Sendable, Hashable {
    /// The requested tokens in which the source was incomplete. It may lack rows and tombstones there.
    package var lacking: TokenRanges
    /// The repair watermarks of the source.
    package var watermarks: TokenTimeMap
}
