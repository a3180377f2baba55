import CQL
import DataModel
import Storage

/// What a session waits for. `RequestDispatcher` serves the sessions of each lane in turn.
enum RequestLane: Int, CaseIterable {
    /// A time slice for the hot path.
    case inline
    /// A slot for a small read on the general path.
    case read
    /// Memory and CPU time for a large or long one.
    case largeRead
    /// A task for any other statement.
    case task
    /// Memory for receiving a large request.
    case largeInput
    /// The limits on bytes in flight, before reading resumes.
    case input

    static let withRequests: [RequestLane] = [.inline, .read, .largeRead, .task]

    var bit: UInt8 { 1 << UInt8(rawValue) }
}

/// A request that has not started.
struct QueuedRequest {
    let header: FrameHeader
    let body: [UInt8]
    let arrivedNanoseconds: UInt64
    /// Whether the request was sampled for tracing.
    var isSampled: Bool = false
    /// Whether the hot path has charged it to the rate limits.
    var isCharged: Bool = false
    /// How much of its own timeout it has used on the hot path.
    var spentNanoseconds: UInt64 = 0
    /// Set for a read on the general path.
    var forecast: ReadForecast?
    var changesKeyspace: Bool = false
    /// Whether it is a batch or a write with IN, without conditions.
    var isBatch: Bool = false
    /// Selects the window of a large write.
    var level: Consistency = .one

    /// A request of this size may have many statements or keys, which count only once it runs.
    var isLargeWrite: Bool { forecast == nil && (body.count >= 512 || isBatch) }
}

/// The requests of one session that wait to start, and what decides when they may.
struct RequestQueues {
    /// Indexed by `RequestLane.withRequests`.
    var lanes: InlineArray<4, WaitQueue<QueuedRequest>> = InlineArray(repeating: WaitQueue(isPatient: true))
    /// A bit for each lane in which the dispatcher lists the session.
    var listedLanes: UInt8 = 0
    /// How long the client has been slow to receive responses. That time does not count as waiting for the node.
    var excusedNanoseconds: UInt64 = 0
    /// The number of forwarded reads for which a shard has had no time.
    var postponedCount: Int = 0
    /// Whether a request of the current socket read has been refused.
    var hasRefused: Bool = false
    /// When a session with full priority next reports that it is active.
    var nextPriorityCheck: UInt64 = 0
    var runningTaskCount: Int = 0
    var runningReadCount: Int = 0
    /// Includes permits that have been released.
    var largeReads: [ReadPermit] = []
    /// Whether a USE has not finished. It waits for the statements before it, and those after it wait for it.
    var isChangingKeyspace: Bool = false

    /// Replaces the queues by empty ones.
    mutating func reset(isPatient: Bool = true) { lanes = InlineArray(repeating: WaitQueue(isPatient: isPatient)) }

    var isEmpty: Bool { lanes.indices.allSatisfy { lanes[$0].isEmpty } }

    var hasReads: Bool { !lanes[RequestLane.read.rawValue].isEmpty || !lanes[RequestLane.largeRead.rawValue].isEmpty }
}

/// The memory that a connection holds beyond its buffers.
struct ConnectionMemory {
    /// The size that each buffer may keep.
    var bufferByteCount: Int = 4_096
    /// The unsent bytes that count toward the memory for reads.
    var unsentByteCount: Int = 0
    /// For how long none of them have been sent.
    var stalledNanoseconds: UInt64 = 0
    /// The size of the large request that is being received, how much of that is reserved, and for how long.
    var awaitedByteCount: Int = 0
    var reservedByteCount: Int = 0
    var reservedNanoseconds: UInt64 = 0
    /// The session's request count when it began to await that request.
    var awaitedRequest: Int64 = 0
    /// Whether the dispatcher inspects the session periodically.
    var isWatched: Bool = false
}
