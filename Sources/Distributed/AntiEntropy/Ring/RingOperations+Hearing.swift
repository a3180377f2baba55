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
            guard message.body.count == 16, let id = UUID(message.body.span.bytes) else {
                throw Refusal(code: RingMessages.refusesMalformed, reason: "no id of a node")
            }
            // A node asks only about those that it cannot reach, and so cannot stream from.
            await self?.noteBypassed(NodeID(id))
            return [liveness.isAlive(NodeID(id)) ? 1 : 0]
        }
    }

    /// Whether any other member hears from a node. Whoever does not answer, or is of a release that cannot, says nothing.
    package func isHeard(_ node: NodeID) async -> Bool {
        let others: [NodeID] = (parts.log.current?.members ?? []).filter { $0.state != .left }.map(\.id)
            .filter { $0 != node && $0 != local }
        let hearing: [NodeID] = await NodePoll(host: host, name: "who hears a node").agreeing(among: others) {
            [parts] other in
            do throws(MessageFailure) {
                let answer: [UInt8] = try await parts.messenger.request(
                    .hears, node.uuid.bytes, to: other, timeout: RingOperations.answerTimeout)
                return answer == [1]
            } catch { return false }
        }
        return !hearing.isEmpty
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
