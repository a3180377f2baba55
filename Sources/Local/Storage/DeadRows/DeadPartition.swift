import DataModel
import Primitives

/// A stretch of a partition in which no row has anything alive.
struct DeadStretch: Sendable {
    /// From this clustering key on, which belongs to it, to `end`, which does not.
    var start: [UInt8]
    var end: [UInt8]
    /// The rows in it that come first and last.
    var first: [UInt8]
    var last: [UInt8]
    /// How good a place to divide the partition is behind the last row.
    var edgeLevel: Int
    var hashes: DeadRowHashes
    /// Once the log is durable up to here, all that makes it dead is.
    var position: LogPosition

    /// Takes in the stretch that begins where this one ends.
    mutating func join(_ next: DeadStretch) {
        end = next.end
        last = next.last
        edgeLevel = next.edgeLevel
        hashes.add(next.hashes)
        position = max(position, next.position)
    }

    /// What it takes in memory, roughly.
    var byteCount: Int { start.count + end.count + first.count + last.count + 256 }
}

/// What a read says that is compared with others.
package struct DeadComparison: Sendable {
    /// Tombstones from before this second do not count.
    package var graceStart: Int64
    /// What is read of the partition, ascending.
    package var slices: [ClusteringSlice]

    package init(graceStart: Int64, slices: [ClusteringSlice]) {
        self.graceStart = graceStart
        self.slices = slices
    }
}

/// What a read passes over in one step: from where it stands to `bound`, which forwards is the first place behind it and
/// backwards the place where it starts.
package struct DeadPassage {
    /// The end that the read comes to first.
    var near: [UInt8]
    var bound: [UInt8]
    var position: LogPosition
    /// What comparisons see of the rows.
    package fileprivate(set) var sum = DeadRowSum()
    /// Places that divide the rows, in the direction of the read; empty where nobody compares.
    package fileprivate(set) var edges: [[UInt8]] = []
}

/// Where one partition is known to have nothing alive: ascending stretches that do not overlap.
///
/// A stretch says what a search has found and holds until something is written into it. It ends where something is alive, or
/// behind a row that is an edge: so that not too much has to be read again after a write, and that replicas can be compared in
/// parts. Reads keep a reference while they are in the partition, so one that is forgotten is emptied first.
final class DeadPartition {
    let key: [UInt8]
    private(set) var stretches: [DeadStretch] = []
    /// When somebody asked for it last, counted in requests.
    var lastUse: UInt64 = 0

    /// What its stretches may take in memory, roughly. Beyond that they become larger, and then some go.
    static let byteLimit = 512 << 10
    /// Most edges of a passage.
    private static let edgeLimit = 64

    init(key: [UInt8]) {
        self.key = key
    }

    var byteCount: Int { stretches.reduce(0) { $0 + $1.byteCount } }

    func forget() {
        stretches = []
    }

    /// Takes note of a write to a row.
    func wrote(_ clustering: UnsafeRawBufferPointer) {
        if let index = index(of: clustering) { stretches.remove(at: index) }
    }

    // MARK: Reads

    /// What a read that stands on a row may pass over from there on, that row included; nil when that is not known.
    ///
    /// - Parameter comparison: for a read that is compared with others: then nothing is passed of which it is not known what
    ///   others would see.
    func passage(
        from clustering: UnsafeRawBufferPointer, isReversed: Bool, now: Int64,
        comparison: DeadComparison?
    ) -> DeadPassage? {
        guard let first = index(of: clustering) else { return nil }
        let slice: ClusteringSlice? = comparison?.slices.firstEnding(after: clustering) ?? comparison?.slices.last
        let near: [UInt8] = isReversed ? stretches[first].end : stretches[first].start
        var passage = DeadPassage(near: near, bound: near, position: .start)
        var index: Int = first
        while stretches.indices.contains(index), stretches[index].hashes.deadSince <= now,
            passage.bound == (isReversed ? stretches[index].end : stretches[index].start)
        {
            if let comparison, let slice {
                guard
                    let sum = DeadPartition.sum(
                        of: stretches[index], comparison.graceStart, slice,
                        enteredAt: index == first ? clustering : nil, isReversed: isReversed)
                else { break }
                passage.sum += sum
            }
            passage.bound = isReversed ? stretches[index].start : stretches[index].end
            passage.position = max(passage.position, stretches[index].position)
            index += isReversed ? -1 : 1
        }
        if index == first { return nil }
        if comparison != nil { passage.edges = edges(from: first, to: index, isReversed: isReversed) }
        return passage
    }

    /// What a read that is compared with others sees of a stretch; nil when that is not known.
    ///
    /// - Parameter clustering: the row that it stands on, when that is inside: those before it are in the sum.
    private static func sum(
        of stretch: DeadStretch, _ graceStart: Int64, _ slice: ClusteringSlice,
        enteredAt clustering: UnsafeRawBufferPointer?, isReversed: Bool
    ) -> DeadRowSum? {
        if stretch.hashes.isForgotten(since: graceStart) { return DeadRowSum() }
        let near: [UInt8] = isReversed ? stretch.last : stretch.first
        if let clustering, near.withUnsafeBytes({ ByteOrder.compare($0, clustering) }) != 0 { return nil }
        guard !ByteOrder.precedes(stretch.first, slice.start), ByteOrder.precedes(stretch.last, slice.end) else {
            return nil
        }
        return stretch.hashes.sum(since: graceStart)
    }

    /// The far ends of some of the stretches from one index on, up to another, which is not among them.
    private func edges(from first: Int, to end: Int, isReversed: Bool) -> [[UInt8]] {
        let count: Int = abs(end - first)
        let step: Int = (count + DeadPartition.edgeLimit - 1) / DeadPartition.edgeLimit
        return stride(from: step, through: count, by: step).map { passed in
            isReversed ? stretches[first - passed + 1].start : stretches[first + passed - 1].end
        }
    }

    private func index(of clustering: UnsafeRawBufferPointer) -> Int? {
        let index: Int = firstIndex { $0.withUnsafeBytes { ByteOrder.compare($0, clustering) > 0 } } - 1
        guard index >= 0, stretches[index].end.withUnsafeBytes({ ByteOrder.compare(clustering, $0) < 0 }) else {
            return nil
        }
        return index
    }

    /// The first stretch whose start is late, as all starts are from some one on.
    private func firstIndex(where isLate: ([UInt8]) -> Bool) -> Int {
        var low = 0
        var high: Int = stretches.count
        while low < high {
            let middle: Int = (low + high) / 2
            if isLate(stretches[middle].start) { high = middle } else { low = middle + 1 }
        }
        return low
    }

    // MARK: What is found

    /// Adds a stretch, in place of those that it overlaps.
    func add(_ new: DeadStretch) {
        var first: Int = firstIndex { !ByteOrder.precedes($0, new.start) }
        let end: Int = firstIndex { !ByteOrder.precedes($0, new.end) }
        if first > 0, ByteOrder.precedes(new.start, stretches[first - 1].end) { first -= 1 }
        stretches.replaceSubrange(first..<end, with: [new])
        join(max(0, first - 1)..<min(stretches.count, first + 2), below: DeadRowSum.standardEdgeLevel)
        keepLimit()
    }

    /// Joins neighbours among some stretches, but where an edge of a level is between them.
    private func join(_ range: Range<Int>, below edgeLevel: Int) {
        var joined: [DeadStretch] = []
        for stretch in stretches[range] {
            if let last = joined.last, last.end == stretch.start, last.edgeLevel < edgeLevel {
                joined[joined.count - 1].join(stretch)
            } else {
                joined.append(stretch)
            }
        }
        if joined.count < range.count { stretches.replaceSubrange(range, with: joined) }
    }

    private func keepLimit() {
        guard byteCount > DeadPartition.byteLimit else { return }
        var edgeLevel: Int = DeadRowSum.standardEdgeLevel
        while byteCount > DeadPartition.byteLimit / 2, edgeLevel < 64 {
            edgeLevel += 1
            join(stretches.indices, below: edgeLevel)
        }
        while byteCount > DeadPartition.byteLimit / 2 {
            stretches = stretches.enumerated().filter { $0.offset % 2 == 1 }.map(\.element)
        }
    }
}
