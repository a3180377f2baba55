import AdminProtocol
import Cluster
import DataModel
import Environment
import NodeCore
import NodeRuntime
import Query

/// `GET /doctor`: collects every node's measurements through internode messages, and applies `DoctorRules`.
struct DoctorRoutes: Sendable {
    private static let timeout: Duration = .seconds(10)

    private let source: ServiceSource<Node.Services>
    private let settings: LiveSettings
    private let history: HistoryStore
    private let draining: DrainState

    init(_ lifecycle: NodeLifecycle, settings: LiveSettings, history: HistoryStore, draining: DrainState) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.settings = settings
        self.history = history
        self.draining = draining
    }

    var routes: [AdminRoute] {
        [
            AdminRoute(
                .get, "/doctor",
                forCaller: { (_, caller) throws(AdminFailure) in .json(try await report(for: caller).json) })
        ]
    }

    /// Starts answering the verb `examine`.
    func serve(_ messenger: any Messenger) {
        messenger.handle(.examine) { _ in
            let (services, metadata): (Node.Services, ClusterMetadata) = try source.current()
            let examiner: NodeExaminer = NodeExaminer(
                services: services, metadata: metadata, configuration: settings.current, history: history.own)
            let json: JSONValue = .record(["measurements": .array(await examiner.measurements().map(\.json))])
            return Array(json.compactText.utf8)
        }
    }

    private func report(for caller: AdminCaller) async throws(AdminFailure) -> DoctorReport {
        let (services, metadata): (Node.Services, ClusterMetadata) = try source.current()
        // Without internode messages, every node would seem unresponsive.
        if let phase = draining.phase { throw .unavailable("The node is \(phase.rawValue).") }
        let members: [Member] = metadata.members.filter { $0.state != .left }.sorted {
            $0.internode.host.lexicographicallyPrecedes($1.internode.host)
        }
        let pending: RequestFanOut<Member, Examination.Outcome> = RequestFanOut(
            "examine a node", to: members, of: services.host
        ) {
            await Self.examine($0.id, services)
        }
        var nodes: [Examination] = []
        for (member, result) in zip(members, await pending.results()) {
            guard case .success(let outcome) = result else { throw .unavailable("The node is stopping.") }
            nodes.append(
                Examination(
                    address: metadata.address(of: member), datacenter: member.datacenter, rack: member.rack,
                    isSettled: member.state == .normal, outcome: outcome))
        }
        let visibility: KeyVisibility = KeyVisibility(caller, services.authenticator, metadata.schema)
        return DoctorRules(
            nodes: nodes,
            keyspaces: try Self.layouts(metadata, members.map(\.id), local: NodeID(services.local.hostID)),
            readableTables: Set(metadata.schema.userTables.filter(visibility.includes).map(\.dottedName))
        ).report
    }

    private static func examine(_ node: NodeID, _ services: Node.Services) async -> Examination.Outcome {
        guard services.gossip.liveness.isAlive(node) else { return .down }
        let messenger: any Messenger = services.messages.service
        do {
            let bytes: [UInt8] = try await messenger.request(.examine, [], to: node, timeout: timeout)
            return .measured(try Measurement.list(in: JSONValue(parsing: String(decoding: bytes, as: UTF8.self))))
        } catch MessageFailure.refused(_, TransportFailure.noHandler, _) {
            return .unsupported
        } catch {
            #if PLANTS
            if InjectedBug.isEnabled(.silentNodeIsHealthy) { return .measured([]) }
            #endif
            return switch error {
            case MessageFailure.unreachable: .down
            case MessageFailure.timedOut: .failed("the request timed out.")
            default: .failed("\(error)")
            }
        }
    }

    private static func layouts(_ metadata: ClusterMetadata, _ nodes: [NodeID], local: NodeID) throws(AdminFailure)
        -> [KeyspaceLayout]
    {
        let topology: Topology = Topology(metadata, local: local)
        let indices: [NodeID: Int] = Dictionary(uniqueKeysWithValues: zip(nodes, nodes.indices))
        return try metadata.schema.sortedKeyspaces.filter { !SystemKeyspaceNames.isSystem($0.name) }.map {
            (keyspace) throws(AdminFailure) in
            guard let placement = try? topology.placement(forKeyspace: keyspace.name, replication: keyspace.replication)
            else {
                throw .unavailable(
                    "Keyspace \(keyspace.name) has an invalid replication. Correct it with ALTER KEYSPACE.")
            }
            let shares: [NodeID: Double] = placement.shares
            return KeyspaceLayout(
                name: keyspace.name, replication: keyspace.replication,
                replicaSets: placement.distinctSets.map { $0.natural.compactMap { indices[$0] } },
                shares: nodes.map { shares[$0] ?? 0 })
        }
    }
}
