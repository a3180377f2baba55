import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import Backup
@testable import NodeCore

@Suite struct PointInTimeTests {
    @Test func restoresBothSidesOfDeleteTruncateAlterAndDrop() throws {
        try ArchivedCluster.run(nodeCount: 3) { cluster in
            try await cluster.insert(10..<20)
            let full = try await cluster.mark()
            try await cluster.nodes.query("DELETE FROM k.t WHERE id IN (0, 19)", at: 1, .quorum)
            let deleted = try await cluster.mark()
            try await cluster.nodes.query("TRUNCATE k.t")
            try await cluster.insert(20..<23)
            let truncated = try await cluster.mark()
            try await cluster.nodes.query("ALTER TABLE k.t DROP v", "ALTER TABLE k.t ADD w int")
            try await cluster.nodes.query("UPDATE k.t SET w = 7 WHERE id = 20", at: 0, .quorum)
            let altered = try await cluster.mark()
            try await cluster.nodes.query("DROP KEYSPACE k")
            let dropped = try await cluster.mark()

            #expect(try await cluster.values(asOf: full) == Array(0..<20))
            #expect(try await cluster.values(asOf: deleted) == Array(1..<19))
            #expect(try await cluster.values("v", asOf: truncated) == [1, 1, 1])
            #expect(try await cluster.values("w", asOf: altered) == [7])
            #expect(await cluster.refusal(asOf: dropped).contains("did not exist"))
            #expect(try await cluster.spans().map(\.gap) == [nil])
        }
    }

    @Test func goesByArrivalTimeAndWaitsForTheLastUpload() throws {
        try ArchivedCluster.run { cluster in
            let ahead = try await cluster.mark() + 600_000_000
            try await cluster.nodes.query("INSERT INTO k.t (id) VALUES (10) USING TIMESTAMP \(ahead)")
            let time = try await cluster.mark()
            try await cluster.nodes.query("INSERT INTO k.t (id) VALUES (11) USING TIMESTAMP 1")

            #expect(try await cluster.values(asOf: time) == Array(0...10))
            #expect(await cluster.refusal(asOf: time + 60_000_000).contains("in the future"))
            #expect(await cluster.refusal(asOf: time - 60_000_000).contains("no backup was taken"))
        }
    }

    @Test func archivesCountersTransactionsAndBatches() throws {
        try ArchivedCluster.run(nodeCount: 3) { cluster in
            try await cluster.nodes.query("CREATE TABLE k.c (id int PRIMARY KEY, n counter)")
            for node in 0..<3 {
                try await cluster.nodes.query("UPDATE k.c SET n = n + 2 WHERE id = 1", at: node, .quorum)
            }
            try await cluster.nodes.query(
                "INSERT INTO k.t (id) VALUES (10) IF NOT EXISTS",
                "BEGIN BATCH INSERT INTO k.t (id) VALUES (11) INSERT INTO k.t (id) VALUES (12) APPLY BATCH", at: 0,
                .quorum)
            let time = try await cluster.mark()
            try await cluster.nodes.query("UPDATE k.c SET n = n + 100 WHERE id = 1")

            #expect(try await cluster.values("n", of: "c", asOf: time) == [6])
            #expect(try await cluster.values(asOf: time) == Array(0...12))
        }
    }

    @Test func aTableThatIsRecreatedWithItsIDBeginsEmpty() throws {
        try ArchivedCluster.run { cluster in
            let id = try #require(cluster.nodes[0].running?.services.metadata.current?.schema.table("k", "t")?.id)
            try await cluster.insert(10..<12)
            try await cluster.nodes.query(
                "DROP TABLE k.t", "CREATE TABLE k.t (id int PRIMARY KEY, v int) WITH ID = \(id)")
            try await cluster.insert(12..<14)

            #expect(try await cluster.values(asOf: cluster.mark()) == [12, 13])
        }
    }

    @Test func rowsThatWereTruncatedJustBeforeTheBaseStayGone() throws {
        try ArchivedCluster.run { cluster in
            try await cluster.insert(10..<12)
            try await cluster.nodes.query("TRUNCATE k.t")
            try await cluster.insert(12..<14)
            let job = try await cluster.perform(BackupRequest(.backup, cluster.url))
            let time = try await cluster.mark()

            #expect(try await cluster.plan(.keyspace("k"), asOf: time).base == job.id)
            #expect(try await cluster.values(asOf: time) == [12, 13])
        }
    }

    @Test func aTruncationThatReachedOneReplicaRemovesNothing() throws {
        try ArchivedCluster.run(nodeCount: 3) { cluster in
            try await cluster.insert(10..<12)
            try await cluster.nodes[0].perform { node in
                let metadata = try #require(node.services.metadata.current)
                try await node.services.coordination.truncation.truncate(
                    try #require(metadata.schema.table("k", "t")).id, members: [metadata.members[0]],
                    timeout: .seconds(5))
            }

            #expect(try await cluster.values(asOf: cluster.mark()) == Array(0..<12))
        }
    }

    /// The third node's log arrives between two attempts, and shows that the truncation did not reach it.
    @Test(arguments: [false, true]) func aRetriedRestoreKeepsItsPlan(restartsDriver: Bool) throws {
        try ArchivedCluster.run(nodeCount: 3) { cluster in
            try await cluster.nodes.query("DELETE FROM k.t WHERE id = 0", at: 0, .all)
            try await cluster.insert(10..<12)
            cluster.objects.intercept = {
                $0.machine == "node3" && ($0.operation == .put || $0.key.hasSuffix(".sst")) ? .beforeEffect : nil
            }
            try await cluster.nodes[0].perform { [spared = try cluster.nodes.id(2)] node in
                let metadata = try #require(node.services.metadata.current)
                try await node.services.coordination.truncation.truncate(
                    try #require(metadata.schema.table("k", "t")).id,
                    members: metadata.members.filter { $0.id != spared }, timeout: .seconds(5))
            }
            try await cluster.insert(12..<14)
            let request = cluster.request(asOf: try await cluster.mark())
            let id = try await cluster.service { try await $0.submit(request) }
            // Until the restore has stopped waiting for the third log, and has made its plan.
            try await cluster.nodes.letTimePass(.seconds(27))
            cluster.objects.intercept = nil
            if restartsDriver { try await cluster.nodes.restart(0) }
            let job = try await cluster.service { try await $0.wait(for: id) }

            #expect(job.state == .succeeded)
            for node in 0..<3 {
                let ids = try await cluster.restoredValues(at: node, .one)
                #expect(ids == [12, 13])
            }
            let records = try #require(cluster.nodes[0].running?.services.metadata.current?.backupRecords)
            #expect(records.keys.filter { $0.hasSuffix("\(id)") } == ["ended/\(id)"])
        }
    }

    @Test func aTruncationCountsForANodeThatLostItsRecord() throws {
        try ArchivedCluster.run(nodeCount: 3) { cluster in
            try await cluster.insert(10..<20)
            try await cluster.waitUntilArchived()
            cluster.objects.faults.unreachableFrom = ["node3"]
            try await cluster.nodes.query("TRUNCATE k.t")
            try await cluster.nodes.restart(2)
            cluster.objects.faults.unreachableFrom = []
            try await cluster.insert(20..<22)

            #expect(try await cluster.values(asOf: cluster.mark()) == [20, 21])
        }
    }

    @Test(arguments: [BackupScope.cluster, .keyspace("k")])
    func archivesRolesAndOtherKeyspacesForTheClusterOnly(scope: BackupScope) throws {
        try ArchivedCluster.run(scope: scope) { cluster in
            let before = try await cluster.mark()
            try await cluster.nodes[0].perform { node in
                _ = try await node.services.metadata.change(timeout: .seconds(5)) { metadata in
                    var changed = metadata
                    changed.access.set(Role(name: "ann"))
                    return changed
                }
            }
            try await cluster.nodes.query("CREATE TABLE copies.other (id int PRIMARY KEY, v int)")
            try await cluster.insert(0..<1, into: "copies.other")
            let plan = try await cluster.plan(scope, asOf: cluster.mark())

            #expect(try await cluster.plan(scope, asOf: before).catalog.access.roles["ann"] == nil)
            #expect((plan.catalog.access.roles["ann"] != nil) == (scope == .cluster))
            #expect(try cluster.keys(of: 0, ".segment").isEmpty == (scope != .cluster))
            #expect(try ArchivePlan(bytes: plan.bytes) == plan)
        }
    }

    @Test func aFullLogIsContinuedAndPlanningReadsNoSegments() throws {
        try ArchivedCluster.run { cluster in
            for id in 10..<80 {
                try await cluster.nodes.query("TRUNCATE k.t")
                try await cluster.insert(id..<(id + 1))
            }
            let time = try await cluster.mark()
            try await cluster.waitUntilArchived()
            cluster.bucket.requestCount = 0
            _ = try await cluster.plan(.keyspace("k"), asOf: time)

            #expect(cluster.bucket.requestCount < 15)
            #expect(try cluster.keys(of: 0, ".json").count == 2)
            #expect(try await cluster.values(asOf: time) == [79])
        }
    }

    @Test func aLogDoesNotExpireBetweenTwoUploads() throws {
        try ArchivedCluster.run(everySeconds: 30, intervalSeconds: 500) { cluster in
            // Until shortly before the second upload, which is due after half of the interval.
            try await cluster.nodes.letTimePass(.seconds(242))
            try await cluster.insert(10..<12)
            let time = try await cluster.mark()

            #expect(try await cluster.values(asOf: time) == Array(0..<12))
        }
    }

    @Test func theBackupsOfADroppedScheduleKeepOnlyItsOwnArchive() throws {
        try ArchivedCluster.run(everySeconds: 150) { cluster in
            try await cluster.insert(10..<12)
            let time = try await cluster.mark()
            let schedule = try #require(try await cluster.service { try $0.schedules().first })
            try await cluster.service { try await $0.dropSchedule("s", ifExists: false) }
            try await cluster.waitUntilArchivingHasStopped()
            let kept = try cluster.keys(of: 0, ".segment")
            try await cluster.service { try await $0.create(schedule, ifNotExists: false) }
            try await cluster.waitForScheduledBackup(after: time)
            try await cluster.perform(BackupRequest(.backup, cluster.url))
            try await cluster.insert(12..<14)
            let expired = try await cluster.mark()
            // Three periods of the schedule, so that the second backup passes its retention.
            try await cluster.nodes.letTimePass(.seconds(460))

            #expect(try cluster.keys(of: 0, ".segment") == kept)
            #expect(try await cluster.values(asOf: time) == Array(0..<12))
            #expect(try await cluster.values(asOf: cluster.mark()) == Array(0..<14))
            for span in try await cluster.spans() where span.gap == nil {
                #expect(span.fromMicroseconds > expired || span.toMicroseconds ?? .max < expired)
            }
        }
    }

    @Test func theArchiveExpiresWithTheBackupsOfItsSchedule() throws {
        try ArchivedCluster.run(everySeconds: 150) { cluster in
            try await cluster.insert(10..<12)
            try await cluster.nodes.letTimePass(.seconds(170))
            let old = try #require(try cluster.keys(of: 0, ".segment").first)
            try await cluster.insert(12..<14)
            try await cluster.nodes.letTimePass(.seconds(150))
            try await cluster.insert(14..<16)
            let time = try await cluster.mark()
            try await cluster.nodes.letTimePass(.seconds(140))

            #expect(cluster.bucket[old] == nil)
            try await cluster.service { try await $0.dropSchedule("s", ifExists: false) }
            #expect(try await cluster.values(asOf: time) == Array(0..<16))
            #expect(cluster.nodes[0].running?.engine.shards[0].observer == nil)
            for backup in try await cluster.backups() {
                var request = BackupRequest(.expire, cluster.url)
                request.backup = backup.id
                try await cluster.perform(request)
            }
            #expect(cluster.bucket.keys == [])
        }
    }
}
