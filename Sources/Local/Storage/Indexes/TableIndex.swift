import DataModel
import Primitives

/// An index of a table on one shard: beside each file of the table, a file of terms and of the places that have them.
///
///     17.sst ──▶ 17-3f9a….idx        made when the file is written, or later in the background
///
/// A file of an index says nothing that the table's file does not say: one that is missing or damaged is made again. It is an
/// SSTable whose partitions are terms, the first bytes of which stand for tokens, and whose rows are places.
final class TableIndex {
    let definition: IndexDefinition
    /// Replaced when the table is altered, since a user-defined type in it may have gained a field.
    var target: IndexTarget
    /// By the generation of the table's file.
    private(set) var files: [UInt64: SSTable] = [:]
    /// Of a full-text index.
    var copies: TextCopies = TextCopies()

    init(_ column: ColumnIndex, of table: TableDefinition) {
        self.definition = column.index
        self.target = IndexTarget(column.index, on: column.column, of: table)
    }

    var id: UInt64 { target.id }

    /// The name of the file that belongs to one of the table's.
    func fileName(_ generation: UInt64) -> String {
        IndexFileName.file(generation, id, hasVectors: target.similarity != nil)
    }

    func add(_ file: SSTable, for generation: UInt64) {
        files[generation] = file
    }

    /// The files of the table for which one of the index is being made.
    private var making: Set<UInt64> = []

    func isMaking(_ generation: UInt64) -> Bool { making.contains(generation) }

    /// Whether nobody makes that file already; then the caller does, until `endMaking`.
    func beginMaking(_ generation: UInt64) -> Bool { making.insert(generation).inserted }

    func endMaking(_ generation: UInt64) { making.remove(generation) }

    /// The files that the index has for some that were merged, where they say little more than the result needs: what is left
    /// of rows that went stays in them, and is read in vain. Nil otherwise, and for vectors and posting lists.
    func files(worthMerging inputs: [LiveSSTable], into output: LiveSSTable) -> [SSTable]? {
        guard !inputs.isEmpty, target.hasPlaces else { return nil }
        let rowCount: Int = output.table.statistics.rowCount + output.table.statistics.partitionCount
        let mergedCount: Int = inputs.reduce(0) {
            $0 + $1.table.statistics.rowCount + $1.table.statistics.partitionCount
        }
        guard mergedCount - rowCount <= rowCount / 8 else { return nil }
        let found: [SSTable] = inputs.compactMap { files[$0.generation] }
        return found.count == inputs.count ? found : nil
    }

    /// The centres of the lists of vectors, by the generation of the table's file.
    private var lists: [UInt64: VectorLists] = [:]

    /// The lists that a file has, read once.
    func lists(of generation: UInt64, _ file: SSTable, _ cache: BlockCache) async throws(StorageError) -> VectorLists {
        if files[generation] === file, let known = lists[generation] { return known }
        let term = IndexTerms.one(VectorEntries.centres)
        let cursor = ReadCursor(
            sources: [file.makeCursor(ReadCommand(partitions: term.partitions), cache: cache)], isReversed: false)
        var centres: [Float] = []
        var dimension = 0
        while true {
            switch try cursor.step() {
            case .end:
                let read = VectorLists(dimension: dimension, centres: centres)
                if files[generation] === file { lists[generation] = read }
                return read
            case .blocked: try await cursor.load()
            case .partition: break
            case .row:
                let centre: [Float] = VectorMath.numbers(
                    try IndexValue.value(of: cursor.row, in: file), isNormal: false)
                if centre.isEmpty { continue }
                dimension = centre.count
                centres += centre
            }
        }
    }

    /// The segments of a full-text index, by the generation of the table's file.
    private var summaries: [UInt64: [SegmentSummary]] = [:]

    /// The segments that a file has, read once.
    func summaries(
        of generation: UInt64, _ file: SSTable, _ cache: BlockCache
    ) async throws(StorageError) -> [SegmentSummary] {
        if files[generation] === file, let known = summaries[generation] { return known }
        let read: [SegmentSummary] = try await FileSegment.summaries(of: file, cache)
        if files[generation] === file { summaries[generation] = read }
        return read
    }

    /// Gives up the files for some of the table's; they are to be retired.
    func remove(_ generations: some Sequence<UInt64>) -> [SSTable] {
        generations.compactMap { generation in
            lists[generation] = nil
            summaries[generation] = nil
            return files.removeValue(forKey: generation)
        }
    }
}

/// The names of files of indexes: the generation of the table's file, and the index's id.
enum IndexFileName {
    static let ending = ".idx"
    static let endingOfVectors = ".vec"

    static func file(_ generation: UInt64, _ index: UInt64, hasVectors: Bool) -> String {
        "\(generation)-\(String(index, radix: 16))\(hasVectors ? endingOfVectors : ending)"
    }

    /// Nil for other names.
    static func parts(of name: String) -> (generation: UInt64, index: UInt64)? {
        guard isFile(name) else { return nil }
        let parts: [Substring] = name.dropLast(ending.utf8.count).split(separator: "-")
        guard parts.count == 2, let generation = UInt64(parts[0]), let index = UInt64(parts[1], radix: 16),
            file(generation, index, hasVectors: name.hasSuffix(endingOfVectors)) == name
        else { return nil }
        return (generation, index)
    }

    static func isFile(_ path: String) -> Bool { path.hasSuffix(ending) || path.hasSuffix(endingOfVectors) }
}
