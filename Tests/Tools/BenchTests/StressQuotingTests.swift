import Bench
import LoadGeneration
import Testing

/// Forms that scripts for cassandra-stress commonly use.
@Suite struct StressQuotingTests {
    private func plan(_ arguments: String...) throws -> StressPlan {
        try StressPlan(arguments) { (path) throws(BenchError) in
            guard path == "my orders.yaml" else { throw BenchError("There is no \(path).") }
            return Array(LoadProfileTests.profile.utf8)
        }
    }

    @Test func oneArgumentMayHoldSeveralOptions() throws {
        let stress = try plan(
            "write", "n=10", "-rate", "threads=2 throttle=100/s", "-col", "size=FIXED(16) n=FIXED(2)", "-schema",
            "keyspace=k replication(factor=1) compaction(strategy=LeveledCompactionStrategy)")
        #expect(stress.threads == 2 && stress.plan.rate == 100 && stress.plan.profiles[0].keyspace == "k")
    }

    @Test func pathsAndBracketsKeepTheirSpaces() throws {
        let stress = try plan("user", "profile=my orders.yaml", "ops(insert=1, latest=9) n=10")
        #expect(stress.plan.operations == [OperationShare("insert", 1), OperationShare("latest", 9)])
    }

    @Test func aShareMayHaveAUnit() throws {
        #expect(try RatioDistribution("fixed(1)/10M") == RatioDistribution("fixed(1)/10000000"))
    }
}
