import DataModel
import Environment
package import Primitives
package import Tables
import TextAnalysis

/// One index's entries for the rows of a memtable.
///
/// `Sendable` is unchecked because it is only used on its shard's event loop.
package final class MemtableIndex: @unchecked Sendable {
    let id: UInt64
    let target: IndexTarget
    private var termRuns = IndexRunSet()
    /// Used instead of `termRuns` by a vector index.
    package private(set) var vectors = VectorBatch()
    /// Used instead of `termRuns` by a full-text index.
    package private(set) var texts: MemorySegment?
    private var isClustering: Bool = false
    private var term = ByteWriter(capacity: 64)

    init(_ index: TableIndex) {
        self.id = index.id
        self.target = index.target
        self.texts = index.target.analyzers.map { MemorySegment($0.index, hasOverwrites: true) }
    }

    /// Moves the entries out of `other`, which has an earlier target of the same index.
    func moveEntries(of other: MemtableIndex) {
        swap(&termRuns, &other.termRuns)
        swap(&vectors, &other.vectors)
        swap(&texts, &other.texts)
    }

    var byteCount: Int { termRuns.byteCount &+ vectors.byteCount &+ (texts?.byteCount ?? 0) }

    /// The terms and row keys added so far.
    package var runs: [IndexRun] { termRuns.all() }

    /// Clusters the recent vectors in the background if there are enough. Only searches call it, so bulk loads pay
    /// nothing.
    package func clusterVectors(on shard: any IndexingShard) {
        guard !isClustering, let similarity = target.similarity, let chunks = vectors.chunksToCluster else { return }
        isClustering = true
        let dimension: Int = vectors.dimension
        shard.host.background.run("cluster vectors", on: shard.loop) { [self] in
            let cluster: VectorCluster = await VectorCluster(chunks, dimension: dimension, similarity, seed: id)
            vectors.use(cluster, from: chunks.startIndex)
            isClustering = false
        }
    }

    /// Indexes a mutation. Entries for deleted data remain, because queries check every matching row.
    func add(_ mutation: RawSpan, _ rowKey: inout ByteWriter) throws(DecodingError) {
        var reader = try MutationReader(mutation)
        let (token, key): (Token, RawSpan) = (reader.token, reader.key)
        if target.namesPartitions {
            let none: [UInt8] = []
            MemtableIndex.write(token, key, none.span.bytes, to: &rowKey)
            if !target.hasTermEntries { return try addValue(of: reader.staticRow, rowKey) }
            let expiry: IndexExpiry = try target.expiry(of: reader.staticRow)
            return add(try target.partitionTerms(key: key, staticRow: reader.staticRow), at: rowKey, expiry: expiry)
        }
        while let row = try reader.nextRow() {
            MemtableIndex.write(token, key, row.clustering, to: &rowKey)
            if !target.hasTermEntries {
                try addValue(of: row.body, rowKey)
            } else {
                let expiry: IndexExpiry = try target.expiry(of: row.body)
                add(try target.rowTerms(clustering: row.clustering, row: row.body), at: rowKey, expiry: expiry)
            }
        }
    }

    private static func write(_ token: Token, _ key: RawSpan, _ clustering: RawSpan, to rowKey: inout ByteWriter) {
        rowKey.removeAll()
        key.withUnsafeBytes { key in
            clustering.withUnsafeBytes { IndexedRowKey.write(token, key, $0, to: &rowKey) }
        }
    }

    /// Indexes a cell value, for plain targets.
    ///
    /// Hot: once per row written.
    @inline(__always)
    func add(_ value: RawSpan, at rowKey: borrowing ByteWriter, expiry: IndexExpiry) {
        term.removeAll()
        guard target.writeTerm(of: value, to: &term) else { return }
        let count: Int = min(term.count, IndexTerm.byteLimit + 1)
        rowKey.withUnsafeBytes { rowKey in
            term.withUnsafeBytes {
                termRuns.add(UnsafeRawBufferPointer(rebasing: $0[1..<count]), rowKey, expiry: expiry)
            }
        }
    }

    private func add(_ terms: [[UInt8]], at rowKey: borrowing ByteWriter, expiry: IndexExpiry) {
        for term in terms {
            rowKey.withUnsafeBytes { rowKey in term.withUnsafeBytes { termRuns.add($0, rowKey, expiry: expiry) } }
        }
    }

    func add(_ terms: [[UInt8]], at rowKey: [UInt8]) {
        for term in terms { termRuns.add(term, rowKey) }
    }

    private func addValue(of row: RawSpan, _ rowKey: borrowing ByteWriter) throws(DecodingError) {
        guard let range = try target.value(in: row) else { return }
        let expiry: IndexExpiry = try target.expiry(of: row)
        row.extracting(range).withUnsafeBytes { (value: UnsafeRawBufferPointer) in
            guard let texts else {
                return vectors.add(value, isNormal: target.similarity == .cosine, at: rowKey.array(), expiry: expiry)
            }
            rowKey.withUnsafeBytes { texts.add(value, at: $0, expiry: expiry) }
        }
    }
}

/// The in-memory indexes of one memtable.
package final class MemtableIndexes: MemtableIndexing {
    fileprivate let all: [MemtableIndex]
    /// The indexes with plain targets, sorted by column.
    private let plain: [(column: UInt16, index: MemtableIndex)]
    private let others: [MemtableIndex]

    package convenience init(_ indexes: [TableIndex]) {
        self.init(all: indexes.map { MemtableIndex($0) })
    }

    fileprivate init(all: [MemtableIndex]) {
        self.all = all
        others = all.filter { !$0.target.isPlain }
        plain = all.compactMap { index in index.target.isPlain ? index.target.column.map { ($0, index) } : nil }
            .sorted { $0.column < $1.column }
    }

    package var byteCount: Int { all.reduce(0) { $0 &+ $1.byteCount } }

    /// Indexes a mutation of any shape.
    package func add(_ mutation: RawSpan, _ rowKey: inout ByteWriter) throws(DecodingError) {
        for index in all { try index.add(mutation, &rowKey) }
    }

    /// Indexes a single-row mutation.
    ///
    /// Hot: once per row written. The row is decoded once, regardless of the number of indexes.
    package func add(
        _ row: SingleRowMutation, _ mutation: UnsafeRawBufferPointer, _ rowKey: inout ByteWriter
    ) throws(DecodingError) {
        for index in others { try index.add(unsafe RawSpan(_unsafeBytes: mutation), &rowKey) }
        guard !plain.isEmpty else { return }
        rowKey.removeAll()
        IndexedRowKey.write(row.token, row.key, row.clustering, to: &rowKey)
        let body: RawSpan = unsafe RawSpan(_unsafeBytes: row.body)
        var reader = try RowReader(body)
        var next = 0
        while next < plain.count, let cell = try reader.next() {
            while next < plain.count, plain[next].column <= cell.column {
                if plain[next].column == cell.column, !cell.isTombstone {
                    let end: Int = cell.valueOffset + cell.valueByteCount
                    plain[next].index.add(
                        body.extracting(cell.valueOffset..<end), at: rowKey, expiry: IndexExpiry(seconds: cell.seconds))
                }
                next += 1
            }
        }
    }
}

extension Memtable {
    /// Returns nil if the memtable is older than the index.
    package func index(_ id: UInt64) -> MemtableIndex? { (indexes as? MemtableIndexes)?.all.first { $0.id == id } }

    /// Switches to the current targets of the table's indexes. New indexes are not added. Dropped ones are removed,
    /// because their targets could not decode a user-defined type that gains a field.
    package func updateIndexTargets(of current: [TableIndex]) {
        let renewed: [MemtableIndex] = current.compactMap { (tableIndex: TableIndex) in
            guard let old = index(tableIndex.id) else { return nil }
            let renewed = MemtableIndex(tableIndex)
            renewed.moveEntries(of: old)
            return renewed
        }
        indexes = renewed.isEmpty ? nil : MemtableIndexes(all: renewed)
    }
}
