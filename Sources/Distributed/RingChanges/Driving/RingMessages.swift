package import AntiEntropy
package import Cluster
package import DataModel
package import Primitives

/// The messages for ring changes.
///
///     ringBarrier   phase 1 (1 settle, 2 seal) │ epoch 8            empty response
///     ringPull      change 16 │ [plan epoch 8 │ [awaited ranges]]   response: a reception
///     ringProgress  the same                                        response: empty, or millionths 4 │ seconds left 4 │ reception
///     ringReady     the same                                        response: what the end must wait for, in UTF-8
///     ringArrival   change 16                                       empty response
///     ringClear     sent only by release 1.20                       empty response
///     reception     state 1 │ [volume] │ held: count, (after 8, through 8) each │ message: length, UTF-8
///                   │ from format 15 on, the bypassed nodes, 16 each
///     volume        if the state has 128 added: bytes done 8 │ bytes in all 8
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
    private static let volumeFlag: UInt8 = 128

    /// - Parameter awaited: empty before format 16.
    static func encode(_ change: RingChange, awaited: TokenRanges = .none) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 24)
        writer.write(change.id.bytes)
        if change.isPlanned || !awaited.isEmpty { writer.write(change.planEpoch) }
        if !awaited.isEmpty { writer.write(ringRanges: awaited) }
        return writer.array()
    }

    static func decodeChange(_ body: [UInt8]) throws(Refusal) -> (id: UUID, planEpoch: UInt64, awaited: TokenRanges) {
        let head: [UInt8] = Array(body.prefix(16))
        guard body.count == 16 || body.count >= 24, let id = UUID(head.span.bytes) else {
            throw Refusal(code: malformedCode, reason: "an invalid change ID")
        }
        let planEpoch: UInt64 = body.dropFirst(16).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
        let rest: [UInt8] = Array(body.dropFirst(24))
        if rest.isEmpty { return (id, planEpoch, .none) }
        var reader = ByteReader(rest.span.bytes)
        do throws(DecodingError) { return (id, planEpoch, try reader.readRingRanges(limit: maximumRangeCount)) } catch {
            throw Refusal(code: malformedCode, reason: "invalid ranges: \(error)")
        }
    }

    /// The nodes of the reception are those that are still fetching.
    static func encode(_ progress: RingOperations.Progress) -> [UInt8] {
        var status: RangeFetchStatus = RangeFetchStatus(state: .running, held: .none, waitReason: progress.waitReason)
        (status.bypassed, status.volume) = (Set(progress.fetching), progress.volume)
        var writer: ByteWriter = ByteWriter(capacity: 8)
        writer.write(UInt32(clamping: Int(progress.share * 1e6)))
        writer.write(UInt32(clamping: progress.secondsLeft ?? .max))
        return writer.array() + encode(status)
    }

    static func decodeProgress(_ body: [UInt8]) throws(DecodingError) -> RingOperations.Progress {
        var reader: ByteReader = ByteReader(body.span.bytes)
        let share: Double = min(1, Double(try reader.readUInt32()) / 1e6)
        let seconds: UInt32 = try reader.readUInt32()
        let status: RangeFetchStatus = try decodeReception(Array(body.dropFirst(8)))
        return RingOperations.Progress(
            share: share, waitReason: status.waitReason, fetching: status.bypassed.sorted(), volume: status.volume,
            secondsLeft: seconds == .max ? nil : Int(seconds))
    }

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
        writer.write(reception.state.rawValue | (reception.volume.total > 0 ? volumeFlag : 0))
        if reception.volume.total > 0 {
            writer.write(UInt64(clamping: reception.volume.done))
            writer.write(UInt64(clamping: reception.volume.total))
        }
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
        let head: UInt8 = try reader.readUInt8()
        guard let state = RangeFetchStatus.State(rawValue: head & ~volumeFlag) else {
            throw .invalid(offset: 0, what: "an unknown state of a reception")
        }
        var volume: StreamVolume = StreamVolume()
        if head & volumeFlag != 0 {
            let done: Int = Int(clamping: try reader.readUInt64())
            volume = StreamVolume(done: done, total: Int(clamping: try reader.readUInt64()))
        }
        let held: TokenRanges = try reader.readRingRanges(limit: maximumRangeCount)
        let count: Int = try reader.readLength()
        guard count <= maximumReasonByteCount else { throw .invalid(offset: reader.offset, what: "too many words") }
        let reason = String(decoding: try reader.readArray(count), as: UTF8.self)
        var status: RangeFetchStatus = RangeFetchStatus(state: state, held: held, waitReason: reason)
        status.volume = volume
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
    package var volume: StreamVolume = StreamVolume()

    package init(state: State, held: TokenRanges, waitReason: String) {
        self.state = state
        self.held = held
        self.waitReason = waitReason
    }
}
