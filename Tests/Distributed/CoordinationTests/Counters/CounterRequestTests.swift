import DataModel
import Primitives
import Testing

@testable import Coordination

/// The encoding of a counter write for its leader.
@Suite struct CounterRequestTests {
    @Test(arguments: [nil, 0, 7] as [UInt64?])
    func theIncarnationFollowsWhatOlderLeadersRead(incarnation: UInt64?) throws {
        let deltas: [UInt8] = CoordinatedNode.deltas("a", [("x", 1)])
        var writer = ByteWriter()
        CounterRequest(level: .one, limitMilliseconds: 9, deltas: deltas, incarnation: incarnation).write(to: &writer)
        let bytes: [UInt8] = writer.array()
        #expect(bytes.starts(with: [1, 0, 1, 0, 0, 0, 9] + deltas))
        let request = try CounterRequest(bytes.span.bytes)
        #expect(request.deltas == deltas)
        #expect(request.incarnation == incarnation)
    }
}
