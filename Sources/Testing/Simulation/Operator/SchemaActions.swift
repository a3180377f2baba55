import Driver
import Primitives
import SimulatedHost

/// The operator's truncations and schema changes.
struct SchemaActions {
    let site: OperatorSite

    private var console: OperatorConsole { site.console }
    private var ledger: LedgerWorkload { site.traffic.ledger }

    /// Truncates while hints to a replica are in flight and are delayed until after the truncation.
    func truncate() async throws {
        let lagging: Int = try await site.letReplicaFallBehind(holdingHints: true)
        await console.sleep(milliseconds: 2_000)
        let sender: Int = console.someNode(avoiding: [lagging])
        try await wipe("TRUNCATE", isKnownAtOnce: true) { workload in
            console.delayMessages(from: sender, to: lagging)
            try await site.resumeHints()
            await console.sleep(milliseconds: site.generator.below(400))
            for table in workload.tableNames {
                try await console.execute("TRUNCATE \(table)", avoiding: [sender, lagging])
            }
        }
    }

    /// Drops and recreates a table, in half of the cases with the same ID, and often while a node is down or paused.
    func recreate() async throws {
        let keepsID: Bool = site.generator.oneIn(2)
        let absent: [Int] = site.generator.oneIn(3) ? [] : site.pickNodes(1)
        try await wipe("DROP TABLE", isKnownAtOnce: false) { workload in
            var statements: [String] = workload.schema.map {
                $0.replacing("CREATE INDEX ", with: "CREATE INDEX IF NOT EXISTS ")
            }
            if keepsID { statements = try await withCurrentIDs(statements, of: workload) }
            statements = workload.tableNames.map { "DROP TABLE IF EXISTS \($0)" } + statements
            guard let paused = absent.first, paused.isMultiple(of: 2) else {
                return try await site.whileDown(absent) { for text in statements { try await console.execute(text) } }
            }
            console.note("suspend node\(paused + 1)")
            site.cluster.nodes[paused].machine.suspend()
            for text in statements { try await console.execute(text, avoiding: absent) }
            await console.sleep(milliseconds: 200)
            site.cluster.nodes[paused].machine.resume()
        }
    }

    /// Drops and re-adds a column while one node misses the changes and then resumes serving clients.
    func recreateColumn() async throws {
        let stale: Int = site.generator.pick(site.cluster.present)
        let machine: SimulatedMachine = site.cluster.nodes[stale].machine
        ledger.beginWipe("DROP extra", of: .column)
        func recreate() async throws {
            console.note("suspend node\(stale + 1)")
            machine.suspend()
            try await console.execute("ALTER TABLE ledger DROP IF EXISTS extra", avoiding: [stale])
            let droppedAtNanoseconds: UInt64 = site.clock.nanoseconds
            let warning: String = console.lastWarnings.joined()
            ledger.isCutOffFromColumnDrop = { [console] in
                console.isCutOff($0, namedIn: warning, sinceNanoseconds: droppedAtNanoseconds)
            }
            try await console.execute("ALTER TABLE ledger ADD IF NOT EXISTS extra int", avoiding: [stale])
            ledger.endWipe(of: .column)
            await insertWhileResuming(stale)
        }
        // The end of the faults resumes all nodes, often while the drop is still waiting for the suspended one.
        if site.generator.oneIn(2) { try await recreate() } else { try await console.underFaults(recreate) }
        try await console.waitForStableRing()
        ledger.confirmWipe(of: .column)
    }

    func alterType() async throws {
        let field = "f\(site.generator.below(1_000_000))"
        try await console.underFaults { try await console.execute("ALTER TYPE note ADD IF NOT EXISTS \(field) text") }
    }

    /// Lowers `gc_grace_seconds` while hints are held back, purges the tombstones, and then releases the hints.
    ///
    /// Only tables whose clients never write data older than a tombstone get a short grace period.
    func shortenGrace(minimumSeconds: Int) async throws {
        site.hasShortenedGrace = true
        try await site.letReplicaFallBehind(holdingHints: true)
        for _ in 0..<10 { await ledger.delete(.quorum, at: console.someNode(), site.client) }
        let tables: [String] = ["ledger"] + (site.traffic.kinds.contains(.registers) ? ["registers"] : [])
        let seconds: Int = max(minimumSeconds, site.generator.pick([0, 1, 5]))
        try await console.underFaults {
            for table in tables {
                try await console.execute(
                    "ALTER TABLE \(table) WITH gc_grace_seconds = \(seconds) AND \(LedgerWorkload.tombstoneOptions)")
            }
        }
        try await site.idle(milliseconds: LedgerWorkload.propagationMilliseconds)
        try await site.repair()
        try await site.compact()
        if site.generator.oneIn(3) { try await console.execute("ALTER TABLE ledger WITH gc_grace_seconds = 864000") }
        try await site.resumeHints()
        await console.sleep(milliseconds: 2_000)
    }

    /// Empties the ledger while clients use it, or empties the tables of another workload and restarts that workload.
    ///
    /// - Parameter isKnownAtOnce: whether every node has taken part by the time `body` returns.
    private func wipe(
        _ statement: String, isKnownAtOnce: Bool, _ body: (any Workload) async throws -> Void
    ) async throws {
        let traffic: ClientTraffic = site.traffic
        if !traffic.workloads.isEmpty, site.generator.oneIn(2) {
            let index: Int = site.generator.below(traffic.workloads.count)
            return try await traffic.paused {
                try await console.underFaults { try await body(traffic.workloads[index]) }
                try await console.waitForStableRing()
                traffic.restartWorkload(index)
            }
        }
        try await console.underFaults {
            ledger.beginWipe(statement, of: .rows)
            try await body(ledger)
            ledger.endWipe(of: .rows)
            if isKnownAtOnce { ledger.confirmWipe(of: .rows) }
        }
        guard !isKnownAtOnce else { return }
        try await console.waitForStableRing()
        ledger.confirmWipe(of: .rows)
    }

    private func withCurrentIDs(_ statements: [String], of workload: any Workload) async throws -> [String] {
        var tables: ArraySlice<String> = workload.tableNames[...]
        var result: [String] = []
        for statement in statements {
            guard statement.hasPrefix("CREATE TABLE "), let table = tables.popFirst() else {
                result.append(statement)
                continue
            }
            let rows: [Row] = try await console.read(
                "SELECT id FROM system_schema.tables WHERE keyspace_name = 'sim' AND table_name = '\(table)'")
            let id: String = rows.first?.literal(at: 0) ?? "missing"
            result.append("\(statement) \(statement.contains(" WITH ") ? "AND" : "WITH") ID = \(id)")
        }
        return result
    }

    /// Sends writes to a suspended node, which receives them together with the schema change when it resumes.
    private func insertWhileResuming(_ node: Int) async {
        let site: OperatorSite = self.site
        let disk: SimulatedDisk = site.cluster.nodes[node].machine.disk
        // With a slow disk, the node is still storing the new metadata when it serves clients again.
        if !site.generator.oneIn(3) {
            disk.faults.latency = SimulatedLatency(minimum: .milliseconds(40), maximum: .milliseconds(80))
        }
        defer { disk.faults.latency = DiskFaults().latency }
        await withTaskGroup(of: Void.self) { group in
            group.addTask {
                for _ in 0..<4 { await site.traffic.ledger.insert(.quorum, at: node, site.client) }
            }
            await site.console.sleep(milliseconds: 20)
            site.cluster.nodes[node].machine.resume()
        }
    }
}
