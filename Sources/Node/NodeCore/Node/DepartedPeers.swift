import Cluster
import Environment

/// Keeps a decommissioned node connected until the requests in flight have finished.
///
/// No barrier follows the end of a decommission. The node still coordinates its clients' last requests, and requests
/// that other nodes planned earlier still depend on its responses.
///
/// Confined to loop 0; `Sendable` is unchecked for that reason.
final class DepartedPeers: @unchecked Sendable {
    /// Longer than the default timeouts of reads and writes.
    private static let gracePeriod: Duration = .seconds(15)

    private let service: MessageService
    private let loop: any Loop
    private var members: [Member] = []
    /// The nodes in their grace period, as they were before they left.
    private var departed: [NodeID: Member] = [:]

    init(_ service: MessageService, _ host: Host) {
        self.service = service
        self.loop = host.loops[0]
    }

    /// Passes the members on to the message service. Called on any loop, before gossip drops those that have left.
    func setMembers(_ next: [Member], liveness: Liveness?) async {
        if loop.isCurrent { return applyMembers(next, liveness) }
        await loop.value { self.applyMembers(next, liveness) }
    }

    func contains(_ node: NodeID) -> Bool { departed[node] != nil }

    private func applyMembers(_ next: [Member], _ liveness: Liveness?) {
        for member in members where member.state == .leaving && liveness?.isAlive(member.id) == true {
            guard next.contains(where: { $0.id == member.id && $0.state == .left }) else { continue }
            departed[member.id] = member
            _ = loop.schedule(after: DepartedPeers.gracePeriod) { [weak self] in self?.disconnect(member.id) }
        }
        members = next
        publish()
    }

    private func disconnect(_ node: NodeID) {
        departed[node] = nil
        publish()
        service.disconnect(from: node)
    }

    private func publish() { service.setMembers(members.map { departed[$0.id] ?? $0 }) }
}
