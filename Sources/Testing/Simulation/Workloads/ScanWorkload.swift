import CQL
import DataModel
import Driver
import Primitives

/// Clients that fill a table and scan all of it page by page, switching nodes between pages.
///
/// Rows are numbered. Each is written once and deleted at most once. If there is an index, scans use it, and a row
/// whose indexed value has changed counts as deleted.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class ScanWorkload: Workload, @unchecked Sendable {
    package enum Kind: Sendable {
        case plain, truncating, indexed, searched
    }

    private let recorder: HistoryRecorder<TableAction, TableResult>
    private let timestamps: ClientTimestamps
    private let table: String
    private let kind: Kind
    private let settlingMilliseconds: Int
    private var rowCount = 0
    /// The acknowledged rows that no client has tried to delete, ascending.
    private var deletable: [Int] = []

    private static let rowsPerPartition = 3
    /// Keeps scans short.
    private static let rowLimit = 500

    /// - Parameter settlingMilliseconds: how long a request may stay in flight.
    package init(_ clock: HistoryClock, _ kind: Kind, settlingMilliseconds: Int) {
        let name: String =
            switch kind {
            case .plain: "scanned"
            case .truncating: "emptied"
            case .indexed: "indexed"
            case .searched: "searched"
            }
        self.table = "sim.\(name)"
        self.recorder = HistoryRecorder("\(name) table", clock)
        self.timestamps = ClientTimestamps(clock)
        self.kind = kind
        self.settlingMilliseconds = settlingMilliseconds
    }

    package var schema: [String] {
        if kind == .searched {
            return [
                "CREATE TABLE \(table) (p int, c int, v text, PRIMARY KEY (p, c))",
                "CREATE INDEX ON \(table) (v) USING 'sai' WITH OPTIONS = {'index_analyzer': 'english'}",
            ]
        }
        let create = "CREATE TABLE \(table) (p int, c int, v bigint, PRIMARY KEY (p, c))"
        return kind == .indexed ? [create, "CREATE INDEX ON \(table) (v) USING 'sai'"] : [create]
    }

    /// The indexed value of the rows that scans must return.
    private static let indexedValue: Int64 = 7
    /// Each search matches the original texts of the rows, but not their replacements.
    private static let searches: [String] = [
        " WHERE v : 'swift nest'", " WHERE v : PHRASE 'nesting swifts'", " WHERE v : ANY 'swift martin'",
        " WHERE v : PREFIX 'swi ne'", " ORDER BY v BM25 OF 'swift martin' LIMIT 1000",
    ]

    /// The condition that the expected rows satisfy, or nil without an index.
    private var condition: String? { kind == .indexed ? "v = 7" : kind == .searched ? "v : 'swift'" : nil }

    private func value(of row: Int) -> any CQLEncodable {
        if kind == .searched { return "Nesting swifts" + String(repeating: " fly", count: row % 5) }
        return kind == .indexed ? ScanWorkload.indexedValue : Int64(row)
    }

    package func act(_ client: WorkloadClient) async {
        switch client.generator.below(100) {
        case 0..<70 where rowCount < ScanWorkload.rowLimit: await insert(client)
        case 70..<78 where !deletable.isEmpty: await delete(client)
        case 78..<80 where kind == .truncating && client.generator.oneIn(3): await truncate(client)
        case 80..<92: await scan(client)
        case 92..<96: await scanTokens(client)
        default: await count(client)
        }
    }

    package func finalRead(_ client: WorkloadClient) async -> Bool {
        let isSeen: Bool = await scan(client)
        return isSeen ? await count(client) : false
    }

    package func violations() -> [Violation] {
        let checker = ScanChecker(settlingMilliseconds: settlingMilliseconds)
        return checker.violation(recorder.history(of: 0), of: "table \(table)").map { [$0] } ?? []
    }

    // MARK: Changes

    private func insert(_ client: WorkloadClient) async {
        let row: Int = rowCount
        rowCount += 1
        let (p, c) = ScanWorkload.key(row)
        let answer = await change(
            .insert(row), "INSERT INTO \(table) (p, c, v) VALUES (?, ?, ?)",
            [p, c, value(of: row)], client)
        if case .done = answer { deletable.append(row) }
    }

    private func delete(_ client: WorkloadClient) async {
        let row: Int = deletable.remove(at: client.generator.below(deletable.count))
        let (p, c) = ScanWorkload.key(row)
        if condition != nil, client.generator.oneIn(2) {
            let other: any CQLEncodable = kind == .searched ? "An empty nest" : Int64(client.generator.below(5))
            let values: [(any CQLEncodable)?] = [other, p, c]
            _ = await change(.delete(row), "UPDATE \(table) SET v = ? WHERE p = ? AND c = ?", values, client)
            return
        }
        _ = await change(.delete(row), "DELETE FROM \(table) WHERE p = ? AND c = ?", [p, c], client)
    }

    private func truncate(_ client: WorkloadClient) async {
        _ = await change(.truncate, "TRUNCATE \(table)", [], client, isPrepared: false)
    }

    private func change(
        _ action: TableAction, _ text: String, _ values: [(any CQLEncodable)?], _ client: WorkloadClient,
        isPrepared: Bool = true
    ) async -> Attempt<QueryResult> {
        let node: Int = client.nextNode()
        let ticket = recorder.begin(0, action, client: client.number, node: node + 1)
        var options = QueryOptions(consistency: .quorum)
        // Use ordered timestamps, so that a deletion is newer than its row.
        options.timestamp = timestamps.nextInOrder()
        let answer = await client.send(text, values, options, to: node, isPrepared: isPrepared)
        recorder.settle([ticket], answer, .acknowledged)
        return answer
    }

    private static func key(_ row: Int) -> (p: Int32, c: Int32) {
        let (partition, clustering): (Int, Int) = row.quotientAndRemainder(dividingBy: rowsPerPartition)
        return (Int32(truncatingIfNeeded: partition), Int32(truncatingIfNeeded: clustering))
    }

    // MARK: Scans

    @discardableResult
    private func scan(_ client: WorkloadClient) async -> Bool {
        let filter: String
        if kind == .indexed {
            filter = [" WHERE v = 7", " WHERE v > 4", " WHERE v IN (7, 8) ALLOW FILTERING"][client.generator.below(3)]
        } else if kind == .searched {
            filter = client.generator.pick(ScanWorkload.searches)
        } else {
            filter = client.generator.oneIn(4) ? " WHERE v >= 0 ALLOW FILTERING" : ""
        }
        let size: Int32? = pageSize(client)
        let name: String = (size.map { "pages of \($0)" } ?? "one page") + filter
        let ticket = begin(.scan(name), client)
        let answer = await pages("SELECT p, c FROM \(table)" + filter, [], size, client)
        return end(ticket, [answer])
    }

    /// Reads the table by token ranges, as parallel scanners do.
    private func scanTokens(_ client: WorkloadClient) async {
        var bounds: [Int64] = (0..<(1 + client.generator.below(4))).map { _ in
            Int64(bitPattern: client.generator.next())
        }
        bounds = [Int64.min] + bounds.sorted() + [Int64.max]
        let size: Int32? = pageSize(client)
        let ticket = begin(.scan("\(bounds.count - 1) ranges of tokens"), client)
        var answers: [Attempt<[Int]>] = []
        for (low, high) in zip(bounds, bounds.dropFirst()) {
            answers.append(
                await pages(
                    "SELECT p, c FROM \(table) WHERE token(p) > ? AND token(p) <= ?"
                        + (condition.map { " AND " + $0 } ?? ""), [low, high], size, client))
        }
        end(ticket, answers)
    }

    @discardableResult
    private func count(_ client: WorkloadClient) async -> Bool {
        let ticket = begin(.scan("a count"), client)
        var options = QueryOptions(consistency: .quorum)
        options.pageSize = pageSize(client)
        let answer = await client.send(
            "SELECT count(*) FROM \(table)" + (condition.map { " WHERE " + $0 } ?? ""), [], options,
            to: client.nextNode())
        guard case .done(let result) = answer, let row = result.rows.first(where: { _ in true }),
            let count = try? row[0, as: Int64.self]
        else {
            recorder.forget([ticket], answer)
            return false
        }
        recorder.end(ticket, .count(Int(count)))
        return true
    }

    private func begin(
        _ action: TableAction, _ client: WorkloadClient
    ) -> HistoryRecorder<TableAction, TableResult>.Ticket {
        recorder.begin(0, action, client: client.number, node: 0)
    }

    private func pageSize(_ client: WorkloadClient) -> Int32? {
        let sizes: [Int32?] = [nil, 7, 20, 50, 100]
        // Use single-row pages only while there are few rows.
        return rowCount < 40 && client.generator.oneIn(3) ? 1 : client.generator.pick(sizes)
    }

    private func pages(
        _ text: String, _ values: [(any CQLEncodable)?], _ pageSize: Int32?, _ client: WorkloadClient
    ) async -> Attempt<[Int]> {
        var options = QueryOptions(consistency: .quorum)
        options.pageSize = pageSize
        var found: [Int] = []
        repeat {
            switch await client.send(text, values, options, to: client.nextNode()) {
            case .done(let result):
                for row in result.rows {
                    guard let p = try? row[0, as: Int32.self], let c = try? row[1, as: Int32.self] else {
                        return .unknown("a row without its key")
                    }
                    found.append(Int(p) * ScanWorkload.rowsPerPartition + Int(c))
                }
                options.pagingState = result.pagingState
            case .refused(let reason): return .refused(reason)
            case .unknown(let reason): return .unknown(reason)
            }
        } while options.pagingState != nil
        return .done(found)
    }

    @discardableResult
    private func end(
        _ ticket: HistoryRecorder<TableAction, TableResult>.Ticket, _ answers: [Attempt<[Int]>]
    ) -> Bool {
        var rows: [Int] = []
        for answer in answers {
            guard case .done(let found) = answer else {
                recorder.forget([ticket], answer)
                return false
            }
            rows += found
        }
        recorder.end(ticket, .rows(rows))
        return true
    }
}
