import Cluster
import DataModel

/// The ranges of one topology that continuous repair works on. Planning visits the whole ring, so tables with the same
/// placement share its result. Confined to one loop.
final class RingRanges {
    /// The ranges of a placement that have several replicas, for some table with that placement.
    final class Plan {
        /// In token order.
        let targets: [RepairTarget]
        private var ownTokens: TokenRanges?

        init(_ targets: [RepairTarget]) { self.targets = targets }

        /// Returns the tokens of which this node is the first replica, and so the repairer.
        func tokens(repairedBy local: NodeID) -> TokenRanges {
            let tokens: TokenRanges = ownTokens ?? TokenRanges(targets.filter { $0.replicas[0] == local }.map(\.range))
            ownTokens = tokens
            return tokens
        }
    }

    let topology: Topology
    private var plans: [ObjectIdentifier?: Plan] = [:]
    private var byKeyspace: [String: Plan] = [:]

    init(_ topology: Topology) { self.topology = topology }

    func plan(of table: RepairTable) -> Plan {
        if let known = byKeyspace[table.keyspace] { return known }
        // A keyspace without a valid placement has no ranges.
        let key: ObjectIdentifier? = (try? topology.sharedPlacement(of: table.keyspace, replication: table.replication))
            .map(ObjectIdentifier.init)
        let plan: Plan = plans[key] ?? Plan((try? RepairPlan(everythingOf: table, topology: topology).targets) ?? [])
        (plans[key], byKeyspace[table.keyspace]) = (plan, plan)
        return plan
    }
}
