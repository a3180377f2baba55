import Environment
import Primitives
import SimulatedHost
import Testing

@testable import NodeCore
@testable import NodeRuntime

@Suite struct SlowRequestTests {
    private let world = SimulatedWorld(seed: 1)
    private let requests: SlowRequests

    init() {
        requests = SlowRequests(LoopStalls(), world.makeHost(name: "node", address: [127, 0, 0, 1]).host.time)
    }

    @Test func allAreCountedAndAboutTheLongestIsKept() throws {
        let durations: [UInt64] = (1...1_000).map { $0 * 1_000_000 } + [5_000_000]
        for duration in durations { requests.note("SELECT", client: nil, shard: 0, duration: duration) }
        let kept = try #require(requests.all.first)
        #expect(requests.all.count == 1 && kept.count == durations.count)
        #expect(kept.durationNanoseconds <= 1_000_000_000 && kept.durationNanoseconds > 880_000_000)
    }

    @Test func ofManyStatementsTheLastAreKept() {
        for number in 0..<150 { requests.note("SELECT \(number)", client: nil, shard: 0, duration: 1) }
        #expect(requests.all.count == 100 && requests.all.allSatisfy { $0.count == 1 })
    }
}
