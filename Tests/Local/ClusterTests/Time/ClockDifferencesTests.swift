import Cluster
import Primitives
import Testing

/// How a node's clock stands among the others, from what they answered.
@Suite struct ClockDifferencesTests {
    private static func node(_ number: Int) -> NodeID { NodeID(UUID(high: 0, low: UInt64(number))) }
    private static let now: Int64 = 1_704_067_200_000_000

    /// The skew of a node among others that are so many milliseconds ahead of it; answers take one millisecond.
    private static func skew(_ ahead: [Int], unheard: Int = 0) -> ClockSkew {
        var differences = ClockDifferences()
        differences.setPeers((1...(ahead.count + unheard)).map(node))
        for (index, milliseconds) in ahead.enumerated() {
            let clock: Int64 = now + 500 + Int64(milliseconds) * 1_000
            differences.record(node(index + 1), clock: clock, asked: 0, answered: 1_000)
        }
        return differences.skew(wall: now + 1_000, monotonic: 1_000)
    }

    @Test func clocksThatAgreeAsFarAsAnybodyCanTellAreLeftAlone() {
        #expect(Self.skew([0, 0]) == ClockSkew())
    }

    @Test func aNodeThatMostOthersAreFarFromIsWrong() {
        let skew = Self.skew([-600_000, -600_000])
        #expect(skew.isOutvoted)
        #expect(skew.fault == "clock is 9 minutes ahead")
        #expect(skew.skewedPeers.count == 2)
    }

    @Test(arguments: [[600_000], [600_000, 0], [600_000, -600_000]])
    func aNodeThatNoMajorityIsFarFromIsNot(ahead: [Int]) {
        let skew = Self.skew(ahead)
        #expect(!skew.isOutvoted)
        #expect(skew.fault == nil)
        #expect(!skew.skewedPeers.isEmpty)
        #expect(skew.correctionMicroseconds == 0)
    }

    @Test func membersThatNobodyHeardCountAsRight() {
        #expect(!Self.skew([-600_000, -600_000], unheard: 2).isOutvoted)
    }

    @Test func smallDifferencesAreEvenedOutTowardsTheMiddle() {
        #expect(Self.skew([-300, -300]).correctionMicroseconds == -299_500)
        #expect(Self.skew([300, 300]).correctionMicroseconds == 299_500)
        #expect(Self.skew([300, -300]).correctionMicroseconds == 0)
        #expect(Self.skew([300]).correctionMicroseconds == 0)
        #expect(Self.skew([-300]).correctionMicroseconds == -299_500)
    }

    @Test func aWallClockThatIsSetHereShowsAtOnce() {
        var differences = ClockDifferences()
        differences.setPeers([Self.node(1), Self.node(2)])
        for number in 1...2 { differences.record(Self.node(number), clock: Self.now, asked: 0, answered: 100) }
        #expect(!differences.skew(wall: Self.now, monotonic: 50).isOutvoted)
        #expect(differences.skew(wall: Self.now + 5_000_000, monotonic: 50).isOutvoted)
    }

    @Test func aClockThatWasSetElsewhereIsBelievedWithItsNextAnswer() {
        var differences = ClockDifferences()
        differences.setPeers([Self.node(1)])
        differences.record(Self.node(1), clock: Self.now, asked: 0, answered: 100)
        differences.record(Self.node(1), clock: Self.now + 9_000_000, asked: 1_000_000, answered: 1_000_100)
        let skew = differences.skew(wall: Self.now + 1_000_000, monotonic: 1_000_000)
        #expect(skew.skewedPeers.map(\.aheadMicroseconds) == [7_999_900])
    }

    @Test(arguments: [
        (700_000, "0.7 seconds ahead"), (-30_000_000, "30 seconds behind"), (600_000_000, "10 minutes ahead"),
        (7_200_000_000, "2 hours ahead"), (-259_200_000_000, "3 days behind"),
    ])
    func differencesAreSaidInWords(ahead: Int, expected: String) {
        #expect(ClockSkew.describeOffset(Int64(ahead)) == expected)
    }
}
