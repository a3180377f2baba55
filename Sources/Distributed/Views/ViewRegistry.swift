import Cluster
import Coordination
import DataModel
import Environment
import Logging
import Primitives

/// The materialized views in this node's current schema, each with its build progress and check schedule.
final class ViewRegistry: @unchecked Sendable {
    /// Confined to loop 0; `Sendable` is unchecked for that reason.
    final class Entry: @unchecked Sendable {
        var projection: ViewProjection
        var build: BuildProgress
        var buildFailure: String?
        var checks: CheckSchedule
        let knownSince: Duration
        /// Whether all nodes are known to have built the view.
        var isComplete: Bool = false
        /// Whether the nodes that are up have sent all their base rows.
        var isScanned: Bool = false
        /// Nil until the node has started.
        var basis: CheckBasis?
        var overrides: OverriddenRows = OverriddenRows()
        /// Why the last scan of the suspects left some.
        var suspectFailure: String?
        let ranges: RangeChecker = RangeChecker()
        let oversizedKeys: OversizedKeyWarning

        init(_ projection: ViewProjection, checks: CheckSchedule, at now: Duration, log: Logger) {
            knownSince = now
            oversizedKeys = OversizedKeyWarning(log)
            self.projection = projection
            self.checks = checks
            build = BuildProgress(projection.view)
        }

        var id: UUID { projection.view.id }

        func logMetadata(_ more: Logger.Metadata = [:]) -> Logger.Metadata {
            more.merging(["table.name": "\(projection.view.keyspace).\(projection.view.name)"]) { $1 }
        }
    }

    let node: NodeCoordination
    /// One writer per shard, indexed by shard.
    let writers: [ViewWriter]
    let log: Logger
    /// Ordered by keyspace and name.
    private(set) var entries: [Entry] = []
    private(set) var metadata: ClusterMetadata?
    let suspects: SuspectLogs
    let checkThrottle: ByteThrottle
    /// The key of a task that works on one view is that view's ID.
    let tasks: TaskSet
    var hasStarted: Bool = false
    var isStopped: Bool = false
    private var lastInstant: Int64 = 0

    init(_ node: NodeCoordination, writers: [ViewWriter], suspects: SuspectLogs, log: Logger) {
        (self.suspects, self.tasks) = (suspects, TaskSet(node.services.host))
        checkThrottle = ByteThrottle(bytesPerSecond: 0, pacing: .bursty, time: node.services.host.time)
        (self.node, self.writers, self.log) = (node, writers, log)
    }

    var host: Host { node.services.host }
    var topology: Topology { node.shards[0].view.topology }
    var formats: FormatVersion { node.shards[0].view.messages.formats }
    /// The current monotonic time.
    var now: Duration { .nanoseconds(host.time.monotonicNanoseconds) }
    var members: [NodeID] { topology.members.filter { $0.state != .left }.map(\.id) }
    /// The nodes that an operator has declared lost and that are down, sorted by ID. View checks do not wait for them.
    var lostNodes: [NodeID] { (metadata?.lostNodes ?? []).filter { !node.services.liveness.isAlive($0) }.sorted() }

    /// Applies new cluster metadata, and returns the entries of the views that have been dropped.
    func update(_ next: ClusterMetadata) -> [Entry] {
        defer { metadata = next }
        if metadata?.schema.version == next.schema.version, metadata?.schema.epoch == next.schema.epoch { return [] }
        let before: [Entry] = entries
        entries = ViewProjection.all(in: next.schema, messages: node.shards[0].view.messages).map { projection in
            guard let entry = before.first(where: { $0.build.belongs(to: projection.view) }) else {
                return Entry(
                    projection, checks: CheckSchedule(nowSeconds: host.time.wallSeconds), at: now, log: log)
            }
            entry.projection = projection
            return entry
        }
        return before.filter { entry in !entries.contains { $0 === entry } }
    }

    func entry(_ id: UUID) throws(ViewFailure) -> Entry {
        if isStopped { throw .stopping }
        guard let entry = entries.first(where: { $0.id == id }) else {
            throw ViewFailure("the view is not in the node's schema")
        }
        return entry
    }

    func scope(of id: UUID, without excluded: [NodeID] = []) throws -> ViewScope {
        let projection: ViewProjection = try entry(id).projection
        let keyspace: String = projection.view.keyspace
        let placement: Placement = try topology.placement(
            forKeyspace: keyspace, replication: metadata?.schema.keyspace(keyspace)?.replication ?? [:])
        return ViewScope(projection: projection, placement: placement, epoch: topology.epoch, excluded: excluded)
    }

    /// The monotonic time in nanoseconds, greater with each call.
    func instant() -> Int64 {
        lastInstant = max(lastInstant + 1, Int64(clamping: host.time.monotonicNanoseconds))
        return lastInstant
    }

    func ownedTokens(_ entry: Entry) -> TokenRanges {
        (try? scope(of: entry.id))?.tokens(of: node.services.local) ?? .all
    }

    func doubt(_ entry: Entry, _ passes: [CheckPass], _ tokens: TokenRanges, _ reason: String) {
        entry.checks.request(passes, tokens, reason, at: instant())
    }

    func requireRing(_ epoch: UInt64) throws(ViewFailure) {
        if isStopped { throw .stopping }
        guard topology.epoch == epoch else { throw .ringChange }
    }

    /// Why the rows of a token cannot be checked now.
    func obstacle(at token: Token, _ scope: ViewScope) -> ViewFailure? {
        let set: ReplicaSet = scope.placement.replicas(of: token)
        // A pending replica updates views with writes that no natural replica may have yet.
        guard set.isSettled else { return .ringChange }
        if !set.natural.isEmpty, set.natural.allSatisfy(scope.excluded.contains) { return .lostRange }
        return set.natural.first { !node.services.liveness.isAlive($0) && !scope.excluded.contains($0) }.map {
            ViewFailure("\(name(of: $0)) is down")
        }
    }

    /// Logs what a check has fixed, and tells the members that are up.
    func report(_ findings: CheckFindings, of entry: Entry, isComplete: Bool = false) async {
        let count: Int = findings.fixedRowCount
        guard count > 0 || isComplete else { return }
        if count > 0 {
            log.notice(
                "Fixed rows of a view that differed from its base table",
                metadata: entry.logMetadata(["rows": "\(count)"]))
        }
        let request: [UInt8] = StatusRequest(
            view: entry.id, kind: .report(fixedRowCount: count, isComplete: isComplete)
        ).bytes
        _ = await concurrently(members) { [self] in
            try await sendRequest($0, .viewStatus, request, timeout: StatusRequest.timeout)
        }
    }

    func name(of node: NodeID) -> String { topology.member(node)?.internode.description ?? node.description }

    /// Sends a request, and names the node in its errors.
    func sendRequest(_ target: NodeID, _ verb: Verb, _ body: [UInt8], timeout: Duration) async throws -> [UInt8] {
        if isStopped { throw ViewFailure.stopping }
        guard node.services.liveness.isAlive(target) else { throw ViewFailure("\(name(of: target)) is down") }
        do throws(MessageFailure) {
            return try await node.services.messages.request(verb, body, to: target, timeout: timeout)
        } catch {
            if case .refused(_, _, let reason) = error {
                let advice: String =
                    verb == .viewCheck && formats < .rangeStates ? "; \(ViewFailure.mixedReleases)" : ""
                throw ViewFailure("\(name(of: target)): \(reason)\(advice)")
            }
            throw ViewFailure("\(name(of: target)): \(error)")
        }
    }

    /// Runs `body` for all items concurrently on loop 0, and waits for all of them.
    func concurrently<Item: Sendable, Value: Sendable>(
        _ items: [Item], _ body: @escaping @Sendable (Item) async throws -> Value
    ) async -> [Result<Value, any Error>] {
        await RequestFanOut("maintain a view", to: items, of: host, body).results()
    }
}
