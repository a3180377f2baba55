import Administration
import Cluster
import DataModel
import Environment
import NodeCore
import Primitives
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import Backup

extension RestoringCluster {
    fileprivate func service<Value: Sendable>(
        _ body: @escaping @Sendable (BackupService) async throws -> Value
    ) async throws -> Value {
        try await nodes[0].carryOut { try await body($0.parts.backups) }
    }

    fileprivate func done(_ kind: BackupRequest.Kind, _ backup: UUID? = nil) async throws -> BackupJob.Outcome {
        try await outcome(submit(kind, .cluster) { $0.backup = backup })
    }

    fileprivate func listed() async throws -> [BackupManifest] {
        try await service { try await $0.list(BackupURL("s3://bucket")).backups }
    }

    fileprivate func isIntact(_ backup: UUID? = nil) async throws -> Bool {
        try await done(.verify, backup).message == "The backup is intact."
    }
}

@Suite struct BackupJobTests {
    @Test func unchangedFilesAreSentOnce() throws {
        try RestoringCluster.run(3) { test in
            let (first, second) = (try await test.done(.backup), try await test.done(.backup))
            #expect(first.byteCount > 0 && first.transferredByteCount == first.byteCount)
            #expect(second.byteCount == first.byteCount && second.transferredByteCount == 0)
            #expect(try await test.done(.expire, first.backup).failure == nil)
            #expect(try await test.isIntact())
            #expect(try await test.done(.backup).transferredByteCount == 0)
            let full = try await test.outcome(test.submit(.backup, .cluster) { $0.isIncremental = false })
            #expect(full.transferredByteCount == first.byteCount)
            for backup in try await test.listed() { _ = try await test.done(.expire, backup.id) }
            #expect(test.bucket.keys.isEmpty)
        }
    }

    @Test func aBackupSurvivesTheNodeThatStartedIt() throws {
        try RestoringCluster.run(3) { test in
            let job = try await test.submit(.backup, .cluster) { $0.bytesPerSecond = 200 }
            try await test.nodes.wait(2)
            test.nodes[0].kill()
            let outcome = try await test.outcome(job, at: 1)
            #expect(outcome.failure == nil && outcome.warnings.first?.contains("is down") == true)
        }
    }

    @Test func aBackupWithoutASoleReplicaFails() throws {
        try RestoringCluster.run(3, factor: 1) { test in
            test.nodes[2].kill()
            let outcome = try await test.done(.backup)
            #expect(outcome.failure?.description.contains("Too few complete replicas of k.t") == true)
            #expect(try await test.listed().isEmpty)
        }
    }

    @Test func aCancelledBackupStopsSending() throws {
        try RestoringCluster.run(3) { test in
            let job = try await test.submit(.backup, .cluster) { $0.bytesPerSecond = 20 }
            try await test.nodes.wait(2)
            #expect(test.bucket.openUploadCount > 0)
            try await test.service { try await $0.cancel(job) }
            try await test.nodes.wait(3)
            #expect(test.bucket.openUploadCount == 0)
            #expect(try await test.listed().isEmpty)
        }
    }

    @Test func corruptObjectsAreNamedAndNotSharedAgain() throws {
        try RestoringCluster.run(3) { test in
            try await test.backUp()
            let keys = try (0...1).map { try #require(try test.files(of: $0).last) }
            test.bucket.corrupt(keys[0])
            let outcome = try await test.done(.verify)
            #expect(outcome.failure == nil && outcome.warnings.joined().contains(keys[0]))
            test.bucket.remove(keys[1])
            #expect(try await test.done(.verify).failure?.description.contains(keys[1]) == true)
            try await test.backUp()
            #expect(try await test.isIntact())
        }
    }

    @Test func aNodeThatDoesNotShareTheDirectoryIsNamed() throws {
        let cluster = try SimulatedCluster(
            seed: 1, nodeCount: 2, shardCount: 1, settings: ["backup_destinations": "file:///backups"])
        let url = try BackupURL("file:///backups")
        try cluster.run { cluster in
            let test = RestoringCluster(nodes: OperatedCluster(cluster: cluster))
            try await cluster.nodes[0].start()
            try await test.write("CREATE KEYSPACE k WITH replication = \(OperatedCluster.options("1"))")
            for table in ["a", "b"] {
                try await test.write("CREATE TABLE k.\(table) (id int PRIMARY KEY)")
                try await test.write("INSERT INTO k.\(table) (id) VALUES (1)")
            }
            _ = try await test.outcome(test.submit(.backup, .cluster) { $0.destination = url })
            try await cluster.nodes[1].start()
            for kind in [BackupRequest.Kind.verify, .backup] {
                let outcome = try await test.outcome(test.submit(kind, .cluster) { $0.destination = url })
                #expect(outcome.failure?.description.contains("must share the destination") == true)
            }
        }
    }

    @Test func nothingExpiresWhileAManifestIsUnreadable() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            let (first, second) = (try await test.done(.backup), try await test.done(.backup))
            let files = try test.files(of: 0)
            test.bucket.corrupt(try await test.listed()[1].key)
            #expect(try await test.done(.expire, first.backup).failure?.kind == .corrupt)
            #expect(try test.files(of: 0) == files)
            #expect(try await test.done(.expire, second.backup).failure == nil)
            #expect(test.bucket.keys.isEmpty)
        }
    }

    @Test func aScheduleExpiresOnlyItsOwnBackups() throws {
        try RestoringCluster.run(3) { test in
            let manual = try await test.done(.backup).backup
            try await test.service { service in
                var schedule = BackupSchedule(
                    name: "s", scope: .cluster, destination: try BackupURL("s3://bucket"), everyMicroseconds: 20_000_000
                )
                schedule.retentionMicroseconds = 30_000_000
                try await service.create(schedule, ifNotExists: false)
            }
            try await test.nodes.wait(90)
            #expect(try await test.listed().map(\.schedule) == [nil, "s", "s"])
            #expect(try await test.isIntact(manual))
            #expect(try await test.isIntact())
        }
    }

    @Test(arguments: [
        "file:///mnt/backups2", "file:///mnt", "file:///mnt/backups/../x", "file:///mnt/backups/../\u{301}x",
        "file:///mnt/backups/%2e%2e", "s3://mnt/backups", "http:///mnt/backups", "file://mnt/backups", "",
    ])
    func destinationsOutsideTheListAreRefused(_ text: String) throws {
        let allowed = try BackupURL("file:///mnt/backups/")
        #expect(allowed.contains(try BackupURL("file:///mnt//backups/a b")))
        #expect((try? BackupURL(text)).map(allowed.contains) != true)
    }
}
