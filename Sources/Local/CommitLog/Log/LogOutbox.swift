import Primitives
import Synchronization

/// Passes a shard's records to the writer. Buffers are swapped and reused, so it does not allocate.
///
/// `Sendable` is unchecked because only the writer uses `dequeued`, and the lock protects everything else.
final class LogOutbox: @unchecked Sendable {
    /// Consecutive records of one shard, encoded as in a chunk.
    struct RecordBatch: ~Copyable {
        var bytes = ByteWriter(capacity: 4_096)
        var count = 0
        var first: LogPosition = .start
        var tables: [(table: UUID, last: LogPosition)] = []

        /// The space that the chunk occupies in a segment.
        var extent: Int { LogFormat.rounded(ChunkHeader.byteCount &+ bytes.count, to: LogFormat.chunkAlignment) }

        fileprivate mutating func removeAll() {
            bytes.removeAll(keepingAtMost: 256 << 10)
            count = 0
            tables.removeAll(keepingCapacity: true)
        }
    }

    let limit: Int
    /// The records that the writer dequeued last.
    private(set) var dequeued = RecordBatch()
    private let lock = Mutex<Void>(())
    private var waiting = RecordBatch()
    private var isInFlight = false
    private let durableValue = Atomic<UInt64>(0)

    init(limit: Int) {
        self.limit = limit
    }

    /// The position of the last durable record.
    var durable: LogPosition { LogPosition(durableValue.load(ordering: .acquiring)) }

    /// Whether any records are pending or in flight.
    var isBusy: Bool { lock.withLock { _ in isInFlight || waiting.count > 0 } }

    /// Moves all of `records` into the outbox. Returns false and moves nothing if that would exceed the limit.
    func add(
        _ records: inout ByteWriter, count: Int, first: LogPosition, tables: [(table: UUID, last: LogPosition)]
    ) -> Bool {
        lock.withLock { _ in
            if waiting.count == 0 {
                swap(&waiting.bytes, &records)
                waiting.first = first
            } else {
                guard waiting.bytes.count + records.count <= limit else { return false }
                waiting.bytes.write(records.span)
            }
            waiting.count += count
            for entry in tables {
                if waiting.tables.last?.table == entry.table { waiting.tables.removeLast() }
                waiting.tables.append(entry)
            }
            records.removeAll(keepingAtMost: 256 << 10)
            return true
        }
    }

    /// Moves the pending records to `dequeued`. Returns false if there are none or they exceed `byteLimit`.
    func dequeue(within byteLimit: Int) -> Bool {
        lock.withLock { _ in
            guard waiting.count > 0, waiting.extent <= byteLimit else { return false }
            dequeued.removeAll()
            swap(&dequeued, &waiting)
            isInFlight = true
            return true
        }
    }

    /// Marks the `dequeued` records as durable.
    func markDurable() {
        durableValue.store(dequeued.first.value &+ UInt64(dequeued.count) &- 1, ordering: .releasing)
        lock.withLock { _ in isInFlight = false }
    }

    /// Discards the records that are not yet durable.
    func drop() {
        lock.withLock { _ in
            waiting.removeAll()
            isInFlight = false
        }
    }
}
