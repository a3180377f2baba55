public import Cluster
public import DataModel
import Environment
import Primitives
public import Storage

/// Receives the mutations that a replica has missed.
public protocol HintSink: AnyObject {
    /// Stores a hint for a node. Never waits; the sink counts the hints that it cannot store.
    ///
    /// - Parameter madeAt: when the write started, in microseconds of this node's clock. It keeps the hint from undoing
    ///   a later truncation.
    func keep(_ mutation: RawSpan, for node: NodeID, madeAt: Int64)
    /// Like `keep`, but calls `stored` on the loop once the hint is as durable as an acknowledged write.
    func keepDurably(
        _ mutation: RawSpan, for node: NodeID, madeAt: Int64, _ stored: @escaping @Sendable () -> Void)
    /// Records that this node, as a replica, failed to apply a mutation. It must get the data from its peers.
    func missedHere(_ mutation: RawSpan)
    /// Like `keep`, for a hint received from another node, whose sender must be notified of a failure.
    func forward(_ mutation: RawSpan, to node: NodeID, madeAt: Int64, graceSeconds: UInt32, sent: WriteTicket?)
    /// Like `keep`, for a hint that must expire before its table's grace period.
    func keep(_ mutation: RawSpan, for node: NodeID, madeAt: Int64, graceSeconds: UInt32)
    /// Records the start of a write of which this node is no replica, because a crash would lose its hints.
    ///
    /// - Returns: whether its table is still being listed on disk, so that the next start would not know of that loss.
    func noteForeignWrite(_ mutation: RawSpan) -> Bool
    /// Calls `listed` on the loop once the table of such a write is listed, or that has taken too long.
    func whenListed(_ mutation: RawSpan, _ listed: @escaping @Sendable () -> Void)
}

extension HintSink {
    /// By default, does nothing.
    public func noteForeignWrite(_ mutation: RawSpan) -> Bool { false }

    /// By default, does not wait.
    public func whenListed(_ mutation: RawSpan, _ listed: @escaping @Sendable () -> Void) { listed() }

    /// By default, stores an ordinary hint.
    public func keep(_ mutation: RawSpan, for node: NodeID, madeAt: Int64, graceSeconds: UInt32) {
        keep(mutation, for: node, madeAt: madeAt)
    }

    /// By default, stores an ordinary hint.
    public func forward(_ mutation: RawSpan, to node: NodeID, madeAt: Int64, graceSeconds: UInt32, sent: WriteTicket?) {
        keep(mutation, for: node, madeAt: madeAt)
    }
}

/// Sends the writes of one shard to their replicas, at the requested consistency level.
///
///     mutation ─┬─▶ this node's commit log and memtable
///               ├─▶ live replicas, one message each; one per remote datacenter, where it is relayed
///               └─▶ hints for replicas that are down, have a full backlog, time out or fail
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
public final class WriteCoordinator: @unchecked Sendable {
    public let view: ClusterView
    var heldCopies = HeldCopies()
    public let replica: ReplicaShard
    private let hints: any HintSink
    private var operations = RequestPool<WriteOperation>()
    let localGate: WriteGate
    let globalGate: WriteGate
    let strictGate: WriteGate
    var backlog: WriteBacklog
    private var isSweeping = false
    private var sweepCount = 0
    /// Counts relayed writes, to rotate the relay among the replicas of a remote datacenter.
    var relayCount = 0

    /// The limit on writes whose clients are waiting. Further ones are rejected with OVERLOADED.
    private static let activeLimit = 65_536
    /// The interval between deadline checks. They catch writes that wait for the local disk, which has no other timer.
    private static let sweepInterval: Duration = .milliseconds(250)
    /// The number of sweeps between two trims of the operation pool.
    private static let sweepsPerTrim = 4

    package init(view: ClusterView, replica: ReplicaShard, hints: any HintSink) {
        self.view = view
        self.replica = replica
        self.hints = hints
        self.localGate = WriteGate(replica.store.loop, replica.host.time)
        self.globalGate = WriteGate(replica.store.loop, replica.host.time)
        self.strictGate = WriteGate(replica.store.loop, replica.host.time)
        self.backlog = WriteBacklog(limitPerPeer: internalLimit(replica.store.waitingWriteByteLimit, small: 2_048))
    }

    /// Starts a write. `observer` is notified of the outcome, possibly before this returns.
    ///
    /// Hot: once per write to more than one replica.
    ///
    /// - Parameters:
    ///   - ticket: its nil fields are filled in from this node's current state.
    ///   - trace: receives trace events from this node and the replicas.
    /// - Throws: `CoordinationFailure` or `StorageError.tooLarge`, before anything is written.
    public func write(
        _ mutation: RawSpan, to table: TableStore?, _ plan: ReplicaPlan, _ level: Consistency, _ kind: WriteKind,
        ticket: WriteTicket = WriteTicket(.client), timeoutMilliseconds: UInt32, observer: any WriteObserver,
        tag: UInt64, trace: RequestTrace? = nil
    ) throws {
        replica.store.loop.mustBeCurrent()
        // A mutation that no replica would accept must not become a hint: a hint satisfies ANY.
        guard mutation.byteCount <= replica.admission.byteLimit else {
            throw StorageError.tooLarge(byteCount: mutation.byteCount, limit: replica.admission.byteLimit)
        }
        if ticket.schemaEpoch != nil, let table { try checkSchema(mutation, table, ticket, level, kind) }
        let plan: ReplicaPlan = plan.placement == view.placementEpoch ? plan : renewed(plan, mutation)
        let rule: ConsistencyRequirement = plan.writeRule(level)
        let alive: UInt64 = view.writable(of: plan, for: mutation)
        if level != .any, let shortage = rule.shortage(alive: alive) {
            throw CoordinationFailure.unavailable(level, required: shortage.required, alive: shortage.alive)
        }
        guard operations.usedCount &- backlog.count < WriteCoordinator.activeLimit else {
            throw CoordinationFailure.overloaded
        }
        let stages: WriteStages = table?.writeStages ?? []
        if stages.contains(.feed), let change = try replica.changes?.stamper.begin(mutation) {
            let bytes: [UInt8] = change.bytes
            let operation: WriteOperation = begin(
                bytes.span.bytes, ticket, plan, rule, level, kind, timeoutMilliseconds, observer, tag: tag, trace)
            (operation.change, operation.waitsForViews) = (change, stages.contains(.views))
            if plan.localPosition >= 0 { writeLocally(bytes.span.bytes, table, plan, operation, timeoutMilliseconds) }
            return writeToPeers(bytes.span.bytes, plan, alive, operation, timeoutMilliseconds)
        }
        let operation: WriteOperation = begin(
            mutation, ticket, plan, rule, level, kind, timeoutMilliseconds, observer, tag: tag, trace)
        operation.waitsForViews = stages.contains(.views)
        if plan.localPosition >= 0 { writeLocally(mutation, table, plan, operation, timeoutMilliseconds) }
        writeToPeers(mutation, plan, alive, operation, timeoutMilliseconds)
    }

    /// Starts a write to some positions of a current plan. It succeeds when all of them have it; those that fail get a hint.
    ///
    /// - Parameter hinted: further peers that get a hint and are not waited for. One whose link is idle also gets the write,
    ///   so that its estimate stays current.
    package func write(
        _ mutation: RawSpan, to table: TableStore?, _ plan: ReplicaPlan, positions: UInt64, hinted: UInt64 = 0,
        ticket: WriteTicket, timeoutMilliseconds: UInt32, observer: any WriteObserver, tag: UInt64
    ) {
        for position in Positions(hinted)
        where outstandingCount(at: position, of: plan, byteCount: mutation.byteCount) == 0 {
            write(
                mutation, to: table, plan, positions: 1 << UInt64(position), ticket: ticket,
                timeoutMilliseconds: timeoutMilliseconds, observer: UnobservedWrite(), tag: 0)
        }
        let rule: ConsistencyRequirement = ConsistencyRequirement([
            ConsistencyRequirement.Group(members: positions, needed: positions.nonzeroBitCount)
        ])
        let operation: WriteOperation = begin(
            mutation, ticket, plan, rule, .all, .simple, timeoutMilliseconds, observer, tag: tag, nil)
        operation.leaveWindow()
        for position in Positions(hinted) { hint(plan.set.node(at: position), operation) }
        let alive: UInt64 = view.writable(of: plan, for: mutation)
        for position in 0..<min(plan.set.count, ConsistencyRequirement.maximumReplicaCount) {
            let bit: UInt64 = 1 << UInt64(position)
            if positions & bit == 0 {
                operation.confirm(position)
            } else if position == plan.localPosition {
                writeLocally(mutation, table, plan, operation, timeoutMilliseconds)
            } else if alive & bit == 0 || isFlooded(position, of: plan, among: alive, byteCount: mutation.byteCount) {
                operation.skipDownReplica(position, plan.set.node(at: position))
            } else {
                let link: PeerLink = plan.link(at: position, of: view.messages)
                send(mutation, over: link, position, operation, timeoutMilliseconds)
            }
        }
    }

    @inline(never)
    private func checkSchema(
        _ mutation: RawSpan, _ table: TableStore, _ ticket: WriteTicket, _ level: Consistency, _ kind: WriteKind
    ) throws(CoordinationFailure) {
        do throws(ReplicaError) {
            try replica.admission.checkOlderSchema(mutation, table, ticket)
        } catch {
            throw .writeFailed(
                kind, level, received: 0, required: 1, failures: [view.local: ReplicaError.reason(error)])
        }
    }

    /// Sends the other replicas a mutation that this node has already applied at commit log `position`. `observer` is
    /// notified of the outcome, possibly before this returns.
    ///
    /// It never rejects the write, because the write has already taken effect locally.
    func replicate(
        _ mutation: RawSpan, appliedAt position: LogPosition, _ ticket: WriteTicket, _ plan: ReplicaPlan,
        _ level: Consistency,
        _ kind: WriteKind, timeoutMilliseconds: UInt32, observer: any WriteObserver, tag: UInt64,
        change: PendingChange? = nil, trace: RequestTrace? = nil
    ) {
        let plan: ReplicaPlan = plan.placement == view.placementEpoch ? plan : renewed(plan, mutation)
        let operation: WriteOperation = begin(
            mutation, ticket, plan, plan.writeRule(level), level, kind, timeoutMilliseconds, observer,
            tag: tag, trace)
        operation.change = change
        if plan.localPosition < 0 {
            // This node has lost the partition since.
        } else if !replica.wait(
            for: position, operation, tag: operation.generation, isCounter: kind == .counter,
            timeoutMilliseconds: timeoutMilliseconds)
        {
            operation.confirm(plan.localPosition)
        }
        writeToPeers(mutation, plan, view.writable(of: plan, for: mutation), operation, timeoutMilliseconds)
    }

    /// Replans a request that waited during a ring change. No write may start with an old placement after the node has
    /// reported that all such writes have finished.
    private func renewed(_ plan: ReplicaPlan, _ mutation: RawSpan) -> ReplicaPlan {
        guard let token = Token(ofMutation: mutation) else { return plan }
        return view.renewed(plan, token)
    }

    /// Whether all writes planned with a placement older than `epoch` have finished.
    package func hasEnded(before epoch: UInt64) -> Bool {
        !operations.inUse.contains { operation in
            operation.isActive && operation.plan.map { $0.placement < epoch } ?? false
        }
    }

    /// Whether all writes that started before a monotonic time have finished.
    package func hasEnded(startedBefore nanoseconds: UInt64) -> Bool {
        !operations.inUse.contains { $0.isActive && $0.startNanoseconds < nanoseconds }
    }

    private func begin(
        _ mutation: RawSpan, _ ticket: WriteTicket, _ plan: ReplicaPlan, _ rule: ConsistencyRequirement,
        _ level: Consistency,
        _ kind: WriteKind,
        _ timeoutMilliseconds: UInt32, _ observer: any WriteObserver, tag: UInt64, _ trace: RequestTrace?
    ) -> WriteOperation {
        let operation: WriteOperation = acquireOperation()
        let start: UInt64 = replica.host.time.monotonicNanoseconds
        let deadline: UInt64 = start &+ UInt64(timeoutMilliseconds) &* 1_000_000
        operation.begin(plan, rule, level, kind, start: start, deadline: deadline, observer, tag: tag, trace)
        operation.mutation.write(mutation)
        if plan.localPosition < 0, hints.noteForeignWrite(mutation) { operation.awaitListing(of: mutation, by: hints) }
        operation.ticket = WriteTicket(
            ticket.origin, schemaEpoch: ticket.schemaEpoch ?? replica.admission.schemaEpoch,
            placementEpoch: plan.placement == 0 ? nil : plan.placement,
            truncation: ticket.truncation ?? replica.admission.newestTruncation, madeAt: ticket.madeAt)
        observer.holds(byteCount: mutation.byteCount)
        gate(for: level).window.begin(byteCount: mutation.byteCount)
        return operation
    }

    private func writeToPeers(
        _ mutation: RawSpan, _ plan: ReplicaPlan, _ alive: UInt64, _ operation: WriteOperation,
        _ timeoutMilliseconds: UInt32
    ) {
        let alive: UInt64 = backlog.isLarge(view) ? withoutLaggards(alive, plan, operation.quorum) : alive
        var relayed: UInt64 = 0
        for group in plan.remoteGroups where (group & alive).nonzeroBitCount > 1 {
            relayed |= relay(mutation, to: group & alive, plan, operation, timeoutMilliseconds)
        }
        for position in 0..<plan.set.count where position != plan.localPosition {
            guard operation.isActive else { return }
            let node: NodeID = plan.set.node(at: position)
            let bit: UInt64 = position < ConsistencyRequirement.maximumReplicaCount ? 1 << UInt64(position) : 0
            if relayed & bit != 0 { continue }
            if alive & bit == 0 {
                operation.skipDownReplica(position, node)
            } else {
                send(
                    mutation, over: plan.link(at: position, of: view.messages), position, operation, timeoutMilliseconds
                )
            }
        }
    }

    private func writeLocally(
        _ mutation: RawSpan, _ table: TableStore?, _ plan: ReplicaPlan, _ operation: WriteOperation,
        _ timeoutMilliseconds: UInt32
    ) {
        guard let table else { return operation.recordFailure(plan.localPosition, view.local, .incompatibleSchema) }
        // A replayed batch may need a read (`LateMutation`).
        if operation.ticket.origin == .batchLog { return writeLocallyLater([UInt8](copying: mutation), operation) }
        do throws(ReplicaError) {
            guard let position = try replica.writeImmediately(mutation, to: table, operation.ticket) else {
                return try writeLocallyWithViews(mutation, table, operation, timeoutMilliseconds)
            }
            operation.trace?.addWrite(to: table)
            if !replica.wait(
                for: position, operation, tag: operation.generation, timeoutMilliseconds: timeoutMilliseconds)
            {
                operation.confirm(plan.localPosition)
            }
        } catch {
            guard error.isTemporary else {
                return operation.recordLocalFailure(error, generation: operation.generation)
            }
            writeLocallyLater([UInt8](copying: mutation), operation)
        }
    }

    @inline(never)
    private func writeLocallyWithViews(
        _ mutation: RawSpan, _ table: TableStore, _ operation: WriteOperation, _ timeoutMilliseconds: UInt32
    ) throws(ReplicaError) {
        let generation: UInt64 = operation.generation
        guard let write = try replica.writeWithViews(mutation, to: table, operation.ticket) else {
            return writeLocallyLater([UInt8](copying: mutation), operation)
        }
        operation.trace?.addWrite(to: table)
        replica.whenAcknowledgeable(write, timeoutMilliseconds: timeoutMilliseconds) {
            operation.writeEnded(generation, $0)
        }
    }

    /// Applies the write asynchronously because this node cannot accept it now. The other replicas get it meanwhile.
    private func writeLocallyLater(_ bytes: [UInt8], _ operation: WriteOperation) {
        // The wait would hold the client's memory for as long as the disk hangs. Repair delivers the write instead.
        if view.localHealth == .stalled, let plan = operation.plan, plan.localPosition >= 0,
            operation.quorum.rule.isMet(by: view.writable(of: plan) & ~(1 << UInt64(plan.localPosition)))
        {
            return operation.recordFailure(plan.localPosition, view.local, .timedOut)
        }
        let (generation, ticket, trace) = (operation.generation, operation.ticket, operation.trace)
        let box = OperationBox(operation)
        let copy: UInt64 = heldCopies.hold(bytes.count, for: operation.observer)
        replica.host.background.run("write that waits for room", on: replica.store.loop) { [self] in
            defer { heldCopies.release(copy) }
            do throws(ReplicaError) {
                try await replica.apply(bytes, ticket, trace)
                box.operation.writeEnded(generation, .durable)
            } catch { box.operation.recordLocalFailure(error, generation: generation) }
        }
    }

    /// `Sendable` is unchecked because the closure above runs on the loop to which the operation is confined.
    private struct OperationBox: @unchecked Sendable {
        let operation: WriteOperation

        init(_ operation: WriteOperation) { self.operation = operation }
    }

    private func send(
        _ mutation: RawSpan, over link: PeerLink, _ position: Int, _ operation: WriteOperation,
        _ timeoutMilliseconds: UInt32
    ) {
        let isChecked: Bool = view.messages.checksWrites
        let outcome: SendOutcome = link.begin(
            isChecked ? .checkedMutation : .mutation, for: operation, tag: operation.tag(position),
            timeoutMilliseconds: timeoutMilliseconds,
            placement: operation.placement, trace: operation.trace)
        guard outcome == .ready else { return operation.recordFailure(position, link.peer, .nodeDown) }
        if operation.waitsForViews { link.leaveUntimed() }
        if isChecked { operation.ticket.write(to: &link.output) }
        link.output.write(mutation)
        link.end()
    }

    /// Resends the mutation directly to a replica, after its relay failed or the ticket was renewed.
    func sendAgain(_ position: Int, _ node: NodeID, _ operation: WriteOperation) {
        let now: UInt64 = replica.host.time.monotonicNanoseconds
        let deadline: UInt64 = operation.deadlineNanoseconds
        guard now < deadline else { return operation.deadlinePassed() }
        let bytes: [UInt8] = operation.mutation.array()
        guard node != view.local else { return writeLocallyLater(bytes, operation) }
        send(
            bytes.span.bytes, over: view.messages.link(to: node, lane: .data), position, operation,
            UInt32(clamping: (deadline &- now) / 1_000_000 &+ 1))
    }

    /// Determines whether this node has missed a truncation, and reports that to the counter write that encountered it.
    func adopt(
        _ stamp: Int64, of table: UUID, in times: TruncationTimes, for operation: WriteOperation, _ position: Int
    ) {
        let (box, generation, host): (OperationBox, UInt64, Host) = (
            OperationBox(operation), operation.generation, replica.host
        )
        host.background.run("adopt a truncation", on: replica.store.loop) {
            let work = LoopWork<Bool, any Error>("note a truncation", on: host.loops[0], of: host) {
                try await times.adoptUnlessStarted(stamp, of: table)
            }
            // If it cannot be recorded, the write fails like one that overlaps the truncation.
            var isAdopted = false
            do { isAdopted = try await work.value() } catch { times.noteFailedAdoption(stamp, of: table, error) }
            box.operation.settledTruncation(stamp, isAdopted: isAdopted, at: position, generation: generation)
        }
    }

    func hint(_ node: NodeID, _ operation: WriteOperation) {
        guard node != view.local else {
            return operation.mutation.withUnsafeBytes { hints.missedHere(unsafe RawSpan(_unsafeBytes: $0)) }
        }
        if let change = operation.change, operation.level != .any { return change.missingReplicas.append(node) }
        operation.trace?.add("Writing hint for \(view.messages.traceText(of: node))")
        #if PLANTS
        if InjectedBug.isEnabled(.forgetHint) { return }
        #endif
        let age: UInt64 = (replica.host.time.monotonicNanoseconds &- operation.startNanoseconds) / 1_000
        let madeAt: Int64 = operation.ticket.madeAt ?? view.clock.date &- Int64(clamping: age)
        if operation.ticket.origin == .import {
            return hintTombstones(of: operation.mutation.array(), for: node, madeAt: madeAt)
        }
        guard operation.level == .any else {
            operation.mutation.withUnsafeBytes {
                hints.keep(unsafe RawSpan(_unsafeBytes: $0), for: node, madeAt: madeAt)
            }
            return
        }
        let generation: UInt64 = operation.generation
        let box = OperationBox(operation)
        operation.mutation.withUnsafeBytes { bytes in
            hints.keepDurably(unsafe RawSpan(_unsafeBytes: bytes), for: node, madeAt: madeAt) {
                guard box.operation.generation == generation else { return }
                box.operation.hintIsStored()
            }
        }
    }

    /// Hints only the tombstones of an import, and leaves its rows to repair. The rows are older than their hint would
    /// be, so the hint could outlive the tombstones that shadow them.
    private func hintTombstones(of mutation: [UInt8], for node: NodeID, madeAt: Int64) {
        replica.missed?.note(mutation.span.bytes)
        // No replica accepts a mutation that cannot be decoded.
        guard let deletions = (try? DecisionOutline(mutation))?.deletions else { return }
        hints.keep(deletions.span.bytes, for: node, madeAt: madeAt)
    }

    // MARK: Operation pool

    package var activeCount: Int { operations.usedCount }

    private func acquireOperation() -> WriteOperation {
        if !isSweeping { startSweep() }
        return operations.acquire { WriteOperation(self) }
    }

    func release(_ operation: WriteOperation) {
        operations.release(operation)
    }

    private func startSweep() {
        isSweeping = true
        _ = replica.store.loop.schedule(after: WriteCoordinator.sweepInterval) { [self] in
            let now: UInt64 = self.replica.host.time.monotonicNanoseconds
            for gate in [localGate, globalGate, strictGate] { gate.window.tick() }
            for operation in operations.inUse { operation.noteTime(now) }
            // Finished operations leave the pool's list, so iterate over a copy of the overdue ones.
            let overdue: [WriteOperation] = self.operations.inUse.filter {
                $0.isActive && $0.deadlineNanoseconds < now
            }
            for operation in overdue where operation.isActive && operation.deadlineNanoseconds < now {
                operation.deadlinePassed()
            }
            for operation in operations.inUse.filter(\.awaitsRelay) { bypassSlowRelays(of: operation, now: now) }
            // A write that an observer started above must not start a second timer.
            isSweeping = false
            self.sweepCount &+= 1
            if self.sweepCount % WriteCoordinator.sweepsPerTrim == 0 { self.operations.trim() }
            let isLimited: Bool = [localGate, globalGate, strictGate].contains(where: \.window.isLimited)
            if operations.usedCount > 0 || operations.isLarge || isLimited { startSweep() }
        }
    }
}
