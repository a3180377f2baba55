import Cluster
import Coordination
import Environment
package import Primitives

/// The tables in which a replica accepts no new intents, by lease.
struct IntentFences {
    fileprivate var leases: [UInt64: (tables: Set<UUID>, endNanoseconds: UInt64)] = [:]

    /// An intent that is proposed again is accepted, so that its transaction can be resolved.
    mutating func rejects(_ request: PaxosPropose, at time: any TimeSource) -> Bool {
        guard !leases.isEmpty, request.proposal.isIntent, request.proposal.ballot == request.proposal.origin
        else { return false }
        let now: UInt64 = time.monotonicNanoseconds
        leases = leases.filter { now < $0.value.endNanoseconds }
        return leases.values.contains { $0.tables.contains(request.table) }
    }
}

/// Keeps tables free of open transactions while they are truncated or dropped. That removes their intents, on which the
/// outcome in other tables depends (docs/decisions/transactions.md).
///
///     request := action u8 · lease u64 · table (16)*
package final class IntentBarrier: Sendable {
    /// Renews a fence until it is lifted.
    package struct Lease: Sendable {
        fileprivate let id: UInt64
        fileprivate let nodes: [NodeID]
        fileprivate let renewal: TaskSet
        /// The members that may still have open transactions in the tables.
        fileprivate(set) var failures: [(member: Member, error: any Error)] = []

        /// For an operation that removes the tables in spite of failures. A node that is unreachable counts as down.
        package var warnings: [String] {
            failures.filter { if case MessageFailure.unreachable = $0.error { false } else { true } }.prefix(1).map {
                "Node \($0.member.internode) did not confirm that the open transactions of the removed tables had ended (\($0.error)). "
                    + "See system_views.open_transactions for their writes to other tables."
            }
        }
    }

    private enum Action: UInt8 {
        case lift, renew, raise
    }

    private let sweeper: IntentSweeper
    private let shards: [PaxosCoordinator]
    private let messenger: any Messenger
    private let host: Host

    private static let leaseNanoseconds: UInt64 = 5_000_000_000

    init(_ sweeper: IntentSweeper, _ shards: [PaxosCoordinator], _ messenger: any Messenger, _ host: Host) {
        (self.sweeper, self.shards, self.messenger, self.host) = (sweeper, shards, messenger, host)
    }

    func register() {
        messenger.handle(.intentFence) { [self] incoming in
            try await handle(incoming.body)
            return []
        }
    }

    /// Has all live members reject new intents in the tables, and resolve those that they have. The caller must `lift` the result.
    package func raise(on tables: [UUID], timeout: Duration) async -> Lease? {
        if tables.isEmpty { return nil }
        let members: [Member] = await shards[0].loop.value { [self] in
            let view: ClusterView = shards[0].view
            guard view.messages.formats >= .wholeTransactions else { return [] }
            return view.topology.members.filter { $0.state != .left && view.liveness.isAlive($0.id) }
        }
        if members.isEmpty { return nil }
        let id: UInt64 = host.entropy.next()
        let renewal = TaskSet(host)
        renewal.periodically("renew a fence", every: .seconds(1)) { [self] in
            for member in members { messenger.send(.intentFence, IntentBarrier.request(.renew, id), to: member.id) }
        }
        var lease: Lease = Lease(id: id, nodes: members.map(\.id), renewal: renewal)
        let body: [UInt8] = IntentBarrier.request(.raise, id) + tables.flatMap(\.bytes)
        let requests: RequestFanOut<NodeID, [UInt8]> = RequestFanOut("raise a fence", to: lease.nodes, of: host) {
            [messenger] in
            try await messenger.request(.intentFence, body, to: $0, timeout: timeout)
        }
        for case (let member, .failure(let error)) in zip(members, await requests.results()) {
            lease.failures.append((member, error))
        }
        return lease
    }

    package func lift(_ lease: Lease?) {
        guard let lease else { return }
        lease.renewal.close()
        for node in lease.nodes { messenger.send(.intentFence, IntentBarrier.request(.lift, lease.id), to: node) }
    }

    private static func request(_ action: Action, _ lease: UInt64) -> [UInt8] {
        [action.rawValue] + withUnsafeBytes(of: lease.bigEndian) { [UInt8]($0) }
    }

    private static func decode(_ body: [UInt8]) throws(DecodingError) -> (Action, UInt64, Set<UUID>) {
        var reader: ByteReader = ByteReader(body.span.bytes)
        guard let action = Action(rawValue: try reader.readUInt8()) else {
            throw .invalid(offset: 0, what: "an unknown action")
        }
        let lease: UInt64 = try reader.readUInt64()
        var tables: Set<UUID> = []
        while !reader.isAtEnd { tables.insert(try reader.readIdentifier()) }
        return (action, lease, tables)
    }

    private func handle(_ body: [UInt8]) async throws(Refusal) {
        do {
            let (action, lease, tables): (Action, UInt64, Set<UUID>) = try IntentBarrier.decode(body)
            let end: UInt64 = host.time.monotonicNanoseconds &+ IntentBarrier.leaseNanoseconds
            for paxos in shards {
                await paxos.loop.value {
                    switch action {
                    case .lift: paxos.replica.fences.leases[lease] = nil
                    case .renew: paxos.replica.fences.leases[lease]?.endNanoseconds = end
                    case .raise: paxos.replica.fences.leases[lease] = (tables, end)
                    }
                }
            }
            if action == .raise { try await sweeper.settle(tables) }
        } catch { throw Refusal(code: 1, reason: "\(error)") }
    }
}
