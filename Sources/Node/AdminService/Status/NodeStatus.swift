import AdminProtocol
import Cluster
import DataModel
import Environment
import NodeCore
import NodeRuntime
import Primitives
import Query
import Storage

/// Reports on this node: its readiness, identity and internode traffic.
struct NodeStatus: NodeReporting {
    private let source: ServiceSource<any StatusServices>
    private let uptime: Uptime
    private let draining: DrainState
    private let certificates: NodeCertificates
    private let memory: MemoryProbe?
    private let coverage: RepairCoverage

    init(
        _ lifecycle: NodeLifecycle, uptime: Uptime, draining: DrainState, certificates: NodeCertificates,
        memory: MemoryProbe?, coverage: RepairCoverage
    ) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.uptime = uptime
        self.draining = draining
        self.certificates = certificates
        self.memory = memory
        self.coverage = coverage
    }

    func readiness() async -> Readiness {
        do throws(AdminFailure) {
            let (services, metadata) = try source.current()
            if let draining = draining.phase {
                return Readiness(isReady: false, reason: "The node is \(draining.rawValue).")
            }
            if let wait = services.staleRowsWaitReason { return Readiness(isReady: false, reason: wait) }
            let condition: NodeHealth = services.condition.current
            guard await services.clientListener.isOpen else {
                let state: MemberState? = metadata.member(NodeID(services.local.hostID))?.state
                if state == .left { return Readiness(isReady: false, reason: "The node has left the ring.") }
                let advice: String =
                    state == nil || state == .joining
                    ? "is joining the ring (nodetool ringchanges)" : "is not accepting clients (nodetool enablebinary)"
                return Readiness(isReady: false, reason: "The node \(condition.isServing ? advice : "\(condition)").")
            }
            guard metadata.member(NodeID(services.local.hostID))?.state.isStaying == true else {
                return Readiness(isReady: false, reason: "The node is not a normal member of its cluster.")
            }
            var counted: NodeHealth = condition
            if condition[.disk] != nil, areAllDisksStalled(services, metadata) { counted[.disk] = nil }
            // A node serves without a metadata majority, so a caller waiting to start the next node must not block.
            return Readiness(
                isReady: counted.isServing, reason: condition.isHealthy ? nil : "The node \(condition).")
        } catch {
            return Readiness(isReady: false, reason: error.reason)
        }
    }

    /// Whether clients would be no better off at a peer, as when shared storage is slow.
    private func areAllDisksStalled(_ services: any StatusServices, _ metadata: ClusterMetadata) -> Bool {
        let live: [NodeID] = metadata.members.filter { $0.datacenter == services.local.dataCenter }.map(\.id)
            .filter { $0 != NodeID(services.local.hostID) && services.gossip.liveness.isAlive($0) }
        return !live.isEmpty && services.messages.service.conditions(of: live).allSatisfy(\.isStalled)
    }

    func version() async -> VersionReport {
        VersionReport(release: ServerVersions.release, cql: ServerVersions.cql, protocols: [3, 4, 5])
    }

    func node() async throws(AdminFailure) -> NodeReport {
        let (services, metadata) = try source.current()
        let localMember: Member? = metadata.member(NodeID(services.local.hostID))
        let used: (resident: Int, machine: Int)? = memory?()
        let internode: SocketAddress = localMember?.internode ?? services.messages.service.address ?? .loopback(port: 0)
        return NodeReport(
            id: services.local.hostID.description, clusterName: metadata.clusterName,
            endpoint: Endpoint(internode), native: Endpoint(localMember?.native ?? services.clientListener.address),
            datacenter: services.local.dataCenter, rack: services.local.rack,
            state: RingState(localMember?.state ?? .joining),
            isGossiping: await services.gossip.isGossipRunning(),
            isServingClients: await services.clientListener.isOpen,
            loadByteCount: await NodeLoad.byteCount(of: services.engine, metadata.schema),
            generation: Int(services.local.generation),
            uptimeSeconds: Int(uptime.nanoseconds / 1_000_000_000),
            residentByteCount: used?.resident, memoryByteCount: used?.machine,
            shardCount: services.host.loops.count, epoch: Int(clamping: metadata.epoch),
            releaseVersion: ServerVersions.release, tokens: (localMember?.tokens ?? []).map(\.value),
            cache: try await cacheReport(services), percentRepaired: await coverage.repairedPercent(),
            condition: services.condition.current.isHealthy ? nil : services.condition.current.description,
            certificates: certificates.expiries.map { expiry in
                NodeReport.Certificate(port: expiry.port.rawValue, endDate: CivilDate.text(ofSeconds: expiry.seconds))
            })
    }

    private func cacheReport(_ services: any StatusServices) async throws(AdminFailure) -> NodeReport.Cache {
        let work: [ShardWork] = try await withAdminFailure { try await services.engine.work() }
        func sum(_ value: (ShardWork) -> Int) -> Int { work.reduce(0) { $0 + value($1) } }
        return NodeReport.Cache(
            entryCount: sum(\.cacheEntryCount), byteCount: sum(\.cacheByteCount), byteLimit: sum(\.cacheByteLimit),
            hitCount: sum(\.cache.hitCount), missCount: sum(\.cache.missCount))
    }

    func network() async throws(AdminFailure) -> NetworkReport {
        if source.isStarting {
            return NetworkReport(
                mode: "STARTING", readRepairsAttempted: nil, readRepairsBlocking: nil, readRepairsBackground: nil,
                pools: [], peers: [])
        }
        let (services, metadata) = try source.current()
        let traffic: [PeerTraffic] = await services.peerTraffic()
        let lanes: [(Lane, String)] = [
            (.bulk, "Large messages"), (.data, "Small messages"), (.control, "Gossip messages"),
        ]
        let pools: [NetworkReport.Pool] = lanes.map { lane, name in
            var sum = PeerTraffic(node: .none, lane: lane)
            for peer in traffic where peer.lane == lane { sum.add(peer) }
            return NetworkReport.Pool(
                name: name, pending: sum.outstandingRequests, completed: Int(clamping: sum.counts.sentMessages),
                dropped: Int(clamping: sum.counts.droppedMessages))
        }
        let localMember: Member? = metadata.member(NodeID(services.local.hostID))
        let repairs: (attempted: Int, repaired: Int) = try await services.readRepairs()
        return NetworkReport(
            mode: operationMode(localMember?.state), readRepairsAttempted: repairs.attempted,
            readRepairsBlocking: repairs.repaired, readRepairsBackground: 0, pools: pools,
            peers: traffic.compactMap { peer in
                metadata.member(peer.node).map { NetworkReport.Peer(peer, at: Endpoint($0.internode)) }
            })
    }

    /// Returns the mode under Cassandra's name. A node that is not a member yet is waiting for its turn to join.
    private func operationMode(_ state: MemberState?) -> String {
        if let draining = draining.phase { return draining.rawValue.uppercased() }
        if state == .left { return "DECOMMISSIONED" }
        return RingState(state ?? .joining).rawValue.uppercased()
    }

}

extension TrafficCounts {
    /// Messages that never reached the peer's handler.
    fileprivate var droppedMessages: UInt64 { expiredOutgoing &+ overloadedOutgoing &+ undelivered }
}

extension NetworkReport.Peer {
    fileprivate init(_ traffic: PeerTraffic, at endpoint: Endpoint) {
        let counts: TrafficCounts = traffic.counts
        self.init(
            endpoint: endpoint, lane: "\(traffic.lane)", connections: traffic.openConnections,
            sentMessages: Int(clamping: counts.sentMessages), sentBytes: Int(clamping: counts.sentBytes),
            receivedMessages: Int(clamping: counts.receivedMessages),
            receivedBytes: Int(clamping: counts.receivedBytes), timedOut: Int(clamping: counts.timedOutRequests),
            failed: Int(clamping: counts.failedRequests), dropped: Int(clamping: counts.droppedMessages),
            pendingRequests: traffic.outstandingRequests, pendingBytes: traffic.pendingBytes)
    }
}

extension Endpoint {
    init(_ address: SocketAddress) {
        self.init(address.hostText, Int(address.port))
    }
}

extension RingState {
    init(_ state: MemberState) {
        switch state {
        case .joining: self = .joining
        case .leaving: self = .leaving
        case .moving: self = .moving
        case .normal: self = .normal
        case .left: self = .left
        }
    }
}

/// The node services that `NodeStatus` uses.
protocol StatusServices: Sendable {
    var host: Host { get }
    var local: LocalNode { get }
    var messages: NodeMessages { get }
    var engine: StorageEngine { get }
    var gossip: GossipLoop { get }
    var condition: HealthReporter { get }
    var clientListener: any ClientListener { get }
    var staleRowsWaitReason: String? { get }
    func peerTraffic() async -> [PeerTraffic]
    func readRepairs() async throws(AdminFailure) -> (attempted: Int, repaired: Int)
}

extension Node.Services: StatusServices {}
