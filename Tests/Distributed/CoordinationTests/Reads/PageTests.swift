import Coordination
import DataModel
import Primitives
import Storage
import Testing

/// Pages of replicas: made, sent, merged, compared.
@Suite struct PageTests {
    private static let table = UUID(high: 7, low: 9)
    private static let seeds: [UInt64] = Array(1...60)

    @Test(arguments: seeds) func pagesOfSeveralReplicasMergeToWhatOneReplicaWithAllWritesHas(seed: UInt64) async throws
    {
        var random = SeededGenerator(seed: seed)
        let world = RandomReplicas(&random, replicaCount: 3, mutationCount: 60)
        let isReversed: Bool = random.next() % 2 == 0
        let whole = try await rows(of: world.everything, isReversed: isReversed)
        let rowLimit = Int(random.next() % 7) + 1
        var merged: [String] = []
        var command = ReadCommand(partitions: .all, isReversed: isReversed)
        while true {
            var pages: [ReadPage] = []
            for replica in world.replicas { pages.append(try await page(of: replica, command, rowLimit: rowLimit)) }
            let limit: ReadMark? = ReadMark.earliest(pages.map(\.covered), isReversed: isReversed)
            let sources = pages.map { FragmentCursor($0.fragments, limit: limit, isReversed: isReversed) }
            merged += try await rows(of: ReadCursor(sources: sources, isReversed: isReversed))
            guard let limit else { break }
            command = command.after(limit)
        }
        #expect(RandomReplicas.live(merged) == RandomReplicas.live(whole), "seed \(seed)")
    }

    @Test(arguments: seeds) func repairsMakeReplicasEqual(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed &+ 1_000)
        let world = RandomReplicas(&random, replicaCount: 3, mutationCount: 40)
        let command = ReadCommand(partitions: .all)
        var pages: [ReadPage] = []
        for replica in world.replicas { pages.append(try await page(of: replica, command, rowLimit: 1_000)) }
        let repairs = try PageRepair.repairs(of: pages, upTo: nil, table: PageTests.table, isReversed: false)
        for (replica, mutations) in zip(world.replicas, repairs) {
            for mutation in mutations {
                let bytes: [UInt8] = mutation
                try replica.apply(bytes.span.bytes)
            }
        }
        var digests: Set<PageDigest> = []
        for replica in world.replicas {
            let after = try await page(of: replica, command, rowLimit: 1_000)
            digests.insert(after.digest)
        }
        #expect(digests.count == 1, "seed \(seed)")
        let first = try await rows(of: world.replicas[0], isReversed: false)
        let all = try await rows(of: world.everything, isReversed: false)
        #expect(RandomReplicas.live(first) == RandomReplicas.live(all), "seed \(seed)")
    }

    @Test(arguments: seeds) func aDigestIsThatOfThePageAndEndsWhereItEnds(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        let memtable: Memtable = RandomReplicas(&random, replicaCount: 1, mutationCount: 60).everything
        var request = PageRequest(
            table: PageTests.table, command: ReadCommand(partitions: .all), nowSeconds: 100, graceStart: .min,
            rowLimit: 1_000, byteLimit: 1 + random.below(800))
        request.omitsDeadRows = random.oneIn(2)
        var pages: [ReadPage] = []
        for isDigest in [false, true] {
            request.isDigest = isDigest
            let writer = PageWriter(request)
            let cursor = ReadCursor(sources: [memtable.makeCursor(request.command)], isReversed: false)
            while try writer.fill(from: cursor, stepLimit: isDigest ? 1 : 1_000) != .finished {}
            pages.append(writer.page())
        }
        #expect(pages[0].withoutData == pages[1], "seed \(seed)")
    }

    /// Rows that two sources have are merged one by one; those of one source come by the batch.
    @Test(arguments: 1...12 as ClosedRange<UInt64>) func aPageIsTheSameHoweverItsRowsCome(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let memtable = Memtable(table: PageTests.table)
        for row: UInt8 in 0..<200 {
            let mutation: [UInt8] =
                random.oneIn(15)
                ? RandomReplicas.rowTombstone(key: 1 + row / 120, row: row, timestamp: 5, seconds: 50)
                : RandomReplicas.cell(key: 1 + row / 120, row: row, timestamp: 5, value: row)
            try memtable.apply(mutation.span.bytes)
        }
        let command = ReadCommand(partitions: .all, isReversed: seed % 2 == 0)
        var request = PageRequest(
            table: PageTests.table, command: command, nowSeconds: 100, graceStart: 0, rowLimit: 60 + random.below(200),
            byteLimit: 2_000 + random.below(6_000))
        request.omitsDeadRows = seed % 4 < 2
        let writers: [PageWriter] = try [1, 2].map { count in
            let writer = PageWriter(request)
            let cursor = ReadCursor(
                sources: (0..<count).map { _ in memtable.makeCursor(command) }, isReversed: command.isReversed)
            while try writer.fill(from: cursor, stepLimit: 10) != .finished {}
            return writer
        }
        #expect(writers[0].page() == writers[1].page(), "seed \(seed)")
        #expect(writers[0].stepCount < writers[1].stepCount)
    }

    /// So it is with partitions of one row, between which there are others.
    @Test(arguments: 1...24 as ClosedRange<UInt64>) func aPageIsTheSameHoweverItsPartitionsCome(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let memtable = Memtable(table: PageTests.table)
        for _ in 0..<120 {
            let (key, row) = (UInt8(random.below(256)), UInt8(random.below(2)))
            let mutation: [UInt8] =
                random.oneIn(15)
                ? RandomReplicas.rowTombstone(key: key, row: row, timestamp: 5, seconds: 50)
                : RandomReplicas.cell(key: key, row: row, timestamp: 5, value: key, isDead: random.oneIn(15))
            try memtable.apply(mutation.span.bytes)
        }
        var request = PageRequest(
            table: PageTests.table, command: ReadCommand(partitions: .all), nowSeconds: 100, graceStart: 0,
            rowLimit: 40 + random.below(100), byteLimit: 3_000 + random.below(8_000), isDigest: seed % 3 == 0)
        request.omitsDeadRows = seed % 2 == 0
        let writers: [PageWriter] = try [1, 2].map { count in
            let writer = PageWriter(request)
            let cursor = ReadCursor(
                sources: (0..<count).map { _ in memtable.makeCursor(request.command) }, isReversed: false)
            while try writer.fill(from: cursor, stepLimit: 10) != .finished {}
            return writer
        }
        #expect(writers[0].page() == writers[1].page(), "seed \(seed)")
        #expect(writers[0].stepCount < writers[1].stepCount)
    }

    /// The next page may have more of the last one.
    @Test func partitionsOfAPageAreTakenByTheBatchButForTheLast() async throws {
        let memtable = Memtable(table: PageTests.table)
        for key: UInt8 in 1...5 {
            try memtable.apply(RandomReplicas.cell(key: key, row: 1, timestamp: 5, value: key).span.bytes)
        }
        let made = try await page(of: memtable, ReadCommand(partitions: .all), rowLimit: 4)
        let (cursor, batch) = (MergedPage(pages: [made], covered: made.covered).cursor(isReversed: false), RowBatch())
        try cursor.fill(batch, limit: 100, now: 100)
        #expect(batch.arePartitions && batch.rows.count == 3)
        let all: [String] = try await rows(of: memtable, isReversed: false)
        #expect(try await rows(of: cursor) == Array(all[6..<8]))
    }

    @Test func repairingEqualReplicasSendsNothing() async throws {
        var random = SeededGenerator(seed: 3)
        let world = RandomReplicas(&random, replicaCount: 1, mutationCount: 50)
        let one = try await page(of: world.replicas[0], ReadCommand(partitions: .all), rowLimit: 1_000)
        let repairs = try PageRepair.repairs(of: [one, one], upTo: nil, table: PageTests.table, isReversed: false)
        #expect(repairs == [[], []])
    }

    @Test func aTombstonePastItsGraceDoesNotChangeTheDigest() async throws {
        let clean = Memtable(table: PageTests.table)
        let other = Memtable(table: PageTests.table)
        try clean.apply(RandomReplicas.cell(key: 1, row: 1, timestamp: 5, value: 1).span.bytes)
        try other.apply(RandomReplicas.cell(key: 1, row: 1, timestamp: 5, value: 1).span.bytes)
        try other.apply(RandomReplicas.rowTombstone(key: 1, row: 2, timestamp: 5, seconds: 50).span.bytes)
        try other.apply(RandomReplicas.rowTombstone(key: 2, row: 2, timestamp: 5, seconds: 50).span.bytes)
        let command = ReadCommand(partitions: .all)
        let young = try await page(of: other, command, rowLimit: 10, graceStart: 50).digest
        let old = try await page(of: other, command, rowLimit: 10, graceStart: 51).digest
        let without = try await page(of: clean, command, rowLimit: 10, graceStart: 51).digest
        #expect(old == without)
        #expect(young != without)
    }

    @Test(arguments: seeds) func requestsAndPagesSurviveTheWire(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        let world = RandomReplicas(&random, replicaCount: 1, mutationCount: 20)
        let start = PartitionPosition.before(Token(Int64(bitPattern: random.next())), [1, 2])
        var command = ReadCommand(
            partitions: .range(start: start, end: .afterEverything), slices: [.everything, .row([3])],
            isReversed: random.next() % 2 == 0, columns: [1, 2, 9])
        command.firstPartitionSlices = random.next() % 2 == 0 ? [.row([9])] : nil
        var request = PageRequest(
            table: PageTests.table, command: command, nowSeconds: 12, graceStart: 3, rowLimit: 5, isDigest: true)
        request.partitionRowLimit = seed % 2 == 0 ? 2 : nil
        request.pushdown = Pushdown(columns: seed % 3 == 0 ? nil : [2, 9], statement: seed % 4 == 0 ? [] : [1, 2])
        var writer = ByteWriter()
        request.write(to: &writer)
        let read = try PageRequest(decoding: writer.span)
        #expect(read == request)

        let made = try await page(of: world.replicas[0], ReadCommand(partitions: .all), rowLimit: 4)
        var sent = ByteWriter()
        made.write(to: &sent)
        let received = try ReadPage(decoding: sent.span)
        #expect(received == made)
    }

    @Test(arguments: seeds) func damagedPagesAreRefusedAndNeverCrash(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        let world = RandomReplicas(&random, replicaCount: 1, mutationCount: 30)
        let made = try await page(of: world.replicas[0], ReadCommand(partitions: .all), rowLimit: 1_000)
        for _ in 0..<50 {
            var corrupted: [UInt8] = made.fragments
            for _ in 0...(random.next() % 3) {
                corrupted[Int(random.next() % UInt64(corrupted.count))] = UInt8(truncatingIfNeeded: random.next())
            }
            if random.next() % 4 == 0 { corrupted.removeLast(Int(random.next() % UInt64(corrupted.count))) }
            let cursor = FragmentCursor(corrupted, limit: nil, isReversed: false)
            do {
                _ = try await rows(of: ReadCursor(sources: [cursor], isReversed: false))
            } catch is StorageError {} catch is DecodingError {}
        }
        // A changed byte may give another valid page. One that is cut within a fragment never is.
        for cut in [Array(made.fragments.dropLast()), Array(made.fragments.prefix(3))] {
            let cursor = FragmentCursor(cut, limit: nil, isReversed: false)
            #expect(throws: StorageError.self) { while try cursor.nextPartition() == .ready {} }
        }
    }

    // MARK: Pieces

    private func page(
        of memtable: Memtable, _ command: ReadCommand, rowLimit: Int, graceStart: Int64 = .min
    ) async throws -> ReadPage {
        let writer = PageWriter(
            PageRequest(
                table: PageTests.table, command: command, nowSeconds: 100, graceStart: graceStart, rowLimit: rowLimit))
        let source = memtable.makeCursor(command)
        try await CursorRead(ReadCursor(sources: [source], isReversed: command.isReversed), into: writer).drain()
        return writer.page()
    }

    private func rows(of memtable: Memtable, isReversed: Bool) async throws -> [String] {
        let source = memtable.makeCursor(ReadCommand(partitions: .all, isReversed: isReversed))
        return try await rows(of: ReadCursor(sources: [source], isReversed: isReversed))
    }

    /// What a reader sees, in words: live cells only.
    private func rows(of cursor: ReadCursor) async throws -> [String] {
        var seen: [String] = []
        while true {
            switch try cursor.step() {
            case .blocked: try await cursor.load()
            case .end: return seen
            case .partition: seen.append("partition \([UInt8](cursor.key))")
            case .row:
                let body = [UInt8](cursor.row)
                seen.append("  \([UInt8](cursor.clustering)): \(try RandomReplicas.words(body))")
            }
        }
    }
}
