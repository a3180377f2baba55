import Environment
import Primitives

/// The background work of one shard, and the order in which it stops.
///
/// The parts refer to the shard as `unowned`, so each task that they start must capture the shard strongly. Timers go through
/// `ShardStore.schedule`, which skips the job once the shard is gone.
final class ShardMaintenance {
    let flusher: MemtableFlusher
    let disk: DiskBackpressure
    let compactor: Compactor
    let scheduler: CompactionScheduler
    let indexBuilder: SecondaryIndexBuilder
    let hashSaver: HashTreeSaver
    let corruption: CorruptionHandler
    let tasks: TaskSet

    init(_ shard: ShardStore) {
        self.flusher = MemtableFlusher(shard)
        self.disk = DiskBackpressure(shard)
        self.compactor = Compactor(shard)
        self.scheduler = CompactionScheduler(shard)
        self.indexBuilder = SecondaryIndexBuilder(shard)
        self.hashSaver = HashTreeSaver(shard)
        self.corruption = CorruptionHandler(shard)
        self.tasks = TaskSet(shard.host)
    }

    /// Flushes all memtables, as far as the disk allows, and waits for the background tasks. The shard must already be
    /// closed.
    func stop() async {
        scheduler.cancelAll()
        // If this fails, the unflushed data is still in the commit log.
        try? await flusher.flushAll()
        await flusher.waitUntilStopped()
        await tasks.stop()
        await scheduler.waitUntilStopped()
        await hashSaver.stop()
    }
}
