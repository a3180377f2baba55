package import Cluster
package import Coordination
import DataModel
package import Environment
import Primitives
import Storage

/// Handles Paxos requests from coordinators on one loop.
///
///     prepare, propose, commit ─▶ owner shard ─▶ AcceptorStep ─▶ response
///
/// The connection's loop need not own the partition, so requests hop to the owning shard and responses hop back.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
package final class PaxosVerbs: RequestHandler, @unchecked Sendable {
    private let messages: ShardMessages
    private let loop: any Loop
    private let node: NodeReplica
    private let replicas: [PaxosReplica]
    private let proposals: ProposalCache
    private let relay: MutationRelay
    private var inFlightCount = 0
    private var inFlightByteCount = 0

    /// The limits on the count and size of in-flight requests per loop. Further requests are rejected.
    private static let inFlightLimit = 16_384
    private static let inFlightByteLimit = 64 << 20

    private init(
        _ index: Int, _ messages: ShardMessages, _ node: NodeReplica, _ replicas: [PaxosReplica], _ host: Host
    ) {
        self.messages = messages
        self.loop = host.loops[index]
        self.node = node
        self.replicas = replicas
        self.proposals = replicas[index].proposals
        self.relay = MutationRelay(messages, host.time)
    }

    /// Registers a handler on each loop. Call once, before any message arrives.
    package static func register(
        on messages: [ShardMessages], _ node: NodeReplica, _ replicas: [PaxosReplica], _ host: Host
    ) {
        for (index, shard) in messages.enumerated() {
            let verbs = PaxosVerbs(index, shard, node, replicas, host)
            for verb in [
                Verb.paxosPrepare, .paxosPrepareWrite, .paxosHoldingRead, .paxosPropose, .paxosCommit,
                .paxosTimedPrepare, .paxosForwardedCommit, .paxosGuestRead,
            ] {
                shard.handle(verb, by: verbs)
            }
        }
    }

    package func received(_ verb: Verb, from sender: NodeID, body: RawSpan, reply: ReplyAddress) {
        if verb == .paxosForwardedCommit { return forward(body, from: sender, reply) }
        let byteCount: Int = body.byteCount
        guard inFlightCount < PaxosVerbs.inFlightLimit, inFlightByteCount + byteCount <= PaxosVerbs.inFlightByteLimit
        else {
            return messages.fail(
                reply, code: ReplicaFailure.unknown.rawValue, reason: "This node has too many requests in progress")
        }
        do {
            guard let step = try step(for: verb, body, reply) else { return }
            inFlightCount += 1
            inFlightByteCount += byteCount
            step.sender = (reply, byteCount)
            if step.replica.loop === loop { return step.start { [self] in respond($0) } }
            step.replica.loop.execute { [self] in
                step.start { [self] step in loop.execute { [self] in respond(step) } }
            }
        } catch { fail(reply, error) }
    }

    /// Relays a commit to other replicas in this datacenter, and handles it here.
    private func forward(_ body: RawSpan, from sender: NodeID, _ reply: ReplyAddress) {
        do throws(DecodingError) {
            var reader: ByteReader = ByteReader(body)
            try reader.skip(try ForwardedMutation.validate(body))
            let placement: UInt64 = try reader.readUInt64()
            let commit: RawSpan = body.extracting(droppingFirst: reader.offset)
            messages.renewClock()
            try relay.forward(.paxosCommit, body, commit, reply, isTimed: true, placement: placement)
            received(.paxosCommit, from: sender, body: commit, reply: reply)
        } catch {
            messages.fail(reply, code: ReplicaFailure.unknown.rawValue, reason: "\(error)")
        }
    }

    /// Decodes a request. Returns nil if it has been answered.
    private func step(for verb: Verb, _ body: RawSpan, _ reply: ReplyAddress) throws -> AcceptorStep? {
        switch verb {
        case .paxosPrepare, .paxosPrepareWrite, .paxosHoldingRead, .paxosTimedPrepare, .paxosGuestRead:
            let message: PaxosPrepare = try PaxosPrepare(verb, decoding: body)
            let token: Token = message.token
            return PrepareStep(message, token, until: reply.deadlineNanoseconds, on: replica(of: token))
        case .paxosPropose:
            let message: PaxosPropose = try PaxosPropose(decoding: body, proposals)
            let token: Token = message.token
            return ProposeStep(message, token, on: replica(of: token))
        case .paxosCommit:
            let message: PaxosCommitMessage = try PaxosCommitMessage(decoding: body, proposals)
            let token: Token = message.token
            // The request has passed this fence, so it was planned by this placement or a later one.
            return CommitStep(message, token, plannedAt: messages.requiredEpoch, on: replica(of: token))
        default: messages.fail(reply, code: 0, reason: "This node does not support the message type")
        }
        return nil
    }

    private func replica(of token: Token) -> PaxosReplica { replicas[node.slices.shard(of: token)] }

    private func respond(_ step: AcceptorStep) {
        guard let (reply, byteCount) = step.sender else { return }
        inFlightCount -= 1
        inFlightByteCount -= byteCount
        if let failure = step.failure { return fail(reply, failure) }
        if reply.isTraced, let trace = messages.trace(of: reply) { step.describe(in: trace) }
        messages.renewClock()
        // The promises of one shared ballot end with the same sync, and may together be larger than the send queue.
        if case let byteCount = step.responseByteCount, byteCount > ReadMemory.smallByteCount {
            return messages.reply(reply, byteCount: byteCount, waitingFor: step.isAwaitedByProposer ? .any : .half) {
                step.writeResponse(to: &$0)
            }
        }
        guard let link = messages.beginReply(reply) else { return }
        step.writeResponse(to: &link.output)
        link.end()
    }

    private func fail(_ reply: ReplyAddress, _ error: any Error) {
        guard case ReplicaError.unknownTable(let id) = error else {
            return messages.fail(reply, code: ReplicaError.reason(error).rawValue, reason: "\(error)")
        }
        messages.fail(
            reply, code: ReplicaFailure.incompatibleSchema.rawValue, reason: "This node has no table with id \(id)")
    }
}
