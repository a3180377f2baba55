import DataModel
import Environment
import Storage

/// Divides a scan by tokens.
extension ReadCommand {
    /// The fraction of the ring that it reads.
    var shareOfRing: Double {
        Double(partitions.tokens.upperBound.ordinal - partitions.tokens.lowerBound.ordinal) * 0x1p-64
    }

    /// Returns the start of a scan that covers a fraction of the ring, and the rest if there is any.
    func cut(afterShare share: Double) -> (first: ReadCommand, rest: ReadCommand?) {
        guard case .range(let start, let end) = partitions, share < shareOfRing else { return (self, nil) }
        let (ordinal, overflows): (UInt64, Bool) = start.token.ordinal.addingReportingOverflow(
            max(1, UInt64(max(0, share) * 0x1p64)))
        guard !overflows, ordinal < end.token.ordinal else { return (self, nil) }
        var (first, rest): (ReadCommand, ReadCommand) = (self, self)
        first.partitions = .range(start: start, end: .after(Token(ordinal: ordinal)))
        rest.partitions = .range(start: .after(Token(ordinal: ordinal)), end: end)
        rest.firstPartitionSlices = nil
        return (first, rest)
    }

    /// Returns consecutive scans that each cover at most a fraction of the ring.
    func divided(byShare share: Double) -> [ReadCommand] {
        var (commands, rest): ([ReadCommand], ReadCommand?) = ([], self)
        while let (first, later) = rest?.cut(afterShare: share) {
            commands.append(first)
            rest = later
        }
        return commands
    }
}

extension TableDensity {
    /// Returns the fraction of the ring that has about so many rows or bytes, but at least that of one of 4,096 parts.
    func share(ofRows rows: Int, orBytes bytes: Int) -> Double {
        let share: Double = min(Double(rows) / max(1, rowCount), Double(bytes) / max(1, byteCount))
        return max(share, 1 / Double(internalLimit(4_096, small: 5)))
    }
}
