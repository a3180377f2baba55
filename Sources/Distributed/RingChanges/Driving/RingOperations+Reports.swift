package import Cluster
import DataModel
import Environment
package import Primitives

/// What operators see of the running and queued changes.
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
            let change = RingChange(id: ReplicationSteward.queuedID, to: target, driver: local)
            let earlier: String? = waitingToBegin.values.compactMap(\.target?.keyspace).filter { $0 != target.keyspace }
                .min()
                .map { "Waiting for the change of replication of \($0) to begin" }
            let beginning: String? =
                waitingToBegin.values.first { $0.target == target }.flatMap { progress[$0.id]?.waitReason }
                ?? steward.failure(of: target.keyspace) ?? confidence.wait(in: metadata)
            let otherWait: String =
                ReplicationSteward.lacksNodes(change, in: metadata)
                ? RingFailure.noNodes.description
                : "Waiting for the end of " + metadata.changes.map(\.nounPhrase).joined(separator: ", ")
            let message: String =
                steward.blockingNodes(to: target, in: metadata).map {
                    $0.isEmpty ? beginning ?? earlier ?? "" : change.advice(waitingFor: $0)
                }
                ?? otherWait
            let other: Member? = steward.member(in: metadata).flatMap { $0.id == local ? nil : $0 }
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
        if report.isQueued, let target = report.change.target {
            return try await steward.begin(target, isForced: true, self)
        }
        try await takeOver(report.change.id, mode: .forced)
        return report.change.id
    }
}
