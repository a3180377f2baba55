import Primitives

/// Identifies the history that has led to a metadata value, as a timeline does in PostgreSQL.
///
/// Voters that start from older disk images can decide an epoch a second time. The proposer is then a new process, and
/// the first edit of each process leaves a random mark, so two branches have different marks from their fork on.
///
///     a2 ─ b5 ─ ─ ─ ─ ─ c9      the cluster that ran on
///            └─ d7 ─ e8         images from epoch 6
struct MetadataLineage: Hashable, Sendable {
    private struct Mark: Hashable, Sendable {
        let epoch: UInt64
        let proposer: UInt64
    }

    static let maximumMarkCount: Int = 1_024

    /// Ascending by epoch. Nothing is known about the epochs before the first.
    private var marks: [Mark] = []

    init() {}

    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        for _ in 0..<(try reader.readCount(ofAtLeast: 16, limit: MetadataLineage.maximumMarkCount)) {
            let mark: Mark = Mark(epoch: try reader.readUInt64(), proposer: try reader.readUInt64())
            guard mark.epoch > marks.last?.epoch ?? 0 else {
                throw .invalid(offset: reader.offset, what: "epochs of a lineage out of order")
            }
            marks.append(mark)
        }
        try reader.end()
    }

    var isEmpty: Bool { marks.isEmpty }

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.writeLength(marks.count)
        for mark in marks {
            writer.write(mark.epoch)
            writer.write(mark.proposer)
        }
        return writer.array()
    }

    /// Marks an epoch, unless its proposer has a mark already. Returns whether the lineage has changed.
    mutating func record(_ proposer: UInt64, at epoch: UInt64) -> Bool {
        if marks.contains(where: { $0.proposer == proposer }) { return false }
        marks = marks.suffix(MetadataLineage.maximumMarkCount - 1) + [Mark(epoch: epoch, proposer: proposer)]
        return true
    }

    /// Returns the first epoch that is known to differ, among those up to `last`, which both values must have reached.
    func fork(from other: MetadataLineage, through last: UInt64) -> UInt64? {
        guard let own = marks.first, let theirs = other.marks.first else { return nil }
        let first: UInt64 = max(own.epoch, theirs.epoch)
        return Set(marks).symmetricDifference(other.marks).map(\.epoch).filter { first <= $0 && $0 <= last }.min()
    }
}
