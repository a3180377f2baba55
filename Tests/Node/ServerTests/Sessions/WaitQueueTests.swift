import NativeTransport
import Testing

/// A server that completes one request per millisecond, with a timeout of five seconds.
@Suite struct WaitQueueTests {
    private struct Server {
        var queue = WaitQueue<Int>(isPatient: false)
        var now = 0
        var waits: [Int] = []
        var (refused, expired) = (0, 0)

        mutating func run(milliseconds: Int, arrivals: Int, isStalled: Bool = false) {
            let timeout: UInt64 = 5_000_000_000
            (waits, refused, expired) = ([], 0, 0)
            for _ in 0..<milliseconds {
                now += 1
                let time = UInt64(now) * 1_000_000
                for _ in 0..<arrivals {
                    if queue.accepts(at: time, timeout: timeout) { queue.append(now, at: time) } else { refused += 1 }
                }
                while queue.popExpired(at: time, timeout: timeout) != nil { expired += 1 }
                if !isStalled, !queue.isEmpty, let arrived = queue.start(at: time, timeout: timeout) {
                    waits.append(now - arrived)
                }
            }
        }
    }

    @Test func aBurstIsServedUntilItsTimeoutPasses() {
        var server = Server()
        server.run(milliseconds: 1, arrivals: 6_001)
        #expect(server.refused == 0)
        server.run(milliseconds: 7_000, arrivals: 0)
        #expect(server.waits.count == 5_000 && server.expired == 1_000)
    }

    @Test func aPatientQueueRefusesNothingUntilARequestHasTimedOut() {
        var server = Server()
        server.queue = WaitQueue(isPatient: true)
        server.run(milliseconds: 1, arrivals: 4_900)
        server.run(milliseconds: 20_000, arrivals: 1)
        #expect(server.refused + server.expired == 0)
        // It takes one timeout to notice the overload, and another to serve the backlog.
        server.run(milliseconds: 11_000, arrivals: 10)
        server.run(milliseconds: 5_000, arrivals: 10)
        #expect(server.waits.count == 5_000 && server.waits.allSatisfy { $0 < 300 })
    }

    @Test func aShortStallRefusesNothing() {
        var server = Server()
        server.run(milliseconds: 1_500, arrivals: 1, isStalled: true)
        #expect(server.refused + server.expired == 0)
        server.run(milliseconds: 1_000, arrivals: 1, isStalled: true)
        #expect(server.refused > 0)
        server.run(milliseconds: 3_000, arrivals: 0)
        #expect(server.waits.count > 2_000 && server.expired == 0)
    }

    @Test(arguments: [2, 10, 100]) func sustainedOverloadIsRefusedOnArrivalAndThenForgotten(factor: Int) {
        var server = Server()
        server.run(milliseconds: 9_000, arrivals: factor)
        #expect(server.waits.count == 9_000)
        server.run(milliseconds: 5_000, arrivals: factor)
        #expect(server.waits.count == 5_000 && server.expired == 0 && server.waits.allSatisfy { $0 < 300 })
        server.run(milliseconds: 1_100, arrivals: 0)
        server.run(milliseconds: 1, arrivals: 3_000)
        #expect(server.refused == 0)
    }
}
