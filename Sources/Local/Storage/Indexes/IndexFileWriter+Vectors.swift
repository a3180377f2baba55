import DataModel
import Primitives

/// Files of indexes of vectors: the vectors of a file of the table, put into lists of those that are near each other.
extension IndexFileWriter {
    /// Bytes of vectors from which the centres of lists are worked out.
    private static let sampleByteCount = 48 << 20

    /// Reads the file twice: for the centres, and for the vectors of each list.
    func list(_ file: SSTable, _ runs: inout [SSTable]) async throws(StorageError) -> SSTable {
        let (lists, form): (VectorLists, VectorGroup.Form) = try await makeLists(for: file)
        let isNormal: Bool = index.target.similarity == .cosine
        var sorter = VectorSorter(lists, form)
        let cursor: ReadCursor = makeCursor(file)
        var turn = IndexingTurn(self, file)
        var numbers: [Float] = []
        while true {
            let step: ReadCursor.Step = try cursor.step()
            if step == .end { break }
            if step == .blocked { try await cursor.load() }
            if let value = try index.target.value(of: cursor, at: step), lists.count > 0,
                value.count == lists.dimension * 4, isValid(value)
            {
                numbers.removeAll(keepingCapacity: true)
                VectorMath.append(value, isNormal: isNormal, to: &numbers)
                sorter.add(numbers, at: index.target.place(of: cursor))
            }
            guard turn.isOver() else { continue }
            try await turn.end()
            guard sorter.byteCount >= IndexFileWriter.sortedByteCount else { continue }
            runs.append(try await write(&sorter, hasCentres: false, as: runName(runs.count)))
        }
        if runs.isEmpty { return try await write(&sorter, hasCentres: true, as: name) }
        runs.append(try await write(&sorter, hasCentres: true, as: runName(runs.count)))
        return try await write(
            merging: runs.map { $0.makeCursor(ReadCommand(partitions: .all), cache: nil) }, as: name)
    }

    /// Whether a search may return a vector. An invalid one can be older than the index.
    private func isValid(_ value: UnsafeRawBufferPointer) -> Bool {
        index.target.similarity.flatMap { NearVector([UInt8](value), $0) } != nil
    }

    /// Divides the vectors of a file into lists by some of them, which lie evenly in it.
    private func makeLists(for file: SSTable) async throws(StorageError) -> (VectorLists, VectorGroup.Form) {
        let vectorCount: Int = file.statistics.rowCount + file.statistics.staticRowCount
        var sample: [Float] = []
        var dimension = 0
        var seenCount = 0
        let cursor: ReadCursor = makeCursor(file)
        var turn = IndexingTurn(self, file)
        while true {
            let step: ReadCursor.Step = try cursor.step()
            if step == .end { break }
            if step == .blocked { try await cursor.load() }
            if let value = try index.target.value(of: cursor, at: step) {
                if dimension == 0 { dimension = value.count / 4 }
                let every: Int = max(1, vectorCount * value.count / IndexFileWriter.sampleByteCount)
                if seenCount % every == 0, value.count == dimension * 4, isValid(value) {
                    VectorMath.append(value, isNormal: index.target.similarity == .cosine, to: &sample)
                }
                seenCount += 1
            }
            if turn.isOver() { try await turn.end() }
        }
        if sample.isEmpty {
            return (VectorLists(dimension: dimension, centres: Array(repeating: 0, count: dimension)), .numbers)
        }
        let lists: VectorLists = await VectorLists(
            of: sample, dimension: dimension, count: VectorLists.count(of: seenCount), seed: generation ^ index.id)
        return (lists, await VectorGroup.Form.chosen(for: sample, in: lists))
    }

    /// Writes what was sorted so far, a term for each list; then the sorter is empty.
    private func write(
        _ sorter: inout VectorSorter, hasCentres: Bool, as name: String
    ) async throws(StorageError) -> SSTable {
        let lists: VectorLists = sorter.lists
        let groups: [VectorSorter.Groups] = sorter.take()
        return try await write(as: name) { (writer) throws(StorageError) in
            if hasCentres {
                var centres: VectorSorter.Groups = (0..<lists.count).map { list in
                    (VectorEntries.centrePlace(list), VectorMath.value(lists.centre(list)))
                }
                // No file is empty.
                if centres.isEmpty { centres = [(IndexPlace.none, [])] }
                try IndexFileWriter.add(centres, under: VectorEntries.centres, to: writer)
            }
            for (list, groups) in groups.enumerated() where !groups.isEmpty {
                try IndexFileWriter.add(groups, under: VectorEntries.term(ofList: list), to: writer)
                try await takeTurns(writer)
            }
        }
    }

    static func add(
        _ rows: [(place: [UInt8], value: [UInt8])], under term: [UInt8], to writer: SSTableWriter
    ) throws(StorageError) {
        writer.beginPartition(term)
        for (place, value) in rows { try writer.addValue(value, at: place) }
        writer.endPartition()
    }
}

extension SSTableWriter {
    /// Begins a partition of an index.
    func beginPartition(_ term: [UInt8]) {
        term.withUnsafeBytes { beginPartition(token: IndexTerms.token(of: term), key: $0, deletion: .none) }
    }
}
