import CQL
import LoadGeneration

/// The statements of a messaging application, in which each user has a partition with messages and settings.
enum InboxWorkload {
    private static let contactCount: Int = 5
    private static let recipientCount: Int64 = 3
    private static let pageRowCount: Int = 20

    static func plan(_ plan: BenchPlan, creatingKeyspace keyspace: String) -> WorkloadPlan {
        let table: String = "\"\(plan.keyspace)\".inbox_messages"
        let shape: PartitionShape = PartitionShape([.fixed(Int64(plan.partitionRows))])
        var values: [String: MarkerSource] = [
            "owner": .number(.row), "body": .text(plan.valueSize, index: 0),
            "setting": .number(.drawn(.uniform(1...8))), "choice": .number(.now),
        ]
        let ownerCount: UInt64 = UInt64(shape.partitionCount(forRows: plan.rowCount))
        for index in 0..<contactCount {
            values["contact\(index)"] = .number(.anyRow(of: ownerCount, draw: UInt64(index)))
        }
        let insert: StatementPlan = StatementPlan(
            "INSERT INTO \(table) (owner, id, body) VALUES (?, now(), ?) USING TTL 2592000", values)
        let update: StatementPlan = StatementPlan(
            "UPDATE \(table) SET settings[:setting] = :choice WHERE owner = :owner", values)
        let post: OperationPlan = OperationPlan(name: "post", share: 25, statements: [insert])
        let batch: BatchPlan = BatchPlan(type: .logged, partitions: .fixed(recipientCount), rows: .all)
        let writes: [OperationPlan] = [
            post, OperationPlan(name: "configure", share: 10, statements: [update]),
            OperationPlan(name: "broadcast", share: 5, statements: [insert], form: .batch(batch), shape: .single),
        ]
        let definition: String =
            "CREATE TABLE IF NOT EXISTS \(table) (owner bigint, id timeuuid, body text, "
            + "settings map<int, bigint> STATIC, PRIMARY KEY (owner, id)) WITH CLUSTERING ORDER BY (id DESC)"
        return WorkloadPlan(
            name: "inbox", schema: [keyspace, definition], keyspace: plan.keyspace, table: "inbox_messages",
            preloadOperation: post, operations: reads(of: table, values) + writes, shape: shape)
    }

    private static func reads(of table: String, _ values: [String: MarkerSource]) -> [OperationPlan] {
        let latest: String =
            "SELECT id, body, writetime(body), ttl(body), settings FROM \(table) WHERE owner = ? LIMIT 1"
        let owners: String = (0..<contactCount).map { ":contact\($0)" }.joined(separator: ", ")
        let contacts: String = "SELECT owner, id FROM \(table) WHERE owner IN (\(owners)) PER PARTITION LIMIT 1"
        let history: String = "SELECT id, body FROM \(table) WHERE owner = ? LIMIT \(3 * pageRowCount)"
        return [
            OperationPlan(name: "latest", share: 35, statements: [StatementPlan(latest, values)], resultKind: .rows),
            OperationPlan(
                name: "contacts", share: 15, statements: [StatementPlan(contacts, values)], resultKind: .rows),
            OperationPlan(
                name: "history", share: 10, statements: [StatementPlan(history, values)], form: .allPages,
                resultKind: .page, pageSize: pageRowCount),
        ]
    }
}
