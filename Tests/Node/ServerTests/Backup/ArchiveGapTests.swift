import AntiEntropy
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import RingChanges
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import Backup
@testable import NodeCore

@Suite struct ArchiveGapTests {
    @Test func oneCrashedNodeOfThreeLeavesNoGapAndTwoDo() throws {
        try ArchivedCluster.run(nodeCount: 3) { cluster in
            try await cluster.insert(10..<15)
            try await cluster.nodes.kill(2)
            try await cluster.insert(15..<20)
            let covered = try await cluster.mark()
            try await cluster.waitUntilArchived()
            #expect(try await cluster.spans().map(\.gap) == [nil])
            try await cluster.nodes.restart(1, 2)
            let lost = try await cluster.mark()
            try await cluster.waitForScheduledBackup(after: lost)
            try await cluster.insert(20..<25)

            #expect(try await cluster.values(asOf: cluster.mark()) == Array(0..<25))
            #expect(try await cluster.values(asOf: covered) == Array(0..<20))
            #expect(await cluster.refusal(asOf: lost).contains("crashed"))
            #expect(try await cluster.spans().map { $0.gap?.contains("crashed") } == [nil, true, nil])
            #expect(try await cluster.backups().count == 2)
        }
    }

    @Test(arguments: [1, 3]) func cleanRestartsLeaveNoGap(nodeCount: Int) throws {
        try ArchivedCluster.run(nodeCount: nodeCount) { cluster in
            for node in 0..<nodeCount {
                try await cluster.insert((10 + node)..<(11 + node))
                await cluster.nodes[node].stop()
                try await cluster.nodes.letTimePass(.seconds(2))
                try await cluster.nodes.restart(node)
            }

            #expect(try await cluster.values(asOf: cluster.mark()) == Array(0..<(10 + nodeCount)))
            #expect(try await cluster.backups().count == 1)
        }
    }

    @Test(arguments: [true, false]) func aRestartThatLosesWritesIsAGapEvenAfterACleanOne(crashes: Bool) throws {
        try ArchivedCluster.run { cluster in
            await cluster.nodes[0].stop()
            cluster.objects.faults.isUnreachable = true
            try await cluster.nodes.restart(0)
            try await cluster.insert(10..<12)
            if crashes { cluster.nodes[0].crash() } else { await cluster.nodes[0].stop() }
            cluster.objects.faults.isUnreachable = false
            try await cluster.nodes.restart(0)

            #expect(try await cluster.refusal(asOf: cluster.mark()).contains("crashed, or stopped"))
        }
    }

    @Test func anImageOfAStoppedNodeLeavesTheLaterTimesRestorable() throws {
        try ArchivedCluster.run { cluster in
            await cluster.nodes[0].stop()
            let image = cluster.nodes[0].machine.disk.image()
            try await cluster.nodes.restart(0)
            try await cluster.insert(10..<15)
            let later = try await cluster.mark()
            await cluster.nodes[0].stop()
            cluster.nodes[0].machine.disk.restore(image)
            try await cluster.nodes.restart(0)
            let restored = try await cluster.mark()
            try await cluster.waitUntilArchived()

            #expect(try await cluster.values(asOf: later) == Array(0..<15))
            #expect(await cluster.refusal(asOf: restored).contains("disk image"))
        }
    }

    @Test func aScheduleThatIsDueInOlderImagesWaitsForTheLaterOne() throws {
        try ArchivedCluster.run(nodeCount: 3, everySeconds: 30) { cluster in
            let nodes = cluster.nodes
            var images = (0..<2).map { nodes[$0].machine.disk.image() }
            try await nodes.query("CREATE TABLE k.later (id int PRIMARY KEY)")
            try await nodes.letTimePass(.seconds(2))
            images.append(nodes[2].machine.disk.image())
            for index in 0..<3 { nodes[index].kill() }
            try await nodes.letTimePass(.seconds(40))
            for index in 0..<3 { nodes[index].machine.disk.restore(images[index]) }
            for index in 0..<2 { try await nodes[index].restart() }
            try await nodes.letTimePass(.seconds(10))
            try await nodes.restart(2)
            try await nodes.cluster.waitUntilHealed()

            for index in 0..<3 { #expect(try await nodes.count("k.later", at: index, .all) == 0) }
            try await cluster.waitForScheduledBackup(after: cluster.mark())
        }
    }

    @Test func ringChangesLeaveNoGap() throws {
        try ArchivedCluster.run(nodeCount: 2, running: 1, factor: 1) { cluster in
            try await cluster.insert(10..<20)
            try await cluster.nodes[1].start()
            try await cluster.insert(20..<40)
            try await cluster.nodes.settle()
            try await cluster.nodes.ring(at: 1) { _ = try await $0.decommission(isForced: false) }
            try await cluster.nodes.settle()
            await cluster.nodes[1].stop()
            try await cluster.insert(40..<50)

            #expect(try await cluster.values(asOf: cluster.mark()) == Array(0..<50))
            #expect(try await cluster.spans().map(\.gap) == [nil])
        }
    }

    @Test func anOutageIsReportedOnceAndMadeUpFor() throws {
        try ArchivedCluster.run { cluster in
            cluster.objects.faults.isUnreachable = true
            try await cluster.insert(10..<15)
            try await cluster.nodes.letTimePass(.seconds(30))
            try await cluster.insert(15..<20)
            let time = try await cluster.mark()
            #expect(cluster.nodes[0].logLines.count { $0.contains("Cannot upload to the archive") } == 1)
            let status = try await cluster.status()
            cluster.objects.faults.isUnreachable = false
            cluster.objects.faults.failureAfterEffectProbability = 0.5
            // Several uploads take effect but report a failure.
            try await cluster.nodes.letTimePass(.seconds(20))
            cluster.objects.faults.failureAfterEffectProbability = 0

            #expect(status.failure != nil && status.lagMicroseconds >= 30_000_000)
            #expect(try await cluster.values(asOf: time) == Array(0..<20))
            #expect(try await cluster.status().lagMicroseconds < 10_000_000)
        }
    }

    @Test func aFullBufferIsANamedGapAndBlocksNoWrite() throws {
        try ArchivedCluster.run { cluster in
            try await cluster.limitBuffer(to: 500_000)
            cluster.objects.faults.isUnreachable = true
            try await cluster.insert(10..<15)
            let before = try await cluster.mark()
            try await cluster.nodes.fillLarge()
            let after = try await cluster.mark()
            cluster.objects.faults.isUnreachable = false
            try await cluster.waitForScheduledBackup(after: after)

            #expect(try await cluster.values(asOf: before) == Array(0..<15))
            #expect(await cluster.refusal("large", asOf: after).contains("dropped writes"))
            #expect(try await cluster.values(of: "large", asOf: cluster.mark()) == Array(0..<40))
            #expect(try await cluster.spans().map { $0.gap?.contains("dropped writes") } == [nil, true, nil])
        }
    }

    @Test(arguments: [-4, 4]) func aClockThatIsSetIsAGap(seconds: Int64) throws {
        try ArchivedCluster.run { cluster in
            try await cluster.insert(10..<12)
            cluster.nodes[0].machine.time.jump(byMicroseconds: seconds * 1_000_000)
            try await cluster.waitUntilArchived()

            #expect(try await cluster.refusal(asOf: cluster.mark()).contains("wrong clock"))
        }
    }

    @Test func aNodeThatStartsWithAWrongClockCountsAgainOnceItIsCorrected() throws {
        try ArchivedCluster.run(nodeCount: 3) { cluster in
            await cluster.nodes[2].stop()
            cluster.nodes[2].machine.time.jump(byMicroseconds: 3_600_000_000)
            try await cluster.nodes.restart(2)
            cluster.nodes[2].machine.time.jump(byMicroseconds: -3_600_000_000)
            try await cluster.waitUntilArchived()
            try await cluster.nodes.letTimePass(.microseconds(ArchiveLog.writeSpreadMicroseconds))
            try await cluster.nodes.kill(1)
            try await cluster.waitUntilArchived()

            #expect(try await cluster.spans().map(\.gap) == [nil])
        }
    }

    @Test func aRemovalInAnotherDestinationDoesNotKeepAGapOpen() throws {
        try ArchivedCluster.run { cluster in
            let other = "'s3://bucket/other'"
            try await cluster.nodes.query("BACKUP KEYSPACE k TO \(other)")
            let row = try #require(try await cluster.nodes.cluster.execute("SHOW BACKUPS IN \(other)").first)
            let id = row.drop { $0 == "'" }.prefix(36)
            try await cluster.insert(10..<12)
            try await cluster.nodes.query(
                "BACKUP KEYSPACE k TO \(other) WITH detached = true AND throttle = '1B/s'",
                "DROP BACKUP '\(id)' IN \(other) WITH detached = true")
            try await cluster.restore(asOf: cluster.mark(), into: "k")
            try await cluster.waitForScheduledBackup(after: cluster.mark())
            #expect(try await cluster.backups().count == 2)
        }
    }

    @Test func importsAndRestoresAreGapsForTheirTablesUntilTheNextBackup() throws {
        try ArchivedCluster.run { cluster in
            try await cluster.restore(asOf: cluster.mark(), into: "k")
            let restored = try await cluster.mark()
            let disk = cluster.nodes[0].machine.disk
            let known = Set(disk.files())
            try await cluster.insert(10..<12)
            try await cluster.nodes[0].perform { node in
                let id = try #require(node.services.metadata.current?.schema.table("k", "t")?.id)
                try await node.engine.flush(tables: [id])
                let paths = disk.files().filter { $0.hasSuffix(".sst") && !known.contains($0) }
                _ = try await node.engine.importFiles(paths, into: id, verifies: true)
            }

            #expect(try await cluster.refusal(asOf: cluster.mark()).contains("imported into the table k.t"))
            #expect(await cluster.refusal("copy", asOf: restored).contains("k.copy was restored"))
            #expect(try await cluster.values(asOf: restored) == Array(0..<10))
            try await cluster.waitForScheduledBackup(after: cluster.mark())
            #expect(try await cluster.values(of: "copy", asOf: cluster.mark()) == Array(0..<10))
            #expect(try await cluster.backups().count == 2)
        }
    }

    @Test(arguments: [3, 60]) func anImportIsArchivedWhenItReturnsOrWarns(outageSeconds: Int) throws {
        try ArchivedCluster.run(nodeCount: 3) { cluster in
            cluster.objects.faults.unreachableFrom = ["node3"]
            let machine = cluster.nodes[2].machine
            machine.host.background.run("end the outage", on: machine.host.loops[0]) {
                try? await machine.host.time.sleep(for: .seconds(outageSeconds))
                cluster.objects.faults.unreachableFrom = []
            }
            let warning = try await cluster.importSnapshot(at: 2)
            cluster.nodes[2].kill()
            let refusal = try await cluster.refusal(asOf: cluster.mark())

            #expect(warning.contains("has not recorded the import") == (outageSeconds == 60))
            #expect(refusal.contains("imported into the table k.t") == (outageSeconds == 3))
        }
    }

    @Test func anImportWhoseRecordFallsIntoAGapWarns() throws {
        try ArchivedCluster.run(intervalSeconds: 600) { cluster in
            cluster.nodes[0].machine.time.jump(byMicroseconds: 4_000_000)
            let warning = try await cluster.importSnapshot(at: 0)

            #expect(warning.contains("has not recorded the import"))
        }
    }

    @Test(arguments: [true, false]) func aDrainedNodeLagsOnlyIfItsLastUploadFailed(fails: Bool) throws {
        try ArchivedCluster.run { cluster in
            cluster.objects.faults.isUnreachable = fails
            try await cluster.operate("/drain", at: 0)
            try await cluster.nodes.letTimePass(.seconds(60))
            let lags = try await cluster.status().lagMicroseconds > 0

            #expect(lags == fails)
        }
    }

    @Test func otherReplicasMakeUpForCorruptObjectsUntilTooFewAreLeft() throws {
        try ArchivedCluster.run(nodeCount: 3) { cluster in
            try await cluster.insert(10..<20)
            let time = try await cluster.mark()
            try await cluster.waitUntilArchived()
            let segment = try #require(try cluster.keys(of: 0, ".segment").first)
            for key in try [segment] + cluster.keys(of: 0, ".definition") + cluster.keys(of: 1, ".definition") {
                cluster.bucket.corrupt(key)
            }

            #expect(try await cluster.values(asOf: time) == Array(0..<20))
            #expect(try await cluster.restore(asOf: time).outcome.warnings.contains { $0.contains(segment) })
            for key in try cluster.keys(of: 1, ".segment") { cluster.bucket.remove(key) }
            let refusal = await cluster.refusal(asOf: time)
            #expect(refusal.contains(segment) && refusal.contains("is missing"))
        }
    }

    @Test func aCorruptLogIsANamedGap() throws {
        try ArchivedCluster.run { cluster in
            for _ in 0..<2 {
                await cluster.nodes[0].stop()
                try await cluster.nodes.restart(0)
            }
            let key = try cluster.keys(of: 0, ".json")[1]
            cluster.bucket.corrupt(key)

            #expect(try await cluster.refusal(asOf: cluster.mark()).contains(key))
        }
    }
}
