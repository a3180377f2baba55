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

@Suite struct DiskImageTests {
    @Test func aHistoryContainsNoOtherBranchUntilItAdvancesPastIt() {
        let image = DiskHistory(run: 1, after: nil)
        var (original, copy) = (image, DiskHistory(run: 2, after: image))
        original.advance(past: [])
        for _ in 0..<5 { copy.advance(past: []) }
        #expect(copy.contains(image.current) && !copy.contains(original.current) && !original.contains(copy.current))
        copy.advance(past: [original.current, image.current])
        #expect(copy.contains(original.current))
    }

    @Test func aHistoryStillContainsTheRunsThatNoLongerFit() throws {
        let first = DiskHistory(run: 0, after: nil)
        let last = (1...200).reduce(first) { DiskHistory(run: UInt64($1), after: $0) }
        let claim = MemberClaim(history: last, address: .loopback(port: 1), isBinding: true)
        let bytes = ClaimResponse(claim: claim, verdict: .behind(first.current)).bytes
        #expect(try ClaimResponse(bytes).claim.history == last && last.contains(first.current))
        #expect(bytes.indices.allSatisfy { (try? ClaimResponse(Array(bytes[..<$0]))) == nil })
    }

    @Test func aCopyOfARunningNodeDoesNotStartEvenIfOnlyThePeersReachTheOriginal() throws {
        try OperatedCluster.withRows(spareCount: 1) { site in
            let (before, reason) = (try site.metadata(0).epoch, "already running at \(site[2].address.hostText)")
            #expect(await site.refusal(3, from: site.image(2)).contains(reason))
            site.cluster.world.network.split([site[2].machine], from: [site[3].machine])
            #expect(await site.refusal(3, from: site.image(2)).contains(reason))
            try await site.runOn()
            #expect(try site.metadata(0).epoch == before && !site.wasBehind(2))
            await site[2].stop()
            let again = await #expect(throws: ConfigurationError.self) { try await site[3].restart() }
            #expect(again?.description.contains("delete /data/metadata/refused") == true)
        }
    }

    @Test func anImageFromBeforeTheClusterGrewLearnsOfItFromNodesThatItDoesNotKnow() throws {
        try OperatedCluster.run(["a", "a", "a"], running: 1, replication: "3") { site in
            let image = site.image(0)
            for index in 1...2 { try await site[index].start() }
            try await site.cluster.waitUntilMembersAgree()
            try await site.fill(.all)
            await site[0].stop()
            try site[0].configuration.set("seeds", site[0].address.hostText)
            site[0].machine.disk.restore(image)
            try await site[0].restart()
            try await site.cluster.waitUntil("it finds that it is behind", within: 30) { site.wasBehind(0) }
            try await site.heal()
            #expect(try await site.count(.one) == OperatedCluster.rowCount)
        }
    }

    @Test func aPausedOriginalStopsAndIsBehindOnceTheCopyIsGone() throws {
        try OperatedCluster.withRows(spareCount: 1) { site in
            site[2].machine.suspend()
            try await site.boot(3, from: site.image(2))
            try await site.cluster.waitUntilMembersAgree()
            try await site.runOn()
            site[2].machine.resume()
            let error = await #expect(throws: CQLError.self) { try await site.count(at: 2, .quorum) }
            #expect(String(describing: error).contains("Cannot achieve consistency level QUORUM"))
            try await site.cluster.waitUntil("the original stops", within: 30) {
                site.hasLogged(2, "taken this node's place")
            }
            try await site.runOn(101)
            #expect(!site.wasBehind(3))
            await site[3].stop()
            try await site[2].restart()
            try await site.heal()
            #expect(try await site.count(at: 2, .one) == 26)
        }
    }

    @Test func anImageOfARunningNodeGetsLaterRowsTablesAndTruncations() throws {
        try OperatedCluster.withRows { site in
            let image = site.image(2)
            try await site.query(
                "TRUNCATE k.t", "CREATE TABLE k.u (id int PRIMARY KEY)", "INSERT INTO k.u (id) VALUES (1)", at: 0, .all)
            try await site.runOn()
            for index in 0..<3 { site[index].crash() }
            try await site.restart(0, 1)
            try await site.boot(2, from: image)
            #expect(site.wasBehind(2))
            try await site.heal()
            try await site.kill(0, 1)
            #expect(try await site.count(at: 2, .one) == 1)
            #expect(try await site.count("k.u", at: 2, .one) == 1)
        }
    }

    @Test func anImageOfAStoppedNodeDoesNotUndoCounterUpdates() throws {
        try OperatedCluster.withRows { site in
            let update = "UPDATE k.c SET n = n + 1 WHERE id = 1"
            try await site.query("CREATE TABLE k.c (id int PRIMARY KEY, n counter)", update, at: 2, .all)
            await site[2].stop()
            let image = site.image(2)
            try await site.restart(2)
            try await site.query(update, update, at: 2, .all)
            try await site.boot(2, from: image)
            try await site.heal()
            try await site.query(update, at: 2, .all)
            #expect(try await site.count("k.c WHERE n = 4 ALLOW FILTERING", .all) == 1)
        }
    }

    @Test func rowsWhoseTombstonesWerePurgedDoNotReturnWithAnImage() throws {
        try OperatedCluster.withRows { site in
            let purge =
                "gc_grace_seconds = 1 AND tombstone_gc = {'mode': 'repair', 'propagation_delay_in_seconds': '1'}"
            try await site.query("ALTER TABLE k.t WITH " + purge)
            let (image, table) = (site.image(2), try #require(site.metadata(0).schema.table("k", "t")).id)
            try await site.query("DELETE FROM k.t WHERE id IN (1, 2, 3, 4)", at: 0, .all)
            try await site.letTimePass(.seconds(4))
            try await site[0].command(.work, "/repair", [("keyspace", "k")], from: site.cluster.clients)
            for index in 0..<3 { site[index].flushAndCompact(tables: [table]) }
            try await site.letTimePass(.seconds(1))
            try await site.boot(2, from: image)
            try await site.heal()
            #expect(try await site.count(.all) == 20)
        }
    }

    @Test func twoProcessesOnTheSidesOfASplitLoseNoAcknowledgedWrite() throws {
        try OperatedCluster.withRows(spareCount: 1) { site in
            site.cluster.world.network.split(
                [site[0].machine, site[2].machine], from: [site[1].machine, site[3].machine])
            try await site.boot(3, from: site.image(2))
            for index in 0..<2 {
                try await site.cluster.waitUntil("each side takes a write", within: 30) {
                    (try? await site.query("INSERT INTO k.t (id) VALUES (\(100 + index))", at: index, .quorum)) != nil
                }
            }
            try await site.letTimePass(.seconds(5))
            site.cluster.world.network.healAll()
            func loser() -> Int? { [2, 3].first { site.hasLogged($0, "taken this node's place") } }
            try await site.cluster.waitUntil("a process stops", within: 30) { loser() != nil }
            let stopped = try #require(loser())
            site[stopped].kill()
            // In a tie both may stop.
            try await site[5 - stopped].restart()
            try await site.heal()
            #expect(try await site.count(at: 5 - stopped, .one) == 26)
        }
    }

    @Test func aRecordSurvivesAReleaseWithoutHistoriesButNotTheMembership() throws {
        try OperatedCluster.withRows { site in
            let (id, elsewhere) = (try site.id(2), SocketAddress.loopback(port: 1))
            let register = try #require(site[0].running).services.messages.register
            let own = try #require(site[2].running).services.messages.register
            var upgraded: DiskHistory { DiskHistory(run: 1, after: own.history) }
            let unrelated = DiskHistory(run: 2, after: nil)
            let copy = SocketAddress.loopback(port: 2)
            #expect(!register.admit(id, upgraded, at: elsewhere) && !register.admit(id, nil, at: copy))
            try await site.letTimePass(.seconds(5))
            try await site.kill(2)
            for _ in 0..<2 {
                #expect(!register.admit(id, nil, at: copy))
                try await site.letTimePass(.seconds(8))
            }
            #expect(!register.admit(id, nil, at: elsewhere))
            try await site.letTimePass(.seconds(8))
            #expect(register.admit(id, nil, at: elsewhere))
            #expect(!register.admit(id, unrelated, at: elsewhere) && register.admit(id, upgraded, at: elsewhere))
            let members = try site.metadata(0).members
            register.setMembers(members.filter { $0.id != id })
            register.setMembers(members)
            #expect(try #require(register.entry(of: id)).position == nil)
        }
    }

    @Test func aCleanStopRevealsEvenTheLatestImage() throws {
        try OperatedCluster.withRows { site in
            let image = site.image(2)
            await site[2].stop()
            try await site.boot(2, from: image)
            #expect(site.wasBehind(2))
        }
    }

    @Test func anImageThatStartedAloneHealsWhenItMeetsItsPeers() throws {
        try OperatedCluster.withRows { site in
            let image = site.image(2)
            try await site.runOn()
            for index in 0..<3 { site[index].kill() }
            try await site.boot(2, from: image)
            #expect(try await site.count(at: 2, .one) == 24)
            try await site.restart(0, 1)
            try await site.heal()
            #expect(try await site.count(at: 2, .one) == 25)
        }
    }

    @Test func anImageTakesOverTheVotesOfTheOtherVoters() throws {
        try OperatedCluster.withRows { site in
            let image = site.image(2)
            try await site.runOn()
            let before = try site.metadata(0)
            var after = before
            after.backupRecords["unused"] = [1]
            let proposal = AcceptedEdit(
                ballot: MetadataBallot(round: 9, node: try site.id(0), nonce: 1),
                edit: MetadataEdit(from: before, to: after, id: UUID(high: 1, low: 1)))
            let body = MetadataMessages.encode(MetadataMessages.Accept(clusterID: before.clusterID, proposal: proposal))
            for voter in [try site.id(0), try site.id(2)] {
                _ = try await site[0].perform { await $0.services.metadata.reply(of: voter, .metadataAccept, body) }
            }
            try await site.boot(2, from: image)
            #expect(try await site[2].perform { await $0.services.metadata.acceptor.accepted } == proposal)
        }
    }

    @Test func powerFailuresWrongClocksAndSwappedAddressesAreNotRollbacks() throws {
        try OperatedCluster.withRows(spareCount: 1, settings: ["commitlog_sync": "periodic"]) { site in
            try await site.runOn()
            for index in 0..<3 { site[index].crash() }
            let images = (0..<3).map(site.image)
            site[3].machine.time.jump(byMicroseconds: -3_600_000_000)
            for (image, index) in zip(images, [1, 0, 3]) { try await site.boot(index, from: image) }
            try await site.cluster.waitUntilMembersAgree()
            try await site.runOn(101)
            #expect(!(0..<4).contains(where: site.wasBehind))
        }
    }

    @Test(arguments: [0, 3]) func aClusterIsRestoredFromImagesOfDifferentTimes(first: Int) throws {
        try OperatedCluster.withRows(spareCount: first) { site in
            var images: [DiskImage] = []
            for index in 0..<3 {
                images.append(site.image(index))
                try await site.runOn(100 + index)
            }
            for index in 0..<3 { site[index].kill() }
            for index in 0..<3 {
                try site[first + index].configuration.set("seeds", site[first].address.hostText)
                try await site.boot(first + index, from: images[index])
            }
            try await site.heal()
            for index in 0..<3 { #expect(try await site.count(at: first + index, .one) == 26) }
        }
    }

    @Test func aNodeWhoseImageIsMissingFromARestoreIsReplaced() throws {
        try OperatedCluster.withRows(spareCount: 1) { site in
            let table = try #require(site.metadata(0).schema.table("k", "t")).id
            try await site.kill(2)
            for index in 0..<2 {
                try await site[index].perform {
                    try await $0.services.engine.markIncomplete(.all, tables: [table], .outdated)
                }
            }
            try await site.letTimePass(.seconds(20))
            #expect(try site.isIncomplete(0))
            try await site.replace(2, by: 3)
            try await site.settle()
            #expect(try await site.count(.all) == 24)
        }
    }

    @Test func onlyTheDeletedCellsOfAWidePartitionAreRemovedFromAnImage() throws {
        try OperatedCluster.withRows { site in
            try await site.query(
                "CREATE TABLE k.w (id int, c int, a int, b int, v text, PRIMARY KEY (id, c)) WITH gc_grace_seconds = 1 "
                    + "AND tombstone_gc = {'mode': 'repair', 'propagation_delay_in_seconds': '1'}")
            var random = SeededGenerator(seed: 1)
            for row in 0..<20 {
                let text = String(decoding: random.bytes(10_000).map { 97 + $0 % 26 }, as: UTF8.self)
                try await site.query(
                    "INSERT INTO k.w (id, c, a, b, v) VALUES (1, \(row), 1, 1, '\(text)')", at: 0, .all)
            }
            let (image, table) = (site.image(2), try #require(site.metadata(0).schema.table("k", "w")).id)
            try await site.query(
                "DELETE FROM k.w WHERE id = 1 AND c = 3", "DELETE a FROM k.w WHERE id = 1 AND c = 4", at: 0, .all)
            try await site.letTimePass(.seconds(4))
            try await site[0].command(.work, "/repair", [("keyspace", "k")], from: site.cluster.clients)
            for index in 0..<3 { site[index].flushAndCompact(tables: [table]) }
            try await site.letTimePass(.seconds(1))
            try await site.boot(2, from: image)
            try await site.heal()
            let sizes = try await site[2].perform {
                try await $0.services.engine.capture(table: table, ranges: .all, entireSSTableByteCount: 0)?.files ?? []
            }.map(\.rowCount)
            #expect(sizes.sorted() == [1, 19], "only the neighbour of the deleted cell is fetched")
            try await site.kill(0, 1)
            #expect(try await site.count("k.w WHERE a = 1 ALLOW FILTERING", at: 2, .one) == 18)
            #expect(try await site.count("k.w WHERE b = 1 ALLOW FILTERING", at: 2, .one) == 19)
        }
    }

    @Test func aNodeAtANewAddressFindsItsWitnessThroughTheSeed() throws {
        try OperatedCluster.withRows(spareCount: 3) { site in
            var images: [DiskImage] = []
            for index in 0..<3 {
                images.append(site.image(index))
                try await site.runOn(100 + index)
            }
            for index in 0..<3 { site[index].kill() }
            for index in [0, 2, 1] {
                try site[3 + index].configuration.set("seeds", site[3].address.hostText)
                try await site.boot(3 + index, from: images[index])
            }
            #expect(site.wasBehind(4))
        }
    }

    @Test func outdatedRangesHealUnlessOneOfTheirOwnReplicasIsDown() throws {
        try OperatedCluster.run(["dc", "dc", "dc"], replication: "2", settings: ["num_tokens": "1"], shardCount: 1) {
            site in
            try await site.fill(.all)
            let (metadata, engine) = (try site.metadata(0), try #require(site[0].running).services.engine)
            let table = try #require(metadata.schema.table("k", "t")).id
            let owned = try [0, 2].map { try #require(metadata.ranges(ownedBy: site.id($0))["k"]) }
            try await site.kill(2)
            try await site[0].perform { try await $0.services.engine.markIncomplete(.all, tables: [table], .outdated) }
            try await site.letTimePass(.seconds(20))
            #expect(
                engine.health.states(of: table).tokens { $0.reason == .outdated } == owned[0].intersection(owned[1]))
            try await site.restart(2)
            try await site.heal()
            #expect(try await site.count(.all) == 24)
        }
    }

    @Test(arguments: [1, 2]) func aDeadNodeIsReplacedAlthoughALiveOneHasTakenItsAddress(dead: Int) throws {
        try OperatedCluster.withRows(spareCount: 1) { site in
            let id = try site.id(dead)
            try await site.kill(dead)
            await site[3 - dead].stop()
            try await site.boot(dead, from: site.image(3 - dead))
            try await site.letTimePass(.seconds(10))
            try await site.replace(dead, by: 3)
            try await site.settle()
            #expect(try site.metadata(0).member(id)?.state == .left)
            #expect(try await site.count(.all) == 24)
        }
    }

    @Test func theOnlyReplicaOfARangeHealsWithWhatItsImageHas() throws {
        try OperatedCluster.run(["dc", "dc"], replication: "1", settings: ["commitlog_sync": "batch"]) { site in
            try await site.fill(.all)
            let image = site.image(1)
            await site[1].stop()
            try await site.boot(1, from: image)
            try await site.heal()
            #expect(try await site.count(.all) == 24 && site.wasBehind(1))
        }
    }

    @Test func rangesWhoseReplicasAreAllOutdatedHealFromEachOther() throws {
        try OperatedCluster.run(["dc", "dc", "dc"], replication: "2", settings: ["commitlog_sync": "batch"]) { site in
            try await site.fill(.all)
            let images = (0..<3).map(site.image)
            for index in 1..<3 { await site[index].stop() }
            for index in 1..<3 { try await site.boot(index, from: images[index]) }
            try await site.heal()
            #expect(try await site.count(.all) == 24 && site.wasBehind(1) && site.wasBehind(2))
        }
    }
}
