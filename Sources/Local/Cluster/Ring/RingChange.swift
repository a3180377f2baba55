package import DataModel
package import Primitives

/// A ring change in progress: whose tokens change, which node drives it, and how far it has come.
///
/// It is part of the cluster metadata from start to finish, so every node knows it, it survives any node's failure, and
/// another node can take over as driver. Each token whose replicas change goes through three steps:
///
///     start         the old replicas own the token; the new ones also receive every write
///     handed over   the new replicas own it; the old ones still receive every write, and reads of more than one
///                   replica query them too
///     ended         only the new replicas
///
/// Quorums of adjacent steps always intersect, but quorums two steps apart may not. No node may therefore still use a
/// step while another node already uses the step after the next.
package struct RingChange: Hashable, Sendable {
    package enum Kind: UInt8, Sendable, CaseIterable {
        /// A new node bootstraps.
        case join = 1
        /// A new node replaces a dead one.
        case replace = 2
        /// A node is decommissioned and streams its data away.
        case leave = 3
        /// A dead node is removed.
        case remove = 4
        /// A node moves to other tokens.
        case move = 5
        /// The replication of a keyspace changes. No tokens change.
        case replication = 6
    }

    ///     streaming ─▶ finishing ─▶ ended
    ///         └────────────┴─▶ reverting ─▶ closing ─▶ aborted
    package enum Phase: Sendable {
        /// Receivers fetch their ranges, which are handed over as they arrive.
        case streaming
        /// All ranges are handed over, and the last writes are on their way.
        case finishing
        /// The change is aborted, and its ranges have yet to go back to their old replicas.
        case reverting
        /// The change is aborted, and its pending replicas still get writes.
        case closing
    }

    /// What a handover needs.
    package enum Mode: Comparable, Sendable {
        /// Streams from enough replicas.
        case strict
        /// Streams between the replicas that are up.
        case forced
        /// Nothing. The new replicas own their ranges without the data.
        case withoutData
    }

    package var id: UUID
    package var kind: Kind
    /// The node whose tokens change, or `.none` for `.replication`.
    package var node: NodeID
    /// The keyspace and its new replication, for `.replication`.
    package var target: KeyspaceReplication?
    /// The node's new tokens, sorted. Empty if it leaves the ring.
    package var tokens: [Token]
    /// The dead node that is replaced, for `.replace`.
    package var replaced: NodeID?
    /// The node that drives the change to completion.
    package var driver: NodeID
    /// The ranges that the new replicas already own.
    package var handedOver = TokenRanges.none
    /// The epochs of the start and of the latest step.
    package var beganEpoch: UInt64
    package var stepEpoch: UInt64
    /// The epoch at which the last change entered or left this one's plan, or 0 if it runs by itself. All planned changes
    /// lead to one ring and take their steps together.
    package var planEpoch: UInt64 = 0
    package var phase: Phase = .streaming
    package var mode: Mode = .strict
    /// Whether the change was aborted only because its joining node was down, which may therefore join again.
    package var isRolledBack: Bool = false
    /// Before format 15, the gainers that have not yet confirmed that they discarded the rows of an earlier ownership.
    package var uncleared: [NodeID] = []
    /// The members that were down when the change started or was last forced, sorted. Nil before format 11.
    package var absent: [NodeID]?

    package init(
        id: UUID, kind: Kind, node: NodeID, tokens: [Token], replaced: NodeID? = nil, driver: NodeID,
        beganEpoch: UInt64 = 0
    ) {
        self.id = id
        self.kind = kind
        self.node = node
        self.tokens = tokens
        self.replaced = replaced
        self.driver = driver
        self.beganEpoch = beganEpoch
        self.stepEpoch = beganEpoch
    }

    package var isPlanned: Bool { planEpoch != 0 }
    package var isAborting: Bool { phase == .reverting || phase == .closing }

    /// The node that leaves the ring if the change succeeds.
    package var departing: NodeID? { kind == .leave ? node : dead }

    /// The node that is permanently dead if the change succeeds. It serves no requests, and no node waits for it.
    package var dead: NodeID? {
        switch kind {
        case .replace: replaced
        case .remove: node
        case .join, .leave, .move, .replication: nil
        }
    }

    /// Whether a forced change, or the removal of a dead datacenter, may proceed without a node's rows. The operator
    /// has not agreed to that for a node that went down later, which may only be restarting.
    package func maySkip(_ node: NodeID) -> Bool { absent?.contains(node) ?? true }

    /// The state of the node while the change is in progress.
    package var memberState: MemberState {
        switch kind {
        case .join, .replace: .joining
        case .leave, .remove: .leaving
        case .move: .moving
        case .replication: .normal
        }
    }
}

/// The binary encoding of a ring change.
///
///     id 16 │ kind 1 │ flags 1 │ node 16 │ replaced 16, zeros for none │ driver 16 │ began 8 │ step 8
///     │ tokens: count, 8 each │ handed over: count, (after 8, through 8) each
///     flags: 1 aborting, 2 forced, 4 without data, 8 ends with the uncleared nodes: count, 16 each,
///            16 the absent nodes follow in the same form; from format 15 on, 32 finishing, 64 rolled back,
///            128 the plan epoch 8 comes last
///     a change of replication continues: keyspace │ replication options
enum RingChangeCodec {
    /// Far more ranges than any ring has.
    static let maximumRangeCount = 1 << 18

    static func encode(_ change: RingChange, _ formats: FormatVersion) -> [UInt8] {
        var writer = ByteWriter(capacity: 256)
        writer.write(change.id.bytes)
        writer.write(change.kind.rawValue)
        var flags: UInt8 =
            (change.isAborting ? 1 : 0) | (change.mode == .forced ? 2 : 0) | (change.mode == .withoutData ? 4 : 0)
        if formats >= .rangeStates { flags |= (change.phase == .finishing ? 32 : 0) | (change.isRolledBack ? 64 : 0) }
        if change.isPlanned { flags |= 128 }
        writer.write(flags | (change.uncleared.isEmpty ? 0 : 8) | (change.absent == nil ? 0 : 16))
        writer.write(change.node.uuid.bytes)
        writer.write((change.replaced ?? .none).uuid.bytes)
        writer.write(change.driver.uuid.bytes)
        writer.write(change.beganEpoch)
        writer.write(change.stepEpoch)
        writer.writeLength(change.tokens.count)
        for token in change.tokens { writer.write(token.value) }
        writer.write(ringRanges: change.handedOver)
        if let target = change.target {
            writer.writeText(target.keyspace)
            writer.write(options: target.options)
        }
        if !change.uncleared.isEmpty { write(change.uncleared, to: &writer) }
        if let absent = change.absent { write(absent, to: &writer) }
        if change.isPlanned { writer.write(change.planEpoch) }
        return writer.array()
    }

    static func decode(_ bytes: [UInt8]) throws(DecodingError) -> RingChange {
        var reader = ByteReader(bytes.span.bytes)
        let id: UUID = try reader.readUUID()
        guard let kind = RingChange.Kind(rawValue: try reader.readUInt8()) else {
            throw .invalid(offset: reader.offset, what: "an unknown kind of ring change")
        }
        let flags: UInt8 = try reader.readUInt8()
        let node = NodeID(try reader.readUUID())
        let replaced = NodeID(try reader.readUUID())
        guard (kind == .replace) == (replaced != .none), kind == .replication ? node == .none : node != replaced else {
            throw .invalid(offset: reader.offset, what: "a ring change with an invalid replaced node")
        }
        let driver = NodeID(try reader.readUUID())
        let began: UInt64 = try reader.readUInt64()
        let step: UInt64 = try reader.readUInt64()
        let count: Int = try reader.readCount(ofAtLeast: 8, limit: LocalNode.maximumTokenCount)
        var tokens: [Token] = []
        for _ in 0..<count {
            let token = Token(try reader.readInt64())
            guard token != .minimum, tokens.last.map({ $0 < token }) ?? true else {
                throw .invalid(offset: reader.offset, what: "tokens out of order")
            }
            tokens.append(token)
        }
        var change = RingChange(
            id: id, kind: kind, node: node, tokens: tokens, replaced: kind == .replace ? replaced : nil,
            driver: driver, beganEpoch: began)
        change.stepEpoch = step
        change.mode = flags & 4 != 0 ? .withoutData : flags & 2 != 0 ? .forced : .strict
        change.isRolledBack = flags & 64 != 0
        change.handedOver = try reader.readRingRanges(limit: maximumRangeCount)
        if flags & 32 != 0 { change.phase = .finishing }
        if flags & 1 != 0 { change.phase = change.handedOver.isEmpty ? .closing : .reverting }
        if kind == .replication {
            let keyspace: String = try reader.readText(limit: MetadataEntries.maximumKeyByteCount)
            change.target = KeyspaceReplication(keyspace: keyspace, options: try reader.readOptions())
        }
        if flags & 8 != 0 { change.uncleared = try readNodes(&reader) }
        if flags & 16 != 0 { change.absent = try readNodes(&reader) }
        if flags & 128 != 0 {
            change.planEpoch = try reader.readUInt64()
            guard change.isPlanned, change.dead == nil, change.target == nil else {
                throw .invalid(offset: reader.offset, what: "a ring change with an invalid plan")
            }
        }
        try reader.end()
        return change
    }

    private static func write(_ nodes: [NodeID], to writer: inout ByteWriter) {
        writer.writeLength(nodes.count)
        for node in nodes { writer.write(node.uuid.bytes) }
    }

    private static func readNodes(_ reader: inout ByteReader) throws(DecodingError) -> [NodeID] {
        var nodes: [NodeID] = []
        for _ in 0..<(try reader.readCount(ofAtLeast: 16, limit: ClusterMetadata.maximumMemberCount)) {
            nodes.append(NodeID(try reader.readUUID()))
        }
        return nodes
    }
}

extension ByteWriter {
    /// Writes a set as ring ranges: a count, then the exclusive start and the inclusive end of each range.
    package mutating func write(ringRanges set: TokenRanges) {
        let ranges: [RingRange] = set.ranges
        writeLength(ranges.count)
        for range in ranges {
            write(range.start.value)
            write(range.end.value)
        }
    }
}

extension ByteReader {
    /// Reads a set of at most `limit` ring ranges.
    package mutating func readRingRanges(limit: Int) throws(DecodingError) -> TokenRanges {
        let count: Int = try readCount(ofAtLeast: 16, limit: limit)
        var ranges: [RingRange] = []
        ranges.reserveCapacity(count)
        for _ in 0..<count {
            let start = Token(try readInt64())
            ranges.append(RingRange(after: start, through: Token(try readInt64())))
        }
        let set = TokenRanges(ranges)
        guard set.ranges == ranges else { throw .invalid(offset: offset, what: "ranges out of order") }
        return set
    }
}
