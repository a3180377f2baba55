import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Storage

/// The reader that goes through all files within a stated time.
@Suite struct BackgroundScrubberTests {
    private static let window: Int64 = 100_000
    private static let timeLimit: Duration = .seconds(100_000_000)

    private static func options(window: Int64 = window) -> StorageOptions {
        var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
        options.segmentByteCount = 64 << 10
        options.memtableByteCount = 16 << 20
        options.isAutoSnapshotEnabled = false
        options.isCompactionEnabled = false
        options.verifyWindowSeconds = window
        return options
    }

    private static func fill(_ test: EngineUnderTest, fileCount: Int = 4) async throws {
        for file in 0..<fileCount {
            for key in 0..<200 {
                try await test.write(
                    EngineChange(
                        key: [UInt8(file), UInt8(key)], kind: .insert(row: 1, value: 200, ttl: 0), timestamp: 10,
                        nowSeconds: 1_000))
            }
            try await test.engine.flush()
        }
    }

    private static func sleep(_ test: EngineUnderTest, seconds: Int64) async throws {
        try await test.host.time.sleep(for: .seconds(seconds))
    }

    @Test func damageThatNobodyReadsIsFoundWithinTheWindow() throws {
        let world = SimulatedWorld(seed: 21)
        let machine = world.makeHost(name: "a")
        let host: Host = machine.host
        try world.run(on: host.loops[0], timeLimit: BackgroundScrubberTests.timeLimit) {
            let test = try await EngineUnderTest.open(BackgroundScrubberTests.options(), host: host)
            try await BackgroundScrubberTests.fill(test)
            let files: [String] = machine.disk.files().filter { $0.hasSuffix(".sst") }
            #expect(files.count == 4)
            machine.disk.flipBit(2, ofByte: 300, in: files[1])
            machine.disk.markUnreadable(200..<201, in: files[3])
            #expect(test.engine.health.quarantinedSSTables.isEmpty)
            try await BackgroundScrubberTests.sleep(test, seconds: BackgroundScrubberTests.window)
            #expect(test.engine.health.quarantinedSSTables.map(\.path).sorted() == [files[1], files[3]])
            let report: ScrubProgress = try await test.engine.scrubProgress()
            #expect(report.corruptionCount == 2 && report.readSinceMicroseconds != nil)
            await test.engine.close()
        }
    }

    @Test func itGoesOnWhereItWasAfterARestart() throws {
        let world = SimulatedWorld(seed: 22)
        let machine = world.makeHost(name: "a")
        var host: Host = machine.host
        let before: ScrubProgress = try world.run(on: host.loops[0], timeLimit: BackgroundScrubberTests.timeLimit) {
            [host] in
            let test = try await EngineUnderTest.open(BackgroundScrubberTests.options(), host: host)
            try await BackgroundScrubberTests.fill(test)
            try await BackgroundScrubberTests.sleep(test, seconds: BackgroundScrubberTests.window / 2)
            let report: ScrubProgress = try await test.engine.scrubProgress()
            await test.engine.close()
            return report
        }
        #expect(before.doneByteCount > 0 && before.doneByteCount < before.byteCount)
        #expect(before.readSinceMicroseconds == nil)
        host = machine.restart()
        try world.run(on: host.loops[0], timeLimit: BackgroundScrubberTests.timeLimit) { [host] in
            let test = try await EngineUnderTest.open(BackgroundScrubberTests.options(), host: host)
            try await BackgroundScrubberTests.sleep(test, seconds: 1)
            #expect(try await test.engine.scrubProgress() == before)
            // The first round ends as if nothing had been.
            try await BackgroundScrubberTests.sleep(test, seconds: BackgroundScrubberTests.window / 2)
            #expect(try await test.engine.scrubProgress().readSinceMicroseconds != nil)
            await test.engine.close()
        }
    }

    @Test func withoutAWindowNothingIsRead() throws {
        let world = SimulatedWorld(seed: 23)
        let machine = world.makeHost(name: "a")
        let host: Host = machine.host
        try world.run(on: host.loops[0], timeLimit: BackgroundScrubberTests.timeLimit) {
            let test = try await EngineUnderTest.open(BackgroundScrubberTests.options(window: 0), host: host)
            try await BackgroundScrubberTests.fill(test)
            let path: String = try #require(machine.disk.files().first { $0.hasSuffix(".sst") })
            machine.disk.flipBit(2, ofByte: 300, in: path)
            try await BackgroundScrubberTests.sleep(test, seconds: 10_000_000)
            #expect(test.engine.health.quarantinedSSTables.isEmpty)
            try await test.engine.configureScrubber(windowSeconds: 1_000)
            try await BackgroundScrubberTests.sleep(test, seconds: 2_000)
            #expect(test.engine.health.quarantinedSSTables.map(\.path) == [path])
            #expect(try await test.engine.scrubProgress().readSinceMicroseconds != nil)
            await test.engine.close()
        }
    }

    /// Steps of one unit, each when it is due: the reads stand apart evenly, and the round ends within the window.
    @Test func readsAreSpreadEvenlyOverTheWindow() {
        let (window, step, total): (Int64, Int, Int) = (1_000_000, 1, 100)
        var round = ScrubCycle(startedMicroseconds: 0, stepByteCount: step)
        for ended in 1...3 {
            let start: Int64 = round.startedMicroseconds
            var (left, last): (Int, Int64) = (total, start)
            while left > 0 {
                let due: Int64 = round.dueMicroseconds(windowMicroseconds: window, leftByteCount: left)
                #expect(due - last > 8_000 && due - last < 10_000)
                round.noteRead(step, at: due)
                (left, last) = (left - step, due)
            }
            #expect(round.dueMicroseconds(windowMicroseconds: window, leftByteCount: 0) == last)
            round.end(at: last)
            #expect(last - start <= window, "round \(ended)")
        }
    }

    @Test func aNodeThatWasDownForLongDoesNotReadAllAtOnce() {
        let window: Int64 = 1_000_000
        var round = ScrubCycle(startedMicroseconds: 0, stepByteCount: 1)
        round.noteRead(1, at: 10 * window)
        let due: Int64 = round.dueMicroseconds(windowMicroseconds: window, leftByteCount: 9)
        #expect(due - 10 * window == window / 200)
    }
}
