import CQL
import Primitives

/// Partitions used as queues: rows are inserted and deleted by the hundred, and clients read the first live row. Most
/// rows that a read encounters are therefore deleted, and some of them have been reinserted in between.
extension RowWorkload {
    static let rowsPerQueue = 160

    func actOnQueue(_ partition: Int, _ client: WorkloadClient) async {
        let row: Int = client.generator.below(rowsPerPartition)
        switch client.generator.below(12) {
        case 0: await changeRun(partition, row..<rowsPerPartition, isDeleted: false, client)
        case 1..<4: await changeRun(partition, 0..<max(row, 100), isDeleted: true, client)
        case 4: await changeRun(partition, row..<(row + 1), isDeleted: false, client)
        case 5: await changeRun(partition, row..<(row + 1), isDeleted: true, client)
        case 6: await scan(partition, pageSize: 20, client)
        default: await readFirst(partition, client)
        }
    }

    /// Writes or deletes a run of individual rows in one batch.
    private func changeRun(_ partition: Int, _ rows: Range<Int>, isDeleted: Bool, _ client: WorkloadClient) async {
        let value: Int64 = makeUniqueValue()
        let timestamp: Int64 = timestamps.next(client)
        let changes: [String] = rows.map { row in
            isDeleted
                ? "DELETE FROM \(table) WHERE p = \(partition) AND c = \(row)"
                : "INSERT INTO \(table) (p, c, v) VALUES (\(partition), \(row), \(value))"
        }
        await change(
            rows.map { key(partition, $0) },
            isDeleted ? .delete(timestamp: timestamp) : .write(value: value, timestamp: timestamp),
            "BEGIN UNLOGGED BATCH \(changes.joined(separator: "; ")); APPLY BATCH", [], timestamp, client)
    }

    /// Reads the first live row, which also shows that all rows before it are absent.
    private func readFirst(_ partition: Int, _ client: WorkloadClient) async {
        let route: RequestRoute = chooseRoute(client, isRead: true)
        let tickets = begin((0..<rowsPerPartition).map { key(partition, $0) }, .read, route, client)
        let answer = await client.send(
            nextSelection() + " LIMIT 1", [Int32(truncatingIfNeeded: partition)],
            QueryOptions(consistency: route.level), to: route.node)
        guard case .done(let result) = answer, let found = try? rows(of: result) else {
            return recorder.forget(tickets, answer)
        }
        let first: Int = found.keys.first ?? .max
        for ticket in tickets {
            if ticket.key > first {
                recorder.forget(ticket, because: "it is behind the first row")
            } else {
                recorder.end(ticket, found[ticket.key] ?? .absent)
            }
        }
    }
}
