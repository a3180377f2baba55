package import Cluster
import DataModel
package import Storage

extension TokenRanges {
    /// Converts ring ranges, including wrapping ones.
    package init(_ ranges: [RingRange]) {
        var runs: [ClosedRange<Token>] = []
        for range in ranges.flatMap(\.unwrapped) {
            // No key has the minimum token. As an end, it means "through the last token".
            guard range.start != .maximum else { continue }
            let first = Token(ordinal: range.start.ordinal + 1)
            let last: Token = range.end == .minimum ? .maximum : range.end
            if first <= last { runs.append(first...last) }
        }
        self.init(runs)
    }
}
