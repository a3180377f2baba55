import CQL
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Writes that the hot path has encoded, and that read first. They need a task if they wait for a block or a lock.
extension HotPath {
    /// Applies the mutation in the buffer to a table with views, of which this node is the only replica.
    @inline(never)
    func writeWithViews(
        _ statement: FastStatement, _ token: Token, _ ticket: WriteTicket, _ request: FastRequest,
        _ observer: any FastObserver
    ) throws(ReplicaError) -> FastOutcome {
        let buffers: FastBuffers = self.buffers
        let byteCount: Int = buffers.mutation.count
        guard let write = try replica.writeWithViews(buffers.mutation.span, to: statement.store, ticket) else {
            return continueInTask(statement, token, request, observer)
        }
        turnStepCount &+= 8
        if write.updates == nil { return .written(write.position) }
        let (level, tag): (Consistency, UInt64) = (request.parameters.consistency, request.tag)
        beginWriteTask(byteCount: byteCount, observer)
        replica.whenAcknowledgeable(write, timeoutMilliseconds: writeMilliseconds(for: request)) { [self] end in
            let failure: (any Error)? =
                switch end {
                case .durable: nil
                case .failed(let error): error
                case .timedOut: CQLError.writeTimeout(.simple, level, received: 0, required: 1)
                }
            endWriteTask(byteCount: byteCount, observer, tag, failure)
        }
        return .pending
    }

    /// Continues the write whose mutation is in the buffer, for a table with counters or views.
    @inline(never)
    func continueInTask(
        _ statement: FastStatement, _ token: Token, _ request: FastRequest, _ observer: any FastObserver
    ) -> FastOutcome {
        let (level, tag): (Consistency, UInt64) = (request.parameters.consistency, request.tag)
        // The general path keeps writes to a table with a change feed from overlapping a truncation.
        if statement.store.writeStages.contains(.feed) { return .notFast }
        let mutation: [UInt8] = buffers.mutation.array()
        guard statement.isCounter else {
            let work = PartitionWork(table: statement.table, key: buffers.key.array(), token: token, mutation: mutation)
            return continueInTask(
                work, level, .simple, schemaEpoch: configuration.catalog.epoch, request.deadline, observer, tag)
        }
        let deadline: Deadline = request.deadline ?? Deadline(configuration.timeouts.counterWrite, time)
        return startWriteTask(byteCount: mutation.count, observer, tag) { [writer, table = statement.table] in
            try await writer.writeCounters(encoded: mutation, to: table, token, level, deadline)
        }
    }

    func continueInTask(
        _ work: PartitionWork, _ level: Consistency, _ kind: WriteKind, schemaEpoch: UInt64, _ deadline: Deadline?,
        _ observer: any FastObserver, _ tag: UInt64
    ) -> FastOutcome {
        let options: CoordinatedWriteOptions = CoordinatedWriteOptions(
            level: level, kind: kind, deadline: deadline ?? Deadline(configuration.timeouts.write, time), trace: nil,
            ticket: WriteTicket(.client, schemaEpoch: schemaEpoch))
        return startWriteTask(byteCount: work.mutation?.count ?? 0, observer, tag) { [writer] in
            try await writer.writeOnShard([work], options)
        }
    }

    private func startWriteTask(
        byteCount: Int, _ observer: any FastObserver, _ tag: UInt64,
        _ write: @escaping @Sendable () async throws -> Void
    ) -> FastOutcome {
        // The task runs on the loop to which the observer is confined.
        nonisolated(unsafe) let observer: any FastObserver = observer
        beginWriteTask(byteCount: byteCount, observer)
        host.background.run("write", on: loop) { [self] in
            var failure: (any Error)?
            do { try await write() } catch { failure = error }
            endWriteTask(byteCount: byteCount, observer, tag, failure)
        }
        return .pending
    }

    func beginWriteTask(byteCount: Int, _ observer: any FastObserver) {
        observer.holds(byteCount: byteCount)
        writeTaskCount += 1
    }

    func endWriteTask(byteCount: Int, _ observer: any FastObserver, _ tag: UInt64, _ failure: (any Error)?) {
        writeTaskCount -= 1
        observer.holds(byteCount: -byteCount)
        observer.coordinatedWriteEnded(tag, failure)
    }
}
