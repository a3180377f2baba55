import Cluster
import Coordination
import DataModel
import Driver
import Environment
import NodeCore
import Primitives
import SimulatedHost
import Simulation
import Storage
import Testing
import Views

/// The view `k.by_v` of `k.t`, and ways to make views differ without any node noticing.
extension OperatedCluster {
    func createView(awaitsBuild: Bool = true) async throws {
        try await query(
            "CREATE MATERIALIZED VIEW k.by_v AS SELECT * FROM k.t WHERE id IS NOT NULL AND v IS NOT NULL "
                + "PRIMARY KEY (v, id) WITH read_repair = 'NONE'")
        if awaitsBuild { try await waitUntilViewsAreBuilt() }
    }

    /// Writes rows whose view rows are spread over the ring.
    func spread(_ count: Int = rowCount, offset: Int = 1_000, _ level: Consistency = .quorum) async throws {
        for id in 0..<count { try await query("INSERT INTO k.t (id, v) VALUES (\(id), \(id + offset))", at: 0, level) }
    }

    func tableID(named name: String) throws -> UUID {
        try #require(self[0].running?.services.metadata.current?.schema.table("k", name)).id
    }

    func viewStatus(at index: Int = 0) async throws -> ViewStatus {
        try #require(try await self[index].perform { await $0.services.views.statuses() }.first)
    }

    var nowMicroseconds: Int64 { self[0].machine.host.time.wallMicroseconds }

    func waitUntilViewsAreBuilt(within seconds: Int = 60, sourceLocation: SourceLocation = #_sourceLocation)
        async throws
    {
        try await waitForViews("are built", within: seconds, sourceLocation) { $0.build.isBuilt }
    }

    func waitUntilViewUpdatesAreDelivered(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        try await waitForViews("have all their updates", within: 30, sourceLocation) { $0.backlogByteCount == 0 }
    }

    /// Waits until no build, update or check is outstanding, so that none repairs what a test does next.
    func waitUntilViewsAreIdle(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        try await waitForViews("are idle", within: 60, sourceLocation) { $0.isIdle }
    }

    /// Waits until a check of some node has ended after `time`, and no other one is due.
    func waitUntilViewsAreChecked(
        since time: Int64, within seconds: Int = 40, sourceLocation: SourceLocation = #_sourceLocation
    ) async throws {
        var isChecked = false
        try await cluster.waitUntil("a check has ended", within: seconds, sourceLocation: sourceLocation) {
            for index in cluster.nodes.indices where self[index].isUp {
                if try await viewStatus(at: index).checkedAtMicroseconds ?? 0 > time { isChecked = true }
            }
            return isChecked
        }
        try await waitUntilViewsAreIdle(sourceLocation: sourceLocation)
    }

    /// Waits until every running node has views, all of which meet `condition`.
    private func waitForViews(
        _ goal: String, within seconds: Int, _ sourceLocation: SourceLocation, _ condition: (ViewStatus) -> Bool
    ) async throws {
        try await cluster.waitUntil("the views \(goal)", within: seconds, sourceLocation: sourceLocation) {
            for node in cluster.nodes where node.isUp {
                let statuses = try await node.perform { await $0.services.views.statuses() }
                if statuses.isEmpty || !statuses.allSatisfy(condition) { return false }
            }
            return true
        }
    }

    func checkView(_ name: String = "by_v") async throws -> Int {
        let id = try tableID(named: name)
        return try await self[0].perform { try await $0.services.views.check(id) }
    }

    /// The sorted rows of `k.table`, as text.
    func lines(_ columns: String, of table: String, at index: Int = 0, _ level: Consistency) async throws -> [String] {
        try await cluster.execute("SELECT JSON \(columns) FROM k.\(table)", at: index, level).sorted()
    }

    /// Expects that every running node reads from the view, at ONE, what the base table has at QUORUM.
    func expectViewMatches(rowCount: Int = rowCount, sourceLocation: SourceLocation = #_sourceLocation) async throws {
        let base = try await lines("id, v", of: "t", .quorum)
        #expect(base.count == rowCount, sourceLocation: sourceLocation)
        for index in cluster.nodes.indices where self[index].isUp {
            #expect(try await lines("id, v", of: "by_v", at: index, .one) == base, sourceLocation: sourceLocation)
        }
    }

    func setViewUpdates(_ isOn: Bool, of table: String = "t", on indexes: [Int]) async throws {
        let id = try tableID(named: table)
        for index in indexes {
            try await self[index].perform { node in
                let replica = node.services.coordination.replica
                for shard in replica.shards.indices {
                    try await replica.run(on: shard) { own in
                        guard let store = own.store.table(id) else { return }
                        store.writeStages =
                            isOn ? store.writeStages.union(.views) : store.writeStages.subtracting(.views)
                    }
                }
            }
        }
    }

    func loseRows(of table: String, on indexes: [Int]) async throws {
        let id = try tableID(named: table)
        for index in indexes {
            try await self[index].perform { try await $0.services.coordination.truncation.truncateForSource(id) }
        }
    }
}

extension ViewStatus {
    fileprivate var isIdle: Bool { build.isBuilt && backlogByteCount == 0 && checkState == "idle" }
}
