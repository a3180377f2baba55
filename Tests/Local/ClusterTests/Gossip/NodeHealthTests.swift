import Cluster
import Primitives
import Testing

/// What a node says that it cannot do, and who is sent no writes for it.
@Suite struct NodeHealthTests {
    @Test func reasonsSurviveGossip() {
        var condition = NodeHealth()
        #expect(condition.text == "OK" && NodeHealth("OK").isHealthy)
        condition[.writes] = "takes no writes: no space left on /data\n(1: 2)"
        condition[.majority] = "sees no majority since noon"
        let parsed = NodeHealth(condition.text)
        #expect(parsed[.writes] == "takes no writes: no space left on /data (1: 2)")
        #expect(parsed[.majority] == "sees no majority since noon" && parsed[.time] == nil)
        #expect(!parsed.isServing)
        condition[.writes] = nil
        #expect(condition.isServing && !condition.isHealthy)
    }

    @Test func whatALaterReleaseLacksIsPassedOver() {
        #expect(NodeHealth("patience: has none\nwrites").isHealthy)
    }

    @Test func aNodeThatStoresNothingIsUpAndTakesNoWrites() {
        let nodes: [NodeID] = (1...200).map { NodeID(UUID(high: 0, low: $0)) }
        let liveness = Liveness(local: nodes[0])
        // It may say so before this node has seen it up.
        liveness.set(nodes[1], acceptsWrites: false)
        // The table grows meanwhile.
        for node in nodes { liveness.set(node, alive: true) }
        #expect(liveness.isAlive(nodes[1]) && !liveness.acceptsWrites(nodes[1]))
        #expect(liveness.acceptsWrites(nodes[2]) && liveness.alive.count == 200)
        liveness.set(nodes[1], alive: false)
        #expect(!liveness.isAlive(nodes[1]))
        liveness.set(nodes[1], alive: true)
        #expect(!liveness.acceptsWrites(nodes[1]))
        liveness.set(nodes[1], acceptsWrites: true)
        #expect(liveness.acceptsWrites(nodes[1]))
    }
}
