import Cluster
import Coordination
import Environment

/// Runs the same check against several nodes concurrently.
struct NodePoll: Sendable {
    let host: Host
    let name: StaticString

    /// Returns the `nodes` for which `question` returns true, in their original order.
    func agreeing(
        among nodes: [NodeID], _ question: @escaping @Sendable (NodeID) async -> Bool
    ) async -> [NodeID] {
        let questions: [(node: NodeID, work: LoopWork<Bool, any Error>)] = nodes.map { node in
            (node, LoopWork(name, on: host.loops[0], of: host) { await question(node) })
        }
        var agreeing: [NodeID] = []
        for question in questions {
            // Work that did not complete counts as false.
            if let isSo = try? await question.work.value(), isSo { agreeing.append(question.node) }
        }
        return agreeing
    }
}
