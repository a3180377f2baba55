import AdminProtocol
import Cluster
import DataModel
import NodeCore
import NodeRuntime
import Primitives
import Query
import Storage

/// Reports on all nodes, as this node sees them.
struct ClusterStatus: ClusterReporting {
    private let source: ServiceSource<any ClusterServices>

    init(_ lifecycle: NodeLifecycle) {
        self.source = ServiceSource(lifecycle) { $0 }
    }

    func ring(keyspace: String?, includesTokens: Bool) async throws(AdminFailure) -> RingReport {
        let (services, metadata) = try source.current()
        let topology = Topology(metadata, local: NodeID(services.local.hostID))
        let ownership: Ownership = try Ownership(
            of: keyspace, in: LiveSchema.withLocalKeyspaces(metadata.schema), shared: metadata.schema, topology)
        var loads: [NodeID: Int] = [:]
        var conditions: [NodeID: NodeHealth] = [:]
        for endpoint in await services.gossip.endpoints() {
            if services.gossip.liveness.isAlive(endpoint.id) {
                conditions[endpoint.id] = endpoint[.condition].map { NodeHealth($0) }
            }
            loads[endpoint.id] = endpoint[.load].flatMap { Double($0) }.flatMap { Int(exactly: $0.rounded()) }
        }
        // Use this node's current load, which may not have been gossiped yet.
        loads[NodeID(services.local.hostID)] = await NodeLoad.byteCount(of: services.engine, metadata.schema)
        let nodes: [RingNode] = metadata.members.filter { $0.state != .left }.map { member in
            RingNode(
                id: member.id.description, endpoint: Endpoint(member.internode), native: Endpoint(member.native),
                datacenter: member.datacenter, rack: member.rack, isUp: services.gossip.liveness.isAlive(member.id),
                state: RingState(member.state), loadByteCount: loads[member.id], tokenCount: member.tokens.count,
                owned: ownership.shares.map { $0[member.id] ?? 0 }, releaseVersion: member.releaseVersion,
                tokens: includesTokens || member.tokens.count == 1 ? member.tokens.map(\.value) : [],
                condition: conditions[member.id].flatMap { $0.isHealthy ? nil : $0.description })
        }
        let hasLeft: Bool = metadata.member(NodeID(services.local.hostID))?.state == .left
        return RingReport(
            keyspace: keyspace, isOwnershipEffective: ownership.shares != nil,
            note: hasLeft ? "This node has left the ring" : ownership.note, nodes: nodes,
            unprotectedPorts: services.unprotectedPorts.messages)
    }

    func cluster() async throws(AdminFailure) -> ClusterReport {
        let (services, metadata) = try source.current()
        let local = NodeID(services.local.hostID)
        let members: [Member] = metadata.members.filter { $0.state != .left }
        let live: [Member] = members.filter { services.gossip.liveness.isAlive($0.id) }
        var schemas: [String: [Endpoint]] = [:]
        let endpoints: [EndpointState] = await services.gossip.endpoints()
        for member in live {
            let version: String =
                member.id == local
                ? metadata.schema.version.description
                : endpoints.first { $0.id == member.id }?[.schema] ?? "UNKNOWN"
            schemas[version, default: []].append(Endpoint(member.internode))
        }
        var releases: [String: [Endpoint]] = [:]
        for member in live { releases[member.releaseVersion, default: []].append(Endpoint(member.internode)) }
        let names: [String] = Set(members.map(\.datacenter)).sorted()
        return ClusterReport(
            name: metadata.clusterName, clusterID: metadata.clusterID.description,
            snitch: "GossipingPropertyFileSnitch",
            isSnitchDynamic: true, partitioner: ServerVersions.partitioner, epoch: Int(clamping: metadata.epoch),
            voters: metadata.voters.map(\.description), schemaVersions: ClusterStatus.nodesByVersion(schemas),
            unreachable: members.filter { !live.contains($0) }.map { Endpoint($0.internode) },
            liveCount: live.count, joiningCount: members.count { $0.state == .joining },
            movingCount: members.count { $0.state == .moving }, leavingCount: members.count { $0.state == .leaving },
            datacenters: names.map { name in
                ClusterReport.Datacenter(
                    name: name, nodeCount: members.count { $0.datacenter == name },
                    downCount: members.count { $0.datacenter == name && !live.contains($0) })
            },
            releaseVersions: ClusterStatus.nodesByVersion(releases),
            keyspaces: LiveSchema.withLocalKeyspaces(metadata.schema).sortedKeyspaces.filter { !$0.isVirtual }.map {
                keyspace in
                ClusterReport.Keyspace(
                    name: keyspace.name, replicationClass: Ownership.className(keyspace),
                    options: keyspace.replication.filter { $0.key != "class" }
                        .map { HTTPRequest.Parameter($0.key, $0.value) })
            })
    }

    func upgrade() async throws(AdminFailure) -> UpgradeReport {
        let (services, metadata) = try source.current()
        let upgradeStatus: UpgradeStatus = await services.upgradeStatus(metadata)
        let waitingFor: [NodeID] = upgradeStatus.waitingFor.map(\.member.id)
        return UpgradeReport(
            written: Int(upgradeStatus.written.rawValue), newest: Int(upgradeStatus.newest.rawValue),
            switchTime: upgradeStatus.dueSeconds(after: services.upgradeDelay).map { TimestampText.text($0 * 1_000) },
            nodes: upgradeStatus.nodes.map { node in
                UpgradeReport.Node(
                    id: node.member.id.description, endpoint: Endpoint(node.member.internode), isUp: node.isUp,
                    release: node.release, formats: node.formats.map { Int($0.rawValue) },
                    blocksUpgrade: waitingFor.contains(node.member.id))
            })
    }

    private static func nodesByVersion(_ versions: [String: [Endpoint]]) -> [ClusterReport.NodesWithVersion] {
        versions.sorted { $0.key < $1.key }.map { version, endpoints in
            ClusterReport.NodesWithVersion(version: version, endpoints: endpoints)
        }
    }

    func gossip() async throws(AdminFailure) -> GossipReport {
        let (services, metadata) = try source.current()
        var nodes: [GossipReport.Node] = []
        for state in await services.gossip.endpoints() {
            guard let member = metadata.member(state.id) else { continue }
            var values: [GossipReport.Value] = state.entries.map { entry in
                GossipReport.Value(name: "\(entry.key)", version: Int(entry.version), value: entry.value)
            }
            // The host ID and tokens come from the cluster metadata, not gossip, but operators expect them here.
            let metadataValues: [(ApplicationState, String)] = [
                (.hostID, member.id.description),
                (.tokens, member.tokens.map(\.description).joined(separator: ";")),
            ]
            for (key, value) in metadataValues where state[key] == nil {
                values.append(GossipReport.Value(name: "\(key)", version: 0, value: value))
            }
            nodes.append(
                GossipReport.Node(
                    id: member.id.description, endpoint: Endpoint(member.internode),
                    isUp: services.gossip.liveness.isAlive(member.id), generation: Int(state.heartbeat.generation),
                    heartbeat: Int(state.version), values: values))
        }
        return GossipReport(nodes: nodes)
    }

    func failureDetector() async throws(AdminFailure) -> DetectorReport {
        let (services, metadata) = try source.current()
        let health: [FailureDetector.Health] = await services.gossip.health()
        return DetectorReport(
            nodes: health.compactMap { peer in
                guard let member = metadata.member(peer.id) else { return nil }
                return DetectorReport.Node(
                    endpoint: Endpoint(member.internode), isUp: peer.isUp, phi: peer.phi,
                    meanIntervalMilliseconds: peer.meanIntervalMilliseconds)
            })
    }

    func replicas(keyspace: String, table: String, key: String) async throws(AdminFailure) -> ReplicasReport {
        let (services, metadata) = try source.current()
        guard let definition = LiveSchema.withLocalKeyspaces(metadata.schema).keyspace(keyspace) else {
            throw .invalid("The keyspace \(keyspace) does not exist.")
        }
        guard let columns = definition.tables[table]?.partitionKey else {
            throw .invalid("The table \(keyspace).\(table) does not exist.")
        }
        let token: Token = try PartitionKeyText.token(of: key, columns)
        let topology = Topology(metadata, local: NodeID(services.local.hostID))
        guard let placement = try? topology.placement(forKeyspace: definition.name, replication: definition.replication)
        else {
            throw .invalid("The keyspace \(keyspace) has no replicas.")
        }
        return ReplicasReport(
            token: token.value,
            endpoints: placement.replicas(of: token).natural.compactMap { topology.member($0) }
                .map { Endpoint($0.internode) })
    }
}

/// The share of a keyspace that each node owns.
private struct Ownership {
    /// Nil if effective ownership is not meaningful; `note` then gives the reason.
    let shares: [NodeID: Double]?
    let note: String?

    /// - Parameters:
    ///   - name: the keyspace; nil for all user keyspaces, which must then have the same replication.
    ///   - schema: the schema including node-local keyspaces.
    ///   - shared: the cluster-wide schema.
    init(
        of name: String?, in schema: Schema, shared: Schema, _ topology: Topology
    ) throws(AdminFailure) {
        let chosen: KeyspaceDefinition?
        if let name {
            guard let keyspace = schema.keyspace(name) else {
                throw .invalid("The keyspace \(name) does not exist.")
            }
            chosen = keyspace
        } else {
            let userKeyspaces: [KeyspaceDefinition] = shared.sortedKeyspaces.filter {
                !SystemKeyspaceNames.isSystem($0.name)
            }
            if let first = userKeyspaces.first, userKeyspaces.contains(where: { $0.replication != first.replication }) {
                shares = nil
                note =
                    "Non-system keyspaces don't have the same replication settings, effective ownership "
                    + "information is meaningless"
                return
            }
            chosen = userKeyspaces.first ?? schema.keyspace("system_traces")
        }
        let placement: Placement? = chosen.flatMap {
            try? topology.placement(forKeyspace: $0.name, replication: $0.replication)
        }
        if placement?.strategy == .local {
            shares = nil
            note = "Ownership values for keyspaces with LocalStrategy are meaningless"
        } else {
            shares = placement?.shares ?? topology.primaryShares
            note = nil
        }
    }

    /// The replication strategy's class name, without its Java package.
    static func className(_ keyspace: KeyspaceDefinition) -> String {
        let name: String = keyspace.replication["class"] ?? "LocalStrategy"
        return name.split(separator: ".").last.map { String($0) } ?? name
    }
}

/// The node services that `ClusterStatus` uses.
protocol ClusterServices: Sendable {
    var local: LocalNode { get }
    var engine: StorageEngine { get }
    var gossip: GossipLoop { get }
    var unprotectedPorts: UnprotectedPorts { get }
    var upgradeDelay: Duration { get }
    func upgradeStatus(_ metadata: ClusterMetadata) async -> UpgradeStatus
}

extension Node.Services: ClusterServices {}
