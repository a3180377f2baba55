import AdminProtocol
import AntiEntropy
import Backup
import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import NodeCore
import NodeMetrics
import NodeRuntime
import Primitives
import Query
import Storage
import Synchronization
import Views

/// Serves the node's metrics in the Prometheus format.
final class MetricsRoutes: Sendable {
    private let source: ServiceSource<any MetricsServices>
    private let time: any TimeSource
    private let uptime: Uptime
    private let memory: MemoryProbe?
    private let stalls: LoopStalls
    private let certificates: NodeCertificates
    private let statistics: NodeStatistics
    /// The labels cached for the metadata version of the last scrape.
    private let labels = Mutex<MetricsLabels?>(nil)

    init(
        _ lifecycle: NodeLifecycle, time: any TimeSource, uptime: Uptime, memory: MemoryProbe?, stalls: LoopStalls,
        certificates: NodeCertificates, statistics: NodeStatistics
    ) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.time = time
        self.uptime = uptime
        self.memory = memory
        self.stalls = stalls
        self.certificates = certificates
        self.statistics = statistics
    }

    var routes: [AdminRoute] {
        [
            AdminRoute(.get, "/metrics") { (_) throws(AdminFailure) in
                .text(try await self.metrics(), contentType: "text/plain; version=0.0.4; charset=utf-8")
            }
        ]
    }

    private func metrics() async throws(AdminFailure) -> [UInt8] {
        let (services, metadata) = try source.current()
        let tables: MetricsLabels = metricsLabels(metadata)
        let storageMetrics: StorageMetricsSnapshot = try await withAdminFailure {
            StorageMetricsSnapshot(
                try await services.engine.tableMetrics(of: tables.ids, withPartitions: false),
                pending: try await services.engine.pendingCompactions(), work: try await services.engine.work())
        }
        var writer = MetricsWriter(capacity: 64 << 10 + tables.ids.count << 12)
        await writeNode(&writer, services, metadata)
        await writeStorage(&writer, services)
        let loop: any Loop = services.host.loops[0]
        await MetricsTables.write(&writer, tables, storageMetrics) {
            await withUnsafeContinuation { continuation in loop.execute { continuation.resume() } }
        }
        try await writeClients(&writer, services)
        writeGuardrails(&writer, services.group.guardrails)
        writeStages(&writer, try await statistics.stages(storageMetrics.statistics, storageMetrics.work))
        MetricsTables.writeCache(&writer, storageMetrics.work)
        await writeInternode(&writer, services, metadata)
        await writeHints(&writer, services)
        writeBatchLog(&writer, services)
        await writeRepair(&writer, services.repair.current?.continuous)
        writer.family("martlet_transaction_intents_unresolved", .gauge, "Abandoned intents that cannot be resolved.")
        writer.sample(.none, services.group.consensus.transactions.sweeper.unresolvedCount)
        writeViews(&writer, await services.views.statuses(), now: time.wallMicroseconds)
        writeConsumers(&writer, await ConsumerStatus.all(in: services.group) ?? [])
        try await writeBackups(&writer, services.backups, now: time.wallMicroseconds)
        return writer.finish()
    }

    private func metricsLabels(_ metadata: ClusterMetadata) -> MetricsLabels {
        if let cached = labels.withLock({ $0 }), cached.epoch == metadata.schema.epoch { return cached }
        let newLabels = MetricsLabels(
            StoredTables.all(in: metadata), epoch: metadata.schema.epoch)
        labels.withLock { $0 = newLabels }
        return newLabels
    }

    private func writeNode(_ writer: inout MetricsWriter, _ services: any MetricsServices, _ metadata: ClusterMetadata)
        async
    {
        let version = MetricsWriter.Labels([
            "release": ServerVersions.release, "host_id": "\(services.local.hostID)", "martlet_release": Release.name,
        ])
        writer.family(
            "martlet_node_info", .gauge, "The Cassandra version that drivers see, the host ID and Martlet's release.")
        writer.sample(version, 1)
        writer.family("martlet_node_uptime_seconds", .gauge, "Process uptime.")
        writer.sample(.none, seconds: uptime.nanoseconds)
        if let used = memory?() {
            writer.family("process_resident_memory_bytes", .gauge, "Resident memory of the process.")
            writer.sample(.none, used.resident)
        }
        let stalls: [(name: String, count: LoopStalls.Count)] = stalls.counts
        writer.family("martlet_loop_stalls_total", .counter, "Event loop stalls of 10 ms or more.")
        for stall in stalls { writer.sample(MetricsWriter.Labels(["work": stall.name]), stall.count.count) }
        writer.family("martlet_loop_stall_seconds_total", .counter, "Total duration of event loop stalls.")
        for stall in stalls {
            writer.sample(MetricsWriter.Labels(["work": stall.name]), seconds: stall.count.nanoseconds)
        }
        writer.family("martlet_metadata_epoch", .gauge, "The node's cluster metadata epoch.")
        writer.sample(.none, metadata.epoch)
        let members: [Member] = metadata.members.filter { $0.state != .left }
        let up: Int = members.count { services.gossip.liveness.isAlive($0.id) }
        writer.family("martlet_cluster_nodes", .gauge, "Cluster members by state, as seen by this node.")
        writer.sample(MetricsWriter.Labels(["state": "up"]), up)
        writer.sample(MetricsWriter.Labels(["state": "down"]), members.count - up)
        let now: Int64 = time.wallMicroseconds / 1_000_000
        writer.family(
            "martlet_certificate_remaining_seconds", .gauge, "Time until each port's TLS certificate expires.")
        for expiry in certificates.expiries {
            writer.sample(MetricsWriter.Labels(["port": expiry.port.rawValue]), Int(clamping: expiry.seconds - now))
        }
        let ports: UnprotectedPorts = services.unprotectedPorts
        writer.family("martlet_open_doors", .gauge, "1 for each kind of access that is not protected.")
        for exposure in UnprotectedPorts.PortExposure.allCases {
            writer.sample(MetricsWriter.Labels(["door": exposure.rawValue]), ports.reasons[exposure] == nil ? 0 : 1)
        }
        writer.family("martlet_node_impaired", .gauge, "1 for each capability that the node currently lacks.")
        let condition: NodeHealth = services.condition.current
        for impairment in NodeHealth.Impairment.allCases {
            writer.sample(MetricsWriter.Labels(["lack": impairment.rawValue]), condition[impairment] == nil ? 0 : 1)
        }
    }

    private func writeClients(_ writer: inout MetricsWriter, _ services: any MetricsServices) async throws(AdminFailure)
    {
        let history: ClientHistory = await services.clientHistory()
        let requests: RequestStatistics = try await statistics.requests()
        writer.family("martlet_client_connections", .gauge, "Open client connections.")
        writer.sample(.none, services.sessions.reduce(0) { $0 + $1.descriptions.count })
        let logins: (succeeded: Int, failed: Int) = services.authenticator.counts
        writer.family("martlet_client_logins_total", .counter, "Login attempts, including those on the admin port.")
        writer.sample(MetricsWriter.Labels(["result": "succeeded"]), logins.succeeded)
        writer.sample(MetricsWriter.Labels(["result": "refused"]), logins.failed)
        writer.family("martlet_client_paused_connections", .gauge, "Client connections paused by backpressure.")
        writer.sample(.none, history.pausedCount)
        writer.family("martlet_client_messages_total", .counter, "Messages received from clients.")
        writer.sample(.none, UInt64(clamping: history.requestCount))
        writer.family("martlet_cql_statements_total", .counter, "CQL statements executed.")
        writer.sample(MetricsWriter.Labels(["prepared": "true"]), requests.preparedStatementCount)
        writer.sample(MetricsWriter.Labels(["prepared": "false"]), requests.textStatementCount)
        writer.family(
            "martlet_cross_shard_requests_total", .counter, "Simple statements forwarded to another shard.")
        writer.sample(.none, requests.forwardedCount)
        writer.family(
            "martlet_client_request_latency_seconds", .histogram, "Coordinator request latency.")
        for kind in RequestKind.allCases {
            writer.histogram(
                MetricsRoutes.labels(kind), requests[kind].nanoseconds, bounds: .fineTimes, isTime: true)
        }
        writer.family("martlet_client_request_timeouts_total", .counter, "Requests that timed out.")
        for kind in RequestKind.allCases { writer.sample(MetricsRoutes.labels(kind), requests[kind].timeouts) }
        writer.family("martlet_client_request_unavailables_total", .counter, "Requests with too few live replicas.")
        for kind in RequestKind.allCases {
            writer.sample(MetricsRoutes.labels(kind), requests[kind].unavailables)
        }
        writer.family("martlet_client_request_failures_total", .counter, "Requests that failed for other reasons.")
        for kind in RequestKind.allCases { writer.sample(MetricsRoutes.labels(kind), requests[kind].failures) }
        // A request is shed before it is parsed, so its kind is not known.
        writer.sample(MetricsWriter.Labels(["request": "Shed"]), requests.shedCount)
        let repairs: (attempted: Int, repaired: Int) = try await services.readRepairs()
        writer.family("martlet_read_repairs_total", .counter, "Reads that found a mismatch between replicas.")
        writer.sample(MetricsWriter.Labels(["result": "repaired"]), repairs.repaired)
        writer.sample(MetricsWriter.Labels(["result": "nothing_missing"]), repairs.attempted - repairs.repaired)
        writer.family("martlet_client_requests_total", .counter, "Requests by consistency level.")
        for kind in RequestKind.allCases {
            for (code, count) in requests[kind].byLevel.enumerated() where count > 0 {
                let level: String = Consistency(rawValue: UInt16(code))?.name ?? "\(code)"
                writer.sample(MetricsWriter.Labels(["request": kind.name, "consistency": level]), count)
            }
        }
    }

    private static func labels(_ kind: RequestKind) -> MetricsWriter.Labels {
        MetricsWriter.Labels(["request": kind.name])
    }

    private func writeStages(_ writer: inout MetricsWriter, _ stages: [NodeStatistics.Stage]) {
        let labels: [MetricsWriter.Labels] = stages.map { MetricsWriter.Labels(["stage": $0.name]) }
        writer.family("martlet_stage_active_tasks", .gauge, "Active tasks.")
        for (stage, labels) in zip(stages, labels) { writer.sample(labels, stage.active) }
        writer.family("martlet_stage_pending_tasks", .gauge, "Pending tasks.")
        for (stage, labels) in zip(stages, labels) { writer.sample(labels, stage.pending) }
        writer.family("martlet_stage_blocked_tasks", .gauge, "Tasks blocked by backpressure.")
        for (stage, labels) in zip(stages, labels) { writer.sample(labels, stage.blocked) }
        writer.family("martlet_stage_completed_tasks_total", .counter, "Completed tasks.")
        for (stage, labels) in zip(stages, labels) { writer.sample(labels, stage.completed) }
    }

    private func writeInternode(
        _ writer: inout MetricsWriter, _ services: any MetricsServices, _ metadata: ClusterMetadata
    ) async {
        let traffic: [(MetricsWriter.Labels, PeerTraffic)] = await services.peerTraffic().compactMap { peer in
            // A new node may have the address of one that has left, and a series must not appear twice.
            guard let member = metadata.member(peer.node), member.state != .left else { return nil }
            let labels = MetricsWriter.Labels(["peer": member.internode.description, "lane": "\(peer.lane)"])
            return (labels, peer)
        }
        writer.family(
            "martlet_internode_slow_peer", .gauge,
            "1 for a peer that this node avoids, because it is far behind the others.")
        let slow: Set<NodeID> = services.laggards(among: metadata.members).slow
        for member in metadata.members where member.state != .left && member.id != NodeID(services.local.hostID) {
            writer.sample(
                MetricsWriter.Labels(["peer": member.internode.description]), slow.contains(member.id) ? 1 : 0)
        }
        writer.family("martlet_internode_connections", .gauge, "Open internode connections.")
        for (labels, peer) in traffic { writer.sample(labels, peer.openConnections) }
        writer.family("martlet_internode_pending_bytes", .gauge, "Bytes queued for other nodes.")
        for (labels, peer) in traffic { writer.sample(labels, peer.pendingBytes) }
        let counters: [(StaticString, StaticString, KeyPath<TrafficCounts, UInt64>)] = [
            ("martlet_internode_sent_messages_total", "Messages sent to other nodes.", \.sentMessages),
            ("martlet_internode_sent_bytes_total", "Bytes sent to other nodes.", \.sentBytes),
            ("martlet_internode_received_messages_total", "Messages received from other nodes.", \.receivedMessages),
            ("martlet_internode_received_bytes_total", "Bytes received from other nodes.", \.receivedBytes),
            ("martlet_internode_request_timeouts_total", "Internode requests that timed out.", \.timedOutRequests),
            ("martlet_internode_failed_requests_total", "Internode requests that failed.", \.failedRequests),
            (
                "martlet_internode_expired_messages_total", "Messages that expired in the send queue.",
                \.expiredOutgoing
            ),
            (
                "martlet_internode_refused_messages_total", "Messages dropped because the send queue was full.",
                \.overloadedOutgoing
            ),
            (
                "martlet_internode_undelivered_messages_total", "Messages dropped because there was no connection.",
                \.undelivered
            ),
        ]
        for (name, help, path) in counters {
            writer.family(name, .counter, help)
            for (labels, peer) in traffic { writer.sample(labels, peer.counts[keyPath: path]) }
        }
    }

    private func writeHints(_ writer: inout MetricsWriter, _ services: any MetricsServices) async {
        let storeCounters = await services.hints.currentCounters()
        let delivered = await services.delivery.currentCounters()
        let backlog: [HintStore.Backlog] = await services.hints.backlog()
        writer.family("martlet_hints_created_total", .counter, "Hints stored for other nodes.")
        writer.sample(.none, storeCounters.created)
        writer.family("martlet_hints_refused_total", .counter, "Hints that were not stored.")
        writer.sample(.none, storeCounters.refused)
        writer.family("martlet_hints_delivered_total", .counter, "Hints delivered.")
        writer.sample(.none, delivered.delivered)
        writer.family("martlet_hints_pending_bytes", .gauge, "Bytes of pending hints.")
        writer.sample(.none, backlog.reduce(0) { $0 + $1.byteCount })
    }

    private func writeBatchLog(_ writer: inout MetricsWriter, _ services: any MetricsServices) {
        let counters: BatchLog.Counters = services.group.coordination.batchLog.counters
        writer.family("martlet_batchlog_replays_total", .counter, "Logged batches replayed.")
        writer.sample(.none, counters.replayed)
        writer.family("martlet_batchlog_failed_replays_total", .counter, "Replays that failed or were postponed.")
        writer.sample(.none, counters.failedReplays)
    }
}

/// The node services that `MetricsRoutes` uses.
protocol MetricsServices: Sendable {
    var views: NodeViews { get }
    var host: Host { get }
    var configuration: NodeConfiguration { get }
    var local: LocalNode { get }
    var engine: StorageEngine { get }
    var group: ShardGroup { get }
    var gossip: GossipLoop { get }
    var hints: HintStore { get }
    var repair: NodeRepair { get }
    var backups: BackupService { get }
    var delivery: HintDelivery { get }
    var condition: HealthReporter { get }
    var authenticator: Authenticator { get }
    var sessions: [any ClientSessions] { get }
    var unprotectedPorts: UnprotectedPorts { get }
    func peerTraffic() async -> [PeerTraffic]
    func laggards(among members: [Member]) -> Laggards
    func readRepairs() async throws(AdminFailure) -> (attempted: Int, repaired: Int)
    func clientHistory() async -> ClientHistory
}

extension Node.Services: MetricsServices {}
