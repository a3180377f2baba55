package import Cluster
package import DataModel
package import Primitives

/// The messages for ring changes.
///
///     ringBarrier   phase 1 (1 settle, 2 seal) │ epoch 8            empty response
///     ringPull      change 16                                       response: a reception
///     ringArrival   change 16                                       empty response
///     ringClear     sent only by release 1.20                       empty response
///     reception     state 1 │ held: count, (after 8, through 8) each │ message: length, UTF-8
///                   │ from format 15 on, the bypassed nodes, 16 each
package enum RingMessages {
    package enum Phase: UInt8, Sendable {
        /// Apply the epoch's placement, and finish the requests that were routed by an older one.
        case settle = 1
        /// Reject requests that were routed by an older placement.
        case seal = 2
    }

    /// The node has not applied the placement yet.
    package static let unsettledCode: UInt16 = 1
    package static let malformedCode: UInt16 = 2
    /// The node does not know the change, or has no part in it.
    package static let unknownChangeCode: UInt16 = 3

    /// Far more ranges than any ring has.
    private static let maximumRangeCount = 1 << 18
    private static let maximumReasonByteCount = 4_096

    package static func encode(_ phase: Phase, _ epoch: UInt64) -> [UInt8] {
        var writer = ByteWriter(capacity: 9)
        writer.write(phase.rawValue)
        writer.write(epoch)
        return writer.array()
    }

    package static func decodeBarrier(_ body: [UInt8]) throws(DecodingError) -> (phase: Phase, epoch: UInt64) {
        let span: RawSpan = body.span.bytes
        var reader = ByteReader(span)
        guard let phase = Phase(rawValue: try reader.readUInt8()) else {
            throw .invalid(offset: 0, what: "an unknown phase of a barrier")
        }
        let epoch: UInt64 = try reader.readUInt64()
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "trailing bytes") }
        return (phase, epoch)
    }

    package static func encode(_ reception: RangeFetchStatus) -> [UInt8] {
        var writer = ByteWriter(capacity: 256)
        writer.write(reception.state.rawValue)
        writer.write(ringRanges: reception.held)
        let reason: [UInt8] = Array(reception.waitReason.utf8.prefix(maximumReasonByteCount))
        writer.writeLength(reason.count)
        writer.write(reason)
        for node in reception.bypassed.sorted() { writer.write(node.uuid.bytes) }
        return writer.array()
    }

    package static func decodeReception(_ body: [UInt8]) throws(DecodingError) -> RangeFetchStatus {
        let span: RawSpan = body.span.bytes
        var reader = ByteReader(span)
        guard let state = RangeFetchStatus.State(rawValue: try reader.readUInt8()) else {
            throw .invalid(offset: 0, what: "an unknown state of a reception")
        }
        let held: TokenRanges = try reader.readRingRanges(limit: maximumRangeCount)
        let count: Int = try reader.readLength()
        guard count <= maximumReasonByteCount else { throw .invalid(offset: reader.offset, what: "too many words") }
        let reason = String(decoding: try reader.readArray(count), as: UTF8.self)
        var status: RangeFetchStatus = RangeFetchStatus(state: state, held: held, waitReason: reason)
        while !reader.isAtEnd {
            let high: UInt64 = try reader.readUInt64()
            status.bypassed.insert(NodeID(UUID(high: high, low: try reader.readUInt64())))
        }
        return status
    }
}

/// A node's progress in fetching its ranges for a ring change.
package struct RangeFetchStatus: Sendable, Hashable {
    package enum State: UInt8, Sendable {
        case running = 1
        /// The node is blocked for the reason in `waitReason`, and keeps retrying.
        case waiting = 2
        /// The node has all its data.
        case done = 3
    }

    package var state: State
    /// The ranges that the node has fetched completely.
    package var held: TokenRanges
    package var waitReason: String
    /// The members that the node could not reach at some time, and so may have skipped as sources.
    package var bypassed: Set<NodeID> = []

    package init(state: State, held: TokenRanges, waitReason: String) {
        self.state = state
        self.held = held
        self.waitReason = waitReason
    }
}
