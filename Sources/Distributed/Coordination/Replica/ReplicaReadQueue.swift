import Cluster
import DataModel
package import Environment
package import Storage

/// The permit and the deadline of a read on a replica.
package struct ReplicaAdmission: Sendable {
    package let permit: ReadPermit
    let deadline: UInt64
    let time: any TimeSource

    package init(permit: ReadPermit, deadline: UInt64, time: any TimeSource) {
        (self.permit, self.deadline, self.time) = (permit, deadline, time)
    }

    /// Counts memory, and waits until the read may take more.
    func use(_ byteCount: Int) async throws(StorageError) {
        if permit.use(byteCount) { _ = await permit.waitForMemory(until: deadline) }
        try checkDeadline()
    }

    package func expect(_ byteCount: Int) async throws(StorageError) {
        guard await permit.expect(byteCount, until: deadline) else { throw .overloaded }
    }

    func checkDeadline() throws(StorageError) {
        if time.monotonicNanoseconds >= deadline { throw .overloaded }
    }
}

/// Starts the reads of other coordinators in order, as memory allows, and drops those whose deadline passes first.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class ReplicaReadQueue: @unchecked Sendable {
    typealias Read = @Sendable (ReplicaAdmission) async -> Void

    /// Reads of low priority wait for their turns while they hold memory, so only a few may run.
    private struct Lane {
        let runningLimit: Int
        var runningCount: Int = 0
        var waiting: ArraySlice<(shares: Int, reply: ReplyAddress, read: Read)> = []
    }

    private let messages: ShardMessages
    private let replica: ReplicaShard
    private var lanes: [Lane] = [Lane(runningLimit: 256), Lane(runningLimit: 8)]
    private var isPolling: Bool = false

    private static let waitingLimit: Int = 8_192

    init(_ messages: ShardMessages, _ replica: ReplicaShard) {
        (self.messages, self.replica) = (messages, replica)
    }

    /// Whether a read with full priority would start at once.
    var hasCapacity: Bool { lanes[0].waiting.isEmpty && mayStart(in: 0) }

    func run(shares: Int, _ reply: ReplyAddress, _ read: @escaping Read) {
        let lane: Int = shares < ServiceLevel.fullShares ? 1 : 0
        guard lanes[lane].waiting.count < ReplicaReadQueue.waitingLimit else {
            return messages.fail(
                reply, code: TransportFailure.overloaded, reason: "This node has too many reads waiting for memory")
        }
        lanes[lane].waiting.append((shares, reply, read))
        startReads()
    }

    private func mayStart(in lane: Int) -> Bool {
        lanes[lane].runningCount < lanes[lane].runningLimit && replica.store.reads.replicas.hasSmallSlot()
    }

    private func startReads() {
        let (reads, time): (ReadScheduler, any TimeSource) = (replica.store.reads, replica.host.time)
        for lane in lanes.indices {
            while mayStart(in: lane), let (shares, reply, read) = lanes[lane].waiting.popFirst() {
                guard time.monotonicNanoseconds < reply.deadlineNanoseconds else { continue }
                let permit: ReadPermit = ReadPermit(reads, reads.replicas, shares: shares)
                lanes[lane].runningCount += 1
                replica.host.background.run("read as a replica", on: replica.store.loop) { [self] in
                    await read(ReplicaAdmission(permit: permit, deadline: reply.deadlineNanoseconds, time: time))
                    permit.release()
                    lanes[lane].runningCount -= 1
                    startReads()
                }
            }
            // A slice retains the elements that were removed from it.
            if lanes[lane].waiting.isEmpty { lanes[lane].waiting = [] }
        }
        // Other shards free memory without a notification.
        guard !isPolling, lanes.contains(where: { !$0.waiting.isEmpty }) else { return }
        isPolling = true
        _ = replica.store.loop.schedule(after: .milliseconds(2)) { [self] in
            isPolling = false
            startReads()
        }
    }
}
