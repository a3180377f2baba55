import Cluster
import DataModel
import Environment
import NodeCore
import NodeRuntime
import SimulatedHost

/// One sick replica, and none.
extension AvailabilityRun {
    private static let rate = 40
    /// Enough for 200 requests of each kind, so that the p99 is the third highest latency.
    private static let measuredSeconds = 5
    private static let recoverySeconds = 30

    ///     healthy ─▶ sick ─▶ measured ─▶ recovered ─▶ share of the reads ─▶ killed ─▶ measured
    func checkSick(_ node: Int, _ faults: [Fault]) async throws {
        let all = Array(cluster.nodes.indices)
        let others: [Int] = all.filter { $0 != node }
        let (rate, seconds): (Int, Int) = (AvailabilityRun.rate, AvailabilityRun.measuredSeconds)
        try await client.start(all, replication: shape.replication)
        violations += AvailabilityChecker.failures(in: await client.load(through: all, perSecond: rate, seconds: 1))
        let usualShare: Double = try await shareOfReads(node, through: others)
        let coordinators: [Int] = situation == .hungCoordinator ? [node] : others
        let sick: [TimedRequest] = try await during(faults, seconds: AvailabilityRun.graceSeconds + seconds + 2) {
            let start: UInt64 = cluster.world.nowNanoseconds + UInt64(AvailabilityRun.graceSeconds) * 1_000_000_000
            async let requests: [TimedRequest] = client.load(
                through: coordinators, perSecond: rate, seconds: AvailabilityRun.graceSeconds + seconds)
            async let measured: Void = cluster.clients.pause(for: .seconds(AvailabilityRun.graceSeconds + seconds))
            await cluster.clients.pause(for: .seconds(AvailabilityRun.graceSeconds))
            await checkFeedRead(on: coordinators[0])
            await measured
            if case .hungDisk = faults[0] {
                try await checkReport(ofHung: node, others)
                try await checkPrepare(on: node)
            }
            return await requests.filter { $0.sentAt >= start }
        }
        _ = await client.load(
            [.write, .read], through: others, perSecond: 10, seconds: AvailabilityRun.recoverySeconds - 1)
        let share: Double = try await shareOfReads(node, through: others)
        if share < usualShare * 0.7 {
            violations.append(
                Violation(
                    .recoveredReplicaIsUsed, subject: cluster.nodes[node].machine.name,
                    reason: "it gets \(Int(100 * share))% of the replica reads",
                    history: ["It got \(Int(100 * usualShare))%."]))
        }
        cluster.nodes[node].kill()
        _ = await client.load(through: others, perSecond: 4, seconds: AvailabilityRun.graceSeconds)
        let dead: [TimedRequest] = await client.load(through: others, perSecond: rate, seconds: seconds)
        compare(sick, with: dead, isCoordinatorHung: situation == .hungCoordinator)
        for kind in SampleRequest.allCases {
            let p99s: [UInt64] = [sick, dead].compactMap { AvailabilityChecker.p99(of: kind, in: $0) }
            clock.note("p99 of \(kind.rawValue) beside the sick and the dead node: \(p99s.map { $0 / 1_000 }) µs")
        }
    }

    func compare(_ sick: [TimedRequest], with dead: [TimedRequest], isCoordinatorHung: Bool) {
        // A node that holds all data ranks texts at ONE without any message, but needs three round trips without its disk.
        let isComparable: Bool = !isCoordinatorHung || shape.nodeCount > 3 * shape.datacenters.count
        violations += AvailabilityChecker.violations(
            besideSick: sick.filter { isComparable || $0.kind != .textSearch || $0.failure != nil }, besideDead: dead)
    }

    /// Like `checkSick`, for one kind of request that learns nothing from the others.
    func checkAlone(_ kind: SampleRequest, _ node: Int, _ fault: Fault, rate: Int) async throws {
        try await client.start(Array(cluster.nodes.indices), replication: shape.replication)
        await compare(kind, through: cluster.nodes.indices.filter { $0 != node }, node, fault, rate: rate)
    }

    func startWithColdCaches() async throws {
        try await client.start(Array(cluster.nodes.indices), replication: shape.replication)
        for each in cluster.nodes {
            each.flushAndCompact(tables: [])
            each.machine.disk.faults.cacheMissProbability = 1
        }
        // The estimates forget the writes meanwhile.
        try await cluster.clients.sleep(for: .seconds(20))
    }

    private func setDiskLatency(of node: SimulatedNode, to duration: Duration) {
        node.machine.disk.faults.latency = SimulatedLatency(minimum: duration, maximum: duration)
    }

    func checkColdScans(_ node: Int, _ fault: Fault) async throws {
        try await startWithColdCaches()
        let others: [Int] = cluster.nodes.indices.filter { $0 != node }
        // These reads need no disk, and must not hide it.
        async let reads: [TimedRequest] = client.load([.read], through: others, perSecond: 100, seconds: 11)
        await compare(.scan, through: others, node, fault)
        _ = await reads
    }

    func checkCrawlingDisk(_ node: Int, _ others: [Int]) async throws {
        try await client.start(Array(cluster.nodes.indices), replication: shape.replication)
        setDiskLatency(of: cluster.nodes[node], to: .milliseconds(generator.pick([1_400, 2_500])))
        async let requests: [TimedRequest] = client.load([.write], through: others, perSecond: 100, seconds: 14)
        await cluster.clients.pause(for: .seconds(10))
        try await checkReport(ofHung: node, others)
        violations += AvailabilityChecker.failures(in: await requests)
    }

    /// No node is better than another, so each goes on reading its own copy, and stays ready for clients.
    func checkEvenlySlowDisks() async throws {
        try await startWithColdCaches()
        let all = Array(cluster.nodes.indices)
        var wrong: [String] = []
        for node in cluster.nodes { setDiskLatency(of: node, to: .milliseconds(80)) }
        _ = await client.load([.readAtOne, .scan], through: all, perSecond: 30, seconds: AvailabilityRun.graceSeconds)
        async let scans: [TimedRequest] = client.load([.scan], through: all, perSecond: 30, seconds: 6)
        for _ in 0..<10 {
            await cluster.clients.pause(for: .milliseconds(500))
            for node in cluster.nodes where try await avoidsItself(node) {
                wrong.append("\(node.machine.name) avoids its own disk.")
            }
        }
        violations += AvailabilityChecker.failures(in: await scans)
        async let conditions: [TimedRequest] = client.load([.conditionalWrite], through: all, perSecond: 30, seconds: 6)
        await cluster.clients.pause(for: .seconds(AvailabilityRun.graceSeconds))
        for node in cluster.nodes where try await avoidsItself(node) {
            wrong.append("\(node.machine.name) avoids its own commit log.")
        }
        _ = await conditions
        for node in cluster.nodes { setDiskLatency(of: node, to: .milliseconds(1_400)) }
        async let writes: [TimedRequest] = client.load([.write], through: all, perSecond: 30, seconds: 14)
        await cluster.clients.pause(for: .seconds(12))
        for node in cluster.nodes {
            if node.running?.services.condition.current[.disk] == nil {
                wrong.append("\(node.machine.name) does not report its disk.")
            }
            do { try await node.command(.get, "/ready", from: cluster.clients) } catch { wrong.append("\(error)") }
        }
        _ = await writes
        guard !wrong.isEmpty else { return }
        violations.append(Violation(.nobodyIsShunned, subject: "cluster", reason: "all disks are slow", history: wrong))
    }

    func checkOwnDisk(_ node: Int) async throws {
        try await client.start(Array(cluster.nodes.indices), replication: shape.replication)
        setDiskLatency(of: cluster.nodes[node], to: .milliseconds(300))
        async let requests: [TimedRequest] = client.load(
            [.conditionalWrite], through: [node], perSecond: 120, seconds: 8)
        await cluster.clients.pause(for: .seconds(AvailabilityRun.graceSeconds + 2))
        if try await !avoidsItself(cluster.nodes[node]) {
            violations.append(
                Violation(
                    .sickIsNoWorseThanDead, subject: cluster.nodes[node].machine.name,
                    reason: "it still reads its own copy", history: []))
        }
        violations += AvailabilityChecker.failures(in: await requests)
    }

    private func avoidsItself(_ node: SimulatedNode) async throws -> Bool {
        let members: [NodeID] = cluster.nodes.compactMap { $0.running.map { NodeID($0.hostID) } }
        return try await node.perform { running in
            let local = NodeID(running.hostID)
            return running.services.messages.service.health.lag(
                of: local, behind: members.filter { $0 != local }, at: running.services.host.time.monotonicNanoseconds)
                >= PeerCondition.farBehindNanoseconds
        }
    }

    func compare(_ kind: SampleRequest, through others: [Int], _ node: Int, _ fault: Fault, rate: Int = 100) async {
        let seconds: Int = AvailabilityRun.graceSeconds + AvailabilityRun.measuredSeconds
        _ = await client.load([kind], through: others, perSecond: 100, seconds: 1)
        let start: UInt64 = cluster.world.nowNanoseconds + UInt64(AvailabilityRun.graceSeconds) * 1_000_000_000
        let sick: [TimedRequest] = await during([fault], seconds: seconds) {
            await client.load([kind], through: others, perSecond: rate, seconds: seconds)
        }
        cluster.nodes[node].kill()
        _ = await client.load([kind], through: others, perSecond: 10, seconds: AvailabilityRun.graceSeconds)
        violations += AvailabilityChecker.violations(
            besideSick: sick.filter { $0.sentAt >= start },
            besideDead: await client.load([kind], through: others, perSecond: rate, seconds: 2))
    }

    /// A page of a feed may wait until the writes in flight have timed out, but not for a sick replica's answer as well.
    private func checkFeedRead(on node: Int) async {
        let start: UInt64 = cluster.world.nowNanoseconds
        var failure: String?
        do { try await client.execute("SELECT key FROM changes(sim.fed) LIMIT 5", at: .quorum, on: node) } catch {
            failure = "\(error)"
        }
        let milliseconds: UInt64 = (cluster.world.nowNanoseconds - start) / 1_000_000
        clock.note("a page of the feed took \(milliseconds) ms")
        guard failure != nil || milliseconds > 3_000 else { return }
        violations.append(
            Violation(
                .healthyQuorumAnswers, subject: "feed read", reason: failure ?? "it took \(milliseconds) ms",
                history: []))
    }

    /// Drivers prepare a statement on every node, and wait for all.
    private func checkPrepare(on node: Int) async throws {
        let start: UInt64 = cluster.world.nowNanoseconds
        try await client.prepare("SELECT c FROM sim.rows WHERE k = ?", on: node)
        let milliseconds: UInt64 = (cluster.world.nowNanoseconds - start) / 1_000_000
        guard milliseconds > 50 else { return }
        violations.append(
            Violation(.sickIsNoWorseThanDead, subject: "PREPARE", reason: "it took \(milliseconds) ms", history: []))
    }

    private func shareOfReads(_ node: Int, through others: [Int]) async throws -> Double {
        let before: [Int] = try await requestCounts(from: others)
        _ = await client.load([.read], through: others, perSecond: 600, seconds: 1)
        let counts: [Int] = zip(try await requestCounts(from: others), before).map(-)
        return Double(counts[node]) / Double(max(1, counts.reduce(0, +)))
    }

    private func checkReport(ofHung node: Int, _ others: [Int]) async throws {
        var wrong: [String] = []
        if cluster.nodes[node].running?.services.condition.current[.disk] == nil {
            wrong.append("It reports no fault.")
        }
        if !cluster.nodes[node].logLines.contains(where: { $0.contains("a disk that does not respond") }) {
            wrong.append("It has logged nothing.")
        }
        // On a larger ring, some nodes share no range with it.
        for other in others where shape.nodeCount == 3 {
            do {
                try await cluster.nodes[other].command(.get, "/stop", from: cluster.clients)
                wrong.append("node\(other + 1) may stop.")
            } catch let refusal as AdminRequestFailure where refusal.description.contains("QUORUM") {
                clock.note(refusal.description)
            }
        }
        guard !wrong.isEmpty else { return }
        violations.append(
            Violation(
                .hungDiskIsReported, subject: cluster.nodes[node].machine.name, reason: "its disk hangs", history: wrong
            ))
    }

    /// A read at QUORUM on three nodes needs one request to another replica.
    func checkExtraReads() async throws {
        let all = Array(cluster.nodes.indices)
        try await client.start(all, replication: shape.replication)
        _ = await client.load([.read, .slice], through: all, perSecond: 500, seconds: 2)
        if situation == .overloaded {
            for node in cluster.nodes {
                node.machine.disk.faults.latency = SimulatedLatency(
                    minimum: .milliseconds(20), maximum: .milliseconds(200))
                for other in cluster.nodes {
                    cluster.world.network.changeLink(from: node.machine, to: other.machine) {
                        $0.latency = SimulatedLatency(minimum: .milliseconds(20), maximum: .milliseconds(200))
                    }
                }
            }
        }
        let before: Int = try await requestCounts(from: all).reduce(0, +)
        let reads: [TimedRequest] = await client.load([.read, .slice], through: all, perSecond: 1_500, seconds: 8)
        let extraCount: Int = try await requestCounts(from: all).reduce(0, +) - before - reads.count
        clock.note("\(extraCount) extra requests for \(reads.count) reads")
        violations += AvailabilityChecker.failures(in: reads)
        guard extraCount * 100 > reads.count * 3 else { return }
        violations.append(
            Violation(
                .sparesAddLittleLoad, subject: "cluster", reason: "too many spare requests were sent",
                history: ["\(reads.count) reads took \(extraCount) extra requests."]))
    }
}
