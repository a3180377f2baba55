package import Cluster
package import Environment

/// Ensures that all nodes have left the previous step of a ring change before the next step is taken.
///
///     all live nodes: settle (apply the step, finish older requests) ─▶ seal (reject older requests) ─▶ enough?
///
/// Nodes that are down or unreachable are fenced when they come back: enough of every range's replicas, before and
/// after the change, reject requests that were routed by an older placement.
package final class RingBarrier: Sendable {
    private let host: Host
    private let local: NodeID
    private let messenger: any Messenger
    private let isAlive: @Sendable (NodeID) -> Bool
    private let placementControl: any PlacementControl
    /// Called when a peer has an epoch that this node lacks.
    private let behind: @Sendable (UInt64, NodeID) -> Void

    /// The timeout of one request. It is retried as long as the node is up.
    private static let settleTimeout: Duration = .seconds(5)
    private static let timeoutMargin: Duration = .seconds(1)
    private static let retryDelay: Duration = .milliseconds(200)

    package init(
        host: Host, local: NodeID, messenger: any Messenger, placementControl: any PlacementControl,
        isAlive: @escaping @Sendable (NodeID) -> Bool, behind: @escaping @Sendable (UInt64, NodeID) -> Void
    ) {
        self.host = host
        self.local = local
        self.messenger = messenger
        self.placementControl = placementControl
        self.isAlive = isAlive
        self.behind = behind
    }

    /// Registers the handler for barrier requests. Called once, before messages arrive.
    package func register() {
        messenger.handle(.ringBarrier) { [self] message in
            let request: (phase: RingMessages.Phase, epoch: UInt64)
            do {
                request = try RingMessages.decodeBarrier(message.body)
            } catch { throw Refusal(code: RingMessages.malformedCode, reason: "\(error)") }
            behind(request.epoch, message.sender)
            // Settle before a seal too. A restarted node may be behind, and sealing an unknown epoch would reject all
            // requests.
            guard await placementControl.settle(at: request.epoch, within: RingBarrier.settleTimeout) else {
                throw Refusal(
                    code: RingMessages.unsettledCode,
                    reason: "This node has not applied the placement of epoch \(request.epoch) yet")
            }
            if request.phase == .seal { await placementControl.seal(request.epoch) }
            return []
        }
    }

    /// Waits until the next step of a change may be taken.
    ///
    /// - Parameters:
    ///   - epoch: the epoch of the last step.
    ///   - metadata: the current metadata or, for the first step of a change, the proposed one.
    ///   - wait: called with the nodes whose confirmation is missing. It throws to stop waiting.
    /// - Throws: `CancellationError`, and any error from `wait`.
    package func pass(
        _ epoch: UInt64, for change: RingChange, in metadata: ClusterMetadata,
        _ wait: @Sendable ([NodeID]) async throws -> Void
    ) async throws {
        // The change of a dead node begins in any case, so that operators can see and end its waits. Its next barrier, which
        // comes before any handover, fences this step too.
        let needsFence: Bool =
            change.mode == .strict && (change.dead == nil || epoch >= change.beganEpoch)
        // A node that is not a member yet has routed no requests, but is included because it will receive data.
        let members: [NodeID] = metadata.members.filter { $0.state != .left && $0.id != change.dead }.map(\.id)
        var settled: Set<NodeID> = []
        var sealed: Set<NodeID> = []
        while true {
            let alive: [NodeID] = members.filter { $0 == local || isAlive($0) }
            settled.formUnion(await runPhase(.settle, epoch, alive.filter { !settled.contains($0) }))
            if alive.allSatisfy(settled.contains) {
                sealed.formUnion(await runPhase(.seal, epoch, settled.sorted().filter { !sealed.contains($0) }))
            }
            let unsettled: [NodeID] = alive.filter { !settled.contains($0) }
            let plan = ChangePlan(of: change, in: metadata) { alive.contains($0) }
            let missing: [NodeID] = needsFence ? plan.unfenced(despite: sealed) : []
            if unsettled.isEmpty, missing.isEmpty { return }
            try await wait(unsettled.isEmpty ? missing : unsettled)
            try await host.time.sleep(for: RingBarrier.retryDelay)
        }
    }

    /// Runs a phase on `nodes`, and returns those that have completed it.
    private func runPhase(_ phase: RingMessages.Phase, _ epoch: UInt64, _ nodes: [NodeID]) async -> [NodeID] {
        let body: [UInt8] = RingMessages.encode(phase, epoch)
        return await RequestFanOut("ring barrier", to: nodes, of: host) { [self] node in
            if node == local { return await runPhaseLocally(phase, epoch) }
            do {
                _ = try await messenger.request(
                    .ringBarrier, body, to: node, timeout: RingBarrier.settleTimeout + RingBarrier.timeoutMargin)
                return true
            } catch {
                // The node is retried as long as it is up.
                return false
            }
        }.confirmedTargets()
    }

    private func runPhaseLocally(_ phase: RingMessages.Phase, _ epoch: UInt64) async -> Bool {
        switch phase {
        case .settle: return await placementControl.settle(at: epoch, within: RingBarrier.settleTimeout)
        case .seal:
            await placementControl.seal(epoch)
            return true
        }
    }
}
