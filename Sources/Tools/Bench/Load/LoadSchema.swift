import CQL
import DataModel
import Driver
import Environment
import LoadGeneration

/// Derives the workload from a plan and creates the missing tables.
struct LoadSchema: Sendable {
    let plan: BenchPlan
    let control: CQLConnection

    func workload() async throws -> WorkloadPlan {
        var parts: [ProfileWorkload] = []
        for given in plan.profiles {
            let profile: LoadProfile = try await createSchema(of: given)
            try await checkGenerator(profile)
            parts.append(try await part(for: profile))
        }
        if let first = parts.first { return try first.workload(with: Array(parts.dropFirst())) }
        var plan: BenchPlan = self.plan
        if plan.replicationFactor == nil, plan.levels.count > 1 {
            // With one replica, all consistency levels are equivalent.
            plan.replicationFactor = max(1, min(3, try await ClusterTopology.read(over: control).nodes.count))
        }
        if plan.workload == .query { return try await QueryWorkload(plan, control).workload() }
        let workload = try WorkloadPlan(standard: plan)
        try await checkOwnership(workload)
        // Skip the schema change if the table exists: a schema change needs a majority of nodes to be up.
        if let text = workload.preloadOperation?.statements.first?.text, (try? await control.prepare(text)) != nil {
            return workload
        }
        try await checkForOtherTables()
        for statement in workload.schema { _ = try await control.query(statement) }
        return workload
    }

    /// Keeps the servers from taking a snapshot when the table is dropped.
    ///
    /// - Returns: a warning if a snapshot may be taken anyway.
    func disableSnapshot(_ workload: WorkloadPlan, _ time: any TimeSource) async throws -> String? {
        do {
            _ = try await control.query(
                "ALTER TABLE \"\(workload.keyspace)\".\"\(workload.table)\" WITH allow_auto_snapshot = false")
        } catch let error as CQLError {
            return
                "The server may keep a snapshot of the table (\(error.message)): remove it with nodetool clearsnapshot."
        }
        return await control.awaitSchemaAgreement(time) { _ in true }
    }

    /// Drops the table, and the keyspace if it holds nothing else.
    func drop(_ workload: WorkloadPlan) async throws {
        _ = try await control.query("DROP TABLE IF EXISTS \"\(workload.keyspace)\".\"\(workload.table)\"")
        for kind in ["tables", "types", "functions"] {
            let text: String =
                "SELECT * FROM system_schema.\(kind) WHERE keyspace_name = \(CQLType.quoted(workload.keyspace))"
            guard try await control.query(text).rows.isEmpty else { return }
        }
        _ = try await control.query("DROP KEYSPACE IF EXISTS \"\(workload.keyspace)\"")
    }

    /// Rejects an application's table that only shares its name, such as `people`, with the workload's.
    private func checkOwnership(_ workload: WorkloadPlan) async throws {
        guard [.wide, .series, .counter, .conditional, .bank, .index, .inbox].contains(plan.workload),
            !plan.allowsOtherTables,
            try await tables(workload.keyspace).contains(workload.table)
        else { return }
        let definitions: String = workload.schema.joined().replacing("(", with: " ")
        for column in try await columns(workload.keyspace, workload.table)
        where !definitions.contains(" \(column.name) \(column.type)") {
            throw BenchError(
                "\(workload.keyspace).\(workload.table) is not a benchmark table: it has the column \(column.name) "
                    + "\(column.type). Use another --keyspace, or --join-others to overwrite its rows.")
        }
    }

    /// Rejects a keyspace that contains application tables, unless `--join-others` is given.
    private func checkForOtherTables() async throws {
        guard !plan.allowsOtherTables,
            let other = try await tables(plan.keyspace).first(where: { !WorkloadPlan.isBenchmarkTable($0) })
        else { return }
        throw BenchError(
            "The keyspace \(plan.keyspace) contains non-benchmark tables, such as \(other). Use --join-others "
                + "to create and populate a table there anyway.")
    }

    private func tables(_ keyspace: String) async throws -> [String] {
        let text: String =
            "SELECT table_name FROM system_schema.tables WHERE keyspace_name = \(CQLType.quoted(keyspace))"
        return try await control.query(text).rows.compactMap { row in try row[0, as: String.self] }
    }

    /// Creates what a profile defines.
    ///
    /// - Returns: the profile with its names as the server spells them.
    private func createSchema(of given: LoadProfile) async throws -> LoadProfile {
        var profile: LoadProfile = given
        if let definition = profile.keyspaceDefinition { try await createIfMissing(definition) }
        let keyspaces: [String] = try await control.query("SELECT keyspace_name FROM system_schema.keyspaces").rows
            .compactMap { row in try row[0, as: String.self] }
        profile.keyspace = Self.spelling(of: profile.keyspace, among: keyspaces)
        _ = try await control.query("USE \(CQLIdentifier.quoted(profile.keyspace))")
        for definition in profile.definitions { try await createIfMissing(definition) }
        profile.table = Self.spelling(of: profile.table, among: try await tables(profile.keyspace))
        return profile
    }

    /// Returns the name verbatim if it exists, and otherwise as CQL would parse it.
    private static func spelling(of name: String, among known: [String]) -> String {
        [name, name.lowercased(), name.filter { $0 != "\"" }].first(where: known.contains) ?? name
    }

    /// Returns a profile's workload in the row layout that its table has.
    private func part(for profile: LoadProfile) async throws -> ProfileWorkload {
        let columns: [TableColumn] = try await columns(profile.keyspace, profile.table)
        var current: ProfileWorkload = ProfileWorkload(profile, plan, columns: columns)
        guard plan.rowLayout != .current, current.dependsOnLayout else { return current }
        var legacy: ProfileWorkload = ProfileWorkload(profile, plan, columns: columns, hasLegacyLayout: true)
        if plan.rowLayout == .legacy {
            legacy.layoutWarnings = [
                "This run uses the row layout of release 1.8 for \(profile.table), as requested. Partitions may not "
                    + "have the size that the profile's 'cluster' setting specifies."
            ]
            return legacy
        }
        if plan.truncates { return current }
        legacy.layoutWarnings = [
            "\(profile.table) has the row layout of release 1.8, so this run uses it too. Partitions may not have the "
                + "size that the profile's 'cluster' setting specifies until you truncate the table. To override "
                + "this, add \(RowLayout.current.optionText)."
        ]
        do {
            switch try await RowLayoutProbe(current: current, legacy: legacy, plan, over: control).verdict() {
            case .legacy: return legacy
            case .current: break
            case .inconclusive:
                current.layoutWarnings = [
                    "The row layout of \(profile.table) is uncertain, so this run uses the current one. If release 1.8 "
                        + "wrote the table, add \(RowLayout.legacy.optionText)."
                ]
            }
        } catch let error where error is CQLError || error is ClientError {
            // The run itself may still work, for example for a role that can only write.
            current.layoutWarnings = [
                "The row layout of \(profile.table) could not be checked, so rows written by release 1.8 may not be "
                    + "found: \((error as? CQLError)?.message ?? "\(error)")"
            ]
        }
        return current
    }

    /// Refuses to read a predefined table whose keys come from another generator.
    private func checkGenerator(_ profile: LoadProfile) async throws {
        guard profile.standardTable != nil, plan.generator != .martlet, plan.validatesReads, !plan.truncates,
            plan.operations.contains(where: { $0.name.hasSuffix("read") })
        else { return }
        // Ignore a failed scan: single-partition reads may still succeed, and they report missing rows.
        guard let rows = try? await control.query("SELECT key FROM \(profile.table) LIMIT 1000").rows, !rows.isEmpty,
            !rows.contains(where: { StressKey.matches($0.bytes(at: 0) ?? []) })
        else { return }
        throw BenchError(
            "The keys in \(profile.name) are not those of cassandra-stress. If an earlier martlet stress wrote them, "
                + "add -pop generator=martlet, or write the table again with truncate=once.")
    }

    private func createIfMissing(_ definition: String) async throws {
        do {
            _ = try await control.query(definition)
        } catch CQLError.alreadyExists {
            // Expected from the second run on.
        }
    }

    private func columns(_ keyspace: String, _ table: String) async throws -> [TableColumn] {
        let found: [TableColumn] = try await TableColumn.declared {
            try await control.query($0, values: [keyspace, table])
        }
        guard !found.isEmpty else { throw BenchError("There is no table \(keyspace).\(table).") }
        return found.sorted { ($0.position, $0.name) < ($1.position, $1.name) }
    }
}
