import Cluster
import DataModel
import Environment
import Primitives
import Storage

/// Serves single-partition page and digest requests on the owning shard. It responds synchronously if the rows are few,
/// in memory and durable, and the current batch of requests has not taken long. Otherwise a task continues the read.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
///
/// Hot: one call for each read of a slice of which this node is a replica and not the coordinator.
final class PartitionPages: @unchecked Sendable {
    /// A page that is being read. `Sendable` is unchecked because it stays on the loop.
    private struct PageRead: @unchecked Sendable {
        let writer: PageWriter
        let cursor: ReadCursor
        let truncation: Int64
        let reply: ReplyAddress
    }

    private let messages: ShardMessages
    private let replica: ReplicaShard
    private let truncations: TruncationTimes?
    private let queue: ReplicaReadQueue
    private let batch = RowBatch()
    /// The writer of the last synchronous response, kept for reuse.
    private var spareWriter: PageWriter?
    private var responseBuffer = ByteWriter(capacity: 256)
    /// The arrival time of the current batch of requests, and the cursor steps that it has used.
    private var currentBatch: (nanoseconds: UInt64, stepCount: Int) = (0, 0)

    init(_ messages: ShardMessages, _ replica: ReplicaShard, _ truncations: TruncationTimes?, _ queue: ReplicaReadQueue)
    {
        self.queue = queue
        self.messages = messages
        self.replica = replica
        self.truncations = truncations
    }

    /// - Parameter reply: may belong to any loop.
    func read(_ request: PageRequest, _ reply: ReplyAddress) {
        if currentBatch.nanoseconds != messages.now { currentBatch = (messages.now, 0) }
        let hasFullPriority: Bool = request.shares >= ServiceLevel.fullShares
        if hasFullPriority { replica.store.reads.noteRequest(at: messages.now) }
        guard hasFullPriority, currentBatch.stepCount < ReadCursor.stepsPerYield,
            replica.store.reads.replicas.hasCapacity || replica.store.table(request.table)?.readReservation == 0
        else {
            return enqueue(request, reply, begun: nil)
        }
        guard let pageRead = begin(request, reply) else { return }
        do throws(StorageError) {
            let progress = try pageRead.writer.fill(from: pageRead.cursor, stepLimit: PageWriter.stepsPerYield)
            currentBatch.stepCount += pageRead.writer.stepCount
            if progress == .finished, replica.store.isDurable(pageRead.cursor.lastPosition) {
                spareWriter = pageRead.writer
                guard let page = end(pageRead) else { return }
                if request.isWorthReducing(page), queue.hasCapacity, replica.store.reads.replicas.hasCapacity {
                    return queue.run(shares: request.shares, reply) { [self] admission in
                        await send(page, for: request, reply, admission)
                    }
                }
                responseBuffer.removeAll(keepingAtMost: RowRead.retainedBufferByteCount)
                page.write(to: &responseBuffer)
                return responseBuffer.withUnsafeBytes { messages.reply(reply, $0.bytes) }
            }
        } catch { return fail(reply, .storage(error)) }
        if queue.hasCapacity, replica.store.reads.replicas.hasCapacity {
            return enqueue(request, reply, begun: pageRead)
        }
        // A waiting read must hold no rows.
        pageRead.cursor.abandon()
        enqueue(request, reply, begun: nil)
    }

    private func begin(_ request: PageRequest, _ reply: ReplyAddress) -> PageRead? {
        guard let table = replica.store.table(request.table) else {
            fail(reply, .unknownTable(request.table))
            return nil
        }
        // Get the stamp first, so that all rows are read after that truncation.
        let truncation: Int64 = truncations?.finished(request.table) ?? 0
        spareWriter?.restart(request)
        return PageRead(
            writer: spareWriter.take() ?? PageWriter(request, batch: batch),
            cursor: table.cursor(request.command(for: table)),
            truncation: truncation, reply: reply)
    }

    private func enqueue(_ request: PageRequest, _ reply: ReplyAddress, begun: PageRead?) {
        queue.run(shares: request.shares, reply) { [self] admission in
            let reservation: Int = replica.store.table(request.table)?.readReservation ?? 0
            do throws(StorageError) { if begun == nil { try await admission.expect(reservation) } } catch {
                return fail(reply, .storage(error))
            }
            guard let pageRead = begun ?? begin(request, reply) else { return }
            pageRead.writer.admission = admission
            do throws(StorageError) {
                try await pageRead.writer.fill(from: pageRead.cursor)
                try await replica.waitUntilDurable(pageRead.cursor.lastPosition)
                if let page = end(pageRead) { await send(page, for: request, reply, admission) }
            } catch { fail(reply, .storage(error)) }
        }
    }

    private func send(_ whole: ReadPage, for request: PageRequest, _ reply: ReplyAddress, _ admission: ReplicaAdmission)
        async
    {
        do throws(StorageError) {
            let page: ReadPage = try await replica.reduced(whole, for: request, admission)
            await messages.reply(reply, byteCount: page.byteCount) { page.write(to: &$0) }
        } catch { fail(reply, .storage(error)) }
    }

    /// Returns nil if it has responded with a failure.
    private func end(_ pageRead: PageRead) -> ReadPage? {
        pageRead.cursor.recordCompletion(
            rows: pageRead.writer.counts.rows, tombstones: pageRead.writer.counts.tombstones)
        if pageRead.writer.hasTooManyTombstones {
            fail(pageRead.reply, .tooManyTombstones)
            return nil
        }
        var page: ReadPage = pageRead.writer.page()
        page.truncation = pageRead.truncation
        return page
    }

    private func fail(_ reply: ReplyAddress, _ error: ReplicaError) {
        messages.fail(reply, code: ReplicaError.reason(error).rawValue, reason: "\(error)")
    }
}
