import CQL
import DataModel
import Driver
import LoadGeneration

/// The operations of a workload, prepared for one consistency level.
struct BoundWorkload: Sendable {
    let operations: [LoadOperation]
    /// Writes the rows that the others need; nil if the workload has no preload.
    let preloadOperation: LoadOperation?
    /// Reads a row to verify it; nil without `--verify`.
    let verifyOperation: LoadOperation?
}

/// Prepares the statements of operations.
struct StatementBinder {
    let plan: BenchPlan
    let control: CQLConnection
    let workload: WorkloadPlan

    func bind() async throws -> BoundWorkload {
        let verifyOperation: OperationPlan? = plan.isVerified ? workload.verifyOperation : nil
        return BoundWorkload(
            operations: try await operations(workload.operations),
            preloadOperation: try await operations(workload.preloadOperation.map { [$0] } ?? []).first,
            verifyOperation: try await operations(verifyOperation.map { [$0] } ?? []).first)
    }

    /// Returns the operations in order, followed by their follow-up operations.
    private func operations(_ plans: [OperationPlan]) async throws -> [LoadOperation] {
        var operations: [LoadOperation] = []
        var followUps: [LoadOperation] = []
        for operationPlan in plans {
            var following: Int?
            for next in operationPlan.following {
                following = plans.count + followUps.count
                followUps.append(try await operation(next, following: nil))
            }
            operations.append(try await operation(operationPlan, following: following))
        }
        return operations + followUps
    }

    private func operation(_ operation: OperationPlan, following: Int?) async throws -> LoadOperation {
        var options = QueryOptions(consistency: plan.consistency)
        if operation.isSerial { options.consistency = plan.consistency.isDatacenterLocal ? .localSerial : .serial }
        if case .applied = operation.resultKind { options.serialConsistency = plan.serialLevel }
        options.skipsMetadata = operation.resultKind.isRows
        options.pageSize = operation.pageSize.map { Int32(clamping: $0) }
        if let use = workload.useStatement(for: operation) { _ = try await control.query(use) }
        var statements: [BoundStatement] = []
        for statement in operation.statements {
            let prepared: PreparedStatement
            do {
                prepared = try await control.prepare(statement.text)
            } catch let error as CQLError {
                throw BenchError("The server refused \"\(statement.text)\": \(error.message)")
            }
            statements.append(BoundStatement(statement, prepared, options: options, version: control.version))
        }
        var batchOptions: QueryOptions = QueryOptions(consistency: plan.consistency)
        batchOptions.serialConsistency = options.serialConsistency
        return LoadOperation(
            operation, statements, shape: operation.shape ?? workload.shape, following: following,
            options: batchOptions, version: control.version)
    }
}
