import CQL
import DataModel
import Driver

extension RowLayoutProbe {
    private struct EncodedValue: CQLEncodable {
        let bytes: [UInt8]

        func boundValue(as type: CQLType?) -> BoundValue { .bytes(bytes) }
    }

    /// Creates a probe that reads the profile's table at consistency level ONE.
    init(current: ProfileWorkload, legacy: ProfileWorkload, _ plan: BenchPlan, over connection: CQLConnection)
        async throws
    {
        let statement: PreparedStatement = try await connection.prepare(current.rowSelection)
        let columns: [ColumnSpecification] = statement.resultColumns
        self.init(current: ProfileRows(current, columns: columns), legacy: ProfileRows(legacy, columns: columns), plan)
        { key in
            do {
                let result: QueryResult = try await connection.execute(
                    statement, values: key.map { EncodedValue(bytes: $0) }, options: QueryOptions(consistency: .one))
                guard let stored = Array(result.rows).first else { return [] }
                // The server may return the key in another encoding, such as a sorted set.
                return key + columns.indices.dropFirst(key.count).map { stored.bytes(at: $0) ?? [] }
            } catch CQLError.unavailable {
                return nil
            }
        }
    }
}
