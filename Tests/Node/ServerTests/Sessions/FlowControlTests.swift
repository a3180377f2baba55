import NativeTransport
import Testing

@Suite struct FlowControlTests {
    @Test func aYieldingSessionResumesOnlyAfterTheYield() {
        var flow = FlowControl()
        flow.beginYield()
        #expect(flow.isPaused && !flow.mayResume)
        flow.endYield()
        #expect(flow.isPaused && flow.mayResume)
    }

    @Test func onlyPausesForLackOfCapacityAreCounted() {
        var flow = FlowControl()
        flow.beginYield()
        flow.endYield()
        flow.resume()
        flow.pause()
        flow.resume()
        flow.stopReading()
        flow.pause()
        #expect(flow.pauseCount == 2)
    }

    @Test func aDrainingSessionNeverResumesAndClosesAfterItsLastResponse() {
        var flow = FlowControl()
        flow.beginDraining()
        flow.stopReading()
        flow.pause()
        #expect(!flow.mayResume)
        #expect(flow.nextAction(inFlightCount: 1) != .close)
        #expect(flow.nextAction(inFlightCount: 0) == .close)
    }

    @Test func aHalfClosedSessionConsumesItsInputBeforeItCloses() {
        var flow = FlowControl()
        flow.pause()
        flow.consumed(4, of: 10)
        flow.inputEnded()
        #expect(flow.nextAction(inFlightCount: 0) == .resume)
        flow.resume()
        flow.consumed(0, of: 0)
        #expect(flow.nextAction(inFlightCount: 0) == .wait)
        flow.consumed(6, of: 6)
        #expect(flow.nextAction(inFlightCount: 0) == .close)
    }
}
