import Bench
import Synchronization
import Testing

@Suite struct ServerClockTests {
    @Test func eachProcessCountsOnceAndARestartLosesNothing() {
        let running = Mutex<[Int32: UInt64]>([1: 10, 2: 200])
        let restarting: ServerClock.Lookup = { running.withLock { $0.keys.first { $0 > 1 } } }
        let clock = ServerClock([{ 1 }, { 1 }, { nil }, restarting]) { process in running.withLock { $0[process] } }
        #expect(clock.processes == [1, 2] && clock.nanoseconds() == 210)
        running.withLock { $0 = [1: 20] }
        #expect(clock.nanoseconds() == 220)
        running.withLock { $0 = [1: 20, 3: 5] }
        #expect(clock.nanoseconds() == 225)
    }
}
