import Bench
import LoadGeneration
import Testing

@Suite struct PaceTests {
    @Test func requestsAreDueAtEqualIntervalsFromTheStart() {
        var schedule = RequestSchedule(startNanoseconds: 1_000, requestsPerSecond: 1e6)
        #expect(schedule.take(at: 999) == nil)
        #expect(schedule.take(at: 1_000) == 1_000)
        #expect(schedule.take(at: 1_000) == nil)
        #expect(schedule.nextNanoseconds == 2_000)
        #expect(schedule.take(at: 2_000) == 2_000)
    }

    @Test func aLateRequestKeepsItsIntendedTime() {
        var schedule = RequestSchedule(startNanoseconds: 0, requestsPerSecond: 1_000)
        var taken: [UInt64] = []
        while let due = schedule.take(at: 5_000_000) { taken.append(due) }
        #expect(taken == [0, 1_000_000, 2_000_000, 3_000_000, 4_000_000, 5_000_000])
    }

    @Test func intervalsThatAreNoWholeNanosecondsDoNotDrift() {
        var schedule = RequestSchedule(startNanoseconds: 0, requestsPerSecond: 3)
        var last: UInt64 = 0
        for _ in 0..<3_001 { last = schedule.take(at: .max / 4) ?? 0 }
        #expect(last == 1_000_000_000_000)
    }

    /// From 100 to 300 a second within ten seconds are 2,000 requests, half of them in the last 3.8 seconds.
    @Test(arguments: [(100.0, 300.0), (300.0, 100.0)]) func aRateMayGrowAndFall(_ first: Double, _ last: Double) {
        var schedule = RequestSchedule(startNanoseconds: 5, requestsPerSecond: first, last: (last, .seconds(10)))
        #expect(abs(schedule.backlog(at: 10_000_000_005) - 2_001) <= 1)
        var count = 0
        while schedule.take(at: 6_180_339_892) != nil { count += 1 }
        #expect(abs(count - (first < last ? 1_000 : 1_472)) <= 1)
        while schedule.take(at: 10_000_000_005) != nil { count += 1 }
        #expect(abs(count - 2_001) <= 1)
    }

    @Test func theBacklogIsWhatIsDueAndNotTaken() {
        var schedule = RequestSchedule(startNanoseconds: 1_000, requestsPerSecond: 1e6)
        #expect(schedule.backlog(at: 0) == 0)
        #expect(schedule.backlog(at: 1_000) == 1)
        #expect(schedule.backlog(at: 3_500) == 3)
        _ = schedule.take(at: 3_500)
        #expect(schedule.backlog(at: 3_500) == 2)
    }
}

@Suite struct RequestSequenceTests {
    @Test(arguments: [1, 2, 7, 100_000])
    func randomRowsAreInsideOfTheKeySpaceAndCoverIt(_ rows: Int) {
        var sequence = RequestSequence(rows: rows, seed: 4)
        var seen: Set<UInt64> = []
        for _ in 0..<2_000 { seen.insert(sequence.next().row) }
        #expect(seen.allSatisfy { $0 < UInt64(rows) })
        #expect(seen.count >= min(rows, 1_500))
    }

    private func shares(_ distribution: RowDistribution) -> [Double] {
        var sequence = RequestSequence(rows: 1_000, distribution: distribution, seed: 5)
        var shares = [Double](repeating: 0, count: 1_000)
        for _ in 0..<100_000 { shares[Int(sequence.next().row)] += 1e-5 }
        return shares
    }

    /// The expected shares are from four million draws of YCSB's `ZipfianGenerator`.
    @Test func zipfianAndLatestRowsAreAsPopularAsInYCSB() {
        for ranked in [shares(.zipfian), shares(.latest).reversed()] {
            for (count, share) in [(1, 0.1295), (2, 0.1946), (10, 0.3985), (100, 0.6955), (500, 0.9078)] {
                #expect(abs(ranked.prefix(count).reduce(0, +) - share) < 0.004, "the first \(count) rows")
            }
        }
    }

    /// The same for `ScrambledZipfianGenerator`, as `CoreWorkload` uses it.
    @Test func theSameRowsAreHotAsInYCSB() {
        let shares: [Double] = shares(.scrambled)
        for (row, share) in [(144, 0.0387), (610, 0.0201), (213, 0.0161)] { #expect(abs(shares[row] - share) < 0.002) }
        #expect(abs(shares.sorted().suffix(100).reduce(0, +) - 0.290) < 0.01)
    }

    @Test(arguments: [1, 4, 5, 1_000]) func mostRequestsAreForTheHotRows(_ rows: Int) {
        var sequence = RequestSequence(rows: rows, distribution: .hotspot, seed: 5)
        var hotCount = 0
        for _ in 0..<20_000 where sequence.next().row < UInt64(max(1, rows / 5)) { hotCount += 1 }
        #expect(rows == 1 ? hotCount == 20_000 : (15_700...16_300).contains(hotCount))
    }

    @Test(arguments: [(0, 0...0), (100, 10_000...10_000), (50, 4_500...5_500), (10, 800...1_200)])
    func readsHaveTheirShare(_ percent: Int, _ expected: ClosedRange<Int>) {
        let shares: [Double] = [Double(percent), Double(100 - percent)]
        var sequence = RequestSequence(rows: 1_000, shares: shares, seed: 9)
        var reads = 0
        for _ in 0..<10_000 where sequence.next().operation == 0 { reads += 1 }
        #expect(expected.contains(reads))
    }

    @Test func workersThatWriteInTurnShareAllRows() {
        var rows: [UInt64] = []
        for worker in 0..<3 {
            var sequence = RequestSequence(sequentialFrom: worker, step: 3, seed: 1)
            for _ in 0..<4 { rows.append(sequence.next().row) }
        }
        #expect(rows.sorted() == Array(0..<12))
    }

    @Test func rowsInTurnBeginAgainBehindTheLast() {
        var sequence = RequestSequence(sequentialFrom: 3, step: 2, end: 8, seed: 1)
        #expect((0..<5).map { _ in sequence.next().row } == [3, 5, 7, 3, 5])
    }

    @Test(arguments: [1, 2, 3, 101, 1_000_000_000_000], RowDistribution.allCases)
    func everyDistributionStaysWithinTheRows(_ rows: Int, _ distribution: RowDistribution) {
        var sequence = RequestSequence(rows: rows, distribution: distribution, seed: 5)
        let seen: Set<UInt64> = Set((0..<1_000).map { _ in sequence.next().row })
        #expect(seen.allSatisfy { $0 < UInt64(rows) } && seen.count >= min(rows, 50))
    }

    @Test func theLatestRowsAreTheMostPopular() {
        var sequence = RequestSequence(rows: 1_000, distribution: .latest, turn: (1, 2), seed: 5)
        func mostFrequent() -> UInt64? {
            var counts: [UInt64: Int] = [:]
            for _ in 0..<5_000 { counts[sequence.next().row, default: 0] += 1 }
            #expect(counts.keys.allSatisfy { $0 < 1_006 })
            return counts.max { $0.value < $1.value }?.key
        }
        #expect(mostFrequent() == 999)
        #expect((0..<3).map { _ in sequence.addRow() } == [1_001, 1_003, 1_005])
        sequence.settle(1_003)
        #expect(mostFrequent() == 999, "what may not be there yet is not asked for, nor what came after it")
        sequence.settle(1_001)
        #expect(mostFrequent() == 1_003)
    }

    @Test func theSameSeedGivesTheSameRequests() {
        var left = RequestSequence(rows: 1_000, shares: [3, 7], seed: 77)
        var right = RequestSequence(rows: 1_000, shares: [3, 7], seed: 77)
        for _ in 0..<100 { #expect(left.next() == right.next()) }
    }
}
