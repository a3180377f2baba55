import Cluster
import Environment
import Primitives

/// One request to several replicas, and the replies that have arrived so far.
///
/// `Sendable` is unchecked because all uses are on the loop of its session.
final class RepairCall: @unchecked Sendable {
    typealias Reply = Result<[UInt8], MessageFailure>

    let request: RepairBundle.Request
    let nodes: [NodeID]
    /// In the order of `nodes`.
    var replies: [Reply?]

    init(_ verb: Verb, _ body: [UInt8], to nodes: [NodeID]) {
        self.request = RepairBundle.Request(verb: verb, body: body)
        self.nodes = nodes
        self.replies = nodes.map { _ in nil }
    }

    var isAnswered: Bool { replies.allSatisfy { $0 != nil } }
}

/// Sends the calls of many ranges together: each replica gets its requests in bundles, and all replicas work at once.
struct RepairChannel: Sendable {
    /// The reply of one node to one call.
    private struct Slot: Sendable {
        let call: RepairCall
        let index: Int

        var reply: RepairCall.Reply? {
            get { call.replies[index] }
            nonmutating set { call.replies[index] = newValue }
        }

        var byteCount: Int {
            guard case .success(let body)? = reply else { return 0 }
            return body.count
        }
    }

    private static let requestTimeout: Duration = .seconds(600)
    /// The replies that one step holds. The nodes share it, and each may exceed its part by one reply.
    private static let heldByteLimit: Int = 24 << 20

    let messenger: any Messenger
    let host: Host
    let loop: any Loop
    let cancellation: Cancellation

    /// Collects all replies. Only for calls with short replies.
    func complete(_ calls: [RepairCall]) async throws(RepairFailure) {
        var rest: [RepairCall] = calls
        while !rest.isEmpty {
            try await advance(rest)
            rest.removeAll(where: \.isAnswered)
        }
    }

    /// Collects replies for about one time slice, and no more than its part of `heldByteLimit` from each node. The first call is
    /// always answered.
    ///
    /// - Parameter groups: divides the nodes into groups that take turns.
    func advance(_ calls: [RepairCall], in groups: ([NodeID]) -> [[NodeID]] = { [$0] }) async throws(RepairFailure) {
        var slots: [NodeID: [Slot]] = [:]
        for call in calls {
            for (index, node) in call.nodes.enumerated() {
                slots[node, default: []].append(Slot(call: call, index: index))
            }
        }
        let byteLimit: Int = min(RepairBundle.byteLimit, RepairChannel.heldByteLimit / max(1, slots.count))
        for group in groups(slots.keys.sorted()) {
            try checkCancellation()
            let work = RequestFanOut<NodeID, Void>("repair", to: group, on: loop, of: host) { [slots] node in
                await fill(slots[node] ?? [], from: node, byteLimit: byteLimit)
            }
            // The work does not throw, so a failure means that this node is stopping.
            for case .failure in await work.results() { throw .cancelled }
        }
        try checkCancellation()
    }

    /// Sends one request, and repeats it while a queue is full. A repeated final mark leaves its range unverified.
    ///
    /// - Throws: `.closed` as soon as the repair is canceled. As after a timeout, the request may still take effect.
    func request(_ verb: Verb, _ body: [UInt8], to node: NodeID) async throws(MessageFailure) -> [UInt8] {
        let found: RepairCall.Reply? = await cancellation.unlessCancelled(on: host) {
            await reply(to: verb, body, from: node)
        }
        return try (found ?? .failure(.closed)).get()
    }

    private func reply(to verb: Verb, _ body: [UInt8], from node: NodeID) async -> RepairCall.Reply {
        let deadline = Deadline(RepairChannel.requestTimeout, host.time)
        var backoff = Backoff(from: .milliseconds(50), to: .seconds(2))
        while true {
            do throws(MessageFailure) {
                return .success(
                    try await messenger.request(verb, body, to: node, timeout: RepairChannel.requestTimeout))
            } catch {
                guard error.isOverload, !deadline.hasPassed(host.time), !cancellation.isCancelled,
                    await host.time.tick(backoff.next())
                else { return .failure(error) }
            }
        }
    }

    func checkCancellation() throws(RepairFailure) {
        if cancellation.isCancelled || Task.isCancelled { throw .cancelled }
    }

    private func fill(_ slots: [Slot], from node: NodeID, byteLimit: Int) async {
        let deadline = Deadline(RepairBundle.timeSlice, host.time)
        var heldByteCount: Int = slots.reduce(0) { $0 + $1.byteCount }
        var rest: ArraySlice<Slot> = slots.filter { $0.reply == nil }[...]
        while !rest.isEmpty, !cancellation.isCancelled {
            let hasAnsweredFirst: Bool = slots[0].reply != nil
            if hasAnsweredFirst, heldByteCount >= byteLimit || deadline.hasPassed(host.time) { return }
            let replies: [RepairCall.Reply]
            do throws(MessageFailure) {
                let room: Int = byteLimit - heldByteCount
                replies = try await send(room > 0 ? rest : rest.prefix(1), to: node, replyLimit: room)
            } catch { replies = rest.map { _ in .failure(error) } }
            for (slot, reply) in zip(rest, replies) {
                slot.reply = reply
                heldByteCount += slot.byteCount
            }
            rest = rest.dropFirst(replies.count)
        }
    }

    /// Returns the replies to the first slots, at least one.
    private func send(_ slots: ArraySlice<Slot>, to node: NodeID, replyLimit: Int) async throws(MessageFailure)
        -> [RepairCall.Reply]
    {
        if slots.count == 1 || messenger.formats < .repairBundles, let request = slots.first?.call.request {
            do throws(MessageFailure) {
                return [.success(try await self.request(request.verb, request.body, to: node))]
            } catch {
                guard case .refused = error else { throw error }
                return [.failure(error)]
            }
        }
        var writer = ByteWriter(capacity: 4_096)
        writer.write(UInt32(clamping: replyLimit))
        var sentCount: Int = 0
        for slot in slots {
            if sentCount > 0, writer.count + slot.call.request.body.count > RepairBundle.byteLimit { break }
            RepairBundle.write(slot.call.request, to: &writer)
            sentCount += 1
        }
        let response: [UInt8] = try await request(.repairBundle, writer.array(), to: node)
        let replies: [RepairBundle.Reply]
        do throws(DecodingError) {
            replies = try RepairBundle.replies(response)
        } catch { throw .malformed(node, "\(error)") }
        guard (1...sentCount).contains(replies.count) else {
            throw .malformed(node, "\(replies.count) replies to \(sentCount) requests")
        }
        return replies.map { $0.mapError { .refused(node, code: $0.code, reason: $0.reason) } }
    }
}

extension MessageFailure {
    /// Whether a queue on either side was full.
    fileprivate var isOverload: Bool {
        switch self {
        case .overloaded, .refused(_, TransportFailure.overloaded, _): true
        default: false
        }
    }
}
