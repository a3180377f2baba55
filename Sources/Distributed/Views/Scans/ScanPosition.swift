import Coordination
import DataModel
import Primitives
import Storage

/// The position of a scan over a node's token ranges.
struct ScanPosition: Equatable, Sendable {
    /// The next read, which stays within one range and one shard.
    struct Step: Sendable {
        let shard: Int
        let command: ReadCommand
        fileprivate let last: Token

        /// Nil at the end of the ring.
        func position(after page: LocalPage) -> ScanPosition? {
            if let mark = page.covered { return ScanPosition(token: mark.token, mark: mark) }
            return last == .maximum ? nil : ScanPosition(token: Token(last.value + 1))
        }
    }

    /// All lower tokens have been read.
    var token: Token = .minimum
    /// How far the partitions with that token have been read.
    var mark: ReadMark?

    /// Nil if nothing is left of the ranges.
    func step(in ranges: TokenRanges, _ slices: ShardSlices) -> Step? {
        guard let run = ranges.runs.first(where: { $0.upperBound >= token }) else { return nil }
        let first: Token = max(token, run.lowerBound)
        let shard: Int = slices.shard(of: first)
        let last: Token = min(run.upperBound, slices.tokens(of: shard).upperBound)
        var command: ReadCommand = ReadCommand(partitions: .range(start: .before(first), end: .after(last)))
        if let mark, mark.token == first { command = command.after(mark) }
        return Step(shard: shard, command: command, last: last)
    }

    static func write(_ position: ScanPosition?, to writer: inout ByteWriter) {
        writer.writeFlag(position != nil)
        guard let position else { return }
        writer.write(position.token.value)
        writer.writeFlag(position.mark != nil)
        position.mark?.write(to: &writer)
    }

    static func read(from reader: inout ByteReader) throws(DecodingError) -> ScanPosition? {
        guard try reader.readFlag() else { return nil }
        var position: ScanPosition = ScanPosition(token: Token(try reader.readInt64()))
        if try reader.readFlag() { position.mark = try ReadMark(from: &reader) }
        return position
    }

    /// Returns the fraction of the ring before a position, from 0 to 1.
    static func share(before position: ScanPosition?) -> Double {
        position.map { Double($0.token.ordinal) / Double(UInt64.max) } ?? 1
    }
}
