import DataModel
import Testing

@Suite struct GracePeriodTests {
    private let raised: GracePeriod = GracePeriod(seconds: 100, floorMicroseconds: 950_500_000)

    @Test func theFloorAppliesUntilTheCurrentPeriodPassesIt() {
        #expect(raised.start(at: 1_000) == 900)
        #expect(raised.flooredStart(at: 1_000, roundingFloorUp: false) == 950)
        #expect(raised.flooredStart(at: 1_000, roundingFloorUp: true) == 951)
        #expect(raised.flooredStart(at: 2_000, roundingFloorUp: true) == 1_900)
        #expect(raised.flooredStart(atMicroseconds: 1_000_000_000, ignoringFutureFloor: true) == 950_500_000)
    }

    @Test func aFloorInTheFutureIsClampedIgnoredOrKept() {
        #expect(raised.flooredStart(at: 900, roundingFloorUp: false) == 900)
        #expect(raised.flooredStart(atMicroseconds: 900_000_000, ignoringFutureFloor: true) == 800_000_000)
        #expect(raised.flooredStart(atMicroseconds: 900_000_000, ignoringFutureFloor: false) == 950_500_000)
    }

    @Test func raisingThePeriodRecordsWhereTheFormerOneStarted() {
        var former: TableOptions = TableOptions()
        former.gcGraceSeconds = 10
        var options: TableOptions = TableOptions()
        options.noteFormerGrace(of: former, atMicroseconds: 60_000_000)
        #expect(options.gracePeriod == GracePeriod(seconds: 864_000, floorMicroseconds: 50_000_000))
    }
}
