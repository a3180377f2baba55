package import CQL
package import Driver

/// One pipelined connection of a worker, with the state of its in-flight requests.
///
/// `Sendable` is unchecked because it is accessed only on the connection's event loop.
package final class LoadLane: ResponseHandler, @unchecked Sendable {
    struct Slot {
        var sinceNanoseconds: UInt64 = 0
        var seed = RequestSeed()
        var operation: Int = 0
        var statement: Int = 0
        /// The operation to which the latency is attributed; it differs from `operation` for a follow-up request.
        var initialOperation: Int = 0
        var loadNumber: Int = 0
        /// The rows written. For a read, the response gives the count.
        var rows: Int = 1
        var partitions: Int = 1
        /// The number of batch rows sent so far, if more follow in another batch.
        var rest: Int?
    }

    /// Replaced on reconnection.
    package private(set) var pipeline: PipelinedConnection
    /// The index of the connected target.
    package private(set) var target: Int
    private var slots: [Slot] = []
    /// The minimum versions that reads must see: one for each column of each slot.
    private(set) var minimumVersions: [Int64] = []
    /// Whether the connection has closed.
    package private(set) var isBroken = false
    /// Set until the connection is closed deliberately. Not weak, which would slow down every use of the worker.
    package var worker: LoadWorker?
    /// The connection's shard; nil until the node has reported it, or if it was not requested.
    package private(set) var shard: ConnectionShard?
    private let wantsShard: Bool
    private var optionsStream: Int16?

    package init(_ pipeline: PipelinedConnection, target: Int, wantsShard: Bool) {
        self.pipeline = pipeline
        self.target = target
        self.wantsShard = wantsShard
        requestShard()
    }

    /// Replaces a closed connection.
    package func adopt(_ other: PipelinedConnection, target: Int) {
        pipeline = other
        self.target = target
        isBroken = false
        requestShard()
    }

    private func requestShard() {
        shard = nil
        optionsStream = wantsShard ? pipeline.send(.options) { _, _ in } : nil
    }

    package var awaitsShard: Bool { optionsStream != nil && !isBroken }

    var inFlightCount: Int { isBroken ? 0 : pipeline.inFlightCount }

    func note(_ slot: Slot, on stream: Int16) {
        let index = Int(stream)
        while slots.count <= index { slots.append(Slot()) }
        slots[index] = slot
    }

    func noteExpectations(_ checker: RowChecker, of row: UInt64, on stream: Int16) {
        let start: Int = Int(stream) * checker.columnCount
        while minimumVersions.count < start + checker.columnCount { minimumVersions.append(0) }
        checker.expectations(of: row, into: &minimumVersions, at: start)
    }

    // MARK: ResponseHandler

    package func completed(_ stream: Int16, _ envelope: Envelope) {
        if stream == optionsStream { return handleSupported(envelope) }
        let index = Int(stream)
        guard index < slots.count else { return }
        worker?.completed(slots[index], stream, envelope, on: self)
    }

    private func handleSupported(_ envelope: Envelope) {
        optionsStream = nil
        if case .supported(let options)? = try? Response.decode(envelope.header, envelope.body.bytes).response {
            shard = ConnectionShard(options)
        }
        // The OPTIONS request occupied an in-flight slot, which is now free.
        worker?.proceed()
    }

    package func receiveCompleted() {
        worker?.flush(besides: self)
    }

    package func closed(_ error: ClientError) {
        let count: Int = pipeline.inFlightCount
        isBroken = true
        worker?.lost(self, error, requestCount: count)
    }
}
