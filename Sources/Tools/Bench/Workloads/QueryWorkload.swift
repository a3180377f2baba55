import CQL
import DataModel
import Driver
import LoadGeneration

/// Runs the user's statements on existing tables, with values sampled from their rows.
struct QueryWorkload {
    /// The number of sampled rows, and the number of ring positions that they are read from.
    private static let sampleRows = 10_000
    private static let sampleTokenCount = 25

    private let plan: BenchPlan
    private let control: CQLConnection

    init(_ plan: BenchPlan, _ control: CQLConnection) {
        self.plan = plan
        self.control = control
    }

    func workload() async throws -> WorkloadPlan {
        let keyspaceExists: Bool = try await !control.query(
            "SELECT keyspace_name FROM system_schema.keyspaces WHERE keyspace_name = ?", values: [plan.keyspace]
        ).rows.isEmpty
        if keyspaceExists { _ = try await control.query("USE \(CQLIdentifier.quoted(plan.keyspace))") }
        var operations: [OperationPlan] = []
        var qualifiedName: (keyspace: String, table: String) = (plan.keyspace, "")
        for (index, text) in plan.statements.enumerated() {
            let name = "query\(index + 1)"
            let share: Double = plan.operations.isEmpty ? 1 : plan.operations.first { $0.name == name }?.weight ?? 0
            let prepared: PreparedStatement
            do {
                prepared = try await control.prepare(text)
            } catch let error as CQLError {
                throw BenchError("The server refused \"\(text)\": \(error.message)")
            }
            var statement = StatementPlan(text, ProfileWorkload.defaultNumbers)
            if let first = prepared.markers.columns.first {
                qualifiedName = (first.keyspace, first.table)
                try await sample(prepared.markers.columns, into: &statement)
            } else if qualifiedName.table.isEmpty, let first = prepared.resultColumns.first {
                qualifiedName = (first.keyspace, first.table)
            }
            if share > 0 {
                operations.append(
                    OperationPlan(
                        name: name, share: share, statements: [statement],
                        resultKind: OperationPlan.ResultKind(of: text), keyspace: plan.keyspace)
                )
            }
        }
        if let unknown = plan.operations.first(where: { share in !operations.contains { $0.name == share.name } }) {
            throw BenchError("There is no \(unknown.name): the statements are named query1, query2 and so on.")
        }
        return WorkloadPlan(
            name: "query", schema: [], keyspace: qualifiedName.keyspace, table: qualifiedName.table,
            usesKeyspace: keyspaceExists,
            preloadOperation: nil,
            operations: operations, needsRows: false)
    }

    /// Samples values for the markers from existing rows. Other markers keep generated values of their type.
    private func sample(_ markers: [ColumnSpecification], into statement: inout StatementPlan) async throws {
        let words: [Substring] = OperationPlan.ResultKind.words(of: statement.text)
        guard !words.contains("insert") else { return }
        let first: ColumnSpecification = markers[0]
        let text =
            "SELECT column_name, kind, position FROM system_schema.columns WHERE keyspace_name = ? AND table_name = ?"
        let rows = try await control.query(text, values: [first.keyspace, first.table]).rows
        var columnNames: Set<String> = []
        var key: [(position: Int32, name: String)] = []
        for row in rows {
            guard let name = try row["column_name", as: String.self] else { continue }
            columnNames.insert(name)
            if try row["kind", as: String.self] == "partition_key" {
                key.append((try row["position", as: Int32.self] ?? 0, name))
            }
        }
        let names: [String] = Set(markers.map(\.name)).filter(columnNames.contains).sorted()
        guard !names.isEmpty, !key.isEmpty else { return }
        let keyList: String = key.sorted { $0.position < $1.position }.map { CQLIdentifier.quoted($0.name) }.joined(
            separator: ", ")
        // Otherwise the sample of a table with wide partitions would hold only a few keys.
        let perPartition: String = names.allSatisfy(key.map(\.name).contains) ? "PER PARTITION LIMIT 1 " : ""
        let sampleQuery =
            "SELECT \(names.map(CQLIdentifier.quoted).joined(separator: ", ")) FROM \(CQLIdentifier.quoted(first.keyspace))."
            + "\(CQLIdentifier.quoted(first.table)) WHERE token(\(keyList)) >= ? "
            + "\(perPartition)LIMIT \(Self.sampleRows / Self.sampleTokenCount)"
        let found: [[[UInt8]?]] = try await distinctRows(sampleQuery, columnCount: names.count)
        guard !found.isEmpty else { return }
        let samples: RowSamples = RowSamples(found)
        for (column, name) in names.enumerated() {
            statement.values[name] = .sample(samples, column: column, offset: 0)
            guard words.first == "select", words.contains("in") else { continue }
            // The server reads a key only once, however often IN lists it.
            for offset in 1..<markers.count(where: { $0.name == name }) {
                statement.values["\(name) \(offset + 1)"] = .sample(samples, column: column, offset: offset)
            }
        }
    }

    /// The ranges overlap in a small table, and a repeated row would get more requests than the others.
    private func distinctRows(_ sampleQuery: String, columnCount: Int) async throws -> [[[UInt8]?]] {
        var found: [[[UInt8]?]] = []
        var seen: Set<[[UInt8]?]> = []
        for sampleIndex in 0..<Self.sampleTokenCount {
            // Begin at the start of the ring, so that a small table is sampled completely.
            let token: Int64 =
                sampleIndex == 0 ? .min + 1 : Int64(bitPattern: scattered((plan.seed ?? 1) &+ UInt64(sampleIndex)))
            for row in try await control.query(sampleQuery, values: [token]).rows {
                let values: [[UInt8]?] = (0..<columnCount).map { row.bytes(at: $0) }
                if seen.insert(values).inserted { found.append(values) }
            }
        }
        return found
    }
}
