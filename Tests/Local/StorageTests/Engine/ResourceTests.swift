import Environment
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Storage

/// Memory and time for reads, and the rates of background work.
@Suite struct ResourceTests {
    private let world = SimulatedWorld(seed: 1)

    private func scheduler() -> ReadScheduler {
        ReadScheduler(byteLimit: 48 << 20, host: world.makeHost(name: "a", loopCount: 1).host)
    }

    @Test func readsThatTurnOutLargeWaitInsteadOfTakingMemory() {
        let reads = scheduler()
        let permits = (0..<200).map { _ in ReadPermit(reads, reads.coordinators, shares: 1_000) }
        #expect(reads.coordinators.hasSmallSlot() && !reads.coordinators.hasSmallSlot(forBusyClient: true))
        #expect(permits.count { $0.mayKeep(byteCount: 1 << 20) } == 20)
        #expect(permits[199].use(100_000) && reads.coordinators.byteCount == 20 << 20)
        for permit in permits + permits { permit.release() }
        #expect(reads.coordinators.byteCount == 0 && reads.coordinators.hasSmallSlot(forBusyClient: true))
    }

    @Test func aReadThatWaitsWithALargeRowTakesSlotsForIt() {
        let reads = scheduler()
        reads.replicas.addBuffered(reads.replicas.limit)
        let permit = ReadPermit(reads, reads.replicas, shares: 1_000)
        #expect(permit.use(8 << 20) && !reads.replicas.hasSmallSlot())
        permit.release()
        #expect(reads.replicas.hasSmallSlot(forBusyClient: true))
    }

    @Test func waitingReadsGetMemoryInOrder() throws {
        let reads = scheduler()
        let (memory, host) = (reads.replicas, reads.host)
        try world.run(on: host.loops[0]) {
            let permits = (0..<30).map { _ in ReadPermit(reads, memory, shares: 1_000) }
            for permit in permits {
                host.background.run("read", on: host.loops[0]) {
                    _ = await permit.waitForMemory(until: host.time.monotonicNanoseconds + 1_000_000_000)
                }
                try await host.time.sleep(for: .milliseconds(5))
            }
            for first in 0..<10 {
                #expect(permits.indices.filter { permits[$0].reservedByteCount > 0 } == Array(first..<(first + 20)))
                permits[first].release()
                #expect(!ReadPermit(reads, memory, shares: 1_000).mayKeep(byteCount: 1 << 20))
            }
        }
    }

    @Test func allPartsOfAReadContinueWhenItGetsMemory() throws {
        let reads = scheduler()
        let (memory, host) = (reads.coordinators, reads.host)
        try world.run(on: host.loops[0]) {
            let permits = (0..<100).map { _ in ReadPermit(reads, memory, shares: 1_000) }
            memory.addBuffered(memory.limit)
            let deadline = host.time.monotonicNanoseconds + 1_000_000_000
            // The first parts of all reads are ahead of any second part.
            let parts = (permits + permits).map { permit in
                LoopWork("part", on: host.loops[0], of: host) { await permit.waitForMemory(until: deadline) }
            }
            try await host.time.sleep(for: .milliseconds(5))
            memory.addBuffered(-memory.limit)
            for (index, permit) in permits.enumerated() {
                #expect(try await parts[index].value())
                #expect(try await parts[permits.count + index].value())
                permit.release()
            }
            #expect(memory.byteCount == 0)
        }
    }

    @Test func oneReadAtATimeClaimsMoreThanTheLimit() throws {
        let reads = scheduler()
        try world.run(on: reads.host.loops[0]) {
            let permits = (0..<2).map { _ in ReadPermit(reads, reads.coordinators, shares: 1_000) }
            #expect(permits.allSatisfy { $0.claim(16 << 20) })
            #expect(permits[0].claim(40 << 20) && !permits[1].claim(1 << 20))
            permits[1].use(-(16 << 20))
            #expect(await !permits[1].waitForOverdraft(until: reads.host.time.monotonicNanoseconds + 1_000_000))
            #expect(permits[1].reservedByteCount < 1 << 20)
            permits[0].release()
            #expect(await permits[1].waitForOverdraft(until: .max))
            #expect(permits[1].claim(40 << 20) && permits[1].claim(20 << 20))
            permits[1].release()
            #expect(reads.coordinators.byteCount == 0)
        }
    }

    @Test func aForecastRisesAtOnceAndFallsSlowly() {
        let (reads, forecast) = (scheduler(), ReadForecast())
        func start() -> ReadPermit { ReadPermit(reads, reads.coordinators, forecast: forecast, shares: 1_000) }
        let first = start()
        #expect(first.reservedByteCount == 0 && !forecast.isLarge)
        first.use(3 << 20)
        #expect(start().reservedByteCount == 3 << 20)
        for _ in 0..<10 { start().release() }
        #expect(forecast.isLarge)
        for _ in 0..<30 { start().release() }
        #expect(!forecast.isLarge)
    }

    @Test func lowPriorityWaitsOnlyWhileOthersAreActive() {
        let reads = scheduler()
        #expect(reads.charge(100_000, shares: 100, on: 0, at: 1_000_000) == 0)
        reads.noteRequest(at: 1_000_000)
        #expect(reads.charge(100_000, shares: 100, on: 0, at: 2_000_000) == 1_000_000)
        #expect(!reads.hasTurn(shares: 100, on: 0, at: 2_900_000) && reads.hasTurn(shares: 100, on: 0, at: 3_000_000))
        #expect(reads.charge(100_000, shares: 100, on: 0, at: 1_000_000_000) == 0)
    }

    @Test func ratesFollowTheBacklogUnlessTheyAreSet() {
        var options = StorageOptions(dataDirectory: "/data", commitLogDirectory: "/log")
        (options.adaptsCompactionRate, options.repairWindowSeconds) = (true, 86_400)
        let rates = BackgroundRates(options, scheduler().host.time)
        func report() {
            for shard in 0..<10 {
                rates.reportData(of: shard, rawByteCount: 1 << 40)
                rates.reportCompaction(of: shard, backlogByteCount: 60 << 30, writtenBytesPerSecond: 0, depth: 4)
            }
        }
        report()
        #expect(rates.hashes.bytesPerSecond * 43_200 > 10 << 40 && rates.compactionBytesPerSecond > 1_000 << 20)
        rates.setHashRate(1_000)
        rates.setCompactionRate(2_000)
        report()
        #expect(rates.hashes.bytesPerSecond == 1_000 && rates.compactionBytesPerSecond == 2_000)
    }
}
