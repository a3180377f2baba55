package import Cluster
import DataModel
package import Environment
import Primitives

/// Handles Paxos requests from coordinators on one loop.
///
///     prepare, propose, commit ─▶ owner shard ─▶ PaxosReplica ─▶ response
///
/// The connection's loop need not own the partition, so requests hop to the owning shard and responses hop back.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
package final class PaxosVerbs: RequestHandler, @unchecked Sendable {
    private let messages: ShardMessages
    private let loop: any Loop
    private let node: NodeReplica
    private let replicas: [PaxosReplica]
    private let host: Host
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
        self.host = host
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
                .paxosRecordGroup, .paxosTimedPrepare, .paxosForwardedCommit,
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
        inFlightCount += 1
        inFlightByteCount += byteCount
        let bytes = [UInt8](copying: body)
        // The request has passed this fence, so it was planned by this placement or a later one.
        let epoch: UInt64 = messages.requiredEpoch
        host.background.run("paxos as a replica", on: loop) { [self] in
            await handle(verb, bytes, epoch, reply)
            inFlightCount -= 1
            inFlightByteCount -= byteCount
        }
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

    private func handle(_ verb: Verb, _ bytes: [UInt8], _ epoch: UInt64, _ reply: ReplyAddress) async {
        do {
            switch verb {
            case .paxosPrepare, .paxosPrepareWrite, .paxosHoldingRead, .paxosTimedPrepare:
                try await prepare(PaxosPrepare(verb, decoding: bytes.span.bytes), reply)
            case .paxosRecordGroup:
                node.shards[loop.index].recordGroup(try WriteGroup.decode(bytes.span.bytes))
                beginReply(reply)?.end()
            case .paxosPropose: try await propose(bytes, reply)
            case .paxosCommit: try await commit(bytes, epoch, reply)
            default: messages.fail(reply, code: 0, reason: "This node does not support the message type")
            }
        } catch ReplicaError.unknownTable(let id) {
            messages.fail(
                reply, code: ReplicaFailure.incompatibleSchema.rawValue, reason: "This node has no table with id \(id)")
        } catch {
            messages.fail(reply, code: ReplicaError.reason(error).rawValue, reason: "\(error)")
        }
    }

    private func beginReply(_ reply: ReplyAddress) -> PeerLink? {
        messages.renewClock()
        return messages.beginReply(reply)
    }

    private func prepare(_ request: PaxosPrepare, _ reply: ReplyAddress) async throws {
        let shard: Int = node.slices.shard(of: request.token)
        let replica: PaxosReplica = replicas[shard]
        let response: PrepareResponse = try await node.run(on: shard) { [deadline = reply.deadlineNanoseconds] _ in
            try await replica.prepare(request, until: deadline)
        }
        messages.trace(of: reply)?.add(response, to: request)
        guard let link = beginReply(reply) else { return }
        response.write(to: &link.output)
        link.end()
    }

    private func propose(_ bytes: [UInt8], _ reply: ReplyAddress) async throws {
        let request = try PaxosPropose(decoding: bytes.span.bytes)
        let shard: Int = node.slices.shard(of: request.token)
        let replica: PaxosReplica = replicas[shard]
        let (refusedBy, isBackedUp): (Ballot?, Bool) = try await node.run(on: shard) { _ in
            (try await replica.propose(request), replica.isBackedUp(request))
        }
        messages.trace(of: reply)?.add(refusedBy: refusedBy, request)
        guard let link = beginReply(reply) else { return }
        ProposeResponse.write(refusedBy: refusedBy, to: &link.output)
        if refusedBy == nil, isBackedUp { link.output.writeFlag(true) }
        link.end()
    }

    private func commit(_ bytes: [UInt8], _ epoch: UInt64, _ reply: ReplyAddress) async throws {
        let request = try PaxosCommitMessage(decoding: bytes.span.bytes)
        let shard: Int = node.slices.shard(of: request.token)
        let replica: PaxosReplica = replicas[shard]
        try await node.run(on: shard) { _ in try await replica.commit(request, plannedAt: epoch) }
        messages.trace(of: reply)?.addCommit(request)
        beginReply(reply)?.end()
    }
}
