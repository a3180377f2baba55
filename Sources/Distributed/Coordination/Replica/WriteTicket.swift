package import Primitives

/// Where a mutation comes from. The raw value is on the wire.
public enum WriteOrigin: UInt8, Sendable, CaseIterable {
    /// A statement of a client, or of the node itself.
    case client = 0
    case counter = 1
    /// A Paxos decision, or the Paxos state of a partition.
    case paxos = 2
    case hint = 3
    case readRepair = 4
    case repair = 5
    /// A replayed batch, or the batch log's own rows.
    case batchLog = 6
    case `import` = 7
}

/// A mutation's origin, and the schema, placement and truncations known when it was created. `WriteAdmission` compares
/// these with the replica's state.
///
///     ticket := origin u8 · schema epoch u64 · placement epoch u64 · truncation i64
///
/// A field is nil if it does not apply, or if the sender uses a format older than `FormatVersion.checkedWrites`. Nil is
/// encoded as 0, and only `placementEpoch` is decoded back to nil. The fields after `truncation` are not part of this
/// encoding.
public struct WriteTicket: Hashable, Sendable {
    public var origin: WriteOrigin
    /// The epoch of the schema that the mutation was encoded for.
    public var schemaEpoch: UInt64?
    /// The epoch of the placement that chose this replica.
    public var placementEpoch: UInt64?
    /// A truncation stamp (`TruncationTimes`). Every truncation up to this stamp had begun before the mutation was
    /// created.
    public var truncation: Int64?
    /// The creation time of a mutation that was stored before delivery, in microseconds since 1970.
    public var madeAt: Int64?
    /// Whether the coordinator assumed that this node is the only replica, so that no other node gets the mutation.
    public var isSoleReplica = false
    /// Whether the mutation reapplies an earlier write. Change feeds must not record it.
    package var isReapplied: Bool = false
    /// Whether the mutation is a Paxos decision that another replica has already committed. No client waits for this
    /// write.
    package var isCatchUp: Bool = false

    static var byteCount: Int { 25 }

    @inlinable
    public init(
        _ origin: WriteOrigin, schemaEpoch: UInt64? = nil, placementEpoch: UInt64? = nil, truncation: Int64? = nil,
        madeAt: Int64? = nil
    ) {
        self.origin = origin
        self.schemaEpoch = schemaEpoch
        self.placementEpoch = placementEpoch
        self.truncation = truncation
        self.madeAt = madeAt
    }

    /// Hot: once per mutation that is sent.
    package func write(to writer: inout ByteWriter) {
        var room: ReservedBytes = writer.room(for: WriteTicket.byteCount)
        room.put(origin.rawValue)
        room.put(schemaEpoch ?? 0)
        room.put(placementEpoch ?? 0)
        room.put(truncation ?? 0)
        writer.take(room)
    }

    /// Reads the ticket at the front of `bytes`; nil when it is truncated or its origin is unknown.
    ///
    /// Hot: once per mutation that is received.
    package init?(_ bytes: RawSpan) {
        guard bytes.byteCount >= WriteTicket.byteCount,
            let origin = WriteOrigin(rawValue: unsafe bytes.unsafeLoad(as: UInt8.self))
        else { return nil }
        let schema = UInt64(bigEndian: unsafe bytes.unsafeLoadUnaligned(fromByteOffset: 1, as: UInt64.self))
        let placement = UInt64(bigEndian: unsafe bytes.unsafeLoadUnaligned(fromByteOffset: 9, as: UInt64.self))
        let truncation = Int64(bigEndian: unsafe bytes.unsafeLoadUnaligned(fromByteOffset: 17, as: Int64.self))
        self.init(origin, schemaEpoch: schema, placementEpoch: placement == 0 ? nil : placement, truncation: truncation)
    }
}
