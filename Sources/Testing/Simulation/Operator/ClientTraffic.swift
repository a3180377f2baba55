import Primitives

/// The clients of an operator run. The operator can pause them, and can restart a workload whose tables it has wiped.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class ClientTraffic: @unchecked Sendable {
    let ledger: LedgerWorkload
    let kinds: [WorkloadKind]
    /// One for each of `kinds`.
    private(set) var workloads: [any Workload]
    private let makeWorkload: (WorkloadKind) -> any Workload
    private let clients: [WorkloadClient]
    private let cluster: SimulatedCluster
    /// The violations of workloads that were restarted.
    private var earlierViolations: [Violation] = []
    private var pauseCount = 0
    private var busyCount = 0
    private var isStopped = false
    /// How many more requests clients send at full speed.
    private var fastRequestCount = 0

    private static let clientCount = 3
    private static let pauseMilliseconds = 100
    /// About 20 seconds of work. After that clients slow down, so that a step that is stuck costs little CPU time.
    private static let fastRequestsPerStep = 600

    init(
        _ cluster: SimulatedCluster, _ clock: HistoryClock, _ generator: inout SeededGenerator, kinds: [WorkloadKind],
        makeWorkload: @escaping (WorkloadKind) -> any Workload
    ) {
        self.cluster = cluster
        self.ledger = LedgerWorkload(clock, keyspace: "sim")
        self.kinds = kinds
        self.workloads = kinds.map(makeWorkload)
        self.makeWorkload = makeWorkload
        self.clients = (1...ClientTraffic.clientCount).map {
            WorkloadClient($0, cluster, generator.split(), timeout: .milliseconds(3_000))
        }
    }

    var all: [any Workload] { [ledger] + workloads }

    var violations: [Violation] { earlierViolations + all.flatMap { $0.violations() } }

    /// Lets the clients work until `stop` is called.
    func run() async {
        await withTaskGroup(of: Void.self) { group in
            for client in clients { group.addTask { await self.work(client) } }
        }
    }

    func speedUp() { fastRequestCount = ClientTraffic.fastRequestsPerStep }

    func stop() async {
        isStopped = true
        await waitUntilIdle()
    }

    /// Runs `body` while no client request is in progress, on the clients or on the nodes.
    func paused(_ body: () async throws -> Void) async throws {
        pauseCount += 1
        defer { pauseCount -= 1 }
        await waitUntilIdle()
        try await cluster.clients.sleep(for: .milliseconds(OperatorConsole.drainMilliseconds))
        try await body()
    }

    /// Checks the history of a workload and replaces it with one that expects empty tables. Clients must be paused.
    func restartWorkload(_ index: Int) {
        earlierViolations += workloads[index].violations()
        workloads[index] = makeWorkload(kinds[index])
        for client in clients { client.close() }
    }

    /// Allows the current positions of feed readers to expire. Clients must be paused.
    func noteQuorumLoss() {
        for case let feeds as ChangeWorkload in workloads { feeds.noteQuorumLoss() }
    }

    /// Allows positions to expire again in the feeds that have had a loss.
    func expectRecovery() {
        for case let feeds as ChangeWorkload in workloads { feeds.expectRecovery() }
    }

    private func waitUntilIdle() async {
        while busyCount > 0 { try? await cluster.clients.sleep(for: .milliseconds(50)) }
    }

    private func work(_ client: WorkloadClient) async {
        while !isStopped {
            if pauseCount == 0 {
                let isLedger: Bool = workloads.isEmpty || client.generator.oneIn(2)
                let workload: any Workload = isLedger ? ledger : client.generator.pick(workloads)
                fastRequestCount -= 1
                busyCount += 1
                await workload.act(client)
                busyCount -= 1
            }
            await client.sleep(ClientTraffic.pauseMilliseconds * (fastRequestCount > 0 ? 1 : 10))
        }
        client.close()
    }
}

extension Workload {
    /// The names of its tables, without the keyspace.
    var tableNames: [String] {
        schema.filter { $0.hasPrefix("CREATE TABLE ") }.compactMap { statement in
            statement.split(separator: " ")[2].split(separator: ".").last.map(String.init)
        }
    }
}
