import DataModel
import Testing

@testable import LoadGeneration

@Suite struct SharedKeysTests {
    @Test func aKeyHasItsLowestNumberInEveryRun() throws {
        let key: StressValues = StressValues(
            name: "k", type: .bigint, ColumnDistributions(population: .uniform(1...200)),
            origin: .partitionNumber(multiplier: 10_000_000_000_000_001))
        let short: SharedKeys = try #require(SharedKeys([key], highestNumber: 300))
        let long: SharedKeys = try #require(SharedKeys([key], highestNumber: 3_000))
        #expect(short.lowestNumber(sharingKeyWith: 0) == long.lowestNumber(sharingKeyWith: 0))
        for number in UInt64(1)...300 {
            let lowest: UInt64? = (1...number).first { key.identity(of: $0) == key.identity(of: number) }
            #expect([short, long].allSatisfy { $0.lowestNumber(sharingKeyWith: number) == lowest })
        }
    }
}
