import Cluster
import DataModel
import Environment
package import Primitives
package import Storage

/// Reads partitions and ranges of a table from the shards of this node, and gives their rows to a consumer in order.
///
/// It is the same for a statement that this node serves alone and for a page that it sends (docs/decisions/reads.md).
///
///     single rows in memory    are looked up
///     many partitions          are read on all shards at once, and appended in order
///     a range                  is scanned in token order (`ShardScan`), or on all shards at once
///     anything else            gets a cursor on its shard
package struct FragmentReader: Sendable {
    let node: NodeReplica
    /// The shard on whose loop the caller runs.
    let home: ReplicaShard
    let table: UUID
    let consumer: any RowConsumer

    /// The number of commands between two yields, and the least that are read at once.
    static var windowCount: Int { 32 }

    package init(_ table: UUID, on node: NodeReplica, from home: ReplicaShard, into consumer: any RowConsumer) {
        (self.table, self.node, self.home, self.consumer) = (table, node, home, consumer)
    }

    /// Returns true if the consumer needs no more rows.
    ///
    /// - Parameter endsInside: whether a later call may continue the last partition.
    /// - Throws: `ReplicaError.unknownTable`, `StorageError`, and the errors of the consumer.
    @discardableResult
    package func read(_ commands: [ReadCommand], endsInside: Bool = false) async throws -> Bool {
        let wholeCount: Int = commands.count - (endsInside ? 1 : 0)
        var next: Int = 0
        while next < commands.count {
            let isWhole: Bool = next < wholeCount && (next > 0 || !consumer.continuesPartition)
            var stepCount: Int = 0
            if isWhole, node.shards.count > 1, let window = try window(of: commands, in: next..<wholeCount) {
                if try await readAtOnce(commands, window) { return true }
                next = window.upperBound
            } else if isWhole, case let step = try lookUp(commands, next..<wholeCount), step.end > next {
                if !home.store.isDurable(step.position) { try await consumer.waitUntilDurable(step.position, in: home) }
                if step.isSatisfied {
                    try await consumer.reserveMemory()
                    return true
                }
                (next, stepCount) = (step.end, step.stepCount)
            } else {
                if try await readInOrder(commands[next], endsInside: next >= wholeCount) { return true }
                next += 1
            }
            try await pause(before: next, of: commands.count, stepCount: stepCount)
        }
        return false
    }

    func store(on replica: ReplicaShard) throws(ReplicaError) -> TableStore {
        guard let store = replica.store.table(table) else { throw .unknownTable(table) }
        return store
    }

    /// Reports the memory between two commands, and yields now and then, which reading a small partition never does.
    func pause(before index: Int, of count: Int, stepCount: Int) async throws {
        try await consumer.reserveMemory()
        guard index < count && index % FragmentReader.windowCount == 0 || stepCount >= CursorRead.stepsPerYield else {
            return
        }
        await Task.yield()
        if index < count { try consumer.check() }
    }

    // MARK: Lookups

    /// How far `lookUp` has got.
    private struct Step {
        /// The index of the first command that remains.
        var end: Int
        var isSatisfied: Bool = false
        var stepCount: Int = 0
        /// The commit log must be awaited up to here.
        var position: LogPosition = .start
    }

    /// Consumes single rows until a command needs a cursor or another shard, or until the read must pause.
    ///
    /// Hot: once per row that an index or an IN names.
    private func lookUp(_ commands: [ReadCommand], _ indexes: Range<Int>) throws -> Step {
        var step: Step = Step(end: indexes.lowerBound)
        guard let finder = RowFinder(try store(on: home), on: home, for: consumer) else { return step }
        defer { finder.releaseMemory() }
        let byteLimit: Int = consumer.tally.byteCount + (64 << 10)
        while step.end < indexes.upperBound, let address = RowAddress(of: commands, at: step.end) {
            switch try finder.find(address) {
            case .needsCursor: return step
            case .none: step.isSatisfied = try consumer.consume(nil, at: address)
            case .row(let row): step.isSatisfied = try consumer.consume(row, at: address)
            }
            (step.end, step.position) = (step.end + 1, max(step.position, home.store.lastReadPosition))
            step.stepCount += consumer.takeStepCount()
            guard !step.isSatisfied, step.end % FragmentReader.windowCount != 0,
                step.stepCount < CursorRead.stepsPerYield, consumer.tally.byteCount < byteLimit
            else { break }
        }
        return step
    }

    // MARK: Cursors

    /// Returns true if the consumer needs no more rows.
    func readInOrder(_ command: ReadCommand, endsInside: Bool) async throws -> Bool {
        let tokens: ClosedRange<Token> = command.partitions.tokens
        guard tokens.lowerBound < tokens.upperBound, node.shards.count > 1 else {
            consumer.beginCommand()
            return try await visit(node.slices.shard(of: tokens.lowerBound), command, endsInside: endsInside)
        }
        if !endsInside, !consumer.continuesPartition, consumer.division(of: try store(on: home)) == .shards {
            try await readShardsAtOnce(command)
            return false
        }
        consumer.beginCommand()
        return try await scan(command, endsInside: endsInside)
    }

    @inline(never)
    private func scan(_ command: ReadCommand, endsInside: Bool) async throws -> Bool {
        let scan: ShardScan = ShardScan(
            command, of: table, on: node, nowSeconds: consumer.nowSeconds, for: try await consumer.beginScan())
        while true {
            let (rowCount, byteCount): (Int, Int) = consumer.demand
            let step: ShardScan.Step?
            do {
                step = try await consumer.awaiting { try await scan.next(rowCount: rowCount, byteCount: byteCount) }
            } catch ReplicaError.storage(let error) { throw error }
            switch step {
            case nil: return false
            case .shard(let shard, let part)?: if try await visit(shard, part, endsInside: endsInside) { return true }
            case .gathered(let cursor)?:
                if try await consumer.consume(gathered: cursor, of: scan, endsInside: endsInside) { return true }
            }
        }
    }

    private func visit(_ shard: Int, _ command: ReadCommand, endsInside: Bool) async throws -> Bool {
        if shard == home.store.index {
            return try await home.read(command, of: table, into: consumer, endsInside: endsInside)
        }
        consumer.trace?.add("Reading from shard \(shard)")
        return try await node.run(on: shard) { [table, consumer] in
            try await $0.read(command, of: table, into: consumer, endsInside: endsInside)
        }
    }
}

extension ReplicaShard {
    /// Reads a command of this shard for one time slice. Returns the position up to which the commit log must be durable
    /// before anybody sees the rows, or nil if the read has not ended.
    package func readInline(_ command: ReadCommand, of table: TableStore, into consumer: any RowConsumer) throws
        -> LogPosition?
    {
        if let address = RowAddress(of: command), let finder = RowFinder(table, on: self, for: consumer) {
            defer { finder.releaseMemory() }
            switch try finder.find(address) {
            case .needsCursor: break
            case .none:
                _ = try consumer.consume(nil, at: address)
                return store.lastReadPosition
            case .row(let row):
                _ = try consumer.consume(row, at: address)
                return store.lastReadPosition
            }
        }
        let read: CursorRead = CursorRead(consumer.cursor(command, in: table), into: consumer)
        return try read.runSlice() ? read.cursor.lastPosition : nil
    }

    /// Reads this shard's part of a command, and returns once that is durable. Returns true if no more rows are needed.
    @discardableResult
    package func read(_ command: ReadCommand, of id: UUID, into consumer: any RowConsumer, endsInside: Bool = false)
        async throws -> Bool
    {
        guard let table = store.table(id) else { throw ReplicaError.unknownTable(id) }
        let (trace, memtableCount): (RequestTrace?, Int) = (consumer.trace, table.memtableCount)
        trace?.addSSTables([command], of: table)
        let read = CursorRead(consumer.cursor(command, in: table), into: consumer, endsInside: endsInside)
        let isSatisfied: Bool = try await read.finish(on: self)
        trace?.addMerge(of: read.cursor, memtableCount: memtableCount)
        return isSatisfied
    }
}
