import Cluster
import DataModel
import Environment
import Primitives
import SimulatedHost
import Simulation
import TestSupport
import Testing

@testable import Archiving
@testable import Backup
@testable import NodeCore

struct DisasterRecoveryTests {
    private func latest(_ test: ArchivedCluster, salvages: Bool = false) -> BackupRequest {
        var request = test.request(asOf: 0)
        (request.asOfMicroseconds, request.isLatest, request.salvages) = (nil, true, salvages)
        return request
    }

    @Test func `A restore warns of later writes, and the latest time has them`() throws {
        try ArchivedCluster.run(nodeCount: 3) { test in
            try await test.insert(10..<20)
            try await test.waitUntilArchived()
            var request = latest(test)
            request.isLatest = false
            #expect(try await test.perform(request).outcome.warnings.joined().contains("AS OF 'latest' includes"))
            #expect(try await test.restoredValues(at: 0, .all) == Array(0..<10))
            #expect(try await test.perform(latest(test)).outcome.warnings == [])
            #expect(try await test.restoredValues(at: 0, .all) == Array(0..<20))
        }
    }

    @Test func `A restore that cannot fit is refused before any download`() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            try await test.nodes.query(
                "CREATE TABLE k.large (id int PRIMARY KEY, v text) WITH compression = {'enabled': false}")
            for id in 0..<20 {
                try await test.write(
                    "INSERT INTO k.large (id, v) VALUES (\(id), '\(String(repeating: "x", count: 50_000))')")
            }
            try await test.backUp()
            let disk = test.nodes[0].machine.disk
            disk.faults.capacityByteCount = disk.usedByteCount + 1_100_000
            test.objects.intercept = { $0.key.hasSuffix(".sst") ? .refusal : nil }
            let plan = try await test.restore(.keyspace("k")) { ($0.overwrites, $0.isDryRun) = (true, true) }
            #expect(plan.message.hasPrefix("The restore does not fit."))
            #expect(plan.plan.map(\.detail).contains("Replace the table k.large."))
            let failure = try await test.restore(.keyspace("k")) { $0.overwrites = true }.failure
            #expect(failure?.description.contains("does not fit") == true)
        }
    }

    @Test func `A salvage restores the intact SSTables, and names the tokens of the others`() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            try await test.backUp()
            test.bucket[try test.files(of: 0)[0]] = nil
            let refused = try await test.restore(RestoringCluster.table) { $0.target = RestoringCluster.copy }
            #expect(refused.failure?.description.contains("salvage = true") == true)
            let outcome = try await test.restore(RestoringCluster.table) {
                ($0.target, $0.salvages) = (RestoringCluster.copy, true)
            }
            #expect(outcome.message.hasPrefix("Restored part of"))
            #expect(outcome.warnings.first?.contains("in the token ranges [") == true)
            // The lost SSTable had the deletions.
            #expect(try await test.rows("k.copy").count == 48)
        }
    }

    @Test func `A salvage replays the archive past a missing segment`() throws {
        try ArchivedCluster.run { test in
            try await test.insert(10..<11)
            try await test.waitUntilArchived()
            let lost = try #require(try test.keys(of: 0, ".segment").max())
            try await test.insert(11..<12)
            try await test.waitUntilArchived()
            test.bucket[lost] = nil
            #expect(await test.refusal(asOf: try await test.mark()).contains("salvage = true"))
            #expect(try await test.perform(latest(test, salvages: true)).outcome.message.hasPrefix("Restored part of"))
            #expect(try await test.restoredValues(at: 0, .all) == Array(0..<10) + [11])
        }
    }

    @Test(arguments: [false, true])
    func `Merged segments restore every time, whether or not the originals remain`(remain: Bool) throws {
        try ArchivedCluster.run(intervalSeconds: 1) { test in
            test.objects.intercept = { remain && $0.operation == .delete ? .refusal : nil }
            var marks: [Int64] = []
            for id in 10..<80 {
                try await test.insert(id..<(id + 1))
                marks.append(try await test.mark())
                try await test.nodes.cluster.clients.sleep(for: .milliseconds(600))
            }
            #expect(try test.keys(of: 0, ".segment").count == (remain ? 71 : 11))
            for index in [0, 30, 59, 69] {
                #expect(try await test.values(asOf: marks[index]) == Array(0...(10 + index)))
            }
        }
    }

    @Test func `An archive of 5,000 segments takes a tenth of the round trips, and a retry does not begin again`()
        throws
    {
        try ArchivedCluster.run { test in
            try await test.insert(10..<11)
            try await test.waitUntilArchived()
            let plan = try await test.plan(.keyspace("k"), asOf: try await test.mark())
            let keys = try #require(plan.sources.last?.keys)
            let original = try #require(try test.keys(of: 0, ".segment").max())
            let span = try #require(ArchiveKeys.span(ofSegment: original))
            var blocks = [try await ArchiveSegment(try #require(test.bucket[original]), key: original).blocks]
            test.bucket[original] = nil
            var after = span.lowerBound - 1
            for through in (span.upperBound - 5_000)..<span.upperBound {
                let key = keys.segment(after: after, through: through)
                test.bucket[key] = await ArchiveSegment.encode(&blocks, key: key)
                after = through
            }
            test.objects.faults.delay = Duration.milliseconds(30)...Duration.milliseconds(30)
            let (world, time) = (test.nodes.cluster.world, plan.times.upperBound - 1)
            let start = world.nowNanoseconds
            #expect(try await test.values(asOf: time) == Array(0..<11))
            #expect(world.nowNanoseconds - start < 15_000_000_000)

            var (fetches, outageEnd) = (0, start)
            test.objects.intercept = { request in
                guard request.operation == .get, request.key.hasSuffix(".segment") else { return nil }
                if world.nowNanoseconds < outageEnd { return .beforeEffect }
                fetches += 1
                if fetches == 4_000 { outageEnd = world.nowNanoseconds + 60_000_000_000 }
                return nil
            }
            #expect(try await test.values(asOf: time) == Array(0..<11))
            #expect((5_000..<5_100).contains(fetches))
        }
    }

    @Test func `The restorable time stops on all nodes while the archive does`() throws {
        try ArchivedCluster.run(nodeCount: 2) { test in
            func times() async throws -> [Int64] {
                try await test.nodes.cluster.clients.sleep(for: .seconds(100))
                var times: [Int64] = []
                for node in test.nodes.cluster.nodes {
                    times.append(
                        try await node.perform {
                            $0.services.backups.restorable.newest(of: try $0.services.backups.schedules()[0])
                        })
                }
                return times
            }
            test.objects.intercept = { $0.operation == .put ? .beforeEffect : nil }
            let outage = try await test.mark()
            #expect(try await times().allSatisfy { $0 <= outage })
            test.objects.intercept = nil
            let recovery = try await test.mark()
            #expect(try await times().allSatisfy { $0 > recovery })
        }
    }

    @Test func `An altered schedule keeps its archive, and runs at its time of day`() throws {
        try ArchivedCluster.run { test in
            try await test.insert(10..<12)
            try await test.nodes.query("ALTER BACKUP SCHEDULE s WITH time_of_day = '02:30' AND archive_interval = '2s'")
            try await test.waitUntilArchived()
            try await test.insert(12..<14)
            #expect(try await test.values(asOf: try await test.mark()) == Array(0..<14))
            #expect(try await test.service { try $0.schedules()[0].nextMicroseconds } % 86_400_000_000 == 9_000_000_000)
        }
    }

    @Test func `A part with many SSTables is stored as several documents`() throws {
        try ArchivedCluster.run { test in
            let object = try await test.backups()[0].parts[0].object
            let counts = try await test.nodes[0].perform { node in
                let host = node.services.host
                let repository = try await BackupDestinations(allowed: [test.url], s3Settings: [:], host: host).open(
                    test.url)
                var (part, serial) = (try await repository.part(object), 0)
                part.tables[0].files = Array(repeating: part.tables[0].files[0], count: runsLongTests ? 100_500 : 4_500)
                let stored = try await repository.storingFileLists(of: part) {
                    serial += 1
                    return "parts/\(serial).files"
                }
                let read = try await repository.part(try await repository.put("parts/0.json", document: stored))
                return [serial, read.tables[0].files.count]
            }
            #expect(counts == (runsLongTests ? [51, 100_500] : [3, 4_500]))
        }
    }

    @Test func `A corrupt log does not silently shorten the latest time`() throws {
        try ArchivedCluster.run { test in
            try await test.insert(10..<11)
            try await test.nodes.query("DROP BACKUP SCHEDULE s")
            try await test.waitUntilArchivingHasStopped()
            try await test.nodes.cluster.clients.sleep(for: .seconds(10))
            for key in try test.keys(of: 0, ".json") { test.bucket[key] = [0] }
            await #expect(throws: BackupError.self) { try await test.perform(latest(test)) }
            #expect(try await test.perform(latest(test, salvages: true)).outcome.message.hasPrefix("Restored part of"))
        }
    }

    @Test func `A restore of the cluster names a later backup of a table`() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            try await test.backUp()
            let later = try #require(try await test.outcome(test.submit(.backup, RestoringCluster.table)).backup)
            let outcome = try await test.restore(.cluster) { ($0.isLatest, $0.overwrites) = (true, true) }
            #expect(outcome.warnings.joined().contains("backup = '\(later)'"))
        }
    }

}
