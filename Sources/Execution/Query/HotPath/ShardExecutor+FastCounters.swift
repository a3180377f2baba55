import CQL
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Counter updates of one row. Only their encoding differs from the general path.
extension ShardExecutor {
    /// Starts the update whose deltas are in the mutation buffer.
    @inline(never)
    func updateCountersFast(
        _ statement: FastStatement, _ token: Token, _ level: Consistency, _ observer: any FastObserver, _ tag: UInt64
    ) throws -> FastOutcome {
        // The general path keeps updates of a table with a change feed from overlapping a truncation.
        if statement.store.writeStages.contains(.feed) { return .notFast }
        let work: PartitionWork = PartitionWork(
            table: statement.table, key: buffers.key.array(), token: token, mutation: buffers.mutation.array())
        let deadline: Deadline = Deadline(configuration.timeouts.counterWrite, requested: nil, host.time)
        let pending: PendingCounterUpdate = PendingCounterUpdate(observer, tag: tag, byteCount: buffers.mutation.count)
        host.background.run("count in a partition", on: loop) { [writer] in
            do {
                try await writer.writeCounters([work], level, deadline, nil)
                pending.end(nil)
            } catch { pending.end(error) }
        }
        return .pending
    }
}

/// The observer of a pending counter update. `Sendable` is unchecked because it is confined to its event loop.
private final class PendingCounterUpdate: @unchecked Sendable {
    private let observer: any FastObserver
    private let tag: UInt64
    private let byteCount: Int

    init(_ observer: any FastObserver, tag: UInt64, byteCount: Int) {
        (self.observer, self.tag, self.byteCount) = (observer, tag, byteCount)
        observer.holds(byteCount: byteCount)
    }

    func end(_ failure: (any Error)?) {
        observer.holds(byteCount: -byteCount)
        observer.coordinatedWriteEnded(tag, failure)
    }
}

extension FastBuffers {
    /// Encodes a counter delta unless it is unset. Returns false for an invalid delta, which the general path reports.
    func encodeDelta(_ cell: FastCell, _ source: FastSource, _ times: WriteTimes, _ row: inout RowWriter)
        throws(CQLError) -> Bool
    {
        let isValid: Bool? = try withBytes(of: source) { (bytes: RawSpan) throws(CQLError) -> Bool in
            guard bytes.byteCount == 8 else { return false }
            let amount: Int64 = Int64(bigEndian: unsafe bytes.unsafeLoadUnaligned(as: Int64.self))
            if cell.change == .decrement, amount == .min { return false }
            withUnsafeBytes(of: (cell.change == .decrement ? -amount : amount).bigEndian) { delta in
                row.live(
                    column: cell.column, timestamp: times.timestamp, value: delta.bytes, isCounter: true, to: &mutation)
            }
            return true
        }
        return isValid ?? !isNull(source)
    }
}
