import CQL
import Driver

/// A statement for rows that COPY TO exports with null clustering values. A key cannot be bound to null, so it omits
/// the last clustering columns of a dense compact table, or all but the partition key and static columns.
struct PartialInsertion: Sendable {
    let statement: PreparedStatement
    /// The indexes of the markers of the full insertion that this one does not have.
    let omittedMarkers: Set<Int>

    /// Prepares all partial statements that a table allows. Most tables allow none.
    ///
    /// - Parameter columns: the columns of the full insertion, sorted.
    static func all(
        of table: CopyTable, _ columns: [CopyColumn], _ options: CopyOptions, _ client: CQLSession
    ) async throws -> [PartialInsertion] {
        let markers: [CopyColumn] = CopyTable.markerOrder(columns).map { columns[$0] }
        var insertions: [PartialInsertion] = []
        for omitted in try await omissions(table, columns, client) {
            do {
                let text: String = table.insertion(options, columns.filter { !omitted.contains($0) })
                insertions.append(
                    PartialInsertion(
                        statement: try await client.prepare(text),
                        omittedMarkers: Set(markers.indices.filter { omitted.contains(markers[$0]) })))
            } catch CQLError.invalid {
                // A CHECK constraint needs one of the columns.
            }
        }
        return insertions
    }

    private static func omissions(
        _ table: CopyTable, _ columns: [CopyColumn], _ client: CQLSession
    ) async throws -> [[CopyColumn]] {
        let clustering: [CopyColumn] = columns.filter { $0.kind == .clustering }
        if !clustering.isEmpty, columns.contains(where: \.isStatic) {
            return [columns.filter { $0.kind != .partitionKey && !$0.isStatic }]
        }
        guard clustering.count > 1 else { return [] }
        let found: QueryResult = try await client.query(
            "SELECT flags FROM system_schema.tables WHERE keyspace_name = ? AND table_name = ?",
            values: [table.keyspace, table.name])
        let flags: Set<String> = try Array(found.rows).first?["flags", as: Set<String>.self] ?? []
        return flags.contains("dense") ? (1..<clustering.count).map { Array(clustering[$0...]) } : []
    }
}
