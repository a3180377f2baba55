public import Cluster
import DataModel
package import Environment
import Primitives
import Storage

/// Handles replica requests from other nodes on one loop.
///
///     forwarded mutation ─▶ relayed to the other local replicas, then handled as a mutation
///     mutation ─▶ owner shard ─▶ commit log and memtable ─▶ durable ─▶ empty response
///     read repair ─▶ owner shard, if the table was not truncated meanwhile ─▶ empty response
///     page request, index search ─▶ `ReadVerbs`
///
/// If the connection's loop does not own the partition, the request hops to the owning shard and the response hops
/// back.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
///
/// Hot: one call for each mutation of which this node is a replica and not the coordinator.
public final class ReplicaVerbs: RequestHandler, DurabilityWaiter, @unchecked Sendable {
    private let index: Int
    private let messages: ShardMessages
    private let replica: ReplicaShard
    private let node: NodeReplica
    private let host: Host
    private let relay: MutationRelay
    private let reads: ReadVerbs
    /// Responses that wait for the commit log, indexed by tag.
    private var waiting: ContiguousArray<(reply: ReplyAddress, position: LogPosition)?> = []
    private var freeSlots: ContiguousArray<Int> = []
    /// The memory of the mutations on the asynchronous path.
    private var waitingByteCount: Int = 0

    private init(_ index: Int, _ messages: ShardMessages, _ node: NodeReplica, _ host: Host) {
        self.index = index
        self.messages = messages
        self.replica = node.shards[index]
        self.node = node
        self.host = host
        self.relay = MutationRelay(messages, host.time)
        self.reads = ReadVerbs(messages, node.shards[index], node)
    }

    /// Registers a handler on each loop. Call once, before any message arrives.
    package static func register(on messages: [ShardMessages], _ node: NodeReplica, _ host: Host) -> [ReplicaVerbs] {
        let all: [ReplicaVerbs] = messages.enumerated().map { ReplicaVerbs($0.offset, $0.element, node, host) }
        for verbs in all {
            let writes: [Verb] = [.mutation, .forwardedMutation, .checkedMutation, .checkedForwardedMutation]
            for verb in writes + [.readRepair, .readRange, .findPlaces, .paxosRecordGroup] {
                verbs.messages.handle(verb, by: verbs)
            }
        }
        return all
    }

    public func received(_ verb: Verb, from sender: NodeID, body: RawSpan, reply: ReplyAddress) {
        switch verb {
        case .mutation, .checkedMutation: write(verb, body, sender, reply)
        case .readRepair: repair(body, reply)
        case .forwardedMutation: forward(.mutation, body, sender, reply)
        case .checkedForwardedMutation: forward(.checkedMutation, body, sender, reply)
        case .readRange: reads.read(body, sender, reply)
        case .findPlaces: reads.search(body, reply)
        case .paxosRecordGroup: recordGroup(body, reply)
        default: messages.fail(reply, code: 0, reason: "This node does not support the message type")
        }
    }

    public func expect(_ verb: Verb, body: RawSpan) {
        guard verb == .mutation || verb == .checkedMutation else { return }
        let mutation: RawSpan = body.extracting(droppingFirst: verb == .mutation ? 0 : WriteTicket.byteCount)
        guard let id = UUID(mutation), let token = Token(ofMutation: mutation) else { return }
        if node.slices.shard(of: token) == index { replica.store.prefetch(token, in: id) }
    }

    // MARK: Writes

    private func write(_ verb: Verb, _ message: RawSpan, _ sender: NodeID, _ reply: ReplyAddress) {
        let body: RawSpan = message.extracting(droppingFirst: verb == .mutation ? 0 : WriteTicket.byteCount)
        guard let ticket = verb == .mutation ? WriteTicket(.client) : WriteTicket(message), let id = UUID(body),
            let token = Token(ofMutation: body)
        else {
            return messages.fail(reply, code: ReplicaFailure.unknown.rawValue, reason: "The mutation is truncated")
        }
        #if PLANTS
        let shard: Int = InjectedBug.isEnabled(.writeOnAnyShard) ? index : node.slices.shard(of: token)
        #else
        let shard: Int = node.slices.shard(of: token)
        #endif
        // A traced request stays on the connection's loop, which owns its trace.
        if shard != index, !reply.isTraced {
            return messages.pass(verb, from: sender, body: message, reply: reply, to: shard)
        }
        guard shard == index, ticket.origin != .batchLog, let table = replica.store.table(id) else {
            return writeLater([UInt8](copying: body), ticket, sender, reply)
        }
        do throws(ReplicaError) {
            guard let position = try replica.writeImmediately(body, to: table, ticket) else {
                return try writeWithViews(body, table, ticket, sender, reply)
            }
            if reply.isTraced { messages.trace(of: reply)?.addWrite(to: table) }
            let tag: Int = freeSlots.last ?? waiting.count
            guard replica.wait(for: position, self, tag: UInt64(tag)) else { return acknowledge(reply) }
            if tag == waiting.count {
                waiting.append((reply, position))
            } else {
                freeSlots.removeLast()
                waiting[tag] = (reply, position)
            }
        } catch {
            guard error.isTemporary else { return reject(reply, error) }
            writeLater([UInt8](copying: body), ticket, sender, reply)
        }
    }

    @inline(never)
    private func writeWithViews(
        _ body: RawSpan, _ table: TableStore, _ ticket: WriteTicket, _ sender: NodeID, _ reply: ReplyAddress
    ) throws(ReplicaError) {
        guard let write = try replica.writeWithViews(body, to: table, ticket) else {
            return writeLater([UInt8](copying: body), ticket, sender, reply)
        }
        if reply.isTraced { messages.trace(of: reply)?.addWrite(to: table) }
        let remaining: UInt64 =
            reply.deadlineNanoseconds &- min(reply.deadlineNanoseconds, host.time.monotonicNanoseconds)
        replica.whenAcknowledgeable(write, timeoutMilliseconds: UInt32(clamping: remaining / 1_000_000)) { [self] in
            respond(reply, $0)
        }
    }

    /// Relays a mutation to other replicas in this datacenter, and applies it locally.
    ///
    /// - Parameter verb: the verb of the enclosed message.
    private func forward(_ verb: Verb, _ body: RawSpan, _ sender: NodeID, _ reply: ReplyAddress) {
        do throws(DecodingError) {
            let offset: Int = try ForwardedMutation.validate(body)
            let mutation: RawSpan = body.extracting(offset..<body.byteCount)
            let id: UUID? = UUID(mutation.extracting(droppingFirst: verb == .mutation ? 0 : WriteTicket.byteCount))
            let waitsForViews: Bool = id.flatMap { replica.store.table($0) }?.writeStages.contains(.views) == true
            try relay.forward(verb, body, mutation, reply, isTimed: !waitsForViews)
            write(verb, mutation, sender, reply)
        } catch {
            messages.fail(reply, code: ReplicaFailure.unknown.rawValue, reason: "\(error)")
        }
    }

    private func acknowledge(_ reply: ReplyAddress) {
        messages.reply(reply, RawSpan())
    }

    public func writeEnded(_ tag: UInt64, _ end: DurabilityOutcome) {
        let slotIndex = Int(truncatingIfNeeded: tag)
        guard slotIndex < waiting.count, let (reply, position) = waiting[slotIndex] else { return }
        if case .timedOut = end, replica.host.time.monotonicNanoseconds < reply.deadlineNanoseconds {
            // The request has a longer timeout than the configured one.
            if !replica.wait(for: position, self, tag: tag) { writeEnded(tag, .durable) }
            return
        }
        waiting[slotIndex] = nil
        freeSlots.append(slotIndex)
        respond(reply, end)
    }

    @inline(__always)
    private func respond(_ reply: ReplyAddress, _ end: DurabilityOutcome) {
        switch end {
        case .durable: acknowledge(reply)
        case .failed(let failure): reject(reply, .storage(failure))
        case .timedOut:
            messages.fail(
                reply, code: ReplicaFailure.timedOut.rawValue, reason: "The commit log did not accept the write in time"
            )
        }
    }

    @inline(never)
    private func reject(_ reply: ReplyAddress, _ error: ReplicaError) {
        switch error {
        case .truncated(let stamp):
            var writer = ByteWriter(capacity: 8)
            writer.write(stamp)
            messages.reply(reply, writer.span)
        case .otherPlacement:
            messages.fail(reply, code: TransportFailure.stalePlacement, reason: "Ownership of the range has changed")
        case .storage(let failure): messages.fail(reply, code: ReplicaFailure.unknown.rawValue, reason: "\(failure)")
        default: fail(reply, error)
        }
    }

    /// The asynchronous path, for when there is no space, the table is unknown, a trace has to follow the write to
    /// another shard, or a replayed batch may need a read (`LateMutation`).
    @inline(never)
    private func writeLater(_ bytes: [UInt8], _ ticket: WriteTicket, _ sender: NodeID, _ reply: ReplyAddress) {
        let node: NodeReplica = self.node
        let trace: RequestTrace? = messages.trace(of: reply)
        // The message header carries only the placement epoch, so record the sender's schema epoch here.
        if let epoch = ticket.schemaEpoch { messages.observeEpoch(epoch, of: sender) }
        // Coordinators need not wait for a slow replica, so nothing else limits what it is sent. They store a hint.
        guard waitingByteCount < replica.store.waitingWriteByteLimit else {
            return messages.fail(reply, code: ReplicaFailure.timedOut.rawValue, reason: "Too many writes are waiting")
        }
        let byteCount: Int = bytes.count + 2_048
        waitingByteCount += byteCount
        host.background.run("write as a replica", on: replica.store.loop) { [self] in
            defer { waitingByteCount -= byteCount }
            do {
                try await node.apply(bytes, ticket, trace)
                acknowledge(reply)
            } catch let error as ReplicaError {
                reject(reply, error)
            } catch {
                fail(reply, error)
            }
        }
    }

    /// Records a transaction or a logged batch for a backup.
    private func recordGroup(_ body: RawSpan, _ reply: ReplyAddress) {
        do { replica.recordGroup(try WriteGroup.decode(body)) } catch { return fail(reply, error) }
        messages.renewClock()
        acknowledge(reply)
    }

    private func repair(_ body: RawSpan, _ reply: ReplyAddress) {
        let repair: ReadRepair
        do throws(DecodingError) {
            repair = try ReadRepair(decoding: body)
        } catch {
            return messages.fail(reply, code: ReplicaFailure.unknown.rawValue, reason: "\(error)")
        }
        let node: NodeReplica = self.node
        let trace: RequestTrace? = messages.trace(of: reply)
        host.background.run("repair as a replica", on: replica.store.loop) { [self] in
            do {
                try await node.repair(repair, trace)
                acknowledge(reply)
            } catch {
                fail(reply, error)
            }
        }
    }

    private func fail(_ reply: ReplyAddress, _ error: any Error) {
        messages.fail(reply, code: ReplicaError.reason(error).rawValue, reason: "\(error)")
    }
}
