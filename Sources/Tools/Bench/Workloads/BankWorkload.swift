import CQL
import Driver
import Environment
import LoadGeneration

/// Transfers between accounts. They stay within groups of ten, so that one transaction can check the total of a group.
enum BankWorkload {
    static let groupSize: Int = 10
    static let openingBalance: Int = 100

    private static let attemptLimit: Int = 5

    static func plan(_ plan: BenchPlan, creatingKeyspace keyspace: String) -> WorkloadPlan {
        let table: String = table(plan)
        let values: [String: MarkerSource] = [
            "sender": .number(.row), "receiver": .number(.neighbor(groupSize: UInt64(groupSize))),
            "amount": .number(.drawn(.uniform(1...10))),
        ]
        let transfer: String = """
            BEGIN TRANSACTION LET sender = (SELECT balance FROM \(table) WHERE id = :sender); \
            IF sender.balance >= :amount THEN UPDATE \(table) SET balance -= :amount WHERE id = :sender; \
            UPDATE \(table) SET balance += :amount WHERE id = :receiver; END IF COMMIT TRANSACTION
            """
        let open: String = "INSERT INTO \(table) (id, balance) VALUES (:sender, \(openingBalance)) IF NOT EXISTS"
        return WorkloadPlan(
            name: "bank",
            schema: [keyspace, "CREATE TABLE IF NOT EXISTS \(table) (id bigint PRIMARY KEY, balance bigint)"],
            keyspace: plan.keyspace, table: "bank_accounts",
            preloadOperation: OperationPlan(
                name: "open", share: 1, statements: [StatementPlan(open, values)], resultKind: .applied),
            operations: [
                OperationPlan(
                    name: "transfer", share: 1, statements: [StatementPlan(transfer, values)], resultKind: .applied)
            ])
    }

    /// Checks each group of accounts, and stops at one that cannot be read.
    static func audit(_ plan: BenchPlan, on host: Host, stop: BenchStop) async -> BankAudit {
        var audit: BankAudit = BankAudit(groupCount: plan.rowCount / groupSize)
        let wasStopped: Bool = stop.isRequested
        for _ in 0..<attemptLimit {
            do {
                // The node may have restarted during the run.
                let control: CQLConnection = try await ClusterSurvey.connect(plan, on: host).control
                defer { control.close() }
                while audit.checkedCount < audit.groupCount, wasStopped || !stop.isRequested {
                    if try await !isBalanced(audit.checkedCount, plan, control) { audit.wrongCount += 1 }
                    audit.checkedCount += 1
                }
                audit.failure = audit.checkedCount < audit.groupCount ? "the check was interrupted" : nil
                return audit
            } catch {
                audit.failure = (error as? CQLError)?.message ?? "\(error)"
                do { try await host.time.sleep(for: .seconds(1)) } catch { return audit }
            }
        }
        return audit
    }

    private static func isBalanced(_ group: Int, _ plan: BenchPlan, _ control: CQLConnection) async throws -> Bool {
        let ids: String = (0..<groupSize).map { String(group * groupSize + $0) }.joined(separator: ", ")
        var options: QueryOptions = QueryOptions(consistency: plan.consistency)
        options.serialConsistency = plan.serialLevel
        let result: QueryResult = try await control.query(
            "BEGIN TRANSACTION SELECT balance FROM \(table(plan)) WHERE id IN (\(ids)); COMMIT TRANSACTION",
            options: options)
        let balances: [Int64] = try result.rows.compactMap { try $0[0, as: Int64.self] }
        return balances.count == groupSize && balances.allSatisfy { $0 >= 0 }
            && balances.reduce(0, &+) == groupSize * openingBalance
    }

    private static func table(_ plan: BenchPlan) -> String { "\"\(plan.keyspace)\".bank_accounts" }
}
