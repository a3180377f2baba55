import CQL
import DataModel
import Driver
import Primitives

/// Clients that write and read rows while one of them drops and re-adds columns.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class ColumnWorkload: Workload, @unchecked Sendable {
    private let recorder: HistoryRecorder<ColumnAction, ColumnResult>
    private let clock: HistoryClock
    private let timestamps: ClientTimestamps
    private let propagationMilliseconds: Int
    /// The drops of each alterable column.
    private var drops: [Int: [ColumnDrop]] = [:]
    /// Whether each column exists, as far as the client that alters them knows.
    private var columnExists: [Bool] = [false, false, false]
    private var nextValue: Int64 = 0
    private let keyCount = 5
    /// Column 0 is never dropped.
    private var columns: Range<Int> { 0..<(columnExists.count + 1) }

    /// - Parameter propagationMilliseconds: how long a node may take to learn of a schema change.
    package init(_ clock: HistoryClock, propagationMilliseconds: Int) {
        self.recorder = HistoryRecorder("column", clock)
        self.clock = clock
        self.timestamps = ClientTimestamps(clock)
        self.propagationMilliseconds = propagationMilliseconds
    }

    package var schema: [String] { ["CREATE TABLE altered (k int PRIMARY KEY, x0 bigint)"] }

    package func act(_ client: WorkloadClient) async {
        if client.number == 1, client.generator.oneIn(20) { return await alter(client) }
        let key: Int = client.generator.below(keyCount)
        if client.generator.oneIn(2) { await write(key, client) } else { await read(key, client) }
    }

    package func finalRead(_ client: WorkloadClient) async -> Bool {
        for key in 0..<keyCount {
            guard await read(key, client) else { return false }
        }
        return true
    }

    package func violations() -> [Violation] {
        let checker = ColumnChecker(propagationMilliseconds: propagationMilliseconds)
        return recorder.keys.compactMap { cellKey in
            let column: Int = cellKey % columns.count
            return checker.violation(
                recorder.history(of: cellKey), drops: drops[column] ?? [],
                of: "column x\(column) of row \(cellKey / columns.count)")
        }
    }

    private func alter(_ client: WorkloadClient) async {
        let index: Int = client.generator.below(columnExists.count)
        let column: Int = index + 1
        let node: Int = client.nextNode()
        let isDrop: Bool = columnExists[index]
        let text = "ALTER TABLE sim.altered \(isDrop ? "DROP" : "ADD") x\(column)" + (isDrop ? "" : " bigint")
        _ = clock.nextOperation()
        let invoked: Moment = clock.now
        let answer = await client.send(text, [], QueryOptions(consistency: .quorum), to: node, isPrepared: false)
        clock.note("columns at node \(node + 1): \(text): \(answer)")
        switch answer {
        case .done:
            if isDrop { drops[column, default: []].append(ColumnDrop(invoked: invoked, returned: clock.now)) }
            columnExists[index].toggle()
        case .refused:
            // An earlier change with an unknown outcome may have been applied.
            columnExists[index].toggle()
        case .unknown:
            if isDrop { drops[column, default: []].append(ColumnDrop(invoked: invoked)) }
        }
    }

    private func write(_ key: Int, _ client: WorkloadClient) async {
        let node: Int = client.nextNode()
        let timestamp: Int64 = timestamps.next(client)
        var tickets: [HistoryRecorder<ColumnAction, ColumnResult>.Ticket] = []
        var names: [String] = ["k"]
        var values: [(any CQLEncodable)?] = [Int32(truncatingIfNeeded: key)]
        let chosen: [Int] = columns.filter { $0 == 0 || columnExists[$0 - 1] }.filter { _ in !client.generator.oneIn(3)
        }
        guard !chosen.isEmpty else { return }
        for column in chosen {
            nextValue += 1
            names.append("x\(column)")
            values.append(nextValue)
            tickets.append(
                recorder.begin(
                    key * columns.count + column, .write(value: nextValue, timestamp: timestamp), client: client.number,
                    node: node + 1))
        }
        var options = QueryOptions(consistency: .quorum)
        options.timestamp = timestamp
        let markers: String = names.map { _ in "?" }.joined(separator: ", ")
        let answer = await client.send(
            "INSERT INTO sim.altered (\(names.joined(separator: ", "))) VALUES (\(markers))", values, options, to: node)
        recorder.settle(tickets, answer, .acknowledged)
    }

    @discardableResult
    private func read(_ key: Int, _ client: WorkloadClient) async -> Bool {
        let node: Int = client.nextNode()
        let tickets = columns.map {
            recorder.begin(key * columns.count + $0, .read, client: client.number, node: node + 1)
        }
        let answer = await client.send(
            "SELECT * FROM sim.altered WHERE k = ?", [Int32(truncatingIfNeeded: key)],
            QueryOptions(consistency: .quorum), to: node)
        guard case .done(let result) = answer else {
            recorder.forget(tickets, answer)
            return false
        }
        let row: Row? = result.rows.first { _ in true }
        for (column, ticket) in zip(columns, tickets) {
            guard let row else {
                // A missing row proves null only for column 0, because the node may not know the other columns.
                if column == 0 { recorder.end(ticket, .value(nil)) } else { recorder.forget(ticket, because: "no row") }
                continue
            }
            guard row.index(of: "x\(column)") != nil else {
                recorder.forget(ticket, because: "node \(node + 1) has no such column")
                continue
            }
            do {
                let value: Int64? = try row["x\(column)", as: Int64.self]
                recorder.end(ticket, .value(value))
            } catch { recorder.forget(ticket, because: "\(error)") }
        }
        return true
    }
}
