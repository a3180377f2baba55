package import Cluster
import DataModel
import Environment
package import Primitives

/// Puts the replication settings of the schema into effect. The live member with the lowest ID does this, so it needs
/// no operator and survives the failure of any node.
extension RingOperations {
    /// A ring change as operators see it.
    package struct Report: Sendable {
        package let change: RingChange
        /// Whether the change has yet to begin.
        package let isQueued: Bool
        /// The progress of the change, if its driver has reported it.
        package var progress: Progress?
        /// What the change is waiting for, or empty.
        package var waitReason: String
        /// The other node that will begin the change. Only that node knows what delays it.
        var initiator: Member?

        /// What the change is waiting for, or else where to find that out.
        package var explanation: String {
            guard waitReason.isEmpty, let address = initiator?.internode.hostText else { return waitReason }
            return "Waiting for \(address) to begin it. Run 'nodetool ringchanges' on that node for details"
        }
    }

    private static let stewardTimeout: Duration = .seconds(5)

    func stewardReplications() {
        guard steward == nil, !isStopped, services.log.current?.formerReplications.isEmpty == false else { return }
        steward = host.background.run("change replications", on: host.loops[0]) { [self] in await runSteward() }
    }

    private func runSteward() async {
        // Beginning one change can take hours, and others are queued meanwhile.
        let watch: any BackgroundWork = host.background.run("watch sources", on: host.loops[0]) { [self] in
            await witness.watchSources(every: settings.interval)
        }
        defer {
            watch.cancel()
            steward = nil
            stewardFailures = [:]
            witness.forgetLiveSources()
        }
        while !isStopped, let metadata = services.log.current, !metadata.formerReplications.isEmpty {
            if stewardMember(in: metadata)?.id == local, confidence.update(metadata) {
                await witness.noteLiveSources(in: metadata)
                for keyspace in metadata.formerReplications.keys.sorted() {
                    do {
                        try await steer(keyspace)
                        stewardFailures[keyspace] = nil
                    } catch {
                        // Retry in the next round.
                        stewardFailures[keyspace] = "\(error)"
                    }
                }
            }
            do { try await host.time.sleep(for: settings.interval) } catch { return }
        }
    }

    /// The change that would put a queued replication into effect.
    private func change(_ id: UUID, to target: KeyspaceReplication, isForced: Bool = false) -> RingChange {
        var change: RingChange = RingChange(id: id, to: target, driver: local)
        if isForced { change.mode = .forced }
        if !isForced {
            let live: Set<NodeID> = witness.liveSources(of: target.keyspace)
            change.absent = services.log.current?.absentNodes { live.contains($0) }
        }
        return change
    }

    func stewardMember(in metadata: ClusterMetadata) -> Member? {
        metadata.members.first { $0.state.isStaying && isAlive($0.id) }
    }

    private func steer(_ keyspace: String) async throws {
        guard let metadata = services.log.current else { return }
        guard let running = metadata.replicationChange(of: keyspace) else {
            guard let target = metadata.queuedReplications.first(where: { $0.keyspace == keyspace }),
                blockingNodes(to: target, in: metadata) == []
            else { return }
            try await begin(target, isForced: false)
            return
        }
        let targetReplication: [String: String]? = metadata.schema.keyspace(keyspace)?.replication
        let isOutdated: Bool =
            targetReplication != running.target?.options
            && (targetReplication == metadata.formerReplications[keyspace]
                || !plan(running, in: metadata).blockingNodes.isEmpty)
        if isOutdated, !running.isAborting {
            try await abort(running.id, isRequested: false)
        } else {
            try await resume(running.id, isRequested: false)
        }
    }

    @discardableResult
    private func begin(_ target: KeyspaceReplication, isForced: Bool) async throws -> UUID {
        let id: UUID = .version4(high: host.entropy.next(), low: host.entropy.next())
        let change: RingChange = self.change(id, to: target, isForced: isForced)
        try await begin(within: RingOperations.stewardTimeout, waitsForTurn: false, yieldsToReplication: false) {
            before in
            if self.lacksNodes(change, in: before) { throw RingFailure.noNodes }
            let begun: ClusterMetadata = try before.beginning(replication: change)
            return (begun.change(change.id) ?? change, begun)
        }
        return change.id
    }

    /// Returns the down nodes that block a queued replication. Nil while other changes come first, or if it has no
    /// nodes.
    private func blockingNodes(to target: KeyspaceReplication, in metadata: ClusterMetadata) -> [NodeID]? {
        let change: RingChange = self.change(RingOperations.queuedID, to: target)
        if lacksNodes(change, in: metadata) { return nil }
        return (try? metadata.beginning(replication: change)).map { plan(change, in: $0).blockingNodes }
    }

    /// Whether the last node has left the datacenters of a queued replication, so that its ranges would have no
    /// replicas.
    private nonisolated func lacksNodes(_ change: RingChange, in metadata: ClusterMetadata) -> Bool {
        guard let strategy = Topology(metadata, local: .none).targetStrategy(of: change), strategy.totalFactor ?? 0 > 0
        else { return false }
        return metadata.members.allSatisfy { $0.state == .left || strategy.factor(in: $0.datacenter) == 0 }
    }

    /// The placeholder ID of a change that has not begun.
    static let queuedID = UUID(high: 0, low: 0)

    /// Returns the keyspaces whose replication change is running or ready to begin, and will finish without
    /// intervention.
    func replicationsInProgress(in metadata: ClusterMetadata) -> [String] {
        let running: [RingChange] = metadata.changes.filter {
            $0.target != nil && plan($0, in: metadata).blockingNodes.isEmpty
        }
        let queued: [KeyspaceReplication] = metadata.queuedReplications.filter {
            blockingNodes(to: $0, in: metadata) == []
        }
        return (running.compactMap(\.target) + queued).map(\.keyspace)
    }

    /// Waits until the replication of `keyspaces`, or of all with nil, is in effect.
    ///
    /// - Parameter tell: called with the reason for the wait. It throws to stop waiting.
    package func waitForReplication(of keyspaces: [String]?, _ tell: @Sendable (String) throws -> Void) async throws {
        while let report = reports.first(where: {
            $0.change.target.map { keyspaces?.contains($0.keyspace) ?? true } == true
        }) {
            guard !isStopped else { throw MetadataFailure.stopped }
            try tell(
                "Waiting for \(report.change.nounPhrase)"
                    + (report.explanation.isEmpty ? "" : ". \(report.explanation)"))
            try await host.time.sleep(for: settings.interval)
        }
    }

    /// The changes in progress, followed by the queued ones.
    package var reports: [Report] {
        guard let metadata = services.log.current else { return [] }
        var reports: [Report] = metadata.changes.map { change in
            Report(
                change: change, isQueued: false, progress: progress[change.id],
                waitReason: words(for: change, in: metadata))
        }
        for target in metadata.queuedReplications {
            let change = RingChange(id: RingOperations.queuedID, to: target, driver: local)
            let earlier: String? = waitingToBegin.values.compactMap(\.target?.keyspace).filter { $0 != target.keyspace }
                .min()
                .map { "Waiting for the change of replication of \($0) to begin" }
            let beginning: String? =
                waitingToBegin.values.first { $0.target == target }.flatMap { progress[$0.id]?.waitReason }
                ?? stewardFailures[target.keyspace] ?? confidence.wait(in: metadata)
            let otherWait: String =
                lacksNodes(change, in: metadata)
                ? RingFailure.noNodes.description
                : "Waiting for the end of " + metadata.changes.map(\.nounPhrase).joined(separator: ", ")
            let message: String =
                blockingNodes(to: target, in: metadata).map {
                    $0.isEmpty ? beginning ?? earlier ?? "" : change.advice(waitingFor: $0)
                }
                ?? otherWait
            let other: Member? = stewardMember(in: metadata).flatMap { $0.id == local ? nil : $0 }
            reports.append(Report(change: change, isQueued: true, progress: nil, waitReason: message, initiator: other))
        }
        for request in requestedChanges where waitingToBegin[request.id] != nil || progress[request.id] != nil {
            reports.append(
                Report(
                    change: waitingToBegin[request.id] ?? request, isQueued: true, progress: nil,
                    waitReason: progress[request.id]?.waitReason ?? ""))
        }
        return reports
    }

    private func words(for change: RingChange, in metadata: ClusterMetadata) -> String {
        if let message = progress[change.id]?.waitReason, !message.isEmpty { return message }
        let blockingNodes: [NodeID] = plan(change, in: metadata).blockingNodes
        if !blockingNodes.isEmpty { return plan(change, in: metadata).advice(waitingFor: blockingNodes) }
        guard !isAlive(change.driver), change.kind != .replication else { return fetchWaits[change.id] ?? "" }
        if change.memberState == .joining || change.kind == .leave && !change.isAborting, !isAlive(change.node) {
            return change.advice(waitingFor: [change.node], among: metadata.companions(of: change))
        }
        return
            "Its coordinator \(change.driver) is down. Start it, or run 'nodetool bootstrap resume \(change.node)' "
            + "to coordinate it from this node"
    }

    /// Lets a running or queued change proceed with the replicas that are up.
    ///
    /// - Returns: the ID of the change.
    package func goOnWithoutMissingReplicas(_ report: Report) async throws -> UUID {
        if report.isQueued, let target = report.change.target { return try await begin(target, isForced: true) }
        try await takeOver(report.change.id, mode: .forced)
        return report.change.id
    }
}
