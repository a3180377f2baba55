import CQL
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// The first page of rows of one partition, without a task: where this node's copy is enough and is in memory.
///
/// It never fails. Whatever is wrong, takes long or deserves a warning is left to the general way, which reads it again.
extension ShardExecutor {
    /// Turns of a `SelectRun` that are made at once: 5,000 small rows, or 1,000 that have to be merged.
    private static let sliceTurnLimit = 8

    @inline(never)
    func readSlice(
        _ statement: FastStatement, _ request: FastRequest, _ observer: any FastObserver,
        into output: inout ByteWriter
    ) -> FastOutcome {
        let level: Consistency = request.parameters.consistency
        guard level != .any, let run = statement.run, let read = statement.prepared.fastRead,
            (try? buffers.locate(request, expecting: statement.prepared.markerNames.count)) != nil,
            (try? buffers.encodeKeys(of: statement)) == true
        else { return .notFast }
        let token = buffers.token
        let plan: ReplicaPlan = statement.ring.plan(of: token)
        guard plan.isReadHere(at: level) else { return .notFast }
        if slices.shard(of: token) != index { return .elsewhere(slices.shard(of: token)) }
        guard let slice = slice(of: read, statement.table), let limit = limit(of: read) else { return .notFast }
        let cursor: ReadCursor = statement.store.cursor(
            ReadCommand(
                partitions: .one(token: token, key: buffers.key.array()), slices: [slice],
                isReversed: run.plan.isReversed,
                columns: statement.wantedColumns))
        // All statements share the memory for rows.
        swap(&run.rows, &buffers.row)
        defer {
            swap(&run.rows, &buffers.row)
            buffers.row.removeAll(keepingAtMost: FastBuffers.keptByteCount)
            run.forgetRows()
        }
        run.restart(
            nowMicroseconds: time.wallMicroseconds, limit: limit, pageSize: Int(request.parameters.pageSize))
        guard let hasMore = drive(run, cursor) else {
            cursor.abandon()
            return .notFast
        }
        cursor.noteEnd(rows: run.rowCount, tombstones: run.tombstoneCount)
        func reply(_ output: inout ByteWriter) {
            output.writeRows(
                statement.prepared.result, version: request.version,
                pagingState: hasMore ? run.pagingState.encoded : nil,
                isSkipped: request.parameters.skipsMetadata, isChanged: request.hasOwnMetadata, rowCount: run.rowCount,
                rows: run.rows)
        }
        guard store.isDurable(cursor.lastPosition) else {
            return replyWhenDurable(cursor.lastPosition, request, plan, observer, reply)
        }
        reply(&output)
        return .replied
    }

    /// Fills the page and says whether another may follow; nil when it cannot be done here.
    private func drive(_ run: SelectRun, _ cursor: ReadCursor) -> Bool? {
        for _ in 0..<ShardExecutor.sliceTurnLimit {
            guard let progress = try? run.drive(cursor), run.tombstoneCount <= node.limits.tombstoneWarnCount else {
                break
            }
            switch progress {
            case .finished: return false
            case .pageIsFull: return !run.isDone
            case .pausing where run.rows.count < 2 << 20: continue
            case .pausing, .blocked: return nil
            }
        }
        return nil
    }

    /// The rows that are asked for, behind the clustering columns that are in their buffer.
    private func slice(of read: FastRead, _ table: CompiledTable) -> ClusteringSlice? {
        if read.clustering.count == table.clustering.count { return .row(buffers.clustering.array()) }
        if read.clustering.isEmpty, read.start == nil, read.end == nil { return .everything }
        func edge(_ bound: FastRead.Bound?, isEnd: Bool) -> [UInt8]? {
            let prefixByteCount: Int = buffers.clustering.count
            defer { buffers.clustering.truncate(to: prefixByteCount) }
            if let bound, (try? buffers.appendClustering(bound.value)) == nil { return nil }
            if (bound?.isInclusive ?? true) == isEnd { buffers.clustering.write(ClusteringBound.afterEverything) }
            return buffers.clustering.array()
        }
        guard let start = edge(read.start, isEnd: false), let end = edge(read.end, isEnd: true),
            ByteOrder.precedes(start, end)
        else { return nil }
        return ClusteringSlice(start: start, end: end)
    }

    private func limit(of read: FastRead) -> Int? {
        guard let source = read.limit else { return Int(Int32.max) }
        let limit: Int32? = try? buffers.withBytes(of: source) { bytes in
            bytes.byteCount == 4 ? Int32(bigEndian: unsafe bytes.unsafeLoadUnaligned(as: Int32.self)) : 0
        }
        return limit.flatMap { $0 > 0 ? Int($0) : nil }
    }
}
