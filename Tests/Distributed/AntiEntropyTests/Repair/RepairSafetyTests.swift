import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Storage
import Testing

@testable import AntiEntropy
@testable import CoordinationTests

/// What a repair must not spread or vouch for, and rows that are larger than any write.
@Suite struct RepairSafetyTests {
    private static func put(
        _ kinds: [RepairChange.Kind], at timestamp: Int64, seconds: Int64, on indexes: [Int], _ test: CoordinatedWorld
    ) async throws {
        let bytes: [UInt8] = RepairChange(key: "k", kinds: kinds, timestamp: timestamp, nowSeconds: seconds).encoded()
        for index in indexes { try await test.nodes[index]?.put(bytes) }
    }

    private static func areEqual(_ test: CoordinatedWorld) async throws -> Bool {
        var pages: [RowHashPage] = []
        for node in test.nodes.compactMap(\.self) { pages.append(try await node.units()) }
        return pages.allSatisfy { $0 == pages[0] }
    }

    private static func watermark(_ node: CoordinatedNode) -> Int64 {
        node.watermarks.watermark(table: ReplicaWorld.table, range: .wholeRing)
    }

    /// One row of 12 cells with 50 KB each, written cell by cell: the commit log takes 128 KiB at once.
    private static func putLargeRow(_ clustering: String, on node: CoordinatedNode) async throws {
        let (key, name): ([UInt8], [UInt8]) = (Array("k".utf8), Array(clustering.utf8))
        for column in 1...12 as ClosedRange<UInt16> {
            let value = [UInt8](repeating: UInt8(column), count: 50_000)
            var writer = ByteWriter()
            var mutation = MutationWriter(
                table: ReplicaWorld.table, token: Token(ofKey: key.span.bytes), key: key.span.bytes, to: &writer)
            mutation.beginRows(&writer)
            let start: Int = mutation.beginRow(clustering: name.span.bytes, to: &writer)
            let timestamp = Int64(column)
            var row = RowWriter(marker: RowMarker(timestamp: 1), baseTimestamp: 1, deletion: .none, to: &writer)
            row.live(column: column, timestamp: timestamp, value: value.span.bytes, to: &writer)
            row.finish(&writer)
            mutation.endBody(start, &writer)
            mutation.beginRanges(&writer)
            mutation.finish(&writer)
            try await node.put(writer.array())
        }
    }

    /// One replica has a cell's old tombstone, one its value and one neither, so the first and the last hash alike.
    @Test(arguments: 0..<3) func aTombstonePastItsGraceReachesEveryReplica(_ coordinator: Int) throws {
        try CoordinatedWorld(seed: 1).run { test in
            _ = try await test.nodes[0]?.repair()
            try await RepairSafetyTests.put([.row("r", value: "secret")], at: 1, seconds: 1, on: [1], test)
            // A row marker alone.
            var writer = ByteWriter()
            let (key, name): ([UInt8], [UInt8]) = (Array("k".utf8), Array("r".utf8))
            var mutation = MutationWriter(
                table: ReplicaWorld.table, token: Token(ofKey: key.span.bytes), key: key.span.bytes, to: &writer)
            mutation.beginRows(&writer)
            let start: Int = mutation.beginRow(clustering: name.span.bytes, to: &writer)
            RowWriter(marker: RowMarker(timestamp: 1), baseTimestamp: 1, deletion: .none, to: &writer).finish(&writer)
            mutation.endBody(start, &writer)
            mutation.beginRanges(&writer)
            mutation.finish(&writer)
            for node in test.nodes { try await node?.put(writer.array()) }
            try await RepairSafetyTests.put([.deleteCell("r")], at: 2, seconds: 1, on: [0], test)
            #expect(try await #require(test.nodes[coordinator]).repair().state == .completed)
            #expect(try await RepairSafetyTests.areEqual(test))
        }
    }

    /// It covers no row now, but read repair may copy one behind the comparison. Below the watermark, the others have purged it.
    @Test(arguments: [false, true]) func anOldTombstoneIsSpreadUnlessAWatermarkCoversIt(isCovered: Bool) throws {
        try CoordinatedWorld(seed: 10).run { test in
            let node: CoordinatedNode = try #require(test.nodes[0])
            for node in test.nodes { try await node?.engine.setPurgeRule { _ in { _, _ in .min } } }
            if isCovered { _ = try await node.repair() }
            try await RepairSafetyTests.put([.deletePartition], at: 2, seconds: 1, on: [0], test)
            #expect(try await node.repair().unverifiedRangeCount == 0)
            #expect(try await RepairSafetyTests.areEqual(test) == !isCovered)
        }
    }

    /// The write reaches the last replica between the comparison of its row and the fetch.
    @Test func aWriteInFlightDoesNotKeepARangeUnverified() throws {
        try CoordinatedWorld(seed: 13).run { test in
            let node: CoordinatedNode = try #require(test.nodes[0])
            let (key, write): ([UInt8], [UInt8]) = (Array("k".utf8), ReplicaWorld.mutation("k", "v", at: 1))
            let token = Token(ofKey: key.span.bytes)
            for index in 1...2 { try await test.nodes[index]?.put(write) }
            let plan = try node.plan(RepairOptions(keyspace: "ks"), [CoordinatedNode.repairTable(ReplicaWorld.table)])
            let target: RepairTarget = try #require(plan.targets.first { $0.range.tokens?.contains(token) == true })
            let loop: any Loop = node.host.loops[0]
            let cut: Int64? = try await LoopWork<Int64?, any Error>("repair", on: loop, of: node.host) {
                let session = RepairSession([target], RepairStrategy(), messenger: node.messages, host: node.host)
                session.progress = { _, counts, _ in #expect(counts.rowsStreamed == 0) }
                session.foundDifferences = { _, _ in
                    _ = LoopWork<Void, any Error>("write", on: loop, of: node.host) { try await node.put(write) }
                }
                return try await session.cut()
            }.value()
            #expect(cut != nil)
            #expect(try await RepairSafetyTests.areEqual(test))
        }
    }

    @Test func aCompactionFollowsWatermarksDownButNotUp() throws {
        try CoordinatedWorld(seed: 11).run { test in
            let watermarks: RepairWatermarks = try #require(test.nodes[0]).watermarks
            let (table, tokens) = (ReplicaWorld.table, Token(1)...Token(1))
            watermarks.note(table, tokens, repairedAtSeconds: 100)
            let start: PurgeStart = try #require(
                TombstonePurge(mode: .repair, graceSeconds: 0).start(table, watermarks, nowSeconds: 1_000))
            watermarks.note(table, tokens, repairedAtSeconds: 900)
            #expect(start(tokens, 1_000) == 100)
            watermarks.forget(table)
            #expect(start(tokens, 1_000) == .min)
        }
    }

    /// A preview of the same range runs between the repair's comparison and its mark.
    @Test(arguments: [false, true]) func aSecondCutDoesNotHideAStreamFromARunningRepair(hasStreamed: Bool) throws {
        try CoordinatedWorld(seed: 12).run { test in
            let node: CoordinatedNode = try #require(test.nodes[0])
            let table: RepairTable = CoordinatedNode.repairTable(ReplicaWorld.table)
            let target: RepairTarget = try #require(try node.plan(RepairOptions(keyspace: "ks"), [table]).targets.first)
            let scope = RepairScope(table: table.id, tokens: try #require(target.range.tokens))
            let answer: [UInt8] = try await LoopWork<[UInt8], any Error>("mark", on: node.host.loops[0], of: node.host)
            {
                func ask(_ verb: Verb, _ body: [UInt8]) async throws -> [UInt8] {
                    try await node.messages.request(verb, body, to: node.id, timeout: .seconds(5))
                }
                _ = try await ask(.repairCut, CutRequest(scope: scope, extent: .range).encoded())
                if hasStreamed {
                    node.watermarks.holds.begin(table.id)
                    node.watermarks.holds.end(table.id)
                }
                var strategy = RepairStrategy()
                strategy.isPreview = true
                try await RepairSession([target], strategy, messenger: node.messages, host: node.host).cut()
                let mark = RepairMark(scope: scope, watermarkSeconds: 1, cutSeconds: 2, owners: target.replicas)
                return try await ask(.repairMark, mark.encoded())
            }.value()
            #expect(answer == [hasStreamed ? 2 : 1])
        }
    }

    @Test func whatARepairVouchesForSurvivesAPowerLossWithoutDurableWrites() throws {
        try CoordinatedWorld(seed: 2).run { test in
            try await RepairSafetyTests.put([.row("r", value: "v")], at: 1, seconds: 1, on: [0, 1, 2], test)
            try await test.nodes[2]?.engine.setLogged(false, table: ReplicaWorld.table)
            try await RepairSafetyTests.put([.deletePartition], at: 2, seconds: test.nowSeconds, on: [0, 1], test)
            let node: CoordinatedNode = try #require(test.nodes[0])
            #expect(try await node.repair().state == .completed)
            #expect(RepairSafetyTests.watermark(node) > TokenTimeMap.never)
            test.crash(2)
            try await test.restart(2)
            #expect(try await RepairSafetyTests.areEqual(test))
        }
    }

    @Test func aReplicaDoesNotVouchForARepairWhoseCutItHasNotSeen() throws {
        try CoordinatedWorld(seed: 3).run { test in
            let (node, other) = (try #require(test.nodes[0]), try #require(test.nodes[1]))
            let mark = RepairMark(
                scope: RepairScope(table: ReplicaWorld.table, tokens: Token(1)...Token(2)), watermarkSeconds: 1,
                cutSeconds: 2, owners: test.members.map(\.id))
            let answer: [UInt8] = try await LoopWork("mark", on: node.host.loops[0], of: node.host) {
                try await node.messages.request(.repairMark, mark.encoded(), to: other.id, timeout: .seconds(5))
            }.value()
            #expect(answer == [2])
            #expect(
                other.watermarks.watermark(table: ReplicaWorld.table, tokens: mark.scope.tokens) == TokenTimeMap.never)
        }
    }

    /// With the smaller limit no row fits into one answer.
    @Test(arguments: [24 << 20, 700_000, 100_000]) func rowsLargerThanTheCommitLogTakesAreRepaired(_ limit: Int) throws
    {
        try CoordinatedWorld(seed: 4).run { test in
            let node: CoordinatedNode = try #require(test.nodes[0])
            RepairReplica(
                node: node.replica, engine: node.engine, watermarks: node.watermarks, host: node.host,
                fragmentByteLimit: limit
            ) { _, _ in nil }.register(on: node.messages)
            for row in ["a", "b", "c"] { try await RepairSafetyTests.putLargeRow(row, on: node) }
            try await RepairSafetyTests.put(
                [.setStatic("s"), .deleteRange("x", "y"), .deletePartition], at: 0, seconds: test.nowSeconds, on: [0],
                test)
            let report: RepairReport = try await #require(test.nodes[1]).repair()
            #expect(report.failures == [])
            #expect(try await RepairSafetyTests.areEqual(test))
        }
    }

    @Test func anImportHoldsTombstonesOnEveryNodeUntilItEnds() throws {
        try CoordinatedWorld(seed: 5).run { test in
            let node: CoordinatedNode = try #require(test.nodes[0])
            func held() -> [Bool] {
                test.nodes.map { $0?.watermarks.holds.isHeld(ReplicaWorld.table, nowSeconds: test.nowSeconds) == true }
            }
            _ = try await node.repair()
            let peers: [NodeID] = test.members.dropFirst().map(\.id)
            let hold = ImportHold(
                ReplicaWorld.table, watermarks: node.watermarks, messenger: node.messages, host: node.host
            ) { peers }
            try await LoopWork("begin", on: node.host.loops[0], of: node.host) { try await hold.begin() }.value()
            test.crash(2)
            try await test.restart(2)
            #expect(held() == [true, true, true])
            await test.pause(.seconds(4 * PurgeHolds.leaseSeconds))
            #expect(held() == [true, true, true])
            let report: RepairReport = try await node.repair()
            #expect(report.unverifiedRangeCount == report.rangeCount)
            #expect(test.nodes.allSatisfy { $0.map(RepairSafetyTests.watermark) == TokenTimeMap.never })
            try await LoopWork<Void, any Error>("end", on: node.host.loops[0], of: node.host) { await hold.end() }
                .value()
            #expect(held() == [false, false, false])
        }
    }

    /// The import ends between two ranges of one repair, which share a cut that is older than its rows.
    @Test func aCutFromBeforeTheEndOfAnImportVerifiesNothing() throws {
        try CoordinatedWorld(seed: 9).run { test in
            let node: CoordinatedNode = try #require(test.nodes[0])
            let table: RepairTable = CoordinatedNode.repairTable(ReplicaWorld.table)
            let target: RepairTarget = try #require(try node.plan(RepairOptions(keyspace: "ks"), [table]).targets.first)
            let cuts = RepairFlushTimes()
            let results: [Int64?] = try await LoopWork<[Int64?], any Error>(
                "repair", on: node.host.loops[0], of: node.host
            ) {
                func repair() async throws -> Int64? {
                    try await RepairSession(
                        [target], RepairStrategy(), messenger: node.messages, host: node.host, cuts: cuts
                    ).cut()
                }
                let first: Int64? = try await repair()
                try await node.host.time.sleep(for: .seconds(3))
                let hold = ImportHold(table.id, watermarks: node.watermarks, messenger: node.messages, host: node.host)
                { [] }
                try await hold.begin()
                await hold.end()
                return [first, try await repair()]
            }.value()
            #expect(results.map { $0 != nil } == [true, false])
        }
    }

    @Test func theEndOfAnImportKeepsAnotherLeaseFromBeforeARestart() throws {
        try CoordinatedWorld(seed: 6).run { test in
            let node: CoordinatedNode = try #require(test.nodes[0])
            let peer: NodeID = test.members[1].id
            let holds: [ImportHold] = (0..<2).map { _ in
                ImportHold(ReplicaWorld.table, watermarks: node.watermarks, messenger: node.messages, host: node.host) {
                    [peer]
                }
            }
            for hold in holds {
                try await LoopWork("begin", on: node.host.loops[0], of: node.host) { try await hold.begin() }.value()
            }
            test.crash(1)
            try await test.restart(1)
            await test.pause(.seconds(5))
            let restarted: PurgeHolds = try #require(test.nodes[1]).watermarks.holds
            try await LoopWork<Void, any Error>("end", on: node.host.loops[0], of: node.host) { await holds[0].end() }
                .value()
            #expect(restarted.isHeld(ReplicaWorld.table, nowSeconds: test.nowSeconds))
            test.kill(0)
            await test.pause(.seconds(PurgeHolds.leaseSeconds))
            #expect(!restarted.isHeld(ReplicaWorld.table, nowSeconds: test.nowSeconds))
        }
    }

    @Test func theHoldOfAnImportWhoseNodeDiedExpires() throws {
        try CoordinatedWorld(seed: 6).run { test in
            let (node, other) = (try #require(test.nodes[0]), try #require(test.nodes[1]))
            let hold = ImportHold(
                ReplicaWorld.table, watermarks: node.watermarks, messenger: node.messages, host: node.host
            ) { [other.id] }
            try await LoopWork("begin", on: node.host.loops[0], of: node.host) { try await hold.begin() }.value()
            test.kill(0)
            await test.pause(.seconds(PurgeHolds.leaseSeconds - 5))
            #expect(other.watermarks.holds.isHeld(ReplicaWorld.table, nowSeconds: test.nowSeconds))
            await test.pause(.seconds(10))
            #expect(!other.watermarks.holds.isHeld(ReplicaWorld.table, nowSeconds: test.nowSeconds))
        }
    }

    @Test(arguments: [TombstonePurge.Mode.repair, .timeout, .immediate])
    func aPendingReplicaPurgesNothingInItsNewRanges(_ mode: TombstonePurge.Mode) throws {
        try CoordinatedWorld(seed: 7).run { test in
            let node: CoordinatedNode = try #require(test.nodes[0])
            let ranges = ReplicaRanges(shared: .none, pending: TokenRanges([Token(10)...Token(20)]))
            let start: PurgeStart = try #require(
                TombstonePurge(mode: mode, graceSeconds: 0).start(
                    ReplicaWorld.table, node.watermarks, in: ranges, nowSeconds: 1_000))
            #expect(start(Token(15)...Token(15), 1_000) == .min)
            #expect(start(Token(0)...Token(30), 1_000) == .min)
            #expect(start(Token(21)...Token(30), 1_000) >= 1_000)
        }
    }

    @Test(arguments: [120, 200, 1_000]) func aSplitMutationHasTheSameEffectAndItsPiecesFit(_ limit: Int) throws {
        try CoordinatedWorld(seed: 8).run { test in
            let rows: [RepairChange.Kind] = (0..<40).map {
                .row("r\($0)", value: String(repeating: "v", count: $0), ttl: 9_000)
            }
            let ranges: [RepairChange.Kind] = (0..<9).map { .deleteRange("x\($0)", "x\($0)z") }
            let whole: [UInt8] = RepairChange(
                key: "k", kinds: rows + ranges + [.setStatic("s"), .deleteRow("y")], timestamp: 5,
                nowSeconds: test.nowSeconds
            ).encoded()
            let pieces: [[UInt8]] = try MutationSplitter.split(whole, byteLimit: limit)
            #expect(pieces.count > 1 && pieces.allSatisfy { $0.count <= limit })
            for index in 0...1 { try await test.nodes[index]?.put(whole) }
            for piece in pieces { try await test.nodes[2]?.put(piece) }
            #expect(try await RepairSafetyTests.areEqual(test))
        }
    }
}

extension RepairSession {
    /// Runs a session of one range.
    @discardableResult
    fileprivate func cut() async throws -> Int64? {
        var outcomes: [Outcome] = []
        _ = await run { outcomes += $0.map(\.outcome) }
        return try #require(outcomes.first).get()
    }
}
