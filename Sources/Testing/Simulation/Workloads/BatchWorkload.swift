import CQL
import DataModel
import Driver
import Primitives

/// Clients that write multi-partition logged batches, some of which delete the rows of an earlier batch.
///
/// Each batch inserts a unique row into each of its partitions, so that its outcome stays observable.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class BatchWorkload: Workload, @unchecked Sendable {
    private struct Batch {
        let number: Int
        let partitions: [Int]
    }

    private let recorder: HistoryRecorder<RowAction, RowResult>
    private let timestamps: ClientTimestamps
    private var batches: [Batch] = []
    /// For each batch, whether each of its partitions had its row at the last check.
    private var finalReadings: [Int: [BatchReading]] = [:]
    private var checkCount = 0

    /// The batches of an era share a few partitions. Each new era uses new ones, so that reads stay small.
    private static let partitionsPerEra = 4
    private static let batchesPerEra = 12
    /// The number of final checks before a partial batch counts as a violation. Batch log replay may have to wait for
    /// clocks that were set back.
    private static let checkLimit = 36

    package init(_ clock: HistoryClock) {
        self.recorder = HistoryRecorder("batched row", clock)
        self.timestamps = ClientTimestamps(clock)
    }

    package var schema: [String] {
        ["CREATE TABLE batched (p int, b int, v bigint, PRIMARY KEY (p, b))"]
    }

    package func act(_ client: WorkloadClient) async {
        if client.generator.oneIn(2) {
            await write(client)
        } else {
            let era: Int = max(0, batches.count - 1) / BatchWorkload.batchesPerEra
            await read(
                era * BatchWorkload.partitionsPerEra + client.generator.below(BatchWorkload.partitionsPerEra), client)
        }
    }

    package func finalRead(_ client: WorkloadClient) async -> Bool {
        finalReadings = [:]
        let eras: Int = (batches.count + BatchWorkload.batchesPerEra - 1) / BatchWorkload.batchesPerEra
        for partition in 0..<(eras * BatchWorkload.partitionsPerEra) {
            guard let present = await read(partition, client) else { return false }
            for batch in batches where batch.partitions.contains(partition) {
                finalReadings[batch.number, default: []].append(
                    BatchReading(partition: partition, isPresent: present.contains(batch.number)))
            }
        }
        checkCount += 1
        return checkCount >= BatchWorkload.checkLimit || partialBatchViolations().isEmpty
    }

    package func violations() -> [Violation] {
        let rows: [Violation] = recorder.keys.compactMap { key in
            QuorumVisibilityChecker().violation(
                recorder.history(of: key), of: "row of batch \(BatchWorkload.number(of: key))")
        }
        return rows.isEmpty ? partialBatchViolations() : rows
    }

    private func partialBatchViolations() -> [Violation] {
        batches.compactMap { batch in
            var history: [String] = []
            for partition in batch.partitions {
                let changes: RowHistory = recorder.history(of: BatchWorkload.key(batch.number, partition)).filter {
                    $0.action != .read
                }
                history += changes.map { "partition \(partition): \($0)" }
            }
            return BatchChecker().violation(
                finalReadings[batch.number] ?? [], of: "batch \(batch.number)", history: history)
        }
    }

    private static func key(_ batch: Int, _ partition: Int) -> Int {
        batch * partitionsPerEra + partition % partitionsPerEra
    }

    private static func number(of key: Int) -> Int { key / partitionsPerEra }

    private func write(_ client: WorkloadClient) async {
        let number: Int = batches.count
        let era: Int = number / BatchWorkload.batchesPerEra
        var partitions = Array(0..<BatchWorkload.partitionsPerEra)
        partitions.shuffle(using: &client.generator)
        partitions = partitions.prefix(2 + client.generator.below(BatchWorkload.partitionsPerEra - 1)).sorted().map {
            era * BatchWorkload.partitionsPerEra + $0
        }
        let batch = Batch(number: number, partitions: partitions)
        batches.append(batch)
        let earlier: [Batch] = batches.dropLast().filter { $0.number / BatchWorkload.batchesPerEra == era }
        let removed: Batch? =
            client.generator.oneIn(4) && !earlier.isEmpty ? client.generator.pick(earlier) : nil
        // Ordered timestamps ensure that the deletion is newer than the earlier batch's rows.
        let timestamp: Int64 = timestamps.nextInOrder()
        let node: Int = client.nextNode()
        var tickets: [HistoryRecorder<RowAction, RowResult>.Ticket] = []
        var statements: [(text: String, values: [(any CQLEncodable)?])] = []
        for partition in partitions {
            tickets.append(
                recorder.begin(
                    BatchWorkload.key(number, partition), .write(value: Int64(number), timestamp: timestamp),
                    client: client.number, node: node + 1))
            statements.append(
                (
                    "INSERT INTO sim.batched (p, b, v) VALUES (?, ?, ?)",
                    [Int32(truncatingIfNeeded: partition), Int32(truncatingIfNeeded: number), Int64(number)]
                ))
        }
        for partition in removed?.partitions ?? [] {
            let deletedBatchNumber: Int = removed?.number ?? 0
            tickets.append(
                recorder.begin(
                    BatchWorkload.key(deletedBatchNumber, partition), .delete(timestamp: timestamp),
                    client: client.number,
                    node: node + 1))
            statements.append(
                (
                    "DELETE FROM sim.batched WHERE p = ? AND b = ?",
                    [Int32(truncatingIfNeeded: partition), Int32(truncatingIfNeeded: deletedBatchNumber)]
                ))
        }
        var options = QueryOptions(consistency: .quorum)
        options.timestamp = timestamp
        let answer = await client.sendBatch(statements, options, to: node, isPrepared: !client.generator.oneIn(4))
        recorder.settle(tickets, answer, .acknowledged)
    }

    /// - Returns: the batches that have a row in the partition, or nil if the read failed.
    @discardableResult
    private func read(_ partition: Int, _ client: WorkloadClient) async -> Set<Int>? {
        let node: Int = client.nextNode()
        let tickets = batches.filter { $0.partitions.contains(partition) }.map {
            recorder.begin(BatchWorkload.key($0.number, partition), .read, client: client.number, node: node + 1)
        }
        let answer = await client.send(
            "SELECT b, v, writetime(v) FROM sim.batched WHERE p = ?", [Int32(truncatingIfNeeded: partition)],
            QueryOptions(consistency: .quorum), to: node)
        var found: [Int: RowResult] = [:]
        guard case .done(let result) = answer else {
            recorder.forget(tickets, answer)
            return nil
        }
        for row in result.rows {
            guard let batch = try? row["b", as: Int32.self], let value = try? row["v", as: Int64.self],
                let timestamp = try? row[2, as: Int64.self]
            else { continue }
            found[Int(batch)] = .found(value: value, timestamp: timestamp)
        }
        for ticket in tickets { recorder.end(ticket, found[BatchWorkload.number(of: ticket.key)] ?? .absent) }
        return Set(found.keys)
    }
}
