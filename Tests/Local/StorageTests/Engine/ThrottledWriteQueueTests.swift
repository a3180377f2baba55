import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Storage

/// Writes that come faster than they can be flushed.
@Suite struct ThrottledWriteQueueTests {
    @Test func nobodyPassesThoseWhoWait() {
        var line = ThrottledWriteQueue<String>()
        for name in ["a", "b", "c"] { line.add(name, byteCount: 600, deadlineNanoseconds: .max) }
        #expect(line.dequeueReady(bytesPerSecond: 1e6, now: 1_000_000).map(\.waiter) == ["a", "b"])
        #expect(line.admits(1, bytesPerSecond: 1e6, now: 5_000_000) == false)
        #expect(line.dequeueReady(bytesPerSecond: 1e6, now: 5_000_000).map(\.waiter) == ["c"])
        #expect(line.admits(1, bytesPerSecond: 1e6, now: 5_000_000) == true)
    }

    @Test func behindALargeWriteOthersWaitUntilTheirDeadlineOrTheEndOfThePace() {
        var line = ThrottledWriteQueue<String>()
        #expect(line.admits(10_000_000, bytesPerSecond: 1e6, now: 1_000) == true)
        line.add("a", byteCount: 1, deadlineNanoseconds: 2_000_000)
        line.add("b", byteCount: 1, deadlineNanoseconds: .max)
        #expect(line.dequeueReady(bytesPerSecond: 1e6, now: 1_000_000).isEmpty)
        #expect(line.dequeueReady(bytesPerSecond: 1e6, now: 2_000_000).map(\.hasTurn) == [false])
        #expect(line.dequeueReady(bytesPerSecond: nil, now: 3_000_000).map(\.hasTurn) == [true])
    }

    @Test func writesAreSlowerThanFlushesOnlyWhenTheseFallBehind() throws {
        var pace = MemtableBackpressure(limitByteCount: 100 << 20, flushThreshold: 0.4)
        for _ in 0..<20 { pace.memtableWritten(byteCount: 40 << 20, nanoseconds: 4_000_000_000) }
        pace.memtableWritten(byteCount: 100, nanoseconds: 4_000_000_000)
        #expect(pace.bytesPerSecond(usedByteCount: 59 << 20) == nil)
        #expect(try #require(pace.bytesPerSecond(usedByteCount: 70 << 20)) > Double(10 << 20))
        #expect(try #require(pace.bytesPerSecond(usedByteCount: 95 << 20)) < Double(1 << 20))
    }

    /// In the time of the simulation.
    @Test func noWriteWaitsLongWhileAFlushStandsStill() throws {
        let world = SimulatedWorld(seed: 6)
        let host: Host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            var options = StorageOptions(dataDirectory: "data", commitLogDirectory: "log")
            options.memtableByteCount = 32 << 20
            options.sync = .periodic(milliseconds: 10_000)
            let test = try await EngineUnderTest.open(options, host: host)
            let shard: ShardStore = test.engine.shards[0]
            let table: TableStore = try #require(shard.table(EngineChange.table))
            await shard.maintenance.flusher.flushGate.enter()
            let end: UInt64 = host.time.monotonicNanoseconds + 1_000_000_000
            var (longest, key): (UInt64, UInt64) = (0, 0)
            while case let start = host.time.monotonicNanoseconds, start < end {
                key += 1
                let mutation: [UInt8] = ThrottledWriteQueueTests.insert(key)
                var hasTurn = false
                while (try? shard.attempt(hasTurn: hasTurn) { try shard.apply(mutation.span.bytes, to: table) }) == nil,
                    host.time.monotonicNanoseconds < end
                {
                    hasTurn = await withUnsafeContinuation { waiter in
                        shard.backpressure.waitForAdmission(byteCount: mutation.count, until: end) {
                            waiter.resume(returning: $0)
                        }
                    }
                }
                longest = max(longest, host.time.monotonicNanoseconds - start)
            }
            let work: ShardWork = try await test.engine.work()[0]
            #expect(work.waitingWrites == 0 && work.allTimeWaitingWrites > 0)
            #expect(longest > 0 && longest < 100_000_000)
            #expect((28 << 20...32 << 20).contains(shard.budget.usedByteCount))
            shard.maintenance.flusher.flushGate.leave()
        }
    }

    private static func insert(_ number: UInt64) -> [UInt8] {
        var writer = ByteWriter()
        let start: Int = withUnsafeBytes(of: number) { key in
            MutationWriter.beginSingleRow(
                table: EngineChange.table, token: Token(ofKey: key.bytes), key: key, clustering: key, to: &writer)
        }
        var row = RowWriter(marker: RowMarker(timestamp: 1), baseTimestamp: 1, deletion: .none, to: &writer)
        let value: [UInt8] = ThrottledWriteQueueTests.value
        row.live(column: 1, timestamp: 1, value: value.span.bytes, to: &writer)
        row.finish(&writer)
        MutationWriter.endSingleRow(start, &writer)
        return writer.array()
    }

    private static let value = [UInt8](repeating: 7, count: 8_000)
}
