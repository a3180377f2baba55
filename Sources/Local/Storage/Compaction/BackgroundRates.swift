import Environment
import Synchronization

/// The rates of a node's compaction and repair. Unless the operator has set them, they follow what the shards need.
///
/// Whatever the rate, a shard gives background work at most half of its time while requests are waiting.
package final class BackgroundRates: Sendable {
    private struct State {
        var options: StorageOptions
        var compactionDemands: [Int: Int] = [:]
        var rawByteCounts: [Int: Int] = [:]
    }

    let compaction: ByteThrottle
    let hashes: ByteThrottle
    private let state: Mutex<State>

    init(_ options: StorageOptions, _ time: any TimeSource) {
        compaction = ByteThrottle(bytesPerSecond: options.compactionByteCountPerSecond, pacing: .steady, time: time)
        hashes = ByteThrottle(bytesPerSecond: options.hashByteCountPerSecond, pacing: .steady, time: time)
        state = Mutex(State(options: options))
    }

    /// 0 for no limit.
    package var compactionBytesPerSecond: Int { compaction.bytesPerSecond }

    package func configure(_ options: StorageOptions) { update { $0.options = options } }

    /// Records a shard's need for compaction: enough to rewrite new data six times, and to clear its backlog in ten minutes.
    /// That doubles with every four overlapping SSTables beyond eight, so that it rises long before writes are throttled.
    func reportCompaction(of shard: Int, backlogByteCount: Int, writtenBytesPerSecond: Int, depth: Int) {
        update {
            $0.compactionDemands[shard] =
                (backlogByteCount / 600 + 6 * writtenBytesPerSecond) << min(8, max(0, depth - 5) / 4)
        }
    }

    /// Records the uncompressed size of a shard's data.
    func reportData(of shard: Int, rawByteCount: Int) { update { $0.rawByteCounts[shard] = rawByteCount } }

    func setCompactionRate(_ bytesPerSecond: Int) {
        update { ($0.options.compactionByteCountPerSecond, $0.options.adaptsCompactionRate) = (bytesPerSecond, false) }
    }

    func setHashRate(_ bytesPerSecond: Int) {
        update { ($0.options.hashByteCountPerSecond, $0.options.repairWindowSeconds) = (bytesPerSecond, nil) }
    }

    private func update(_ change: (inout State) -> Void) {
        state.withLock { state in
            change(&state)
            let demand: Int = state.options.adaptsCompactionRate ? state.compactionDemands.values.reduce(0, +) : 0
            compaction.bytesPerSecond = max(state.options.compactionByteCountPerSecond, demand)
            // A third of the window leaves time to compare rows, and for replicas to wait for each other.
            let rawByteCount: Int = state.rawByteCounts.values.reduce(0, +)
            hashes.bytesPerSecond = max(
                state.options.hashByteCountPerSecond,
                state.options.repairWindowSeconds.map { rawByteCount / max(1, $0 / 3) } ?? 0)
        }
    }
}

extension StorageEngine {
    package var rates: BackgroundRates { shards[0].rates }
}
