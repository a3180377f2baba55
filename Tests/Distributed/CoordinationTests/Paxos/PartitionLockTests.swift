import Coordination
import DataModel
import Environment
import Testing

@Suite struct PartitionLockTests {
    private final class Queue: @unchecked Sendable {
        let locks = PartitionLocks()
        var order: [Int64] = []
    }

    @Test func theOldestRequestEntersFirst() throws {
        try PaxosWorld(seed: 1, nodes: 1).run { test in
            let node = try #require(test.node(0))
            let (queue, loop) = (Queue(), node.host.loops[0])
            try await node.replica.run(on: 0) { _ in
                _ = await queue.locks.enter(.minimum, within: .zero, on: loop)
                let tasks = [Int64(3), 1, .max, 2].map { since in
                    node.host.background.run("wait", on: loop) {
                        _ = await queue.locks.enter(.minimum, since: since, within: .seconds(1), on: loop)
                        queue.order.append(since)
                        queue.locks.leave(.minimum)
                    }
                }
                try await node.host.time.sleep(for: .milliseconds(10))
                queue.locks.leave(.minimum)
                for work in tasks { await work.wait() }
            }
            #expect(queue.order == [1, 2, 3, .max])
        }
    }
}
