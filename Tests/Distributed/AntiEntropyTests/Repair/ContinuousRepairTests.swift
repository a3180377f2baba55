import AntiEntropy
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Storage
import Synchronization
import Testing

@testable import CoordinationTests

/// Ranges that nodes keep verified by themselves.
@Suite struct ContinuousRepairTests {
    private static let target = RepairTarget(
        table: CoordinatedNode.repairTable(ReplicaWorld.table), range: .wholeRing, replicas: [], shares: [],
        isComplete: true, datacenters: [])

    private static func candidate(_ verified: Int64, possible: Bool = true, notBefore: Int64 = .min)
        -> RepairSchedule.Candidate
    {
        RepairSchedule.Candidate(
            target: target, verifiedAtSeconds: verified, isPossible: possible, notBeforeSeconds: notBefore)
    }

    // MARK: Choosing

    @Test func whatWasVerifiedLongestAgoComesFirst() {
        func next(_ candidates: [RepairSchedule.Candidate]) -> [Int] {
            RepairSchedule(windowSeconds: 100).next(3, of: candidates, nowSeconds: 1_000)
        }
        #expect(next([]) == [])
        #expect(next([Self.candidate(951)]) == [])
        #expect(next([Self.candidate(950)]) == [0])
        #expect(next([900, 800, TokenTimeMap.never, 850].map { Self.candidate($0) }) == [2, 1, 3])
        #expect(next([Self.candidate(0, possible: false)]) == [])
        #expect(next([Self.candidate(0, notBefore: 1_001)]) == [])
        #expect(next([Self.candidate(0, notBefore: 1_000)]) == [0])
    }

    /// Follows the schedule for 100 ranges through two weeks.
    @Test(arguments: [("22:00-06:00", 1), ("01:00-05:00", 7), ("03:00-03:30", 1)])
    func preferredHoursGiveWayBeforeARangeIsOverdue(text: String, windowDays: Int64) throws {
        let hours = try #require(RepairPolicy.Hours(text))
        #expect(hours.description == text)
        var ranges = Array(repeating: Self.candidate(0), count: 100)
        var (last, outsideCount, count): (Int64, Int, Int) = (0, 0, 0)
        for now in stride(from: Int64(0), to: 14 * 86_400, by: 5) {
            let schedule = RepairSchedule(windowSeconds: windowDays * 86_400, hours: hours, nowSeconds: now)
            guard Double(now - last) >= schedule.gapSeconds(candidateCount: ranges.count) - 5,
                let index = schedule.next(1, of: ranges, nowSeconds: now).first
            else { continue }
            #expect(!schedule.isOverdue(ranges[index].verifiedAtSeconds, createdAtSeconds: 0, now))
            (ranges[index].verifiedAtSeconds, last) = (now, now)
            count += 1
            // The first day begins in the middle of the hours.
            if !schedule.isPreferred, now > 86_400 { outsideCount += 1 }
        }
        #expect(count >= 200)
        #expect(text == "03:00-03:30" ? outsideCount > 0 : outsideCount == 0)
    }

    @Test(arguments: ["", "22:00", "22:00-22:00", "25:00-01:00", "1:5-2:00", "22:00-06:60", "a:00-b:00", "1-2-3"])
    func invalidHoursAreRefused(text: String) { #expect(RepairPolicy.Hours(text) == nil) }

    @Test func allRangesAreThroughInHalfOfTheWindow() {
        let schedule = RepairSchedule(windowSeconds: 86_400)
        #expect(schedule.gapSeconds(candidateCount: 432) == 100)
        #expect(schedule.gapSeconds(candidateCount: 0) == 43_200)
        #expect(!schedule.isOverdue(TokenTimeMap.never, createdAtSeconds: 1_000, 87_400))
        #expect(schedule.isOverdue(TokenTimeMap.never, createdAtSeconds: 1_000, 87_401))
        #expect(!schedule.isOverdue(1_000, createdAtSeconds: 0, 87_400))
        #expect(schedule.isOverdue(1_000, createdAtSeconds: 0, 87_401))
    }

    // MARK: Missed writes

    @Test func missedWritesMarkTheirRangeUntilItIsRepairedAlsoOverARestart() throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a")
        let token = Token(12_345)
        let table = ReplicaWorld.table
        let first: [ClosedRange<Token>] = try world.run(on: machine.host.loops[0]) {
            let missed = await MissedWrites.open(directory: "/data", host: machine.host)
            missed.note(table, token)
            missed.note(table, token)
            try await missed.save()
            return missed.tokens(of: table)
        }
        #expect(first.count == 1)
        #expect(first.first?.contains(token) == true)
        #expect(first.first.map { $0.upperBound.ordinal - $0.lowerBound.ordinal } == .max >> 10)
        machine.restart()
        let found = try world.run(on: machine.host.loops[0]) {
            let missed = await MissedWrites.open(directory: "/data", host: machine.host)
            let again: [ClosedRange<Token>] = missed.tokens(of: table)
            missed.clear(table, .minimum ... .maximum, cutAtSeconds: machine.host.time.wallSeconds - 100)
            let kept: Bool = missed.contains(table, token...token)
            missed.clear(table, token...token, cutAtSeconds: machine.host.time.wallSeconds + 100)
            let cut: [ClosedRange<Token>] = missed.tokens(of: table)
            missed.clear(table, .minimum ... .maximum, cutAtSeconds: machine.host.time.wallSeconds + 100)
            return (again, kept, cut.count, missed.isEmpty)
        }
        #expect(found.0 == first)
        #expect(found.1)
        #expect(found.2 == 2)
        #expect(found.3)
    }

    @Test func hintsThatNobodyHasLookedIntoMarkEverything() throws {
        let world = SimulatedWorld(seed: 2)
        let machine = world.makeHost(name: "a")
        let tokens: [ClosedRange<Token>] = try world.run(on: machine.host.loops[0]) {
            let missed = await MissedWrites.open(directory: "/data", host: machine.host)
            missed.noteUnknownLoss()
            missed.spread(over: [ReplicaWorld.table])
            return missed.tokens(of: ReplicaWorld.table)
        }
        #expect(tokens == [.minimum ... .maximum])
    }

    // MARK: Nodes

    private static func areEqual(_ test: CoordinatedWorld) async throws -> Bool {
        var pages: [RowHashPage] = []
        for node in test.nodes.compactMap(\.self) { pages.append(try await node.units()) }
        return pages.allSatisfy { $0 == pages[0] }
    }

    @Test func everythingIsVerifiedWithinTheWindowAndNothingIsReadTwice() throws {
        let (areEqual, states, counters) = try CoordinatedWorld(seed: 3).run { test in
            for step in 0..<60 {
                try await test.nodes[step % 3]?.put(ReplicaWorld.mutation("k\(step)", "v", at: 1))
            }
            let running: [ContinuousRepair] = test.nodes.compactMap { $0?.verifyContinuously(window: .seconds(600)) }
            await test.pause(.seconds(600))
            let areEqual = try await ContinuousRepairTests.areEqual(test)
            var states: [RangeStatus] = []
            for repair in running { states += await repair.status() }
            // What was brought over is read once more.
            await test.pause(.seconds(600))
            let read: [Int] = running.map(\.counters.counts.bytesRead)
            await test.pause(.seconds(600))
            let counters = running.map(\.counters)
            for repair in running { await repair.stop() }
            return (
                areEqual, states,
                zip(counters, read).map { $0.0.counts.bytesRead - $0.1 } + counters.map(\.rangesFailed)
            )
        }
        #expect(areEqual)
        #expect(!states.isEmpty)
        #expect(states.allSatisfy { $0.state != .overdue && $0.verifiedAtSeconds != nil })
        #expect(counters == [0, 0, 0, 0, 0, 0])
    }

    @Test func missedRangesAreRepairedAtOnceAndNoOthers() throws {
        let (values, isEmpty) = try CoordinatedWorld(seed: 4).run { test in
            let node = try #require(test.nodes[0])
            // Verified a moment ago: nothing is due.
            _ = try await node.repair()
            for key in ["a", "b"] {
                for index in [0, 1] { try await test.nodes[index]?.put(ReplicaWorld.mutation(key, "x", at: 1)) }
            }
            await test.pause(.seconds(5))
            node.missed.note(ReplicaWorld.table, node.token("a"))
            let repair: ContinuousRepair = node.verifyContinuously(window: .seconds(1_000_000))
            await test.pause(.seconds(60))
            await repair.stop()
            let other = try #require(test.nodes[2])
            return ([try await other.own("a"), try await other.own("b")], node.missed.isEmpty)
        }
        #expect(values == ["x", nil])
        #expect(isEmpty)
    }

    @Test func theVerifiedShareAgreesWithTheStatusOfTheRanges() throws {
        let samples = try CoordinatedWorld(seed: 3).run { test in
            let running = test.nodes.compactMap { $0?.verifyContinuously(window: .seconds(600)) }
            let node = try #require(test.nodes[0])
            var samples: [(found: Double, expected: Double)] = []
            for step in 0..<3 {
                if step == 1 { await test.pause(.seconds(600)) }
                if step == 2 { node.missed.note(ReplicaWorld.table, node.token("a")) }
                let verified = await running[0].status().filter { $0.verifiedAtSeconds != nil && !$0.isMissed }
                let shares = try await running[0].verifiedShares()
                samples.append((shares[ReplicaWorld.table] ?? -1, verified.reduce(0) { $0 + $1.range.share }))
            }
            for repair in running { await repair.stop() }
            return samples
        }
        #expect(samples.allSatisfy { abs($0.found - $0.expected) < 1e-9 })
        #expect(samples[0].found == 0 && samples[1].found == 1 && samples[2].found < 1)
    }

    @Test func choosingARangeAfterACrashDoesNotExamineEveryTable() throws {
        let counters: ContinuousRepair.Counters = try CoordinatedWorld(seed: 4).run { test in
            let node = try #require(test.nodes[0])
            let tables: [RepairTable] = (1...2_000).map { CoordinatedNode.repairTable(UUID(high: 77, low: $0)) }
            node.missed.noteUnknownLoss()
            let repair: ContinuousRepair = node.verifyContinuously(window: .seconds(1_000_000), after: tables)
            await test.pause(.seconds(15))
            await repair.stop()
            return repair.counters
        }
        #expect(counters.rangesVerified + counters.rangesFailed >= 20)
        #expect(counters.rangesExamined < 2 * (counters.rangesVerified + counters.rangesFailed) + 2_000)
    }

    @Test(arguments: ["1", "2"]) func aKeyspaceThatAwaitsMoreReplicasDoesNotNarrowOthers(factor: String) throws {
        let keys: [String] = (0..<20).map { "key\($0)" }
        let values: [String?] = try CoordinatedWorld(seed: 4).run { test in
            let node = try #require(test.nodes[0])
            for key in keys { try await node.put(ReplicaWorld.mutation(key, "x", at: 1)) }
            await test.pause(.seconds(5))
            let table: RepairTable = CoordinatedNode.repairTable(ReplicaWorld.table)
            let altered = RepairTable(
                id: UUID(high: 77, low: 1), keyspace: "altered", name: "t", replication: table.replication,
                purge: table.purge)
            let topology = Topology(
                members: node.topology.members,
                replications: ["altered": ["class": "SimpleStrategy", "replication_factor": factor]], local: node.id)
            let services = ContinuousRepair.Services(
                host: node.host, local: node.id, messenger: node.messages, liveness: node.liveness,
                watermarks: node.watermarks, missed: node.missed, tables: { [altered, table] }, topology: { topology })
            node.missed.noteUnknownLoss()
            let repair = ContinuousRepair(services, ContinuousRepair.Options())
            repair.start()
            await test.pause(.seconds(120))
            await repair.stop()
            var values: [String?] = []
            for key in keys {
                for index in [1, 2] { values.append(try await test.nodes[index]?.own(key)) }
            }
            return values
        }
        #expect(values.allSatisfy { $0 == "x" })
    }

    @Test func nothingDeletedReturnsWithANodeThatWasAwayForVeryLong() throws {
        let (before, values, purged) = try CoordinatedWorld(seed: 5).run { test in
            func rule() async throws {
                for node in test.nodes.compactMap(\.self) {
                    let table: RepairTable = CoordinatedNode.repairTable(ReplicaWorld.table)
                    let start: PurgeStart? = table.purge.start(table.id, node.watermarks, nowSeconds: test.nowSeconds)
                    try await node.engine.setPurgeRule { _ in start }
                }
            }
            for node in test.nodes { try await node?.put(ReplicaWorld.mutation("a", "x", at: 1)) }
            test.kill(2)
            let long: Int64 = test.nowSeconds - 10_000_000
            let deletion: [UInt8] = RepairChange(key: "a", kinds: [.deletePartition], timestamp: 2, nowSeconds: long)
                .encoded()
            for index in [0, 1] { try await test.nodes[index]?.put(deletion) }
            try await rule()
            for node in test.nodes.compactMap(\.self) {
                try await node.engine.flush()
                try await node.engine.compact(table: ReplicaWorld.table)
            }
            try await test.restart(2)
            try await rule()
            let before: String? = try await test.nodes[2]?.own("a")
            let running: [ContinuousRepair] = test.nodes.compactMap { $0?.verifyContinuously(window: .seconds(100)) }
            await test.pause(.seconds(400))
            for repair in running { await repair.stop() }
            var values: [String?] = []
            var purged: [Bool] = []
            try await rule()
            for node in test.nodes.compactMap(\.self) {
                values.append(try await node.own("a"))
                try await node.engine.flush()
                try await node.engine.compact(table: ReplicaWorld.table)
                purged.append(try await node.units().partitions.isEmpty)
            }
            return (before, values, purged)
        }
        #expect(before == "x")
        #expect(values == [nil, nil, nil])
        // Now that all have it, the tombstone has done its work.
        #expect(purged == [true, true, true])
    }

    @Test func rangesThatKeepFailingDoNotTakeEveryTurn() throws {
        let counters: ContinuousRepair.Counters = try CoordinatedWorld(seed: 7).run { test in
            let node = try #require(test.nodes[0])
            let unknown: RepairTable = CoordinatedNode.repairTable(UUID(high: 77, low: 77))
            let repair: ContinuousRepair = node.verifyContinuously(window: .seconds(6_000), after: [unknown])
            await test.pause(.seconds(3_000))
            await repair.stop()
            return repair.counters
        }
        #expect(counters.rangesFailed > 0)
        #expect(counters.rangesVerified > 0)
    }

    @Test(arguments: [false, true]) func missedRangesThatKeepFailingDoNotHoldUpOthers(areOthersMissed: Bool) throws {
        let counters: ContinuousRepair.Counters = try CoordinatedWorld(seed: 9).run { test in
            let node = try #require(test.nodes[0])
            let unknown: RepairTable = CoordinatedNode.repairTable(UUID(high: 77, low: 77))
            let other: RepairTable = CoordinatedNode.repairTable(UUID(high: 77, low: 78))
            // More than can be tried before the first one may be retried.
            for table in [unknown, other] {
                for cell in UInt64(0)..<350 { node.missed.note(table.id, Token(ordinal: cell << 55)) }
            }
            if areOthersMissed {
                _ = try await node.repair()
                node.missed.note(ReplicaWorld.table, node.token("a"))
            }
            let repair: ContinuousRepair = node.verifyContinuously(
                window: .seconds(areOthersMissed ? 1_000_000 : 40), after: [unknown, other])
            await test.pause(.seconds(areOthersMissed ? 150 : 40))
            await repair.stop()
            return repair.counters
        }
        #expect(counters.rangesFailed > 0)
        #expect(counters.rangesVerified > 0)
    }

    @Test func rangesThatWaitForANodeDoNotFillTheRound() throws {
        let counters: ContinuousRepair.Counters = try CoordinatedWorld(seed: 8).run { test in
            // At replication factor 2, node 1 is the first replica of the ranges that it shares with node 0.
            let node = try #require(test.nodes[1])
            test.kill(2)
            let survivors: Set<NodeID> = Set(test.nodes.compactMap { $0?.id })
            for survivor in test.nodes { survivor?.ownersSeen.withLock { $0 = { _ in survivors } } }
            let waiting: [RepairTable] = (0..<300).map { CoordinatedNode.repairTable(UUID(high: 77, low: $0)) }
            let possible = RepairTable(
                id: ReplicaWorld.table, keyspace: "other", name: "t",
                replication: ReplicaWorld.replication.merging(["replication_factor": "2"]) { $1 },
                purge: waiting[0].purge)
            let repair: ContinuousRepair = node.verifyContinuously(window: .seconds(100), after: waiting + [possible])
            await test.pause(.seconds(30))
            await repair.stop()
            return repair.counters
        }
        #expect(counters.rangesVerified > 0)
    }

    @Test func switchedOffItDoesNothing() throws {
        let counters: ContinuousRepair.Counters = try CoordinatedWorld(seed: 6).run { test in
            let repair: ContinuousRepair = try #require(test.nodes[0]).verifyContinuously(window: .seconds(10))
            repair.setEnabled(false)
            await test.pause(.seconds(100))
            await repair.stop()
            return repair.counters
        }
        #expect(counters == ContinuousRepair.Counters())
    }
}
