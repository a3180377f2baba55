import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Storage

@Suite struct DiskLedgerTests {
    var reservations = Reservations()
    var count = 0

    mutating func add(_ byteCount: Int, _ purpose: DiskReservation.Purpose = .compaction) -> Int {
        count += 1
        reservations.add(id: count, purpose, table: "k.t", byteCount: byteCount)
        return count
    }

    mutating func begin(_ ids: Int...) -> [Bool] { ids.map { reservations.begin($0, limit: 1_500) } }

    @Test mutating func onlySmallTurnsOvertakeALargeOne() {
        let (first, large, medium, small, other) = (add(500), add(1_500), add(200), add(100), add(100))
        #expect(begin(first, large, medium, small, other) == [true, false, false, true, false])
        reservations.remove(first)
        #expect(begin(medium, large) == [false, true])
        reservations.update(large) { $0.remainingByteCount = 1_300 }
        #expect(begin(medium) == [true])
    }

    @Test mutating func aRunningRewriteYieldsOnlyToEarlierOnes() {
        let (stream, first, second, large, small) = (add(900, .ingest), add(500), add(700), add(1_500), add(100))
        #expect(begin(first, second, large, small) == [true, true, false, true])
        #expect([stream, first, second, small].map(reservations.byteCount(aheadOf:)) == [nil, nil, 500, nil])
        reservations.update(first) { $0.remainingByteCount = 0 }
        #expect(reservations.byteCount(aheadOf: second) == 0)
    }

    @Test mutating func aCleanupWaitsOnlyForTheRewritesThatRun() {
        let (first, second, _) = (add(1_000), add(1_000), add(1_000, .ingest))
        #expect(begin(first, second) == [true, false])
        let cleanup = add(1_000, .cleanup)
        #expect(begin(cleanup) == [false])
        reservations.remove(first)
        #expect(begin(second, cleanup) == [false, true])
    }

    @Test func automaticRewritesLeaveWritesHalfOfTheirSpaceAtEveryStep() {
        var random = SeededGenerator(seed: 1)
        for _ in 0..<2_000 {
            let disk = 1 << Int(20 + random.next(upperBound: UInt64(25)))
            let free = Int(random.next(upperBound: UInt64(disk))) >> Int(random.next(upperBound: UInt64(6)))
            let before = DiskBalance(freeByteCount: free, tableByteCount: disk - free)
            let reserved = before.sharedRewriteLimit
            #expect(reserved <= before.rewriteLimit && before.growthByteCount < before.writableByteCount)
            guard before.writableByteCount > 0 else { continue }
            #expect(reserved >= before.floorByteCount / 8 * 7)
            var during = before
            during.returningByteCount = Int(random.next(upperBound: UInt64(reserved)))
            during.freeByteCount -= during.returningByteCount
            during.rewriteByteCount = reserved - during.returningByteCount
            #expect(during.writableByteCount >= before.writableByteCount / 2)
        }
    }

    @Test func manyShardsThatYieldTogetherKeepMostOfTheFloor() {
        var balance = DiskBalance(freeByteCount: 36 << 20, tableByteCount: 1_500 << 20, returningByteCount: 64 << 20)
        while balance.returningByteCount > 0, balance.allowsInterruption(holding: 4 << 20) {
            balance.returningByteCount -= 4 << 20
            balance.tableByteCount += 4 << 20
        }
        #expect(balance.floorByteCount == 100 << 20 && balance.returningByteCount == 52 << 20)
    }

    @Test func theFloorOfALargeDiskFollowsItsLargestSSTable() {
        var balance = DiskBalance(freeByteCount: 1 << 40, tableByteCount: 1 << 40)
        #expect(balance.floorByteCount == 8 << 30)
        balance.largestSSTableByteCount = 50 << 30
        #expect(balance.floorByteCount == 80 << 30)
        balance.largestSSTableByteCount = 1 << 40
        #expect(balance.floorByteCount == (2 << 40) / 10)
    }

    @Test func aReservationThatNobodyHoldsIsReleased() {
        let world = SimulatedWorld(seed: 1)
        let host = world.makeHost(name: "a").host
        let ledger = DiskLedger(directory: "/", disk: host.disk, time: host.time)
        do {
            let reservation = ledger.reserve(100, for: .ingest, table: "k.t")
            reservation.consume(30)
            #expect(ledger.lines.map { [$0.remainingByteCount, $0.consumedByteCount] } == [[70, 30]])
            withExtendedLifetime(reservation) {}
        }
        #expect(ledger.lines.isEmpty)
    }
}
