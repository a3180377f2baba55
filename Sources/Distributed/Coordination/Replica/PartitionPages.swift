import Cluster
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
    private let batch = RowBatch()
    /// The writer of the last synchronous response, kept for reuse.
    private var spareWriter: PageWriter?
    private var responseBuffer = ByteWriter(capacity: 256)
    /// The arrival time of the current batch of requests, and the cursor steps that it has used.
    private var currentBatch: (nanoseconds: UInt64, stepCount: Int) = (0, 0)

    init(_ messages: ShardMessages, _ replica: ReplicaShard, _ truncations: TruncationTimes?) {
        self.messages = messages
        self.replica = replica
        self.truncations = truncations
    }

    /// - Parameter reply: may belong to any loop.
    func read(_ request: PageRequest, _ reply: ReplyAddress) {
        guard let table = replica.store.table(request.table) else { return fail(reply, .unknownTable(request.table)) }
        // Get the stamp first, so that all rows are read after that truncation.
        let truncation: Int64 = truncations?.finished(request.table) ?? 0
        spareWriter?.restart(request)
        let pageRead = PageRead(
            writer: spareWriter.take() ?? PageWriter(request, batch: batch), cursor: table.cursor(request.command),
            truncation: truncation,
            reply: reply)
        if currentBatch.nanoseconds != messages.now { currentBatch = (messages.now, 0) }
        if currentBatch.stepCount < ReadCursor.stepsPerYield {
            do throws(StorageError) {
                let progress = try pageRead.writer.fill(from: pageRead.cursor, stepLimit: PageWriter.stepsPerYield)
                currentBatch.stepCount += pageRead.writer.stepCount
                if progress == .finished, replica.store.isDurable(pageRead.cursor.lastPosition) {
                    spareWriter = pageRead.writer
                    return end(pageRead)
                }
            } catch { return fail(reply, .storage(error)) }
        }
        replica.host.background.run("read as a replica", on: replica.store.loop) { [self] in
            do throws(StorageError) {
                try await pageRead.writer.fill(from: pageRead.cursor)
                try await replica.waitUntilDurable(pageRead.cursor.lastPosition)
                end(pageRead)
            } catch { fail(reply, .storage(error)) }
        }
    }

    private func end(_ pageRead: PageRead) {
        pageRead.cursor.recordCompletion(
            rows: pageRead.writer.counts.rows, tombstones: pageRead.writer.counts.tombstones)
        if pageRead.writer.hasTooManyTombstones { return fail(pageRead.reply, .tooManyTombstones) }
        var page: ReadPage = pageRead.writer.page()
        page.truncation = pageRead.truncation
        responseBuffer.removeAll(keepingAtMost: RowRead.retainedBufferByteCount)
        page.write(to: &responseBuffer)
        responseBuffer.withUnsafeBytes { messages.reply(pageRead.reply, $0.bytes) }
    }

    private func fail(_ reply: ReplyAddress, _ error: ReplicaError) {
        messages.fail(reply, code: ReplicaError.reason(error).rawValue, reason: "\(error)")
    }
}
