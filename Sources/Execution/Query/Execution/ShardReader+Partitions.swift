import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Reads many partitions of this node's shards at once.
extension ShardReader {
    /// What a shard has made of one partition.
    private enum PartitionPart: Sendable {
        /// A copy of its one row.
        case row([UInt8], RowAddress)
        case absent
        case evaluated(SelectRun)
        /// It has to be read in order, for example because it has more rows than the page can use.
        case unread
    }

    /// The size of the largest row that is copied instead of evaluated on its shard.
    private static var copiedRowByteCount: Int { internalLimit(2 << 10, small: 40) }

    /// Returns how many partitions to read at once. Single rows that the page needs come in enough to be worth a visit
    /// to each shard.
    func window(from first: Int, of read: SelectRead, _ plan: SelectPlan) -> Int {
        guard read.run.rowCount > 0, plan.table.clustering.isEmpty || read.commands[first].isSingleRow else {
            return ShardReader.partitionWindow
        }
        let fitting: Int = SelectRun.partByteCount / (1 + read.run.rows.count / read.run.rowCount)
        return max(
            ShardReader.partitionWindow,
            min(ShardReader.partitionWindow * group.slices.count, read.run.missingRowCount, fitting))
    }

    /// Reads partitions on all shards concurrently and appends their rows in order. Returns true if no more rows are
    /// needed. A partition that does not fit in the page is read again, up to the end of the page.
    func readAhead(_ read: SelectRead, _ window: Range<Int>, _ trace: RequestTrace?) async throws -> Bool {
        var byShard: [[Int]] = Array(repeating: [], count: group.executors.count)
        for commandIndex in window {
            byShard[group.slices.shard(of: read.commands[commandIndex].partitions.start.token)].append(commandIndex)
        }
        var parts: [PartitionPart] = Array(repeating: .unread, count: window.count)
        // A wide window expects small rows, so it may hold no more than the usual one.
        let meanByteLimit: Int = SelectRun.partByteCount * ShardReader.partitionWindow / window.count
        for (commandIndexes, found) in try await group.run(
            byShard, from: index,
            { ($1, try await $0.reader.readParts(read, $1, byteLimit: $1.count * meanByteLimit, trace)) })
        {
            for (commandIndex, part) in zip(commandIndexes, found) { parts[commandIndex - window.lowerBound] = part }
        }
        let run: SelectRun = read.run
        for (commandIndex, part) in zip(window, parts) {
            switch part {
            case .absent:
                try await read.pause(before: commandIndex + 1, stepCount: 0)
                continue
            case .row(let row, let address):
                if try row.withUnsafeBytes({ try run.consume($0, at: address) }) { return true }
                try await read.pause(before: commandIndex + 1, stepCount: run.drainRowSteps())
                continue
            // Tombstones after the last needed row must not count.
            case .evaluated(let part) where part.tombstoneCount == 0 || part.rowCount < run.missingRowCount:
                guard try run.append(part) else { break }
                if run.isPageFull || run.isDone { return true }
                continue
            case .evaluated, .unread: break
            }
            if try await readInOrder(read, read.commands[commandIndex], nil) { return true }
        }
        return false
    }

    /// Reads this shard's partitions of a window. Those after the returned parts are unread.
    private func readParts(_ read: SelectRead, _ commandIndexes: [Int], byteLimit: Int, _ trace: RequestTrace?)
        async throws
        -> [PartitionPart]
    {
        let plan: SelectPlan = read.run.plan
        trace?.addSSTables(commandIndexes.map { read.commands[$0] }, of: try table(of: plan))
        var parts: [PartitionPart] = []
        parts.reserveCapacity(commandIndexes.count)
        var (position, byteCount): (LogPosition, Int) = (.start, 0)
        defer { singleRows.shrink() }
        do {
            for commandIndex in commandIndexes {
                guard byteCount < byteLimit else { break }
                if let part = try copyRow(of: read, at: commandIndex) {
                    parts.append(part)
                    position = max(position, store.lastReadPosition)
                    continue
                }
                let run: SelectRun? = plan.isAggregate || plan.sortsRows ? nil : read.run.makePart()
                // A truncated part is read again, so drop its rows, which may be very large.
                if let run, try await !fill(run, of: read, read.commands[commandIndex], nil), !run.isDone, !run.isFull {
                    parts.append(.evaluated(run))
                    byteCount += run.rows.count
                } else {
                    parts.append(.unread)
                }
            }
        } catch {
            // The cause may be beyond the end of the page. If not, the sequential read fails too.
        }
        try await waitUntilDurable(read, position)
        return parts
    }

    private func copyRow(of read: SelectRead, at commandIndex: Int) throws(StorageError) -> PartitionPart? {
        guard let address = read.singleRow(at: commandIndex) else { return nil }
        return switch try singleRows.find(address, for: read.run.plan) {
        case .none: .absent
        case .row(let row) where row.count <= ShardReader.copiedRowByteCount: .row([UInt8](row), address)
        case .row, .needsCursor: nil
        }
    }

    /// Aggregates a range on all its shards concurrently.
    func aggregateByShard(_ read: SelectRead, _ command: ReadCommand, _ trace: RequestTrace?) async throws {
        let shards: [Int] = group.slices.shards(in: command.partitions.tokens)
        trace?.add("Aggregating on \(shards.count) shards at once")
        let parts: [SelectRun] = try await group.run(
            group.executors.indices.map { shards.contains($0) ? [command] : [] }, from: index
        ) { executor, _ in
            let part: SelectRun = read.run.makePart()
            _ = try await executor.reader.fill(part, of: read, command, trace)
            return part
        }
        // Columns outside the aggregates show the first row of the range.
        for part in parts.sorted(by: { $0.group?.firstToken ?? .maximum < $1.group?.firstToken ?? .maximum }) {
            try read.run.mergeAggregates(part)
        }
    }
}
