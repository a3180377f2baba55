import Synchronization
import SystemHost
import Testing

@Suite struct LogThreadTests {
    @Test func aHungOutputHoldsNoCallerAndTheDroppedLinesAreCounted() async {
        let (lines, continuation) = AsyncStream.makeStream(of: String.self)
        let disk = Mutex(())
        let log = LogThread { line in
            disk.withLock { _ in }
            continuation.yield(String(line.prefix(20)))
            if line.contains("dropped") { continuation.finish() }
        }
        disk.withLock { _ in
            for digit in 0..<7 { log.write(String(repeating: "\(digit)", count: 1 << 20)) }
        }
        let queued = (0..<4).map { String(repeating: "\($0)", count: 20) }
        #expect(await lines.reduce(into: []) { $0.append($1) } == queued + ["3 lines were dropped"])
    }
}
