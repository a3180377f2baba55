import Cluster
import Environment
import Primitives

enum BatchlogWriteOutcome: Sendable {
    case stored, timedOut, failed
    case truncated(Int64)
    case lost(NodeID)
}

/// Collects the batchlog endpoints' responses. Confined to its loop; `Sendable` is unchecked for that reason.
final class BatchlogResponseCollector: ReplyReceiver, @unchecked Sendable {
    private(set) var end: BatchlogWriteOutcome?
    /// Called when it ends.
    var completion: (() -> Void)?
    /// Whether this node has been chosen as an endpoint, and has yet to start storing the batch.
    var isLocalPending: Bool = false
    let timeoutMilliseconds: UInt32
    let trace: RequestTrace?
    var untried: BatchlogEndpoints
    /// Set after all requests are sent, before any response can arrive.
    var expectedCount = 0
    /// The nodes that were sent the batch, including a spare.
    var endpoints: [NodeID] = []
    private var stored: [NodeID] = []
    var storedCount: Int { stored.count }
    private(set) var failures: [NodeID: ReplicaFailure] = [:]

    /// When the first of several endpoints had stored the batch.
    private(set) var firstStoredNanoseconds: UInt64?
    private let time: any TimeSource

    init(
        _ candidates: BatchlogEndpoints, _ timeoutMilliseconds: UInt32, _ trace: RequestTrace?,
        _ time: any TimeSource
    ) {
        (self.untried, self.timeoutMilliseconds) = (candidates, timeoutMilliseconds)
        (self.trace, self.time) = (trace, time)
    }

    func finish(_ outcome: BatchlogWriteOutcome) {
        guard end == nil else { return }
        end = outcome
        completion.take()?()
    }

    func isAwaited(_ node: NodeID) -> Bool { !stored.contains(node) }

    func recordStored(at node: NodeID) {
        invariant(isAwaited(node), "an endpoint of the batchlog counts once")
        stored.reserveCapacity(expectedCount)
        stored.append(node)
        if storedCount == expectedCount { finish(.stored) } else { firstStoredNanoseconds = time.monotonicNanoseconds }
    }

    func fail(_ node: NodeID, _ reason: ReplicaFailure) {
        failures[node] = reason
        if endpoints.count - failures.count < expectedCount { finish(.failed) }
    }

    func deadlinePassed() { finish(.timedOut) }

    func waitingOperation(_ tag: UInt64) -> WaitingOperation? { end == nil ? .write : nil }

    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
        if body.isEmpty { return recordStored(at: node) }
        var reader = ByteReader(body)
        finish(.truncated((try? reader.readInt64()) ?? 0))
    }

    func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {
        switch failure {
        case .refused(_, ReplicaFailure.timedOut.rawValue, _): deadlinePassed()
        case .refused(_, let code, _): fail(node, ReplicaFailure(refusal: code))
        // The batch may have been stored before the connection broke.
        case .unreachable: finish(.lost(node))
        default: deadlinePassed()
        }
    }
}
