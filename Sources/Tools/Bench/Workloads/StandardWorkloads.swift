import CQL
import LoadGeneration

/// The built-in workloads.
extension WorkloadPlan {
    /// The number of rows that share an indexed value.
    private static let groupRows: UInt64 = 10
    /// The number of rows that one scan or slice request reads.
    private static let scanRows = 1_000
    private static let sliceRows = 20
    private static let builtInTableNames: Set<String> = [
        "usertable", "wide", "series", "counts", "versions", "people", "bank_accounts", "inbox_messages",
    ]

    static func isBenchmarkTable(_ table: String) -> Bool {
        builtInTableNames.contains(table) || table.hasPrefix("kv") && Int(table.dropFirst(2)) != nil
    }

    /// - Throws: `BenchError` for the user-defined workloads.
    init(standard plan: BenchPlan) throws(BenchError) {
        switch plan.workload {
        case .read, .write, .mixed, .large: self = Self.keyValue(plan)
        case .batch: self = Self.batches(plan)
        case .scan: self = Self.scans(plan)
        case .ycsbA, .ycsbB, .ycsbC, .ycsbD, .ycsbE, .ycsbF: self = Self.ycsb(plan)
        case .wide: self = Self.wideRows(plan)
        case .series: self = Self.timeSeries(plan)
        case .counter: self = Self.counters(plan)
        case .conditional: self = Self.conditions(plan)
        case .bank: self = BankWorkload.plan(plan, creatingKeyspace: Self.keyspace(plan))
        case .index: self = Self.lookUps(plan)
        case .inbox: self = InboxWorkload.plan(plan, creatingKeyspace: Self.keyspace(plan))
        case .user, .query: throw BenchError("The workload \(plan.workload.rawValue) has no tables of its own.")
        }
    }

    private static func keyspace(_ plan: BenchPlan) -> String {
        "CREATE KEYSPACE IF NOT EXISTS \"\(plan.keyspace)\" WITH replication = "
            + "{'class': 'SimpleStrategy', 'replication_factor': \(plan.replicationFactor ?? 1)}"
    }

    /// Mixes a read and a write according to the plan's read percentage.
    private static func mixed(_ plan: BenchPlan, _ read: OperationPlan, _ write: OperationPlan) -> [OperationPlan] {
        var (read, write) = (read, write)
        (read.share, write.share) = (Double(plan.readShare), Double(100 - plan.readShare))
        return [read, write].filter { $0.share > 0 }
    }

    // MARK: Key-value

    private static func keyValue(_ plan: BenchPlan) -> WorkloadPlan {
        let names: [String] = (0..<plan.columnCount).map { "c\($0)" }
        let table = "kv\(names.count)"
        let qualified = "\"\(plan.keyspace)\".\(table)"
        let list: String = names.joined(separator: ", ")
        let markers: String = [String](repeating: "?", count: names.count + 1).joined(separator: ", ")
        var values: [String: MarkerSource] = ["key": .rowKey, "[timestamp]": .number(.carried(plus: 0))]
        for (index, name) in names.enumerated() {
            let count: Int = plan.valueSize
            values[name] = plan.isVerified ? .verified(count, index: index) : .bytes(count, index: index)
        }
        let insert = StatementPlan(
            "INSERT INTO \(qualified) (key, \(list)) VALUES (\(markers))"
                + (plan.isVerified ? " USING TIMESTAMP ?" : ""),
            values, verified: 0..<names.count)
        let write = OperationPlan(name: "write", share: 1, statements: [insert])
        let read = OperationPlan(
            name: "read", share: 1,
            statements: [StatementPlan("SELECT \(list) FROM \(qualified) WHERE key = ?", values)],
            resultKind: .rows)
        let columns: String = names.map { "\($0) blob" }.joined(separator: ", ")
        return WorkloadPlan(
            name: plan.workload.rawValue,
            schema: [keyspace(plan), "CREATE TABLE IF NOT EXISTS \(qualified) (key blob PRIMARY KEY, \(columns))"],
            keyspace: plan.keyspace, table: table, preloadOperation: write, verifyOperation: read,
            operations: mixed(plan, read, write),
            needsRows: plan.readShare > 0,
            verifiedColumns: names.count)
    }

    private static func batches(_ plan: BenchPlan) -> WorkloadPlan {
        var workload: WorkloadPlan = keyValue(plan)
        guard var write = workload.preloadOperation else { return workload }
        write.name = "batch"
        write.form = .batch(BatchPlan(type: .logged, partitions: .fixed(Int64(plan.batchSize)), rows: .all))
        workload.operations = [write]
        workload.needsRows = false
        return workload
    }

    private static func scans(_ plan: BenchPlan) -> WorkloadPlan {
        var workload: WorkloadPlan = keyValue(plan)
        workload.needsRows = true
        let text = "SELECT * FROM \"\(plan.keyspace)\".\(workload.table) WHERE token(key) >= ? LIMIT \(scanRows)"
        workload.operations = [
            OperationPlan(
                name: "scan", share: 1, statements: [StatementPlan(text, ["partition key token": .number(.token)])],
                resultKind: .page)
        ]
        return workload
    }

    // MARK: YCSB's core workloads

    private static func ycsb(_ plan: BenchPlan) -> WorkloadPlan {
        let names: [String] = (0..<plan.columnCount).map { "field\($0)" }
        let table = "\"\(plan.keyspace)\".usertable"
        let list: String = names.joined(separator: ", ")
        let timestampClause: String = plan.isVerified ? " USING TIMESTAMP ?" : ""
        var values: [String: MarkerSource] = [
            "y_id": .ycsbKey, "[timestamp]": .number(.carried(plus: 0)), "[limit]": .number(.drawn(.uniform(1...100))),
            "partition key token": .number(.token),
        ]
        for (index, name) in names.enumerated() {
            let count: Int = plan.valueSize
            values[name] = plan.isVerified ? .verified(count, index: index) : .text(count, index: index)
        }
        let markers: String = [String](repeating: "?", count: names.count + 1).joined(separator: ", ")
        let insert = OperationPlan(
            name: "insert", share: 0.05,
            statements: [
                StatementPlan(
                    "INSERT INTO \(table) (y_id, \(list)) VALUES (\(markers))\(timestampClause)", values,
                    verified: 0..<names.count)
            ],
            insertsRows: true)
        let read = OperationPlan(
            name: "read", share: 0.5,
            statements: [StatementPlan("SELECT \(list) FROM \(table) WHERE y_id = ?", values)], resultKind: .rows)
        let update = OperationPlan(
            name: "update", share: 0.5,
            statements: names.enumerated().map { index, name in
                StatementPlan(
                    "UPDATE \(table)\(timestampClause) SET \(name) = ? WHERE y_id = ?", values,
                    verified: index..<(index + 1))
            })
        let scan = StatementPlan("SELECT * FROM \(table) WHERE token(y_id) >= ? LIMIT ?", values)
        let operations: [OperationPlan] = ycsbShares(
            plan.workload, read: read, update: update, insert: insert, scan: scan)
        var preloadOperation: OperationPlan = insert
        preloadOperation.insertsRows = false
        let columns: String = names.map { "\($0) varchar" }.joined(separator: ", ")
        return WorkloadPlan(
            name: plan.workload.rawValue,
            schema: [keyspace(plan), "CREATE TABLE IF NOT EXISTS \(table) (y_id varchar PRIMARY KEY, \(columns))"],
            keyspace: plan.keyspace, table: "usertable", preloadOperation: preloadOperation, verifyOperation: read,
            operations: operations,
            verifiedColumns: names.count)
    }

    private static func ycsbShares(
        _ workload: BenchPlan.Workload, read: OperationPlan, update: OperationPlan, insert: OperationPlan,
        scan: StatementPlan
    ) -> [OperationPlan] {
        func weighted(_ plan: OperationPlan, _ share: Double) -> OperationPlan {
            var changed: OperationPlan = plan
            changed.share = share
            return changed
        }
        switch workload {
        case .ycsbB: return [weighted(read, 0.95), weighted(update, 0.05)]
        case .ycsbC: return [weighted(read, 1)]
        case .ycsbD: return [weighted(read, 0.95), insert]
        case .ycsbE:
            return [OperationPlan(name: "scan", share: 0.95, statements: [scan], resultKind: .page), insert]
        case .ycsbF:
            var readModifyWrite: OperationPlan = read
            readModifyWrite.name = "read-modify-write"
            readModifyWrite.following = [update]
            return [read, readModifyWrite]
        default: return [read, update]
        }
    }

    // MARK: Wide partitions

    private static func wideRows(_ plan: BenchPlan) -> WorkloadPlan {
        let table = "\"\(plan.keyspace)\".wide"
        let values: [String: MarkerSource] = [
            "key": .number(.row), "place": .number(.rowIndex), "value": .bytes(plan.valueSize, index: 0),
        ]
        let write = OperationPlan(
            name: "write", share: 1,
            statements: [StatementPlan("INSERT INTO \(table) (key, place, value) VALUES (?, ?, ?)", values)])
        let text = "SELECT place, value FROM \(table) WHERE key = ? AND place >= ? LIMIT \(sliceRows)"
        let slice = OperationPlan(name: "slice", share: 1, statements: [StatementPlan(text, values)], resultKind: .rows)
        return WorkloadPlan(
            name: "wide",
            schema: [
                keyspace(plan),
                "CREATE TABLE IF NOT EXISTS \(table) (key bigint, place int, value blob, PRIMARY KEY (key, place))",
            ],
            keyspace: plan.keyspace, table: "wide", preloadOperation: write, operations: mixed(plan, slice, write),
            needsRows: plan.readShare > 0,
            shape: PartitionShape([.fixed(Int64(plan.partitionRows))]))
    }

    private static func timeSeries(_ plan: BenchPlan) -> WorkloadPlan {
        let table = "\"\(plan.keyspace)\".series"
        let values: [String: MarkerSource] = [
            "sensor": .number(.row), "day": .number(.today), "at": .number(.now),
            "value": .bytes(plan.valueSize, index: 0),
        ]
        let append = OperationPlan(
            name: "append", share: 1,
            statements: [StatementPlan("INSERT INTO \(table) (sensor, day, at, value) VALUES (?, ?, ?, ?)", values)])
        let text = "SELECT at, value FROM \(table) WHERE sensor = ? AND day = ? LIMIT \(sliceRows)"
        let latest = OperationPlan(
            name: "latest", share: 1, statements: [StatementPlan(text, values)], resultKind: .rows)
        return WorkloadPlan(
            name: "series",
            schema: [
                keyspace(plan),
                "CREATE TABLE IF NOT EXISTS \(table) (sensor bigint, day date, at timestamp, value blob, "
                    + "PRIMARY KEY ((sensor, day), at)) WITH CLUSTERING ORDER BY (at DESC) AND compaction = "
                    + "{'class': 'TimeWindowCompactionStrategy', 'compaction_window_unit': 'DAYS', "
                    + "'compaction_window_size': '1'}",
            ],
            keyspace: plan.keyspace, table: "series", preloadOperation: append, operations: mixed(plan, latest, append),
            needsRows: plan.readShare > 0)
    }

    // MARK: Counters, conditions, indexes

    private static func counters(_ plan: BenchPlan) -> WorkloadPlan {
        let table = "\"\(plan.keyspace)\".counts"
        let values: [String: MarkerSource] = ["key": .number(.row)]
        let increment = OperationPlan(
            name: "increment", share: 1,
            statements: [StatementPlan("UPDATE \(table) SET hits = hits + 1 WHERE key = ?", values)])
        let read = OperationPlan(
            name: "read", share: 1, statements: [StatementPlan("SELECT hits FROM \(table) WHERE key = ?", values)],
            resultKind: .rows)
        return WorkloadPlan(
            name: "counter",
            schema: [keyspace(plan), "CREATE TABLE IF NOT EXISTS \(table) (key bigint PRIMARY KEY, hits counter)"],
            keyspace: plan.keyspace, table: "counts", preloadOperation: increment,
            operations: mixed(plan, read, increment),
            needsRows: plan.readShare > 0)
    }

    /// Compare-and-set: reads a row and updates it if its version is unchanged.
    private static func conditions(_ plan: BenchPlan) -> WorkloadPlan {
        let table = "\"\(plan.keyspace)\".versions"
        let values: [String: MarkerSource] = [
            "key": .number(.row), "version": .number(.carried(plus: 1)), "version 2": .number(.carried(plus: 0)),
            "value": .bytes(plan.valueSize, index: 0),
        ]
        let change = OperationPlan(
            name: "change", share: 1,
            statements: [
                StatementPlan("UPDATE \(table) SET version = ?, value = ? WHERE key = ? IF version = ?", values)
            ],
            resultKind: .applied)
        let read = OperationPlan(
            name: "compare-and-set", share: 1,
            statements: [StatementPlan("SELECT version FROM \(table) WHERE key = ?", values)], resultKind: .rows,
            following: [change], isSerial: true)
        let first = StatementPlan("INSERT INTO \(table) (key, version, value) VALUES (?, ?, ?)", values)
        return WorkloadPlan(
            name: "conditional",
            schema: [
                keyspace(plan),
                "CREATE TABLE IF NOT EXISTS \(table) (key bigint PRIMARY KEY, version bigint, value blob)",
            ],
            keyspace: plan.keyspace, table: "versions",
            preloadOperation: OperationPlan(name: "write", share: 1, statements: [first]), operations: [read])
    }

    private static func lookUps(_ plan: BenchPlan) -> WorkloadPlan {
        let table = "\"\(plan.keyspace)\".people"
        let cities: UInt64 = max(1, UInt64(plan.rowCount) / groupRows)
        let values: [String: MarkerSource] = [
            "id": .number(.row), "city": .number(.group(of: cities)), "name": .text(plan.valueSize, index: 0),
        ]
        let write = OperationPlan(
            name: "write", share: 1,
            statements: [StatementPlan("INSERT INTO \(table) (id, city, name) VALUES (?, ?, ?)", values)])
        let lookUp = OperationPlan(
            name: "look-up", share: 1,
            statements: [StatementPlan("SELECT id, name FROM \(table) WHERE city = ?", values)], resultKind: .rows)
        return WorkloadPlan(
            name: "index",
            schema: [
                keyspace(plan), "CREATE TABLE IF NOT EXISTS \(table) (id bigint PRIMARY KEY, city bigint, name text)",
                "CREATE INDEX IF NOT EXISTS people_city ON \(table) (city)",
            ],
            keyspace: plan.keyspace, table: "people", preloadOperation: write, operations: mixed(plan, lookUp, write),
            needsRows: plan.readShare > 0)
    }
}
