package import CQL
import Cluster
import Coordination
import DataModel
import Environment

extension CoordinationFailure {
    /// - Parameter topology: supplies the addresses of the failed replicas.
    func cqlError(_ topology: Topology) -> CQLError {
        switch self {
        case .unavailable(let level, let required, let alive):
            return .unavailable(level, required: required, alive: alive)
        case .blocked(let level, let required, let alive, let reason):
            return .unavailable(
                message:
                    "Cannot achieve consistency level \(level.name): an open transaction in this partition waits for "
                    + "\(reason). Start or replace them; see system_views.open_transactions", consistency: level,
                required: Int32(clamping: required), alive: Int32(clamping: alive))
        case .writeTimedOut(let kind, let level, let received, let required):
            return .writeTimeout(kind.writeType, level, received: received, required: required)
        case .writeFailed(let kind, let level, let received, let required, let failures):
            return .writeFailure(
                kind.writeType, level, received: received, required: required,
                failures: CoordinationFailure.protocolFailures(failures, topology))
        case .readTimedOut(let level, let received, let required, let hasData):
            return .readTimeout(level, received: received, required: required, isDataPresent: hasData)
        case .readFailed(let level, let received, let required, let hasData, let failures):
            return .readFailure(
                level, received: received, required: required,
                failures: CoordinationFailure.protocolFailures(failures, topology),
                isDataPresent: hasData)
        case .outcomeUnknown(let level, let received, let required):
            return .casWriteUnknown(level, received: received, required: required)
        case .contended(let level, let received, let required, let contentionCount):
            return .casTimeout(level, received: received, required: required, contentions: contentionCount)
        case .noReadMemory: return .noReadMemory
        case .overloaded:
            return .overloaded(message: "The node is overloaded: too many writes are waiting for replicas")
        }
    }

    /// Sorts by address, so that the same failures always produce the same message.
    private static func protocolFailures(
        _ failures: [NodeID: Coordination.ReplicaFailure], _ topology: Topology
    ) -> [CQL.ReplicaFailure] {
        let sorted = failures.sorted { $0.key < $1.key }.map { node, reason in
            CQL.ReplicaFailure(
                address: topology.member(node).flatMap { InetAddress(bytes: $0.internode.host) } ?? .anyIPv4,
                reason: FailureReason(code: reason.rawValue))
        }
        return sorted.sorted { $0.address.bytes.lexicographicallyPrecedes($1.address.bytes) }
    }
}

extension WriteKind {
    /// The kind of a write whose progress is unknown. `batch` would promise that the batchlog completes it.
    init(unfinishedPartitionCount count: Int, isLogged: Bool) {
        self = count == 1 ? .simple : isLogged ? .batchLog : .unloggedBatch
    }

    var writeType: WriteType {
        switch self {
        case .simple: .simple
        case .batch: .batch
        case .unloggedBatch: .unloggedBatch
        case .counter: .counter
        case .batchLog: .batchLog
        case .compareAndSet: .compareAndSet
        }
    }
}

extension ClusterView {
    func cqlError(_ failure: CoordinationFailure) -> CQLError { failure.cqlError(topology) }

    /// Converts any request failure to the error for the client.
    func clientError(_ error: any Error) -> CQLError {
        (error as? CoordinationFailure).map(cqlError) ?? StorageFailure.cqlError(error)
    }

    /// Converts a `CoordinationFailure` to a `CQLError`, and returns any other error unchanged.
    func translated(_ failure: any Error) -> any Error {
        (failure as? CoordinationFailure).map(cqlError) ?? failure
    }

    /// Returns the error for the client when this node is the only replica and rejects the write.
    @inline(never)
    func rejectionError(_ error: ReplicaError, _ table: CompiledTable, _ kind: WriteKind, _ level: Consistency)
        -> any Error
    {
        switch error {
        case .storage(let failure): return failure
        case .unknownTable: return CQLError.invalid(message: "table \(table.name) does not exist")
        default:
            let failures = [local: ReplicaError.reason(error)]
            return cqlError(.writeFailed(kind, level, received: 0, required: 1, failures: failures))
        }
    }
}

extension ShardExecutor {
    package func clientError(_ error: any Error) -> CQLError { coordination.view.clientError(error) }
}
