import DataModel
import Environment
import Primitives
import Storage

/// Martlet's storage engine with two tables: one of single rows, one of partitions of a thousand rows.
///
/// Requests are made as the node makes them: on the loop of the shard, which flushes and merges between them.
///
/// `Sendable` is unchecked because everything but `open`, `settle` and `close` is used on the loop of the only shard.
final class EnginePeer: @unchecked Sendable {
    private static let points = UUID(high: 0x5757, low: 0x8000_0000_0000_0001)
    private static let runs = UUID(high: 0x5757, low: 0x8000_0000_0000_0002)
    /// Requests that a turn of the loop has, as one read of a busy connection brings them.
    private static let requestsPerTurn: UInt64 = 64

    let settings: EngineSettings
    let host: Host
    let work: Work
    /// Of the rows that were written or read.
    var rowByteCount = 0
    var checksum: UInt64 = 0
    private var engine: StorageEngine?
    private var openCacheByteCount = 0
    private var timestamp: Int64 = 1_700_000_000_000_000
    private let key = UnsafeMutableRawBufferPointer.allocate(byteCount: Work.keyByteCount, alignment: 16)
    private var mutation = ByteWriter(capacity: 1_024)
    private var scratch = ByteWriter(capacity: 1_024)

    init(_ settings: EngineSettings, host: Host) {
        self.settings = settings
        self.host = host
        self.work = Work(rowCount: UInt64(settings.rowCount), valueByteCount: settings.valueByteCount)
    }

    deinit {
        key.deallocate()
    }

    // MARK: The engine

    /// Opens the engine with a cache of this size, if it has another one.
    func open(cacheByteCount: Int) async throws {
        if engine != nil, cacheByteCount == openCacheByteCount { return }
        await close()
        openCacheByteCount = cacheByteCount
        var options = StorageOptions(
            dataDirectory: settings.folder + "/data", commitLogDirectory: settings.folder + "/log")
        options.sync = .periodic(milliseconds: settings.syncMilliseconds)
        options.compactionByteCountPerSecond = 0
        options.memtableByteCount = settings.memtableByteCount
        options.flushThreshold = 0.5
        options.blockCacheByteCount = cacheByteCount
        engine = try await StorageEngine.open(
            options, host: host, tables: [table("points", EnginePeer.points), table("runs", EnginePeer.runs)])
    }

    private func table(_ name: String, _ id: UUID) -> TableDefinition {
        var options = TableOptions()
        options.compression["chunk_length_in_kb"] = String(settings.blockByteCount / 1_024)
        if !settings.isAging {
            options.compaction = ["class": "SizeTieredCompactionStrategy", "min_sstable_size": "0"]
        }
        return TableDefinition(
            keyspace: "peers", name: name, id: id,
            columns: [
                ColumnDefinition(name: "k", kind: .partitionKey, type: .blob),
                ColumnDefinition(name: "c", kind: .clustering, type: .blob),
                ColumnDefinition(name: "v", id: 1, kind: .regular, type: .blob),
            ], options: options, nextColumnID: 2)
    }

    func close() async {
        guard let engine else { return }
        await engine.close()
        await host.disk.unlockDirectory(settings.folder + "/data")
        self.engine = nil
    }

    /// Waits until nothing goes on in the background; with everything in files, if that is wanted.
    func settle(isFlushed: Bool) async throws {
        guard let engine else { return }
        if isFlushed { try await engine.flush() }
        while true {
            let isIdle: Bool = try await engine.work().allSatisfy {
                !$0.isFlushing && $0.flushQueueCount + $0.compactionCount + $0.compactionQueueCount == 0
            }
            if isIdle { return }
            try await host.time.sleep(for: .milliseconds(2))
        }
    }

    func files(ofRuns isOfRuns: Bool) async throws -> (count: Int, byteCount: Int) {
        guard let engine else { return (0, 0) }
        let points: TableStatistics = try await engine.statistics(of: EnginePeer.points)
        let runs: TableStatistics = try await engine.statistics(of: EnginePeer.runs)
        return ((isOfRuns ? runs : points).sstableCount, points.diskByteCount + runs.diskByteCount)
    }

    // MARK: Requests

    /// Carries out an order on the loop of the shard.
    func run(_ order: EngineOrder) async throws {
        guard let shard = engine?.shards[0], let points = shard.table(EnginePeer.points),
            let runs = shard.table(EnginePeer.runs)
        else { throw StorageError.closed }
        var next: UInt64 = order.requests.lowerBound
        while next < order.requests.upperBound {
            let turnEnd: UInt64 = min(next + EnginePeer.requestsPerTurn, order.requests.upperBound)
            if order.part.isOfRuns, order.part != .loadOrdered {
                while next < turnEnd {
                    try await scan(order.part, next, runs)
                    next += 1
                }
            } else {
                next = try await doRequests(order.part, next..<turnEnd, order.part.isOfRuns ? runs : points, shard)
            }
            await Task.yield()
        }
    }

    /// Reads everything once, so that the cache has it.
    func warm(ofRuns isOfRuns: Bool) async throws {
        guard let table = engine?.shards[0].table(isOfRuns ? EnginePeer.runs : EnginePeer.points) else { return }
        let cursor: ReadCursor = table.cursor(ReadCommand(partitions: .all))
        while true {
            switch try cursor.step() {
            case .partition, .row: continue
            case .blocked: try await cursor.load()
            case .end: return
            }
        }
    }

    /// Does requests until the end or until one has to wait, which it then does; returns the first that was not done.
    private func doRequests(
        _ part: Work.Part, _ requests: Range<UInt64>, _ table: TableStore, _ shard: ShardStore
    ) async throws -> UInt64 {
        for number in requests {
            let random: UInt64 = Work.mixed(number)
            let row: UInt64 = random % work.rowCount
            switch part {
            case .loadRandom:
                let row: UInt64 = work.shuffled(number)
                setKey(row)
                guard try write(work.value(row, 0), to: table, shard) else { return await pause(number) }
            case .loadOrdered:
                store(number / Work.rowsPerRun, at: 0)
                store(number % Work.rowsPerRun, at: 8)
                guard try write(work.value(number, 0), to: table, shard, isOfRun: true) else {
                    return await pause(number)
                }
            case .readCached, .readUncached, .readAbsent:
                setKey(row, isAbsent: part == .readAbsent)
                if try !read(table) { try await readSlowly(table) }
            case .readWrite where number % 2 == 1:
                setKey(row)
                if try !read(table) { try await readSlowly(table) }
            case .readWrite, .overwrite:
                setKey(row)
                guard try write(work.value(row, number + 1), to: table, shard) else {
                    return await pause(number)
                }
            case .scanShort, .scanLong: break
            }
        }
        return requests.upperBound
    }

    private func pause(_ number: UInt64) async -> UInt64 {
        try? await host.time.sleep(for: .milliseconds(1))
        return number
    }

    private func setKey(_ row: UInt64, isAbsent: Bool = false) {
        store(row, at: 0)
        unsafe key.storeBytes(
            of: isAbsent ? 0x3131_3131_3131_3131 : 0x3030_3030_3030_3030, toByteOffset: 8, as: UInt64.self)
    }

    private func store(_ number: UInt64, at offset: Int) {
        unsafe key.storeBytes(of: number.bigEndian, toByteOffset: offset, as: UInt64.self)
    }

    /// Writes the row that `key` names; false when there is no room yet.
    private func write(
        _ value: UnsafeRawBufferPointer, to table: TableStore, _ shard: ShardStore, isOfRun: Bool = false
    ) throws(StorageError) -> Bool {
        let all = unsafe RawSpan(_unsafeBytes: UnsafeRawBufferPointer(key))
        let partition: RawSpan = isOfRun ? all.extracting(0..<8) : all
        let clustering: RawSpan = isOfRun ? all.extracting(8..<16) : all.extracting(0..<0)
        mutation.removeAll()
        var head = MutationWriter(table: table.id, token: Token(ofKey: partition), key: partition, to: &mutation)
        head.beginRows(&mutation)
        let start: Int = head.beginRow(clustering: clustering, to: &mutation)
        var row = RowWriter(
            marker: RowMarker(timestamp: timestamp), baseTimestamp: timestamp, deletion: .none, to: &mutation)
        row.live(column: 1, timestamp: timestamp, value: unsafe RawSpan(_unsafeBytes: value), to: &mutation)
        row.finish(&mutation)
        head.endBody(start, &mutation)
        head.beginRanges(&mutation)
        head.finish(&mutation)
        do throws(StorageError) {
            _ = try mutation.withUnsafeBytes { (bytes) throws(StorageError) in
                try shard.apply(unsafe RawSpan(_unsafeBytes: bytes), to: table)
            }
        } catch .overloaded {
            return false
        }
        timestamp += 1
        rowByteCount += Work.keyByteCount + value.count
        return true
    }

    /// Reads the row that `key` names; false when something has to be waited for.
    private func read(_ table: TableStore) throws -> Bool {
        let key = unsafe RawSpan(_unsafeBytes: UnsafeRawBufferPointer(self.key))
        let answer: SingleRowResult = try table.readRow(
            token: Token(ofKey: key), key: key, clustering: key.extracting(0..<0), columns: nil, scratch: &scratch)
        switch answer {
        case .needsCursor: return false
        case .none: return true
        case .row(let bytes):
            try take(bytes)
            return true
        }
    }

    private func readSlowly(_ table: TableStore) async throws {
        let key: [UInt8] = Array(UnsafeRawBufferPointer(self.key))
        let token = Token(ofKey: key.span.bytes)
        let command = ReadCommand(partitions: .one(token: token, key: key), slices: [.row([])])
        try await take(table.cursor(command), limit: 1)
    }

    private func scan(_ part: Work.Part, _ number: UInt64, _ table: TableStore) async throws {
        let random: UInt64 = Work.mixed(number)
        store(random % work.runCount, at: 0)
        let partition: [UInt8] = Array(key[0..<8])
        var slice: ClusteringSlice = .everything
        if part == .scanShort {
            store(Work.mixed(random) % (Work.rowsPerRun - 10), at: 8)
            slice.start = Array(key[8..<16])
        }
        let range = PartitionRange.one(token: Token(ofKey: partition.span.bytes), key: partition)
        let limit: Int = part == .scanShort ? 10 : Int(Work.rowsPerRun)
        try await take(table.cursor(ReadCommand(partitions: range, slices: [slice])), limit: limit)
    }

    private func take(_ cursor: ReadCursor, limit: Int) async throws {
        var count = 0
        while count < limit {
            switch try cursor.step() {
            case .partition: continue
            case .row:
                try take(cursor.row)
                count += 1
            case .blocked: try await cursor.load()
            case .end: return
            }
        }
    }

    /// Looks at the value of a row.
    private func take(_ row: UnsafeRawBufferPointer) throws(DecodingError) {
        var reader = try RowReader(unsafe RawSpan(_unsafeBytes: row))
        guard let cell = try reader.next(), cell.valueByteCount >= 8 else { return }
        let head: UInt64 = unsafe row.loadUnaligned(fromByteOffset: cell.valueOffset, as: UInt64.self)
        checksum = checksum &+ head &+ UInt64(cell.valueByteCount)
        rowByteCount += Work.keyByteCount + cell.valueByteCount
    }
}
