import Cluster
import Testing

@Suite struct EpochReportLimiterTests {
    @Test func aLaterEpochIsReportedAtOnceAndTheSameOneAfterASecond() {
        var limiter = EpochReportLimiter()
        let sightings: [(epoch: UInt64, nanoseconds: UInt64)] = [
            (5, 10), (5, 11), (4, 12), (6, 13), (6, 1_000_000_012), (6, 1_000_000_013),
        ]
        let reports: [Bool] = sightings.map { limiter.admits($0.epoch, at: $0.nanoseconds) }
        #expect(reports == [true, false, false, true, false, true])
    }
}
