package import Cluster
import DataModel
import Environment
import Primitives

/// Whether a node is dead, in the eyes of others: one that only this node cannot reach must not lose its place.
extension RingOperations {
    static let answerTimeout: Duration = .seconds(2)

    nonisolated func answerWhoIsHeard() {
        let liveness: Liveness = parts.liveness
        parts.messenger.handle(.hears) { [weak self] message in
            guard message.body.count >= 16, let id = UUID(message.body.span.bytes) else {
                throw Refusal(code: RingMessages.refusesMalformed, reason: "no id of a node")
            }
            if message.body.count > 16 {
                let keyspace: String = String(decoding: message.body[16...], as: UTF8.self)
                let wasLive: Bool = await self?.liveSources[keyspace]?.contains(NodeID(id)) ?? false
                return [wasLive ? 1 : 0]
            }
            // A node asks only about those that it cannot reach, and so cannot stream from.
            await self?.noteBypassed(NodeID(id))
            return [liveness.isAlive(NodeID(id)) ? 1 : 0]
        }
    }

    /// Whether any other member hears from a node. Whoever does not answer, or is of a release that cannot, says nothing.
    package func isHeard(_ node: NodeID) async -> Bool { await isHeard(node, sinceAltering: "") }

    /// - Parameter keyspace: if not empty, asks for its `liveSources` instead of the present. A member that is up
    ///   and does not answer may be the only witness, so it counts.
    private func isHeard(_ node: NodeID, sinceAltering keyspace: String) async -> Bool {
        let others: [NodeID] = (parts.log.current?.members ?? []).filter { $0.state != .left }.map(\.id)
            .filter { $0 != node && $0 != local }
        let hearing: [NodeID] = await NodePoll(host: host, name: "who hears a node").agreeing(among: others) {
            [parts, isAlive] other in
            do throws(MessageFailure) {
                let answer: [UInt8] = try await parts.messenger.request(
                    .hears, node.uuid.bytes + Array(keyspace.utf8), to: other, timeout: RingOperations.answerTimeout)
                return answer == [1]
            } catch { return !keyspace.isEmpty && isAlive(other) }
        }
        return !hearing.isEmpty
    }

    /// Throws if another node hears from a datacenter that a change of replication would skip, or has since the ALTER.
    ///
    /// This node may have missed the ALTER, but the voters that decided it overlap with those that begin the change.
    func confirmDeadDatacenters(of plan: ChangePlan) async throws {
        let skipped: [NodeID] = Set(plan.groups.flatMap(\.moves).flatMap(plan.excused)).subtracting(plan.lost).sorted()
        guard let keyspace = plan.change.target?.keyspace, !skipped.isEmpty else { return }
        let poll: NodePoll = NodePoll(host: host, name: "who hears a datacenter")
        let heard: [NodeID] = await poll.agreeing(among: skipped) { await self.isHeard($0) }
        if let node = heard.first { throw RingFailure.isHeard(node) }
        guard parts.log.current?.formats ?? .first >= .absentNodes else { return }
        let live: [NodeID] = await poll.agreeing(among: skipped) { await self.isHeard($0, sinceAltering: keyspace) }
        if live.isEmpty { return }
        liveSources[keyspace, default: []].formUnion(live)
        throw RingFailure.noBarrier(live)
    }

    /// Returns once nobody hears from a node that is to be replaced. It may have come back while this one waited.
    func waitUntilUnheard(_ node: NodeID) async throws {
        var unheardCount = 0
        for _ in 0..<RingOperations.silencePatienceSeconds {
            unheardCount = await isHeard(node) ? 0 : unheardCount + 1
            // An answer may be lost, but hardly each time.
            if unheardCount == RingOperations.silentAnswerCount { return }
            try await host.time.sleep(for: .seconds(1))
        }
        throw RingFailure.isAlive(node)
    }

    private static let silentAnswerCount = 3

    /// The others may take it to be up for some seconds after its end.
    private static let silencePatienceSeconds = 45
}
