package import Cluster
package import DataModel
import Storage

/// The options of `nodetool repair`.
package struct RepairOptions: Hashable, Sendable {
    package enum Kind: String, CaseIterable, Sendable {
        /// Data that is known to be unchanged is not read again.
        case incremental
        /// All data is read.
        case full
        /// Differences are counted, and nothing is changed.
        case preview
        /// All data is read and checked against its cached hashes, and nothing is changed.
        case validate
    }

    package var keyspace: String
    /// Empty for all.
    package var tables: [String] = []
    package var kind = Kind.incremental
    package var parallelism = RepairStrategy.Parallelism.parallel
    /// Only ranges of which this node is the primary replica (`-pr`), or with `datacenters` the first replica there.
    package var isPrimaryOnly = false
    /// All ranges, whichever nodes replicate them (`--cluster`).
    package var isClusterWide: Bool = false
    /// Only these tokens (`-st`, `-et`).
    package var range: RingRange?
    /// Only replicas in these datacenters (`--in-dc`); empty for all.
    package var datacenters: [String] = []
    /// Only these replicas (`--in-hosts`); empty for all.
    package var hosts: [NodeID] = []
    /// Whether replicas that are down are skipped (`--force`).
    package var isForced = false
    /// The number of ranges that are repaired concurrently (`-j`).
    package var jobCount = 1

    package static let jobLimit = 4

    package init(keyspace: String) {
        self.keyspace = keyspace
    }

    package var repairStrategy: RepairStrategy {
        var strategy = RepairStrategy()
        strategy.parallelism = parallelism
        strategy.isPreview = kind == .preview || kind == .validate
        switch kind {
        case .incremental, .preview: strategy.mode = .cached
        case .full: strategy.mode = .fresh
        case .validate: strategy.mode = .verify
        }
        return strategy
    }

    fileprivate func includes(datacenter: String) -> Bool { datacenters.isEmpty || datacenters.contains(datacenter) }
}

/// Why a repair was not started.
package enum RepairRefusal: Error, Hashable, Sendable, CustomStringConvertible {
    case unknownDatacenter(String)
    case localDatacenterMissing(String)
    case unknownHost(NodeID)
    case localHostMissing
    /// With only a subset of the replicas, the primary ranges of the others would be missed.
    case primaryOfSome
    case primaryOfCluster
    case tooManyJobs(limit: Int)
    case replication(String)

    package var description: String {
        switch self {
        case .unknownDatacenter(let name): "There is no datacenter \(name)."
        case .localDatacenterMissing(let name): "The local datacenter, \(name), must be part of the repair."
        case .unknownHost(let node): "There is no node \(node)."
        case .localHostMissing: "This node must be part of the repair."
        case .primaryOfSome:
            "Primary ranges cannot be combined with hosts or other datacenters: use -pr alone or with -local."
        case .primaryOfCluster: "A cluster repair covers each range once already: omit -pr."
        case .tooManyJobs(let limit):
            "\(limit) repairs are running already. Wait for one to end, or stop one: 'nodetool jobs' lists them."
        case .replication(let failure): failure
        }
    }
}

/// The ranges of a repair and the replicas that take part in each. A pure value.
package struct RepairPlan: Hashable, Sendable {
    /// Ordered by table, then by range.
    package private(set) var targets: [RepairTarget] = []
    package private(set) var omissions: [RepairOmission] = []

    /// - Parameter isAlive: whether a node is up. With `isForced`, nodes that are down are skipped.
    package init(
        _ options: RepairOptions, tables: [RepairTable], topology: Topology, local: NodeID,
        isAlive: (NodeID) -> Bool
    ) throws(RepairRefusal) {
        try RepairPlan.check(options, topology, local)
        var planned: [ObjectIdentifier: RepairPlan] = [:]
        for table in tables {
            let placement: Placement
            do throws(ReplicationError) {
                placement = try topology.sharedPlacement(of: table.keyspace, replication: table.replication)
            } catch { throw .replication("\(error)") }
            // Planning visits the whole ring, and depends only on the placement.
            let like: RepairPlan =
                planned[ObjectIdentifier(placement)] ?? RepairPlan(table, placement, options, local, isAlive)
            planned[ObjectIdentifier(placement)] = like
            targets += like.targets.map { $0.part($0.range, of: table) }
            for omission in like.omissions { omit(omission.rangeCount, of: table, omission.cause) }
        }
    }

    /// Plans all ranges of a table that have several replicas, with all their replicas.
    package init(everythingOf table: RepairTable, topology: Topology) throws(RepairRefusal) {
        var options = RepairOptions(keyspace: table.keyspace)
        options.range = .wholeRing
        try self.init(options, tables: [table], topology: topology, local: .none) { _ in true }
    }

    /// Returns the plan without the ranges that are done.
    package func remainder(after progress: RepairProgress) -> RepairPlan {
        var rest: RepairPlan = self
        rest.targets.removeAll { progress.contains($0) }
        return rest
    }

    private init(
        _ table: RepairTable, _ placement: Placement, _ options: RepairOptions, _ local: NodeID,
        _ isAlive: (NodeID) -> Bool
    ) {
        let ranges: [PlacedRange] = placement.scanRanges
        let replicaCount: Int = ranges.lazy.map { $0.replicas.natural.count }.max() ?? 0
        guard replicaCount > 1 else {
            omit(ranges.count, of: table, replicaCount == 0 ? .noReplica : .singleReplica)
            return
        }
        let shares: [NodeID: Double] = placement.shares
        var isAnySelected: Bool = false
        for placed in ranges where RepairPlan.isSelected(placed, options, local) {
            let parts: [RingRange] = options.range.map { placed.range.intersection($0) } ?? [placed.range]
            for part in parts {
                isAnySelected = true
                if let target = RepairPlan.target(table, part, placed.replicas, options, shares, isAlive) {
                    targets.append(target)
                    continue
                }
                let ifAllUp: RepairTarget? = RepairPlan.target(table, part, placed.replicas, options, shares) { _ in
                    true
                }
                omit(1, of: table, ifAllUp == nil ? .notSelected : .replicasDown)
            }
        }
        if !isAnySelected { omit(ranges.count, of: table, options.isPrimaryOnly ? .notPrimary : .notReplica) }
    }

    private mutating func omit(_ rangeCount: Int, of table: RepairTable, _ cause: RepairOmission.Cause) {
        if let index = omissions.lastIndex(where: { $0.keyspace == table.keyspace && $0.cause == cause }) {
            omissions[index].rangeCount += rangeCount
        } else {
            omissions.append(RepairOmission(keyspace: table.keyspace, cause: cause, rangeCount: rangeCount))
        }
    }

    private static func check(
        _ options: RepairOptions, _ topology: Topology, _ local: NodeID
    ) throws(RepairRefusal) {
        let isSelective: Bool =
            options.datacenters.contains { $0 != topology.localDatacenter } || !options.hosts.isEmpty
        if options.isPrimaryOnly, options.isClusterWide { throw .primaryOfCluster }
        if options.isPrimaryOnly, isSelective { throw .primaryOfSome }
        for name in options.datacenters where !topology.datacenters.contains(name) { throw .unknownDatacenter(name) }
        if !options.isClusterWide, !options.datacenters.isEmpty, !options.datacenters.contains(topology.localDatacenter)
        {
            throw .localDatacenterMissing(topology.localDatacenter)
        }
        for host in options.hosts where topology.member(host) == nil { throw .unknownHost(host) }
        if !options.isClusterWide, !options.hosts.isEmpty, !options.hosts.contains(local) { throw .localHostMissing }
    }

    /// Whether the command selects a range: one that this node replicates, or any range if tokens or `--cluster` are
    /// given.
    private static func isSelected(_ placed: PlacedRange, _ options: RepairOptions, _ local: NodeID) -> Bool {
        if options.isPrimaryOnly {
            let set: ReplicaSet = placed.replicas
            let primary: Int? = set.natural.indices.first { options.includes(datacenter: set.datacenter(at: $0)) }
            return primary.map { set.natural[$0] } == local
        }
        return options.isClusterWide || options.range != nil || placed.replicas.containsNatural(local)
    }

    /// Returns nil if fewer than two replicas are selected.
    private static func target(
        _ table: RepairTable, _ range: RingRange, _ set: ReplicaSet, _ options: RepairOptions,
        _ shares: [NodeID: Double], _ isAlive: (NodeID) -> Bool
    ) -> RepairTarget? {
        let positions: [Int] = set.natural.indices.filter { position in
            let node: NodeID = set.natural[position]
            if !options.includes(datacenter: set.datacenter(at: position)) { return false }
            if !options.hosts.isEmpty, !options.hosts.contains(node) { return false }
            return !options.isForced || isAlive(node)
        }
        guard positions.count > 1 else { return nil }
        let replicas: [NodeID] = positions.map { set.natural[$0] }
        return RepairTarget(
            table: table, range: range, replicas: replicas, shares: replicas.map { shares[$0] ?? 0 },
            isComplete: positions.count == set.natural.count && set.isSettled,
            datacenters: positions.map { set.datacenter(at: $0) })
    }

    /// Returns the owners of a token range, or nil if they differ within it or are about to change.
    package static func owners(of tokens: ClosedRange<Token>, in placement: Placement) -> Set<NodeID>? {
        let sets: [ReplicaSet] = placement.replicas(in: tokens)
        let owners: Set<NodeID> = Set(sets[0].natural)
        return sets.allSatisfy { $0.isSettled && Set($0.natural) == owners } ? owners : nil
    }
}
