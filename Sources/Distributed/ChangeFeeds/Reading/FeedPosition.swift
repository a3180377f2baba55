package import Coordination
package import DataModel
package import Primitives

/// A reader's position in a change feed. It refers to no node, so reading can resume on any node.
package struct FeedPosition: Hashable, Sendable {
    /// The last event that was read among the changes of one time.
    package struct Event: Hashable, Sendable {
        package let id: UUID
        /// The event's index among the events of its change.
        package let index: UInt32
    }

    package enum Snapshot: Hashable, Sendable {
        case from(Token)
        /// The events of the mark's partition have been read up to this stage at its clustering key. Its range
        /// deletions among them reach up to `rangeEnd`.
        case after(ReadMark, SnapshotStage, rangeEnd: [UInt8])

        func rangeEnd(in key: [UInt8]) -> [UInt8] {
            if case .after(let mark, _, let end) = self, mark.key == key { end } else { [] }
        }
    }

    package let log: UUID
    /// Every change up to this time has been read, or with `event`, every change before it.
    package internal(set) var time: Int64
    package internal(set) var event: Event?
    package internal(set) var history: ChangeRecord.History
    package internal(set) var tokens: ClosedRange<Token>
    /// Set once a read has used only one datacenter's replicas. Other datacenters may have changes before this position
    /// that the reader has not seen.
    package internal(set) var datacenter: String?
    /// No change up to this time can still reach the reader's replicas late, from a `ChangeGap`. Nil before formats 15.
    package internal(set) var verified: Int64?
    /// Set until the table's rows have been read.
    package internal(set) var snapshot: Snapshot?
    /// Whether the rest of the snapshot includes tombstones.
    package internal(set) var hasTombstones: Bool = false

    private static let version: UInt8 = 1
    /// Earlier releases reject this version. They would otherwise continue without the tombstones.
    private static let tombstoneVersion: UInt8 = 2
    /// Added to the version.
    private static let verifiedFlag: UInt8 = 4
    private static let allTokens: ClosedRange<Token> = Token.minimum...Token.maximum

    /// The earliest time that may have unread changes.
    var nextTime: Int64 { event == nil ? time + 1 : time }
    /// Every change up to this time has been read.
    package var completeTime: Int64 { nextTime - 1 }

    /// Whether changes that the reader still needed have expired before they reached its replicas.
    package func hasLostChanges(in gaps: [ChangeGap]) -> Bool { lostTime(in: gaps) > max(0, verified ?? completeTime) }

    /// Raises `verified` to a time, unless a gap is pending before it. Earlier losses no longer count.
    mutating func verify(through time: Int64, _ gaps: [ChangeGap]) {
        let pending: Int64? = gaps.filter { $0.datacenter == datacenter ?? "" }.compactMap(\.pending?.lowerBound).min()
        verified = max(verified ?? 0, lostTime(in: gaps), min(time, (pending ?? .max) - 1))
    }

    private func lostTime(in gaps: [ChangeGap]) -> Int64 {
        gaps.filter { $0.datacenter == datacenter ?? "" }.map(\.lostThrough).max() ?? 0
    }

    /// Returns the index of a change's first unread event, or nil if this position has passed the change.
    func firstUnreadIndex(of stamp: ChangeStamp) -> Int? {
        guard let event, stamp.time == time else { return stamp.time > time ? 0 : nil }
        if stamp.id == event.id { return Int(event.index) + 1 }
        return (stamp.id.high, stamp.id.low) > (event.id.high, event.id.low) ? 0 : nil
    }

    package var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 96)
        writer.write(
            (hasTombstones ? FeedPosition.tombstoneVersion : FeedPosition.version)
                | (verified == nil ? 0 : FeedPosition.verifiedFlag))
        writer.writeIdentifier(log)
        writer.write(time)
        writer.write(history.truncation)
        writer.write(history.eventCount)
        writer.writeFlag(event != nil)
        if let event {
            writer.writeIdentifier(event.id)
            writer.write(event.index)
        }
        writer.writeFlag(tokens != FeedPosition.allTokens)
        if tokens != FeedPosition.allTokens { writer.write(run: tokens) }
        writer.writeSized((datacenter ?? "").utf8)
        switch snapshot {
        case nil: writer.write(UInt8(0))
        case .from(let token):
            writer.write(UInt8(1))
            writer.write(token.value)
        case .after(let mark, let stage, let rangeEnd):
            writer.write(stage.rawValue)
            mark.write(to: &writer)
            if hasTombstones { writer.writeSized(rangeEnd) }
        }
        if let verified { writer.write(verified) }
        let checksum: UInt32 = FeedPosition.checksum(writer.span)
        writer.write(checksum)
        return writer.array()
    }

    private static func checksum(_ bytes: RawSpan) -> UInt32 { UInt32(truncatingIfNeeded: Token(ofKey: bytes).value) }
}

extension FeedPosition {
    package init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        let first: UInt8 = try reader.readUInt8()
        let version: UInt8 = first & ~FeedPosition.verifiedFlag
        let hasTombstones: Bool = version == FeedPosition.tombstoneVersion
        guard hasTombstones || version == FeedPosition.version else {
            throw .invalid(offset: 0, what: "an unknown version")
        }
        self.hasTombstones = hasTombstones
        (log, time) = (try reader.readIdentifier(), try reader.readTime())
        history = ChangeRecord.History(truncation: try reader.readTime(), eventCount: try reader.readUInt32())
        event = try reader.readFlag() ? Event(id: try reader.readIdentifier(), index: try reader.readUInt32()) : nil
        tokens = try reader.readFlag() ? try reader.readRun() : FeedPosition.allTokens
        let name: String = try reader.readSizedText()
        datacenter = name.isEmpty ? nil : name
        switch try reader.readUInt8() {
        case 0: snapshot = nil
        case 1: snapshot = .from(Token(try reader.readInt64()))
        case let tag:
            guard let stage = SnapshotStage(rawValue: tag) else {
                throw .invalid(offset: reader.offset, what: "an unknown stage of a snapshot")
            }
            snapshot = .after(try ReadMark(from: &reader), stage, rangeEnd: hasTombstones ? try reader.readSized() : [])
        }
        verified = first == version ? nil : try reader.readTime()
        let expected: UInt32 = FeedPosition.checksum(bytes.span.bytes.extracting(0..<reader.offset))
        guard try reader.readUInt32() == expected, reader.isAtEnd else {
            throw .invalid(offset: reader.offset, what: "a wrong checksum")
        }
    }
}
