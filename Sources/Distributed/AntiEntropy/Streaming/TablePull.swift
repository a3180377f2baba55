import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Fetches ranges of one table from one source and makes them live on this node.
///
///     open ─▶ entire SSTables ─▶ rows, all shards concurrently ─▶ close ─▶ live
///       ▲            │ session gone │
///       └────────────┴──────────────┘  resume, or start again if the source no longer has an SSTable that it sent
///
/// That is a copy. `TransferPlan` may instead choose merged rows alone, or only the rows that differ.
///
/// Entire SSTables come first. After them, all data before the row position is here, regardless of which SSTables a
/// later session finds it in.
///
/// An SSTable may hold rows whose tombstones have not arrived yet. If the source compacts both away between two
/// sessions, the tombstones never arrive. An SSTable is therefore kept only while each new session still offers it.
struct TablePull: Sendable {
    let engine: StorageEngine
    let peer: StreamPeer
    let pull: UUID
    let title: String
    let table: UUID
    let ranges: TokenRanges
    let stripe: TokenStripe
    /// The epoch that the source must have applied. It is read after the ingest has begun, so the source never sends an
    /// earlier incarnation of the table.
    let epoch: @Sendable () -> UInt64
    let loop: any Loop
    let truncations: TruncationTimes?
    let ifIncomplete: IncompleteSource
    let goal: Goal
    let shortages: StreamShortages

    enum Goal: Sendable, Equatable {
        /// Stores all of the source's rows.
        case all
        /// Copies if this node has little of the ranges, and compares otherwise.
        case missing
        /// Like `missing`, but also copies beside the many writes that a long ring change has forwarded.
        case newRange
        /// Like `missing`, but also stores the differences that this node's rows make redundant.
        case duplicates
        /// Compares unless this node has nothing.
        case differences
        /// Stores nothing, and finds this node's live data up to a timestamp that the source lacks.
        case surplus(upTo: Int64)

        func copies(_ sourceByteCount: Int, besides ownByteCount: Int) -> Bool {
            // A range inside one block of rows is estimated at a byte for each SSTable, however large its values are.
            let own: Int = self == .newRange && ownByteCount > 0 ? max(256, ownByteCount / 4) : ownByteCount
            return TransferPlan.isLittle(own, of: self == .differences ? 0 : sourceByteCount)
        }

        var surplusTimestamp: Int64? {
            if case .surplus(let timestamp) = self { timestamp } else { nil }
        }
    }

    /// What happens if the source has lost data in the ranges itself.
    enum IncompleteSource: Sendable {
        case fail
        /// Reports what the source lacks, and accepts none of its rows.
        case skip
        case accept(IncompleteSourceHook)
    }

    private var acceptsIncomplete: Bool {
        if case .fail = ifIncomplete { false } else { true }
    }

    /// The maximum number of consecutive sessions that end without progress.
    private static let idleSessionLimit = 10
    /// The others keep the network busy while one is opened or synced.
    private static let concurrentFileCount: Int = 3

    /// Runs the pull. It starts over if the table is truncated locally in the meantime, and stops if it is dropped.
    ///
    /// - Returns: the source's state before the stream, or nil if the table was dropped.
    /// - Throws: `StreamFailure`.
    func run() async throws -> StreamSourceState? {
        while true {
            guard let ingest = try await begin() else { return nil }
            do {
                guard let sourceState = try await fill(ingest) else {
                    await ingest.abort()
                    return nil
                }
                if !sourceState.lacking.isEmpty {
                    guard case .accept(let willAccept) = ifIncomplete else {
                        await ingest.abort()
                        return sourceState
                    }
                    try await willAccept()
                }
                switch try await ingest.commit() {
                case .live:
                    shortages.forget(ingest)
                    return sourceState
                case .dropped, .truncated: continue
                }
            } catch {
                if case StorageError.outOfSpace = error { shortages.note(ingest) }
                await ingest.abort()
                throw failure(error)
            }
        }
    }

    /// Returns the size of the source's data, and whether the pull would copy it. It is empty for release 1.20.
    func measure() async throws -> (size: CaptureSize, isCopied: Bool) {
        guard let ingest = try await begin() else { return (CaptureSize(), false) }
        let session: UUID = newID()
        defer { close(session) }
        guard let opened = try await requestOpen(session, ingest),
            !opened.files.isEmpty || opened.restPartitionCount > 0,
            case let response = try await peer.send(.streamSize, session.bytes, isOptional: true), !response.isEmpty
        else { return (CaptureSize(), false) }
        let source: CaptureSize = try StreamMessages.size(in: response)
        return (
            source, goal.copies(source.mergedByteCount, besides: try await ingest.ownSize(in: ranges).storedByteCount)
        )
    }

    private func begin() async throws -> TableIngest? {
        do {
            return try await TableIngest.begin(table, in: engine, tokens: ranges, stripe: stripe)
        } catch { throw failure(error) }
    }

    private func failure(_ error: any Error) -> any Error {
        switch error {
        case StreamRequestError.failure(let failure): return failure
        case StreamRequestError.gone, StreamRequestError.unknownTable:
            return StreamFailure.unreachable(peer: peer.name, table: peer.table, reason: "its session ended")
        case StreamRequestError.incomplete(let reason):
            return StreamFailure.refused(peer: peer.name, table: peer.table, reason: reason)
        case StorageError.decoding(let reason):
            return StreamFailure.corrupt(peer: peer.name, table: peer.table, reason: "\(reason)")
        case let reason as DecodingError:
            return StreamFailure.corrupt(peer: peer.name, table: peer.table, reason: "\(reason)")
        case StorageError.damaged(_, let offset, let reason):
            return StreamFailure.corrupt(peer: peer.name, table: peer.table, reason: "at byte \(offset), \(reason)")
        case StorageError.tooLarge(let byteCount, _):
            return StreamFailure.corrupt(peer: peer.name, table: peer.table, reason: "it has \(byteCount) bytes")
        case let error as StorageError: return StreamFailure.storage(error)
        default: return error
        }
    }

    /// Streams all data into `ingest`. Returns nil if the table was dropped on both nodes.
    private func fill(_ ingest: TableIngest) async throws -> StreamSourceState? {
        var sourceState: StreamSourceState?
        let lanes: [LanePull] = ingest.shardIndices.compactMap { shard in
            let slice: TokenRanges = ranges.clamped(to: engine.slices.tokens(of: shard))
            return slice.isEmpty ? nil : LanePull(shard: shard, ranges: slice, peer: peer)
        }
        var finished: Set<UUID> = []
        var chosen: TransferPlan?
        var idleCount = 0
        while true {
            var missing: TokenRanges = lanes.reduce(TokenRanges.none) { $0.union($1.remaining) }
            if missing.isEmpty { return sourceState ?? StreamSourceState() }
            var session: UUID = newID()
            do {
                idleCount += 1
                guard let opened = try await open(&session, ingest) else { return nil }
                if case .skip = ifIncomplete, !opened.lacking.isEmpty {
                    close(session)
                    return StreamSourceState(opened)
                }
                let offered: Set<UUID> = Set(opened.files.map(\.fingerprint))
                if let known = sourceState, !finished.isSubset(of: offered) || known.truncation != opened.truncation {
                    finished.formIntersection(offered)
                    try await ingest.discardAll(except: finished)
                    for lane in lanes { lane.rewind() }
                    (sourceState, missing) = (nil, ranges)
                }
                sourceState?.add(StreamSourceState(opened), missing)
                sourceState = sourceState ?? StreamSourceState(opened)
                let plan: TransferPlan = if let chosen { chosen } else { try await plan(opened, session, for: ingest) }
                chosen = plan
                if goal.surplusTimestamp != nil, plan.method != .differences {
                    sourceState?.surplus = Surplus(allOf: ranges)
                } else {
                    if plan.method == .files {
                        try await fetchDeletions(opened, session, into: ingest)
                        try await fetchFiles(opened, session, missing, into: ingest, &finished) { idleCount = 0 }
                    }
                    try await fetchRows(lanes.filter { !$0.remaining.isEmpty }, session, plan, into: ingest)
                    sourceState?.surplus = lanes.reduce(into: Surplus()) { $0.formUnion($1.surplus) }
                }
                close(session)
                return sourceState
            } catch StreamRequestError.gone {
                close(session)
                for lane in lanes { try await ingest.endRows(on: lane.shard) }
                let left: TokenRanges = lanes.reduce(TokenRanges.none) { $0.union($1.remaining) }
                if left != missing { idleCount = 0 }
                guard idleCount < TablePull.idleSessionLimit else {
                    throw peer.fail { .unreachable(peer: $0, table: $1, reason: "its sessions end at once") }
                }
                try await peer.sleep(peer.settings.retryDelay)
            } catch {
                close(session)
                throw error
            }
        }
    }

    private func newID() -> UUID {
        UUID.version4(high: peer.host.entropy.next(), low: peer.host.entropy.next())
    }

    // MARK: Sessions

    /// Opens a session once the source has finished the truncations that this node has begun. This node has already
    /// truncated the table, so nothing would remove the source's older rows here.
    ///
    /// A source that is still behind when the truncation must have ended never took part in it, and its rows are valid.
    ///
    /// - Returns: nil if the table was dropped on this node too.
    private func open(_ session: inout UUID, _ ingest: TableIngest) async throws -> StreamMessages.Opened? {
        let start: UInt64 = peer.host.time.monotonicNanoseconds
        truncations?.noteStream(of: table)
        while let opened = try await requestOpen(session, ingest) {
            let started: Int64 = truncations?.started(table) ?? 0
            let age: Duration = .microseconds(peer.host.time.wallMicroseconds &- started)
            let waited: Duration = .nanoseconds(Int64(clamping: peer.host.time.monotonicNanoseconds &- start))
            guard opened.truncation < started, max(age, waited) < peer.settings.retryTimeout else {
                peer.control.note(peer.node) { $0.table = peer.table }
                return opened
            }
            close(session)
            session = newID()
            try await peer.sleep(peer.settings.retryDelay * 8)
        }
        return nil
    }

    /// Every session asks for all ranges, so that the source offers the same files for as long as it has them.
    private func requestOpen(_ session: UUID, _ ingest: TableIngest) async throws -> StreamMessages.Opened? {
        var request = StreamMessages.Open(
            session: session, epoch: epoch(), table: table, pull: pull, title: title, ranges: ranges,
            stripe: ingest.copiesBlocks ? stripe : nil)
        let start: UInt64 = peer.host.time.monotonicNanoseconds
        while true {
            do {
                return try StreamMessages.Opened(try await peer.send(.streamOpen, request.encoded()))
            } catch StreamRequestError.incomplete where acceptsIncomplete && !request.acceptsIncomplete {
                request.acceptsIncomplete = true
            } catch StreamRequestError.unknownTable {
                // Either the source has not created the table yet, or this node has not dropped it yet.
                guard try await TableIngest.begin(table, in: engine, tokens: ranges) != nil else { return nil }
                let waited = Int64(clamping: peer.host.time.monotonicNanoseconds &- start)
                guard Duration.nanoseconds(waited) < peer.settings.retryTimeout else {
                    throw peer.fail { .refused(peer: $0, table: $1, reason: "it has no such table") }
                }
                try await peer.sleep(peer.settings.retryDelay * 4)
            }
        }
    }

    /// Closes the session at the source. If the message is lost, the session's lease expires.
    private func close(_ session: UUID) {
        let body: [UInt8] = session.bytes
        peer.messenger.send(.streamClose, body, to: peer.node)
    }

    // MARK: Data

    /// Chooses the method and reserves its disk space.
    private func plan(_ opened: StreamMessages.Opened, _ session: UUID, for ingest: TableIngest) async throws
        -> TransferPlan
    {
        let stores: Bool = goal.surplusTimestamp == nil
        let isEmpty: Bool = stores && opened.files.isEmpty && opened.restPartitionCount == 0
        let own: Int = isEmpty || goal == .all ? 0 : try await ingest.ownSize(in: ranges, pins: !stores).storedByteCount
        let response: [UInt8] = isEmpty ? [] : try await peer.send(.streamSize, session.bytes, isOptional: true)
        let source: CaptureSize? = response.isEmpty ? nil : try StreamMessages.size(in: response)
        let copies: Bool = goal.copies(source?.mergedByteCount ?? 0, besides: own)
        let draft: TransferPlan = TransferPlan(
            opened, source: source, ownByteCount: own, compares: !(stores && copies), copiesBlocks: ingest.copiesBlocks)
        guard stores, !isEmpty else { return draft }
        let shortage: Int = shortages.provenNeed(of: ingest)
        let plan: TransferPlan = try await ingest.reserve(expectedByteCount: draft.expectedByteCount) { free in
            let plan: TransferPlan = draft.fitted(into: peer.control.isShortOfSpace ? 0 : free)
            let needed: Int = max(plan.neededByteCount, shortage)
            guard needed <= free else {
                throw peer.fail { .noSpace(peer: $0, table: $1, neededByteCount: needed, freeByteCount: free) }
            }
            return (needed, plan)
        }
        peer.control.note(peer.node) { progress in
            if plan.method == .files { progress.fileTotal += opened.files.count }
            progress.byteTotal &+= plan.expectedByteCount
        }
        return plan
    }

    /// Fetches what self-healing must know if a streamed SSTable is lost. Only whole files can bring shadowed rows.
    private func fetchDeletions(_ opened: StreamMessages.Opened, _ session: UUID, into ingest: TableIngest) async throws
    {
        if opened.files.isEmpty { return }
        let response: [UInt8] = try await peer.send(.streamDeletions, session.bytes, isOptional: true)
        if response.isEmpty { return }
        try await ingest.inherit(
            StreamMessages.deletions(in: response, count: opened.files.count + 1), of: opened.files)
    }

    private func fetchFiles(
        _ opened: StreamMessages.Opened, _ session: UUID, _ missing: TokenRanges, into ingest: TableIngest,
        _ finished: inout Set<UUID>, onFileFetched: () -> Void
    ) async throws {
        guard ingest.copiesBlocks || opened.files.allSatisfy({ ranges.contains($0.tokens) }) else {
            throw peer.corrupt("a file of tokens that were not asked for")
        }
        var waiting: ArraySlice<OfferedFile> = opened.files.filter {
            !finished.contains($0.fingerprint) && missing.intersects($0.tokens)
        }[...]
        var running: [(fingerprint: UUID, work: LoopWork<Int, any Error>)] = []
        var failure: (any Error)?
        while failure == nil && !waiting.isEmpty || !running.isEmpty {
            while failure == nil, running.count < (ingest.copiesBlocks ? TablePull.concurrentFileCount : 1),
                let offer = waiting.popFirst()
            {
                let pull: FilePull = FilePull(peer: peer, session: session, offer: offer, loop: loop)
                running.append(
                    (
                        offer.fingerprint,
                        LoopWork("fetch an SSTable", on: loop, of: peer.host) {
                            if ingest.copiesBlocks { return try await pull.extract(ranges, into: ingest) }
                            try await pull.run(into: ingest)
                            return offer.rowCount
                        }
                    ))
            }
            let (fingerprint, work): (UUID, LoopWork<Int, any Error>) = running.removeFirst()
            do {
                let rowCount: Int = try await work.value()
                finished.insert(fingerprint)
                onFileFetched()
                peer.control.note(peer.node) {
                    ($0.fileCount, $0.rowCount) = ($0.fileCount + 1, $0.rowCount &+ rowCount)
                }
            } catch { if failure == nil || TablePull.isGone(failure) { failure = error } }
        }
        if let failure { throw failure }
    }

    private func fetchRows(
        _ lanes: [LanePull], _ session: UUID, _ plan: TransferPlan, into ingest: TableIngest
    ) async throws {
        let laneCount: Int = max(1, lanes.count)
        // A lane with far more partitions than expected starts another SSTable, with its own Bloom filter.
        let expected: Int = plan.partitionCount / laneCount + plan.partitionCount / 8 + 64
        let equal: TokenRanges =
            plan.method != .differences
            ? .none
            : try await LaneComparison(
                TokenRanges(lanes.flatMap(\.remaining.runs)), on: 0, peer: peer, session: session, ingest: ingest,
                oldTimestamp: nil
            ).equalRanges()
        let tasks: [LoopWork<Void, any Error>] = lanes.map { lane in
            LoopWork("fetch the rows of a shard", on: engine.shards[lane.shard].loop, of: peer.host) {
                try await ingest.beginRows(on: lane.shard, in: lane.remaining, expectedPartitionCount: expected)
                if plan.method == .differences {
                    try await lane.compare(session, into: ingest, goal, skipping: equal)
                } else {
                    try await lane.copy(session, into: ingest, includesEntireFiles: plan.method == .rows)
                }
            }
        }
        var failure: (any Error)?
        for work in tasks {
            do {
                try await work.value()
            } catch {
                // Prefer a permanent failure over a lost session, which is simply reopened.
                if failure == nil || TablePull.isGone(failure) { failure = error }
            }
        }
        if let failure { throw failure }
    }

    private static func isGone(_ error: (any Error)?) -> Bool {
        if case StreamRequestError.gone? = error as? StreamRequestError { return true }
        return false
    }
}
