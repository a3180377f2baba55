import Simulation
import TestSupport
import Testing

/// Runs are in one process and some of them switch bugs on, so that they go one after the other.
@Suite(.serialized) struct RunTests {
    private static func report(_ seed: UInt64, _ change: (inout RunOptions) -> Void) throws -> RunReport {
        var options = RunOptions()
        options.lengthMilliseconds = 6_000
        options.layout = .plain
        change(&options)
        return try SimulationRun(seed: seed, options: options).report()
    }

    @Test(arguments: seeds(1, long: 2)) func clustersHoldAllRulesUnderFaults(seed: UInt64) throws {
        let report: RunReport = try Self.report(seed) { $0.workloads = [.rows, .registers, .counters, .schema] }
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.undecided.isEmpty, "\(report.text)")
        #expect(report.operationCount > 100)
    }

    @Test func contendedRegistersAreLinearizable() throws {
        let report: RunReport = try Self.report(1) { options in
            options.workloads = [.contention]
            options.lengthMilliseconds = 3_000
        }
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.undecided.isEmpty, "\(report.text)")
    }

    /// Bits turn over and sectors cannot be read, in files of any kind, and in the end the node has everything again.
    @Test(arguments: seeds(1, long: 3)) func damagedFilesHealByThemselves(seed: UInt64) throws {
        let report: RunReport = try Self.report(seed) { options in
            options.injectsCorruption = true
            options.workloads = [.rows, .registers, .counters]
        }
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.plan.events.contains { if case .corruption = $0.fault { true } else { false } })
    }

    /// Nodes come and go under faults, and no rule is broken.
    @Test(arguments: seeds(1, long: 2, from: 61)) func ringsThatChangeHoldAllRulesUnderFaults(seed: UInt64) throws {
        let report: RunReport = try Self.report(seed) { options in
            options.nodeCount = 3
            options.spareCount = 2
            options.lengthMilliseconds = 12_000
            options.workloads = [.rows, .registers, .counters]
        }
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.operationCount > 100)
    }

    @Test(
        arguments: zip(
            [UInt64(41), 42], [[WorkloadKind.batches, .scans, .columns], [.statics, .expiry, .truncation]]))
    func everyKindOfWorkHoldsItsRules(seed: UInt64, work: [WorkloadKind]) throws {
        let report: RunReport = try Self.report(seed) { options in
            options.nodeCount = 4
            options.lengthMilliseconds = 5_000
            options.workloads = work
        }
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.operationCount > 100)
    }

    @Test func cancellingAndMetricHistoryHoldTheirRulesUnderFaults() throws {
        let report: RunReport = try Self.report(43) { options in
            options.nodeCount = 3
            options.workloads = [.cancels, .metrics]
            options.keepsLines = true
        }
        #expect(report.hasPassed, "\(report.text)")
        for outcome in ["cancellation confirmed, read cancelled", "read returned"] {
            #expect(report.lines.contains { $0.contains(outcome) })
        }
    }

    /// Most of what is read is dead, and some of it comes back to life.
    @Test(arguments: seeds(1, long: 2, from: 91)) func queuesHoldTheirRulesUnderFaults(seed: UInt64) throws {
        let report: RunReport = try Self.report(seed) { $0.workloads = [.queues] }
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.operationCount > 100)
    }

    /// Who may do what changes all the time, on nodes that do not always hear each other.
    @Test(arguments: seeds(1, long: 2, from: 81)) func nobodyDoesMoreThanHeMayUnderFaults(seed: UInt64) throws {
        let report: RunReport = try Self.report(seed) { options in
            options.lengthMilliseconds = 10_000
            options.workloads = [.access]
        }
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.operationCount > 100)
    }

    /// A statement was refused because it had been carried out, as a node learned that had missed how.
    @Test func whatIsRefusedHasNotBeenDone() throws {
        let report: RunReport = try Self.report(2_017) { options in
            options.nodeCount = 4
            options.layout = nil
            options.lengthMilliseconds = 10_000
            options.workloads = [.access]
        }
        #expect(report.hasPassed, "\(report.text)")
    }

    @Test func requestsOfADatacenterHoldThereUnderFaults() throws {
        let report: RunReport = try Self.report(51) { options in
            options.layout = .datacenters
            options.lengthMilliseconds = 4_000
            options.workloads = [.rows, .registers]
        }
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.shape.datacenters == ["dc1", "dc2"])
    }

    @Test func oneCopyOnSeveralNodesHoldsAllRules() throws {
        let report: RunReport = try Self.report(52) { options in
            options.layout = .single
            options.nodeCount = 4
            options.lengthMilliseconds = 4_000
            options.workloads = [.rows, .counters, .batches]
        }
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.shape.replicationSummary == "1")
    }

    /// A read of a write whose group of the log was not written yet showed what was gone after the next loss of power.
    @Test(arguments: [UInt64(14), 21]) func nothingIsShownThatIsNotDurable(seed: UInt64) throws {
        let report: RunReport = try Self.report(seed) { options in
            options.nodeCount = 1
            options.lengthMilliseconds = 10_000
            options.workloads = [.rows]
        }
        #expect(report.hasPassed, "\(report.text)")
    }

    @Test(arguments: [UInt64(118), 124]) func countersAreExactUnderFaults(seed: UInt64) throws {
        let report: RunReport = try Self.report(seed) { $0.workloads = [.counters] }
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.undecided.isEmpty, "\(report.text)")
    }

    /// The clocks of two nodes are off, by as much as each other, little or far; what they do is judged from then on.
    @Test(arguments: [[200, -200], [400, 0], [0, 30_000], [-20_000, 0]])
    func laterWritesWinThoughClocksDiffer(milliseconds: [Int]) throws {
        let report: RunReport = try Self.report(71) { options in
            options.nodeCount = 3
            options.lengthMilliseconds = 8_000
            options.workloads = [.times]
            options.plan = FaultPlan(
                milliseconds.enumerated().map { node, milliseconds in
                    FaultEvent(
                        startMilliseconds: 0, durationMilliseconds: 8_000,
                        fault: .clockJump(node: node, milliseconds: milliseconds))
                })
        }
        #expect(report.hasPassed, "\(report.text)")
        #expect(report.operationCount > 100)
    }

    @Test func theSchemaIsTheSameEverywhereWhateverHappens() throws {
        for seed: UInt64 in 11...12 {
            let report: RunReport = try Self.report(seed) { $0.workloads = [.schema] }
            #expect(report.hasPassed, "\(report.text)")
        }
    }

    @Test func theSameSeedGivesTheSameTrace() throws {
        func report(_ seed: UInt64) throws -> RunReport {
            try Self.report(seed) { options in
                options.nodeCount = 4
                options.lengthMilliseconds = 2_000
                options.workloads = [.rows, .registers, .batches, .columns, .access]
            }
        }
        let first: RunReport = try report(21)
        let second: RunReport = try report(21)
        let other: RunReport = try report(22)
        #expect(first.trace == second.trace)
        #expect(first.summary == second.summary)
        #expect(first.trace != other.trace)
    }

    @Test func theLineOfASeedSaysWhatCameOfIt() throws {
        let report: RunReport = try Self.report(31) { options in
            options.nodeCount = 1
            options.plan = FaultPlan([])
            options.lengthMilliseconds = 1_000
            options.workloads = [.rows, .batches]
        }
        #expect(report.hasPassed, "\(report.text)")
        let words: [Substring] = report.summary.split(separator: " ")
        #expect(words.count == 15)
        #expect(words[..<9] == ["seed", "31", "ok", "nodes", "1", "rf", "1", "work", "rows,batches"])
        #expect(words[13] == "trace" && words[14].count == 16)
    }
}
