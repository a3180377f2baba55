import Synchronization

/// Counts a logged batch of the hot path, or one with view updates, in `WriteMemory` from the moment that its session accepts it.
///
/// The batch runs later and on another shard. If it counted only then, sessions would accept a whole burst first.
final class SplitWriteCharge: Sendable {
    /// Small batches count no bytes, so their number is limited too.
    private static var countPerShard: Int { 512 }

    private let memory: WriteMemory
    let charge: WriteMemory.Charge

    /// Returns nil if the batch must wait in a queue of the general path.
    init?(_ workItems: [PartitionWork], _ writer: ShardWriter) {
        let memory: WriteMemory = writer.group.writeMemory
        let countLimit: Int = SplitWriteCharge.countPerShard * writer.group.executors.count
        guard memory.isWindowOpen, memory.splitWriteCount.load(ordering: .relaxed) < countLimit,
            let counted = try? memory.take(WriteMemory.byteCount(of: workItems), limit: writer.writeMemoryLimit)
        else { return nil }
        memory.splitWriteCount.add(1, ordering: .relaxed)
        self.memory = memory
        self.charge = writer.makeCharge(counted, isTimed: true)
    }

    deinit {
        memory.release(charge.byteCount)
        memory.splitWriteCount.subtract(1, ordering: .relaxed)
    }
}
