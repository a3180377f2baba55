import DataModel
import Driver
import Primitives
import SimulatedHost

/// The operator's storage scenarios: lost files, snapshot restores, expiration, and writes without a commit log.
struct StorageActions {
    let site: OperatorSite

    private var console: OperatorConsole { site.console }
    private var cluster: SimulatedCluster { site.cluster }
    private var ledger: LedgerWorkload { site.traffic.ledger }

    /// A node that fails to start this many times after a loss is replaced, as docs/operating/faults.md prescribes.
    private static let startAttemptCount = 3

    // MARK: Losses

    /// Removes SSTables or an entire shard directory from one node, or SSTables from two nodes after a repair.
    func loseFiles() async throws {
        guard site.survivesLoss(of: 1) else { return site.skip("there is one replica") }
        try await site.prepareForLoss()
        if site.replicaCount >= 3, site.generator.oneIn(4) { return try await loseFilesOfTwoNodes() }
        let node: Int = site.generator.pick(cluster.present)
        try await console.command(.work, "/flush", on: [node])
        let older: [String] = sstables(of: node)
        if site.generator.oneIn(4), let path = older.first {
            let folder: String = "/" + path.split(separator: "/").dropLast().joined(separator: "/")
            return try await lose(on: [node]) { _ in remove([folder], from: node) }
        }
        // These rows are only in healthy SSTables of this node, so self-healing must keep them.
        try await site.traffic.paused {
            try await site.whileDown(cluster.present.filter { $0 != node }) {
                for _ in 0..<8 { await ledger.insert(.one, at: node, site.client) }
                try await console.command(.work, "/flush", on: [node])
            }
            try await console.waitForStableRing()
        }
        try await lose(on: [node]) { _ in remove(older.filter { _ in !site.generator.oneIn(3) }, from: node) }
        try await site.audit(ledger, at: [.all])
        ledger.allowLossOfUnreplicatedRows()
    }

    /// Truncates or removes the newest commit log segment that has records.
    func loseLog() async throws {
        guard site.survivesLoss(of: 1) else { return site.skip("there is one replica") }
        try await site.prepareForLoss()
        await console.sleep(milliseconds: 2_000)
        try await lose(on: site.pickNodes(1)) { node in
            let disk: SimulatedDisk = cluster.nodes[node].machine.disk
            for path in disk.files(under: "/data/commitlog").reversed() where path.hasSuffix(".log") {
                guard let bytes = disk.contents(of: path), let last = bytes.lastIndex(where: { $0 != 0 }),
                    last > 4_096
                else { continue }
                if site.generator.oneIn(4) { return remove([path], from: node) }
                let length: Int = site.generator.oneIn(4) ? 0 : site.generator.below(last)
                console.note("node\(node + 1) keeps \(length) of \(last + 1) bytes of \(path)")
                return disk.putFile(Array(bytes[..<length]), at: path)
            }
        }
    }

    /// Every row is on a third replica, because clients are paused from before the repair until after the loss.
    private func loseFilesOfTwoNodes() async throws {
        let nodes: [Int] = site.pickNodes(2)
        try await site.traffic.paused {
            var others: [String] = []
            try await console.command(.work, "/flush", [("keyspace", "system")], on: nodes)
            try await site.repair()
            // Repair does not cover Paxos state and the batch log, so only new SSTables of the ledger are lost.
            for node in nodes { others += sstables(of: node).map { "\(node)\($0)" } }
            try await console.command(.work, "/compact", [("keyspace", "sim"), ("table", "ledger")], on: nodes)
            try await lose(on: nodes) { node in
                remove(sstables(of: node).filter { !others.contains("\(node)\($0)") }, from: node)
            }
        }
    }

    /// Kills nodes, lets the closure modify their disks, and returns when they count toward ALL again.
    private func lose(on nodes: [Int], _ destroyData: (Int) -> Void) async throws {
        try await site.whileDown(nodes) {
            for node in nodes { destroyData(node) }
            // No write that the node has acknowledged may still be waiting for its quorum when the node heals.
            await console.sleep(milliseconds: OperatorConsole.drainMilliseconds)
        }
        let failureCount: Int = site.supervisor.failedStarts.count
        var downNodes: [Int] = []
        try await console.wait(until: "the nodes start or refuse to") {
            downNodes = nodes.filter { !cluster.nodes[$0].isUp }
            let hasGivenUp: Bool = site.supervisor.failedStarts.count >= failureCount + StorageActions.startAttemptCount
            return downNodes.isEmpty || hasGivenUp ? nil : "\(OperatorConsole.names(downNodes)) is starting"
        }
        if downNodes.isEmpty || nodes.count > 1 {
            try await console.underFaults { for node in nodes { _ = await ledger.scan(.one, at: node, site.client) } }
        } else {
            console.note(site.supervisor.failedStarts.last ?? "")
            ledger.allowLossOfUnreplicatedRows()
            try await RingActions(site: site).replace(downNodes)
        }
        try await site.waitForHealing()
    }

    private func sstables(of node: Int) -> [String] {
        cluster.nodes[node].machine.disk.files().filter { $0.hasPrefix("/data/shards-") && $0.hasSuffix(".sst") }
    }

    private func remove(_ paths: [String], from node: Int) {
        console.note("node\(node + 1) loses \(paths.joined(separator: " "))")
        for path in paths { cluster.nodes[node].machine.disk.deleteFile(path) }
    }

    // MARK: Snapshots

    /// Snapshots the ledger, truncates it and imports the snapshot. The checker is not notified and must not notice.
    func restore() async throws {
        let tag = "backup\(site.generator.below(1_000_000))"
        // An import by rows would also spread rows of ranges that a node no longer owns, which may be deleted by now.
        let isByRows: Bool = !site.hasMovedRanges && site.generator.oneIn(2)
        try await site.traffic.paused {
            try await console.command(.work, "/snapshot", [("tag", tag), ("tables", ledger.table)])
            try await console.underFaults {
                try await console.execute("TRUNCATE ledger")
                for node in cluster.present {
                    let files: [String] = cluster.nodes[node].machine.disk.files(under: "/data/snapshots/\(tag)")
                    guard let file = files.first(where: { $0.hasSuffix(".sst") }) else { continue }
                    let folder: String = "/" + file.split(separator: "/").dropLast().joined(separator: "/")
                    let target: [(String, String)] = isByRows ? [] : [("keyspace", "sim"), ("table", "ledger")]
                    try await console.command(.work, "/import", target + [("directory", folder)], on: [node])
                }
            }
            try await console.waitForStableRing()
            if isByRows { try await site.repair() }
        }
    }

    // MARK: Expiry

    /// Fills a TWCS table with rows that expire, and checks that its SSTables disappear without a forced compaction.
    func expire() async throws {
        try await console.execute(
            "CREATE TABLE series (k int PRIMARY KEY, v int) WITH default_time_to_live = 3 AND gc_grace_seconds = 1 "
                + "AND compaction = {'class': 'TimeWindowCompactionStrategy'} AND \(LedgerWorkload.tombstoneOptions)")
        try await console.underFaults {
            for key in 0..<30 {
                try await console.execute("INSERT INTO series (k, v) VALUES (\(key), 0)", isNoted: false)
            }
            try await console.command(.work, "/flush", [("tables", "sim.series")])
        }
        try await site.traffic.paused {
            var counts: [String] = []
            // A repair can itself write SSTables, which need the next repair. Nodes recheck tables once a minute.
            for _ in 0..<3 {
                await console.sleep(milliseconds: LedgerWorkload.propagationMilliseconds + 4_000)
                try await site.repair()
                try await console.command(.work, "/flush", [("tables", "sim.series")])
                for _ in 0..<7 {
                    await console.sleep(milliseconds: 10_000)
                    counts = try await remainingSeries()
                    if counts.isEmpty { return }
                }
            }
            site.violations.append(
                Violation(
                    .diskUseFalls, subject: "sim.series", reason: "expired SSTables stay after three repairs",
                    history: counts))
        }
        try await console.execute("DROP TABLE IF EXISTS series")
    }

    private func remainingSeries() async throws -> [String] {
        var counts: [String] = []
        for node in cluster.present {
            let rows: [Row] = try await console.read(
                "SELECT keyspace_name, table_name, sstables FROM system_views.compaction_state", at: node)
            for row in rows where try row[1, as: String.self] == "series" && row.literal(at: 2) != "0" {
                counts.append("node\(node + 1) has \(row.literal(at: 2)) SSTables")
            }
        }
        return counts
    }

    // MARK: durable_writes = false

    /// Makes a replica receive deletions only by repair, lets its peers purge them, and then kills that replica.
    ///
    /// Such a keyspace guarantees only flushed data, so every change is flushed before any process is terminated.
    func repairWithoutCommitLog() async throws {
        guard site.replicaCount >= 3 else { return site.skip("QUORUM needs every replica") }
        let workload = LedgerWorkload(site.clock, keyspace: "cache\(site.generator.below(1_000_000))")
        let keyspace: [(String, String)] = [("keyspace", workload.keyspace)]
        try await console.execute(
            "CREATE KEYSPACE \(workload.keyspace) WITH replication = \(site.replication) AND durable_writes = false")
        for statement in workload.schema { try await console.execute(statement) }
        try await console.execute("ALTER TABLE \(workload.table) WITH gc_grace_seconds = 0")
        for _ in 0..<20 { await workload.insert(.all, at: console.someNode(), site.client) }
        try await console.command(.work, "/flush", keyspace)
        let node: Int = site.generator.pick(cluster.present)
        let others: [Int] = cluster.present.filter { $0 != node }
        try await site.whileDown([node]) {
            for _ in 0..<10 { await workload.delete(.quorum, at: console.someNode(), site.client) }
            try await console.command(.work, "/flush", keyspace, on: others)
        }
        try await site.idle(milliseconds: LedgerWorkload.propagationMilliseconds)
        try await console.underFaults { try await site.repair(workload.keyspace) }
        try await site.compact(workload.keyspace, on: others)
        try await site.whileDown([node]) {}
        try await console.waitForStableRing()
        try await site.audit(workload, at: [.all])
        site.violations += workload.violations()
        try await loseUnloggedCounts(in: workload.keyspace, on: node)
        try await console.execute("DROP KEYSPACE IF EXISTS \(workload.keyspace)")
    }

    /// Enables the commit log and kills a counter leader. Its next updates must not erase the counts that it has lost.
    ///
    /// There are no faults meanwhile, because the other replicas have those counts only in memory.
    private func loseUnloggedCounts(in keyspace: String, on node: Int) async throws {
        let workload: CounterWorkload = CounterWorkload(site.clock, keyspace: keyspace)
        func perform(_ action: CounterAction) async throws {
            // Several partitions, because the node leads only those that it replicates.
            for key in 0..<6 {
                try await console.wait(until: "the counters of \(keyspace) answer at ALL") {
                    let isDone: Bool = await workload.perform(action, on: key, site.client, at: node, level: .all)
                    return isDone ? nil : "\(action) fails for counter \(key)"
                }
            }
        }
        for statement in workload.schema { try await console.execute(statement) }
        try await console.waitForStableRing()
        try await perform(.add(1_000))
        try await console.execute("ALTER KEYSPACE \(keyspace) WITH durable_writes = true")
        try await console.waitForStableRing()
        try await site.whileDown([node]) {}
        try await console.waitForStableRing()
        try await perform(.add(1))
        try await perform(.read)
        site.violations += workload.violations()
    }
}
