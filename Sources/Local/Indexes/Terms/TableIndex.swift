import CommitLog
package import DataModel
package import Tables

/// A secondary index on one shard. For each SSTable it has an index file that maps terms to row keys.
///
///     17.sst ──▶ 17-3f9a….idx        built when the SSTable is written, or later in the background
///
/// An index file is derived entirely from its SSTable, so a missing or corrupt one is rebuilt. It is itself an SSTable:
/// its partitions are terms, whose first bytes serve as tokens, and its rows are row keys.
package final class TableIndex {
    package let definition: IndexDefinition
    /// Replaced when the table is altered, since a user-defined type in it may have gained a field.
    package var target: IndexTarget
    /// Keyed by SSTable generation.
    package private(set) var files: [UInt64: SSTable] = [:]
    /// Used only by a full-text index.
    package var duplicates: DuplicateTextDetector = DuplicateTextDetector()

    package init(_ column: ColumnIndex, of table: TableDefinition) {
        self.definition = column.index
        self.target = IndexTarget(column.index, on: column.column, of: table)
    }

    package var id: UInt64 { target.id }

    /// The name of the index file for the SSTable with this generation.
    package func fileName(_ generation: UInt64) -> String {
        IndexFileName.file(generation, id, hasVectors: target.similarity != nil)
    }

    package func add(_ file: SSTable, for generation: UInt64) {
        files[generation] = file
    }

    /// The generations of the SSTables whose index files are being built.
    private var generationsBeingBuilt: Set<UInt64> = []

    package func isBuilding(_ generation: UInt64) -> Bool { generationsBeingBuilt.contains(generation) }

    /// Claims the build of an index file until `endBuilding`. Returns false if it is already being built.
    package func beginBuilding(_ generation: UInt64) -> Bool { generationsBeingBuilt.insert(generation).inserted }

    package func endBuilding(_ generation: UInt64) { generationsBeingBuilt.remove(generation) }

    /// Returns the index files of a compaction's inputs if they are worth merging. Returns nil for vector and full-text
    /// indexes, and if the compaction dropped many rows, whose stale entries would remain and cause useless reads.
    package func files(worthMerging inputs: [IndexedSSTable], into output: IndexedSSTable) -> [SSTable]? {
        guard !inputs.isEmpty, target.hasTermEntries else { return nil }
        let rowCount: Int = output.table.statistics.rowCount + output.table.statistics.partitionCount
        let mergedCount: Int = inputs.reduce(0) {
            $0 + $1.table.statistics.rowCount + $1.table.statistics.partitionCount
        }
        guard mergedCount - rowCount <= rowCount / 8 else { return nil }
        let found: [SSTable] = inputs.compactMap { files[$0.generation] }
        return found.count == inputs.count ? found : nil
    }

    /// The centroids of the vector lists, by SSTable generation.
    private var lists: [UInt64: VectorLists] = [:]

    /// Returns an index file's vector lists, which are cached after the first read.
    func lists(of generation: UInt64, _ file: SSTable, _ cache: BlockCache) async throws(StorageError) -> VectorLists {
        if files[generation] === file, let cached = lists[generation] { return cached }
        let term = IndexTerms.one(VectorEntries.centroidsTerm)
        let cursor = ReadCursor(
            sources: [file.makeCursor(ReadCommand(partitions: term.partitions), cache: cache)], isReversed: false)
        var centroids: [Float] = []
        var dimension = 0
        while true {
            switch try cursor.step() {
            case .end:
                let read = VectorLists(dimension: dimension, centroids: centroids)
                if files[generation] === file { lists[generation] = read }
                return read
            case .blocked: try await cursor.load()
            case .partition: break
            case .row:
                let centroid: [Float] = VectorMath.numbers(
                    try IndexValue.value(of: cursor.row, in: file), isNormal: false)
                if centroid.isEmpty { continue }
                dimension = centroid.count
                centroids += centroid
            }
        }
    }

    /// The segments of a full-text index, by SSTable generation.
    private var summaries: [UInt64: [SegmentSummary]] = [:]

    /// Returns an index file's segments, which are cached after the first read.
    func summaries(
        of generation: UInt64, _ file: SSTable, _ cache: BlockCache
    ) async throws(StorageError) -> [SegmentSummary] {
        if files[generation] === file, let cached = summaries[generation] { return cached }
        let read: [SegmentSummary] = try await FileSegment.summaries(of: file, cache)
        if files[generation] === file { summaries[generation] = read }
        return read
    }

    /// Removes and returns the index files of the given SSTables. The caller must retire them.
    package func remove(_ generations: some Sequence<UInt64>) -> [SSTable] {
        generations.compactMap { generation in
            lists[generation] = nil
            summaries[generation] = nil
            return files.removeValue(forKey: generation)
        }
    }
}

/// Index file names, which consist of the SSTable's generation and the index ID.
package enum IndexFileName {
    static let suffix: String = FileSuffix.index
    static let vectorSuffix: String = FileSuffix.vectorIndex

    static func file(_ generation: UInt64, _ index: UInt64, hasVectors: Bool) -> String {
        "\(generation)-\(String(index, radix: 16))\(hasVectors ? vectorSuffix : suffix)"
    }

    /// Returns nil if `name` is not the name of an index file.
    package static func parts(of name: String) -> (generation: UInt64, index: UInt64)? {
        guard isFile(name) else { return nil }
        let parts: [Substring] = name.dropLast(suffix.utf8.count).split(separator: "-")
        guard parts.count == 2, let generation = UInt64(parts[0]), let index = UInt64(parts[1], radix: 16),
            file(generation, index, hasVectors: name.hasSuffix(vectorSuffix)) == name
        else { return nil }
        return (generation, index)
    }

    package static func isFile(_ path: String) -> Bool { path.hasSuffix(suffix) || path.hasSuffix(vectorSuffix) }
}
