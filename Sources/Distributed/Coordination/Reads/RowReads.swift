import Cluster
public import DataModel
import Environment
public import Primitives
public import Storage

/// The fast path for reads of one row, or one page of one partition. If this node is a replica, it reads its own
/// version immediately and compares it with digests from as many peers as the consistency level needs. The local
/// version counts once it is durable. If this node is not a replica, or is far behind its peers, it uses the best
/// replica's version instead (`fetch`).
///
///     local row ─▶ reply, digest ─▶ peers' digests, commit log ─┬─▶ all equal ─▶ send the reply
///                                                               └─▶ mismatch ─▶ general path: merge and repair
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
///
/// Hot: used by each such read at a level of more than one replica.
public final class RowReads: @unchecked Sendable {
    private let view: ClusterView
    private let replica: ReplicaShard
    private let loop: any Loop
    private let time: any TimeSource
    private var pool = RequestPool<RowRead>()
    /// Two estimates per table: one for row reads and one for page reads.
    private var latencies: ContiguousArray<LatencyEstimate> = []
    /// The number of speculative retries per table.
    package private(set) var speculationCounts: [UUID: Int] = [:]
    private var scratch = ByteWriter(capacity: 1_024)
    private var isSweeping = false
    private var isTrimming = false

    /// The interval between checks for reads that need a speculative retry.
    private static let sweepInterval: Duration = .milliseconds(2)
    /// The interval at which the pool shrinks after a burst.
    private static let trimInterval: Duration = .seconds(1)
    /// The limit on in-flight reads. Further reads use the general path.
    private static let activeLimit = 65_536

    package init(view: ClusterView, replica: ReplicaShard) {
        self.view = view
        self.replica = replica
        self.loop = replica.store.loop
        self.time = replica.host.time
    }

    /// The start time and client request of each read that is waiting for other replicas.
    package var waiting: [(startedNanoseconds: UInt64, request: [UInt8])] {
        pool.inUse.filter(\.isActive).map { read in
            (read.startedNanoseconds, read.request.withUnsafeBytes { [UInt8]($0) })
        }
    }

    /// Takes a read from the pool, or returns nil if too many are in flight. The caller must start it or give it back.
    public func take() -> RowRead? {
        guard pool.usedCount < RowReads.activeLimit else { return nil }
        let read: RowRead = pool.acquire { RowRead(self) }
        if !isTrimming, pool.isLarge { startTrimming() }
        return read
    }

    /// Returns a read to the pool. Callers use this only for a read that they did not start.
    public func giveBack(_ read: RowRead) {
        if read.countedByteCount > 0 { releaseMemory(of: read) }
        read.reply.removeAll(keepingAtMost: RowReads.retainedByteCount)
        read.request.removeAll(keepingAtMost: RowReads.retainedByteCount)
        read.replicaRequest.removeAll(keepingAtMost: RowReads.retainedByteCount)
        read.fetched.removeAll(keepingAtMost: RowReads.retainedByteCount)
        pool.release(read)
    }

    /// What each buffer of a pooled read may keep.
    private static var retainedByteCount: Int { 4_096 }

    package var activeCount: Int { pool.usedCount }

    /// Counts the data that a read holds while it waits. Returns false if there is no memory for it.
    @inline(__always)
    func reserve(_ byteCount: Int, for read: RowRead) -> Bool {
        if byteCount <= ReadMemory.smallByteCount { return true }
        let memory: ReadMemory = replica.store.reads.coordinators
        defer { memory.addBuffered(byteCount) }
        read.countedByteCount += byteCount
        return !memory.isExhausted
    }

    private func releaseMemory(of read: RowRead) {
        replica.store.reads.coordinators.addBuffered(-read.countedByteCount)
        read.countedByteCount = 0
    }

    /// The parameters of a read.
    public struct Parameters {
        public let table: UUID
        public let token: Token
        public let group: ConsistencyRequirement.Group
        public let speculation: SpeculativeRetry
        public let slot: Int
        public let timeoutMilliseconds: UInt32

        /// - Parameter slot: a small integer that identifies the table.
        @inlinable
        public init(
            table: UUID, token: Token, group: ConsistencyRequirement.Group, speculation: SpeculativeRetry,
            slot: Int, timeoutMilliseconds: UInt32
        ) {
            self.slot = slot
            self.table = table
            self.token = token
            self.group = group
            self.speculation = speculation
            self.timeoutMilliseconds = timeoutMilliseconds
        }
    }

    /// Requests digests to compare with the local `row`. The reply is already encoded; the observer is notified later.
    ///
    /// - Parameters:
    ///   - position: the commit log position of the row's last write. The log must not have failed before it.
    ///   - alive: the replicas that are up.
    public func begin(
        _ read: RowRead, _ parameters: Parameters, _ plan: ReplicaPlan, row: UnsafeRawBufferPointer?, shadow: Deletion,
        position: LogPosition,
        key: RawSpan, clustering: RawSpan,
        _ frame: RowDigest.Frame, alive: UInt64, observer: any RowReadObserver, tag: UInt64
    ) throws(DecodingError) {
        if let row {
            let bytes = unsafe RawSpan(_unsafeBytes: row)
            read.digest = try RowDigest(bytes, shadow: shadow, frame, scratch: &scratch)
        } else {
            read.digest = try RowDigest(nil, shadow: shadow, frame, scratch: &scratch)
        }
        RowRequest.write(
            table: parameters.table, token: parameters.token, key: key, clustering: clustering, frame,
            to: &read.replicaRequest)
        read.isPageWhole = nil
        compare(read, parameters, plan, position, alive, observer, tag)
    }

    /// Requests digests to compare with a local page of one partition.
    ///
    /// - Parameter request: a digest request for the same rows as `page`.
    package func begin(
        _ read: RowRead, _ parameters: Parameters, _ plan: ReplicaPlan, _ request: PageRequest, _ page: ReadPage,
        position: LogPosition,
        alive: UInt64, observer: any RowReadObserver, tag: UInt64
    ) {
        request.write(to: &read.replicaRequest)
        read.digest = RowDigest(low: page.digest.low, high: page.digest.high)
        read.isPageWhole = page.covered == nil
        compare(read, parameters, plan, position, alive, observer, tag)
    }

    /// Requests a row from the best replica and digests from others. The observer later encodes the reply.
    package func fetch(
        _ read: RowRead, _ parameters: Parameters, _ plan: ReplicaPlan, key: RawSpan, clustering: RawSpan,
        _ frame: RowDigest.Frame,
        alive: UInt64, observer: any RowReadObserver, tag: UInt64
    ) {
        RowRequest.write(
            table: parameters.table, token: parameters.token, key: key, clustering: clustering, frame,
            to: &read.replicaRequest)
        read.replicaRequest.write(RowRequest.wantsRow)
        read.isPageWhole = nil
        start(read, plan, parameters.group, isFetched: true, observer, tag)
        query(read, parameters, plan, count: parameters.group.needed, alive)
    }

    /// Requests a page of one partition from the best replica, and digests from others.
    package func fetch(
        _ read: RowRead, _ parameters: Parameters, _ plan: ReplicaPlan, _ request: PageRequest, alive: UInt64,
        observer: any RowReadObserver,
        tag: UInt64
    ) {
        request.write(to: &read.replicaRequest)
        read.isPageWhole = true
        start(read, plan, parameters.group, isFetched: true, observer, tag)
        query(read, parameters, plan, count: parameters.group.needed, alive)
    }

    @inline(__always)
    private func compare(
        _ read: RowRead, _ parameters: Parameters, _ plan: ReplicaPlan, _ position: LogPosition, _ alive: UInt64,
        _ observer: any RowReadObserver, _ tag: UInt64
    ) {
        start(read, plan, parameters.group, isFetched: false, observer, tag)
        if !awaitsLog(read, position, at: plan.localPosition) { read.agreed = read.asked }
        query(read, parameters, plan, count: parameters.group.needed &- 1, alive)
    }

    /// Queries the best `count` peers.
    @inline(__always)
    private func query(_ read: RowRead, _ parameters: Parameters, _ plan: ReplicaPlan, count: Int, _ alive: UInt64) {
        loop.mustBeCurrent()
        read.table = parameters.table
        read.latencyIndex = 2 &* parameters.slot &+ (read.isPageWhole == nil ? 0 : 1)
        while latencies.count <= read.latencyIndex { latencies.append(LatencyEstimate()) }
        read.speculation = parameters.speculation
        if case .never = parameters.speculation {} else { read.speculatesAtNanoseconds = 0 }
        view.spares.earn()
        var missing: Int = count
        while missing > 0, read.isActive, let next = bestReplica(read, plan, alive, now: read.startedNanoseconds) {
            query(read, plan, next, parameters.timeoutMilliseconds, isSpeculative: false)
            missing &-= 1
        }
        if !isSweeping, read.isActive, read.speculatesAtNanoseconds == 0 { startSweep() }
    }

    /// Waits until a purely local read is durable. The reply is already encoded; the observer is notified later.
    ///
    /// - Parameter position: the commit log position of the row's last write. The log must not have failed before it.
    public func wait(
        _ read: RowRead, for position: LogPosition, _ plan: ReplicaPlan, observer: any RowReadObserver, tag: UInt64
    ) {
        let group = ConsistencyRequirement.Group(members: plan.localBit, needed: 1)
        start(read, plan, group, isFetched: false, observer, tag)
        // The observer must not be notified during this call.
        guard awaitsLog(read, position, at: plan.localPosition) else { return endLater(read, .agreed) }
        guard !plan.isLocalOnly else { return }
        read.speculatesAtNanoseconds = read.startedNanoseconds &+ PeerCondition.farBehindNanoseconds
        if !isSweeping { startSweep() }
    }

    private func start(
        _ read: RowRead, _ plan: ReplicaPlan, _ group: ConsistencyRequirement.Group, isFetched: Bool,
        _ observer: any RowReadObserver, _ tag: UInt64
    ) {
        // A pooled read keeps its last plan, which the next read usually needs too.
        if read.plan !== plan { read.plan = plan }
        // The caller has checked for memory before it encoded the reply.
        _ = reserve(read.reply.count &+ read.request.count, for: read)
        read.group = group
        read.observer = observer
        read.tag = tag
        read.agreed = 0
        read.isFetched = isFetched
        read.hasMetLaggard = false
        read.asked = read.isFetched ? 0 : 1 << UInt64(plan.localPosition)
        read.generation &+= 1
        read.startedNanoseconds = view.messages.now
        read.isActive = true
        read.speculatesAtNanoseconds = .max
    }

    /// Returns whether the local result has to wait for the commit log before it counts.
    @inline(__always)
    private func awaitsLog(_ read: RowRead, _ position: LogPosition, at replicaIndex: Int) -> Bool {
        replica.wait(for: position, read, tag: read.generation << 6 | UInt64(replicaIndex))
    }

    /// Returns the peer to query next. Reads that arrived together share the choice, as no estimate changes in between.
    @inline(__always)
    private func bestReplica(_ read: RowRead, _ plan: ReplicaPlan, _ alive: UInt64, now: UInt64) -> Int? {
        let candidates: UInt64 = alive & read.group.members & ~read.asked & ~plan.localBit
        if plan.choice.nanoseconds != now || plan.choice.candidates != candidates
            || plan.choice.needed != read.group.needed
        {
            plan.choice = (
                now, candidates, read.group.needed, bestReplica(of: candidates, among: alive, read.group, plan)
            )
        }
        return plan.choice.position
    }

    /// The replicas that were already asked count as yardsticks too, or a slow one would be compared only with distant ones.
    @inline(never)
    private func bestReplica(
        of positions: UInt64, among alive: UInt64, _ group: ConsistencyRequirement.Group, _ plan: ReplicaPlan
    ) -> Int? {
        view.ranking(alive & group.members, of: plan, for: group).first(of: positions)
    }

    private func query(
        _ read: RowRead, _ plan: ReplicaPlan, _ position: Int, _ timeoutMilliseconds: UInt32, isSpeculative: Bool
    ) {
        if read.isFetched { read.setRequestKind(position, isSpeculative: isSpeculative) }
        read.asked |= 1 << UInt64(position)
        let link: PeerLink = plan.link(at: position, of: view.messages)
        let outcome: SendOutcome = link.begin(
            read.isPageWhole == nil ? .readRow : .readRange, for: read, tag: read.generation << 6 | UInt64(position),
            timeoutMilliseconds: timeoutMilliseconds, placement: plan.placement)
        guard outcome == .ready else {
            // The observer must not be notified during this call.
            return endLater(read, .unsettled)
        }
        read.replicaRequest.withUnsafeBytes { link.output.write($0) }
        link.end()
    }

    private func endLater(_ read: RowRead, _ outcome: RowReadOutcome) {
        let generation: UInt64 = read.generation
        let box = ReadBox(read: read)
        loop.execute { [self] in
            if box.read.isActive, box.read.generation == generation { end(box.read, outcome) }
        }
    }

    /// `Sendable` is unchecked because the closure above runs on the loop to which the read is confined.
    private struct ReadBox: @unchecked Sendable {
        let read: RowRead
    }

    func end(_ read: RowRead, _ end: RowReadOutcome) {
        guard read.isActive else { return }
        read.isActive = false
        // Record the latency only if healthy peers were queried and responded.
        var hasAnswers: Bool = !read.hasMetLaggard
        if case .timedOut = end { hasAnswers = false }
        if hasAnswers, read.isFetched || read.asked & (read.asked &- 1) != 0 {
            latencies[read.latencyIndex].add(view.messages.now &- read.startedNanoseconds)
        }
        let observer: (any RowReadObserver)? = read.observer.take()
        observer?.rowReadEnded(read, end)
        giveBack(read)
    }

    // MARK: Slow replicas

    private func startSweep() {
        isSweeping = true
        _ = loop.schedule(after: RowReads.sweepInterval) { [self] in
            isSweeping = false
            if self.speculate() { self.startSweep() }
        }
    }

    /// Sends a speculative retry for each read that is overdue. Returns whether any read may still need one.
    private func speculate() -> Bool {
        let now: UInt64 = time.monotonicNanoseconds
        var hasRemaining = false
        // Sending never finishes a read synchronously, so the pool's order is stable during this loop.
        for read in pool.inUse where read.isActive && read.speculatesAtNanoseconds != .max {
            if read.speculatesAtNanoseconds == 0 {
                // There is no delay estimate yet; check again at the next sweep.
                guard let delay = read.speculation.delay(&latencies[read.latencyIndex]) else {
                    hasRemaining = true
                    continue
                }
                read.speculatesAtNanoseconds = read.startedNanoseconds &+ min(delay, .max / 2)
            }
            if now > read.speculatesAtNanoseconds, let plan = read.plan, sendSpare(for: read, plan) {
                read.speculatesAtNanoseconds = .max
            } else {
                hasRemaining = true
            }
        }
        return hasRemaining
    }

    /// Returns false if the read should ask again later.
    private func sendSpare(for read: RowRead, _ plan: ReplicaPlan) -> Bool {
        if read.isLocalOnly {
            // The general path chooses among all replicas.
            if view.localHealth != .healthy { endLater(read, .unsettled) }
            return view.localHealth != .healthy
        }
        let candidates: UInt64 = plan.alive(view.liveness) & read.group.members | read.asked
        let ranking: ReplicaRanking = view.ranking(candidates, of: plan, for: read.group)
        guard let spare = ranking.first(of: candidates & ~read.asked & ~plan.localBit) else { return true }
        read.hasMetLaggard = ranking.isFarBehind(read.awaited, spare: spare, isTimed: true)
        guard view.spares.admits(cost: read.speculation.cost, isForLaggard: read.hasMetLaggard) else { return false }
        speculationCounts[read.table, default: 0] += 1
        query(read, plan, spare, RowReads.speculationTimeoutMilliseconds, isSpeculative: true)
        return true
    }

    private func startTrimming() {
        isTrimming = true
        _ = loop.schedule(after: RowReads.trimInterval) { [self] in
            isTrimming = false
            self.pool.trim()
            if self.pool.isLarge { self.startTrimming() }
        }
    }

    /// The first request's timeout ends the read, so this one only has to be longer.
    private static let speculationTimeoutMilliseconds: UInt32 = 60_000
}
