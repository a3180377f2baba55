import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// One Paxos message on a replica, from its arrival to its response. A subclass gives the phases of its kind of message.
///
/// The phases run inline. One that has to wait does so at its end, and the next phase runs afterwards. Only a wait for
/// a block, for space or for metadata needs a task.
///
/// Confined to its shard's loop between `start` and the completion; `Sendable` is unchecked for that reason.
class AcceptorStep: @unchecked Sendable {
    enum Phase {
        case place, lock, load, decide, applyRows, record, reload, accept, read, findCopy, evaluate, sync, respond, end
    }

    /// How a step excludes the other steps of its partition. It needs an entry in the locks only while it waits.
    private enum Exclusion {
        case none, inline, locked
    }

    final let replica: PaxosReplica
    final let table: UUID
    final let key: [UInt8]
    final let token: Token
    /// The state that `load` has found.
    final var stored: PaxosTable.Stored = PaxosTable.Stored()
    /// The commit log must be durable up to here before the response.
    final var position: LogPosition = .start
    /// Whether `applyRows` has found the table truncated after the decision's read.
    final private(set) var areRowsObsolete: Bool = false
    /// The phase that is running or waiting, or that has failed.
    final private(set) var phase: Phase = .place
    final private(set) var failure: (any Error)?
    /// For the message of another node: where to respond, and the size of the message.
    final var sender: (reply: ReplyAddress, byteCount: Int)?
    private var viewUpdates: PendingViewUpdates?
    private var next: Phase = .place
    private var isWaiting: Bool = false
    private var exclusion: Exclusion = .none
    private var completion: ((AcceptorStep) -> Void)?

    /// Without a limit, the requests of a node whose disk hangs would pile up while its peers answer them.
    static var syncTimeoutMilliseconds: UInt32 { 5_000 }

    init(_ table: UUID, _ key: [UInt8], _ token: Token, on replica: PaxosReplica) {
        (self.table, self.key, self.token, self.replica) = (table, key, token, replica)
    }

    /// Runs a phase, and returns the next one.
    func perform(_ phase: Phase) throws -> Phase { .end }

    /// Writes the response of a step that has not failed.
    func writeResponse(to writer: inout ByteWriter) {}

    /// The approximate size of that response, if it can be large.
    var responseByteCount: Int { 0 }
    /// Whether a ballot stays open until the response arrives, so that other requests wait for it too.
    var isAwaitedByProposer: Bool { true }

    func describe(in trace: RequestTrace) {}

    /// - Parameter completion: may be called before this returns.
    final func start(_ completion: @escaping (AcceptorStep) -> Void) {
        replica.loop.mustBeCurrent()
        self.completion = completion
        resume()
    }

    private func resume(after error: (any Error)? = nil) {
        (isWaiting, failure) = (false, error)
        do {
            while failure == nil, next != .end {
                phase = next
                next = try perform(phase)
                if isWaiting { return }
            }
        } catch { failure = error }
        unlock()
        completion.take()?(self)
    }

    /// Ends the present phase with work that has to wait.
    final func wait(_ name: StaticString, for work: @escaping @Sendable () async throws -> Void) {
        beginWait()
        replica.shard.host.background.run(name, on: replica.loop) { [self] in
            do { try await work() } catch { return resume(after: error) }
            resume()
        }
    }

    private func beginWait() {
        invariant(!isWaiting, "a phase waits at most once")
        isWaiting = true
        guard exclusion == .inline else { return }
        let isFree: Bool = replica.locks.enterIfFree(token)
        invariant(isFree, "nothing takes a partition's lock while a step runs inline")
        exclusion = .locked
    }

    // MARK: Placement and lock

    /// Catches up with the coordinator's epoch if necessary. `checkPlacement` must follow once the partition is locked.
    final func synchronizePlacement(with stamp: PlacementStamp) throws(ReplicaError) {
        guard let placement = replica.placement else { return }
        guard replica.shard.store.table(table) != nil else { throw .unknownTable(table) }
        guard placement.isBehind(stamp), !replica.isCurrent(stamp, table, token) else { return }
        wait("catch up with a proposer's epoch") {
            guard await placement.catchUp(with: stamp) else { throw ReplicaError.otherPlacement }
        }
    }

    final func checkPlacement(_ stamp: PlacementStamp) throws(ReplicaError) {
        guard replica.isCurrent(stamp, table, token) else { throw .otherPlacement }
    }

    final func lock() {
        guard replica.locks.isHeld(token) else {
            exclusion = .inline
            return
        }
        beginWait()
        replica.locks.queue(for: token, within: PaxosReplica.lockTimeout, on: replica.loop) { [self] hasEntered in
            if hasEntered { exclusion = .locked }
            resume(after: hasEntered ? nil : ReplicaError.storage(.overloaded))
        }
    }

    final func unlock() {
        if exchange(&exclusion, with: .none) == .locked { replica.locks.leave(token) }
    }

    // MARK: State and rows

    /// Sets `stored`, as `PaxosReplica.load` returns it.
    final func load() throws(ReplicaError) {
        if try replica.readFromMemory(table, key, token, into: &stored), replica.hasRows(of: stored, in: table) {
            return
        }
        wait("load Paxos state") { [self] in stored = try await replica.load(table, key, token) }
    }

    /// Sets `stored` after this step has written it.
    final func reload() throws(ReplicaError) {
        if try replica.readFromMemory(table, key, token, into: &stored) { return }
        wait("load Paxos state") { [self] in stored = try await replica.read(table, key, token) }
    }

    /// Writes a state if it differs from `stored`, which stays as it is.
    final func write(_ state: PaxosState) throws(ReplicaError) {
        invariant(exclusion != .none, "Paxos state changes under its partition's lock")
        switch try replica.write(state, over: stored, table, key, token) {
        case .written(let written): position = written
        case .waiting(let mutations):
            wait("write Paxos state") { [self] in position = try await replica.writeWhenAdmitted(mutations) }
        }
    }

    /// Applies the mutation of a decision, and sets `areRowsObsolete`.
    final func applyRows(of decision: PaxosProposal, _ ticket: WriteTicket) throws(ReplicaError) {
        guard let target = replica.shard.store.table(table) else { throw .unknownTable(table) }
        var dated: WriteTicket = ticket
        dated.madeAt = decision.origin.microseconds
        let mutation: [UInt8] = decision.mutation
        do throws(ReplicaError) {
            if try replica.shard.writeUnlessWaiting(mutation.span.bytes, to: target, dated) != nil { return }
            if try replica.shard.writeWithViews(mutation.span.bytes, to: target, dated) != nil { return }
        } catch {
            guard error == .obsolete else { throw error }
            areRowsObsolete = true
            return
        }
        wait("apply a decision") { [self] in
            areRowsObsolete = try await !replica.applyRows(of: decision, to: target, ticket)
        }
    }

    // MARK: Views

    /// Notes the view updates of the rows that were just applied, which `awaitViews` waits for. Call it under the lock.
    final func noteViewUpdates() {
        guard let updates = replica.shard.viewUpdates(ofDecisionIn: token) else { return }
        // Other tables can have the same token.
        if replica.shard.store.table(table)?.writeStages.contains(.views) == true { viewUpdates = updates }
    }

    /// Call it after `unlock`. Otherwise one view replica that has stopped would fail requests:
    ///
    /// 1. A commit waits a second for that replica.
    /// 2. The partition's next ballots wait for the lock, and their commits then wait a second each.
    final func awaitViews() {
        invariant(exclusion == .none, "a step waits for views without its partition's lock")
        guard let updates = viewUpdates.take(), !updates.isEnded else { return }
        beginWait()
        updates.notify(on: replica.loop) { [self] in resume() }
    }

    // MARK: Durability

    /// Waits until `position` is durable. It fails with `.storage(.overloaded)` on a timeout.
    final func sync(timeoutMilliseconds: UInt32 = AcceptorStep.syncTimeoutMilliseconds) throws(ReplicaError) {
        let shard: ReplicaShard = replica.shard
        if shard.store.isDurable(position) { return }
        if let failure = shard.store.log.failure { throw .storage(failure) }
        beginWait()
        shard.whenDurable(position, timeoutMilliseconds: timeoutMilliseconds) { [self] in synced($0) }
    }

    private func synced(_ end: DurabilityOutcome) {
        switch end {
        case .durable: resume()
        case .failed(let error): resume(after: ReplicaError.storage(error))
        case .timedOut: resume(after: ReplicaError.storage(.overloaded))
        }
    }
}
