package import CQL
package import Cluster
package import DataModel
package import Query

extension SchemaChanges {
    package func describe(
        _ statement: DescribeStatement, _ schema: Schema, _ context: RequestContext, _ topology: Topology,
        clusterName: String
    ) throws(CQLError) -> QueryResult {
        let cluster: ClusterDescription = description(of: topology, schema, context, clusterName: clusterName)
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
        of topology: Topology, _ schema: Schema, _ context: RequestContext, clusterName: String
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
            clusterName: clusterName, partitioner: ServerVersions.partitioner, snitch: ServerVersions.snitch,
            rangeOwnership: ownership)
    }
}
