import Testing

@testable import Storage

/// How fast writes are taken while merges lag.
@Suite struct CompactionBackpressureTests {
    private static func paced(_ depths: [Int], written: Int = 1_000_000) -> CompactionBackpressure {
        var pace = CompactionBackpressure()
        for depth in depths { pace.update(depth: depth, writtenByteCount: written) }
        return pace
    }

    @Test func fewFilesSlowNothing() {
        #expect(CompactionBackpressureTests.paced([0, 8, 23]).bytesPerSecond == nil)
    }

    @Test func moreAndMoreFilesSlowWritesDown() throws {
        let first: Double = try #require(CompactionBackpressureTests.paced([24]).bytesPerSecond)
        let second: Double = try #require(CompactionBackpressureTests.paced([24, 25]).bytesPerSecond)
        let third: Double = try #require(CompactionBackpressureTests.paced([24, 25, 26]).bytesPerSecond)
        #expect(first < 10_000_000 && second < first && third < second)
        #expect(try #require(CompactionBackpressureTests.paced(Array(24..<500)).bytesPerSecond) >= 65_536)
    }

    @Test func speedComesBackByAndByAndThenWholly() throws {
        let slow: Double = try #require(CompactionBackpressureTests.paced([24, 30]).bytesPerSecond)
        #expect(try #require(CompactionBackpressureTests.paced([24, 30, 20]).bytesPerSecond) > slow)
        #expect(CompactionBackpressureTests.paced([24, 30, 20, 12]).bytesPerSecond == nil)
    }
}
