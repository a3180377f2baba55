import Environment
import Primitives

/// How far a member has come: a run of its process, and a number that grows across all runs on one disk.
package struct HistoryPosition: Hashable, Sendable {
    /// Chosen at random at each start, so that two copies of a disk never reach the same position.
    package let run: UInt64
    package var sequence: UInt64

    /// Leaves room to count on from any position that a peer sends.
    private static let maximumSequence: UInt64 = 1 << 62

    func write(to writer: inout ByteWriter) {
        writer.write(run)
        writer.write(sequence)
    }

    static func read(_ reader: inout ByteReader) throws(DecodingError) -> HistoryPosition {
        let position: HistoryPosition = HistoryPosition(run: try reader.readUInt64(), sequence: try reader.readUInt64())
        guard position.sequence <= maximumSequence else {
            throw .invalid(offset: reader.offset, what: "a sequence number that is too large")
        }
        return position
    }
}

/// The positions that a data directory accounts for (docs/decisions/node-identity.md). A pure value.
///
///     a1 ─ a2 ─ a3 ─ b4 ─ b5      the disk that ran on
///           └── c3 ─ c4 ─ c5 ─ c6 an image of it, which contains neither a3 nor b5
package struct DiskHistory: Hashable, Sendable {
    /// Keeps a history small enough for a handshake.
    static let maximumRunCount: Int = 64

    package private(set) var current: HistoryPosition
    /// The last positions of other runs, oldest first.
    private var earlier: [HistoryPosition] = []
    /// The highest sequence number of the runs that no longer fit.
    private var forgottenSequence: UInt64 = 0

    /// Begins a run on a disk with the given history.
    init(run: UInt64, after previous: DiskHistory?) {
        current = HistoryPosition(run: run, sequence: 1)
        guard let previous else { return }
        (earlier, forgottenSequence) = (previous.earlier, previous.forgottenSequence)
        advance(past: [previous.current])
    }

    package func contains(_ position: HistoryPosition) -> Bool {
        #if PLANTS
        if InjectedBug.isEnabled(.trustOldDiskImage) { return true }
        #endif
        let last: HistoryPosition? = ([current] + earlier).first { $0.run == position.run }
        return position.sequence <= last?.sequence ?? forgottenSequence
    }

    /// Moves to a new position, from which on the history also contains `others`.
    mutating func advance(past others: [HistoryPosition]) {
        for var other in others {
            current.sequence = max(current.sequence, other.sequence)
            if let index = earlier.firstIndex(where: { $0.run == other.run }) {
                other.sequence = max(other.sequence, earlier.remove(at: index).sequence)
            }
            if other.run != current.run { earlier.append(other) }
        }
        current.sequence += 1
        while earlier.count > DiskHistory.maximumRunCount {
            forgottenSequence = max(forgottenSequence, earlier.removeFirst().sequence)
        }
    }

    func write(to writer: inout ByteWriter) {
        current.write(to: &writer)
        writer.write(forgottenSequence)
        writer.writeLength(earlier.count)
        for position in earlier { position.write(to: &writer) }
    }

    init(_ reader: inout ByteReader) throws(DecodingError) {
        current = try HistoryPosition.read(&reader)
        forgottenSequence = try reader.readUInt64()
        for _ in 0..<(try reader.readCount(ofAtLeast: 16, limit: DiskHistory.maximumRunCount)) {
            earlier.append(try HistoryPosition.read(&reader))
        }
    }
}
