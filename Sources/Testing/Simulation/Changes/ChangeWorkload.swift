import CQL
import DataModel
import Driver
import Primitives

/// Clients that write at QUORUM to tables with change feeds, and take turns advancing the readers of those feeds.
///
/// Readers switch nodes, stop in the middle of pages, split their token ranges and restart. One reader waits until the
/// end of the run, when its changes have expired.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class ChangeWorkload: Workload, @unchecked Sendable {
    private let clock: HistoryClock
    private let cluster: SimulatedCluster
    private var checker: FeedChecker
    /// The readers that no client is currently advancing.
    private var cursors: [FeedCursor] = FeedTable.allCases.map { FeedCursor($0, from: .oldest) }
    private var lateCursor: FeedCursor?
    private var activeReadCount: Int = 0
    private var lastCounterUpdate: FeedWrite?
    private var isFinishing: Bool = false

    private static let partitionCount: Int = 12
    private static let cursorLimit: Int = 10
    /// The limit on concurrent feed reads. It is below the number of clients, so that writes continue while reads hang.
    private static let activeReadLimit: Int = 2
    private static let tables: [FeedTable] = [.rows, .rows, .images, .brief]

    init(_ clock: HistoryClock, _ cluster: SimulatedCluster, hasCorrectClocks: Bool) {
        (self.clock, self.cluster) = (clock, cluster)
        checker = FeedChecker(firstNumber: clock.operationCount + 1, hasCorrectClocks: hasCorrectClocks)
    }

    var schema: [String] { FeedTable.allCases.map(\.definition) }

    func act(_ client: WorkloadClient) async {
        guard activeReadCount < ChangeWorkload.activeReadLimit, client.generator.oneIn(2) else {
            return await write(client)
        }
        activeReadCount += 1
        defer { activeReadCount -= 1 }
        var cursor: FeedCursor = cursors.remove(at: client.generator.below(cursors.count))
        await read(&cursor, client)
        if cursor.table == .brief, cursor.started != nil, lateCursor == nil { lateCursor = cursor }
        cursors += successors(of: cursor, &client.generator)
    }

    /// Lets all readers catch up, including the late reader and new readers of all retained changes.
    func finalRead(_ client: WorkloadClient) async -> Bool {
        if !isFinishing {
            isFinishing = true
            cursors += FeedTable.allCases.flatMap { [FeedCursor($0, from: .oldest), FeedCursor($0, from: .snapshot)] }
            if let lateCursor { cursors.append(lateCursor) }
        }
        var laggingCursors: [FeedCursor] = []
        for var cursor in cursors {
            if await !read(&cursor, client) { laggingCursors.append(cursor) }
        }
        cursors = laggingCursors
        return laggingCursors.isEmpty
    }

    func violations() -> [Violation] { checker.violations }

    func noteQuorumLoss() { checker.lastQuorumLoss = clock.now }

    func expectRecovery() { checker.mayHaveRecovered = checker.lastQuorumLoss != nil }

    private func write(_ client: WorkloadClient) async {
        let writes: [FeedWrite] = drawWrites(&client.generator)
        var text: String = writes.map(\.statement).joined(separator: "; ")
        if writes.count > 1 { text = "BEGIN \(client.generator.pick(["", "UNLOGGED "]))BATCH \(text); APPLY BATCH" }
        let node: Int = client.nextNode()
        for write in writes { checker.writeStarted(write, at: clock.now) }
        let answer: Attempt<QueryResult> = await client.send(
            text, writes.flatMap(\.values), QueryOptions(consistency: .quorum), to: node, isPrepared: writes.count == 1)
        noteFaults()
        for write in writes {
            switch answer {
            case .done(let result):
                let isApplied: Bool = result.rows.allSatisfy { $0.bytes(at: 0) == [1] }
                if isApplied { checker.writeSucceeded(write, at: clock.now) }
                clock.note("node \(node + 1) \(write.summary) → \(isApplied ? "applied" : "not applied")")
            case .refused(let reason), .unknown(let reason):
                checker.writeFailed(write, because: reason)
                clock.note("node \(node + 1) \(write.summary) → \(reason)")
            }
        }
    }

    /// Generates the writes of one request.
    private func drawWrites(_ generator: inout SeededGenerator) -> [FeedWrite] {
        switch generator.below(6) {
        case 0: return [drawCounterUpdate(&generator)]
        case 1:
            // Few partitions, for contention.
            var write: FeedWrite = drawWrite(&generator, partitionCount: 2)
            (write.isConditional, write.timestamp) = (true, nil)
            return [write]
        case 2:
            let partitionCount: Int = generator.pick([1, ChangeWorkload.partitionCount])
            return (0..<3).map { _ in drawWrite(&generator, partitionCount: partitionCount) }
        default: return [drawWrite(&generator, partitionCount: ChangeWorkload.partitionCount)]
        }
    }

    private func drawWrite(_ generator: inout SeededGenerator, partitionCount: Int) -> FeedWrite {
        var write: FeedWrite = FeedWrite(
            clock.nextOperation(), generator.pick([.insert, .insert, .insert, .update, .delete]),
            in: generator.pick(ChangeWorkload.tables), partition: generator.below(partitionCount))
        if generator.oneIn(4) { write.timestamp = 1_000 }
        if generator.oneIn(4), write.operation != .delete { write.lifetimeSeconds = 1_000_000 }
        return write
    }

    private func drawCounterUpdate(_ generator: inout SeededGenerator) -> FeedWrite {
        let last: FeedWrite? = lastCounterUpdate
        let partition: Int = last?.partition ?? generator.below(ChangeWorkload.partitionCount)
        var write: FeedWrite = FeedWrite(clock.nextOperation(), .update, in: .counters, partition: partition)
        if let last { (write.clustering, write.slot) = (last.clustering, last.slot + 1) }
        lastCounterUpdate = write.slot + 1 < FeedTable.slotCount ? write : nil
        return write
    }

    /// Runs one SELECT, and returns whether the reader has caught up.
    @discardableResult
    private func read(_ cursor: inout FeedCursor, _ client: WorkloadClient) async -> Bool {
        let text: String = drawQuery(for: cursor, &client.generator)
        let (position, requestStart): (String, Moment) = (cursor.position, clock.now)
        var options: QueryOptions = QueryOptions(consistency: client.generator.pick([.quorum, .localOne]))
        options.pageSize = isFinishing ? 5_000 : client.generator.pick([nil, 3, 20, 5_000])
        for _ in 0..<(isFinishing ? 100 : 4) {
            let node: Int = client.nextNode()
            let answer: Attempt<QueryResult> = await client.send(text, [position], options, to: node)
            noteFaults()
            switch answer {
            case .refused(let reason), .unknown(let reason):
                clock.note("node \(node + 1) \(cursor.name) → \(reason)")
                if checker.readFailed(cursor, because: reason, wallMilliseconds: clock.wallMicroseconds / 1_000) {
                    cursor = FeedCursor(cursor.table, from: client.generator.pick(FeedCursor.Start.allCases))
                }
                return false
            case .done(let result):
                let stopsEarly: Bool = !isFinishing && client.generator.oneIn(5)
                let count: Int = stopsEarly ? client.generator.below(result.rows.count + 1) : result.rows.count
                let rows: [ObservedChange] = result.rows.prefix(count).map { ObservedChange($0) }
                for row in rows {
                    clock.note("node \(node + 1) \(cursor.name) → \(row)")
                    checker.received(row, by: &cursor, during: requestStart...clock.now)
                }
                guard !stopsEarly, let state = result.pagingState else { return rows.last?.isCaughtUp ?? false }
                options.pagingState = state
            }
        }
        return false
    }

    private func drawQuery(for cursor: FeedCursor, _ generator: inout SeededGenerator) -> String {
        var text: String = "SELECT \(ObservedChange.columns) FROM changes(\(cursor.table.name)) WHERE position = ?"
        if cursor.tokens != Int64.min...Int64.max {
            text += " AND token(p) >= \(cursor.tokens.lowerBound) AND token(p) <= \(cursor.tokens.upperBound)"
        }
        return isFinishing ? text : text + generator.pick(["", "", "", " AND wait = 200ms", " LIMIT 5"])
    }

    /// Usually returns the same reader. Occasionally returns its two halves, or adds or substitutes a new reader.
    private func successors(of cursor: FeedCursor, _ generator: inout SeededGenerator) -> [FeedCursor] {
        guard generator.oneIn(12) else { return [cursor] }
        let fresh: FeedCursor = FeedCursor(
            cursor.table, from: generator.pick([.now, .now, .snapshot, .snapshotWithTombstones]))
        guard cursors.count < ChangeWorkload.cursorLimit else { return [cursor.start == .oldest ? cursor : fresh] }
        guard generator.oneIn(2) else { return [cursor, fresh] }
        let middle: Int64 = cursor.tokens.lowerBound / 2 + cursor.tokens.upperBound / 2
        var (low, high): (FeedCursor, FeedCursor) = (cursor, cursor)
        low.tokens = cursor.tokens.lowerBound...middle
        high.tokens = (middle + 1)...cursor.tokens.upperBound
        return [low, high]
    }

    private func noteFaults() {
        checker.isFaultFree = cluster.faultTimeline.isFaultFree(from: 0, to: clock.nanoseconds)
    }
}
