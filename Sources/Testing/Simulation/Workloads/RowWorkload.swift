import CQL
import DataModel
package import Driver
import Primitives

/// Clients that write, delete, read and scan rows of small partitions, at consistency levels whose quorums intersect.
///
/// In queue mode the partitions are long; see `RowWorkload+Queues`.
///
/// Every write has a unique timestamp from a clock that may be off by seconds, so timestamp order can differ from
/// arrival order.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class RowWorkload: Workload, @unchecked Sendable {
    let recorder: HistoryRecorder<RowAction, RowResult>
    let timestamps: ClientTimestamps
    private let shape: ClusterShape
    let partitionCount: Int
    let rowsPerPartition: Int
    let table: String
    /// Whether partitions also have a static row, which is numbered after the regular rows.
    let hasStatic: Bool
    /// Whether rows are inserted and deleted in runs.
    let isQueue: Bool
    /// By operation number, the domains that are guaranteed to see a write, or that a read queried.
    private var domains: [Int: Set<ReadDomain>] = [:]
    private var nextValue: Int64 = 0
    /// The write timestamp of each value.
    private var writeTimes: [Int64: Int64] = [:]
    private var readCount = 0
    private var finalReadings: [Int: [ReplicaReading]] = [:]

    package init(
        _ clock: HistoryClock, _ shape: ClusterShape, hasStatic: Bool, isQueue: Bool = false, partitionCount: Int = 6
    ) {
        self.recorder = HistoryRecorder(hasStatic ? "row beside static" : isQueue ? "row of a queue" : "row", clock)
        self.isQueue = isQueue
        self.rowsPerPartition = isQueue ? RowWorkload.rowsPerQueue : 4
        self.timestamps = ClientTimestamps(clock)
        self.shape = shape
        self.partitionCount = partitionCount
        self.hasStatic = hasStatic
        self.table = hasStatic ? "sim.sharing" : isQueue ? "sim.queues" : "sim.rows"
    }

    package var schema: [String] {
        let staticColumn: String = hasStatic ? ", s bigint static" : ""
        return ["CREATE TABLE \(table) (p int, c int, v bigint, pad text\(staticColumn), PRIMARY KEY (p, c))"]
    }

    package func act(_ client: WorkloadClient) async {
        let partition: Int = client.generator.below(partitionCount)
        if isQueue { return await actOnQueue(partition, client) }
        if hasStatic, client.generator.oneIn(3) { return await actOnStatic(partition, client) }
        let row: Int = client.generator.below(rowsPerPartition)
        switch client.generator.below(100) {
        case 0..<40: await write(partition, row, client)
        case 40..<47: await delete(partition, row...row, client)
        case 47..<50: await delete(partition, row...(rowsPerPartition - 1), client)
        case 50..<52: await delete(partition, nil, client)
        case 52..<80: await read(partition, row, client)
        case 80..<90: await scan(partition, pageSize: nil, client)
        case 90..<97: await scan(partition, pageSize: 2, client)
        default: await scan(nil, pageSize: client.generator.oneIn(2) ? 3 : nil, client)
        }
    }

    package func finalRead(_ client: WorkloadClient) async -> Bool {
        for partition in 0..<partitionCount {
            guard await scan(partition, pageSize: nil, client) else { return false }
        }
        return true
    }

    /// Reads every partition at ALL, so that read repair makes the replicas equal.
    package func repair(_ client: WorkloadClient) async -> Bool {
        for partition in 0..<partitionCount {
            guard await scan(partition, pageSize: nil, client, level: .all) else { return false }
        }
        return true
    }

    package func violations() -> [Violation] {
        var violations: [Violation] = []
        for key in recorder.keys {
            let subject = name(of: key)
            let history: RowHistory = recorder.history(of: key)
            let readings: [ReplicaReading] = finalReadings[key] ?? []
            var found: Violation?
            for domain in allDomains where found == nil {
                found = QuorumVisibilityChecker().violation(history.seen(by: domain, domains), of: subject)
            }
            found =
                found ?? DeletionChecker().violation(history, atTheEnd: readings, of: subject)
                ?? ReplicaAgreement().violation(readings, of: subject)
            if let found { violations.append(found) }
        }
        return violations
    }

    /// Records one replica's local contents of a partition, once the cluster is quiet.
    package func note(_ result: QueryResult, of partition: Int, heldBy node: Int) throws {
        let found: [Int: RowResult] = try rows(of: result)
        for row in 0..<rowsPerPartition + (hasStatic ? 1 : 0) {
            let key: Int = key(partition, row)
            finalReadings[key, default: []].append(ReplicaReading(node: node, result: found[key] ?? .absent))
        }
    }

    package func forgetReadings() {
        finalReadings = [:]
    }

    package var partitions: Range<Int> { 0..<partitionCount }

    /// The query that reads a partition from one replica.
    package var selectPartition: String { selectAll + " WHERE p = ?" }

    /// Returns a client's partition query. Every second one selects only plain columns, which the hot path serves.
    func nextSelection() -> String {
        readCount += 1
        return readCount % 2 == 0
            ? selectPartition : "SELECT p, c, v\(hasStatic ? ", s" : "") FROM \(table) WHERE p = ?"
    }

    private var selectAll: String {
        "SELECT p, c, v, writetime(v)\(hasStatic ? ", s, writetime(s)" : "") FROM \(table)"
    }

    func key(_ partition: Int, _ row: Int) -> Int { partition * (rowsPerPartition + 1) + row }

    private func name(of key: Int) -> String {
        let (partition, row): (Int, Int) = key.quotientAndRemainder(dividingBy: rowsPerPartition + 1)
        return "row \(partition)/\(row == rowsPerPartition ? "static" : "\(row)") of \(table)"
    }

    // MARK: Consistency levels

    private var allDomains: [ReadDomain] {
        [.cluster] + (shape.isDatacenterAware ? shape.datacenters.map { .datacenter($0) } : [])
    }

    /// A request's coordinator, its consistency level, and the domains whose quorums it intersects.
    struct RequestRoute {
        let node: Int
        /// The nodes that may coordinate later pages.
        let nodes: [Int]
        let level: Consistency
        let domains: Set<ReadDomain>
    }

    func chooseRoute(_ client: WorkloadClient, isRead: Bool) -> RequestRoute {
        let node: Int = client.nextNode()
        let allNodes = Array(0..<shape.nodeCount)
        guard shape.isDatacenterAware else {
            return RequestRoute(node: node, nodes: allNodes, level: .quorum, domains: [.cluster])
        }
        let datacenter: String = shape.locations[node].datacenter
        switch client.generator.below(4) {
        case 0: return RequestRoute(node: node, nodes: allNodes, level: .quorum, domains: [.cluster])
        case 1 where !isRead:
            return RequestRoute(node: node, nodes: allNodes, level: .eachQuorum, domains: Set(allDomains))
        default:
            return RequestRoute(
                node: node, nodes: shape.nodes(in: datacenter), level: .localQuorum, domains: [.datacenter(datacenter)])
        }
    }

    func begin(
        _ keys: [Int], _ action: RowAction, _ route: RequestRoute, _ client: WorkloadClient
    ) -> [HistoryRecorder<RowAction, RowResult>.Ticket] {
        keys.map { key in
            let ticket = recorder.begin(key, action, client: client.number, node: route.node + 1)
            domains[ticket.number] = route.domains
            return ticket
        }
    }

    // MARK: Changes

    func makeUniqueValue() -> Int64 {
        nextValue += 1
        return nextValue
    }

    private func write(_ partition: Int, _ row: Int, _ client: WorkloadClient) async {
        let value: Int64 = makeUniqueValue()
        let timestamp: Int64 = timestamps.next(client)
        let pad = String(repeating: "x", count: client.generator.below(200))
        let (p, c) = (Int32(truncatingIfNeeded: partition), Int32(truncatingIfNeeded: row))
        let isInsert: Bool = client.generator.oneIn(2)
        let text: String =
            isInsert
            ? "INSERT INTO \(table) (v, pad, p, c) VALUES (?, ?, ?, ?)"
            : "UPDATE \(table) SET v = ?, pad = ? WHERE p = ? AND c = ?"
        await change(
            [key(partition, row)], .write(value: value, timestamp: timestamp), text, [value, pad, p, c], timestamp,
            client)
    }

    /// - Parameter rows: the rows to delete, or nil for the entire partition.
    private func delete(_ partition: Int, _ rows: ClosedRange<Int>?, _ client: WorkloadClient) async {
        let timestamp: Int64 = timestamps.next(client)
        let keys: [Int] = (rows ?? 0...(rowsPerPartition - (hasStatic ? 0 : 1))).map { key(partition, $0) }
        var text = "DELETE FROM \(table) WHERE p = ?"
        var values: [(any CQLEncodable)?] = [Int32(truncatingIfNeeded: partition)]
        if let rows {
            values.append(Int32(truncatingIfNeeded: rows.lowerBound))
            if rows.count == 1 {
                text += " AND c = ?"
            } else if rows.upperBound == rowsPerPartition - 1 {
                text += " AND c >= ?"
            } else {
                text += " AND c >= ? AND c <= ?"
                values.append(Int32(truncatingIfNeeded: rows.upperBound))
            }
        }
        await change(keys, .delete(timestamp: timestamp), text, values, timestamp, client)
    }

    func change(
        _ keys: [Int], _ action: RowAction, _ text: String, _ values: [(any CQLEncodable)?], _ timestamp: Int64,
        _ client: WorkloadClient
    ) async {
        let route: RequestRoute = chooseRoute(client, isRead: false)
        let tickets = begin(keys, action, route, client)
        if case .write(let value, _) = action { writeTimes[value] = timestamp }
        var options = QueryOptions(consistency: route.level)
        options.timestamp = timestamp
        let isPrepared: Bool = !client.generator.oneIn(8)
        recorder.settle(
            tickets, await client.send(text, values, options, to: route.node, isPrepared: isPrepared), .acknowledged)
    }

    /// Changes or reads the static row, or deletes a range of regular rows.
    private func actOnStatic(_ partition: Int, _ client: WorkloadClient) async {
        let p = Int32(truncatingIfNeeded: partition)
        let staticKey: Int = key(partition, rowsPerPartition)
        let value: Int64 = makeUniqueValue()
        let row: Int = client.generator.below(rowsPerPartition)
        switch client.generator.below(20) {
        case 0..<5:
            let timestamp: Int64 = timestamps.next(client)
            await change(
                [staticKey], .write(value: value, timestamp: timestamp), "UPDATE \(table) SET s = ? WHERE p = ?",
                [value, p],
                timestamp, client)
        case 5..<8:
            let timestamp: Int64 = timestamps.next(client)
            await change(
                [staticKey, key(partition, row)], .write(value: value, timestamp: timestamp),
                "INSERT INTO \(table) (p, c, v, s) VALUES (?, ?, ?, ?)",
                [p, Int32(truncatingIfNeeded: row), value, value], timestamp, client)
        case 8:
            let timestamp: Int64 = timestamps.next(client)
            await change(
                [staticKey], .delete(timestamp: timestamp), "DELETE s FROM \(table) WHERE p = ?", [p], timestamp, client
            )
        case 9..<11:
            await delete(partition, row...max(row, client.generator.below(rowsPerPartition)), client)
        default:
            let selection: String = client.generator.oneIn(2) ? "DISTINCT p, s, writetime(s)" : "p, s, writetime(s)"
            await readStatic(partition, "SELECT \(selection) FROM \(table) WHERE p = ? LIMIT 1", client)
        }
    }

    // MARK: Reads

    private func readStatic(_ partition: Int, _ text: String, _ client: WorkloadClient) async {
        let route: RequestRoute = chooseRoute(client, isRead: true)
        let tickets = begin([key(partition, rowsPerPartition)], .read, route, client)
        let answer = await client.send(
            text, [Int32(truncatingIfNeeded: partition)], QueryOptions(consistency: route.level), to: route.node)
        guard case .done(let result) = answer else { return recorder.forget(tickets, answer) }
        var found = RowResult.absent
        if let row = result.rows.first(where: { _ in true }), let value = try? row[1, as: Int64.self],
            let timestamp = try? row[2, as: Int64.self]
        {
            found = .found(value: value, timestamp: timestamp)
        }
        for ticket in tickets { recorder.end(ticket, found) }
    }

    private func read(_ partition: Int, _ row: Int, _ client: WorkloadClient) async {
        let route: RequestRoute = chooseRoute(client, isRead: true)
        let tickets = begin([key(partition, row)], .read, route, client)
        let values: [(any CQLEncodable)?] = [Int32(truncatingIfNeeded: partition), Int32(truncatingIfNeeded: row)]
        let answer = await client.send(
            nextSelection() + " AND c = ?", values, QueryOptions(consistency: route.level), to: route.node)
        guard case .done(let result) = answer, let found = try? rows(of: result) else {
            return recorder.forget(tickets, answer)
        }
        for ticket in tickets { recorder.end(ticket, found[ticket.key] ?? .absent) }
    }

    /// Reads a partition or the entire table page by page, each page from any node.
    ///
    /// - Returns: whether all pages were received.
    @discardableResult
    func scan(
        _ partition: Int?, pageSize: Int32?, _ client: WorkloadClient, level requestedLevel: Consistency? = nil
    ) async -> Bool {
        var route: RequestRoute = chooseRoute(client, isRead: true)
        if let requestedLevel {
            route = RequestRoute(node: route.node, nodes: route.nodes, level: requestedLevel, domains: Set(allDomains))
        }
        let rowCount: Int = rowsPerPartition + (hasStatic ? 1 : 0)
        let keys: [Int] = (partition.map { $0...$0 } ?? 0...(partitionCount - 1)).flatMap { partition in
            (0..<rowCount).map { key(partition, $0) }
        }
        let tickets = begin(keys, .read, route, client)
        var options = QueryOptions(consistency: route.level)
        options.pageSize = pageSize
        let text: String = partition == nil ? selectAll : nextSelection()
        let values: [(any CQLEncodable)?] = partition.map { [Int32(truncatingIfNeeded: $0)] } ?? []
        var found: [Int: RowResult] = [:]
        var failure: String?
        var node: Int = route.node
        repeat {
            switch await client.send(text, values, options, to: node) {
            case .done(let result):
                do {
                    found.merge(try rows(of: result)) { first, _ in first }
                } catch { failure = "\(error)" }
                options.pagingState = result.pagingState
            case .refused(let reason), .unknown(let reason): failure = reason
            }
            node = client.nextNode(in: route.nodes)
        } while failure == nil && options.pagingState != nil
        for ticket in tickets {
            if let failure {
                recorder.forget(ticket, because: failure)
            } else {
                recorder.end(ticket, found[ticket.key] ?? .absent)
            }
        }
        return failure == nil
    }

    /// Returns the result for each row in a response.
    func rows(of result: QueryResult) throws -> [Int: RowResult] {
        var found: [Int: RowResult] = [:]
        let hasTimes: Bool = result.rows.columns.count > (hasStatic ? 4 : 3)
        for row in result.rows {
            /// A value that was never written gets a timestamp that was never used.
            func time(of value: Int64, at columnIndex: Int) throws -> Int64? {
                hasTimes ? try row[columnIndex, as: Int64.self] : writeTimes[value] ?? 0
            }
            guard let p = try row["p", as: Int32.self] else {
                throw ClientError.malformedResponse("a row without its key")
            }
            if hasStatic, let value = try row["s", as: Int64.self], let timestamp = try time(of: value, at: 5) {
                found[key(Int(p), rowsPerPartition)] = .found(value: value, timestamp: timestamp)
            }
            // A partition with only a static row returns it without a clustering key.
            guard let c = try row["c", as: Int32.self] else {
                if hasStatic { continue }
                throw ClientError.malformedResponse("a row without its key")
            }
            guard let value = try row["v", as: Int64.self], let timestamp = try time(of: value, at: 3) else {
                throw ClientError.malformedResponse("a row without its values: \(row.literal(at: 2))")
            }
            found[key(Int(p), Int(c))] = .found(value: value, timestamp: timestamp)
        }
        return found
    }
}
