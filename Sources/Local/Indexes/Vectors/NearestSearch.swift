package import CommitLog
import DataModel
import Environment
import Primitives
import Tables

/// An approximate nearest-neighbor search of a vector index. It scans the newest vectors in memory. In each index file
/// and memtable cluster, it probes lists by centroid distance until they stop yielding nearer vectors.
///
/// The index retains overwritten vectors. If there may be any, rows are reranked by their current vectors.
package struct NearestSearch {
    /// Where the vector groups of a set of lists are stored.
    private enum Source {
        case file(SSTable)
        /// The ascending positions of the vectors that the filter admits.
        case located(SSTable, [UInt64])
        case memory(VectorCluster)
    }

    /// The number of vectors examined between yields to other tasks on the event loop.
    private static let vectorsPerYield = 8_192
    /// The number of rows read between yields.
    private static let rowsPerYield = 64
    /// Probing stops after this many consecutive unproductive lists: at least `minimum`, and 1/`share` of all lists.
    private static let idleListLimit: (minimum: Int, share: Int) = (12, 24)
    /// A list whose vectors are all `factor` times farther than the results belongs to another cluster, and the
    /// following lists probably do too. It counts as `weight` unproductive lists. Its centroid must also be `factor`
    /// times farther than the first one, because a source with no list for the query's cluster scatters the neighbors
    /// over other lists.
    private static let remote: (factor: Float, weight: Int) = (1.5, 4)
    /// With a filter, the unproductive lists must also have this many admitted vectors.
    private static let idleVectorCount: Int = 512
    /// The minimum number of candidates to keep, so that a search does not stop too early.
    private static let minimumCandidateCount = 32
    /// The maximum number of candidates to keep when the search is widened because the nearest are obsolete.
    private static let maximumCandidateCount = 32_768
    /// The absolute rounding error tolerated in a cosine.
    private static let cosineError: Float = 1e-6
    /// The relative rounding error tolerated in any distance.
    private static let roundingError: Float = 1e-5

    private let index: TableIndex
    private let table: any IndexedTable
    private let cache: BlockCache
    private let pacer: SearchPacer
    private let view: IndexView
    private let queryVector: QueryVector
    private var neighbors: NearestNeighbors
    private let resultLimit: Int
    private let entryLimit: Int
    private let nowSeconds: Int64
    private var seenCount = 0
    private var admittedCount: Int = 0
    /// The smallest distance among the rejected quantized vectors of the current list.
    private var minimumRejectedDistance: Float = 0
    /// The largest quantization step among the accepted vectors. Zero if all are exact.
    private var largestStep: Float = 0

    /// The largest relative quantization error tolerated in a distance from an index file. Dot products do not approach
    /// zero for nearby vectors, and vary much less than other distances.
    private var tolerance: Float { queryVector.similarity == .dotProduct ? 0.0005 : 0.01 }

    /// Returns nil if the distance to `vector` is undefined.
    private init?(
        _ command: IndexCommand, _ vector: [UInt8], _ index: TableIndex, _ table: any IndexedTable, _ pacer: SearchPacer
    ) {
        guard let similarity = index.target.similarity, NearVector(vector, similarity) != nil else { return nil }
        self.index = index
        self.table = table
        self.cache = pacer.shard.cache
        self.pacer = pacer
        self.view = table.indexView(index, ReadCommand(partitions: command.partitions), at: command.nowSeconds)
        self.queryVector = QueryVector(vector, similarity)
        let slice = ClusteringSlice(
            start: IndexedRowKey.bound(command.partitions.start), end: IndexedRowKey.bound(command.partitions.end))
        // A row appears at most once per file.
        let hasDuplicates: Bool = !view.vectors.isEmpty || view.files.count > 1 || !view.rows.isEmpty
        self.resultLimit = max(1, min(command.placeLimit, NearestSearch.maximumCandidateCount))
        let keptCount: Int = resultLimit + (hasDuplicates ? resultLimit / 4 : 0)
        self.neighbors = NearestNeighbors(
            limit: max(NearestSearch.minimumCandidateCount, keptCount), in: slice, hasDuplicates: hasDuplicates)
        self.neighbors.stripe = view.stripe
        self.neighbors.filter = command.combination.completeRows
        self.entryLimit = command.entryLimit
        self.nowSeconds = command.nowSeconds
    }

    /// Runs the search, and retries with more candidates while too many of the nearest are obsolete.
    package static func answer(
        _ command: IndexCommand, _ vector: [UInt8], _ index: TableIndex, _ table: any IndexedTable, _ pacer: SearchPacer
    ) async throws(StorageError) -> IndexResponse {
        var wider: IndexCommand = command
        while var search = NearestSearch(wider, vector, index, table, pacer) {
            if let answer = try await search.run(resultCount: max(1, command.placeLimit)) { return answer }
            guard search.resultLimit < maximumCandidateCount else { break }
            wider.placeLimit = 4 * search.neighbors.limit
        }
        return .tooMany
    }

    /// Returns nil if too few of the candidates are current.
    private mutating func run(resultCount count: Int) async throws(StorageError) -> IndexResponse? {
        for (generation, entries, _) in view.files {
            let source: Source = try await source(of: entries)
            if case .located(_, []) = source { continue }
            try await search(source, try await index.lists(of: generation, entries, cache))
        }
        for vectors in view.vectors {
            for cluster in vectors.clusters { try await search(.memory(cluster), cluster.lists) }
            await search(vectors)
        }
        guard try await searchRows() else { return .notReady }
        let entries: [NeighborCandidate] = try neighbors.nearest()
        guard neighbors.hasDuplicates else { return answer(entries, count, isTruncated: neighbors.isTruncated) }
        var current: [NeighborCandidate] = []
        var numbers: [Float] = []
        for (number, entry) in entries.enumerated() {
            if number % NearestSearch.rowsPerYield == NearestSearch.rowsPerYield - 1 { await pacer.yield() }
            if let distance = try await currentDistance(of: entry.rowKey, &numbers) {
                let before: Int = current.lastIndex { $0.distance <= distance } ?? -1
                current.insert((distance, entry.rowKey), at: before + 1)
                if current.count > count + 1 { current.removeLast() }
            }
            // No later candidate is nearer than this entry's indexed distance.
            let isLast: Bool = number == entries.count - 1
            let bound: Float = entry.distance + (isLast ? allowance(at: entry.distance) : 0)
            if current.count >= count, current[count - 1].distance <= bound {
                return answer(current, count, isTruncated: neighbors.isTruncated || !isLast)
            }
        }
        return neighbors.isTruncated ? nil : answer(current, count, isTruncated: false)
    }

    /// Locates the vectors of the filter's rows. If they are very many, or the file is older than locators, each probed list is
    /// tested instead.
    private mutating func source(of entries: SSTable) async throws(StorageError) -> Source {
        guard let rows = neighbors.filter else { return .file(entries) }
        var (positions, run): ([UInt64], Int) = ([], 0)
        while try await RowLocator(file: entries, key: VectorEntries.term(ofLocator: run), cache: cache).locate(
            rows, &positions)
        {
            if positions.count > internalLimit(RowSet.maximumCount / 4, small: 20) { return .file(entries) }
            run += 1
            await count(1_024)
        }
        positions.sortByBuckets()
        return run == 0 ? .file(entries) : .located(entries, positions)
    }

    /// Returns the `count` nearest row keys, in ring order.
    private func answer(_ nearest: [NeighborCandidate], _ count: Int, isTruncated: Bool) -> IndexResponse {
        let rowKeys: [(bytes: [UInt8], rowKey: IndexedRowKey)] = nearest.prefix(count).map {
            ($0.rowKey.bytes, $0.rowKey)
        }
        let isComplete: Bool = !isTruncated && nearest.count <= count
        return .places(
            rowKeys.sorted { ByteOrder.precedes($0.bytes, $1.bytes) }.map(\.rowKey),
            isComplete: isComplete, horizon: isComplete ? .infinity : horizon(at: nearest.prefix(count).last?.distance))
    }

    /// Returns the horizon of a result whose farthest row has this indexed distance, allowing for quantization.
    private func horizon(at last: Float?) -> Float {
        guard let last, last.isFinite else { return .infinity }
        let distance: Float = last + allowance(at: last)
        // For the cosine, the index measures 2(1 − cos) and `NearVector` 1 − cos.
        return queryVector.similarity == .cosine ? distance / 2 + NearestSearch.cosineError : distance
    }

    /// How much a true distance may exceed the indexed one. A fixed ratio would be too large for a query that is far
    /// from all vectors: their distances differ less, so overwritten vectors would be mistaken for current ones.
    private func allowance(at distance: Float) -> Float {
        let quantizationError: Float = queryVector.quantizationError(at: distance, step: largestStep)
        return min(abs(distance) * tolerance, abs(distance) * NearestSearch.roundingError + quantizationError)
    }

    /// Returns the distance to the row's current vector, or nil if it has none.
    private func currentDistance(of rowKey: IndexedRowKey, _ numbers: inout [Float]) async throws(StorageError)
        -> Float?
    {
        if let column = index.target.column, !index.target.namesPartitions {
            var scratch: ByteWriter = .unallocated()
            if let row = table.unmeteredRow(at: rowKey, column: column, nowSeconds: nowSeconds, scratch: &scratch) {
                defer { withExtendedLifetime(scratch) {} }
                return try distance(of: row, &numbers)
            }
        }
        let cursor: ReadCursor = table.unmeteredCursor(
            ReadCommand(
                partitions: .one(token: rowKey.token, key: rowKey.key),
                slices: [rowKey.clustering.isEmpty ? .everything : .row(rowKey.clustering)],
                columns: index.target.column.map { [$0] }),
            selecting: index.target.column.map { CellSelection(wholeColumns: [$0], nowSeconds: nowSeconds) })
        while true {
            let step: ReadCursor.Step = try cursor.step()
            if step == .end { return nil }
            if step == .blocked { try await cursor.load() }
            if let distance = try distance(of: cursor, at: step, &numbers) { return distance }
            if step == .partition, index.target.namesPartitions { return nil }
        }
    }

    /// Returns the distance to the vector at the cursor's position, or nil if there is none.
    ///
    /// - Parameter numbers: a scratch buffer.
    private func distance(
        of cursor: ReadCursor, at step: ReadCursor.Step, _ numbers: inout [Float]
    ) throws(StorageError) -> Float? {
        guard step == (index.target.namesPartitions ? .partition : .row) else { return nil }
        return try distance(of: index.target.namesPartitions ? cursor.staticRow : cursor.row, &numbers)
    }

    private func distance(of row: UnsafeRawBufferPointer, _ numbers: inout [Float]) throws(StorageError) -> Float? {
        let value: UnsafeRawBufferPointer
        do throws(DecodingError) {
            guard !row.isEmpty, let range = try index.target.value(in: row.bytes),
                range.count == queryVector.numbers.count * 4,
                try !index.target.expiry(of: row.bytes).hasPassed(at: nowSeconds)
            else { return nil }
            value = UnsafeRawBufferPointer(rebasing: row[range])
        } catch { throw .decoding(error) }
        numbers.removeAll(keepingCapacity: true)
        VectorMath.append(value, isNormal: queryVector.similarity == .cosine, to: &numbers)
        return numbers.withUnsafeBytes { $0.baseAddress.map { queryVector.distance(to: $0) } ?? .infinity }
    }

    /// Counts examined vectors and yields periodically.
    private mutating func count(_ vectorCount: Int) async {
        let yieldCount: Int = seenCount / NearestSearch.vectorsPerYield
        seenCount += vectorCount
        if seenCount / NearestSearch.vectorsPerYield > yieldCount { await pacer.yield() }
    }

    private mutating func search(_ vectors: VectorBatch) async {
        guard vectors.dimension == queryVector.numbers.count else { return }
        let query: QueryVector = self.queryVector
        for chunk in vectors.unclustered {
            let admitted: [Bool]? = neighbors.filter.map { rows in
                chunk.rowKeys.map { $0.withUnsafeBytes { rows.admits($0) } }
            }
            let distances: [Float] = query.distances(to: chunk.numbers, where: admitted)
            for (index, distance) in distances.enumerated()
            where admitted?[index] != false && !chunk.expiries[index].hasPassed(at: nowSeconds)
                && neighbors.accepts(distance)
            {
                _ = chunk.rowKeys[index].withUnsafeBytes { neighbors.add(distance, $0) }
            }
            await count(chunk.rowKeys.count)
        }
    }

    private mutating func search(_ source: Source, _ lists: VectorLists) async throws(StorageError) {
        guard lists.dimension == queryVector.numbers.count else { return }
        var searched: Set<Int> = []
        try await search(source, lists, by: queryVector, &searched)
        // The largest dot products are far out in the query's direction. But a vector is in the list of its nearest
        // centroid, which for a rare vector is short. The query's magnitude is unrelated to that of the stored vectors.
        guard queryVector.similarity == .dotProduct, searched.count < lists.count else { return }
        let scale: Float = lists.medianLength / VectorLists.length(of: queryVector.numbers)
        guard scale.isFinite else { return }
        let probe: QueryVector = QueryVector(VectorMath.value(queryVector.numbers.map { $0 * scale }), .euclidean)
        try await search(source, lists, by: probe, &searched)
    }

    /// Probes the lists not yet in `searched` by distance from `probe`, until they stop yielding nearer vectors.
    private mutating func search(
        _ source: Source, _ lists: VectorLists, by probe: QueryVector, _ searched: inout Set<Int>
    ) async throws(StorageError) {
        let idleLimit: Int = max(NearestSearch.idleListLimit.minimum, lists.count / NearestSearch.idleListLimit.share)
        let distances: [Float] = probe.distances(to: lists.centroids)
        let remoteCentroidDistance: Float = (distances.min() ?? 0) * NearestSearch.remote.factor
        var (idleCount, remoteCount): (Int, Int) = (0, 0)
        var (probedCount, admittedAtHit): (Int, Int) = (0, admittedCount)
        for list in ListOrder(distances) {
            minimumRejectedDistance = .infinity
            let before: Int = admittedCount
            let isNearer: Bool = searched.insert(list).inserted ? try await search(list, of: source, lists) : false
            if neighbors.filter != nil, admittedCount == before { continue }
            probedCount += 1
            if isNearer { admittedAtHit = admittedCount }
            idleCount = isNearer ? 0 : idleCount + 1
            let isRemote: Bool =
                minimumRejectedDistance.isFinite
                && minimumRejectedDistance > neighbors.bound * NearestSearch.remote.factor
                && distances[list] > remoteCentroidDistance
            remoteCount = isRemote && !isNearer && queryVector.similarity != .dotProduct ? remoteCount + 1 : 0
            let weightedIdleCount: Int = idleCount + remoteCount * (NearestSearch.remote.weight - 1)
            // In unclustered data, neighbors are spread over many lists. The later the last hit, the longer the
            // expected gaps.
            if weightedIdleCount >= max(idleLimit, (probedCount - idleCount) / 2), neighbors.isFull,
                neighbors.filter == nil || admittedCount - admittedAtHit >= NearestSearch.idleVectorCount
            {
                neighbors.isTruncated = true
                return
            }
        }
    }

    /// Returns whether the list contained a vector that is among the nearest so far.
    private mutating func search(_ list: Int, of source: Source, _ lists: VectorLists) async throws(StorageError)
        -> Bool
    {
        switch source {
        case .file(let entries): return try await search(entries, list, queryVector.residual(lists.centroid(list)))
        case .memory(let cluster): return await search(cluster.groups[list], queryVector.residual(lists.centroid(list)))
        case .located(let entries, let all):
            let start: Int = all.indices.boundary { VectorEntries.place(at: all[$0]).list < list }
            var positions: ArraySlice<UInt64> = all[start...].prefix { VectorEntries.place(at: $0).list == list }
            if positions.isEmpty { return false }
            let (term, residual): ([UInt8], QueryResidual) = (
                VectorEntries.term(ofList: list), queryVector.residual(lists.centroid(list))
            )
            var isNearer: Bool = false
            await count(16 * positions.count)
            while let number = positions.first.map({ VectorEntries.place(at: $0).group }) {
                let indexes: [Int] = positions.prefix { VectorEntries.place(at: $0).group == number }.map {
                    VectorEntries.place(at: $0).index
                }
                positions = positions.dropFirst(indexes.count)
                guard let value = try await FileSegment.value(term, VectorEntries.groupKey(number), of: entries, cache),
                    let group = VectorGroup(value.bytes), group.dimension == lists.dimension,
                    indexes.last ?? 0 < group.count
                else { throw .damaged(file: entries.path, offset: 0, reason: "a group of vectors is malformed") }
                if withExtendedLifetime(value, { search(group, residual, only: indexes) }) { isNearer = true }
            }
            return isNearer
        }
    }

    private mutating func search(_ groups: [[UInt8]], _ residual: QueryResidual) async -> Bool {
        var isNearer: Bool = false
        for bytes in groups {
            if bytes.withUnsafeBytes({ VectorGroup($0).map { search($0, residual) } }) == true { isNearer = true }
            await count(bytes.count / queryVector.numbers.count)
        }
        return isNearer
    }

    private mutating func search(_ entries: SSTable, _ list: Int, _ residual: QueryResidual)
        async throws(StorageError) -> Bool
    {
        let term = IndexTerms.one(VectorEntries.term(ofList: list))
        let cursor: any SourceCursor = entries.makeCursor(ReadCommand(partitions: term.partitions), cache: cache)
        var isInPartition = false
        var isNearer = false
        while true {
            switch isInPartition ? try cursor.nextRow() : try cursor.nextPartition() {
            case .end: return isNearer
            case .blocked: try await cursor.load()
            case .ready:
                guard isInPartition else {
                    isInPartition = true
                    continue
                }
                let value: UnsafeRawBufferPointer = try IndexValue.value(of: cursor.row, in: entries)
                guard let group = VectorGroup(value), group.dimension == queryVector.numbers.count else {
                    throw .damaged(file: entries.path, offset: 0, reason: "a group of vectors is malformed")
                }
                if search(group, residual) { isNearer = true }
                await count(group.count)
            }
        }
    }

    /// Hot: runs over all vectors of the probed lists.
    private mutating func search(_ group: VectorGroup, _ residual: QueryResidual, only located: [Int]? = nil) -> Bool {
        var nearer: [(index: Int, distance: Float)] = []
        let admitted: [Int]? = located ?? neighbors.filter.map { group.indexes(of: $0) }
        let count: Int = admitted?.count ?? group.count
        admittedCount &+= count
        if group.form == .quantized, admitted == nil {
            minimumRejectedDistance = min(
                minimumRejectedDistance, residual.append(group, within: neighbors.bound, to: &nearer))
        } else {
            for offset in 0..<count {
                let index: Int = admitted?[offset] ?? offset
                let distance: Float =
                    group.form == .quantized
                    ? residual.distance(to: index, of: group)
                    : group.numbers(index).map { queryVector.distance(to: $0) } ?? .infinity
                if distance <= neighbors.bound { nearer.append((index, distance)) }
            }
        }
        if nearer.count < count { neighbors.isTruncated = true }
        let nearerCount: Int = nearer.count
        nearer.removeAll { group.expiry($0.index).hasPassed(at: nowSeconds) }
        // Live neighbors may lie behind the expired ones, so their lists must not end the probing.
        var isNearer: Bool = nearer.count < nearerCount
        if nearer.isEmpty { return isNearer }
        if group.form == .quantized { largestStep = nearer.reduce(largestStep) { max($0, group.scale($1.index).step) } }
        var next = 0
        group.visitRowKeys(nearer.map(\.index)) { _, rowKey in
            if neighbors.add(nearer[next].distance, rowKey) { isNearer = true }
            next += 1
        }
        return isNearer
    }

    /// Scans the rows that are not indexed yet. Returns false if there are too many.
    private mutating func searchRows() async throws(StorageError) -> Bool {
        if view.rows.isEmpty { return true }
        var rowCount = 0
        let cursor = ReadCursor(sources: view.rows, isReversed: false)
        var numbers: [Float] = []
        while true {
            let step: ReadCursor.Step = try cursor.step()
            if step == .end { return true }
            if step == .blocked { try await cursor.load() }
            rowCount += 1
            if rowCount > entryLimit { return false }
            if let distance = try distance(of: cursor, at: step, &numbers), neighbors.accepts(distance) {
                _ = index.target.rowKey(of: cursor).withUnsafeBytes { neighbors.add(distance, $0) }
            }
            await count(1)
        }
    }
}
