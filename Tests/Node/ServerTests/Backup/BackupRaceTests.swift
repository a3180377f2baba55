import AdminProtocol
import AntiEntropy
import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Logging
import NodeCore
import NodeRuntime
import Primitives
import Query
import SimulatedHost
import Simulation
import Synchronization
import Testing

@testable import Backup

private struct StalledObjectService: ObjectService {
    let time: any TimeSource

    func open(bucket: String, settings: [String: String]) async throws(ObjectStoreError) -> any ObjectStore {
        try? await time.sleep(for: .seconds(60))
        throw .cancelled
    }
}

@Suite struct BackupRaceTests {
    @Test func tombstonesStayWhileTheDestinationIsOpened() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            let job = try await test.submit(.backup, .cluster) { $0.bytesPerSecond = 5 }
            try await test.waitUntilUploading()
            let held: [Bool] = try await test.nodes[0].perform { node in
                let (services, host) = (node.services, node.services.host)
                let stalled = Host(
                    time: host.time, entropy: host.entropy, disk: host.disk, network: host.network,
                    background: host.background, loops: host.loops, objects: StalledObjectService(time: host.time))
                let context = BackupContext(
                    metadata: services.metadata, engine: services.engine, coordination: services.coordination,
                    consensus: services.group.consensus,
                    watermarks: services.repair.watermarks, streams: services.streams.receiver,
                    destinations: .init(allowed: [try BackupURL("s3://bucket")], s3Settings: [:], host: stalled),
                    staging: services.backups.staging, log: Logger(label: "backup"))
                let table = try #require(try context.current().schema.table("k", "t")).id
                let tasks = NodeTasks(context)
                let request = TaskRequest(job: job, term: 1, serial: 1, epoch: 0, input: .boolean(true))
                _ = try await tasks.answer(request, from: context.local)
                try await host.time.sleep(for: .seconds(1))
                let wasHeld = context.watermarks.holds.isHeld(table, nowSeconds: 0)
                // The cancelled task has not ended yet.
                tasks.follow([])
                let isHeld = context.watermarks.holds.isHeld(table, nowSeconds: 0)
                await tasks.stop()
                // A node that has restarted since it took its hold refuses the order.
                var order = request
                order.input = .record(["follows_hold": .boolean(true)])
                #expect(try await NodeTasks(context).answer(order, from: context.local).failure?.kind == .unavailable)
                return [wasHeld, isHeld]
            }
            #expect(held == [true, false])
        }
    }

    @Test func aLargeTaskArrivesOverASlowLink() throws {
        try ArchivedCluster.run(nodeCount: 2) { cluster in
            try await cluster.nodes.query("ALTER TABLE k.t WITH comment = '\(String(repeating: "x", count: 200_000))'")
            try await cluster.nodes[1].perform { node in
                let time = node.services.host.time
                node.services.coordination.services.messages.handle(.backupTask) { _ in
                    try await time.sleep(for: .milliseconds(5_500))
                    return TaskStatus(hasEnded: true, failure: .invalid("The task has arrived.")).bytes
                }
            }
            #expect(await cluster.refusal(asOf: try await cluster.mark()).hasSuffix("The task has arrived."))
        }
    }

    @Test func aBackupWithoutItsScheduleTimeKeepsAnArchiveWhoseLogsAreNotListed() throws {
        try ArchivedCluster.run { cluster in
            try await cluster.service { try await $0.dropSchedule("s", ifExists: false) }
            try await cluster.waitUntilArchivingHasStopped()
            let members = try await cluster.backups()[0].json.members
            let old = try BackupManifest(json: .object(members.filter { $0.name != "schedule_created_microseconds" }))
            try #require(old.scheduleCreatedMicroseconds == nil)
            for key in cluster.bucket.keys where key.hasPrefix(ArchiveKeys.logs) { cluster.bucket[key] = nil }
            try await cluster.nodes[0].perform { node in
                let destinations = BackupDestinations(allowed: [cluster.url], s3Settings: [:], host: node.services.host)
                let expiry = try await ArchiveExpiry(destinations.open(cluster.url), cluster: old.clusterID)
                #expect(expiry.unused(by: [old], []).isEmpty)
                #expect(!expiry.unused(by: [], []).isEmpty)
            }
        }
    }

    @Test func noReplicaCapturesBeforeAllKeepTheirTombstones() throws {
        try RestoringCluster.run(3) { test in
            let (network, services) = (test.nodes.cluster.world.network, try #require(test.nodes[1].running).services)
            let table = try #require(services.metadata.current?.schema.table("k", "t")).id
            network.cut(from: test.nodes[0].machine, to: test.nodes[2].machine)
            let job = try await test.submit(.backup, .cluster)
            // The nodes that are reachable could capture now.
            try await test.nodes.letTimePass(.seconds(2))
            #expect(services.repair.watermarks.holds.isHeld(table, nowSeconds: 0))
            #expect(try test.files(of: 1).isEmpty)
            network.healAll()
            let outcome = try await test.outcome(job)
            #expect(outcome.failure == nil && outcome.warnings.isEmpty)
            #expect(!services.repair.watermarks.holds.isHeld(table, nowSeconds: 0))
        }
    }

    @Test func aTableThatIsCreatedDuringTheCaptureIsIncluded() throws {
        try RestoringCluster.run(3) { test in
            let network = test.nodes.cluster.world.network
            network.cut(from: test.nodes[0].machine, to: test.nodes[2].machine)
            let job = try await test.submit(.backup, .cluster)
            try await test.nodes.letTimePass(.seconds(1))
            try await test.nodes.query("CREATE TABLE k.late (id int PRIMARY KEY)", at: 1, .one)
            network.healAll()
            let outcome = try await test.outcome(job)
            #expect(outcome.failure == nil && outcome.warnings.isEmpty)
            try await test.write("DROP TABLE k.late")
            #expect(try await test.restore(.table(keyspace: "k", name: "late")).failure == nil)
        }
    }

    @Test(arguments: ["CREATE TABLE k.late (id int PRIMARY KEY)", "TRUNCATE k.t"])
    func aChangeBeforeTheTailStopsRepeatsTheCapture(statement: String) throws {
        try RestoringCluster.run(1, factor: 1) { test in
            // The node reads the catalog to capture, and again to stop its tail.
            let readCount = Mutex(0)
            test.objects.intercept = { request in
                guard request.operation == .get, request.key.contains("catalog") else { return nil }
                return readCount.withLock { exchange(&$0, with: $0 + 1) } > 0 ? .beforeEffect : nil
            }
            let job = try await test.submit(.backup, .cluster)
            for _ in 0..<1_000 where readCount.withLock({ $0 < 2 }) {
                try await test.nodes.letTimePass(.milliseconds(10))
            }
            let firstCatalogs = test.bucket.keys.filter { $0.hasSuffix(".catalog") }
            try #require(!firstCatalogs.isEmpty)
            try await test.nodes.query(statement)
            test.objects.intercept = nil
            let outcome = try await test.outcome(job)
            #expect(outcome.failure == nil)
            #expect(outcome.warnings == [])
            let manifest = try #require(try await test.listed().first)
            #expect(!firstCatalogs.contains(manifest.catalogs[0].key))
        }
    }

    @Test(arguments: [false, true]) func aDelayedDeletionHitsNoLaterBackup(resumesOtherRemoval: Bool) throws {
        try RestoringCluster.run(1, factor: 1) { test in
            let other = try BackupURL("s3://bucket/other")
            let old = try await test.outcome(test.submit(.backup, .cluster) { $0.destination = other }).backup
            test.objects.intercept = { $0.key.hasPrefix("other/") ? .beforeEffect : nil }
            _ = try await test.submit(.expire, .cluster) { ($0.destination, $0.backup) = (other, old) }
            // The removal starts, and keeps failing.
            try await test.nodes.letTimePass(.seconds(2))
            let first = try await test.outcome(test.submit(.backup, .cluster)).backup
            let deleted = test.bucket.keys.filter { $0.hasPrefix("data/") }
            #expect(try await test.outcome(test.submit(.expire, .cluster) { $0.backup = first }).failure == nil)
            if resumesOtherRemoval {
                test.nodes[0].kill()
                try await test.nodes.restart(0)
                // The restarted node resumes it.
                try await test.nodes.letTimePass(.seconds(3))
            }
            try await test.backUp()
            // The store carries out requests that had timed out and were repeated.
            for key in deleted { test.bucket[key] = nil }
            #expect(try await test.outcome(test.submit(.verify, .cluster)).message == "The backup is intact.")
        }
    }

    @Test(arguments: [false, true]) func aPurgeBetweenTwoCapturesBringsNoRowBack(isRepaired: Bool) throws {
        try RestoringCluster.run(3) { test in
            let admin = ArchivedCluster(nodes: test.nodes, url: try BackupURL("s3://bucket"))
            try await test.write(
                "ALTER TABLE k.t WITH gc_grace_seconds = 10 "
                    + "AND tombstone_gc = {'mode': 'repair', 'propagation_delay_in_seconds': '10'}")
            try await test.flush()
            try await test.nodes.kill(2)
            try await test.nodes.query("DELETE FROM k.t WHERE id = 5", at: 0, .quorum)
            // The tombstone passes its grace period.
            try await test.nodes.letTimePass(.seconds(300))
            try await test.nodes.restart(2)
            try await test.nodes.letTimePass(.seconds(5))
            // Two nodes read the catalog only at their third try, which is slow.
            var failureCount = 0
            test.objects.intercept = { request in
                guard request.operation == .get, request.machine != test.nodes[2].machine.name, failureCount < 4 else {
                    return nil
                }
                failureCount += 1
                if failureCount == 4 { test.objects.faults.delay = .seconds(25)...(.seconds(25)) }
                return .beforeEffect
            }
            let job = try await test.submit(.backup, .cluster)
            // The third node captures its files meanwhile.
            try await test.nodes.letTimePass(.seconds(2))
            test.objects.faults = SimulatedObjects.Faults()
            if isRepaired { try await admin.operate("/repair", at: 0) }
            try await test.nodes.letTimePass(.seconds(5))
            try await test.flush()
            for node in 0..<2 { try await admin.operate("/compact", ["keyspace": "k"], at: node) }
            #expect(try await test.outcome(job).failure == nil)
            #expect(try await test.restore(RestoringCluster.table) { $0.target = RestoringCluster.copy }.failure == nil)
            #expect(try await test.select("SELECT c FROM k.t WHERE id = 5").isEmpty)
            #expect(try await test.select("SELECT c FROM k.copy WHERE id = 5").isEmpty)
        }
    }
}
