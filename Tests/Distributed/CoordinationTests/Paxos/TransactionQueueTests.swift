import DataModel
import Environment
import SimulatedHost
import Testing

@testable import Consensus
@testable import Coordination

@Suite struct TransactionQueueTests {
    /// Used by one thread at a time, as everything in a simulated world.
    private final class Journal: @unchecked Sendable {
        var lines: [String] = []
    }

    /// Each transaction arrives 1 ms after the one before it, and runs for 100 ms. Returns when each was admitted or gave up.
    private func admissions(_ transactions: [(tokens: [Int64], since: Int64, limit: Int)], readers: Set<Int> = [])
        throws -> [String]
    {
        let world = SimulatedWorld(seed: 1)
        let host = world.makeHost(name: "a").host
        let (queue, journal, loop) = (TransactionQueue(), Journal(), host.loops[0])
        try world.run(on: loop) {
            let start = host.time.monotonicNanoseconds
            var tasks: [LoopWork<Void, any Error>] = []
            for (index, transaction) in transactions.enumerated() {
                let tokens = transaction.tokens.map { Token($0) }
                tasks.append(
                    LoopWork("transaction", on: loop, of: host) {
                        let hasEntered = await queue.enter(
                            tokens, shared: readers.contains(index) ? [tokens[0]] : [], since: transaction.since,
                            within: .milliseconds(transaction.limit), on: loop)
                        let tenths = (host.time.monotonicNanoseconds - start) / 10_000_000 * 10
                        journal.lines.append("\(index) \(hasEntered ? "runs" : "gives up") at \(tenths)")
                        guard hasEntered else { return }
                        try await host.time.sleep(for: .milliseconds(100))
                        queue.leave(tokens)
                    })
                try await host.time.sleep(for: .milliseconds(1))
            }
            for work in tasks { try await work.value() }
        }
        return journal.lines.sorted()
    }

    @Test func youngerTransactionsWaitForAnOlderOneInAllItsPartitions() throws {
        let lines = try admissions([([1], 1, 900), ([1, 2], 2, 900), ([2], 3, 900), ([3], 4, 900)])
        #expect(lines == ["0 runs at 0", "1 runs at 100", "2 runs at 200", "3 runs at 0"])
    }

    @Test func anOlderTransactionPassesThoseThatWait() throws {
        let lines = try admissions([([1], 2, 900), ([1, 2], 3, 900), ([2, 3], 1, 900), ([1], 0, 900)])
        #expect(lines == ["0 runs at 0", "1 runs at 200", "2 runs at 0", "3 runs at 100"])
    }

    @Test func aTransactionThatGivesUpLetsTheNextOneIn() throws {
        let lines = try admissions([([1], 1, 900), ([1, 2], 2, 50), ([2], 3, 900), ([1], 4, 900)])
        #expect(lines == ["0 runs at 0", "1 gives up at 50", "2 runs at 50", "3 runs at 100"])
    }

    @Test func theWaitersForAHotPartitionLeaveTheirOtherPartitionsFree() throws {
        let lines = try admissions([([1], 1, 900), ([1, 2], 2, 900), ([1, 3], 3, 900), ([3], 4, 900)])
        #expect(lines == ["0 runs at 0", "1 runs at 100", "2 runs at 200", "3 runs at 0"])
    }

    @Test func readersRunTogetherAndDoNotPassAWriter() throws {
        let lines = try admissions(
            [([1, 2], 1, 900), ([1, 3], 2, 900), ([1], 3, 900), ([1], 4, 900), ([1], 5, 900)], readers: [0, 1, 3, 4])
        #expect(lines == ["0 runs at 0", "1 runs at 0", "2 runs at 100", "3 runs at 200", "4 runs at 200"])
    }

    @Test func eachAgeIsInheritedOnceAndNotForEver() {
        var seniority = RetrySeniority()
        let tokens = [Token(1), Token(2)]
        for since: Int64 in [7, 5, 6] { seniority.keep(since, for: tokens, now: 0) }
        let ages = [[Token(1)], tokens, tokens].map { seniority.removeOldest(for: $0, now: 1) }
        #expect(ages == [nil, 5, 6])
        let expired = seniority.removeOldest(for: tokens, now: 60_000_000_000)
        #expect(expired == nil && seniority.isEmpty)
    }

    @Test func agesThatNobodyClaimsMakeRoomForNewOnes() {
        var seniority = RetrySeniority()
        for since in 0..<20_000 as Range<Int64> { seniority.keep(since, for: [Token(since)], now: UInt64(since)) }
        let ages = [0, 10_000, 19_999].map { seniority.removeOldest(for: [Token($0)], now: 20_000) }
        #expect(ages == [nil, 10_000, 19_999])
    }
}
