import DataModel
import Primitives

/// The value of a Cassandra counter cell: a header that lists the global and local shards, then one shard per node.
///
///     count i16 · (index i16)* · (node (16) · clock i64 · count i64)*        a negative index marks a global shard
///
/// Cassandra 2.1 and later write global shards, but keep the local and remote (unlisted) ones of earlier versions.
/// SSTables of early Cassandra 3 releases also have local shards in compact tables without clustering columns. A
/// negative count means that the local shards were streamed from another node and are now remote.
struct CassandraCounter {
    /// The value as a `CounterContext`.
    let context: [UInt8]
    /// Whether the highest clock of each shard wins, as in Martlet. Cassandra instead sums local shards, and prefers a
    /// remote shard with a negative clock.
    let mergesByClock: Bool

    init(_ bytes: RawSpan) throws(InvalidValue) {
        var shards: [[UInt8]] = []
        var hasLocalShard: Bool = false
        do throws(DecodingError) {
            var reader = ByteReader(bytes)
            let count = Int(Int16(bitPattern: try reader.readUInt16()))
            for _ in 0..<abs(count) {
                if Int16(bitPattern: try reader.readUInt16()) >= 0, count > 0 { hasLocalShard = true }
            }
            while !reader.isAtEnd { shards.append(try reader.readArray(CounterContext.shardByteCount)) }
        } catch { throw InvalidValue("an invalid counter: \(error)") }
        // ScyllaDB writes these formats too, and may order the nodes differently.
        shards.sort { ByteOrder.precedes($0, $1) }
        guard zip(shards, shards.dropFirst()).allSatisfy({ $0[..<16] != $1[..<16] }) else {
            throw InvalidValue("a counter with two shards of one node")
        }
        self.context = Array(shards.joined())
        self.mergesByClock = !hasLocalShard && shards.allSatisfy { $0[16] < 0x80 }
    }
}
