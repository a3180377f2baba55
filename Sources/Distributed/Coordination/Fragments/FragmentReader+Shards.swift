import Cluster
import DataModel
import Environment
import Primitives
import Storage

/// Reads on all shards at once.
extension FragmentReader {
    /// What a shard has made of one partition.
    private enum Outcome: Sendable {
        /// A copy of its one row, or nil if that does not exist.
        case row([UInt8]?, RowAddress)
        case part(any RowConsumer)
        /// It has to be read in order, for example because it has more rows than the consumer can use.
        case unread
    }

    /// The size at which a part is full.
    package static var partByteCount: Int { internalLimit(1 << 20, small: 300) }
    /// The size of the largest row that is copied instead of given to a part.
    private static var copiedRowByteCount: Int { internalLimit(2 << 10, small: 40) }

    /// Returns the partitions to read at once, or nil if the next one is read in order. Single rows that the consumer
    /// needs come in enough to be worth a visit to each shard.
    func window(of commands: [ReadCommand], in indexes: Range<Int>) throws -> Range<Int>? {
        guard indexes.count > 1, case .one = commands[indexes.lowerBound].partitions else { return nil }
        let store: TableStore = try store(on: home)
        let isRow: Bool = RowAddress(of: commands, at: indexes.lowerBound) != nil
        guard consumer.division(of: store) == .partitions || isRow && RowFinder(store, on: home, for: consumer) != nil
        else { return nil }
        let (least, tally): (Int, RowTally) = (FragmentReader.windowCount, consumer.tally)
        guard isRow, tally.rowCount > 0 else { return indexes.prefix(least) }
        let fitting: Int = FragmentReader.partByteCount / (1 + tally.byteCount / tally.rowCount)
        return indexes.prefix(max(least, min(least * node.shards.count, consumer.demand.rowCount, fitting)))
    }

    /// Reads partitions on their shards, and appends them in order. Returns true if no more rows are needed.
    @inline(never)
    func readAtOnce(_ commands: [ReadCommand], _ window: Range<Int>) async throws -> Bool {
        consumer.trace?.add("Reading \(window.count) partitions")
        let byShard: [Int: [Int]] = Dictionary(grouping: window) {
            node.slices.shard(of: commands[$0].partitions.start.token)
        }
        let shards: [Int] = byShard.keys.sorted()
        // A wide window expects small rows, so it may hold no more than the usual one.
        let meanByteLimit: Int = FragmentReader.partByteCount * FragmentReader.windowCount / window.count
        let results: [[Outcome]] = try await runToEnd(on: shards) { replica in
            let indexes: [Int] = byShard[replica.store.index] ?? []
            return try await read(commands, indexes, on: replica, byteLimit: indexes.count * meanByteLimit)
        }
        var outcomes: [Outcome] = Array(repeating: .unread, count: window.count)
        for (shard, found) in zip(shards, results) {
            for (index, outcome) in zip(byShard[shard] ?? [], found) { outcomes[index - window.lowerBound] = outcome }
        }
        for (index, outcome) in zip(window, outcomes) {
            if try append(outcome) {
                if consumer.isSatisfied { return true }
            } else if try await readInOrder(commands[index], endsInside: false) {
                return true
            }
            try await pause(before: index + 1, of: window.upperBound, stepCount: consumer.takeStepCount())
        }
        return false
    }

    /// Returns false if the partition must be read in order.
    private func append(_ outcome: Outcome) throws -> Bool {
        switch outcome {
        case .row(let row?, let address): _ = try row.withUnsafeBytes { try consumer.consume($0, at: address) }
        case .row(nil, _): break
        case .part(let part): return try consumer.append([part])
        case .unread: return false
        }
        return true
    }

    /// Reads one shard's partitions of a window. Those after the returned outcomes are unread.
    private func read(_ commands: [ReadCommand], _ indexes: [Int], on replica: ReplicaShard, byteLimit: Int)
        async throws -> [Outcome]
    {
        var outcomes: [Outcome] = []
        outcomes.reserveCapacity(indexes.count)
        var (position, byteCount): (LogPosition, Int) = (.start, 0)
        do {
            for index in indexes where byteCount < byteLimit {
                let store: TableStore = try store(on: replica)
                if let outcome = try copyRow(RowAddress(of: commands, at: index), in: store, on: replica) {
                    outcomes.append(outcome)
                    position = max(position, replica.store.lastReadPosition)
                } else if consumer.division(of: store) == .partitions, case let part = consumer.makePart(),
                    try await !replica.read(commands[index], of: table, into: part)
                {
                    outcomes.append(.part(part))
                    byteCount += part.tally.byteCount
                } else {
                    // A part that is full may be very large, so it is not kept.
                    outcomes.append(.unread)
                }
            }
        } catch {
            // The cause may be beyond the last row that is needed. If not, the read in order fails too.
        }
        if !replica.store.isDurable(position) { try await consumer.waitUntilDurable(position, in: replica) }
        return outcomes
    }

    private func copyRow(_ address: RowAddress?, in store: TableStore, on replica: ReplicaShard) throws -> Outcome? {
        guard let address, let finder = RowFinder(store, on: replica, for: consumer) else { return nil }
        defer { finder.releaseMemory() }
        return switch try finder.find(address) {
        case .none: .row(nil, address)
        case .row(let row) where row.count <= FragmentReader.copiedRowByteCount: .row([UInt8](row), address)
        case .row, .needsCursor: nil
        }
    }

    /// Gives each shard's rows of a range to a part of its own.
    @inline(never)
    func readShardsAtOnce(_ command: ReadCommand) async throws {
        let shards: [Int] = node.slices.shards(in: command.partitions.tokens)
        consumer.trace?.add("Aggregating on \(shards.count) shards at once")
        let parts: [any RowConsumer] = try await runToEnd(on: shards) { replica in
            let part: any RowConsumer = consumer.makePart()
            try await replica.read(command, of: table, into: part)
            return part
        }
        let isAppended: Bool = try consumer.append(parts)
        require(isAppended, "a consumer that divides a range by shards takes all its parts")
    }

    /// Waits for all shards even if one fails, because they read the consumer until they end.
    private func runToEnd<Value: Sendable>(
        on shards: [Int], _ body: @escaping @Sendable (ReplicaShard) async throws -> Value
    ) async throws -> [Value] {
        let results: [Result<Value, any Error>] = try await node.run(onEach: shards) { replica in
            do { return .success(try await body(replica)) } catch { return .failure(error) }
        }
        return try results.map { try $0.get() }
    }
}
