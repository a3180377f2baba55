package import Coordination
package import DataModel
import Environment
import Primitives
package import Storage

/// Consecutive units of a table in which replicas differ.
package struct RowSpan: Equatable, Sendable {
    /// Fewer units are compared one by one.
    private static let directUnitCount: UInt64 = 256
    /// A span is divided into about 2^8 segments, each of at least 2^4 units on average.
    private static let fanOutBitCount: Int = 8
    private static let lowestLevel: Int = 4

    package var tokens: ClosedRange<Token>
    /// The exclusive start within `tokens`, or nil for all of them.
    package var after: ReadMark?
    /// The inclusive end within `tokens`, or nil for all of them.
    package var through: ReadMark?
    /// The level of the `SegmentSums` to compare first, or nil to compare the units.
    package var level: UInt8?

    package init(tokens: ClosedRange<Token>, after: ReadMark? = nil, through: ReadMark? = nil, level: UInt8? = nil) {
        (self.tokens, self.after, self.through, self.level) = (tokens, after, through, level)
    }

    /// Returns nil if there are few units, or if so many are missing that nearly every segment would differ.
    ///
    /// - Parameter unitCounts: how many units each replica has.
    package static func level(unitCounts: [UInt64]) -> UInt8? {
        guard let most = unitCounts.max(), let fewest = unitCounts.min(), most > directUnitCount else { return nil }
        guard most - fewest < most >> UInt64(lowestLevel) else { return nil }
        return UInt8(max(lowestLevel, most.bitWidth - most.leadingZeroBitCount - fanOutBitCount))
    }

    /// Returns a part of this span. A nil end stays as it is.
    func part(after first: ReadMark?, through last: ReadMark?, level: UInt8?) -> RowSpan {
        // The marks come from other nodes.
        let clamp: (Token) -> Token = { min(max($0, tokens.lowerBound), tokens.upperBound) }
        let (lower, upper): (Token, Token) = (
            clamp(first?.token ?? tokens.lowerBound), clamp(last?.token ?? tokens.upperBound)
        )
        return RowSpan(tokens: lower...max(lower, upper), after: first ?? after, through: last ?? through, level: level)
    }
}

/// One replica's sums of unit hashes over the segments of a `RowSpan` (docs/decisions/convergence.md).
///
/// A segment ends at each row whose hash has `level` zero bits at its end. Replicas thus choose the same ends wherever
/// they have the same rows, without agreeing on them first.
///
///     sums := has mark u8 · [covered mark] · tail sum · (mark · sum)*        sum := low u64 · high u64 · units u64
package struct SegmentSums: Equatable, Sendable {
    package struct Segment: Equatable, Sendable {
        package let end: ReadMark
        package let sum: LeafHash
    }

    package private(set) var segments: [Segment] = []
    /// The sum after the last segment.
    package private(set) var tail: LeafHash = .empty
    /// Where the replica stopped, or nil if it has reached the end of the span.
    package private(set) var covered: ReadMark?
    /// The approximate encoded size.
    package private(set) var byteCount: Int = 0

    package init() {}

    /// Adds the next page of the span.
    package mutating func add(_ page: RowHashPage, level: UInt8) {
        for partition in page.partitions {
            if let head = partition.head { tail.add(head) }
            for row in partition.rows {
                tail.add(row.hash)
                guard row.hash.high.trailingZeroBitCount >= Int(level) else { continue }
                let end = ReadMark(token: partition.token, key: partition.key, clustering: row.clustering)
                segments.append(Segment(end: end, sum: tail))
                byteCount += 40 + partition.key.count + row.clustering.count
                tail = .empty
            }
        }
        covered = page.covered
    }

    func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 64 + byteCount)
        writer.write(UInt8(covered == nil ? 0 : 1))
        covered?.write(to: &writer)
        tail.write(to: &writer)
        for segment in segments {
            segment.end.write(to: &writer)
            segment.sum.write(to: &writer)
        }
        return writer.array()
    }

    init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        covered = try reader.readUInt8() == 0 ? nil : try ReadMark(from: &reader)
        tail = try LeafHash(from: &reader)
        while !reader.isAtEnd {
            let end = try ReadMark(from: &reader)
            guard segments.last?.end.precedes(end, isReversed: false) ?? true else {
                throw .invalid(offset: reader.offset, what: "segments out of order")
            }
            segments.append(Segment(end: end, sum: try LeafHash(from: &reader)))
        }
    }

    /// Returns the parts of a span that may still differ, given the sums of all replicas.
    package static func differences(_ all: [SegmentSums], in span: RowSpan) -> [RowSpan] {
        var common: Set<ReadMark> = Set(all.first?.segments.map(\.end) ?? [])
        for sums in all.dropFirst() { common.formIntersection(sums.segments.map(\.end)) }
        let joined: [[LeafHash]] = all.map { $0.sums(between: common) }
        let ends: [ReadMark] = all.first?.segments.map(\.end).filter(common.contains) ?? []
        let covered: ReadMark? = ReadMark.earliest(all.map(\.covered), isReversed: false)
        var parts: [RowSpan] = []
        for index in 0..<(covered == nil ? ends.count + 1 : ends.count) {
            guard joined.contains(where: { $0[index] != joined[0][index] }) else { continue }
            var level: UInt8? = RowSpan.level(unitCounts: joined.map { $0[index].unitCount })
            // Each step must descend, or rows that all differ would be summed forever.
            if level ?? 0 >= span.level ?? 0 || ends.isEmpty { level = nil }
            parts.append(
                span.part(
                    after: index == 0 ? nil : ends[index - 1], through: index < ends.count ? ends[index] : nil,
                    level: level))
        }
        guard let covered else { return parts }
        if ends.isEmpty { parts.append(span.part(after: nil, through: covered, level: nil)) }
        return parts + [span.part(after: ends.last ?? covered, through: nil, level: span.level)]
    }

    /// Returns the sum up to each of some ends, and then the sum of the rest.
    private func sums(between ends: Set<ReadMark>) -> [LeafHash] {
        var sums: [LeafHash] = [.empty]
        for segment in segments {
            sums[sums.count - 1].add(segment.sum)
            if ends.contains(segment.end) { sums.append(.empty) }
        }
        #if PLANTS
        if InjectedBug.isEnabled(.sumsOmitTail) { return sums }
        #endif
        sums[sums.count - 1].add(tail)
        return sums
    }
}

extension LeafHash {
    func write(to writer: inout ByteWriter) {
        writer.write(low)
        writer.write(high)
        writer.write(unitCount)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(low: try reader.readUInt64(), high: try reader.readUInt64(), unitCount: try reader.readUInt64())
    }
}
