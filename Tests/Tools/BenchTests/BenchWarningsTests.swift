import Bench
import LoadGeneration
import Testing

@Suite struct BenchWarningsTests {
    private func setup(_ factors: [String: Int]) -> BenchSetup {
        var setup = BenchSetup()
        (setup.nodeCount, setup.dataCenter, setup.keyspace, setup.factors) = (4, "east", "k", factors)
        return setup
    }

    private func warnings(_ factors: [String: Int], _ levels: String, requested: Int? = nil) throws -> String {
        var plan = BenchPlan(.mixed)
        try plan.setLevels(levels)
        plan.replicationFactor = requested
        return BenchWarnings.ofSetup(setup(factors), plan).joined()
    }

    @Test func aSoundSetupHasNoWarning() throws {
        #expect(try warnings(["replication_factor": 3], "ONE,QUORUM,ALL", requested: 3).isEmpty)
        #expect(try warnings(["east": 2, "west": 2], "QUORUM", requested: 2).isEmpty)
        #expect(try warnings(["replication_factor": 1], "ONE").isEmpty)
        #expect(try warnings([:], "QUORUM", requested: 3).isEmpty)
    }

    @Test func aSetupThatDefeatsTheQuestionIsNamed() throws {
        #expect(try warnings(["replication_factor": 1], "QUORUM").contains("one replica"))
        #expect(try warnings(["east": 1, "west": 3], "QUORUM,LOCAL_QUORUM").hasPrefix("At LOCAL_QUORUM a request"))
        #expect(try warnings(["east": 2], "QUORUM,ALL").contains("same two replicas"))
        #expect(try warnings(["east": 1], "ONE", requested: 3).contains("factor 3 was not applied"))
        #expect(try warnings(["east": 5], "ONE").contains("fewer nodes"))
    }

    @Test(arguments: [("", 0), ("replication(factor=3)", 0), ("replication(factor=2)", 1), ("replication(west=3)", 1)])
    func theReplicationOfAStressCommandIsChecked(_ schema: String, _ count: Int) throws {
        let stress = try StressPlan(["write", "-schema", schema]) { _ in [] }
        #expect(BenchWarnings.ofSetup(setup(["east": 3]), stress.plan).count == count)
    }

    @Test(arguments: [(100.0, false), (200.0, true)]) func aCountedRunCanMissItsRate(_ rate: Double, _ isMissed: Bool) {
        var plan = BenchPlan(.mixed)
        (plan.rate, plan.extent) = (rate, .requests(1_000))
        var report: BenchReport = BenchReportTests.report()
        (report.requestCount, report.used) = (1_000, ResourceUsage(elapsedNanoseconds: 10_100_000_000))
        #expect(BenchWarnings.ofResult(report, plan).joined().contains("rate was not reached") == isMissed)
    }

    @Test func aSaturatedClientOrMachineIsNamed() {
        let used = ResourceUsage(elapsedNanoseconds: 100, serverNanoseconds: 100, clientNanoseconds: 95)
        #expect(BenchWarnings.bottlenecks(used, threadCount: 2, cpuCount: 4).isEmpty)
        #expect(BenchWarnings.bottlenecks(used, threadCount: 1, cpuCount: 4).joined().hasPrefix("The client"))
        #expect(BenchWarnings.bottlenecks(used, threadCount: 2, cpuCount: 2).joined().hasPrefix("The CPUs"))
    }

    @Test(arguments: [("ONE", 1), ("QUORUM", 0)])
    func staleReadsAreExcusedOnlyWithoutOverlap(_ level: String, _ count: Int) throws {
        var plan = BenchPlan(.mixed)
        try plan.setLevels(level)
        var report: BenchReport = BenchReportTests.report()
        (report.setup, report.verified) = (setup(["east": 3]), VerificationCounts())
        report.verified?.staleCount = 1
        #expect(BenchWarnings.ofResult(report, plan).count == count)
    }
}
