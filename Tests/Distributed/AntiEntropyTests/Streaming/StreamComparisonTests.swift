import Cluster
import DataModel
import Environment
import Primitives
import SimulatedHost
import Storage
import Testing

@testable import AntiEntropy
@testable import Coordination
@testable import CoordinationTests

/// A node fetches only what it lacks, and ends with what a full copy would give it.
@Suite struct StreamComparisonTests {
    private static func randomChange(_ generator: inout SeededGenerator, now: Int64) -> RepairChange {
        let number = generator.below(90)
        let (row, value) = ("r\(100 + number)", "v\(generator.next())")
        var timestamp = Int64(1 + generator.below(1_000_000))
        let kind: RepairChange.Kind
        switch generator.below(40) {
        case 24...:
            let column = UInt16(10 + generator.below(9))
            kind = .cell(
                "r10\(number % 3)", column: column, path: column > 16 ? [UInt8(number % 5)] : [],
                value: generator.oneIn(4) ? nil : String(repeating: value, count: 1 + generator.below(10)))
        case 0: (kind, timestamp) = (.deletePartition, timestamp / 3)
        case 1: kind = .deleteRange(row, "r\(101 + number + generator.below(9))")
        case 2, 3: kind = .deleteRow(row)
        case 4: kind = .deleteCell(row)
        case 5, 6: kind = .setStatic(value)
        case 7, 8: kind = .row(row, value: value, ttl: 100_000)
        case 9: kind = .counted("c\(number % 3)", node: UInt64(number % 2), clock: timestamp, count: timestamp)
        case 10: kind = .row(row, value: String(repeating: value, count: 300))
        default: kind = .row(row, value: value)
        }
        var key = "key\(generator.below(generator.oneIn(2) ? 3 : 120))"
        if case .counted = kind { key += " counted" }
        return RepairChange(key: key, kinds: [kind], timestamp: timestamp, nowSeconds: generator.oneIn(2) ? 1 : now)
    }

    @Test(arguments: 0..<24) func theDifferencesGiveWhatAFullCopyGives(seed: UInt64) throws {
        let test = StreamWorld(seed: seed)
        test.settings.pageUnitCount = [1, 7, 150, 1_000][Int(seed % 4)]
        test.settings.entireSSTableByteCount = seed % 3 == 0 ? 0 : .max
        try test.run(shards: (0..<4).map { _ in 1 + test.generator.below(3) }) { test in
            let (target, control) = (test.nodes[2], test.nodes[3])
            for _ in 0..<2 {
                let changes = (0..<300).map { _ in Self.randomChange(&test.generator, now: target.host.time.wallSeconds)
                }
                for index in 0..<3 {
                    let share = [0.2, 0.9, 0.99, 0.99][test.generator.below(4)]
                    let kept = changes.filter { _ in test.generator.chance(share) }
                    try await test.nodes[index].store(kept)
                    if index == 2 { try await control.store(kept) }
                    if test.generator.oneIn(2) { try await test.nodes[index].repairHash() }
                }
            }
            let stripes = TokenRanges(
                (0..<200).map { Token(ordinal: $0 << 56 + 1)...Token(ordinal: $0 << 56 + 3 << 54) })
            let ranges: TokenRanges = seed % 5 == 0 ? stripes : .wholeRing
            for source in test.nodes[..<2] {
                _ = try await control.receiver.salvage(
                    StreamWorld.table, ranges, from: source.id, title: "", duplicates: .all)
            }
            #expect(test.requestCounts[.streamHashes] == nil)
            test.lossRate = seed % 3 == 1 ? 20 : 0
            var restartCount = 0
            test.watch = { _, node in
                guard restartCount < 5, test.generator.oneIn(20) else { return }
                restartCount += 1
                node.makeStreams()
            }
            try await target.receiver.pull(test.pull(ranges.ranges, sources: [0, 1])) { _, _ in }
            #expect(try await target.repairHash() == control.repairHash())
            #expect(try await target.rows() == control.rows())
            #expect(target.receivedRowCount < control.receivedRowCount)
        }
    }

    @Test(arguments: ["inserts", "updates", "time series"]) func aSmallLossCostsLittle(of kind: String) throws {
        let test = StreamWorld(seed: 1)
        test.settings.pageUnitCount = 3_000
        try test.run(shards: [1, 3, 2]) { test in
            let (kept, lost) =
                kind == "time series"
                ? (test.partitions(0..<20, rows: 0..<398), test.partitions(0..<20, rows: 398..<400))
                : (test.partitions(0..<8_000), test.partitions(kind == "updates" ? 0..<40 : 8_000..<8_040, at: 20))
            for node in test.nodes { try await node.store(kept) }
            for node in test.nodes[..<2] { try await node.store(lost) }
            let target = test.nodes[2]
            let size = try await target.storedByteCount()
            try await target.engine.markIncomplete(.all, tables: [StreamWorld.table], .lost)
            for source in test.nodes[..<2] {
                _ = try await target.receiver.salvage(StreamWorld.table, .all, from: source.id, title: "")
            }
            #expect(target.receivedRowCount == 40)
            #expect(test.wireByteCount < size * 3 / 100)
            #expect(target.receiver.progress().allSatisfy { $0.byteCount > 0 })
            #expect(try await test.pullToLast() < size / 200)
        }
    }

    @Test(arguments: ["small", nil]) func aDifferenceInEveryRowDoesNotCostItsLargeValues(value: String?) throws {
        try StreamWorld(seed: 1).run(shards: [1, 2]) { test in
            let rows = test.partitions(0..<100, byteCount: 8_000)
            for node in test.nodes { try await node.store(rows) }
            try await test.nodes[0].store(
                rows.map {
                    RepairChange(
                        key: $0.key, kinds: [.cell("r10000", column: 10, value: value)], timestamp: 20, nowSeconds: 1)
                })
            #expect(try await test.pullToLast() < 24_000)
            #expect(try await test.nodes[1].repairHash() == test.nodes[0].repairHash())
        }
    }

    /// The values are in chunks, and one block has all rows, so the index tells nothing about the size of a range.
    @Test(arguments: [false, true]) func narrowRangesOfLargeRowsAreNotStoredTwice(isResumable: Bool) throws {
        try StreamWorld(seed: 1).run(shards: [1, 1]) { test in
            let rows = test.partitions(0..<40, byteCount: 100 << 10)
            for node in test.nodes { try await node.store(rows) }
            let size = try await test.nodes[1].storedByteCount()
            for index in 0..<16 as Range<UInt64> {
                let tokens = Token(ordinal: index << 60 + 1)...Token(ordinal: index << 60 + 15 << 56)
                var pull = test.pull(TokenRanges([tokens]).ranges)
                pull.isResumable = isResumable
                try await test.nodes[1].receiver.pull(pull) { _, _ in }
            }
            #expect(try await test.nodes[1].storedByteCount() == size)
        }
    }

    @Test func aRowThatOutlastsTheRequestTimeoutArrivesInPieces() throws {
        let test = StreamWorld(seed: 1)
        (test.settings.bytesPerSecond, test.settings.entireSSTableByteCount) = (4_096, .max)
        try test.run(shards: [1, 1]) { test in
            try await test.nodes[0].store(test.partitions(0..<1, byteCount: 80_000))
            try await test.pullToLast()
            #expect(try await test.nodes[1].rows().count == 1 && test.requestCounts[.streamRows, default: 0] > 4)
        }
    }

    @Test func oneMissingElementDoesNotCostItsCollection() throws {
        try StreamWorld(seed: 1).run(shards: [1, 1]) { test in
            let elements = (0..<250).map { (path: UInt8) in
                RepairChange(
                    key: "key",
                    kinds: [.cell("r", column: 10, path: [path], value: String(repeating: "v", count: 1_000))],
                    timestamp: 20, nowSeconds: 1)
            }
            try await test.nodes[0].store(elements)
            try await test.nodes[1].store(elements.dropLast())
            #expect(try await test.pullToLast() < 15_000)
            #expect(try await test.nodes[1].repairHash() == test.nodes[0].repairHash())
        }
    }

    @Test func equalRepairedRangesAreNotRead() throws {
        try StreamWorld(seed: 2).run(shards: [3, 2]) { test in
            let changes = test.partitions(0..<300)
            for node in test.nodes {
                try await node.store(changes)
                try await node.repairHash()
            }
            try await test.pullToLast()
            #expect(test.requestCounts[.streamHashes] == nil && test.requestCounts[.streamRows] == nil)
            try await test.nodes[0].write(500)
            try await test.pullToLast()
            #expect(test.nodes[1].receivedRowCount == 1)
        }
    }

    @Test func aTombstoneThatCachedLeavesOmitStillShadowsTheRowOfAnotherSource() throws {
        try StreamWorld(seed: 3).run(shards: [1, 1, 1]) { test in
            let changes = test.partitions(1..<50)
            try await test.nodes[0].store([
                RepairChange(key: "key0", kinds: [.deletePartition], timestamp: 20, nowSeconds: 1)
            ])
            try await test.nodes[1].store(test.partitions(0..<1))
            for node in test.nodes {
                try await node.store(changes)
                try await node.repairHash(purgeSeconds: 100)
            }
            try await test.pullToLast()
            #expect(try await test.nodes[2].rows().count == 49)
        }
    }

    @Test(arguments: [false, true]) func aCorruptReceiverFetchesWhatItCannotRead(isKnown: Bool) throws {
        try StreamWorld(seed: 4).run(shards: [1, 1]) { test in
            let (changes, target) = (test.partitions(0..<1_500), test.nodes[1])
            for node in test.nodes {
                try await node.store(changes)
                if isKnown { try await node.repairHash() }
            }
            let paths = try await target.engine.files(of: StreamWorld.table, holding: StreamWorld.token("key0"))
            let file = try await target.host.disk.open(try #require(paths.first), .update)
            try await file.write([UInt8](repeating: 0x55, count: 8), at: file.byteCount / 3)
            await file.close()
            if isKnown { _ = try await target.engine.verify(table: StreamWorld.table) }
            try await test.pullToLast()
            try await target.engine.acceptLoss(try #require(target.engine.health.quarantinedSSTables.first))
            #expect(try await target.rows().count == 1_500)
            #expect(target.receivedRowCount < 500)
        }
    }

    @Test func rangesThatAreHeldAreNotFetchedAgainBesideEmptyOnes() throws {
        let test = StreamWorld(seed: 5)
        test.settings.pageUnitCount = 200
        try test.run(shards: [2, 3]) { test in
            let changes = test.partitions(0..<2_000)
            let held = changes.filter { StreamWorld.token($0.key) < Token(1 << 60) }
            try await test.nodes[0].store(changes)
            try await test.nodes[1].store(held)
            try await test.pullToLast()
            #expect(try await test.nodes[1].rows().count == 2_000)
            #expect(test.nodes[1].receivedRowCount <= 2_000 - held.count + 20)
            #expect(try await test.nodes[1].engine.statistics(of: StreamWorld.table).sstableCount <= 5)
        }
    }

    @Test func aTruncationDuringAComparisonRestartsIt() throws {
        let test = StreamWorld(seed: 6)
        test.settings.pageUnitCount = 10
        try test.run(shards: [1, 1]) { test in
            let changes = test.partitions(0..<100)
            for node in test.nodes { try await node.store(changes) }
            test.watch = { verb, _ in
                guard verb == .streamHashes, test.requestCounts[verb] == 5 else { return }
                try? await test.nodes[1].engine.truncate(id: StreamWorld.table)
            }
            try await test.pullToLast()
            #expect(try await test.nodes[1].rows().count == 100)
            #expect(test.requestCounts[.streamOpen] == 2)
        }
    }

    @Test func theThrottleLimitsHashing() throws {
        let test = StreamWorld(seed: 7)
        (test.settings.pageUnitCount, test.settings.bytesPerSecond) = (10, 1_000)
        try test.run(shards: [1, 1]) { test in
            let changes = test.partitions(0..<40, byteCount: 8_000)
            for node in test.nodes { try await node.store(changes) }
            let start = test.nodes[0].host.time.wallSeconds
            try await test.pullToLast()
            #expect((14...30).contains(test.nodes[0].host.time.wallSeconds - start))
        }
    }

    @Test func anOlderSourceIsCopiedAndProvesNothing() throws {
        try StreamWorld(seed: 8).run(shards: [1, 2]) { test in
            let changes = test.partitions(0..<50)
            for node in test.nodes { try await node.store(changes) }
            test.nodes[0].refuseComparisons()
            try await test.pullToLast()
            #expect(
                try await test.nodes[1].receiver.surplus(
                    StreamWorld.table, .all, over: StreamWorld.id(0), upTo: 1, title: "") == Surplus(allOf: .all))
            #expect(test.nodes[1].receivedRowCount == 50)
        }
    }

    @Test(arguments: [2, 1_000], [0, 700]) func theSurplusIsOldLiveDataThatTheSourceLacks(
        pageUnitCount: Int, sharedCount: Int
    ) throws {
        let test = StreamWorld(seed: 9)
        test.settings.pageUnitCount = pageUnitCount
        try test.run(shards: [3, 2]) { test in
            let (source, target, shared) = (test.nodes[0], test.nodes[1], test.partitions(0..<sharedCount))
            try await source.store(shared + test.partitions(900..<(900 + sharedCount / 100)))
            let kinds: [RepairChange.Kind] = [
                .setStatic("s"), .row("x", value: "v"), .deleteRow("x"), .row("x", value: "v", ttl: 1),
                .deleteRange("x", "y"),
            ]
            let extra = kinds.enumerated().map {
                RepairChange(key: "key\($0)", kinds: [$1], timestamp: 15, nowSeconds: 1)
            }
            try await target.store(shared + extra + test.partitions(10..<11, rows: 1..<30, at: 16))
            try await target.write(800)
            func surplus() async throws -> Surplus {
                try await target.receiver.surplus(StreamWorld.table, .all, over: source.id, upTo: 15, title: "")
            }
            #expect(
                try await surplus().tokens
                    == TokenRanges(["key0", "key1", "key800"].map(StreamWorld.token).map { $0...$0 }))
            #expect(target.receivedRowCount == 0)
            try await source.engine.markIncomplete(.all, tables: [StreamWorld.table], .lost)
            await #expect(throws: StreamFailure.self) { try await surplus() }
        }
    }

    @Test func manySingleTokensAreCopiedInFewRequests() throws {
        let test = StreamWorld(seed: 10)
        test.settings.chunkByteCount = 1 << 20
        try test.run(shards: [2, 1]) { test in
            let changes = test.partitions(0..<1_500)
            for node in test.nodes { try await node.store(changes) }
            let tokens = TokenRanges(changes[..<1_100].map { StreamWorld.token($0.key) }.map { $0...$0 })
            _ = try await test.nodes[1].receiver.salvage(
                StreamWorld.table, tokens, from: StreamWorld.id(0), title: "", duplicates: .all)
            #expect(test.nodes[1].receivedRowCount == 1_100)
            #expect(test.requestCounts[.streamRows, default: 0] < 8)
        }
    }

    @Test func coarseningClosesTheNarrowestGaps() {
        let points = TokenRanges([1, 4, 100, 200, 205].map { Token($0)...Token($0) })
        #expect(TokenRanges.none.coarseUnion(points, runLimit: 5) == points)
        #expect(
            TokenRanges.none.coarseUnion(points, runLimit: 3).runs == [
                Token(1)...Token(4), Token(100)...Token(100), Token(200)...Token(205),
            ])
    }

    @Test func aSketchGivesTheDifferenceOrNothing() {
        var generator = SeededGenerator(seed: 1)
        let hashes = (0..<1_000).map { _ in generator.next() }
        let (left, right) = (Array(hashes[50...]), Array(hashes[..<950]))
        let found = HashSketch(left, cellCount: HashSketch.cellCount(forDifferences: 100)).difference(from: right)
        #expect(found?.sorted() == (hashes[..<50] + hashes[950...]).sorted())
        for count in [0, 64] { #expect(HashSketch(left, cellCount: count).difference(from: right) == nil) }
    }

    @Test(arguments: [Verb.streamSize, .streamLeaves, .streamHashes]) func truncatedMessagesFailTheStream(verb: Verb)
        throws
    {
        try StreamWorld(seed: 11).run(shards: [1, 1]) { test in
            for node in test.nodes { try await node.store(test.partitions(0..<20)) }
            try await test.nodes[1].repairHash()
            let handler = try #require(test.nodes[0].handlers[verb])
            test.nodes[0].handlers[verb] = { message in
                for count in message.body.indices {
                    let cut = IncomingMessage(verb: verb, sender: message.sender, body: Array(message.body[..<count]))
                    await #expect(throws: Refusal.self) { try await handler(cut) }
                }
                return try await handler(message).dropLast()
            }
            let failure = await #expect(throws: StreamFailure.self) { try await test.pullToLast() }
            #expect(failure?.description.contains("corrupt") == true)
        }
    }
}
