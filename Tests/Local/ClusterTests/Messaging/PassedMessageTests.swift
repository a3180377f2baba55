import Cluster
import Primitives
import Testing

/// Requests that one loop of a node receives and another answers.
@Suite struct PassedMessageTests {
    /// A body names a loop and a number. That loop answers with the number and with how many it has had, or refuses 13.
    private final class Owner: RequestHandler {
        private let shard: ShardMessages
        private let index: Int
        private var count: UInt8 = 0

        init(_ shard: ShardMessages, _ index: Int) {
            self.shard = shard
            self.index = index
        }

        func received(_ verb: Verb, from node: NodeID, body: RawSpan, reply: ReplyAddress) {
            let bytes = [UInt8](copying: body)
            #expect(node == MessageWorld.id(0))
            guard bytes[0] == index else {
                return shard.pass(verb, from: node, body: body, reply: reply, to: Int(bytes[0]))
            }
            let answer = [bytes[1], count]
            count += 1
            if bytes[1] == 13 {
                shard.fail(reply, code: 7, reason: "no")
            } else {
                shard.reply(reply, answer.span.bytes)
            }
        }
    }

    @Test(arguments: 0..<3) func theyComeInOrderAndEveryAnswerFindsItsWayBack(seed: UInt64) throws {
        try MessageWorld(seed: seed, loops: 3).run { nodes in
            for (index, shard) in nodes.services[1].shards.enumerated() {
                await nodes.onLoop(1, shard) { $0.handle(.mutation, by: Owner($0, index)) }
            }
            let collector = Collector()
            for numbers in [0..<1, 1..<30, 30..<32, 32..<UInt8(50)] {
                await nodes.onLoop(0, nodes.services[0].shards[0]) { shard in
                    for number in numbers {
                        for loop in 0..<UInt8(3) {
                            _ = shard.request(MessageWorld.id(1), [loop, number], UInt64(number * 3 + loop), collector)
                        }
                    }
                }
                await collector.wait(Int(numbers.upperBound) * 3)
            }
            #expect(collector.replies.count == 147)
            for (tag, body) in collector.replies { #expect(body == [UInt8(tag / 3), UInt8(tag / 3)]) }
            for tag in 39...UInt64(41) {
                #expect(collector.failures[tag] == .refused(MessageWorld.id(1), code: 7, reason: "no"))
            }
        }
    }
}
