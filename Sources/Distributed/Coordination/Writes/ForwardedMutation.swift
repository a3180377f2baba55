package import Cluster
package import Environment
package import Primitives

/// A mutation for several replicas in one datacenter, sent to only one of them.
///
///     body := count u8 · (node (16) · request u64)* · [ticket] · mutation
///
/// The receiver applies the mutation and responds to the message's own request ID. It also relays the mutation to the
/// listed nodes, and returns each of their responses under the listed request ID. Every replica thus counts
/// individually, as if the coordinator had sent it the mutation directly.
package struct ForwardedMutation {
    static let entryByteCount = 24

    private let countOffset: Int
    private var count: UInt8 = 0

    package init(to writer: inout ByteWriter) {
        self.countOffset = writer.count
        writer.write(UInt8(0))
    }

    package mutating func add(_ node: NodeID, _ request: UInt64, to writer: inout ByteWriter) {
        writer.write(node.uuid.high)
        writer.write(node.uuid.low)
        writer.write(request)
        count &+= 1
    }

    package func finish(_ mutation: RawSpan, to writer: inout ByteWriter) {
        writer.overwrite(count, at: countOffset)
        writer.write(mutation)
    }

    /// Validates the header and returns the offset at which it ends.
    package static func validate(_ body: RawSpan) throws(DecodingError) -> Int {
        var reader = ByteReader(body)
        let count = Int(try reader.readUInt8())
        guard count < ConsistencyRequirement.maximumReplicaCount else {
            throw .invalid(offset: 0, what: "too many replicas")
        }
        try reader.skip(count &* entryByteCount)
        return reader.offset
    }
}

/// Relays mutations for coordinators in other datacenters, on one loop, and passes the responses back.
///
/// Hot: once for each mutation that enters this datacenter through this node.
package final class MutationRelay: ReplyReceiver {
    private let messages: ShardMessages
    private let time: any TimeSource
    /// The destinations of the responses, indexed by tag.
    private var waiting: ContiguousArray<ReplyAddress?> = []
    private var freeSlots: ContiguousArray<Int> = []

    package init(_ messages: ShardMessages, _ time: any TimeSource) {
        self.messages = messages
        self.time = time
    }

    /// Relays a mutation to the nodes listed in the message.
    ///
    /// - Parameters:
    ///   - isTimed: false if the replicas wait for third nodes.
    ///   - placement: the coordinator's epoch, for a message without a ticket.
    package func forward(
        _ verb: Verb, _ body: RawSpan, _ mutation: RawSpan, _ reply: ReplyAddress, isTimed: Bool, placement: UInt64 = 0
    )
        throws(DecodingError)
    {
        let now: UInt64 = time.monotonicNanoseconds
        guard now < reply.deadlineNanoseconds else { return }
        let milliseconds = UInt32(clamping: (reply.deadlineNanoseconds &- now) / 1_000_000 &+ 1)
        var reader = ByteReader(body)
        for _ in 0..<(try reader.readUInt8()) {
            let high: UInt64 = try reader.readUInt64()
            let node = NodeID(UUID(high: high, low: try reader.readUInt64()))
            let relayReply: ReplyAddress = reply.forRequest(try reader.readUInt64())
            forward(verb, mutation, to: node, relayReply, messages.trace(of: reply), milliseconds, isTimed, placement)
        }
    }

    private func forward(
        _ verb: Verb, _ mutation: RawSpan, to node: NodeID, _ reply: ReplyAddress, _ trace: RequestTrace?,
        _ milliseconds: UInt32, _ isTimed: Bool, _ placement: UInt64
    ) {
        // The relayed response needs its own trace, because this node's may already have been returned.
        let trace: RequestTrace? = trace.map { RequestTrace(branchOf: $0) }
        let reply: ReplyAddress = trace.map { messages.tracedAddress(reply, with: $0) } ?? reply
        guard messages.knows(node) else {
            return messages.fail(
                reply, code: ReplicaFailure.nodeDown.rawValue, reason: "The node is not a known member")
        }
        let tag: Int = freeSlots.last ?? waiting.count
        let link: PeerLink = messages.link(to: node, lane: .data)
        messages.refreshConditions()
        // The coordinator sends the mutation itself after a refusal.
        guard !link.condition.isSilent,
            link.begin(
                verb, for: self, tag: UInt64(tag), timeoutMilliseconds: milliseconds, placement: placement, trace: trace
            ) == .ready
        else {
            messages.examine(node)
            return messages.fail(
                reply, code: ReplicaFailure.nodeDown.rawValue, reason: "The node cannot be reached from here")
        }
        if !isTimed { link.leaveUntimed() }
        link.output.write(mutation)
        link.end()
        if tag == waiting.count {
            waiting.append(reply)
        } else {
            freeSlots.removeLast()
            waiting[tag] = reply
        }
    }

    private func removeReplyAddress(_ tag: UInt64) -> ReplyAddress? {
        let slotIndex = Int(truncatingIfNeeded: tag)
        guard slotIndex < waiting.count, let reply = waiting[slotIndex] else { return nil }
        waiting[slotIndex] = nil
        freeSlots.append(slotIndex)
        return reply
    }

    package func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
        if let reply = removeReplyAddress(tag) { messages.reply(reply, body) }
    }

    /// A timeout is not reported, because the coordinator's own deadline has passed too.
    package func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {
        guard let reply = removeReplyAddress(tag) else { return }
        switch failure {
        case .timedOut: return
        case .refused(_, let code, let reason): messages.fail(reply, code: code, reason: reason)
        default:
            messages.fail(
                reply, code: ReplicaFailure.nodeDown.rawValue, reason: "The node cannot be reached from here")
        }
    }
}
