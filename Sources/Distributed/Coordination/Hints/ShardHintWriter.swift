import Cluster
import DataModel
import Environment
import Primitives
import Storage
import Synchronization

/// Passes the mutations that one shard could not deliver to a replica on to the hint store. Confined to its loop.
final class ShardHintWriter: HintSink {
    private let store: HintStore
    private let replica: ReplicaShard
    /// Notified of hints that are not stored.
    private let missed: MissedWrites?

    init(store: HintStore, replica: ReplicaShard, missed: MissedWrites? = nil) {
        self.store = store
        self.replica = replica
        self.missed = missed
    }

    func keep(_ mutation: RawSpan, for node: NodeID, madeAt: Int64) {
        keep(mutation, for: node, madeAt: madeAt, graceSeconds: .max)
    }

    func keep(_ mutation: RawSpan, for node: NodeID, madeAt: Int64, graceSeconds: UInt32) {
        replica.views?.noteMissed(mutation)
        let grace: UInt32 = grace(of: mutation, atMost: graceSeconds)
        do throws(HintRejection) {
            try store.append(for: node, created: madeAt, grace: grace, mutation: mutation, on: replica.store.loop.index)
        } catch {
            // The store counts rejected hints. The replica needs a repair of this range.
            missed?.note(mutation)
        }
    }

    func forward(_ mutation: RawSpan, to node: NodeID, madeAt: Int64, graceSeconds: UInt32, sent: WriteTicket?) {
        let stored: [UInt8] = CutoffExemption.stored(
            mutation, madeAt: madeAt, known: sent?.truncation, replica.admission.truncations)
        store.forwardedCount.add(1, ordering: .relaxed)
        do throws(HintRejection) {
            try store.append(
                for: node, created: madeAt, grace: grace(of: mutation, atMost: graceSeconds),
                mutation: stored.span.bytes, on: replica.store.loop.index, isInherited: true)
        } catch {
            switch error {
            case .disabled, .overloaded, .closed, .disk: store.failureCount.add(1, ordering: .relaxed)
            case .windowPassed, .targetFull, .tooLarge: missed?.note(mutation)
            }
        }
    }

    func keepDurably(
        _ mutation: RawSpan, for node: NodeID, madeAt: Int64, _ stored: @escaping @Sendable () -> Void
    ) {
        replica.views?.noteMissed(mutation)
        let bytes = [UInt8](copying: mutation)
        let grace: UInt32 = grace(of: mutation)
        let store: HintStore = self.store
        let loop: any Loop = replica.store.loop
        let missed: MissedWrites? = self.missed
        replica.host.background.run("durable hint", on: loop) {
            do throws(HintRejection) {
                try await store.appendDurably(
                    for: node, created: madeAt, grace: grace, mutation: bytes, on: loop.index)
                stored()
            } catch {
                // The write then times out.
                missed?.note(bytes.span.bytes)
            }
        }
    }

    func noteForeignWrite(_ mutation: RawSpan) -> Bool {
        store.noteForeignWrite(mutation, on: replica.store.loop.index)
    }

    func whenListed(_ mutation: RawSpan, _ listed: @escaping @Sendable () -> Void) {
        guard let table = UUID(mutation) else { return listed() }
        store.coordinated.whenListed(table) { [loop = replica.store.loop] in loop.execute(listed) }
    }

    func missedHere(_ mutation: RawSpan) {
        replica.views?.noteMissed(mutation)
        missed?.note(mutation)
    }

    private func grace(of mutation: RawSpan, atMost seconds: UInt32) -> UInt32 {
        seconds == Hint.repairedRows ? seconds : min(seconds, grace(of: mutation))
    }

    /// Returns the `gc_grace_seconds` of the mutation's table. Hints must not outlive its tombstones.
    private func grace(of mutation: RawSpan) -> UInt32 {
        guard let id = UUID(mutation), let table = replica.store.table(id) else { return 0 }
        return UInt32(clamping: table.definition.options.gcGraceSeconds)
    }
}
