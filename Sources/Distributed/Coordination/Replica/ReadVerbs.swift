import Cluster
import DataModel
import Environment
import Primitives
import Storage

/// Serves the page requests and index searches of other nodes on one loop.
///
/// A page of one partition is sent synchronously if its rows are few, in memory and durable, and the current batch of
/// requests has not taken long. Otherwise a task continues the read.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
///
/// Hot: one call for each read of a slice of which this node is a replica and not the coordinator.
final class ReadVerbs: @unchecked Sendable {
    private let messages: ShardMessages
    private let replica: ReplicaShard
    private let node: NodeReplica
    private let queue: ReplicaReadQueue
    private let batch = RowBatch()
    /// The writer of the last synchronous response, kept for reuse.
    private var spareWriter: PageWriter?
    private var responseBuffer = ByteWriter(capacity: 256)
    /// The arrival time of the current batch of requests, and the cursor steps that it has used.
    private var currentBatch: (nanoseconds: UInt64, stepCount: Int) = (0, 0)

    init(_ messages: ShardMessages, _ replica: ReplicaShard, _ node: NodeReplica) {
        (self.messages, self.replica, self.node) = (messages, replica, node)
        self.queue = ReplicaReadQueue(messages, replica)
    }

    // MARK: Pages

    func read(_ body: RawSpan, _ sender: NodeID, _ reply: ReplyAddress) {
        // A traced request stays on the connection's loop, which owns its trace.
        let token: Token? = reply.isTraced ? nil : PageRequest.token(ofPartition: body)
        if let token, passes(body, sender, reply, toOwnerOf: token) { return }
        let request: PageRequest
        do throws(DecodingError) { request = try PageRequest(decoding: body) } catch { return fail(reply, error) }
        if token != nil, readsInline(request, reply) { return }
        if !reply.isTraced, let token = request.spreadingToken, passes(body, sender, reply, toOwnerOf: token) { return }
        let trace: RequestTrace? = messages.trace(of: reply)
        respond(reply, shares: request.shares) { [node, replica] admission in
            try await node.page(request, trace, from: replica, admission)
        }
    }

    private func passes(_ body: RawSpan, _ sender: NodeID, _ reply: ReplyAddress, toOwnerOf token: Token) -> Bool {
        guard case let owner = node.slices.shard(of: token), owner != replica.store.index else { return false }
        messages.pass(.readRange, from: sender, body: body, reply: reply, to: owner)
        return true
    }

    /// Starts the read of one partition. Returns false if it has to wait for its turn, holding no rows.
    private func readsInline(_ request: PageRequest, _ reply: ReplyAddress) -> Bool {
        guard request.shares >= ServiceLevel.fullShares, let table = replica.store.table(request.table) else {
            return false
        }
        if currentBatch.nanoseconds != messages.now { currentBatch = (messages.now, 0) }
        replica.store.reads.noteRequest(at: messages.now)
        guard currentBatch.stepCount < ReadCursor.stepsPerYield,
            replica.store.reads.replicas.hasCapacity || table.readReservation == 0
        else { return false }
        // Get the stamp first, so that all rows are read after that truncation.
        let truncation: Int64 = node.truncations?.finished(request.table) ?? 0
        spareWriter?.restart(request)
        let writer: PageWriter = spareWriter.take() ?? PageWriter(request, batch: batch)
        let read = CursorRead(table.cursor(request.command(for: table)), into: writer)
        do {
            let hasEnded: Bool = try read.start(on: replica)
            currentBatch.stepCount += writer.stepCount
            guard hasEnded else { return resume(read, writer, after: truncation, reply) }
            spareWriter = writer
            send(try writer.page(after: truncation), for: request, reply)
        } catch { fail(reply, ReplicaError(reading: error)) }
        return true
    }

    private var canStartTask: Bool { queue.hasCapacity && replica.store.reads.replicas.hasCapacity }

    /// Continues a read in a task. Returns false, and drops its rows, if that would have to wait.
    @inline(never)
    private func resume(_ read: CursorRead, _ writer: PageWriter, after truncation: Int64, _ reply: ReplyAddress)
        -> Bool
    {
        guard canStartTask else {
            read.cursor.abandon()
            return false
        }
        respond(reply, shares: writer.request.shares) { [replica] admission in
            writer.admission = admission
            try await read.finish(on: replica)
            return try await replica.reduced(writer.page(after: truncation), for: writer.request, admission)
        }
        return true
    }

    private func send(_ page: ReadPage, for request: PageRequest, _ reply: ReplyAddress) {
        if request.isWorthReducing(page), canStartTask {
            return respond(reply, shares: request.shares) { [replica] in
                try await replica.reduced(page, for: request, $0)
            }
        }
        responseBuffer.removeAll(keepingAtMost: RowRead.retainedBufferByteCount)
        page.write(to: &responseBuffer)
        responseBuffer.withUnsafeBytes { messages.reply(reply, $0.bytes) }
    }

    /// Runs a read in a task, as soon as memory allows.
    private func respond(
        _ reply: ReplyAddress, shares: Int, _ read: @escaping @Sendable (ReplicaAdmission) async throws -> ReadPage
    ) {
        queue.run(shares: shares, reply) { [self] admission in
            do {
                let page: ReadPage = try await read(admission)
                await messages.reply(reply, byteCount: page.byteCount) { page.write(to: &$0) }
            } catch { fail(reply, ReplicaError(reading: error)) }
        }
    }

    // MARK: Index searches

    func search(_ body: RawSpan, _ reply: ReplyAddress) {
        var decoded: IndexSearchRequest
        do throws(DecodingError) { decoded = try IndexSearchRequest(decoding: body) } catch {
            return fail(reply, error)
        }
        decoded.command.deadlineNanoseconds = reply.deadlineNanoseconds
        let trace: RequestTrace? = messages.trace(of: reply)
        queue.run(shares: decoded.command.shares, reply) { [self, request = decoded] admission in
            do {
                // A row key takes about this much as an object and in the response.
                try await admission.expect(128 * request.command.placeLimit)
                let answer: SearchAnswer = try await node.answer(request, trace, from: replica, admission)
                await messages.reply(reply, byteCount: answer.rows?.page.byteCount ?? 0) { answer.write(to: &$0) }
            } catch { fail(reply, ReplicaError(reading: error)) }
        }
    }

    private func fail(_ reply: ReplyAddress, _ error: any Error) {
        messages.fail(reply, code: ReplicaError.reason(error).rawValue, reason: "\(error)")
    }
}
