public import DataModel
import Environment
public import Primitives

/// A shard's reusable buffers for single-row reads, so that the fast path does not allocate.
struct RowScratch: ~Copyable {
    /// The maximum number of SSTables that the fast path consults. A read that needs more uses a cursor.
    static let fileLimit = 4

    var lookups: [RowLookup] = [RowLookup](repeating: RowLookup(), count: RowScratch.fileLimit)
    var fold = RowFold()
    /// The buffer for merging several versions of a row in a frozen memtable.
    var frozen = ByteWriter(capacity: 16)

    init() {}
}

/// Single-row reads without a cursor.
extension TableStore {
    /// Reads one row, provided that all required data is in memory.
    ///
    /// Hot: once per single-row request. It does not allocate.
    ///
    /// - Parameters:
    ///   - columns: the IDs of the requested columns, ascending; nil for all. Other columns may be missing,
    ///     outdated or empty.
    ///   - scratch: the buffer for merging several versions of the row. Do not modify it while the result is in use.
    public func readRow(
        token: Token, key: RawSpan, clustering: RawSpan, columns: [UInt16]?, scratch: inout ByteWriter
    ) throws(StorageError) -> SingleRowResult {
        try readRow(token: token, key: key, clustering: clustering, columns: columns, at: .max, scratch: &scratch)
    }

    /// - Parameter nowSeconds: when the caller evaluates the row, so that expiring cells can prove a large one live.
    package func readRow(
        token: Token, key: RawSpan, clustering: RawSpan, columns: [UInt16]?, at nowSeconds: Int64,
        scratch: inout ByteWriter
    ) throws(StorageError) -> SingleRowResult {
        try key.withUnsafeBytes { (key) throws(StorageError) in
            try clustering.withUnsafeBytes { (clustering) throws(StorageError) in
                let target = RowReadTarget(
                    token: token, key: key, clustering: clustering, columns: columns, nowSeconds: nowSeconds)
                return try read(target, &scratch)
            }
        }
    }

    /// Reads the static row of a partition, provided that all required data is in memory.
    public func readStaticRow(
        token: Token, key: RawSpan, scratch: inout ByteWriter
    ) throws(StorageError) -> SingleRowResult {
        try key.withUnsafeBytes { (key) throws(StorageError) in
            try read(RowReadTarget(token: token, key: key, clustering: nil, columns: nil, nowSeconds: .max), &scratch)
        }
    }

    package func unmeteredRow(at rowKey: IndexedRowKey, column: UInt16, nowSeconds: Int64, scratch: inout ByteWriter)
        -> UnsafeRawBufferPointer?
    {
        guard canReadWithoutCursor(rowKey.token) else { return nil }
        // `find` counts filter passes, and undoes a read count.
        let earlier: TableCounters = counters
        defer { counters = earlier }
        // The cursor encounters an error again, and reports it.
        let result: SingleRowResult? = rowKey.key.withUnsafeBytes { key in
            rowKey.clustering.withUnsafeBytes { clustering in
                let target: RowReadTarget = RowReadTarget(
                    token: rowKey.token, key: key, clustering: clustering, columns: [column], nowSeconds: nowSeconds)
                return try? find(target, shard, &scratch)
            }
        }
        guard let result else { return nil }
        switch result {
        case .none: return UnsafeRawBufferPointer(start: nil, count: 0)
        case .row(let row): return row
        case .needsCursor: return nil
        }
    }

    @inline(__always)
    private func canReadWithoutCursor(_ token: Token) -> Bool {
        frozen.count <= 1 && rangeState.refused.isEmpty && (!hasHiddenRows || !hiddenTokens.contains(token))
    }

    @inline(__always)
    private func read(_ target: RowReadTarget, _ scratch: inout ByteWriter) throws(StorageError) -> SingleRowResult {
        // Load it once, because each access to an unowned reference costs reference counting.
        let shard: ShardStore = self.shard
        shard.mustBeOnLoop()
        guard canReadWithoutCursor(target.token) else { return .needsCursor }
        counters.readCount &+= 1
        if RecentRequests.includes(counters.readCount) { shard.sampleRequest(id, target.token, target.key) }
        if let sampler = shard.sampler { sampler.recordRead(id, target.key) }
        let weight: UInt64 = TableMeters.weight(of: counters.readCount)
        do throws(StorageError) {
            if weight == 0 { return try find(target, shard, &scratch) }
            return try readSampled(target, weight, shard, &scratch)
        } catch {
            // Fall back to the general read path, which can query another replica.
            guard case .damaged = error else { throw error }
            return needsCursor()
        }
    }

    /// Performs a sampled read, which represents `weight` reads in the statistics.
    @inline(never)
    private func readSampled(
        _ target: RowReadTarget, _ weight: UInt64, _ shard: ShardStore, _ scratch: inout ByteWriter
    ) throws(StorageError) -> SingleRowResult {
        let start: UInt64 = shard.host.time.monotonicNanoseconds
        let result: SingleRowResult = try find(target, shard, &scratch)
        var rowCount: UInt64 = 0
        switch result {
        case .needsCursor: return result
        case .none: break
        case .row: rowCount = 1
        }
        meters.readNanoseconds.record(shard.host.time.monotonicNanoseconds &- start, times: weight)
        meters.filesPerRead.record(UInt64(shard.lastFileCount), times: weight)
        meters.rowsPerRead.record(rowCount, times: weight)
        meters.tombstonesPerRead.record(shard.lastShadow.isNone ? 0 : 1, times: weight)
        return result
    }

    @inline(__always)
    private func find(
        _ target: RowReadTarget, _ shard: ShardStore, _ scratch: inout ByteWriter
    ) throws(StorageError) -> SingleRowResult {
        var versions = RowVersions()
        if let memtable { try versions.add(memtable, target, &scratch) }
        if let older = frozen.first { try versions.add(older.memtable, target, &shard.rows.frozen) }
        var fileCount = 0
        var hasNewData: Bool = versions.hasData
        for index in 0..<sstables.count {
            // Test newly found data first: unlike the filters it is in the CPU cache, and it may end the search.
            if hasNewData, try versions.decides(target, against: sstables[index].maximumTimestamp, in: self) { break }
            hasNewData = false
            let sstable: SSTable = sstables[index].table
            guard let isPossible = sstable.filterResult(target.token, shard.cache) else { return needsCursor() }
            guard isPossible else { continue }
            if versions.hasData, try versions.decides(target, against: sstables[index].maximumTimestamp, in: self) {
                break
            }
            hasNewData = true
            if fileCount == RowScratch.fileLimit || versions.isFull { return needsCursor() }
            guard try versions.add(sstable, target, shard, fileCount) else { return needsCursor() }
            fileCount += 1
        }
        if hasLargeRows, try !versions.decidesLiveness(target, shard, fileCount) { return needsCursor() }
        shard.lastFileCount = fileCount
        counters.recordFilterPasses(fileCount, falsePositiveCount: versions.falsePositiveCount)
        shard.lastShadow = versions.shadow
        shard.lastReadPosition = versions.position
        if versions.count == 0 { return .none }
        if versions.count == 1, versions.shadow.isNone { return .row(versions.rows[0]) }
        shard.rows.fold.begin(shadow: versions.shadow)
        for index in 0..<versions.count { try shard.rows.fold.add(versions.rows[index]) }
        let row: UnsafeRawBufferPointer = try shard.rows.fold.finish()
        return row.isEmpty ? .none : .row(row)
    }

    /// Undoes the read count, because the cursor counts the read.
    private func needsCursor() -> SingleRowResult {
        counters.readCount &-= 1
        return .needsCursor
    }
}

/// The target of a single-row read. A nil clustering means the static row.
private struct RowReadTarget {
    let token: Token
    let key: UnsafeRawBufferPointer
    let clustering: UnsafeRawBufferPointer?
    let columns: [UInt16]?
    let nowSeconds: Int64
}

/// The versions of a row found so far, and the newest deletion that covers it.
private struct RowVersions {
    /// One version from each of two memtables and from each SSTable.
    static let limit = RowScratch.fileLimit + 2

    var rows = InlineArray<6, UnsafeRawBufferPointer>(repeating: UnsafeRawBufferPointer(start: nil, count: 0))
    var count = 0
    var shadow: Deletion = .none
    /// The number of filter false positives.
    var falsePositiveCount = 0
    /// The highest commit log position of the data found.
    var position: LogPosition = .start

    var isFull: Bool { count == RowVersions.limit }
    var hasData: Bool { count > 0 || !shadow.isNone }

    mutating func add(_ row: UnsafeRawBufferPointer) {
        if row.isEmpty || isFull { return }
        rows[count] = row
        count += 1
    }

    @inline(__always)
    mutating func add(_ memtable: Memtable, _ target: RowReadTarget, _ scratch: inout ByteWriter) throws(StorageError) {
        guard let partition = memtable.find(target.token, target.key) else { return }
        position = max(position, partition.lastPosition)
        if let clustering = target.clustering {
            shadow = shadow.merged(with: memtable.shadow(of: partition, clustering))
            if let row = try memtable.row(in: partition, clustering, scratch: &scratch) { add(row) }
        } else {
            shadow = shadow.merged(with: memtable.deletion(of: partition))
            if let row = try memtable.staticRow(of: partition, scratch: &scratch) { add(row) }
        }
    }

    /// Looks up the row in one SSTable. Returns false if a required block is not in memory.
    mutating func add(
        _ table: SSTable, _ target: RowReadTarget, _ shard: ShardStore, _ index: Int
    ) throws(StorageError) -> Bool {
        let outcome: RowLookup.Outcome
        if let clustering = target.clustering {
            outcome = try table.find(
                token: target.token, key: target.key, clustering: clustering, columns: target.columns,
                cache: shard.cache,
                into: &shard.rows.lookups[index])
        } else {
            outcome = try table.findHeader(
                token: target.token, key: target.key, cache: shard.cache, into: &shard.rows.lookups[index])
        }
        switch outcome {
        case .blocked: return false
        case .absent:
            falsePositiveCount &+= 1
            return true
        case .present: break
        }
        shadow = shadow.merged(with: shard.rows.lookups[index].partitionDeletion)
        if target.clustering == nil {
            add(shard.rows.lookups[index].staticRow)
        } else {
            shadow = shadow.merged(with: shard.rows.lookups[index].rangeDeletion)
            add(shard.rows.lookups[index].row)
        }
        return true
    }

    /// Returns false if the row's liveness depends on elements that the lookups have left out.
    @inline(never)
    func decidesLiveness(_ target: RowReadTarget, _ shard: ShardStore, _ fileCount: Int)
        throws(StorageError) -> Bool
    {
        let gaps: [RowGap] = shard.rows.lookups.prefix(fileCount).compactMap(\.gap)
        guard !gaps.isEmpty, let columns = target.columns else { return true }
        let selection: CellSelection = CellSelection(wholeColumns: columns, nowSeconds: target.nowSeconds)
        shard.rows.fold.begin(shadow: shadow)
        for index in 0..<count { try shard.rows.fold.add(rows[index]) }
        if try shard.rows.fold.finish(decidedBy: selection, gaps: gaps) != nil {
            return true
        }
        shard.cache.missing = nil
        return false
    }

    /// Whether SSTables with nothing newer than `timestamp` cannot change the result.
    func decides(_ target: RowReadTarget, against timestamp: Int64, in table: TableStore) throws(StorageError) -> Bool {
        if shadow.timestamp > timestamp { return true }
        guard target.clustering != nil, count == 1, table.canStopEarly(target.columns) else { return false }
        do throws(DecodingError) {
            return try table.isNewer(rows[0], target.columns, than: timestamp)
        } catch {
            throw .decoding(error)
        }
    }
}

extension TableStore {
    /// Whether all requested columns are single-cell, so that only their newest versions matter.
    func canStopEarly(_ columns: [UInt16]?) -> Bool {
        guard let columns else { return isMultiCellFree }
        if simpleColumns.isEmpty, !isMultiCellFree { return false }
        var index = 0
        for column in columns {
            while index < simpleColumns.count, simpleColumns[index] < column { index += 1 }
            guard index < simpleColumns.count, simpleColumns[index] == column else { return false }
        }
        return true
    }

    /// Whether a row version has a non-expiring marker and all requested columns, all newer than `timestamp`.
    fileprivate func isNewer(
        _ row: UnsafeRawBufferPointer, _ columns: [UInt16]?, than timestamp: Int64
    ) throws(DecodingError) -> Bool {
        let selected: [UInt16] = columns ?? simpleColumns
        if var uniform = UniformRow(row) {
            guard uniform.hasMarker, uniform.timestamp > timestamp else { return false }
            var index = 0
            while index < selected.count, uniform.next() { index &+= uniform.column == Int(selected[index]) ? 1 : 0 }
            if index == selected.count { return true }
        }
        var reader = try RowReader(unsafe RawSpan(_unsafeBytes: row))
        if reader.deletion.timestamp > timestamp { return true }
        #if PLANTS
        if InjectedBug.isEnabled(.stopRowReadEarly), reader.marker?.timestamp ?? .min > timestamp {
            return true
        }
        #endif
        // Once a marker has expired, an older cell of any column may keep the row alive.
        guard let marker = reader.marker, !marker.isExpiring, marker.timestamp > timestamp else { return false }
        var index = 0
        while index < selected.count, let cell = try reader.next() {
            if cell.column < selected[index] { continue }
            guard cell.column == selected[index], cell.timestamp > timestamp else { return false }
            index += 1
        }
        return index == selected.count
    }
}
