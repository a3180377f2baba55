import DataModel
import Environment
package import Primitives
import Synchronization

/// The disk space that a node's incoming streams still need. Other streams and new compactions do not count it as free.
package final class StreamSpace: Sendable {
    /// What one ingest has yet to write.
    final class Claim: Sendable {
        fileprivate let byteCount: Mutex<Int> = Mutex(0)

        fileprivate let usedByteCount: Mutex<Int> = Mutex(0)
        /// The free space that the ingest leaves to the writes of clients.
        fileprivate let floorByteCount: Mutex<Int> = Mutex(0)

        fileprivate var remaining: Int { byteCount.withLock { $0 } }

        func use(_ count: Int) {
            byteCount.withLock { $0 = max(0, $0 - max(0, count)) }
            usedByteCount.withLock { $0 += max(0, count) }
        }

        func release() { byteCount.withLock { $0 = 0 } }

        /// Fails before the disk is full, because the size of rows can only be estimated.
        func checkFreeSpace(of shard: ShardStore) async throws(StorageError) {
            let floor: Int = floorByteCount.withLock { $0 }
            if floor == 0 { return }
            if try await shard.freeByteCount() < floor {
                await shard.backups.reclaimDiskSpace(for: floor)
            } else {
                return
            }
            if try await shard.freeByteCount() < floor { throw .outOfSpace(shard.options.dataDirectory) }
        }
    }

    /// An ingest that has run out of space.
    private struct Shortage {
        let table: UUID
        let tokens: TokenRanges
        let byteCount: Int
        let endNanoseconds: UInt64
    }

    /// After this time the source's data may have shrunk.
    private static let shortageNanoseconds: UInt64 = 600_000_000_000
    private static let largestFloorByteCount: Int = 1 << 30
    private static let floorCountLimit: Int = 16

    /// Streams do not wait here.
    let compactions: SpaceQueue = SpaceQueue()
    private let claims: Mutex<[Claim]> = Mutex([])
    private let shortages: Mutex<[Shortage]> = Mutex([])
    /// The free space that the latest pulls leave to the writes of clients. It does not shrink as a pull fills the disk.
    private let floors: Mutex<[(pull: UUID, byteCount: Int)]> = Mutex([])

    package init() {}

    var claimedByteCount: Int { claims.withLock { $0.reduce(0) { $0 + $1.remaining } } }

    /// Remembers that an ingest needs more than it has written, so that its retries do not fill the disk again.
    package func noteShortage(of ingest: TableIngest) {
        let used: Int = ingest.claim.usedByteCount.withLock { $0 }
        let end: UInt64 = ingest.host.time.monotonicNanoseconds + StreamSpace.shortageNanoseconds
        shortages.withLock {
            $0.append(
                Shortage(table: ingest.tableID, tokens: ingest.tokens, byteCount: used + used / 8, endNanoseconds: end))
        }
    }

    /// Returns the bytes that earlier attempts have shown an ingest to need.
    package func provenNeed(of ingest: TableIngest) -> Int {
        shortages.withLock { shortages in
            shortages.removeAll { $0.endNanoseconds < ingest.host.time.monotonicNanoseconds }
            return shortages.last { $0.table == ingest.tableID && $0.tokens == ingest.tokens }?.byteCount ?? 0
        }
    }

    /// Called when an ingest has succeeded. Further sources of its tokens need far less.
    package func forgetShortages(of ingest: TableIngest) {
        shortages.withLock { $0.removeAll { $0.table == ingest.tableID && $0.tokens == ingest.tokens } }
    }

    /// Claims space for a rewrite. If that does not fit, it waits for as long as others have claims.
    func claim(_ byteCount: Int, in shard: ShardStore, isCancelled: () -> Bool = { false }) async throws(StorageError)
        -> Claim
    {
        let claim: Claim = Claim()
        claim.byteCount.withLock { $0 = byteCount }
        let turn: SpaceQueue.Turn = SpaceQueue.Turn()
        defer { compactions.end(turn) }
        while !shard.isClosed {
            // Rewrites free space or restore data, so they wait only for the compactions that are running.
            compactions.enqueue(turn, byteCount: byteCount, isUrgent: true)
            while try await !compactions.begin(turn, freeByteCount: shard.freeByteCount() - claimedByteCount) {
                try await SpaceQueue.pause(shard.host.time)
                if isCancelled() || shard.isClosed { throw .cancelled }
            }
            await shard.backups.reclaimDiskSpace(for: byteCount + claimedByteCount)
            let free: Int = try await shard.freeByteCount()
            let (isGranted, isAlone): (Bool, Bool) = claims.withLock { claims in
                claims.removeAll { $0.remaining == 0 }
                // Concurrent rewrites leave half of the space to flushes.
                let fits: Bool = byteCount <= claims.reduce(claims.isEmpty ? free : free / 2) { $0 - $1.remaining }
                defer { if fits { claims.append(claim) } }
                return (fits, claims.isEmpty)
            }
            if isGranted { return claim }
            if isAlone, !shard.directory.hasRetiredFiles {
                throw .outOfSpace(
                    "\(shard.options.dataDirectory): a rewrite needs \(byteCount) bytes of disk space, but only \(free) are free"
                )
            }
            if isCancelled() { throw .cancelled }
            compactions.end(turn)
            do { try await shard.host.time.sleep(for: .seconds(1)) } catch { throw .cancelled }
        }
        throw .closed
    }

    /// Returns the bytes that a pull may store.
    ///
    /// - Parameter expectedByteCount: automatic snapshots are removed if less than this is available.
    package func availableByteCount(for pull: UUID, in engine: StorageEngine, expectedByteCount: Int)
        async throws(StorageError) -> Int
    {
        let free: Int = try await freeByteCount(of: engine.shards[0], expectedByteCount: expectedByteCount)
        return max(0, free - floor(of: pull, free: free) - claimedByteCount)
    }

    /// Claims space for an ingest of a pull until it has written that much or ends.
    ///
    /// - Parameters:
    ///   - expectedByteCount: automatic snapshots are removed if less than this is available.
    ///   - decide: gets the available bytes, and returns how many to claim. No other claim is made in between.
    package func claim<Value: Sendable>(
        for ingest: TableIngest, of pull: UUID, expectedByteCount: Int,
        _ decide: (_ availableByteCount: Int) throws -> (byteCount: Int, value: Value)
    ) async throws -> Value {

        let free: Int = try await freeByteCount(of: ingest.shards[0].shard, expectedByteCount: expectedByteCount)
        let floor: Int = floor(of: pull, free: free)
        return try claims.withLock { claims in
            claims.removeAll { $0.remaining == 0 }
            let available: Int = max(0, claims.reduce(free - floor) { $0 - $1.remaining })
            let (byteCount, value): (Int, Value) = try decide(available)
            ingest.claim.byteCount.withLock { $0 = byteCount }
            ingest.claim.floorByteCount.withLock { $0 = floor }
            claims.append(ingest.claim)
            return value
        }
    }

    /// Makes an ingest of unknown size fail before it takes the space that the writes of clients need.
    func leaveReserve(from ingest: TableIngest) async throws(StorageError) {
        let free: Int = try await freeByteCount(of: ingest.shards[0].shard, expectedByteCount: 0)
        ingest.claim.floorByteCount.withLock { $0 = min(free / 16, StreamSpace.largestFloorByteCount) }
    }

    private func freeByteCount(of shard: ShardStore, expectedByteCount: Int) async throws(StorageError) -> Int {
        try await LoopCall<Int>("find the free space", on: shard.loop, of: shard.host) {
            [self] () throws(StorageError) in
            if expectedByteCount > 0 {
                // The margin covers the floor.
                await shard.backups.reclaimDiskSpace(for: expectedByteCount + expectedByteCount / 8 + claimedByteCount)
            }
            return try await shard.freeByteCount()
        }.value()
    }

    private func floor(of pull: UUID, free: Int) -> Int {
        floors.withLock { floors in
            let known: Int = floors.first { $0.pull == pull }?.byteCount ?? 0
            let byteCount: Int = max(known, min(free / 16, StreamSpace.largestFloorByteCount))
            floors = (floors.filter { $0.pull != pull } + [(pull, byteCount)]).suffix(StreamSpace.floorCountLimit)
            return byteCount
        }
    }
}

extension ShardStore {
    fileprivate func freeByteCount() async throws(StorageError) -> Int {
        do throws(DiskError) { return try await host.disk.freeByteCount(options.dataDirectory) } catch {
            throw StorageError(error)
        }
    }
}
