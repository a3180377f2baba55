import Coordination
import Testing

@Suite struct WriteWindowTests {
    /// Clients keep 64 MiB in flight if they may. Returns how many ticks of work are in flight at the end.
    private func backlog(isSlow: (_ tick: Int) -> Bool) -> Int {
        var (window, count) = (WriteWindow(), 0)
        for tick in 0..<100 {
            if isSlow(tick) { window.noteSlowSuccess() }
            while count < 64, !window.isFull {
                window.begin(byteCount: 1 << 20)
                count += 1
            }
            window.end(byteCount: min(count, 4) << 20)
            count -= min(count, 4)
            window.tick()
        }
        return count / 4
    }

    @Test func slowReplicasStayBusyWithAShortQueue() {
        #expect(backlog { _ in true } == 1)
        #expect(backlog { _ in false } == 15)
        #expect(backlog { $0 < 10 } == 15)
    }
}
