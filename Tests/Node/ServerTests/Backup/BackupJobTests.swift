import AdminProtocol
import AntiEntropy
import CQL
import Cluster
import DataModel
import Environment
import NodeCore
import Primitives
import RingChanges
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import Backup

extension RestoringCluster {
    fileprivate func service<Value: Sendable>(
        _ body: @escaping @Sendable (BackupService) async throws -> Value
    ) async throws -> Value {
        try await nodes[0].perform { try await body($0.services.backups) }
    }

    fileprivate func done(_ kind: BackupRequest.Kind, _ backup: UUID? = nil) async throws -> BackupJob.Outcome {
        try await outcome(submit(kind, .cluster) { $0.backup = backup })
    }

    func listed() async throws -> [BackupManifest] {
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
            try await test.waitUntilUploading()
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
            try await test.waitUntilUploading()
            try await test.service { try await $0.cancel(job) }
            try await test.nodes.cluster.waitUntil("the uploads are aborted", within: 3) {
                test.bucket.openUploadCount == 0
            }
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
                    name: "s", scope: .cluster, destination: try BackupURL("s3://bucket"),
                    intervalMicroseconds: 20_000_000
                )
                schedule.retentionMicroseconds = 30_000_000
                try await service.create(schedule, ifNotExists: false)
            }
            // Four and a half periods of the schedule.
            try await test.nodes.letTimePass(.seconds(90))
            #expect(try await test.listed().map(\.schedule) == [nil, "s", "s"])
            #expect(try await test.isIntact(manual))
            #expect(try await test.isIntact())
        }
    }

    @Test(arguments: [1, 2]) func unstreamedRangesFailABackupUntilTheyAreRebuilt(factor: Int) throws {
        let settings = ["auto_bootstrap": "false", "backup_destinations": "s3://bucket"]
        try OperatedCluster.run(["a", "a", "a"], running: 2, replication: "\(factor)", settings: settings) { nodes in
            let test = RestoringCluster(nodes: nodes)
            try await nodes.fill(.all)
            try await test.backUp()
            try await nodes[2].start()
            let failure = try await test.done(.backup).failure?.description ?? ""
            #expect(failure.contains("nodetool rebuild") && failure.contains(nodes[2].address.hostText))
            try await nodes.ring(at: 2) { try await $0.rebuild(from: nil, keyspaces: nil) }
            try await test.backUp()
            _ = try await test.restore(RestoringCluster.table) { $0.target = RestoringCluster.copy }
            #expect(try await nodes.count("k.copy", .one) == OperatedCluster.rowCount)
        }
    }

    @Test func anOldBackupOfUnstreamedRangesWarnsAndReplacesNoOther() throws {
        try ArchivedCluster.run(everySeconds: 20) { cluster in
            let test = RestoringCluster(nodes: cluster.nodes)
            try await cluster.waitForScheduledBackup(after: cluster.mark())
            var schedule = try await test.service { try $0.schedules()[0] }
            schedule.isContinuous = false
            let backups = try await test.listed()
            #expect(schedule.expired(among: backups, now: .max).map(\.id) == [backups[0].id])
            let warning = "Ranges of k changed owners without streaming, and rows that only their former owners have"
            let members = backups[1].json.members.filter { $0.name != "warnings" }
            let old = try BackupManifest(json: .object(members + [.init(name: "warnings", value: .texts([warning]))]))
            _ = try await test.nodes[0].perform {
                try await BackupDestinations(allowed: [cluster.url], s3Settings: [:], host: $0.services.host)
                    .open(cluster.url).put(old.key, document: old)
            }
            #expect(schedule.expired(among: [backups[0], old], now: .max).isEmpty)
            #expect(try await test.done(.verify).warnings == [warning])
            #expect(try await test.restore(RestoringCluster.table) { $0.overwrites = true }.warnings == [warning])
        }
    }

    @Test func verifyNamesCorruptDefinitionsAndFailsWithoutAnyCopy() throws {
        try ArchivedCluster.run(nodeCount: 2) { cluster in
            let test = RestoringCluster(nodes: cluster.nodes)
            try await cluster.waitUntilArchived()
            let keys = try cluster.keys(of: 1, ".definition")
            for key in keys { test.bucket.corrupt(key) }
            let outcome = try await test.done(.verify)
            #expect(outcome.failure == nil && keys.allSatisfy { outcome.warnings.joined().contains($0) })
            for key in try cluster.keys(of: 0, ".definition") { test.bucket.remove(key) }
            #expect(try await test.done(.verify).failure?.description.contains(keys[0]) == true)
        }
    }

    @Test func aBackupWaitsForAChangeThatHandsRangesOverWithoutStreaming() throws {
        try RestoringCluster.run(2, running: 1, factor: 1) { test in
            try test.nodes[1].configuration.set("auto_bootstrap", "false")
            let kind: BackupError.Kind? = try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { try await test.nodes[1].start() }
                while !test.nodes[1].isUp, let metadata = test.nodes[0].running?.services.metadata.current {
                    if metadata.changes.contains(where: { !$0.handedOver.isEmpty }) {
                        do {
                            let plan = try BackupPlan(.cluster, in: metadata, startedMicroseconds: 0)
                            try plan.requireStreamedRanges { $0.description }
                        } catch { return BackupError(error).kind }
                    }
                    try await test.nodes.cluster.clients.sleep(for: .microseconds(200))
                }
                return nil
            }
            #expect(kind == .unavailable)
        }
    }

    @Test func theScopeOfABackupIsKnownAfterItsJobIsForgotten() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            try await test.backUp()
            for _ in 0..<2 { _ = try await test.outcome(test.submit(.backup, .keyspace("k"))) }
            for _ in 0..<50 { _ = try await test.done(.verify) }
            let backups = try await test.listed()
            test.bucket.corrupt(backups[2].key)
            for (backup, expected) in zip(backups, [true, false, true]) {
                let found = try await test.service {
                    try await $0.mayBeClusterBackup(backup.id, in: BackupURL("s3://bucket"))
                }
                #expect(found == expected)
            }
        }
    }

    @Test func aRecreatedScheduleKeepsABackupThatWasUnderWay() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            var schedule = BackupSchedule(
                name: "s", scope: .cluster, destination: try BackupURL("s3://bucket"), intervalMicroseconds: 20_000_000)
            schedule.bytesPerSecond = 200
            try await test.service { [schedule] in try await $0.create(schedule, ifNotExists: false) }
            try await test.waitUntilUploading()
            let job = try await test.service { try $0.jobs()[0] }
            #expect(job.state == .running)
            schedule.retentionMicroseconds = 1_000_000
            try await test.service { [schedule] in
                try await $0.dropSchedule("s", ifExists: false)
                try await $0.create(schedule, ifNotExists: false)
            }
            try await test.nodes.letTimePass(.seconds(70))
            let kept = try await test.listed().map(\.id)
            #expect(kept.count == 2 && kept.first == job.id)
        }
    }

    @Test func aManifestThatIsListedButNotFoundKeepsItsObjects() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            let (first, _) = (try await test.done(.backup), try await test.done(.backup))
            let key = try await test.listed()[1].key
            let bytes = test.bucket[key]
            test.objects.intercept = { request in
                test.bucket[key] = request.operation == .get ? nil : bytes
                return nil
            }
            #expect(try await test.done(.expire, first.backup).failure?.description.contains(key) == true)
            test.objects.intercept = nil
            test.bucket[key] = bytes
            #expect(try await test.isIntact())
        }
    }

    @Test func shortReadsAreRetriedAndShortObjectsAreCorrupt() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            try await test.backUp()
            test.objects.faults.truncatedReadProbability = 1
            let job = try await test.submit(.verify, .cluster)
            try await test.nodes.letTimePass(.seconds(5))
            test.objects.faults.truncatedReadProbability = 0
            #expect(try await test.outcome(job).message == "The backup is intact.")
            let key = try test.files(of: 0)[0]
            test.bucket[key] = [0]
            #expect(try await test.done(.verify).failure?.description.contains("is truncated") == true)
        }
    }

    @Test func anObjectThatARestoreFoundCorruptIsNotSharedAgain() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            try await test.backUp()
            test.bucket.corrupt(try test.files(of: 0)[0])
            let outcome = try await test.restore(RestoringCluster.table) { $0.overwrites = true }
            #expect(outcome.failure?.kind == .corrupt)
            try await test.backUp()
            #expect(try await test.isIntact())
        }
    }

    @Test func aRestoreOvertakesASlowBackupAndAQueuedRemoval() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            let first = try await test.done(.backup).backup
            let slow = try await test.submit(.backup, .cluster) { ($0.bytesPerSecond, $0.isIncremental) = (5, false) }
            _ = try await test.submit(.expire, .cluster) { $0.backup = first }
            let outcome = try await test.restore(RestoringCluster.table) { $0.target = RestoringCluster.copy }
            let job = try await test.service { try $0.job(slow) }
            #expect(outcome.failure == nil && job.state == .running)
        }
    }

    @Test(arguments: [false, true]) func aBackupWhoseManifestIsNotListedKeepsItsObjects(hidesAll: Bool) throws {
        try RestoringCluster.run(1, factor: 1) { test in
            let (first, _) = (try await test.done(.backup), try await test.done(.backup))
            let keys = try await test.listed().map(\.key)
            let bytes = test.bucket[keys[1]]
            for key in keys.suffix(hidesAll ? 2 : 1) { test.bucket[key] = nil }
            #expect(try await test.done(.expire, first.backup).warnings.map { $0.contains(keys[1]) } == [true])
            test.bucket[keys[1]] = bytes
            #expect(try await test.isIntact())
        }
    }

    @Test(arguments: [BackupLayout.allManifests, ArchiveKeys.logs])
    func anArchiveStaysWhileAFolderListsNothing(folder: String) throws {
        try ArchivedCluster.run { cluster in
            let test = RestoringCluster(nodes: cluster.nodes)
            try await cluster.insert(10..<20)
            try await cluster.waitUntilArchived()
            try await test.service { try await $0.dropSchedule("s", ifExists: false) }
            try await cluster.waitUntilArchivingHasStopped()
            let (manual, segments) = (try await test.done(.backup).backup, try cluster.keys(of: 0, ".segment"))
            for key in test.bucket.keys where key.hasPrefix(folder) { test.bucket[key] = nil }
            #expect(try await test.done(.expire, manual).failure == nil)
            #expect(try !segments.isEmpty && cluster.keys(of: 0, ".segment") == segments)
        }
    }

    @Test func aFailedBackupIsRemovedAfterItsJobIsForgotten() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            let first = try await test.done(.backup).backup
            test.objects.intercept = { $0.operation == .put && $0.key.hasPrefix("manifests/") ? .refusal : nil }
            #expect(try await test.done(.backup).failure != nil)
            for _ in 0..<50 { _ = try await test.done(.verify) }
            #expect(try await test.done(.expire, first).warnings.isEmpty)
            var metadata = try #require(test.nodes[0].running?.services.metadata.current)
            #expect(test.bucket.keys.isEmpty && metadata.discardedBackups.isEmpty)
            let ids = (0...ClusterMetadata.keptDiscardedCount).map { UUID(high: 0, low: UInt64($0)) }
            metadata.discard(ids.dropLast())
            metadata.discard(ids.suffix(2))
            #expect(metadata.discardedBackups == Array(ids.dropFirst()))
        }
    }

    @Test func bytesThatAreWrongOnceAreReadAgain() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            try await test.backUp()
            for key in test.bucket.keys {
                let bytes = test.bucket[key]
                var readCount = 0
                test.bucket.corrupt(key)
                test.objects.intercept = { request in
                    if request.operation == .get, request.key == key { readCount += 1 }
                    if readCount > 1 { test.bucket[key] = bytes }
                    return nil
                }
                #expect(try await test.isIntact(), "\(key)")
            }
            #expect(!test.bucket.keys.contains { $0.hasPrefix(BackupLayout.corruptMarks) })
        }
    }

    @Test func laterJobsDoNotStarveARemoval() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            let (first, _) = (try await test.done(.backup).backup, try await test.done(.backup))
            let slow = try await test.submit(.verify, .cluster) { $0.bytesPerSecond = 5 }
            let removal = try await test.submit(.expire, .cluster) { $0.backup = first }
            try await test.backUp()
            let later = try await test.submit(.verify, .cluster) { $0.bytesPerSecond = 5 }
            // The later job could start now.
            try await test.nodes.letTimePass(.seconds(2))
            try await test.service { try await $0.cancel(slow) }
            try await test.nodes.cluster.waitUntil("the removal has ended and the later job has started", within: 10) {
                try await test.service { try $0.job(removal).hasEnded && $0.job(later).state != .queued }
            }
            let states = try await test.service { [try $0.job(removal).state, try $0.job(later).state] }
            #expect(states == [.succeeded, .running])
        }
    }

    @Test func aFullDestinationCanBeEmptied() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            let first = try await test.done(.backup).backup
            test.objects.intercept = { [.put, .beginUpload].contains($0.operation) ? .refusal : nil }
            #expect(try await test.done(.backup).failure?.kind == .invalid)
            #expect(try await test.done(.expire, first).failure == nil)
            #expect(test.bucket.keys.isEmpty)
        }
    }

    @Test(arguments: [false, true]) func verifyReadsTheArchiveAfterTheBackup(isDropped: Bool) throws {
        try ArchivedCluster.run(nodeCount: 3) { cluster in
            let test = RestoringCluster(nodes: cluster.nodes)
            try await cluster.insert(10..<20)
            if isDropped { try await cluster.nodes.query("DROP KEYSPACE k") }
            try await cluster.waitUntilArchived()
            #expect(try await test.isIntact())
            let keys = try (0...1).map { try #require(try cluster.keys(of: $0, ".segment").last) }
            test.bucket.corrupt(keys[0])
            let outcome = try await test.done(.verify)
            #expect(outcome.failure == nil && outcome.warnings.joined().contains(keys[0]))
            test.bucket.remove(keys[1])
            #expect(try await test.done(.verify).failure?.description.contains("not every time") == true)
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
