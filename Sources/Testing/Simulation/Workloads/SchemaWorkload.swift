import CQL
import DataModel
import Driver
import Primitives

/// A client that creates, alters and drops tables through random nodes, occasionally the same table through two nodes
/// concurrently.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class SchemaWorkload: Workload, @unchecked Sendable {
    /// The expected state of a table.
    private struct Table {
        var exists = false
        var columns: [String] = []
        /// Whether the state is uncertain, because a change with an unknown outcome may still apply after known ones.
        var isUncertain = false
    }

    private let clock: HistoryClock
    private let cluster: SimulatedCluster
    private var tables: [Int: Table] = [:]
    private var columnCount = 0
    /// Tables of other workloads, whose compaction options are changed occasionally.
    package var busyTables: [String] = []
    /// The schema that each node reports.
    private var reportedSchemas: [(node: Int, lines: [String])] = []

    package init(_ clock: HistoryClock, _ cluster: SimulatedCluster) {
        self.clock = clock
        self.cluster = cluster
    }

    package var schema: [String] { [] }

    package func act(_ client: WorkloadClient) async {
        if !busyTables.isEmpty, client.generator.oneIn(5) { return await alterCompaction(client) }
        let table: Int = client.generator.below(3)
        switch client.generator.below(5) {
        case 0, 1: await create(table, client)
        case 2, 3: await addColumn(table, client)
        default: await drop(table, client)
        }
    }

    package func finalRead(_ client: WorkloadClient) async -> Bool {
        reportedSchemas = []
        for node in cluster.present {
            var lines: [String] = []
            for text in [
                "SELECT table_name, id FROM system_schema.tables WHERE keyspace_name = 'sim'",
                "SELECT table_name, column_name, type FROM system_schema.columns WHERE keyspace_name = 'sim'",
            ] {
                guard case .done(let result) = await client.send(text, [], QueryOptions(consistency: .one), to: node)
                else { return false }
                for row in result.rows {
                    lines.append((0..<row.count).map { row.literal(at: $0) }.joined(separator: " "))
                }
            }
            reportedSchemas.append((node + 1, lines.sorted()))
        }
        // The last change reaches all nodes, but not at the same time, so the caller retries until they agree.
        return reportedSchemas.allSatisfy { $0.lines == reportedSchemas[0].lines }
    }

    package func violations() -> [Violation] {
        var violations: [Violation] = []
        guard let first = reportedSchemas.first else { return violations }
        for (node, lines) in reportedSchemas where lines != first.lines {
            violations.append(
                Violation(
                    .schemasAgree, subject: "node \(node)", reason: "its schema is not that of node \(first.node)",
                    history: lines.filter { !first.lines.contains($0) } + first.lines.filter { !lines.contains($0) }))
        }
        for number in tables.keys.sorted() {
            guard let table = tables[number], !table.isUncertain else { continue }
            let name = "'t\(number)'"
            let isListed: Bool = first.lines.contains { $0.hasPrefix(name + " ") }
            if isListed != table.exists {
                let reason: String = table.exists ? "was created and is not there" : "was dropped and is there"
                violations.append(
                    Violation(.schemasAgree, subject: "table \(name)", reason: reason, history: first.lines))
                continue
            }
            for column in table.columns where table.exists {
                if first.lines.contains(where: { $0.hasPrefix(name + " '\(column)' ") }) { continue }
                violations.append(
                    Violation(
                        .schemasAgree, subject: "column \(column) of \(name)", reason: "was added and is not there",
                        history: first.lines))
            }
        }
        return violations
    }

    private func create(_ number: Int, _ client: WorkloadClient) async {
        let text = "CREATE TABLE IF NOT EXISTS sim.t\(number) (k int PRIMARY KEY, v text)"
        let first: Int = client.nextNode()
        let second: Int = cluster.present.first { $0 > first } ?? cluster.present[0]
        guard second != first, client.generator.oneIn(2) else {
            let answer = await send(text, to: first, client)
            settle(number, answer) { $0.exists = true }
            return
        }
        let other = WorkloadClient(100, cluster, client.generator.split(), timeout: .milliseconds(3_000))
        async let one = send(text, to: first, client)
        async let two = send(text, to: second, other)
        let answers: [Attempt<QueryResult>] = [await one, await two]
        other.close()
        for answer in answers { settle(number, answer) { $0.exists = true } }
    }

    private func addColumn(_ number: Int, _ client: WorkloadClient) async {
        columnCount += 1
        let column = "c\(columnCount)"
        let answer = await send("ALTER TABLE sim.t\(number) ADD \(column) int", to: client.nextNode(), client)
        settle(number, answer) { $0.columns.append(column) }
    }

    private func alterCompaction(_ client: WorkloadClient) async {
        let table: String = client.generator.pick(busyTables)
        let compaction: String = DrawnCompaction.map(&client.generator)
        _ = await send("ALTER TABLE \(table) WITH compaction = \(compaction)", to: client.nextNode(), client)
    }

    private func drop(_ number: Int, _ client: WorkloadClient) async {
        let answer = await send("DROP TABLE IF EXISTS sim.t\(number)", to: client.nextNode(), client)
        settle(number, answer) { table in
            table.exists = false
            table.columns = []
        }
    }

    private func send(_ text: String, to node: Int, _ client: WorkloadClient) async -> Attempt<QueryResult> {
        _ = clock.nextOperation()
        let answer = await client.send(text, [], QueryOptions(consistency: .quorum), to: node, isPrepared: false)
        clock.note("schema at node \(node + 1): \(text): \(answer.summary)")
        return answer
    }

    private func settle(_ number: Int, _ answer: Attempt<QueryResult>, _ change: (inout Table) -> Void) {
        switch answer {
        case .done: change(&tables[number, default: Table()])
        case .refused: break
        case .unknown:
            tables[number, default: Table()].isUncertain = true
        }
    }
}
