package import CQL
import DataModel
import Environment
import Primitives

extension RequestStatistics.FailureKind {
    /// Classifies an error. Returns nil for client errors.
    package init?(_ error: CQLError) {
        switch error {
        case .unavailable: self = .unavailable
        case .readTimeout, .writeTimeout, .casWriteUnknown: self = .timeout
        case .readFailure, .writeFailure, .serverError, .overloaded: self = .failure
        default: return nil
        }
    }
}

/// Records statistics for requests on the general path.
extension ShardExecutor {
    /// Runs a statement's work and records its latency or failure.
    ///
    /// - Parameters:
    ///   - statement: nil for a protocol-level batch.
    ///   - batchKind: the request kind of such a batch.
    package func measured<Value>(
        _ statement: PreparedStatement?, _ context: RequestContext, batchKind: RequestKind = .write,
        _ work: () async throws -> Value
    ) async throws -> Value {
        var kind: RequestKind = batchKind
        if let statement {
            guard let statementKind = self.kind(of: statement, context) else { return try await work() }
            kind = statementKind
        }
        let start: UInt64 = host.time.monotonicNanoseconds
        do {
            let value: Value = try await work()
            let table: UUID? = statement?.table?.definition.id
            requests.record(
                kind, level: Int(context.consistency.rawValue), slot: table.map { requests.slot(of: $0) } ?? 0,
                nanoseconds: host.time.monotonicNanoseconds &- start)
            return value
        } catch {
            if let failureKind = RequestStatistics.FailureKind(StorageFailure.cqlError(error)) {
                requests.record(failureKind, kind)
            }
            throw error
        }
    }

    /// Returns nil for statements that are not counted as reads or writes.
    private func kind(of statement: PreparedStatement, _ context: RequestContext) -> RequestKind? {
        switch statement.plan {
        case .select(let plan):
            if plan.table.isComputed { return nil }
            if context.consistency.isSerial { return .conditionalRead }
            return plan.restrictions.namesPartitions ? .read : .range
        case .modification(let plan): return plan.condition.isPresent ? .conditionalWrite : .write
        case .batch(let batch): return batch.plans.contains(where: \.condition.isPresent) ? .conditionalWrite : .write
        case .transaction(let plan): return plan.isReadOnly ? .conditionalRead : .conditionalWrite
        case .truncate, .changes, .cancel, .use, .schema, .describe, .explain, .access, .backup, .nothing, .unavailable:
            return nil
        }
    }
}

extension BatchStatement.Kind {
    /// The kind's index in `RequestStatistics`.
    var statisticsIndex: Int {
        switch self {
        case .logged: 0
        case .unlogged: 1
        case .counter: 2
        }
    }
}
