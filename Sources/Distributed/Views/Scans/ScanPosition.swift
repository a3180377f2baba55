import Coordination
import DataModel
import Primitives
import Storage

/// The position of a scan over a node's token ranges. It finishes one shard before it begins the next.
struct ScanPosition: Equatable, Sendable {
    /// The next read, which stays within one range and one shard.
    struct Step: Sendable {
        let shard: Int
        let command: ReadCommand
        /// Where the scan goes on if the command is read completely.
        fileprivate let next: ScanPosition?
        fileprivate let interleavedCount: Int

        /// Nil at the end of the scan.
        func position(after page: LocalPage) -> ScanPosition? {
            page.covered.map { ScanPosition(token: $0.token, mark: $0, interleavedCount: interleavedCount) } ?? next
        }
    }

    /// All lower tokens of its shard, and all earlier shards, have been read.
    var token: Token = .minimum
    /// How far the partitions with that token have been read.
    var mark: ReadMark?
    /// The number of shards if they are interleaved, or else 0. The order of the scan depends on it.
    var interleavedCount: Int = 0

    /// Nil if nothing is left of the ranges. The scan begins again if the shards have changed.
    func step(in ranges: TokenRanges, _ slices: ShardSlices) -> Step? {
        let count: Int = slices.isInterleaved ? slices.count : 0
        let start: ScanPosition = interleavedCount == count ? self : ScanPosition()
        guard
            let (shard, run) = ScanPosition.run(
                of: slices.shard(of: start.token), from: start.token, in: ranges, slices)
        else { return nil }
        var command: ReadCommand = ReadCommand(partitions: PartitionRange(run))
        if let mark = start.mark, mark.token == run.lowerBound { command = command.after(mark) }
        let after: Token = Token(run.upperBound.value &+ 1)
        let next: Token? = ScanPosition.run(of: after == .minimum ? shard + 1 : shard, from: after, in: ranges, slices)?
            .tokens.lowerBound
        return Step(
            shard: shard, command: command, next: next.map { ScanPosition(token: $0, interleavedCount: count) },
            interleavedCount: count)
    }

    /// Returns the next part of the ranges for a shard or a later one. Its first token belongs to that shard.
    private static func run(of first: Int, from token: Token, in ranges: TokenRanges, _ slices: ShardSlices) -> (
        shard: Int, tokens: ClosedRange<Token>
    )? {
        for shard in first..<slices.count {
            let rest: TokenRanges = shard == first ? ranges.clamped(to: token...Token.maximum) : ranges
            for run in rest.clamped(to: slices.tokens(of: shard)).runs {
                if let start = slices.stripe(of: shard).firstToken(from: run.lowerBound), start <= run.upperBound {
                    return (shard, start...run.upperBound)
                }
            }
        }
        return nil
    }

    static func write(_ position: ScanPosition?, to writer: inout ByteWriter) {
        guard let position else { return writer.write(UInt8(0)) }
        writer.write(UInt8(position.interleavedCount == 0 ? 1 : 2))
        if position.interleavedCount > 0 { writer.write(UInt16(clamping: position.interleavedCount)) }
        writer.write(position.token.value)
        writer.writeFlag(position.mark != nil)
        position.mark?.write(to: &writer)
    }

    static func read(from reader: inout ByteReader) throws(DecodingError) -> ScanPosition? {
        let kind: UInt8 = try reader.readUInt8()
        guard kind < 3 else { throw .invalid(offset: reader.offset, what: "an unknown kind of position") }
        if kind == 0 { return nil }
        let count: Int = kind == 2 ? Int(try reader.readUInt16()) : 0
        var position: ScanPosition = ScanPosition(token: Token(try reader.readInt64()), interleavedCount: count)
        if try reader.readFlag() { position.mark = try ReadMark(from: &reader) }
        return position
    }

    /// Returns the fraction of the scan before a position, from 0 to 1.
    static func share(before position: ScanPosition?) -> Double {
        guard let position else { return 1 }
        let slices: ShardSlices = ShardSlices(count: max(1, position.interleavedCount), isInterleaved: true)
        return (Double(slices.shard(of: position.token)) + Double(position.token.ordinal) * 0x1p-64)
            / Double(slices.count)
    }
}
