import Primitives

/// What the simulated operator can do in one step (docs/simulation.md).
package enum OperatorAction: String, Sendable, CaseIterable {
    case replication
    case addDatacenter = "add-datacenter"
    case removeDatacenter = "remove-datacenter"
    case join
    case emptyJoin = "empty-join"
    case decommission, remove, replace, truncate, recreate, columns, types, grace, expiry, restore
    case nonDurable = "non-durable"
    case loseFiles = "lose-files"
    case loseLog = "lose-log"
    case loseVoters = "lose-voters"
    case abort, unstreamed, clone
    case oldImage = "old-image"
    case loseJoiner = "lose-joiner"
    case replaceFull = "replace-full"
    case clusterImages = "cluster-images"
    case resize, rebalance

    /// Whether the action may destroy the data of one node in a datacenter.
    var destroysData: Bool {
        [
            .removeDatacenter, .remove, .replace, .loseFiles, .loseLog, .abort, .unstreamed, .oldImage, .loseJoiner,
            .replaceFull, .clusterImages,
        ].contains(self)
    }
}

/// The cluster that the operator starts with.
package enum OperatorLayout: String, Sendable, CaseIterable {
    /// Three nodes with replication factor 3.
    case plain
    /// Three nodes with replication factor 1.
    case single
    /// Four nodes with replication factor 2.
    case pair
    /// Five nodes with replication factor 3.
    case many
    /// `{east: 3, west: 1}` on three and two nodes.
    case uneven
    /// One node and one replica in each of three datacenters.
    case spread
    /// `{east: 3, west: 3}` on six nodes.
    case datacenters

    var datacenters: [(name: String, nodeCount: Int, factor: Int)] {
        switch self {
        case .plain: [("east", 3, 3)]
        case .single: [("east", 3, 1)]
        case .pair: [("east", 4, 2)]
        case .many: [("east", 5, 3)]
        case .uneven: [("east", 3, 3), ("west", 2, 1)]
        case .spread: [("east", 1, 1), ("north", 1, 1), ("west", 1, 1)]
        case .datacenters: [("east", 3, 3), ("west", 3, 3)]
        }
    }
}

/// The options of an operator run. The seed determines those that are nil.
package struct OperatorOptions: Sendable {
    /// The steps, in order.
    package var actions: [OperatorAction]?
    /// The number of steps to generate if `actions` is nil.
    package var stepCount = 4
    package var layout: OperatorLayout?
    /// The workloads besides the ledger: any of `OperatorOptions.supportedWorkloads`, `changes` and `transactions`.
    package var workloads: [WorkloadKind]?
    /// Whether random faults accompany the steps.
    package var hasFaults = true
    /// Whether the tables have materialized views.
    package var hasViews: Bool = false
    /// Whether the report includes the full trace.
    package var keepsLines = false
    /// Keys of `conf/martlet.yaml`, for all nodes.
    package var settings: [String: String] = [:]

    /// The workloads that leave the schema and the clocks to the operator.
    package static let supportedWorkloads: [WorkloadKind] = [
        .rows, .registers, .counters, .statics, .batches, .expiry, .scans, .indexes,
    ]

    package init() {}
}

/// The layout, workloads and steps of an operator run: a value derived from a seed.
struct OperatorPlan: Sendable {
    let layout: OperatorLayout
    let actions: [OperatorAction]
    let workloads: [WorkloadKind]
    /// Hints mask many missing rows, so some runs disable them.
    let storesHints: Bool

    init(_ generator: inout SeededGenerator, _ options: OperatorOptions) {
        let hintChoice: Int = generator.below(4)
        let drawnLayout: OperatorLayout = generator.pick(OperatorLayout.allCases)
        var kinds: [WorkloadKind] = OperatorOptions.supportedWorkloads
        kinds.shuffle(using: &generator)
        let layout: OperatorLayout = options.layout ?? drawnLayout
        let actions: [OperatorAction] =
            options.actions ?? (0..<options.stepCount).map { _ in generator.pick(OperatorAction.allCases) }
        // A small datacenter keeps its batch log on one node, and an unacknowledged batch is lost with that node.
        let hasSmallDatacenter: Bool = layout.datacenters.count > 1 || actions.contains(.addDatacenter)
        if hasSmallDatacenter, actions.contains(where: \.destroysData) { kinds.removeAll { $0 == .batches } }
        if actions.contains(.loseVoters) { kinds.removeAll { $0 == .batches } }
        self.storesHints = hintChoice < (actions.contains(.truncate) || actions.contains(.grace) ? 3 : 2)
        self.layout = layout
        self.actions = actions
        self.workloads = options.workloads ?? Array(kinds.prefix(2))
    }

    /// The datacenter of each initial node.
    var nodeDatacenters: [String] { layout.datacenters.flatMap { Array(repeating: $0.name, count: $0.nodeCount) } }

    /// The number of initial nodes plus spare machines. A resize adds at most four nodes, and other steps two.
    var machineCount: Int { nodeDatacenters.count + 2 * (actions.count + actions.count { $0 == .resize }) }

    /// Whether the nodes differ in their shard counts and, in most runs, in their racks.
    var hasMixedNodes: Bool { actions.contains(.resize) || actions.contains(.rebalance) }
}

extension SeededGenerator {
    /// Picks a random element of a nonempty array.
    mutating func pick<Element>(_ elements: [Element]) -> Element { elements[below(elements.count)] }
}
