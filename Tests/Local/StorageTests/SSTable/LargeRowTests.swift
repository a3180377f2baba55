import DataModel
import Environment
import Glibc
import Primitives
import SimulatedHost
import Synchronization
import TestSupport
import Testing

@testable import Storage
@testable import Tables

/// Rows whose large values and collections are stored in chunks.
@Suite struct LargeRowTests {
    private static let (number, blob, map): (UInt16, UInt16, UInt16) = (1, 2, 3)
    private static let now: Int64 = 1_000

    private static func path(_ number: Int) -> [UInt8] { [0x40, UInt8(number >> 8), UInt8(number & 255), 0] }

    private static func run(
        seed: UInt64 = 1, _ body: @escaping @Sendable (CountingDisk, SimulatedDisk) async throws -> Void
    ) throws {
        let world = SimulatedWorld(seed: seed)
        let machine = world.makeHost(name: "a")
        machine.disk.faults.cacheMissProbability = 0.5
        let (disk, simulated) = (CountingDisk(machine.host.disk), machine.disk)
        try world.run {
            try await disk.createDirectory("/t")
            try await body(disk, simulated)
        }
    }

    private static func open(_ partitions: [ModelPartition], _ disk: any Disk, generation: Int = 1) async throws
        -> SSTable
    {
        let options = writerOptions(generation: UInt64(generation), blockByteCount: 16 << 10)
        let written = try #require(try await write(TableModel(partitions), disk: disk, options: options))
        return try await SSTable.open(path: written.path, disk: disk)
    }

    /// The static row and the rows of all partitions. A batch must hold only live rows.
    private static func read(
        _ tables: [SSTable], _ command: ReadCommand, _ selection: CellSelection?, inBatches: Bool = false
    ) async throws -> [ModelRow] {
        let (cache, batch) = (BlockCache(byteLimit: 1 << 20), RowBatch())
        let cursor = ReadCursor(
            sources: tables.map { $0.makeCursor(command, selecting: selection, cache: cache) },
            isReversed: command.isReversed, meter: nil, selection: selection)
        var rows: [ModelRow] = []
        while case let step = try cursor.step(), step != .end {
            if step == .blocked { try await cursor.load() }
            if step == .partition { rows.append(ModelRow(clustering: [], body: [UInt8](cursor.staticRow))) }
            if step == .row { rows.append(ModelRow(clustering: [UInt8](cursor.clustering), body: [UInt8](cursor.row))) }
            guard inBatches else { continue }
            try cursor.fillInPartition(batch, limit: 8, now: now)
            rows += batch.rows.map { ModelRow(clustering: [UInt8]($0.clustering), body: [UInt8]($0.body)) }
        }
        return rows
    }

    /// What a reader with these columns sees of a row, or nil if it is not live.
    private static func visible(_ row: ModelRow, _ columns: [CellSelection.Column]) throws -> [[UInt8]]? {
        if row.body.isEmpty { return nil }
        var reader = try RowReader(row.body.span.bytes)
        var (isLive, values) = (reader.marker?.isLive(at: now) == true, [row.clustering])
        while let cell = try reader.next() {
            guard cell.isLive(at: now), let column = columns.first(where: { $0.id == cell.column }),
                cell.timestamp > column.droppedAt
            else { continue }
            isLive = true
            let path = Array(row.body[cell.pathOffset..<cell.pathOffset + cell.pathByteCount])
            guard column.part.contains(path.span.bytes) else { continue }
            values.append(path + row.body[cell.valueOffset..<cell.valueOffset + cell.valueByteCount])
        }
        return isLive ? values : nil
    }

    @Test(arguments: seeds(4, long: 40)) func wholeRowsAreReadAsTheyWereWritten(seed: UInt64) throws {
        try Self.run(seed: seed) { disk, _ in
            let model = TableModel(partitionCount: 12, rowLimit: 8, seed: seed, hasLargeRows: true)
            let table = try await Self.open(model.partitions, disk)
            #expect(table.format == .split)
            try await table.verify()
            try await table.verifyChecksums()
            var random = SeededGenerator(seed: seed)
            for round in 0..<30 {
                let command = model.command(&random)
                let cursor = table.makeCursor(command, cache: round % 2 == 0 ? nil : BlockCache(byteLimit: round << 14))
                let isRight = try await readAll(cursor) == model.answer(command)
                #expect(isRight, "\(command)")
            }
        }
    }

    @Test func aTableWithoutLargeRowsKeepsTheSecondFormat() throws {
        try Self.run { disk, _ in
            let table = try await Self.open(TableModel(partitionCount: 9, rowLimit: 9, seed: 1).partitions, disk)
            #expect(table.format == .packed && !table.isOlder(than: .split))
        }
    }

    @Test func aMediumValueIsReadWithoutTheLargeOneAfterIt() throws {
        try Self.run { disk, simulated in
            var random = SeededGenerator(seed: 1)
            var writer = ByteWriter()
            var row = RowWriter(marker: nil, baseTimestamp: 1, deletion: .none, to: &writer)
            row.live(column: Self.number, timestamp: 1, value: random.bytes(1_500).span.bytes, to: &writer)
            row.live(column: Self.blob, timestamp: 1, value: random.bytes(1 << 20).span.bytes, to: &writer)
            row.finish(&writer)
            var partition = ModelPartition(token: Token(0), key: [1])
            partition.rows = [ModelRow(clustering: [1], body: writer.array())]
            let table = try await Self.open([partition], disk)
            simulated.faults.cacheMissProbability = 1
            disk.forget()
            let command = ReadCommand(partitions: .one(token: Token(0), key: [1]))
            _ = try await Self.read([table], command, CellSelection(wholeColumns: [Self.number]))
            #expect(disk.readByteCount > 1_500 && disk.readByteCount <= 32 << 10)
        }
    }

    @Test func aDeletedPartitionCostsOneOfItsLargeRows() throws {
        try Self.run { disk, simulated in
            var random = SeededGenerator(seed: 1)
            var (old, new) = (ModelPartition(token: Token(0), key: [1]), ModelPartition(token: Token(0), key: [1]))
            old.rows = (UInt8(1)...20).map { number in
                var writer = ByteWriter()
                var row = RowWriter(marker: nil, baseTimestamp: 1, deletion: .none, to: &writer)
                row.live(column: Self.blob, timestamp: 1, value: random.bytes(500_000).span.bytes, to: &writer)
                row.finish(&writer)
                return ModelRow(clustering: [number], body: writer.array())
            }
            new.deletion = Deletion(timestamp: 2, localSeconds: 1)
            let tables = [try await Self.open([old], disk), try await Self.open([new], disk, generation: 2)]
            simulated.faults.cacheMissProbability = 1
            disk.forget()
            _ = try await Self.read(tables, ReadCommand(partitions: .one(token: Token(0), key: [1])), nil)
            #expect(disk.readByteCount < 1 << 20)
        }
    }

    @Test(arguments: [nil, 0, 7, 25_000, 49_999, 60_000] as [Int?], [false, true])
    func aNumberOrOneElementCostsAtMostAQuarterOfAMegabyte(element: Int?, isStatic: Bool) throws {
        try Self.run { disk, simulated in
            var random = SeededGenerator(seed: 1)
            var writer = ByteWriter()
            // Without a marker or a live number, the row's liveness depends on its large cells.
            var row = RowWriter(marker: nil, baseTimestamp: 1, deletion: .none, to: &writer)
            if element == nil {
                row.live(column: Self.number, timestamp: 1, value: random.bytes(4).span.bytes, to: &writer)
                row.live(column: Self.blob, timestamp: 1, value: random.bytes(10 << 20).span.bytes, to: &writer)
            }
            for number in 0..<50_000 {
                let (path, value) = (Self.path(number), random.bytes(16))
                row.live(column: Self.map, timestamp: 1, path: path.span.bytes, value: value.span.bytes, to: &writer)
            }
            row.finish(&writer)
            var partition = ModelPartition(token: Token(0), key: [1])
            if isStatic { partition.staticRow = writer.array() }
            partition.rows = [
                ModelRow(clustering: [1], body: isStatic ? TableModel.row(&random, now: 0) : writer.array())
            ]
            let table = try await Self.open([partition], disk)
            let paths = element.map { [CellSelection.Paths(first: Self.path($0), last: Self.path($0))] }
            let columns = [
                CellSelection.Column(id: Self.number, part: element == nil ? .everything : .nothing),
                CellSelection.Column(id: Self.blob, part: .nothing),
                CellSelection.Column(id: Self.map, part: paths.map(CellSelection.Part.elements) ?? .nothing),
            ]
            let command = ReadCommand(partitions: .one(token: Token(0), key: [1]))
            simulated.faults.cacheMissProbability = 1
            disk.forget()
            let found = try await Self.read([table], command, CellSelection(columns, nowSeconds: Self.now))
            #expect(disk.readByteCount <= 256 << 10)
            disk.forget()
            let whole = try await Self.read([table], command, nil)
            #expect(disk.readCount <= 4 + table.byteCount >> 19)
            let index = isStatic ? 0 : 1
            #expect(try Self.visible(found[index], columns) == Self.visible(whole[index], columns))
            #expect(try Self.visible(found[index], columns)?.count == (element == 60_000 ? 1 : 2))
        }
    }

    @Test(arguments: seeds(6, long: 100)) func selectedReadsEqualWholeOnes(seed: UInt64) throws {
        try Self.run(seed: seed) { disk, _ in
            let count = try await Self.differenceCount(disk, seed: seed)
            #expect(count == 0)
        }
    }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfLargeRowsIsFound() throws {
        InjectedBug.active = .trustElementBehindGap
        defer { InjectedBug.active = nil }
        let counts = Mutex([Int]())
        for seed: UInt64 in 1...8 {
            try Self.run(seed: seed) { disk, _ in
                let count = try await Self.differenceCount(disk, seed: seed)
                counts.withLock { $0.append(count) }
            }
        }
        #expect(counts.withLock { $0 }.contains { $0 > 0 })
    }
    #endif

    /// A version of a row that writes or deletes all of a run of elements, so that versions often cancel each other.
    private static func version(_ random: inout SeededGenerator) -> [UInt8] {
        var writer = ByteWriter()
        let time = Int64(1 + random.below(6))
        let marker =
            random.oneIn(5) ? RowMarker(timestamp: time, ttl: 9, expiresSeconds: now + Int64(random.below(2))) : nil
        let deletion = random.oneIn(9) ? Deletion(timestamp: time - 1, localSeconds: now) : .none
        var row = RowWriter(marker: marker, baseTimestamp: time, deletion: deletion, to: &writer)
        if random.oneIn(4) {
            let value = random.bytes(40_000)
            row.live(
                column: blob, timestamp: time, ttl: 9, expiresSeconds: now + Int64(random.below(2)),
                value: value.span.bytes, to: &writer)
        }
        if random.oneIn(6) {
            row.columnDeletion(column: map, Deletion(timestamp: time - 1, localSeconds: now), to: &writer)
        }
        let (first, isDeleted) = (random.below(200), random.oneIn(2))
        for number in random.oneIn(2) ? 0..<200 : first..<min(200, first + 3) {
            let (path, value) = (path(number) + [UInt8](repeating: 1, count: 200), random.bytes(20))
            if isDeleted {
                row.tombstone(column: map, timestamp: time, deletedSeconds: now, path: path.span.bytes, to: &writer)
            } else {
                row.live(column: map, timestamp: time, path: path.span.bytes, value: value.span.bytes, to: &writer)
            }
        }
        row.finish(&writer)
        return writer.array()
    }

    private static func differenceCount(_ disk: any Disk, seed: UInt64) async throws -> Int {
        var random = SeededGenerator(seed: seed)
        var tables: [SSTable] = []
        for generation in 1...3 {
            let partitions = (0..<3).map { (key: UInt8) in
                var partition = ModelPartition(token: Token(Int64(key)), key: [key])
                if random.oneIn(8) { partition.deletion = Deletion(timestamp: 3, localSeconds: now) }
                if !random.oneIn(3) { partition.staticRow = version(&random) }
                for row: UInt8 in 1...10 where !random.oneIn(3) {
                    partition.rows.append(ModelRow(clustering: [row], body: version(&random)))
                }
                return partition
            }
            tables.append(try await open(partitions, disk, generation: generation))
        }
        var count = 0
        for round in 0..<6 {
            let first = random.below(200)
            let paths = CellSelection.Paths(
                first: path(first), last: round == 5 ? nil : path(first + 1 + random.below(9)))
            let columns = [
                CellSelection.Column(id: blob, part: random.oneIn(3) ? .everything : .nothing),
                CellSelection.Column(
                    id: map, part: round % 2 == 0 ? .nothing : .elements([paths]), droppedAt: random.oneIn(3) ? 3 : .min
                ),
            ]
            let command = ReadCommand(partitions: .all, isReversed: random.oneIn(2))
            let whole = try await read(tables, command, nil)
            let selected = try await read(
                tables, command, CellSelection(columns, nowSeconds: now), inBatches: random.oneIn(2))
            if try whole.compactMap({ try visible($0, columns) }) != selected.compactMap({ try visible($0, columns) }) {
                count += 1
            }
        }
        return count
    }

    @Test func aCorruptChunkFailsOnlyTheReadsThatNeedIt() throws {
        try Self.run { disk, simulated in
            var random = SeededGenerator(seed: 1)
            let partitions = (0..<9).map { (key: UInt8) in
                var writer = ByteWriter()
                var row = RowWriter(marker: nil, baseTimestamp: 1, deletion: .none, to: &writer)
                row.live(
                    column: Self.blob, timestamp: 1, value: random.bytes(key % 4 == 0 ? 300_000 : 9).span.bytes,
                    to: &writer)
                row.finish(&writer)
                return ModelPartition(
                    token: Token(Int64(key)), key: [key], rows: [ModelRow(clustering: [1], body: writer.array())])
            }
            let table = try await Self.open(partitions, disk)
            simulated.flipBit(1, ofByte: table.byteCount / 2, in: table.path)
            let (lost, all) = (try await table.findUnreadableTokens(), ReadCommand(partitions: .all))
            #expect(lost == TokenRanges([Token(4)...Token(4)]))
            await #expect(throws: StorageError.self) { try await table.verifyChecksums() }
            // The last block of that partition's chunks is followed by partitions without any.
            simulated.flipBit(1, ofByte: table.byteCount * 2 / 3 - 9_000, in: table.path)
            #expect(try await table.findUnreadableTokens() == lost)
            await #expect(throws: StorageError.self) { try await Self.read([table], all, nil) }
            #expect(try await Self.read([table], all, CellSelection(wholeColumns: [])).count == 18)
            let kept = try await readAll(table.makeCursor(all, cache: nil, avoiding: lost))
            #expect(kept.map(\.token.value) == [0, 1, 2, 3, 5, 6, 7, 8])
        }
    }
}
