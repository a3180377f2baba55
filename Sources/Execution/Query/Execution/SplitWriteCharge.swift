import DataModel

/// Counts a logged batch of the hot path, or one with view updates, in `WriteMemory` from the moment that its session accepts it.
///
/// The batch runs later and on another shard. If it counted only then, sessions would accept a whole burst first.
final class SplitWriteCharge: Sendable {
    private let memory: WriteMemory
    let charge: WriteMemory.Charge

    /// Returns nil if the batch must wait in a queue of the general path.
    init?(_ workItems: [PartitionWork], _ level: Consistency, _ writer: ShardWriter) {
        let memory: WriteMemory = writer.group.writeMemory
        guard writer.admitsLargeWrite(at: level),
            let counted = try? memory.take(WriteMemory.byteCount(of: workItems), limit: writer.writeMemoryLimit)
        else { return nil }
        self.memory = memory
        self.charge = writer.makeCharge(counted, at: level, isTimed: true)
    }

    deinit { memory.release(charge) }
}
