import Primitives
import Testing

@testable import Cluster

/// Which peers seem far behind when their requests come at random times, and some peers get no writes.
@Suite struct LaggardTests {
    private static let millisecond: UInt64 = 1_000_000
    private static let members = (0...5).map { member($0, tokens: [Int64($0)]) }
    private static let slowdownMilliseconds = 3_000

    /// Node 0 observes the others for 30 seconds. All are fast at first, and then those in `slowed` are equally slow.
    /// Returns the laggards at each report from the fifth second of the slowdown on.
    private func laggards(slowed: Set<Int>, writeIntervals: ClosedRange<Int>, seed: UInt64) -> Set<Set<NodeID>> {
        var random = SeededGenerator(seed: seed)
        let (delay, isLink) = (150 + random.below(500), random.oneIn(2))
        let written = [1, 2] + (3...5).filter { _ in random.oneIn(2) }
        var requests: [(peer: Int, kind: RequestClass, start: Int, duration: Int)] = []
        func send(_ kind: RequestClass, to peer: Int, at start: Int) {
            let isSlow = start >= Self.slowdownMilliseconds && slowed.contains(peer) && (isLink || kind == .write)
            requests.append((peer, kind, start, isSlow ? delay + random.below(delay / 4) : 1))
        }
        for peer in 0...5 {
            send(.write, to: peer, at: 0)
            for start in stride(from: random.below(1_000), to: 30_000, by: 1_000) { send(.read, to: peer, at: start) }
        }
        for start in stride(from: 0, to: 30_000, by: Int.random(in: writeIntervals, using: &random)) {
            for peer in [0] + written { send(.write, to: peer, at: start) }
        }
        let health = PeerHealth()
        var found: Set<Set<NodeID>> = []
        for now in stride(from: 50, to: 30_000, by: 50) {
            var reports = Self.members.map { (node: $0.id, times: ResponseTimes()) }
            for (peer, kind, start, duration) in requests where start < now && start + duration > now - 50 {
                if start + duration <= now {
                    reports[peer].times.addAnswer(kind, after: UInt64(duration) * Self.millisecond)
                } else if now - start >= 50 {
                    reports[peer].times.addWait(kind, for: UInt64(now - start) * Self.millisecond)
                }
            }
            let time = UInt64(now) * Self.millisecond
            health.add(reports, at: time)
            guard now >= Self.slowdownMilliseconds + 5_000 else { continue }
            found.insert(health.laggards(among: Self.members, local: node(0), at: time).slow)
        }
        return found
    }

    @Test(arguments: [100...1_000, 1_000...9_000]) func noPeerLagsIfAllHaveSlowedDown(intervals: ClosedRange<Int>) {
        for seed: UInt64 in 0..<20 {
            #expect(laggards(slowed: Set(1...5), writeIntervals: intervals, seed: seed) == [[]], "seed \(seed)")
        }
    }

    @Test func onlyThePeerThatHasSlowedDownLags() {
        for seed: UInt64 in 0..<20 {
            #expect(laggards(slowed: [1], writeIntervals: 100...1_000, seed: seed) == [[node(1)]], "seed \(seed)")
        }
    }
}
