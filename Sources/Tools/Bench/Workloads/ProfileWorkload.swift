import CQL
import DataModel
import Driver
import LoadGeneration

/// The workload that a profile describes. Its table must already exist.
struct ProfileWorkload {
    private let profile: LoadProfile
    private let plan: BenchPlan
    private let columns: [TableColumn]
    let shape: PartitionShape
    var layoutWarnings: [String] = []

    /// - Parameter hasLegacyLayout: see `RowLayout`.
    init(_ profile: LoadProfile, _ plan: BenchPlan, columns: [TableColumn], hasLegacyLayout: Bool = false) {
        self.profile = profile
        self.plan = plan
        self.columns = columns
        var keys: [StressValues] = []
        if !hasLegacyLayout, profile.standardTable == nil,
            let multiplier = plan.generator.multiplier(revisitCount: plan.revisitCount)
        {
            keys = columns.filter { $0.kind == "partition_key" }.map { key in
                // The type does not affect which partition numbers share a key.
                StressValues(
                    name: key.name, type: .bigint, profile.columns[key.name] ?? ColumnDistributions(),
                    origin: .partitionNumber(multiplier: multiplier))
            }
        }
        self.shape = PartitionShape(
            columns.filter { $0.kind == "clustering" }.map { profile.columns[$0.name]?.cluster ?? .fixed(1) },
            sharedKeys: SharedKeys(keys, highestNumber: plan.highestPartitionNumber), usesSequences: !keys.isEmpty)
    }

    /// Combines this profile with `others`, whose operations are named `specname.operation`.
    func workload(with others: [ProfileWorkload]) throws(BenchError) -> WorkloadPlan {
        let all: [ProfileWorkload] = [self] + others
        let shares: [OperationShare] = plan.operations.isEmpty ? [OperationShare("insert", 1)] : plan.operations
        var operations: [OperationPlan] = []
        for share in shares {
            let owner: ProfileWorkload = all.first { share.name.hasPrefix($0.profile.name + ".") } ?? self
            let name: String = String(share.name.trimmingPrefix(owner.profile.name + "."))
            if (["insert"] + owner.profile.queryNames).count(where: { $0 == name }) > 1 {
                throw BenchError("The profile has two operations named \(name): rename the query.")
            }
            guard var operation = owner.operation(name) else {
                let known: [String] = all.flatMap { each in
                    (["insert"] + each.profile.queryNames).map { others.isEmpty ? $0 : "\(each.profile.name).\($0)" }
                }
                throw BenchError("The profile has no operation \(share.name): use \(known.joined(separator: ", ")).")
            }
            (operation.name, operation.share) = (share.name, share.weight)
            (operation.keyspace, operation.shape) = (owner.profile.keyspace, owner.shape)
            operations.append(operation)
        }
        var preloadOperation: OperationPlan = insert
        preloadOperation.form = .single
        return WorkloadPlan(
            name: "user " + all.map(\.profile.table).joined(separator: ", "), schema: [], keyspace: profile.keyspace,
            table: profile.table, usesKeyspace: true, preloadOperation: preloadOperation, operations: operations,
            needsRows: operations.contains { $0.resultKind.isRows }, population: plan.population, shape: shape,
            warnings: all.flatMap { $0.warnings + $0.shapeWarnings + $0.layoutWarnings },
            truncations: plan.truncates ? all.map(\.truncation) : [])
    }

    /// Whether any clustering column takes consecutive values of a `seq` population.
    var hasConsecutiveValues: Bool {
        columns.contains { column in
            guard case .clustering(let values, let level, _, _) = source(column.name, .bigint) else { return false }
            return profile.columns[column.name]?.population.isSequence == true
                && shape.isConsecutive(values, level: level)
        }
    }

    /// Whether the legacy and current layouts can generate different rows.
    var dependsOnLayout: Bool { hasConsecutiveValues || shape.hasSharedKeys }

    /// Reads one row: its primary key, then the regular columns other than counters.
    var rowSelection: String {
        let keys: [String] = names("partition_key") + names("clustering")
        let others: [String] = columns.contains { $0.type == "counter" } ? [] : names("regular")
        return "SELECT \((keys + others).joined(separator: ", ")) FROM \(CQLIdentifier.quoted(profile.table)) WHERE "
            + keys.map { "\($0) = ?" }.joined(separator: " AND ")
    }

    /// Returns what an insert writes to these columns.
    func values(of columns: [ColumnSpecification]) -> [MarkerValue] {
        columns.map { MarkerValue(source($0.name, $0.type), type: $0.type) }
    }

    private var truncation: String {
        "TRUNCATE \(CQLIdentifier.quoted(profile.keyspace)).\(CQLIdentifier.quoted(profile.table))"
    }

    /// The martlet generator cannot change, because it must find the rows of existing tables.
    private var shapeWarnings: [String] {
        func populations(_ kind: String) -> [ValueDistribution] {
            columns.filter { $0.kind == kind }.map {
                profile.columns[$0.name]?.population ?? ColumnValues.defaultPopulation
            }
        }
        let keyCount: Double = populations("partition_key").reduce(1) { $0 * Double($1.maximum - $1.minimum + 1) }
        let clustering: [ValueDistribution] = populations("clustering")
        let (highest, limit): (Double, Double) = (Double(plan.highestPartitionNumber), Double(SharedKeys.numberLimit))
        if plan.generator != .martlet, !clustering.isEmpty, highest > limit,
            (limit / 10...highest * 10).contains(keyCount)
        {
            return [
                "Partitions of \(profile.table) may be larger than cluster specifies, because keys repeat among the "
                    + "partition numbers above \(SharedKeys.numberLimit). Use a larger key population."
            ]
        }
        guard plan.generator == .martlet, !clustering.isEmpty,
            keyCount <= Double(plan.rowCount) || clustering.contains(where: \.isSequence)
        else { return [] }
        return [
            "With these populations, the partitions of \(profile.table) may not have the size that the profile's "
                + "'cluster' setting specifies. Use the cassandra generator instead of the martlet generator."
        ]
    }

    /// Not errors, because cassandra-stress accepts such profiles.
    private var warnings: [String] {
        let names: [String] = columns.map(\.name)
        return profile.columns.keys.sorted().filter { !names.contains($0) }.map { name in
            "The column specification of \"\(name)\" has no effect: the columns of \(profile.table) are "
                + "\(names.joined(separator: ", "))."
        }
    }

    /// What a read of a predefined table must return.
    private var expected: [MarkerValue]? {
        guard plan.validatesReads, let table = profile.standardTable else { return nil }
        return table.isCounter
            ? [] : table.columns.map { MarkerValue(source($0, .blob), type: .blob) }
    }

    private func operation(_ name: String) -> OperationPlan? {
        if name == "insert" { return insert }
        if let query = profile.queries.first(where: { $0.name == name }) {
            var statement = StatementPlan(query.text, Self.defaultNumbers)
            statement.others = { source($0.name, $0.type, draw: query.isMultiRow ? $1 : nil) }
            return OperationPlan(
                name: name, share: 1, statements: [statement], resultKind: OperationPlan.ResultKind(of: query.text),
                expected: expected)
        }
        guard let query = profile.rangeQueries.first(where: { $0.name == name }) else { return nil }
        let key: String = names("partition_key").joined(separator: ", ")
        let text = "SELECT \(query.columns) FROM \(CQLIdentifier.quoted(profile.table)) WHERE token(\(key)) >= ?"
        return OperationPlan(
            name: name, share: 1, statements: [StatementPlan(text, ["partition key token": .number(.token)])],
            resultKind: .page, pageSize: query.pageSize)
    }

    /// The default values of markers that belong to no column.
    static let defaultNumbers: [String: MarkerSource] = [
        "[limit]": .number(.fixed(100)), "[ttl]": .number(.fixed(86_400)),
        "[per_partition_limit]": .number(.fixed(100)), "[timestamp]": .number(.nowMicroseconds),
        "partition key token": .number(.token),
    ]

    func names(_ kind: String) -> [String] {
        columns.filter { $0.kind == kind }.map { CQLIdentifier.quoted($0.name) }
    }

    /// Sets all columns of a row. Counters, sets and lists are added to instead.
    private var insert: OperationPlan {
        let table: String = CQLIdentifier.quoted(profile.table)
        let keys: [String] = names("partition_key") + names("clustering")
        let others: [TableColumn] = columns.filter { !["partition_key", "clustering"].contains($0.kind) }
        var text: String
        if others.isEmpty {
            let markers: String = keys.map { _ in "?" }.joined(separator: ", ")
            text = "INSERT INTO \(table) (\(keys.joined(separator: ", "))) VALUES (\(markers))"
        } else {
            let changes: [String] = others.map { column in
                let name: String = CQLIdentifier.quoted(column.name)
                let isAdded: Bool =
                    column.type == "counter" || ["set<", "list<"].contains(where: column.type.hasPrefix)
                return "\(name) = " + (isAdded ? "\(name) + ?" : "?")
            }
            let using: String = profile.standardTable?.timestamp.map { " USING TIMESTAMP \($0)" } ?? ""
            text =
                "UPDATE \(table)\(using) SET \(changes.joined(separator: ", ")) WHERE "
                + keys.map { "\($0) = ?" }.joined(separator: " AND ")
        }
        if let condition = profile.condition { text += " \(condition)" }
        var statement = StatementPlan(text)
        statement.others = { marker, _ in source(marker.name, marker.type) }
        var batch: BatchPlan = profile.insert
        if columns.contains(where: { $0.type == "counter" }) { batch.type = .counter }
        return OperationPlan(
            name: "insert", share: 1, statements: [statement], form: .batch(batch),
            resultKind: profile.condition == nil ? .done : .applied)
    }

    private func source(_ name: String, _ type: CQLType, draw: Int? = nil) -> MarkerSource {
        let column: ColumnDistributions = profile.columns[name] ?? ColumnDistributions()
        let isKey: Bool = columns.contains { $0.name == name && $0.kind == "partition_key" }
        if let table = profile.standardTable, table.isCounter, !isKey { return .number(.drawn(table.increment)) }
        if let multiplier = plan.generator.multiplier(revisitCount: plan.revisitCount) {
            if let table = profile.standardTable {
                let key: StressKey = StressKey(byteCount: Int(table.keySize), multiplier: multiplier)
                return isKey
                    ? .stressKey(key) : .stress(StressValues(name: name, type: type, column, origin: .key(key)))
            }
            if isKey {
                return .stress(
                    StressValues(name: name, type: type, column, origin: .partitionNumber(multiplier: multiplier)))
            }
        }
        let values: ColumnValues = ColumnValues(
            name: name, type: type, size: column.size, population: column.population)
        if isKey { return .partition(values) }
        let clustering: [String] = columns.filter { $0.kind == "clustering" }.map(\.name)
        guard let level = clustering.firstIndex(of: name) else { return .row(values, shape) }
        return .clustering(values, level: level, shape, draw: draw)
    }
}
