import Cluster
import DataModel
import Environment
import Primitives
import Storage

/// Fetches the rows of one table for one shard of this node, in chunks, with several requests in flight.
///
/// `Sendable` is unchecked because one task uses it at a time. Its position outlives the sessions at the source.
final class LanePull: @unchecked Sendable {
    let shard: Int
    private let peer: StreamPeer
    private let ranges: TokenRanges
    /// All rows before this position have been received.
    private var position: StreamPosition?
    /// The ranges in which rows may still be missing.
    private(set) var remaining: TokenRanges
    /// What `compare` has found, if it was given a timestamp.
    private(set) var surplus: Surplus = Surplus()

    init(shard: Int, ranges: TokenRanges, peer: StreamPeer) {
        self.shard = shard
        self.ranges = ranges
        self.remaining = ranges
        self.peer = peer
    }

    /// Starts again from the first token, after the rows received so far were discarded.
    func rewind() {
        position = nil
        remaining = ranges
    }

    /// Fetches all remaining rows in one session.
    ///
    /// - Throws: `StreamRequestError` or a storage error. `remaining` then shows the progress.
    func copy(_ session: UUID, into ingest: TableIngest, includesEntireFiles: Bool) async throws {
        let start: StreamMessages.LaneStart = StreamMessages.LaneStart(
            ranges: remaining, position: position, selection: includesEntireFiles ? RowSelection() : nil,
            stripe: ingest.slices.stripe(of: shard))
        defer { remaining = position?.remaining(of: remaining) ?? remaining }
        try await run(session, UInt32(shard), start, into: ingest, omitsSuperseded: false)
        remaining = .none
    }

    /// Fetches the remaining rows that differ, or only finds the surplus.
    ///
    /// A new session repeats the last partition, whose head may have changed.
    func compare(_ session: UUID, into ingest: TableIngest, _ goal: TablePull.Goal, skipping equal: TokenRanges)
        async throws
    {
        let timestamp: Int64? = goal.surplusTimestamp
        var comparison: LaneComparison = LaneComparison(
            remaining.subtracting(equal), on: shard, peer: peer, session: session, ingest: ingest,
            oldTimestamp: timestamp)

        var lane: UInt32 = UInt32(shard)
        while let finding = try await comparison.next() {
            surplus.formUnion(finding.surplus)
            if timestamp == nil, let start = finding.wanted {
                peer.control.note(peer.node) { $0.byteCount += 8 * (start.selection?.hashes.count ?? 0) }
                // A source that has missed writes differs by their older versions, which would only take space.
                try await run(session, lane, start, into: ingest, omitsSuperseded: goal != .duplicates)
                // If the number wraps, the source reports the lane as gone and a new session continues.
                lane &+= StreamMessages.laneCountLimit
            }
            remaining = comparison.remaining
        }
        remaining = .none
    }

    private func run(
        _ session: UUID, _ lane: UInt32, _ start: StreamMessages.LaneStart, into ingest: TableIngest,
        omitsSuperseded: Bool
    ) async throws {
        var inFlight: [LoopWork<[UInt8], any Error>] = []
        do {
            try await run(session, lane, start, &inFlight) {
                try await ingest.addRows($0, on: shard, omitsSuperseded: omitsSuperseded)
            }
        } catch {
            await LanePull.drain(inFlight)
            throw error
        }
        await LanePull.drain(inFlight)
    }

    private func run(
        _ session: UUID, _ lane: UInt32, _ start: StreamMessages.LaneStart,
        _ inFlight: inout [LoopWork<[UInt8], any Error>],
        store: ([UInt8]) async throws -> (position: StreamPosition?, isLast: Bool, rowCount: Int)
    ) async throws {
        var next: UInt32 = 0
        var confirmed: UInt32 = 0
        while true {
            // The first request creates the lane at the source, so no other request may overtake it.
            let windowCount: Int = confirmed == 0 ? 1 : peer.settings.windowCount
            while inFlight.count < windowCount {
                let request = StreamMessages.Rows(
                    session: session, lane: lane, sequence: next, confirmed: confirmed,
                    offset: 0, start: next == 0 ? start : nil)
                inFlight.append(fetch(request))
                next += 1
            }
            let chunk: [UInt8] = try await inFlight.removeFirst().value()
            try peer.checkCancellation()
            guard !chunk.isEmpty else { throw peer.corrupt("rows end without a last chunk") }
            let (reached, isLast, rowCount): (StreamPosition?, Bool, Int) = try await store(chunk)
            confirmed += 1
            position = reached ?? position
            peer.control.note(peer.node) {
                $0.byteCount += chunk.count
                $0.rowCount += rowCount
            }
            if isLast { return }
        }
    }

    /// Waits for the requests that are no longer needed, and discards their results.
    private static func drain(_ inFlight: [LoopWork<[UInt8], any Error>]) async {
        for work in inFlight { _ = try? await work.value() }
    }

    /// Fetches one chunk, in several pieces if it is very large.
    private func fetch(_ request: StreamMessages.Rows) -> LoopWork<[UInt8], any Error> {
        let peer: StreamPeer = peer
        return LoopWork("fetch rows", on: peer.host.loops[shard % peer.host.loops.count], of: peer.host) {
            var request: StreamMessages.Rows = request
            var chunk: [UInt8] = []
            while true {
                let response: [UInt8] = try await peer.send(.streamRows, request.encoded())
                guard response.count >= 4 else { throw peer.corrupt("an answer without a length") }
                let total = Int(response[..<4].reduce(UInt32(0)) { $0 << 8 | UInt32($1) })
                guard total <= StreamMessages.chunkByteCountLimit, response.count - 4 <= total - chunk.count else {
                    throw peer.corrupt("a chunk of an impossible length")
                }
                chunk += response[4...]
                if chunk.count == total { return chunk }
                guard response.count > 4 else { throw peer.corrupt("a chunk that does not grow") }
                request.offset = UInt32(truncatingIfNeeded: chunk.count)
            }
        }
    }
}
