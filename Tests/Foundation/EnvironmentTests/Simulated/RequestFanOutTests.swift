import Environment
import SimulatedHost
import Testing

@Suite struct RequestFanOutTests {
    private struct Refused: Error {}
    private actor Waiter {}

    @Test func resultsAreInTheOrderOfTheTargetsAndAFailureDoesNotEndTheWait() throws {
        let world = SimulatedWorld(seed: 1)
        let host: Host = world.makeHost(name: "a", loopCount: 1).host
        let values: [Int?] = try world.run(on: host.loops[0]) {
            let requests = RequestFanOut<Int, Int>("test", to: [30, 10, 20], of: host) { milliseconds in
                try await host.time.sleep(for: .milliseconds(milliseconds))
                if milliseconds == 10 { throw Refused() }
                return milliseconds
            }
            return await requests.results().map { try? $0.get() }
        }
        #expect(values == [30, nil, 20])
    }

    @Test func aTargetThatDeclinesOrFailsHasNotConfirmed() throws {
        let world = SimulatedWorld(seed: 1)
        let host: Host = world.makeHost(name: "a", loopCount: 1).host
        let confirmed: [Int] = try world.run(on: host.loops[0]) {
            await RequestFanOut<Int, Bool>("test", to: [4, 3, 2, 1], of: host) { target in
                if target == 2 { throw Refused() }
                return target != 3
            }.confirmedTargets()
        }
        #expect(confirmed == [4, 1])
    }

    /// Target *n* responds after *n* seconds, and all but target 2 confirm.
    @Test(arguments: [(0, 0), (1, 1), (2, 3), (4, 4)])
    func theWaitEndsWithTheRequiredConfirmationsOrTheLastResponse(required: Int, expectedSeconds: Int) throws {
        let world = SimulatedWorld(seed: 1)
        let host: Host = world.makeHost(name: "a", loopCount: 1).host
        let nanoseconds: UInt64 = try world.run(on: host.loops[0]) {
            let start: UInt64 = host.time.monotonicNanoseconds
            await RequestFanOut.waitForConfirmations(
                "test", required: required, from: [1, 2, 3, 4], of: host, on: Waiter()
            ) { (target: Int) in
                try? await host.time.sleep(for: .seconds(target))
                return target != 2
            }
            return host.time.monotonicNanoseconds - start
        }
        #expect(Int((nanoseconds + 500_000_000) / 1_000_000_000) == expectedSeconds)
    }
}
