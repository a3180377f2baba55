package import Cluster
package import Coordination
package import DataModel
package import Environment
package import Primitives
package import Storage
import Synchronization

/// Called before rows from a source that has itself lost data become live.
package typealias IncompleteSourceHook = @Sendable () async throws -> Void

/// Streams ranges of tables from other nodes into local storage.
///
///     Pull ─▶ parts, a few concurrently ─▶ tables ─▶ pieces ─▶ sources ─▶ TablePull
///
/// A piece from one source becomes live atomically, and stays even if the rest of the pull fails. While a
/// table is being fetched, this node purges none of its tombstones, because older rows that they shadow may still
/// arrive.
package final class StreamReceiver: Sendable {
    /// Ranges of several tables that have the same sources.
    package struct Part: Sendable, Hashable {
        package var tables: [UUID]
        package var ranges: TokenRanges
        /// In this order. At most the first is copied, and the others send only what differs.
        package var sources: [NodeID]
        /// A nearby receiver of the same ranges. What it has completely fetched is copied from it instead of the first source.
        package var importer: NodeID?

        fileprivate var peers: [NodeID] { (importer.map { [$0] } ?? []) + sources }

        package init(tables: [UUID], ranges: TokenRanges, sources: [NodeID], importer: NodeID? = nil) {
            self.importer = importer
            self.tables = tables
            self.ranges = ranges
            self.sources = sources
        }
    }

    package struct Pull: Sendable {
        /// Identifies the pull. Only one pull with a given ID runs at a time.
        package var id: UUID
        /// The name shown to operators.
        package var title: String
        package var parts: [Part]
        /// Whether each part includes the rows of `system.paxos` in its ranges.
        package var includesPaxos: Bool
        /// Whether large tables are fetched in pieces that the range states record, so that a restart keeps them.
        package var isResumable: Bool
        /// What later pulls will fetch. It counts for the progress and the disk space.
        package var laterParts: [Part] = []

        package init(id: UUID, title: String, parts: [Part], includesPaxos: Bool, isResumable: Bool = false) {
            self.isResumable = isResumable
            self.id = id
            self.title = title
            self.parts = parts
            self.includesPaxos = includesPaxos
        }

        fileprivate var firstGoal: TablePull.Goal { isResumable ? .newRange : .missing }
    }

    /// Which of the rows that this node already has a salvage stores again.
    package enum Duplicates: Sendable {
        case none
        /// Those in the units that differ from the source's.
        case differing
        case all
    }

    private let engine: StorageEngine
    private let host: Host
    private let messenger: any Messenger
    private let settings: StreamSettings
    private let paxosTable: UUID?
    private let knownEpoch: @Sendable () -> UInt64
    private let name: @Sendable (NodeID) -> String
    private let truncations: TruncationTimes?
    private let watermarks: RepairWatermarks?
    private let afterFetch: @Sendable (_ table: UUID, _ source: NodeID) async throws -> Void
    private let skips: @Sendable (Pull, _ table: UUID) async throws -> Bool
    private let spaceCheck: PullSpaceCheck
    private let state = Mutex(State())

    private struct State {
        var running: [PullControl] = []
        /// The most recently finished pulls, oldest first.
        var ended: [PullControl] = []

        /// Returns what an earlier attempt at the same pull has made live, which need not be fetched again.
        func fetched(_ unit: FetchedUnit, for id: UUID) -> FetchedUnit? {
            for control in ended where control.id == id {
                if let known = control.fetched(unit) { return known }
            }
            return nil
        }
    }

    private static let endedCountLimit = 8

    /// - Parameters:
    ///   - paxosTable: the ID of `system.paxos`, which is the same on all nodes.
    ///   - knownEpoch: the epoch that a source must have applied before it streams anything.
    ///   - name: returns a node's address for error messages.
    ///   - truncations, watermarks: receive the sources' truncations and watermarks once their data is live.
    ///   - load: returns the size of all data of a node, or nil if it is unknown.
    ///   - skips: whether a pull leaves a table to repair.
    ///   - afterFetch: must succeed before a table counts as fetched from a source.
    package init(
        engine: StorageEngine, host: Host, messenger: any Messenger, settings: StreamSettings = StreamSettings(),
        paxosTable: UUID?, knownEpoch: @escaping @Sendable () -> UInt64,
        name: @escaping @Sendable (NodeID) -> String = { "\($0)" }, truncations: TruncationTimes? = nil,
        watermarks: RepairWatermarks? = nil, load: @escaping @Sendable (NodeID) async -> Int? = { _ in 0 },
        skips: @escaping @Sendable (Pull, UUID) async throws -> Bool = { _, _ in false },
        afterFetch: @escaping @Sendable (UUID, NodeID) async throws -> Void = { _, _ in }
    ) {
        self.spaceCheck = PullSpaceCheck(engine, time: host.time, load: load)
        (self.skips, self.afterFetch) = (skips, afterFetch)
        self.truncations = truncations
        self.watermarks = watermarks
        self.engine = engine
        self.host = host
        self.messenger = messenger
        self.settings = settings
        self.paxosTable = paxosTable
        self.knownEpoch = knownEpoch
        self.name = name
    }

    /// Fetches all parts, except what an earlier attempt with the same ID has already fetched. Canceling the calling
    /// task, or calling `cancel`, stops it promptly.
    ///
    /// - Parameter held: called, before this returns, with the ranges of a part that are durable on this node from all
    ///   its sources and for all its tables.
    /// - Throws: the `StreamFailure` of the first part that failed, after the other parts have finished, or
    ///   `CancellationError` if the task was canceled.
    package func pull(
        _ pull: Pull, held: @escaping @Sendable (_ part: Int, _ ranges: TokenRanges) async -> Void
    ) async throws {
        var runs: [UUID: [ClosedRange<Token>]] = [:]
        for part in pull.parts {
            for table in part.tables { runs[table, default: []] += part.ranges.runs }
        }
        try await run(pull.id, pull.title, runs.mapValues { TokenRanges($0) }) { control in
            for part in pull.parts {
                let count: Int = part.tables.count + (pull.includesPaxos && paxosTable != nil ? 1 : 0)
                for source in part.peers { control.note(source) { $0.tableTotal += count } }
            }
            try await LoopWork("check the space of a pull", on: host.loops[0], of: host) { [self] in
                try await checkSpace(for: pull, control)
            }.value()
            try await fetch(pull, control, held)
        }
    }

    /// Measures what is left to fetch, and checks that it fits.
    private func checkSpace(for pull: Pull, _ control: PullControl) async throws {
        var units: [FetchedUnit] = []
        for part in pull.parts + pull.laterParts {
            guard let source = part.sources.first else { continue }
            for table in part.tables {
                let open: TokenRanges = try await openRanges(of: table, in: part, of: pull)
                if !open.isEmpty { units.append(FetchedUnit(table: table, source: source, ranges: open)) }
                guard open != part.ranges, let ingest = try await TableIngest.begin(table, in: engine) else { continue }
                let kept: Int = try await ingest.ownSize(in: part.ranges.subtracting(open)).storedByteCount
                control.pieces.withLock { $0.keptByteCount += kept }
            }
        }
        let open: [FetchedUnit] = state.withLock { [units] state in
            units.filter { state.fetched($0, for: pull.id) == nil }
        }
        try await spaceCheck.run(control, open, mustMeasure: pull.isResumable, name: name) { unit in
            let (size, isCopied): (CaptureSize, Bool) = try await makePull(
                unit, control, host.loops[0], pull.firstGoal, ifIncomplete: .fail
            ).measure()
            if pull.isResumable { control.pieces.withLock { $0.expect(size.storedByteCount, for: unit) } }
            return isCopied ? size : CaptureSize()
        }
    }

    private func openRanges(of table: UUID, in part: Part, of pull: Pull) async throws -> TokenRanges {
        guard pull.isResumable, table != paxosTable else { return part.ranges }
        return part.ranges.subtracting(
            try await engine.fetchedRanges(of: table, sources: part.sourceFingerprint(in: pull.id)))
    }

    /// Fetches whatever one node has of a table, even if that node has lost data in the ranges itself. The watermarks
    /// of the source are returned, not inherited.
    ///
    /// - Parameter willAcceptIncomplete: nil to accept no rows from an incomplete source, and only learn what it lacks.
    /// - Throws: as `pull` does. An incomplete source of an older release rejects the request.
    package func salvage(
        _ table: UUID, _ ranges: TokenRanges, in stripe: TokenStripe = .all, from source: NodeID, title: String,
        duplicates: Duplicates = .none,
        willAcceptIncomplete: IncompleteSourceHook? = {}
    ) async throws -> SalvagedRanges {
        let goal: TablePull.Goal =
            switch duplicates {
            case .none: .missing
            case .differing: .duplicates
            case .all: .all
            }
        let found: StreamSourceState = try await run(
            FetchedUnit(table: table, source: source, ranges: ranges, stripe: stripe), title, goal,
            ifIncomplete: willAcceptIncomplete.map { .accept($0) } ?? .skip)
        return SalvagedRanges(lacking: found.lacking, watermarks: found.watermarks)
    }

    /// Finds this node's live cells up to `timestamp` in the units that the source does not have identically, or all of
    /// them if the source cannot compare. It stores nothing.
    ///
    /// - Throws: as `pull` does, also if the source is incomplete in the ranges.
    package func surplus(
        _ table: UUID, _ ranges: TokenRanges, in stripe: TokenStripe = .all, over source: NodeID, upTo timestamp: Int64,
        title: String
    ) async throws -> Surplus {
        let unit: FetchedUnit = FetchedUnit(table: table, source: source, ranges: ranges, stripe: stripe)
        var found: Surplus = try await run(unit, title, .surplus(upTo: timestamp), ifIncomplete: .fail).surplus
        found.limit(to: ranges)
        return found
    }

    /// Runs a pull of one table from one source.
    private func run(
        _ unit: FetchedUnit, _ title: String, _ goal: TablePull.Goal, ifIncomplete: TablePull.IncompleteSource
    ) async throws -> StreamSourceState {
        let table: UUID = unit.table
        let id: UUID = .version4(high: host.entropy.next(), low: host.entropy.next())
        var sourceState = StreamSourceState()
        watermarks?.holds.begin(table)
        defer { watermarks?.holds.end(table) }
        try await run(id, title, [table: unit.ranges]) { control in
            control.note(unit.source) { $0.tableTotal += 1 }
            sourceState = try await LoopWork("salvage ranges", on: host.loops[0], of: host) { [self] in
                try await fetch(unit, control, host.loops[0], goal, ifIncomplete: ifIncomplete)
            }.value()
            control.noteTableEnd(from: unit.source)
            if goal.surplusTimestamp == nil { try await adopt(sourceState.truncation, of: table) }
            // Otherwise the caller would go on to its next source after a cleanup.
            if control.cancellation.isCancelled { throw StreamFailure.cancelled }
        }
        return sourceState
    }

    /// Runs a pull so that operators can see and cancel it.
    private func run(
        _ id: UUID, _ title: String, _ requested: [UUID: TokenRanges], _ body: (PullControl) async throws -> Void
    ) async throws {
        let control = PullControl(
            id: id, title: title, requested: requested, startedMicroseconds: host.time.wallMicroseconds)
        let isNew: Bool = state.withLock { state in
            guard !state.running.contains(where: { $0.id == id }) else { return false }
            state.running.append(control)
            return true
        }
        guard isNew else { throw StreamFailure.isRunning(id) }
        var failure: (any Error)?
        do {
            try await withTaskCancellationHandler {
                try await body(control)
            } onCancel: {
                control.cancellation.cancel()
            }
        } catch { failure = error }
        let hasFailed: Bool = failure != nil
        control.end(failure.map { "\($0)" }, atMicroseconds: host.time.wallMicroseconds)
        state.withLock { state in
            state.running.removeAll { $0 === control }
            if !hasFailed { for former in state.ended where former.id == id { former.forgetFetched() } }
            state.ended = (state.ended + [control]).suffix(StreamReceiver.endedCountLimit)
        }
        guard let failure else { return }
        if Task.isCancelled { throw CancellationError() }
        throw failure
    }

    /// Cancels a pull. Returns false if there is none with this ID.
    @discardableResult
    package func cancel(_ id: UUID) -> Bool {
        let control: PullControl? = state.withLock { state in state.running.first { $0.id == id } }
        control?.cancellation.cancel()
        return control != nil
    }

    /// Cancels the pulls that fetch tokens of these tables outside `kept`. This node no longer gets the deletions of those
    /// tokens, so their rows must not arrive after a cleanup.
    package func cancelPulls(of tables: [UUID], outside kept: TokenRanges) {
        for control in state.withLock({ $0.running }) {
            let runs: [ClosedRange<Token>] = tables.flatMap { control.requested[$0]?.runs ?? [] }
            if !runs.allSatisfy({ kept.contains($0) }) { control.cancellation.cancel() }
        }
    }

    /// Waits until no canceled pull can make rows live any more.
    package func waitForCancelledPulls() async throws {
        while state.withLock({ $0.running.contains(where: \.cancellation.isCancelled) }) {
            try await host.time.sleep(for: settings.retryDelay)
        }
    }

    /// Returns the progress of the running and the most recently finished pulls.
    package func progress() -> [StreamProgress] {
        let controls: [PullControl] = state.withLock { $0.ended + $0.running }
        return controls.flatMap(\.progress)
    }

    /// Returns the progress of the latest attempt at a resumable pull.
    package func volume(of id: UUID) -> StreamVolume {
        guard let control = state.withLock({ $0.ended + $0.running }).last(where: { $0.id == id }) else {
            return StreamVolume()
        }
        let received: Int = control.receivedByteCount
        return control.pieces.withLock { $0.volume(receivedByteCount: received) }
    }

    private func fetch(
        _ pull: Pull, _ control: PullControl, _ held: @escaping @Sendable (Int, TokenRanges) async -> Void
    ) async throws {
        let queue = PartQueue(count: pull.parts.count)
        let workers: [LoopWork<Void, any Error>] = (0..<min(settings.partCount, pull.parts.count)).map { worker in
            let loop: any Loop = host.loops[worker % host.loops.count]
            return LoopWork("fetch ranges", on: loop, of: host) { [self] in
                var failure: (any Error)?
                while !control.cancellation.isCancelled, let index = queue.next() {
                    do {
                        try await fetch(pull.parts[index], of: pull, control, loop)
                        await held(index, pull.parts[index].ranges)
                    } catch { failure = failure ?? error }
                }
                if let failure { throw failure }
            }
        }
        var failure: (any Error)?
        for worker in workers {
            do {
                try await worker.value()
            } catch { failure = failure ?? error }
        }
        if control.cancellation.isCancelled { throw StreamFailure.cancelled }
        if let failure { throw failure }
    }

    private func fetch(_ part: Part, of pull: Pull, _ control: PullControl, _ loop: any Loop) async throws {
        guard !part.ranges.isEmpty else { return }
        var tables: [UUID] = part.tables
        if pull.includesPaxos, let paxosTable { tables.append(paxosTable) }
        for table in tables {
            watermarks?.holds.begin(table)
            defer { watermarks?.holds.end(table) }
            let (open, minimum): (TokenRanges, Int) = (
                try await openRanges(of: table, in: part, of: pull), settings.pieceByteCount * engine.shards.count
            )
            let (pieces, byteCount): ([TokenRanges], Int) = control.pieces.withLock {
                $0.pieces(of: table, open, workerLimit: settings.partCount, minimumByteCount: minimum)
            }
            for piece in try await skips(pull, table) ? [] : pieces {
                control.pieces.withLock { $0.begunByteCount += byteCount }
                let received: Int = control.receivedByteCount
                try await fetch(piece, of: table, for: part, pull.firstGoal, control, loop)
                control.pieces.withLock { $0.finishedByteCount += byteCount }
                // Comparing a small table again costs less than an edit of every manifest. An estimate can miss large rows.
                guard max(byteCount, control.receivedByteCount - received) >= minimum / 4 else { continue }
                try await saveWatermarks()
                try await engine.noteFetched(piece, of: table, sources: part.sourceFingerprint(in: pull.id))
            }
            for source in part.peers { control.noteTableEnd(from: source) }
        }
        try await saveWatermarks()
    }

    private func fetch(
        _ piece: TokenRanges, of table: UUID, for part: Part, _ firstGoal: TablePull.Goal,
        _ control: PullControl, _ loop: any Loop
    ) async throws {
        var sourceStates: [StreamSourceState] = []
        if let importer = part.importer {
            let unit = FetchedUnit(table: table, source: importer, ranges: piece)
            let found: StreamSourceState = try await fetch(unit, control, loop, firstGoal, ifIncomplete: .skip)
            if found.lacking.isEmpty {
                reached(.streamFromImporter)
                sourceStates.append(found)
            }
        }
        for source in part.sources {
            let unit: FetchedUnit = FetchedUnit(table: table, source: source, ranges: piece)
            sourceStates.append(
                try await fetch(
                    unit, control, loop, sourceStates.isEmpty ? firstGoal : .differences, ifIncomplete: .fail))
        }
        watermarks?.inherit(table, piece, from: sourceStates.map(\.watermarks))
        // Do this before fetching `system.paxos`, whose decisions may be older than the truncation.
        try await adopt(sourceStates.map(\.truncation).max() ?? 0, of: table)
    }

    /// The sources may have purged by these watermarks. A replica that heals from this one needs them as its proof.
    private func saveWatermarks() async throws {
        guard let watermarks else { return }
        try await LoopWork("save watermarks", on: host.loops[0], of: host) { try await watermarks.save() }.value()
    }

    /// Fetches one table from one source, unless an earlier attempt at the same pull has done so.
    private func fetch(
        _ requested: FetchedUnit, _ control: PullControl, _ loop: any Loop, _ goal: TablePull.Goal,
        ifIncomplete: TablePull.IncompleteSource
    ) async throws -> StreamSourceState {
        var unit: FetchedUnit = requested
        if let known = state.withLock({ $0.fetched(requested, for: control.id) }) {
            unit.sourceState = known.sourceState
        } else {
            let pull: TablePull = await makePull(unit, control, loop, goal, ifIncomplete: ifIncomplete)
            unit.sourceState = try await pull.run() ?? StreamSourceState()
            if goal.surplusTimestamp == nil { try await afterFetch(unit.table, unit.source) }
        }
        control.noteFetched(unit)

        return unit.sourceState
    }

    private func makePull(
        _ unit: FetchedUnit, _ control: PullControl, _ loop: any Loop, _ goal: TablePull.Goal,
        ifIncomplete: TablePull.IncompleteSource
    ) async -> TablePull {
        let peer: StreamPeer = StreamPeer(
            node: unit.source, name: name(unit.source), table: await title(of: unit.table), messenger: messenger,
            host: host, settings: settings, control: control)
        return TablePull(
            engine: engine, peer: peer, pull: control.id, title: control.title, table: unit.table,
            ranges: unit.ranges, stripe: unit.stripe, epoch: knownEpoch, loop: loop, truncations: truncations,
            ifIncomplete: ifIncomplete, goal: goal, shortages: engine.ledger.shortages)
    }

    /// Records a truncation that a source had finished and that this node may have missed, because it joined later.
    ///
    /// If the truncation is still in progress, this node responds to its coordinator with the stamp, and the
    /// coordinator repeats it with a newer one.
    private func adopt(_ stamp: Int64, of table: UUID) async throws {
        guard let truncations, stamp > truncations.started(table) else { return }
        try await LoopWork("note a truncation", on: host.loops[0], of: host) {
            try await truncations.adopt(stamp, of: table)
        }.value()
    }

    private func title(of table: UUID) async -> String {
        let shard: ShardStore = engine.shards[0]
        let work = LoopWork<String, any Error>("name a table", on: shard.loop, of: host) {
            guard let definition = shard.table(table)?.definition else { return "\(table)" }
            return "\(definition.keyspace).\(definition.name)"
        }
        return (try? await work.value()) ?? "\(table)"
    }
}

/// Hands out each part index once.
private final class PartQueue: Sendable {
    private let count: Int
    private let nextIndex = Atomic<Int>(0)

    init(count: Int) {
        self.count = count
    }

    func next() -> Int? {
        let index: Int = nextIndex.wrappingAdd(1, ordering: .relaxed).oldValue
        return index < count ? index : nil
    }
}
