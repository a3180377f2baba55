import DataModel
import Environment

/// An estimate of a table's data in some token ranges.
package struct CaptureSize: Sendable, Equatable {
    /// The bytes that SSTables use for these tokens. It is 0 only if no SSTable overlaps them.
    package var storedByteCount: Int
    /// What remains if SSTables have the same rows wherever their partitions and clustering ranges overlap.
    package var mergedByteCount: Int
    package var partitionCount: Int

    package init(storedByteCount: Int = 0, mergedByteCount: Int = 0, partitionCount: Int = 0) {
        self.storedByteCount = storedByteCount
        self.mergedByteCount = mergedByteCount
        self.partitionCount = partitionCount
    }

    init(sumOf sizes: [CaptureSize]) {
        self.init(
            storedByteCount: sizes.reduce(0) { $0 + $1.storedByteCount },
            mergedByteCount: sizes.reduce(0) { $0 + $1.mergedByteCount },
            partitionCount: sizes.reduce(0) { $0 + $1.partitionCount })
    }
}

extension ShardCapture {
    /// The number of runs that are looked up in the index of one SSTable.
    private static let sampleCount: Int = 64
    /// The number of partitions of a shard that are looked up in its other SSTables.
    private static let keySampleCount: Int = 512

    /// Measures by the indexes: a node has only some of the ring, so a share of tokens is not a share of bytes.
    func size(in ranges: TokenRanges, findsDuplicates: Bool) async throws(StorageError) -> CaptureSize {
        var size: CaptureSize = CaptureSize()
        for file in allFiles {
            guard let tokens = file.tokens else { continue }
            let runs: [ClosedRange<Token>] = ranges.clamped(to: tokens).subtracting(avoided[file.path] ?? .none)
                .subtracting(file.hiddenTokens ?? TokenRanges.none).runs
            let step: Int = 1 + runs.count / ShardCapture.sampleCount
            var byteCount: Int = 1
            for index in stride(from: 0, to: runs.count, by: step) {
                byteCount += min(step, runs.count - index) * (try await file.byteCount(in: runs[index], shard.cache))
            }
            byteCount = max(1, file.scale(min(byteCount, file.byteCount), to: stripe))
            size.storedByteCount += byteCount
            size.partitionCount += Int(
                Double(file.statistics.partitionCount) * Double(byteCount) / Double(file.byteCount))
            let share: Double = findsDuplicates ? try await distinctShare(of: file, in: runs) : 1
            size.mergedByteCount += Int(Double(byteCount) * share)
        }
        return size
    }

    /// Samples an SSTable's partitions, and divides each among the SSTables that may have or delete its first row.
    private func distinctShare(of file: SSTable, in runs: [ClosedRange<Token>]) async throws(StorageError) -> Double {
        let files: [SSTable] = allFiles
        guard files.count > 1, let first = runs.first, let last = runs.last else { return 1 }
        let piece: CapturePiece = CapturePiece(
            shard: shard, files: [file], avoided: avoided, run: first.lowerBound...last.upperBound)
        guard let cursor = piece.makeCursor(after: nil, skipsRows: true) else { return 0 }
        var (sum, count): (Double, Int) = (0, 0)
        do throws(StorageError) {
            while count <= ShardCapture.keySampleCount / files.count, case let step = try cursor.step(), step != .end {
                if step == .blocked { try await cursor.load() }
                guard step == .partition else { continue }
                var sharers: [SSTable] = files.filter { $0.mightContain(cursor.token, shard.cache) }
                if sharers.count > 1, let row = try await firstRow(of: cursor.token, in: file) {
                    sharers.removeAll {
                        $0.statistics.partitionDeletionCount == 0 && !$0.statistics.mayIntersect(row, row + [0])
                    }
                }
                sum += 1 / Double(max(1, sharers.count))
                count += 1
            }
        } catch .damaged {
            // The stream fails if it needs these rows.
        }
        return sum / Double(max(1, count))
    }

    private func firstRow(of token: Token, in file: SSTable) async throws(StorageError) -> [UInt8]? {
        let piece: CapturePiece = CapturePiece(shard: shard, files: [file], avoided: avoided, run: token...token)
        guard !file.statistics.maxClustering.isEmpty, let cursor = piece.makeCursor(after: nil) else { return nil }
        while case let step = try cursor.step(), step != .end {
            if step == .row { return [UInt8](cursor.clustering) }
            if step == .blocked { try await cursor.load() }
        }
        return nil
    }
}

extension StreamCapture {
    package func size() async throws(StorageError) -> CaptureSize {
        let calls: [LoopCall<CaptureSize>] = parts.map { part in
            LoopCall<CaptureSize>("measure a capture", on: part.shard.loop, of: host) {
                [ranges] () throws(StorageError) in try await part.size(in: ranges, findsDuplicates: true)
            }
        }
        var sizes: [CaptureSize] = []
        for call in calls { sizes.append(try await call.value()) }
        return CaptureSize(sumOf: sizes)
    }
}
