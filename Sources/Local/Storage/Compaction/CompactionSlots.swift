/// Decides how many compactions of which sizes a shard runs at once, so that small ones never wait for large ones.
struct CompactionSlots {
    /// The maximum number of concurrent compactions of at least each size.
    static let limits: [(byteCount: Int, count: Int)] = [(0, 4), (16 << 20, 3), (256 << 20, 2), (4 << 30, 1)]

    /// The input sizes of the running compactions.
    let running: [Int]
    /// The shard's memory for background work.
    let backgroundByteCount: Int

    /// Whether another compaction of this size may start.
    func admits(_ byteCount: Int) -> Bool {
        // A compaction has about 2 MiB of buffers. A small one always gets a slot beside a large one.
        let affordableCount: Int = max(3, backgroundByteCount >> 21)
        if byteCount >= 16 << 20, running.count(where: { $0 >= 16 << 20 }) >= affordableCount - 1 { return false }
        return running.count < affordableCount
            && CompactionSlots.limits.allSatisfy { limit in
                byteCount < limit.byteCount || running.count { $0 >= limit.byteCount } < limit.count
            }
    }
}
