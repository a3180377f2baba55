/// Generates the logical clock of this node's counter shards. Values strictly increase, even if the wall clock jumps or
/// a power failure loses commit log records. Of two counts from one node, replicas keep the one with the greater clock.
///
///     clock := process generation (32 bits) · sequence number (31 bits)
///
/// The generation increases at each start and is durable before the first count. A sequence that overflows runs into
/// the next second's generation, which no earlier process can have had. Older stored counts use microseconds since
/// 1970, which are smaller.
struct CounterClock: Sendable {
    private var last: Int64

    init(generation: Int32) {
        self.last = Int64(max(0, generation)) << 31
    }

    mutating func next() -> Int64 {
        last &+= 1
        return last
    }
}
