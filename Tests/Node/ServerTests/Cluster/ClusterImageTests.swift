import AdminProtocol
import CQL
import DataModel
import Driver
import Environment
import NodeRuntime
import Primitives
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import Cluster
@testable import NodeCore

/// The metadata of a cluster whose nodes all start from images.
@Suite struct ClusterImageTests {
    @Test func lineagesDifferFromTheirForkOn() throws {
        func lineage(_ proposers: [UInt64]) -> MetadataLineage {
            var result = MetadataLineage()
            for (index, proposer) in proposers.enumerated() { _ = result.record(proposer, at: UInt64(index + 1)) }
            return result
        }
        let (image, later, restored) = (lineage([1, 2]), lineage([1, 2, 1, 3]), lineage([1, 2, 4, 4]))
        #expect(image.fork(from: later, through: 2) == nil && restored.fork(from: image, through: 2) == nil)
        #expect(later.fork(from: restored, through: 4) == 3 && restored.fork(from: later, through: 4) == 3)
        let long = lineage(Array(1...1_100))
        #expect(long.fork(from: lineage(Array(1...1_000)), through: 1_000) == nil)
        #expect(long.fork(from: lineage(Array(1...999) + [0]), through: 1_000) == 1_000)
        #expect(try MetadataLineage(long.bytes) == long)
        #expect(later.bytes.indices.allSatisfy { (try? MetadataLineage(Array(later.bytes[..<$0]))) == nil })
    }

    @Test(arguments: [("staging", 1), ("", 70)])
    func aForkIsFoundWithoutItsEditsAndStaysRefused(cloneName: String, editCount: Int) throws {
        try OperatedCluster.withRows(spareCount: 3) { site in
            var images = [site.image(0), site.image(1)]
            for edit in 0..<editCount { try await site.query("ALTER TABLE k.t WITH comment = '\(edit)'") }
            try await site.runOn()
            images.append(site.image(2))
            for index in 0..<3 {
                site[index].kill()
                try site[3 + index].configuration.set("seeds", site[3].address.hostText)
                try site[3 + index].configuration.set("clone_name", cloneName)
            }
            for index in 0..<2 { try await site.boot(3 + index, from: images[index]) }
            try await site.letTimePass(.seconds(70))
            #expect(await site.refusal(5, from: images[2]).contains("different schema, role or topology changes"))
            for index in 3..<5 { site[index].kill() }
            let again = await #expect(throws: ConfigurationError.self) { try await site[5].restart() }
            #expect(again?.description.contains("refused at an earlier start") == true)
        }
    }

    @Test func afterARestartOfAllNodesOnlyARequestedEditEndsTheWaitForAMissingOne() throws {
        try OperatedCluster.withRows { site in
            for index in 0..<3 { site[index].kill() }
            for index in 0..<2 { try await site[index].restart() }
            try await site.letTimePass(.seconds(15))
            try await site.query("CREATE TABLE IF NOT EXISTS k.t (id int PRIMARY KEY)")
            await #expect(throws: MetadataFailure.waitingForLatecomers) { try await site.editAutomatically(at: 0) }
            try await site.query("CREATE TABLE k.n (id int PRIMARY KEY)")
            for index in [1, 0] { try await site.editAutomatically(at: index) }
        }
    }

    @Test func olderImagesFetchTheMetadataOfALaterOneThatDoesNotAdmitThemYet() throws {
        try OperatedCluster.withRows(spareCount: 3) { site in
            var images = [site.image(0), site.image(1)]
            try await site.query("CREATE TABLE k.n (id int PRIMARY KEY)")
            try await site.runOn()
            images.append(site.image(2))
            for index in 0..<3 { site[index].kill() }
            for index in 0..<3 {
                try site[3 + index].configuration.set("seeds", site[3].address.hostText)
                try await site.boot(3 + index, from: images[index])
            }
            // They do not find that they are behind, as during a long replay of their commit logs.
            try #require(site[5].running).services.messages.service.handle(.memberClaim) { _ in
                throw CancellationError()
            }
            try await site.letTimePass(.seconds(70))
            for index in 3..<5 {
                #expect(try site.metadata(index).schema.table("k", "n") != nil && !site.wasBehind(index))
            }
        }
    }

    @Test func anOriginalThatReturnsAfterItsCopyRecordsItsClientAddressAgain() throws {
        try OperatedCluster.withRows(spareCount: 1) { site in
            let id = try site.id(2)
            await site[2].stop()
            try await site.boot(3, from: site.image(2))
            try await site.runOn()
            await site[3].stop()
            try site[2].configuration.set("seeds", site[2].address.hostText)
            try await site[2].restart()
            try await site.cluster.waitUntil("drivers get the original's address", within: 30) {
                (try? site.metadata(0))?.member(id)?.native.host == site[2].address.host
            }
        }
    }

    @Test func aRollingRestartBesideADeadNodeHoldsNoEditBack() throws {
        try OperatedCluster.withRows { site in
            try await site.kill(2)
            for index in 0..<2 {
                await site[index].stop()
                try await site.restart(index)
                try await site.letTimePass(.seconds(2))
            }
            let before = try site.metadata(1).epoch
            try await site.editAutomatically(at: 1)
            #expect(try site.metadata(1).epoch == before + 1)
        }
    }

    @Test(arguments: [0, 1, 4, 10, 70]) func olderImagesDoNotForkTheMetadataOfALaterOne(delay: Int) throws {
        try OperatedCluster.withRows(spareCount: 3) { site in
            var images = [site.image(0), site.image(1)]
            try await site.query("CREATE TABLE k.n (id int PRIMARY KEY)")
            try await site.runOn()
            images.append(site.image(2))
            for index in 0..<3 {
                site[index].kill()
                try site[3 + index].configuration.set("seeds", site[3].address.hostText)
            }
            for index in 0..<2 { try await site.boot(3 + index, from: images[index]) }
            try await site.letTimePass(.seconds(delay))
            let result = await site.refusal(5, from: images[2])
            #expect(result.contains(delay > 60 ? "different schema, role or topology changes" : "it started"))
            if delay > 60 { return }
            try await site.letTimePass(.seconds(5))
            try await site.heal()
            for index in 3..<6 {
                #expect(try await site.count("k.n", at: index, .all) == 0)
                #expect(try site.metadata(index) == site.metadata(3))
            }
        }
    }

    @Test func aNodeThatKeepsItsAddressWaitsForTheLaterImageToo() throws {
        try OperatedCluster.withRows(spareCount: 2) { site in
            var images = [site.image(0), site.image(1)]
            try await site.query("CREATE TABLE k.n (id int PRIMARY KEY)")
            try await site.runOn()
            images.append(site.image(2))
            for index in 0..<3 { site[index].kill() }
            try await site.boot(0, from: images[0])
            try await site.boot(3, from: images[1])
            try await site.letTimePass(.seconds(10))
            try await site.boot(4, from: images[2])
            try await site.letTimePass(.seconds(5))
            try await site.heal()
            for index in [0, 3, 4] { #expect(try await site.count("k.n", at: index, .all) == 0) }
        }
    }

    @Test func anImageWhoseLaterEditsAreOnlyAddressesMayStartAtAnyTime() throws {
        try OperatedCluster.withRows(spareCount: 4) { site in
            var images = [site.image(0), site.image(1)]
            await site[2].stop()
            try await site.boot(6, from: site.image(2))
            try await site.runOn()
            images.append(site.image(6))
            for index in [0, 1, 6] { site[index].kill() }
            for index in 3..<6 { try site[index].configuration.set("seeds", site[3].address.hostText) }
            for index in 0..<2 { try await site.boot(3 + index, from: images[index]) }
            try await site.letTimePass(.seconds(70))
            try await site.boot(5, from: images[2])
            try await site.letTimePass(.seconds(5))
            try await site.heal()
            #expect(try site.metadata(5) == site.metadata(3))
            #expect(try await site.count(at: 3, .all) == 25)
        }
    }

    @Test func aMoveIsRecordedAtOnceWhileAnotherNodeIsDown() throws {
        try OperatedCluster.withRows(spareCount: 1) { site in
            let id = try site.id(2)
            try await site.kill(1)
            await site[2].stop()
            try await site.boot(3, from: site.image(2))
            try await site.cluster.waitUntil("drivers get the new address", within: 10) {
                (try? site.metadata(0))?.member(id)?.native.host == site[3].address.host
            }
        }
    }

    @Test func aCloneTellsDriversNoAddressOfTheOriginal() throws {
        try OperatedCluster.withRows(spareCount: 2) { site in
            for index in 3..<5 {
                try site[index].configuration.set("clone_name", "staging")
                try site[index].configuration.set("seeds", site[3].address.hostText)
                try await site.boot(index, from: site.image(index - 3))
            }
            func hosts(in table: String) async throws -> [[UInt8]?] {
                let client = try await site.cluster.clients.connect(to: site[3])
                defer { client.close() }
                return try await client.query("SELECT rpc_address FROM system.\(table)").rows.map { $0.bytes(at: 0) }
            }
            #expect(try await hosts(in: "peers") == [])
            #expect(try await hosts(in: "local") == [site[3].address.host])
            try await site.letTimePass(.seconds(70))
            #expect(try await hosts(in: "peers") == [site[4].address.host])
        }
    }

    @Test func aCloneStartsOnlyWithItsOwnNameAndSeeds() throws {
        try OperatedCluster.withRows(spareCount: 3) { site in
            let (images, before) = ((0..<3).map(site.image), try site.metadata(0))
            for index in 3..<6 { try site[index].configuration.set("clone_name", "staging") }
            #expect(await site.refusal(3, from: images[0]).contains("is not part of that clone"))
            for index in 3..<6 {
                try site[index].configuration.set("seeds", site[3].address.hostText)
                try await site.boot(index, from: images[index - 3])
            }
            try await site[4].restart()
            try await site.cluster.waitUntil("the clone is up", within: 30) {
                (try? await site.count(at: 4, .all)) == 24
            }
            try await site.runOn()
            #expect(try await site.count(at: 4, .all) == 24)
            #expect(try site.metadata(4).clusterID != before.clusterID && site.metadata(0).epoch == before.epoch)
            #expect(!(0..<6).contains(where: site.wasBehind))
        }
    }
}

extension OperatedCluster {
    fileprivate func editAutomatically(at index: Int) async throws {
        _ = try await self[index].perform {
            try await $0.services.metadata.change(timeout: .seconds(5)) { before in
                var after = before
                after.fenceReplicas()
                return after
            }
        }
    }
}
