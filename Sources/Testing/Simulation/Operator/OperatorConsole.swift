import AdminProtocol
import CQL
import DataModel
import Driver
import Environment
import NodeCore
import Primitives
import SimulatedHost

/// An operation that does not finish and cannot be forced to. It stops the run.
struct OperatorFailure: Error {
    let violation: Violation
}

/// The operator's access to the cluster: CQL statements and admin commands that are retried until they succeed, and the
/// faults that accompany them.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class OperatorConsole: @unchecked Sendable {
    private let cluster: SimulatedCluster
    private let driver: FaultDriver
    private let clock: HistoryClock
    private let hasFaults: Bool
    private var generator: SeededGenerator
    private var areFaultsActive = false
    private var delayCount = 0
    /// What the operator did and which faults happened, in order.
    private(set) var journal: [String] = []
    /// The faults so far, with times relative to the start of the simulation.
    private(set) var faults: [FaultEvent] = []
    /// The warnings of the last statement that `execute` ran.
    private(set) var lastWarnings: [String] = []
    /// Whether a change of replication was superseded. If a node counted as down at that time, its pending replicas
    /// retain ranges (docs/operating/ring.md).
    var mayRetainRanges: Bool = false

    /// Longer than any node timeout plus its retry delay. A repair waits ten minutes for a message that is lost on an
    /// open connection, and then up to five more.
    private static let timeoutSeconds: UInt64 = 960
    /// Longer than the request timeouts of a run.
    static let drainMilliseconds = 3_000

    init(
        _ cluster: SimulatedCluster, _ driver: FaultDriver, _ clock: HistoryClock, _ generator: SeededGenerator,
        hasFaults: Bool
    ) {
        self.cluster = cluster
        self.driver = driver
        self.clock = clock
        self.generator = generator
        self.hasFaults = hasFaults
    }

    func note(_ message: String) {
        clock.note("operator: \(message)")
        journal.append("\(clock.nanoseconds / 1_000_000) ms: \(message)")
    }

    func sleep(milliseconds: Int) async {
        try? await cluster.clients.sleep(for: .milliseconds(milliseconds))
    }

    /// Polls `waitReason` until it returns nil instead of a reason.
    ///
    /// - Throws: `OperatorFailure` on timeout.
    func wait(until goal: String, _ waitReason: () async throws -> String?) async throws {
        let deadline: UInt64 = clock.nanoseconds + OperatorConsole.timeoutSeconds * 1_000_000_000
        var backoffMilliseconds = 100
        while true {
            let reason: String?
            do { reason = try await waitReason() } catch let failure as AdminRequestFailure {
                reason = failure.description
            }
            guard let reason else { return }
            clock.note("operator waits until \(goal): \(reason)")
            guard clock.nanoseconds < deadline else {
                throw OperatorFailure(
                    violation: Violation(
                        .operationsEnd, subject: "waiting until \(goal)", reason: "it does not end", history: [reason]))
            }
            await sleep(milliseconds: backoffMilliseconds)
            backoffMilliseconds = min(3_000, backoffMilliseconds * 3 / 2)
        }
    }

    // MARK: Faults

    /// Runs `body` during a few faults, and returns when both have finished.
    func underFaults(seconds: Int = 4, _ body: () async throws -> Void) async throws {
        guard hasFaults else {
            try await body()
            return await waitForFaultsToEnd()
        }
        let nodeCount: Int = (cluster.present.last ?? 0) + 2
        let plan = FaultPlan.burst(
            &generator, nodeCount: min(nodeCount, cluster.nodes.count), lengthMilliseconds: seconds * 1_000)
        let now = Int(clock.nanoseconds / 1_000_000)
        for event in plan.events {
            let shifted = FaultEvent(
                startMilliseconds: now + event.startMilliseconds, durationMilliseconds: event.durationMilliseconds,
                fault: event.fault)
            faults.append(shifted)
            journal.append("  fault at \(shifted)")
        }
        areFaultsActive = true
        cluster.clients.host.background.run("cause faults", on: cluster.clients.host.loops[0]) { [self] in
            await driver.run(plan)
            driver.heal()
            areFaultsActive = false
        }
        await sleep(milliseconds: generator.below(1_500))
        try await body()
        await waitForFaultsToEnd()
    }

    /// Delays messages from one node to another for a few seconds, and returns immediately.
    func delayMessages(from source: Int, to target: Int) {
        note("messages from node\(source + 1) to node\(target + 1) take 500 ms")
        let (sender, receiver) = (cluster.nodes[source].machine, cluster.nodes[target].machine)
        cluster.world.network.changeLink(from: sender, to: receiver) { link in
            link.latency.minimum = .milliseconds(500)
            link.latency.maximum = .milliseconds(500)
        }
        delayCount += 1
        cluster.clients.host.background.run("delay messages", on: cluster.clients.host.loops[0]) { [self] in
            await sleep(milliseconds: OperatorConsole.drainMilliseconds)
            cluster.world.network.changeLink(from: sender, to: receiver) { $0.latency = LinkBehavior().latency }
            delayCount -= 1
        }
    }

    /// Whether a split has isolated a node since `start` with only nodes that the warning names, itself included.
    func isCutOff(_ node: Int, namedIn warning: String, sinceNanoseconds start: UInt64) -> Bool {
        faults.contains { event in
            guard case .split(let side) = event.fault, event.startMilliseconds <= start / 1_000_000,
                clock.nanoseconds / 1_000_000 <= event.startMilliseconds + event.durationMilliseconds
            else { return false }
            return cluster.present.allSatisfy {
                side.contains($0) != side.contains(node) || warning.contains(" \(cluster.nodes[$0].address.hostText):")
            }
        }
    }

    private func waitForFaultsToEnd() async {
        while areFaultsActive || delayCount > 0 { await sleep(milliseconds: 100) }
    }

    // MARK: CQL

    /// Runs a statement in the keyspace `sim` until it is acknowledged.
    ///
    /// An attempt with an unknown outcome may still be in flight, so the next attempt waits until it cannot be. No
    /// attempt takes effect after this returns.
    func execute(_ statement: String, avoiding avoided: [Int] = [], isNoted: Bool = true) async throws {
        if isNoted { note(statement) }
        try await wait(until: "\(statement) succeeds") {
            do {
                lastWarnings = try await query(statement, at: someNode(avoiding: avoided)).warnings
                return nil
            } catch {
                if case CQLError.alreadyExists = error { return nil }
                if !WorkloadClient.isRejection(error) {
                    await waitForFaultsToEnd()
                    await sleep(milliseconds: OperatorConsole.drainMilliseconds)
                }
                return "\(error)"
            }
        }
    }

    /// Retries a query until it succeeds.
    func read(_ statement: String, at node: Int? = nil, _ level: Consistency = .one) async throws -> [Row] {
        var rows: [Row] = []
        try await wait(until: "\(statement) succeeds at \(level)") {
            do {
                rows = Array(try await query(statement, at: node ?? someNode(), level).rows)
                return nil
            } catch { return "\(error)" }
        }
        return rows
    }

    private func query(_ statement: String, at node: Int, _ level: Consistency = .quorum) async throws -> QueryResult {
        var options = ConnectionOptions()
        options.connectTimeout = .milliseconds(500)
        options.requestTimeout = .seconds(15)
        let connection: CQLConnection = try await cluster.clients.connect(to: cluster.nodes[node], options: options)
        defer { connection.close() }
        if !statement.hasPrefix("CREATE KEYSPACE") { _ = try await connection.query("USE sim") }
        return try await connection.query(statement, options: QueryOptions(consistency: level))
    }

    /// Picks a random node, preferring those that are up.
    func someNode(avoiding avoided: [Int] = []) -> Int {
        let allowed: [Int] = cluster.present.filter { !avoided.contains($0) }
        let up: [Int] = allowed.filter { cluster.nodes[$0].isUp }
        return generator.pick(up.isEmpty ? allowed : up)
    }

    // MARK: The admin port

    /// Sends one request. If possibly retained ranges make it fail, runs the rebuild that the error recommends.
    func request(
        _ method: SimulatedNode.AdminMethod, _ path: String, _ parameters: [(String, String)] = [], at node: Int
    ) async throws -> JSONValue {
        do {
            return try await cluster.nodes[node].request(method, path, parameters, from: cluster.clients)
        } catch let failure as AdminRequestFailure
            where mayRetainRanges && failure.description.contains("at once with 'nodetool rebuild'")
        {
            note("/ring/rebuild on all nodes, as \(path) asks")
            for owner in cluster.present {
                do {
                    _ = try await cluster.nodes[owner].request(.work, "/ring/rebuild", [], from: cluster.clients)
                } catch { note("/ring/rebuild failed on node\(owner + 1): \(error)") }
            }
            throw failure
        }
    }

    /// Runs a command sequentially on some nodes, by default on all, retrying on each until it succeeds.
    func command(
        _ method: SimulatedNode.AdminMethod, _ path: String, _ parameters: [(String, String)] = [],
        on nodes: [Int]? = nil
    ) async throws {
        let arguments: [String] = [path] + parameters.map { "\($0.0)=\($0.1)" }
        note("\(arguments.joined(separator: " ")) on \(nodes.map(OperatorConsole.names) ?? "all nodes")")
        for node in nodes ?? cluster.present {
            try await wait(until: "\(path) succeeds") {
                _ = try await request(method, path, parameters, at: node)
                return nil
            }
        }
    }

    /// Returns the ring changes that a node reports, each with what it is waiting for or an empty string.
    func ringChanges(at node: Int) async throws -> [(kind: String, waitsFor: String)] {
        try await request(.get, "/ring/changes", at: node)["changes"].elements.map { change in
            (change["kind"].plainText, change["waits_for"] == .null ? "" : change["waits_for"].plainText)
        }
    }

    /// Waits until all nodes are up and are the only token owners, agree on the metadata, and report no ring change.
    func waitForStableRing() async throws {
        try await wait(until: "the ring is stable") {
            var waitReasons: [String] = []
            for index in cluster.present {
                let node: SimulatedNode = cluster.nodes[index]
                guard node.isUp else {
                    waitReasons.append("\(node.machine.name) is not up: \(node.logLines.last ?? "")")
                    continue
                }
                waitReasons += try await ringChanges(at: index).map {
                    "\(node.machine.name): \($0.kind) \($0.waitsFor)"
                }
            }
            guard waitReasons.isEmpty else { return waitReasons.joined(separator: "; ") }
            let processes: [Node] = cluster.present.compactMap { cluster.nodes[$0].running }
            let isAgreed: Bool = processes.allSatisfy {
                $0.metadataEpoch == processes[0].metadataEpoch && $0.owners.count == processes.count
            }
            return isAgreed ? nil : "nodes have the epochs \(processes.map(\.metadataEpoch))"
        }
    }

    static func names(_ nodes: [Int]) -> String { nodes.map { "node\($0 + 1)" }.joined(separator: ",") }
}
