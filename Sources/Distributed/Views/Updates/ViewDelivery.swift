import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Delivers one shard's view updates in the background, and bounds their backlog.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class ViewDelivery: @unchecked Sendable {
    let sender: ViewSender
    let outbox: ViewOutbox
    private let replica: ReplicaShard
    private let suspects: SuspectLogs
    private(set) var backlog: ViewBacklog
    private var waiters: [ViewBacklog.Kind: [Awaited<Bool>]] = [:]
    private var trimTimer: (any LoopTimer)?
    private(set) var isStopped: Bool = false

    init(
        sender: ViewSender, outbox: ViewOutbox, replica: ReplicaShard, suspects: SuspectLogs
    ) {
        (self.sender, self.outbox, self.replica, self.suspects) = (sender, outbox, replica, suspects)
        backlog = ViewBacklog(capacity: replica.store.reads.replicas.limit / replica.store.slices.count)
    }

    func stop() {
        isStopped = true
        trimTimer?.cancel()
    }

    /// Waits until the backlog is below its limit.
    func waitForCapacity(for kind: ViewBacklog.Kind) async throws(ReplicaError) {
        guard backlog.isFull(for: kind) else { return }
        let deadline: UInt64 = replica.host.time.monotonicNanoseconds + ReplicaShard.admissionTimeoutNanoseconds
        while backlog.isFull(for: kind) {
            let now: UInt64 = replica.host.time.monotonicNanoseconds
            guard now < deadline else { throw .storage(.overloaded) }
            let waiter: Awaited<Bool> = Awaited()
            waiters[kind, default: []].append(waiter)
            await wait(for: waiter, within: .nanoseconds(deadline - now))
        }
    }

    /// Counts memory toward the backlog before the updates exist. A negative count returns it.
    func reserve(byteCount: Int) {
        if byteCount == 0 { return }
        backlog.reserve(byteCount: byteCount)
        if byteCount < 0 { resumeWriters(.write) }
    }

    private func wait(for completion: Awaited<Bool>, within limit: Duration) async {
        let timer: any LoopTimer = replica.store.loop.schedule(after: limit) { completion.finish(false) }
        _ = await completion.wait()
        timer.cancel()
    }

    /// Sends a batch, and then whatever `rest` sends, once the base mutation is durable.
    ///
    /// The batch gets `backlog.nextSequence`, so the caller must not suspend between storing the batch and this call.
    func begin(
        _ batch: ViewBatch, after position: LogPosition, rest: (@Sendable () async throws -> Bool)?
    ) -> PendingViewUpdates {
        let kind: ViewBacklog.Kind = rest == nil ? .write : .sweep
        let byteCount: Int =
            batch.byteCount + batch.mutations.count * ViewBacklog.mutationOverhead
            + (rest == nil ? 0 : ViewBacklog.sweepByteCount)
        let sequence: Int64 = backlog.add(
            ViewBacklog.Entry(
                kind: kind, base: batch.base, byteCount: byteCount,
                startNanoseconds: replica.host.time.monotonicNanoseconds))
        let pending: PendingViewUpdates = PendingViewUpdates()
        // An update that is not acknowledged gets a hint, and with it a suspect.
        let end: @Sendable () -> Void = { [self] in
            finish(sequence, kind)
            pending.end()
        }
        guard let rest else {
            replica.whenDurable(position) { [self, node = sender.node] outcome in
                if case .durable = outcome { return BatchDelivery(batch, node, replica, pending, end).start() }
                suspects.add(Suspect(wholeOf: batch.base))
                end()
            }
            return pending
        }
        replica.host.background.run("deliver view updates", on: replica.store.loop) { [self, node = sender.node] in
            do {
                try await replica.waitUntilDurable(position)
                _ = await ViewSender(node: node).send([batch], to: .prompt)
                if try await !rest() { suspects.add(Suspect(wholeOf: batch.base)) }
            } catch { suspects.add(Suspect(wholeOf: batch.base)) }
            end()
        }
        return pending
    }

    private func finish(_ sequence: Int64, _ kind: ViewBacklog.Kind) {
        backlog.remove(sequence)
        resumeWriters(kind)
        scheduleTrim()
    }

    private func resumeWriters(_ kind: ViewBacklog.Kind) {
        if waiters.isEmpty || backlog.isFull(for: kind) { return }
        for waiter in waiters.removeValue(forKey: kind) ?? [] { waiter.finish(true) }
    }

    private func scheduleTrim() {
        guard trimTimer == nil, !isStopped else { return }
        trimTimer = replica.store.loop.schedule(after: .seconds(1)) { [self] in
            trimTimer = nil
            replica.host.background.run("trim view updates", on: replica.store.loop) { [self] in
                // Storage itself reports why it rejects writes.
                do { try await outbox.remove(before: backlog.firstUndeliveredSequence) } catch { scheduleTrim() }
            }
        }
    }

    /// Sends the updates left undelivered before the restart, and reports each as missed, since it may be obsolete or out of date.
    func replay(noteMissed: ([UInt8]) -> Void) async throws {
        try await outbox.replay { batches in
            for batch in batches {
                if batch.isPartial { suspects.add(Suspect(wholeOf: batch.base)) }
                for mutation in batch.mutations { noteMissed(mutation) }
            }
            _ = await sender.send(batches.map(withoutObsolete))
        }
    }

    /// Removes the mutations that could undo a truncation, or a deletion whose tombstone has been purged.
    private func withoutObsolete(_ batch: ViewBatch) -> ViewBatch {
        let (node, madeAt): (NodeCoordination, Int64) = (sender.node, batch.ticket.madeAt ?? .min)
        var rest: ViewBatch = batch
        rest.mutations.removeAll { mutation in
            guard let id = UUID(mutation.span.bytes), let view = node.tables.find(id) else { return true }
            let graceStart: Int64 = GracePeriod(seconds: Int64(view.graceSeconds), floorMicroseconds: view.graceFloor)
                .flooredStart(atMicroseconds: replica.trustedMicroseconds, ignoringFutureFloor: false)
            return madeAt <= max(graceStart, node.services.truncations.time(of: batch.base) ?? .min)
        }
        return rest
    }
}
