import Cluster
import Coordination
import DataModel
import Environment
import Logging
import Primitives

/// Triggers checks of views that may differ from their base tables.
///
/// A node repeats its request to the view's leader until a check has covered it, so one check serves all nodes and the
/// leader keeps no queue. Two checks of a view may overlap; that only wastes work. Confined to loop 0; `Sendable` is
/// unchecked for that reason.
final class ViewChecker: @unchecked Sendable {
    let throttle: ByteThrottle
    var period: Duration?
    private let registry: ViewRegistry
    private let requests: CheckRequests
    /// The checks that this node leads.
    private var running: Set<UUID> = []
    private var cooldownEnds: [UUID: Duration] = [:]
    private var ring: (epoch: UInt64, lost: [NodeID])?
    private var formats: FormatVersion?
    /// Whether each member accepted writes, as last seen.
    private var writable: [NodeID: Bool] = [:]

    private static let runLimit: Int = 8
    /// After a check, its leader waits for as long as the check took, within these bounds.
    private static let minimumCooldown: Duration = .seconds(5)
    private static let maximumCooldown: Duration = .seconds(600)

    init(_ registry: ViewRegistry, _ requests: CheckRequests) {
        (self.registry, self.requests) = (registry, requests)
        throttle = ByteThrottle(bytesPerSecond: 0, pacing: .bursty, time: registry.host.time)
    }

    func register() {
        let messages: MessageService = registry.node.services.messages
        messages.handle(.viewStatus) { [weak self] message in
            guard let self else { throw ViewFailure.stopping }
            return try handleStatusRequest(StatusRequest(message.body))
        }
        messages.handle(.viewCheck) { [weak self] message in
            guard let self else { throw ViewFailure.stopping }
            let request: ScanRequest = try ScanRequest(message.body)
            try registry.entry(request.view).checks.noteActivity(at: registry.now)
            return try await CheckStep(request, registry, throttle).execute()
        }
    }

    /// Turns the events since the last call into check requests.
    func collectRequests() {
        let (reasons, now): ([UUID: String], Duration) = (requests.drain(), registry.now)
        let currentRing: (epoch: UInt64, lost: [NodeID]) = (registry.topology.epoch, registry.lostNodes)
        let hasRingChanged: Bool = ring.map { $0 != currentRing } ?? false
        ring = currentRing
        let written: FormatVersion = registry.node.shards[0].view.messages.formats
        let hasUpgraded: Bool = formats.map { $0 < written } ?? false
        formats = written
        let (hasReturned, hasLeft): (Bool, Bool) = pollMemberChanges()
        let times: TruncationTimes = registry.node.services.truncations
        for entry in registry.entries {
            let tables: [UUID] = [entry.projection.base.id, entry.id]
            let stamps: [Int64] = tables.flatMap { [times.started($0), times.finished($0)] }
            if let previous = entry.truncations, previous != stamps {
                entry.checks.request("a table was truncated", at: now)
            }
            // A returning node's stale view rows can spread by repair, but its base replica removes them from one
            // partner only.
            // Members are not watched while there are no views, so the change may be older than a new entry.
            if hasReturned, entry.truncations != nil { entry.checks.request("a node is back after an outage", at: now) }
            entry.truncations = stamps
            // The node that left may not have finished its part of the build, and can no longer report that.
            if hasLeft, entry.build.placementEpoch != nil {
                entry.build.needsCheck = true
                entry.checks.request("a node has left", at: now)
            }
            if hasRingChanged { entry.checks.request("the ring has changed", at: now) }
            if hasUpgraded { entry.checks.request("the cluster has switched formats", at: now) }
            for reason in tables.compactMap({ reasons[$0] }) { entry.checks.request(reason, at: now) }
            entry.checks.advance(to: now, period: period)
        }
    }

    private func pollMemberChanges() -> (hasReturned: Bool, hasLeft: Bool) {
        let before: [NodeID: Bool] = writable
        writable = registry.members.reduce(into: [:]) { $0[$1] = registry.node.services.liveness.acceptsWrites($1) }
        return (writable.contains { $0.value && before[$0.key] == false }, before.keys.contains { writable[$0] == nil })
    }

    func sendCheckRequests() {
        let services: NodeCoordination.Services = registry.node.services
        let candidates: [NodeID] = registry.topology.owners.map(\.id).filter { services.liveness.isAlive($0) }
        guard !candidates.isEmpty, registry.members.contains(services.local) else { return }
        for entry in registry.entries where entry.checks.pending != nil && entry.build.position == nil {
            if entry.checks.isRunning(at: registry.now) { continue }
            let leader: NodeID = candidates[Int((entry.id.high ^ entry.id.low) % UInt64(candidates.count))]
            services.messages.send(.viewStatus, StatusRequest(view: entry.id, kind: .wantCheck).bytes, to: leader)
        }
    }

    private func handleStatusRequest(_ request: StatusRequest) throws -> [UInt8] {
        let entry: ViewRegistry.Entry = try registry.entry(request.view)
        var writer: ByteWriter = ByteWriter()
        switch request.kind {
        case .buildStatus: entry.build.write(to: &writer)
        case .wantCheck: startCheck(entry.id)
        case .beginCheck:
            guard entry.build.position == nil else { throw ViewFailure("the view is still being built") }
            collectRequests()
            writer.write(entry.checks.begin(at: registry.now))
        case .endCheck(let end):
            if entry.checks.end(end, at: registry.now, wallMicroseconds: registry.host.time.wallMicroseconds) {
                (entry.build.needsCheck, entry.build.placementEpoch) = (false, nil)
            }
        }
        return writer.array()
    }

    private func startCheck(_ view: UUID) {
        let start: Duration = registry.now
        cooldownEnds = cooldownEnds.filter { $0.value > start }
        guard cooldownEnds[view] == nil, running.count < ViewChecker.runLimit, running.insert(view).inserted else {
            return
        }
        registry.host.background.run("check a view", on: registry.host.loops[0]) { [self] in
            await check(view)
            // Long enough for every other view to get a turn.
            let shortest: Duration = ViewChecker.minimumCooldown * max(1, registry.entries.count / ViewChecker.runLimit)
            let cooldown: Duration = min(max(registry.now - start, shortest), ViewChecker.maximumCooldown)
            cooldownEnds[view] = registry.now + cooldown
            running.remove(view)
        }
    }

    private func check(_ view: UUID) async {
        guard let entry = registry.entries.first(where: { $0.id == view }) else { return }
        let previous: String? = entry.checks.failure
        do {
            _ = try await CheckRun(view, registry).run()
        } catch {
            if registry.isStopped || previous == "\(error)" { return }
            registry.log.notice(
                "Cannot check a view yet; retrying", metadata: entry.logMetadata(["reason": "\(error)"]))
        }
    }
}
