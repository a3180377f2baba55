import CommitLog
import DataModel
import Tables

/// Writes vector index files, which group an SSTable's vectors into lists of nearby vectors.
extension IndexFileWriter {
    /// Reads the SSTable twice: to compute the centroids, then to assign the vectors to lists.
    func list(_ file: SSTable, _ runs: inout [SSTable]) async throws(StorageError) -> SSTable {
        let (lists, form): (VectorLists, VectorGroup.Form) = try await makeLists(for: file)
        let isNormal: Bool = index.target.similarity == .cosine
        var sorter = VectorSorter(lists, form)
        let cursor: ReadCursor = makeCursor(file)
        var pacer = IndexBuildPacer(self, file)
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
                sorter.add(numbers, at: index.target.rowKey(of: cursor), expiry: try expiry(of: cursor))
            }
            guard pacer.shouldYield(cursor, at: step) else { continue }
            try await pacer.throttleAndYield()
            guard sorter.byteCount >= spillByteCount else { continue }
            runs.append(try await write(&sorter, includesCentroids: false, as: runName(runs.count)))
        }
        if runs.isEmpty { return try await write(&sorter, includesCentroids: true, as: name) }
        runs.append(try await write(&sorter, includesCentroids: true, as: runName(runs.count)))
        return try await write(
            merging: runs.map { $0.makeCursor(ReadCommand(partitions: .all), cache: nil) }, as: name)
    }

    /// Whether a search may return the vector. Invalid vectors may have been written before the index was created.
    private func isValid(_ value: UnsafeRawBufferPointer) -> Bool {
        index.target.similarity.flatMap { NearVector([UInt8](value), $0) } != nil
    }

    /// Computes the lists from an evenly spaced sample of the SSTable's vectors.
    private func makeLists(for file: SSTable) async throws(StorageError) -> (VectorLists, VectorGroup.Form) {
        let vectorCount: Int = file.statistics.rowCount + file.statistics.staticRowCount
        var sample: [Float] = []
        var dimension = 0
        var seenCount = 0
        let cursor: ReadCursor = makeCursor(file)
        var pacer = IndexBuildPacer(self, file)
        while true {
            let step: ReadCursor.Step = try cursor.step()
            if step == .end { break }
            if step == .blocked { try await cursor.load() }
            if let value = try index.target.value(of: cursor, at: step) {
                if dimension == 0 { dimension = value.count / 4 }
                let sampleInterval: Int = 1 + vectorCount * value.count / bufferByteCount
                if seenCount == 0 { sample.reserveCapacity((vectorCount / sampleInterval + 1) * dimension) }
                if seenCount % sampleInterval == 0, value.count == dimension * 4, isValid(value) {
                    VectorMath.append(value, isNormal: index.target.similarity == .cosine, to: &sample)
                }
                seenCount += 1
            }
            if pacer.shouldYield(cursor, at: step) { try await pacer.throttleAndYield() }
        }
        if sample.isEmpty {
            return (VectorLists(dimension: dimension, centroids: Array(repeating: 0, count: dimension)), .exact)
        }
        let lists: VectorLists = await VectorLists(
            of: sample, dimension: dimension, count: VectorLists.count(of: seenCount), seed: generation ^ index.id)
        return (lists, await VectorGroup.Form.chosen(for: sample, in: lists))
    }

    /// Writes the sorter's contents, one term per list, and empties the sorter.
    private func write(
        _ sorter: inout VectorSorter, includesCentroids: Bool, as name: String
    ) async throws(StorageError) -> SSTable {
        let lists: VectorLists = sorter.lists
        let (positions, run): ([RowLocator.Entry], Int) = (sorter.positions, sorter.runCount)
        let groups: [VectorSorter.Groups] = sorter.removeGroups()
        return try await write(as: name) { (writer) throws(StorageError) in
            if includesCentroids {
                var centroids: VectorSorter.Groups = (0..<lists.count).map { list in
                    (VectorEntries.centroidKey(list), VectorMath.value(lists.centroid(list)))
                }
                // An index file is never empty.
                if centroids.isEmpty { centroids = [(IndexedRowKey.none, [])] }
                try IndexFileWriter.add(centroids, under: VectorEntries.centroidsTerm, to: writer)
            }
            for (list, groups) in groups.enumerated() where !groups.isEmpty {
                try IndexFileWriter.add(groups, under: VectorEntries.term(ofList: list), to: writer)
                try await drainAndYield(writer)
            }
            writer.beginPartition(VectorEntries.term(ofLocator: run))
            try RowLocator.write(positions, to: writer)
            writer.endPartition()
        }
    }

    static func add(
        _ rows: [(rowKey: [UInt8], value: [UInt8])], under term: [UInt8], to writer: SSTableWriter
    ) throws(StorageError) {
        writer.beginPartition(term)
        for (rowKey, value) in rows { try writer.addValue(value, at: rowKey) }
        writer.endPartition()
    }
}

extension SSTableWriter {
    /// Starts the partition for `term` in an index file.
    func beginPartition(_ term: [UInt8]) {
        term.withUnsafeBytes { beginPartition(token: IndexTerms.token(of: term), key: $0, deletion: .none) }
    }
}
