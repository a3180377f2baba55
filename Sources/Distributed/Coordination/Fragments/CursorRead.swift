import Cluster
import Environment
package import Storage

/// Takes one cursor to its consumer. It runs inline while the rows are in memory, and otherwise resumes in a task.
///
/// `Sendable` is unchecked because it stays on the loop of its cursor.
package struct CursorRead: @unchecked Sendable {
    let cursor: ReadCursor
    private let consumer: any RowConsumer
    private let endsInside: Bool
    private let before: RowTally

    /// The cursor steps between two yields to other work on the loop: well below 0.1 ms for small rows.
    static var stepsPerYield: Int { internalLimit(128, small: 7) }

    /// - Parameter endsInside: whether the cursor ends inside a partition that a later one continues.
    package init(_ cursor: ReadCursor, into consumer: any RowConsumer, endsInside: Bool = false) {
        (self.cursor, self.consumer, self.endsInside, self.before) = (cursor, consumer, endsInside, consumer.tally)
    }

    /// Reads for one time slice. Returns true if the read has ended and its rows are durable; otherwise call `finish`.
    func start(on replica: ReplicaShard) throws -> Bool {
        guard try consumer.consume(cursor, endsInside: endsInside) != .paused,
            replica.store.isDurable(cursor.lastPosition)
        else { return false }
        recordCompletion()
        return true
    }

    /// Like `start`, for a caller that waits for the commit log itself.
    func runSlice() throws -> Bool {
        guard try consumer.consume(cursor, endsInside: endsInside) != .paused else { return false }
        recordCompletion()
        return true
    }

    /// Reads the rest, and waits until it is durable. Returns true if the consumer needs no more rows.
    @discardableResult
    package func finish(on replica: ReplicaShard) async throws -> Bool {
        let isSatisfied: Bool = try await drain()
        if case let position = cursor.lastPosition, !replica.store.isDurable(position) {
            try await consumer.waitUntilDurable(position, in: replica)
        }
        return isSatisfied
    }

    /// Like `finish`, for rows that are known to be durable.
    @discardableResult
    package func drain() async throws -> Bool {
        let permit: ReadPermit? = consumer.permit
        while true {
            let start: UInt64 = permit?.beginSlice() ?? 0
            let progress: ReadProgress = try consumer.consume(cursor, endsInside: endsInside)
            if start > 0 { await permit?.pace(since: start, needsDisk: cursor.needsDisk) }
            try await consumer.reserveMemory()
            guard progress == .paused else {
                recordCompletion()
                // The next cursor may follow immediately.
                if consumer.takeStepCount() >= CursorRead.stepsPerYield { await Task.yield() }
                return progress == .satisfied
            }
            if cursor.needsDisk || cursor.waitsForTombstoneScan {
                try await consumer.awaiting { try await self.cursor.load() }
            } else {
                try await cursor.load(permit)
            }
            try consumer.check()
        }
    }

    private func recordCompletion() {
        let after: RowTally = consumer.tally
        cursor.recordCompletion(
            rows: after.rowCount - before.rowCount, tombstones: after.tombstoneCount - before.tombstoneCount)
    }
}
