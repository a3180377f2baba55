import Cluster
import DataModel
import Primitives

/// Divides the tables of a resumable pull into pieces, each of which becomes durable by itself. A pure value.
struct PullPieces: Sendable {
    /// A piece is this fraction of what one worker fetches, so a restart loses at most that much of the pull.
    private static let piecesPerWorker: Int = 16

    /// The bytes to fetch, by table and ranges.
    private var sizes: [UUID: [TokenRanges: Int]] = [:]
    private var sourceSizes: [NodeID: Int] = [:]
    /// What earlier attempts have made durable.
    var keptByteCount: Int = 0
    var begunByteCount: Int = 0
    var finishedByteCount: Int = 0

    private var byteCount: Int { sourceSizes.values.reduce(0, +) }

    mutating func expect(_ byteCount: Int, for unit: FetchedUnit) {
        sizes[unit.table, default: [:]][unit.ranges] = byteCount
        sourceSizes[unit.source] = min(StreamMessages.sizeLimit, sourceSizes[unit.source, default: 0] + byteCount)
    }

    /// Returns the pieces of a table and the size of each. Ranges that were not measured are one piece of size 0.
    ///
    /// - Parameter minimumByteCount: every piece costs a flush and an SSTable on each shard.
    func pieces(of table: UUID, _ ranges: TokenRanges, workerLimit: Int, minimumByteCount: Int) -> (
        ranges: [TokenRanges], byteCount: Int
    ) {
        let (size, total): (Int, Int) = (sizes[table]?[ranges] ?? 0, byteCount)
        let workerCount: Int = max(1, min(workerLimit, sourceSizes.values.count { $0 > total / 256 }))
        let limit: Int = max(1, minimumByteCount, total / (workerCount * PullPieces.piecesPerWorker))
        let pieces: [TokenRanges] = ranges.split(into: (size + limit - 1) / limit)
        return (pieces, (size + pieces.count - 1) / max(1, pieces.count))
    }

    /// - Parameter receivedByteCount: tells the progress within the pieces in flight.
    func volume(receivedByteCount: Int) -> StreamVolume {
        StreamVolume(
            done: keptByteCount + max(finishedByteCount, min(begunByteCount, receivedByteCount)),
            total: keptByteCount + byteCount)
    }
}

extension StreamReceiver.Part {
    /// A piece counts as fetched only for the same sources: a plan relies on each new replica succeeding its own.
    ///
    /// A fetch from several sources counts only for its own pull, and so for one version of a plan. The next version may
    /// rely on it to stand in for a replica that has acknowledged writes since.
    func sourceFingerprint(in pull: UUID) -> UInt64 {
        let bytes: [UInt8] = sources.sorted().flatMap(\.uuid.bytes) + (sources.count > 1 ? pull.bytes : [])
        return Murmur3.hash(bytes.span.bytes).low
    }
}
