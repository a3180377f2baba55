package import Cluster
package import Environment
package import Primitives
import Storage
internal import Synchronization

/// Stores the mutations that replicas missed, in a sequence of files per replica, until `HintDelivery` delivers them.
///
///     append on any loop ──▶ HintBuffer of that loop ──flush──▶ <host id>-<number>.hints ──▶ HintDelivery
///
/// `append` never waits: it copies into a bounded buffer or rejects the hint. Buffers are flushed every flush period,
/// when half full, and immediately when a caller waits for durability. All waiters share one write and one sync. After
/// a restart, new hints go into new files.
///
/// Buffered hints are lost in a crash. A marker file therefore exists from before the first hint until a clean
/// shutdown. If it is found at startup, replicas may have missed writes of the `CoordinatedTables`.
///
/// `Sendable` is unchecked because each buffer is used only on its loop, shared state is atomic or locked, and
/// everything else is confined to loop 0.
package final class HintStore: @unchecked Sendable {
    /// Totals since startup.
    package struct Counters: Hashable, Sendable {
        package var created = 0
        package var refused = 0
        /// Hints that were accepted but could not be written to disk.
        package var lost = 0
        package var corrupt = 0
        package var flushes = 0
    }

    /// The pending hints of one replica.
    package struct Backlog: Hashable, Sendable {
        package let target: NodeID
        /// Includes files that cannot be opened, whose size is unknown.
        package let fileCount: Int
        /// Includes buffered hints.
        package let byteCount: Int
        /// Nil if the count is unknown for a file, as after an unclean shutdown.
        package let hintCount: Int?
        package let oldestMicroseconds: Int64?
        package let newestMicroseconds: Int64?
        /// The part of `byteCount` that is delivered but still stored.
        package var deliveredByteCount: Int = 0
    }

    package enum Loss: Hashable, Sendable {
        /// Writes and hints of these tables that were in flight.
        case crash(Set<UUID>)
        case unknown
    }

    let options: HintOptions
    let coordinated = CoordinatedTables()
    let disk: any Disk
    let keys: KeyRing?
    let entropy: any Entropy
    private let time: any TimeSource
    private let background: any Background
    let loops: [any Loop]
    let report: @Sendable (HintProblem) -> Void

    // Used on all loops.
    private let buffers: [HintBuffer]
    private let bufferLimit: Int
    private let isClosed = Atomic<Bool>(false)
    private let isRefusing: Atomic<Bool> = Atomic(false)
    private let isDiskFull: Atomic<Bool> = Atomic(false)
    private let windowMicroseconds: Atomic<Int64>
    private let createdCount = Atomic<Int>(0)
    private let refusedCount = Atomic<Int>(0)
    /// Counts hints from other nodes that had to be stored for the current owners of their partitions.
    let forwardedCount: Atomic<Int> = Atomic(0)
    /// Counts failures that may have lost such a hint and that a retry could avoid.
    let failureCount: Atomic<Int> = Atomic(0)
    /// Locked once per loop, replica and flush.
    private let targets = Mutex<[NodeID: HintTarget]>([:])

    // Confined to loop 0.
    var filesByReplica: [NodeID: ReplicaHintFiles] = [:]
    /// Files from before the last restart that could not be opened.
    var unopened: [HintFileName] = []
    private var retryAtNanoseconds: UInt64 = 0
    var nextNumber: UInt64 = 1
    var counters = Counters()
    let gate = SerialGate()
    private let flushSignal = HintFlushSignal()
    private var work: (any BackgroundWork)?
    private var needsSync = false
    private var datacenters: [NodeID: String] = [:]
    private var isGloballyEnabled: Bool
    private var disabledDatacenters: [String]
    /// What may have been lost from memory or disk before this start.
    package internal(set) var loss: Loss?
    private(set) var hasMarkerFile = false
    /// Whether hints from before this start, whose tables are unknown, may be pending or were lost.
    var hasEarlierFiles: Bool = false
    let inventoryGate = SerialGate()
    var (isInventoryDue, isListingQueued): (Bool, Bool) = (false, false)
    var isInventoryClosed: Bool = false
    private let tasks: TaskSet
    /// Makes the marks of missed writes durable, on loop 0. Until it succeeds, the inventory stands in for them.
    let saveMarks: @Sendable () async -> Bool
    /// Called on loop 0 after a flush.
    var flushed: @Sendable () -> Void = {}

    private static let retryNanoseconds: UInt64 = 10_000_000_000

    private init(
        host: Host, options: HintOptions, saveMarks: @escaping @Sendable () async -> Bool,
        report: @escaping @Sendable (HintProblem) -> Void
    ) {
        (self.options, self.saveMarks) = (options, saveMarks)
        self.disk = host.disk
        self.keys = host.keys
        self.entropy = host.entropy
        self.time = host.time
        self.background = host.background
        self.tasks = TaskSet(host)
        self.loops = host.loops
        self.report = report
        self.buffers = host.loops.map { [coordinated] _ in HintBuffer(coordinated) }
        self.bufferLimit = max(4 << 10, options.bufferByteCount / host.loops.count)
        self.windowMicroseconds = Atomic(HintStore.microseconds(options.window))
        self.isGloballyEnabled = options.isEnabled
        self.disabledDatacenters = options.disabledDatacenters.sorted()
    }

    /// Loads the existing hint files and starts accepting hints. On loop 0.
    package static func open(
        host: Host, options: HintOptions, report: @escaping @Sendable (HintProblem) -> Void = { _ in },
        saveMarks: @escaping @Sendable () async -> Bool = { true }
    ) async throws(DiskError) -> HintStore {
        let store = HintStore(host: host, options: options, saveMarks: saveMarks, report: report)
        try await store.findFiles()
        store.work = host.background.run("hints", on: host.loops[0]) { [weak store] in await store?.run() }
        store.tasks.periodically("forget quiet tables", every: options.quietPeriod) { [weak store] in
            await store?.forgetQuietTables()
        }
        store.coordinated.onAdded { [weak store] table in
            host.background.run("list a table", on: host.loops[0]) { [store] in await store?.list(table) }
        }
        return store
    }

    /// Flushes the buffers and stops accepting hints.
    package func close() async {
        guard !isClosed.exchange(true, ordering: .acquiringAndReleasing) else { return }
        tasks.close()
        await onLoop { [self] in flushSignal.signal() }
        await work?.wait()
        await background.run("list hints", on: loops[0]) { [self] in await markClosed() }.wait()
    }

    // MARK: Accepting hints

    /// Buffers a hint until the next flush. Must be called on the loop with index `loop`.
    ///
    /// Hot: once per write and replica that is down. It never waits.
    ///
    /// - Parameters:
    ///   - created: the time of the write, in microseconds since 1970.
    ///   - grace: the table's `gc_grace_seconds`.
    ///   - isInherited: whether another node is handing the hint over. It may be the only copy of an acknowledged
    ///     write, so it is stored even if hints are disabled or the window or a quota is exceeded. The sender waits for
    ///     each batch, which bounds the memory.
    package func append(
        for target: NodeID, created: Int64, grace: UInt32, mutation: RawSpan, on loop: Int, isInherited: Bool = false
    ) throws(HintRejection) {
        _ = try enqueue(target, created, grace, mutation, loop, isInherited)
        if buffers[loop].byteCount * 2 > bufferLimit { requestFlush(loop, needsSync: false) }
    }

    /// Stores a hint and returns once it has the configured durability. Such a hint satisfies consistency level ANY.
    package func appendDurably(
        for target: NodeID, created: Int64, grace: UInt32, mutation: [UInt8], on loop: Int, isInherited: Bool = false
    ) async throws(HintRejection) {
        let run: HintRun = try enqueue(target, created, grace, mutation.span.bytes, loop, isInherited)
        let failure: HintRejection? = await withUnsafeContinuation { continuation in
            run.waiting.append(continuation)
            requestFlush(loop, needsSync: true)
        }
        if let failure { throw failure }
    }

    /// Records a write to a range of which this node is no replica. Must be called on the loop with index `loop`.
    func noteForeignWrite(_ mutation: RawSpan, on loop: Int) -> Bool { buffers[loop].coordinated.note(mutation) }

    private func enqueue(
        _ id: NodeID, _ created: Int64, _ grace: UInt32, _ mutation: RawSpan, _ loop: Int, _ isInherited: Bool
    ) throws(HintRejection) -> HintRun {
        let buffer: HintBuffer = buffers[loop]
        let run: HintRun = buffer.run(for: id) ?? buffer.begin(target(id))
        buffer.coordinated.note(mutation)
        do throws(HintRejection) {
            try admit(run.target, created, mutation.byteCount, buffer, isInherited)
        } catch {
            refusedCount.add(1, ordering: .relaxed)
            throw error
        }
        buffer.add(created, grace, mutation, to: run)
        let byteCount: Int = mutation.byteCount + HintRecord.bodyHeadByteCount + HintRecord.headByteCount
        run.target.pendingByteCount.add(byteCount, ordering: .relaxed)
        createdCount.add(1, ordering: .relaxed)
        return run
    }

    private func admit(
        _ target: HintTarget, _ created: Int64, _ byteCount: Int, _ buffer: HintBuffer, _ isInherited: Bool
    ) throws(HintRejection) {
        if isClosed.load(ordering: .relaxed) || isRefusing.load(ordering: .relaxed) { throw .closed }
        if !isInherited, !target.isEnabled.load(ordering: .relaxed) { throw .disabled }
        if !isInherited, isDiskFull.load(ordering: .relaxed) { throw .disk("the disk is full") }
        let outageStart: Int64 = target.outageStart.load(ordering: .relaxed)
        if !isInherited, outageStart != .max, created &- outageStart > windowMicroseconds.load(ordering: .relaxed) {
            throw .windowPassed
        }
        if byteCount > Hint.maximumMutationByteCount { throw .tooLarge }
        let limit: Int = isInherited ? 0 : options.maximumBytesPerTarget
        if limit > 0, target.pendingByteCount.load(ordering: .relaxed) + byteCount > limit { throw .targetFull }
        // An empty buffer accepts one hint of any size.
        if !isInherited, buffer.byteCount > 0, buffer.byteCount + byteCount + 64 > bufferLimit { throw .overloaded }
    }

    private func target(_ id: NodeID) -> HintTarget {
        targets.withLock { targets in
            if let target = targets[id] { return target }
            let target = HintTarget(id: id, isEnabled: options.isEnabled)
            targets[id] = target
            // Only loop 0 knows whether its datacenter is disabled. For members, that is set before their first hint.
            loops[0].execute { [self] in target.isEnabled.store(isEnabled(id), ordering: .relaxed) }
            return target
        }
    }

    private func requestFlush(_ loop: Int, needsSync: Bool) {
        let buffer: HintBuffer = buffers[loop]
        let needsSync: Bool = needsSync && options.durability == .synced
        guard !buffer.isFlushRequested || needsSync else { return }
        buffer.isFlushRequested = true
        loops[0].execute { [self] in
            if needsSync { self.needsSync = true }
            flushSignal.signal()
        }
    }

    // MARK: Writing

    private func run() async {
        while true {
            let isLast: Bool = isClosed.load(ordering: .acquiring)
            if !isLast {
                let timer = loops[0].schedule(after: options.flushPeriod) { [self] in
                    needsSync = true
                    flushSignal.signal()
                }
                await flushSignal.wait()
                timer.cancel()
            }
            await flush(isLast: isLast)
            if isLast { return }
            flushed()
        }
    }

    private func flush(isLast: Bool) async {
        await gate.enter()
        defer { gate.leave() }
        if !unopened.isEmpty, time.monotonicNanoseconds >= retryAtNanoseconds {
            await findUnopened()
            retryAtNanoseconds = time.monotonicNanoseconds &+ HintStore.retryNanoseconds
        }
        let isDue: Bool = needsSync || isLast
        needsSync = false
        let runs: [HintRun] = await drainBuffers()
        // A durable hint may have been added while the buffers were collected.
        let isSynced: Bool = isDue || options.durability == .synced && runs.contains { !$0.waiting.isEmpty }
        counters.flushes += 1
        for group in HintStore.grouped(runs) {
            let replicaFiles: ReplicaHintFiles = replicaFiles(of: group[0].target)
            let failure: HintRejection? = await replicaFiles.write(
                group, isSynced: isSynced && options.durability == .synced)
            for run in group {
                for waiter in run.waiting { waiter.resume(returning: failure) }
            }
        }
        guard isSynced else { return }
        for replicaFiles in sortedReplicaFiles {
            await replicaFiles.sync()
            if isLast { await replicaFiles.seal() }
        }
    }

    private func drainBuffers() async -> [HintRun] {
        var runs: [HintRun] = []
        for (index, loop) in loops.enumerated() {
            let buffer: HintBuffer = buffers[index]
            runs += await loop.value { buffer.drain() }
        }
        return runs
    }

    private static func grouped(_ runs: [HintRun]) -> [[HintRun]] {
        Dictionary(grouping: runs, by: \.target.id).sorted { $0.key < $1.key }.map(\.value)
    }

    // MARK: Members and settings

    /// Updates the cluster members, and records which of them are down.
    package func setMembers(_ members: [Member], isAlive: @escaping @Sendable (NodeID) -> Bool) async {
        let hasPeersNow: Bool = await onLoop { [self] in
            datacenters = [:]
            for member in members {
                datacenters[member.id] = member.datacenter
                _ = target(member.id)
            }
            for member in members where !isAlive(member.id) { noteDown(member.id) }
            updateEnabledTargets()
            // A single node never stores hints.
            guard members.count > 1, !hasMarkerFile else { return false }
            hasMarkerFile = true
            return true
        }
        if hasPeersNow { await markUnwritten() }
    }

    /// Records that a replica went up or down; going down starts the hint window. On loop 0 (`Liveness` listener).
    package func note(_ id: NodeID, isUp: Bool) {
        if isUp {
            targets.withLock { $0[id] }?.outageStart.store(.max, ordering: .relaxed)
        } else {
            noteDown(id)
        }
    }

    private func noteDown(_ id: NodeID) {
        _ = target(id).outageStart.min(time.wallMicroseconds, ordering: .relaxed)
    }

    /// While the node refuses writes for lack of space, new hints must not take what is kept for compaction.
    package func setDiskFull(_ isFull: Bool) { isDiskFull.store(isFull, ordering: .relaxed) }

    /// Starts or stops rejecting all new hints, even inherited ones. The next `flush` includes all that were accepted.
    package func setRefusing(_ isRefusing: Bool) {
        self.isRefusing.store(isRefusing, ordering: .relaxed)
    }

    /// Implements `nodetool enablehandoff` and `disablehandoff`.
    package func setEnabled(_ isEnabled: Bool) async {
        await onLoop { [self] in
            isGloballyEnabled = isEnabled
            updateEnabledTargets()
        }
    }

    /// Implements `nodetool enablehintsfordc` and `disablehintsfordc`.
    package func setEnabled(_ isEnabled: Bool, datacenter: String) async {
        await onLoop { [self] in
            disabledDatacenters.removeAll { $0 == datacenter }
            if !isEnabled { disabledDatacenters = (disabledDatacenters + [datacenter]).sorted() }
            updateEnabledTargets()
        }
    }

    /// Implements `nodetool statushandoff`.
    package func handoffStatus() async -> (isEnabled: Bool, disabledDatacenters: [String]) {
        await onLoop { [self] in (isGloballyEnabled, disabledDatacenters) }
    }

    /// Implements `nodetool setmaxhintwindow`.
    package func setWindow(_ window: Duration) {
        windowMicroseconds.store(HintStore.microseconds(window), ordering: .relaxed)
    }

    /// Implements `nodetool getmaxhintwindow`.
    package var window: Duration { .microseconds(windowMicroseconds.load(ordering: .relaxed)) }

    private func updateEnabledTargets() {
        let all: [HintTarget] = targets.withLock { Array($0.values) }
        for target in all { target.isEnabled.store(isEnabled(target.id), ordering: .relaxed) }
    }

    private func isEnabled(_ id: NodeID) -> Bool {
        guard isGloballyEnabled else { return false }
        return datacenters[id].map { !disabledDatacenters.contains($0) } ?? true
    }

    // MARK: Operator commands

    package func currentCounters() async -> Counters {
        await onLoop { [self] in
            var counters: Counters = counters
            counters.created = createdCount.load(ordering: .relaxed)
            counters.refused = refusedCount.load(ordering: .relaxed)
            return counters
        }
    }

    /// Returns the pending hints of each replica, sorted by node ID (`nodetool listpendinghints`).
    package func backlog() async -> [Backlog] {
        await onLoop { [self] in
            // A replica whose hints are all in memory has no `ReplicaHintFiles` yet.
            let all: [HintTarget] = targets.withLock { $0.values.sorted { $0.id < $1.id } }
            return all.compactMap { replicaFiles(of: $0).backlog }
        }
    }

    /// Flushes the buffered hints to files, so that they are delivered soon.
    package func flush() async {
        await background.run("flush hints", on: loops[0]) { [self] in
            // Nothing is delivered after the final flush.
            if !isClosed.load(ordering: .acquiring) { await flush(isLast: false) }
            flushed()
        }.wait()
    }

    /// Runs `body`, and returns once the hints stored meanwhile have the configured durability.
    ///
    /// - Throws: also if a forwarded hint may not have been stored.
    func syncing(after body: () async throws -> Void) async throws {
        let created: Int = createdCount.load(ordering: .relaxed)
        let forwarded: Int = forwardedCount.load(ordering: .relaxed)
        let failures: Int = failureCount.load(ordering: .relaxed)
        try await body()
        if createdCount.load(ordering: .relaxed) != created {
            await onLoop { [self] in needsSync = true }
            await flush()
        }
        if forwardedCount.load(ordering: .relaxed) != forwarded, failureCount.load(ordering: .relaxed) != failures {
            throw HintRejection.disk("hints for other nodes cannot be stored here; check the hints disk")
        }
    }

    /// Returns whether any hint stored before this call is pending for one of `nodes`. Flushes the buffers first.
    package func hasHints(for nodes: Set<NodeID>) async -> Bool {
        await flush()
        return await onLoop { [self] in
            filesByReplica.values.contains { nodes.contains($0.target.id) && !$0.files.isEmpty }
        }
    }

    /// Deletes all hints, or those for one replica (`nodetool truncatehints`).
    package func truncate(_ target: NodeID? = nil) async {
        await background.run("truncate hints", on: loops[0]) { [self] in
            await gate.enter()
            await drop(target)
            gate.leave()
        }.wait()
    }

    private func drop(_ target: NodeID?) async {
        for run in await drainBuffers() {
            let replicaFiles: ReplicaHintFiles = replicaFiles(of: run.target)
            var failure: HintRejection?
            if let target, run.target.id != target {
                failure = await replicaFiles.write([run], isSynced: options.durability == .synced)
            }
            for waiter in run.waiting { waiter.resume(returning: failure) }
        }
        for replicaFiles in sortedReplicaFiles where target == nil || replicaFiles.target.id == target {
            await replicaFiles.removeAll()
        }
        for name in unopened where target == nil || name.target == target {
            unopened.removeAll { $0 == name }
            await removeFile("\(options.directory)/\(name.name)")
        }
    }

    var sortedReplicaFiles: [ReplicaHintFiles] { filesByReplica.values.sorted { $0.target.id < $1.target.id } }

    func replicaFiles(of target: HintTarget) -> ReplicaHintFiles {
        if let replicaFiles = filesByReplica[target.id] { return replicaFiles }
        let replicaFiles = ReplicaHintFiles(target: target, store: self)
        filesByReplica[target.id] = replicaFiles
        return replicaFiles
    }

    func replicaFiles(of id: NodeID) -> ReplicaHintFiles { replicaFiles(of: target(id)) }

    private func onLoop<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value {
        await loops[0].value(body)
    }

    private static func microseconds(_ duration: Duration) -> Int64 {
        let (seconds, attoseconds) = duration.components
        return Int64(clamping: seconds.multipliedFullWidth(by: 1_000_000)) &+ attoseconds / 1_000_000_000_000
    }
}

extension Int64 {
    /// Clamps a full-width product that may overflow.
    fileprivate init(clamping product: (high: Int64, low: UInt64)) {
        if product.high == 0, product.low <= UInt64(Int64.max) {
            self = Int64(product.low)
        } else {
            self = product.high < 0 ? 0 : .max / 2
        }
    }
}
