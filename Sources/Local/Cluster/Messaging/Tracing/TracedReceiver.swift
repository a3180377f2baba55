import Environment

/// Wraps the receiver of a traced request, and adds the response and its events to the trace.
///
/// Confined to its loop.
final class TracedReceiver: ReplyReceiver {
    private let receiver: any ReplyReceiver
    private let trace: RequestTrace
    private let verb: Verb
    private let address: String

    init(_ receiver: any ReplyReceiver, _ trace: RequestTrace, _ verb: Verb, from address: String) {
        self.receiver = receiver
        self.trace = trace
        self.verb = verb
        self.address = address
        trace.messageBegan()
    }

    deinit {
        // This also covers an abandoned message and a node shutdown.
        trace.messageEnded()
    }

    func addEvents(_ events: [TraceEvent]) { trace.add(events) }

    func waitingOperation(_ tag: UInt64) -> WaitingOperation? { receiver.waitingOperation(tag) }

    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
        trace.add("\(verb.traceName)_RSP message received from \(address)")
        receiver.replied(tag, from: node, body: body)
    }

    func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {
        switch failure {
        case .refused(_, _, let reason): trace.add("FAILURE_RSP message received from \(address): \(reason)")
        case .timedOut: trace.add("No \(verb.traceName)_RSP message received from \(address) in time")
        default: trace.add("The connection to \(address) was lost")
        }
        receiver.failed(tag, from: node, failure)
    }
}

extension SocketAddress? {
    /// The address with a leading slash, as Cassandra prints it.
    var traceText: String { map { "/\($0)" } ?? "an unknown address" }
}

extension Verb {
    /// Cassandra's name for the verb, which traces use.
    package var traceName: String {
        switch self {
        case .mutation, .forwardedMutation, .checkedMutation, .checkedForwardedMutation: "MUTATION"
        case .readRow, .readRange: "READ"
        case .readRepair: "READ_REPAIR"
        case .counterMutation: "COUNTER_MUTATION"
        case .truncate: "TRUNCATE"
        case .paxosPrepare, .paxosPrepareWrite, .paxosHoldingRead, .paxosTimedPrepare, .paxosGuestRead:
            "PAXOS2_PREPARE"
        case .paxosPropose: "PAXOS2_PROPOSE"
        case .paxosCommit, .paxosForwardedCommit: "PAXOS_COMMIT"
        case .hint: "HINT"
        case .batchStore: "BATCH_STORE"
        case .batchRemove: "BATCH_REMOVE"
        default: "\(self)".uppercased()
        }
    }
}
