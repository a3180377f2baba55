import CQL
import Cluster
import Coordination
import DataModel
import Environment
public import Storage

/// Runs one shard's simple statements as synchronous steps, without a task (docs/decisions/execution.md).
///
/// `Sendable` is unchecked because it is confined to its event loop.
public final class HotPath: @unchecked Sendable {
    let index: Int
    let loop: any Loop
    let host: Host
    let time: any TimeSource
    let store: ShardStore
    let slices: ShardSlices
    let node: NodeContext
    let coordination: ShardCoordination
    let replica: ReplicaShard
    let dataClock: DataClock
    let configuration: ShardConfiguration
    let writer: ShardWriter
    /// Reused between requests, so that they allocate nothing.
    let buffers: FastBuffers
    var timestampLimit: TimestampLimit
    /// The latest timestamps that it has assigned, indexed by the low bits of the partition's token.
    var latestTimestamps = InlineArray<64, Int64>(repeating: 0)
    /// Decides whether to split the next batch.
    var batchSplits = PageForecast()
    /// The number of writes that continue as tasks, and of logged batches.
    package internal(set) var writeTaskCount: Int = 0
    /// The number of conditional writes that are being decided.
    var conditionalCount: Int = 0
    /// The cost, in cursor steps, of the current group of requests.
    @usableFromInline var turnStepCount: Int = 0
    /// The configured timeouts.
    package private(set) var readTimeoutMilliseconds: UInt32 = 0
    private var writeTimeoutMilliseconds: UInt32 = 0

    init(
        host: Host, node: NodeContext, coordination: ShardCoordination, configuration: ShardConfiguration,
        writer: ShardWriter, identifiers: TimeUUIDSource
    ) {
        (self.host, self.node, self.coordination) = (host, node, coordination)
        (self.configuration, self.writer) = (configuration, writer)
        self.replica = coordination.replica
        self.store = coordination.replica.store
        (self.index, self.loop, self.slices) = (store.index, store.loop, store.slices)
        (self.time, self.dataClock) = (host.time, coordination.view.clock.data)
        self.buffers = FastBuffers(identifiers)
        self.timestampLimit = TimestampLimit(node.limits.guardrails)
        configure(configuration.timeouts)
    }

    func configure(_ timeouts: RequestTimeouts) {
        readTimeoutMilliseconds = UInt32(clamping: timeouts.read.clampedNanoseconds / 1_000_000)
        writeTimeoutMilliseconds = UInt32(clamping: timeouts.write.clampedNanoseconds / 1_000_000)
    }

    /// Called when a group of requests that arrived together starts to run.
    @inlinable
    package func beginTurn() { turnStepCount = 0 }

    /// Whether the group's requests have taken about a millisecond, so that its remaining requests must wait.
    @inlinable
    package var isTurnOver: Bool { turnStepCount >= ReadCursor.stepsPerYield }

    /// Whether so many requests are waiting that further ones should stay in their sessions' queues.
    package var isCongested: Bool {
        writeTaskCount > 1_024 || store.loader.activeCount > 256
            || coordination.rowReads.activeCount &+ coordination.writes.activeCount > 8_192
    }

    // MARK: Timeouts

    @inline(__always)
    func readMilliseconds(for request: borrowing FastRequest) -> UInt32 {
        request.hasDeadline ? remainingMilliseconds(of: request) : readTimeoutMilliseconds
    }

    @inline(__always)
    func writeMilliseconds(for request: borrowing FastRequest) -> UInt32 {
        request.hasDeadline ? remainingMilliseconds(of: request) : writeTimeoutMilliseconds
    }

    /// Returns the time that a request with a timeout of its own has left, which is at least 1. Returns 0 for any other.
    @inline(never)
    package func remainingMilliseconds(of request: borrowing FastRequest) -> UInt32 {
        guard request.hasDeadline else { return 0 }
        let now: UInt64 = time.monotonicNanoseconds
        guard now < request.deadlineNanoseconds else { return 1 }
        return UInt32(clamping: (request.deadlineNanoseconds - now - 1) / 1_000_000 + 1)
    }

    /// Returns the value of USING TIMEOUT in nanoseconds, or `fallback` if there is none. Returns nil if it is invalid.
    package func timeoutNanoseconds(of statement: FastStatement, _ request: FastRequest, or fallback: UInt64) -> UInt64?
    {
        switch statement.timeout {
        case nil: return fallback
        case .constant(let nanoseconds)?: return nanoseconds
        case .marker(let index)?:
            guard (try? buffers.locateBoundValues(request, statement)) != nil else { return nil }
            if buffers.value(index).isUnset { return fallback }
            return try? buffers.withBytes(of: .marker(index)) { bytes throws(CQLError) in
                try RequestedTimeout.nanoseconds(bytes)
            }
        }
    }
}
