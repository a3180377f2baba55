package import Cluster
package import Coordination
package import DataModel
import Environment
package import Primitives
import Storage

/// The timeouts of a lightweight transaction.
package struct PaxosTimeouts: Sendable, Hashable {
    /// No new round starts after this time (`cas_contention_timeout`).
    package var contention: Duration
    /// For replicas to accept or commit (`write_request_timeout`).
    package var write: Duration

    package init(contention: Duration = .milliseconds(1_800), write: Duration = .seconds(2)) {
        self.contention = contention
        self.write = write
    }

    /// Returns the monotonic time at which `contention` expires if it starts now.
    func contentionDeadline(_ time: any TimeSource) -> UInt64 {
        time.monotonicNanoseconds &+ min(1_000_000_000_000_000, contention.clampedNanoseconds)
    }
}

/// A lightweight transaction or serial read on one partition.
package struct PaxosRequest {
    package let key: [UInt8]
    package let token: Token
    package let plan: ReplicaPlan
    /// SERIAL or LOCAL_SERIAL, which selects the replicas that form the Paxos quorum.
    package let serial: Consistency
    /// The consistency level of the commit.
    package let commit: Consistency
    /// The read to perform. Its command must select only this partition.
    package let read: PageRequest
    /// Whether only the first page is needed. Otherwise a decision reads all pages.
    package let isOnePage: Bool
    package let timeouts: PaxosTimeouts
    /// Receives trace events from this node and the replicas.
    package let trace: RequestTrace?
    /// The datacenter that LOCAL_SERIAL refers to; nil for this node's.
    var datacenter: String?
    /// Nil outside a transaction.
    var memory: TransactionMemory?
    package var repeatable: RepeatableWrite?
    /// Whether a condition calls a clock function.
    package var usesCommitTime: Bool = false

    package init(
        key: [UInt8], token: Token? = nil, plan: ReplicaPlan, serial: Consistency, commit: Consistency,
        read: PageRequest,
        isOnePage: Bool = false, timeouts: PaxosTimeouts, trace: RequestTrace? = nil
    ) {
        self.key = key
        self.token = token ?? Token(ofKey: key.span.bytes)
        self.plan = plan
        self.serial = serial
        self.commit = commit
        self.read = read
        self.isOnePage = isOnePage
        self.timeouts = timeouts
        self.trace = trace
    }

    func limited(_ page: PageRequest) -> PageRequest { memory?.limited(page) ?? page }

    /// For a prepare that needs no rows.
    var emptyRead: PageRequest {
        var empty: PageRequest = read
        empty.command.slices = []
        return empty
    }

    package var table: UUID { read.table }

    func canShareRound(with other: PaxosRequest) -> Bool {
        table == other.table && serial == other.serial && commit == other.commit && timeouts == other.timeouts
            && usesCommitTime == other.usesCommitTime && isOnePage == other.isOnePage
            && read.rowLimit == other.read.rowLimit
            && read.command == other.read.command
    }

    /// Whether two reads need the same promises.
    func canShareBallot(with other: PaxosRequest) -> Bool {
        table == other.table && key == other.key && serial == other.serial && datacenter == other.datacenter
    }

    /// Returns the quorum rule for promises and acceptances.
    func serialRule(_ plan: ReplicaPlan, local: NodeID) -> ConsistencyRequirement {
        guard let datacenter else { return plan.writeRule(serial) }
        let set: ReplicaSet = plan.set
        let datacenters: [String] = (0..<set.count).map { set.datacenter(at: $0) }
        // The datacenter has been removed, and the remaining replicas are all that is left of its state.
        guard datacenters.contains(datacenter) else { return plan.writeRule(.serial) }
        let setFromDatacenter: ReplicaSet = ReplicaSet(
            natural: set.natural, pending: set.pending, datacenters: datacenters, localDatacenter: datacenter,
            strategy: set.strategy, isHandedOver: set.isHandedOver, keyspace: set.keyspace, transition: set.transition,
            omitsDead: set.omitsDead, staying: set.staying)
        let counts: ReplicaCounts = ReplicaCounts(set.strategy, localDatacenter: datacenter)
        return ReplicaPlan(setFromDatacenter, counts, local: local).writeRule(serial)
    }

    /// Returns the level and rule of a commit. A transaction is settled only when serial quorums have recorded its
    /// decision, whatever the commit level.
    func commitRule(of decision: PaxosProposal, at commit: Consistency, _ plan: ReplicaPlan, local: NodeID) -> (
        Consistency, ConsistencyRequirement
    ) {
        if !decision.isIntent { return (commit, plan.writeRule(commit)) }
        let quorum: ConsistencyRequirement = serialRule(plan, local: local)
        if commit == .any { return (serial, quorum) }
        let requirement: ConsistencyRequirement = plan.writeRule(commit)
        let groups: [ConsistencyRequirement.Group] =
            [quorum.first] + quorum.others + [requirement.first] + requirement.others
        return (commit, ConsistencyRequirement(groups, needed: max(quorum.needed, requirement.needed)))
    }
}
