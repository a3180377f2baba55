package import CQL
package import Cluster
package import DataModel
package import Environment
package import Primitives
package import Storage

/// The node state, other than data, that statements need.
///
/// `Sendable` is unchecked because its mutable properties are set at startup, before the first client connects.
public final class NodeContext: @unchecked Sendable {
    package let local: LocalNodeDescription
    package let settings: [String: String]
    package let time: any TimeSource
    package let limits: QueryLimits
    package let guardrails: NodeGuardrails
    /// Returns the current description of this node and its peers. Set once, at startup.
    package var present: @Sendable (Schema) -> (LocalNodeDescription, [PeerDescription])
    /// Returns the current client connections. Set once, at startup.
    package var clients: @Sendable () -> [ClientDescription] = { [] }
    /// Returns the current rows of a table in `system_views`. Set once, at startup.
    package var liveRows: @Sendable (_ table: String) async throws -> [LiveViews.Row] = { _ in [] }
    /// Returns the current settings, or nil to use those from startup. Set once, at startup.
    package var liveSettings: @Sendable () -> [String: String]? = { nil }
    /// Returns the current roles and permissions. Set once, at startup.
    package var access: @Sendable () -> AccessRules = { AccessRules() }
    /// Commits role changes. Nil if authentication is disabled. Set once, at startup.
    package var roleChanges: RoleChanges?
    /// Executes a backup statement whose permissions have been checked. Set once, at startup.
    package var runBackup: @Sendable (BackupPlan, RequestContext) async throws -> QueryResult = { _, _ in
        throw CQLError.invalid(message: "Backups are not available until the node has started.")
    }
    /// Called for reads that scan too many tombstones. Set once, at startup.
    package var noteTombstones: @Sendable (TombstoneReport) -> Void = { _ in }
    /// Sends traces to a collector, if one is configured. Set once, at startup.
    package var exportTrace: (@Sendable (TraceStory) -> Void)?
    /// Set once, at startup.
    package private(set) var schemaChanges: SchemaChanges

    package init(
        local: LocalNodeDescription, settings: [String: String], host: Host, schemaChanges: SchemaChanges,
        limits: QueryLimits = QueryLimits()
    ) {
        self.local = local
        self.present = { _ in (local, []) }
        self.settings = settings
        self.time = host.time
        self.schemaChanges = schemaChanges
        self.limits = limits
        self.guardrails = NodeGuardrails(limits.guardrails)
    }

    package var hostID: UUID { local.hostID }

    /// Returns one page of a DESCRIBE result. Its paging state is valid only until the schema changes.
    package func describe(
        _ statement: DescribeStatement, _ schema: Schema, _ context: RequestContext, _ topology: Topology
    ) throws(CQLError) -> QueryResult {
        let cluster: ClusterDescription = description(of: topology, schema, context)
        let describer = SchemaDescriber(schema: schema, sessionKeyspace: context.keyspace, cluster: cluster)
        let result = try describer.describe(statement)
        let first: Int = try DescribePage.firstRow(context.pagingState, schema)
        let pageSize: Int = context.pageSize > 0 ? context.pageSize : .max
        let rows = result.rows.dropFirst(first).prefix(pageSize)
        let columns: [ColumnSpecification] = result.columns.map { column in
            ColumnSpecification(
                keyspace: DescribeResult.keyspace, table: DescribeResult.table, name: column.name, type: column.type)
        }
        var page = QueryRows(columns: columns, rows: rows.map { row in row.map { Optional($0) } })
        if first + rows.count < result.rows.count {
            page.pagingState = DescribePage.state(nextRow: first + rows.count, schema)
        }
        return QueryResult(.rows(page))
    }

    private func description(
        of topology: Topology, _ schema: Schema, _ context: RequestContext
    ) -> ClusterDescription {
        var ownership: [String: [String]] = [:]
        if let name = context.keyspace, let keyspace = schema.keyspace(name), !keyspace.isVirtual,
            let placement = try? topology.placement(forKeyspace: keyspace.name, replication: keyspace.replication)
        {
            for placed in placement.ranges {
                ownership[placed.range.end.description] = placed.replicas.natural.compactMap { id in
                    topology.member(id).map { "/\($0.internode)" }
                }
            }
        }
        return ClusterDescription(
            clusterName: local.clusterName, partitioner: ServerVersions.partitioner, snitch: ServerVersions.snitch,
            rangeOwnership: ownership)
    }

    /// Computes the rows of a virtual table into a memtable, so that they can be read like stored rows. It contains at
    /// least the rows that `commands` request.
    package func computedRows(
        _ table: CompiledTable, _ schema: Schema, _ commands: [ReadCommand], sizeEstimates: [SizeEstimate],
        live: [LiveViews.Row]
    ) throws -> Memtable {
        let memtable = Memtable(table: table.definition.id)
        guard let computed = SystemTables.computedTable(table.keyspace, table.name) else { return memtable }
        let (local, peers) = present(schema)
        var context = SystemContext(
            schema: SchemaScope.of(commands, in: schema, table: table), local: local, peers: peers,
            settings: liveSettings() ?? settings, clients: clients(), sizeEstimates: sizeEstimates)
        if table.keyspace == SystemKeyspaceNames.auth { context.access = access() }
        context.live = live
        for row in computed.rows(context) {
            var writer = ByteWriter()
            try ComputedRow.write(row, of: table, to: &writer)
            try memtable.apply(writer.span)
        }
        return memtable
    }
}

/// Encodes a row of plain values as a mutation.
enum ComputedRow {
    static func write(_ values: [[UInt8]?], of table: CompiledTable, to writer: inout ByteWriter) throws(CQLError) {
        let keys: [[UInt8]] = values.prefix(table.partitionKey.count).map { $0 ?? [] }
        var update = PartitionUpdate(table: table, key: try Restrictions.partitionKey(keys, table))
        var clustering: [UInt8] = []
        var place: Int = table.partitionKey.count
        for column in table.clustering {
            clustering = try Restrictions.appended(values[place] ?? [], column, to: clustering, WorkMeter())
            place += 1
        }
        place += table.statics.count
        var cells: [PendingCell] = []
        for column in table.regulars {
            if let value = values[place] { try add(value, column, to: &cells) }
            place += 1
        }
        update.changeRow(clustering: clustering, marker: RowMarker(timestamp: 0), cells, timestamp: 0)
        try update.write(to: &writer)
    }

    private static func add(
        _ value: [UInt8], _ column: CompiledColumn, to cells: inout [PendingCell]
    ) throws(CQLError) {
        guard column.isMultiCell else {
            cells.append(PendingCell(column: column.definition.id, timestamp: 0, value: value))
            return
        }
        do throws(DecodingError) {
            var isMap = false
            if case .map = column.type { isMap = true }
            var reader = try CollectionReader(value.span.bytes, isMap: isMap)
            while let element = try reader.next() {
                var path = ByteWriter()
                try? ComparableEncoder.append(element, form: column.elementForm, descending: false, to: &path)
                var content: [UInt8] = []
                if isMap, let mapped = try reader.next() { content = [UInt8](copying: mapped) }
                cells.append(
                    PendingCell(column: column.definition.id, timestamp: 0, path: path.array(), value: content))
            }
        } catch { throw .serverError(message: "A computed value of column \(column.name) is malformed") }
    }
}
