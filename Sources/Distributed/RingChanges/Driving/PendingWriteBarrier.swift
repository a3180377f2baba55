import Cluster
import Environment
import Primitives

/// Checks that all earlier writes have reached the nodes that gain ranges in a ring change.
///
/// A write that reached the old owners but not the new ones failed for its client, but may still have been read. It
/// must not vanish when the old owners stop serving reads, only to reappear with a hint.
struct PendingWriteBarrier: Sendable {
    let host: Host
    let local: NodeID
    let messenger: any Messenger
    let placementControl: any PlacementControl
    let log: MetadataLog

    /// The timeout of one check. It is longer than an unanswered write takes to time out.
    private static let checkTimeout: Duration = .seconds(5)
    private static let timeoutMargin: Duration = .seconds(1)

    /// Registers the handler for checks from other nodes. Called once, before messages arrive.
    func register() {
        messenger.handle(.ringArrival) { message in
            guard message.body.count == 16, let id = UUID(message.body.span.bytes) else {
                throw Refusal(code: RingMessages.malformedCode, reason: "an invalid change ID")
            }
            guard let metadata = log.current, let change = metadata.change(id) else {
                throw Refusal(code: RingMessages.unknownChangeCode, reason: "The change \(id) is not known here")
            }
            guard await isSettled(change, in: metadata) else {
                throw Refusal(
                    code: RingMessages.unsettledCode, reason: "Pending writes have not reached their replicas yet")
            }
            return []
        }
    }

    /// Whether all writes that this node coordinated have reached the nodes that gain ranges in a change.
    private func isSettled(_ change: RingChange, in metadata: ClusterMetadata) async -> Bool {
        let plan = ChangePlan(of: change, in: metadata) { _ in true }
        let gainers: [NodeID] = plan.groups.flatMap(\.moves).flatMap(plan.receivers).filter {
            !metadata.lostNodes.contains($0)
        }
        return await placementControl.arrive(at: Set(gainers), within: PendingWriteBarrier.checkTimeout)
    }

    /// Checks `nodes` concurrently, and returns those that have not confirmed that their writes arrived.
    func missing(of change: RingChange, in metadata: ClusterMetadata, among nodes: [NodeID]) async -> [NodeID] {
        let body: [UInt8] = change.id.bytes
        let settled: [NodeID] = await RequestFanOut("arrival of writes", to: nodes, of: host) { node in
            if node == local { return await isSettled(change, in: metadata) }
            do {
                _ = try await messenger.request(
                    .ringArrival, body, to: node,
                    timeout: PendingWriteBarrier.checkTimeout + PendingWriteBarrier.timeoutMargin
                )
                return true
            } catch {
                // The caller retries.
                return false
            }
        }.confirmedTargets()
        return nodes.filter { !settled.contains($0) }
    }
}
