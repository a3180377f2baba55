import Cluster
import Environment
import Primitives
import SimulatedHost
import Testing

/// What timestamps data gets whose clients send none.
@Suite struct DataClockTests {
    private let world = SimulatedWorld(seed: 1)
    private let machine: SimulatedMachine
    private let clock: DataClock

    init() {
        self.machine = world.makeHost(name: "node", loopCount: 1)
        self.clock = DataClock(time: machine.host.time)
    }

    private var now: Int64 { machine.host.time.wallMicroseconds }

    @Test func timestampsAreTheTimeAndAscend() {
        #expect(clock.next() == now)
        #expect(clock.next() == now + 1)
        #expect(clock.next() == now + 2)
    }

    @Test(arguments: [Int64(86_400_000_000), -86_400_000_000])
    func theAgreedTimeFollowsAJumpOnlyIfTheOthersDo(jump: Int64) {
        let before: Int64 = now
        clock.apply(ClockSkew())
        machine.time.jump(byMicroseconds: jump)
        #expect(clock.agreed == before)
        var skew: ClockSkew = ClockSkew()
        (skew.isOutvoted, skew.aheadMicroseconds) = (true, jump)
        clock.apply(skew)
        #expect(clock.agreed == before)
        clock.apply(ClockSkew())
        #expect(clock.agreed == before + jump)
    }

    @Test func millionsOfWritesASecondDoNotDriveItAhead() {
        var partitions = [Int64](repeating: 0, count: 8)
        for _ in 0..<1_000 {
            machine.time.jump(byMicroseconds: 1)
            #expect(partitions.indices.allSatisfy { clock.next(atWall: now, after: &partitions[$0]) == now })
        }
        #expect(clock.next() <= now + 9)
    }

    @Test func writesToOnePartitionAscendWhicheverWayTheyGetTheirTimes() {
        var generator = SeededGenerator(seed: 1)
        var (kept, written) = ([Int64](repeating: 0, count: 3), [Int64](repeating: 0, count: 3))
        for _ in 0..<5_000 {
            if generator.oneIn(4) { machine.time.jump(byMicroseconds: Int64(generator.below(40) - 15)) }
            let partition = generator.below(3)
            if generator.oneIn(10) {
                written[partition] += Int64(generator.below(12))
                clock.observe(written[partition])
            }
            let time = generator.oneIn(5) ? clock.next() : clock.next(atWall: now, after: &kept[partition])
            #expect(time > written[partition] && clock.current >= time)
            written[partition] = time
        }
    }

    @Test func aWrongTimeOfOnePartitionIsRememberedToo() throws {
        var (one, other): (Int64, Int64) = (0, 0)
        machine.time.jump(byMicroseconds: 3_600_000_000)
        let wrong = clock.next(atWall: now, after: &one)
        machine.time.jump(byMicroseconds: -3_600_000_000)
        #expect(clock.next(atWall: now, after: &other) == now)
        #expect(try #require(clock.latestFutureTimestamp) >= wrong)
        #expect(clock.next(atWall: now, after: &one) == now + 1)
    }

    @Test func aClockThatIsLittleAheadIsFollowed() {
        clock.observe(now + 499_999)
        #expect(clock.next() == now + 500_000)
    }

    @Test func aClockThatIsFarAheadIsNotFollowed() {
        clock.observe(now + 500_000)
        clock.observe(now + 60_000_000)
        #expect(clock.next() == now)
    }

    @Test func aClockThatIsPutBackGivesRightTimesAndRemembersTheWrongOnes() {
        machine.time.jump(byMicroseconds: 3_600_000_000)
        let wrong: Int64 = clock.next()
        machine.time.jump(byMicroseconds: -3_600_000_000)
        #expect(clock.next() == now)
        #expect(clock.latestFutureTimestamp == wrong)
        #expect(clock.needsSlowPath)
        machine.time.jump(byMicroseconds: 3_600_000_001)
        #expect(clock.latestFutureTimestamp == nil)
        #expect(!clock.needsSlowPath)
    }

    @Test func aClockThatIsPutBackALittleGoesOnFromWhereItWas() {
        let last: Int64 = clock.next()
        machine.time.jump(byMicroseconds: -400_000)
        #expect(clock.next() == last + 1)
        #expect(clock.latestFutureTimestamp == nil)
    }

    @Test func whatAFormerProcessGaveIsRemembered() {
        clock.resume(after: now + 5_000_000)
        #expect(clock.latestFutureTimestamp == now + 5_000_000)
        #expect(clock.next() == now)
    }
}
