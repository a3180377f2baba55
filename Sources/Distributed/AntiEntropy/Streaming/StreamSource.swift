package import Cluster
package import Coordination
import DataModel
package import Environment
package import Primitives
package import Storage

/// Serves ranges of tables to the nodes that stream from this one.
///
///     streamOpen ─▶ flush, hold the SSTables ─▶ streamFile, streamRows (retried if a response is lost) ─▶ streamClose
///
/// A session only keeps its SSTables readable, and an idle one ends when its lease expires. Sending is throttled.
/// Confined to loop 0, where messages are handled. Methods may be called from anywhere and hop to that loop.
///
/// `Sendable` is unchecked because all mutation happens on loop 0.
package final class StreamSource: @unchecked Sendable {
    let engine: StorageEngine
    let host: Host
    let messenger: any Messenger
    let settings: StreamSettings
    private let appliedEpoch: @Sendable () -> UInt64
    private let isRemote: @Sendable (NodeID) -> Bool
    let truncate: @Sendable (UUID, _ source: NodeID) async throws -> Void
    private let truncations: TruncationTimes?
    private let watermarks: RepairWatermarks?
    private let verifyFailed: @Sendable (_ path: String, StorageError) -> Void

    private var sessions: [UUID: StreamSession] = [:]
    /// The sessions whose SSTables are being captured.
    private var opening: Set<UUID> = []
    /// The paths of the SSTables that are being checked.
    private var verifying: Set<String> = []
    private let localThrottle: ByteThrottle
    private let remoteThrottle: ByteThrottle
    private var isStopped = false
    private var isSweeping = false
    /// Nil unless the rate within the datacenter adapts to the clients.
    private var leastRate: Int?
    private var isPacing: Bool = false
    private var sentByteCount: Int = 0
    private let latencies: Hook<@Sendable () async -> LogHistogram> = Hook()
    /// How often each table has been truncated since startup.
    var truncationCounts: [UUID: Int] = [:]
    /// For each table, the nodes that have fetched it and when.
    var fetchers: [UUID: [NodeID: UInt64]] = [:]
    let hasLeft = Hook<@Sendable (NodeID) -> Bool>()

    private static let sweepInterval: Duration = .seconds(30)
    /// Hashing this many bytes counts as sending one, so the throttle also limits the reads of comparisons.
    private static let hashedBytesPerByte: Int = 16

    /// - Parameters:
    ///   - appliedEpoch: the metadata epoch that this node has fully applied.
    ///   - isRemote: whether a node is in another datacenter.
    ///   - truncate: truncates a local table on behalf of a source that has streamed it here and then truncated it.
    ///   - truncations, watermarks: the state that receivers adopt along with the data.
    ///   - verifyFailed: called when an SSTable that a peer has not accepted is corrupt or cannot be checked.
    package init(
        engine: StorageEngine, host: Host, messenger: any Messenger, settings: StreamSettings = StreamSettings(),
        appliedEpoch: @escaping @Sendable () -> UInt64, isRemote: @escaping @Sendable (NodeID) -> Bool = { _ in false },
        truncate: @escaping @Sendable (UUID, _ source: NodeID) async throws -> Void,
        truncations: TruncationTimes? = nil,
        watermarks: RepairWatermarks? = nil,
        verifyFailed: @escaping @Sendable (_ path: String, StorageError) -> Void = { _, _ in }
    ) {
        self.verifyFailed = verifyFailed
        self.truncations = truncations
        self.watermarks = watermarks
        self.engine = engine
        self.host = host
        self.messenger = messenger
        self.settings = settings
        self.appliedEpoch = appliedEpoch
        self.isRemote = isRemote
        self.truncate = truncate
        self.leastRate = settings.isAdaptive ? settings.bytesPerSecond : nil
        self.localThrottle = ByteThrottle(bytesPerSecond: settings.bytesPerSecond, pacing: .bursty, time: host.time)
        self.remoteThrottle = ByteThrottle(
            bytesPerSecond: settings.interDatacenterBytesPerSecond, pacing: .bursty, time: host.time)
    }

    /// Registers the handlers of the streaming verbs. Called once, before messages arrive.
    package func register() {
        messenger.handle(.streamOpen) { [self] in try await respond($0, open) }
        messenger.handle(.streamFile) { [self] in try await respond($0, piece) }
        messenger.handle(.streamRows) { [self] in try await respond($0, rows) }
        messenger.handle(.streamDeletions) { [self] in try await respond($0, deletions) }
        messenger.handle(.streamSize) { [self] in try await respond($0, size) }
        messenger.handle(.streamLeaves) { [self] in try await respond($0, leaves) }
        messenger.handle(.streamHashes) { [self] in try await respond($0, hashes) }
        messenger.handle(.streamClose) { [self] in try await respond($0, close) }
        messenger.handle(.streamTruncated) { [self] in try await respond($0, handleSourceTruncation) }
    }

    /// Ends all sessions and rejects further requests.
    package func stop() async {
        await host.loops[0].value { [self] in
            isStopped = true
            sessions = [:]
        }
    }

    /// Changes the throttle; 0 for no limit (`nodetool setstreamthroughput`, `setinterdcstreamthroughput`).
    package func setThroughput(bytesPerSecond: Int, interDatacenter: Int, isAdaptive: Bool = false) async {
        await host.loops[0].value { [self] in
            leastRate = isAdaptive ? bytesPerSecond : nil
            localThrottle.restart(bytesPerSecond: bytesPerSecond)
            remoteThrottle.restart(bytesPerSecond: interDatacenter)
        }
    }

    package func throughput() async -> (bytesPerSecond: Int, interDatacenter: Int) {
        await host.loops[0].value { [self] in (localThrottle.bytesPerSecond, remoteThrottle.bytesPerSecond) }
    }

    /// Returns the progress of the outgoing streams.
    package func progress() async -> [StreamProgress] {
        await host.loops[0].value { [self] in
            sessions.values.map(\.progress).sorted {
                ($0.id.high, $0.id.low, $0.peer, $0.table ?? "") < ($1.id.high, $1.id.low, $1.peer, $1.table ?? "")
            }
        }
    }

    /// Runs a handler and converts its errors into rejections for the peer.
    private func respond(
        _ message: IncomingMessage, _ body: (IncomingMessage) async throws -> [UInt8]
    ) async throws -> [UInt8] {
        if isStopped { throw Refusal(code: StreamRefusal.gone, reason: "this node is stopping") }
        do {
            return try await body(message)
        } catch let error as DecodingError {
            throw Refusal(code: StreamRefusal.malformed, reason: "\(error)")
        } catch let error as StorageError {
            throw Refusal(code: StreamRefusal.failed, reason: "\(error)")
        }
    }

    // MARK: Sessions

    private func open(_ message: IncomingMessage) async throws -> [UInt8] {
        let request = try StreamMessages.Open(message.body)
        if let session = sessions[request.session], session.peer == message.sender, session.request == request {
            session.usedAtNanoseconds = host.time.monotonicNanoseconds
            return session.openResponse
        }
        guard appliedEpoch() >= request.epoch else {
            throw Refusal(code: StreamRefusal.behind, reason: "the epoch \(request.epoch) is not applied here yet")
        }
        // A receiver that has crashed must not block others for a whole lease. One that is only slow opens a new session.
        if opening.count + sessions.count >= settings.sessionCount { endSessions(idleFor: settings.retryTimeout / 2) }
        guard sessions[request.session] == nil, opening.count + sessions.count < settings.sessionCount,
            opening.insert(request.session).inserted
        else {
            throw Refusal(code: StreamRefusal.busy, reason: "this node has reached its limit of concurrent streams")
        }
        defer { opening.remove(request.session) }
        let count: Int = truncationCounts[request.table] ?? 0
        // Record the peer before capturing the SSTables, so that a truncation that finishes in the meantime notifies
        // it.
        noteFetcher(message.sender, of: request.table)
        let sourceState = StreamSourceState(
            truncation: truncations?.finished(request.table) ?? 0,
            watermarks: watermarks?.watermarks(request.table, request.ranges) ?? TokenTimeMap())
        let capture: StreamCapture? = try await engine.capture(
            table: request.table, ranges: request.ranges, stripe: request.stripe,
            entireSSTableByteCount: settings.entireSSTableByteCount)
        guard let capture else {
            throw Refusal(code: StreamRefusal.unknownTable, reason: "this node has no table with id \(request.table)")
        }
        guard count == truncationCounts[request.table] ?? 0, !isStopped else {
            throw Refusal(code: StreamRefusal.busy, reason: "the table is being truncated")
        }
        guard capture.incompleteRanges.isEmpty || request.acceptsIncomplete else {
            throw Refusal(
                code: StreamRefusal.incomplete,
                reason:
                    "it has lost data in the requested ranges and has not recovered it yet, or no longer has them; see nodetool status"
            )
        }
        noteFetcher(message.sender, of: request.table)
        let session = StreamSession(
            request, of: message.sender, capture, sourceState, now: host.time.monotonicNanoseconds)
        session.progress.table = await name(of: request.table)
        guard opening.contains(request.session) else {
            throw Refusal(code: StreamRefusal.gone, reason: "it was closed")
        }
        sessions[request.session] = session
        startSweeping()
        return session.openResponse
    }

    private func name(of table: UUID) async -> String? {
        let shard: ShardStore = engine.shards[0]
        return await shard.loop.value { (shard.table(table)?.definition).map { "\($0.keyspace).\($0.name)" } }
    }

    private func session(_ id: UUID, of peer: NodeID) throws(Refusal) -> StreamSession {
        guard let session = sessions[id], session.peer == peer else {
            throw Refusal(code: StreamRefusal.gone, reason: "no such session")
        }
        session.usedAtNanoseconds = host.time.monotonicNanoseconds
        return session
    }

    private func sessionID(in message: IncomingMessage) throws(Refusal) -> UUID {
        let body: [UInt8] = message.body
        guard body.count == 16, let id = UUID(body.span.bytes) else {
            throw Refusal(code: StreamRefusal.malformed, reason: "an invalid session ID")
        }
        return id
    }

    private func close(_ message: IncomingMessage) throws -> [UInt8] {
        let id: UUID = try sessionID(in: message)
        opening.remove(id)
        guard let session = sessions[id], session.peer == message.sender else { return [] }
        sessions[id] = nil
        if let path = session.unacceptedPath { verify(path, of: session.request.table) }
        return []
    }

    /// Verifies an SSTable that a peer has not accepted. Entire SSTables are sent unchecked, so a corrupt one would
    /// otherwise be offered again and again.
    private func verify(_ path: String, of table: UUID) {
        guard verifying.insert(path).inserted else { return }
        host.background.run("verify a streamed SSTable", on: host.loops[0]) { [self] in
            // Storage sets a corrupt SSTable aside. If the check itself fails, the peer's next attempt repeats it.
            do throws(StorageError) {
                for failure in try await engine.verify(table: table, only: path).corruptions {
                    verifyFailed(path, failure)
                }
            } catch { verifyFailed(path, error) }
            await host.loops[0].value { [self] in _ = verifying.remove(path) }
        }
    }

    // MARK: Data

    private func deletions(_ message: IncomingMessage) throws -> [UInt8] {
        StreamMessages.encode(try session(sessionID(in: message), of: message.sender).capture.deletions)
    }

    private func piece(_ message: IncomingMessage) async throws -> [UInt8] {
        let request = try StreamMessages.FilePiece(message.body)
        let session: StreamSession = try session(request.session, of: message.sender)
        let isInterDatacenter: Bool = isRemote(session.peer)
        let limit: Int = (isInterDatacenter ? remoteThrottle : localThrottle).limit(settings.chunkByteCount)
        let bytes: [UInt8] = try await session.piece(request, byteCountLimit: limit)
        try await throttle(bytes.count, isInterDatacenter: isInterDatacenter)
        return bytes
    }

    ///     rows response := byte count of the chunk u32 · its bytes from the requested offset on
    private func rows(_ message: IncomingMessage) async throws -> [UInt8] {
        let request = try StreamMessages.Rows(message.body)
        let session: StreamSession = try session(request.session, of: message.sender)
        let isInterDatacenter: Bool = isRemote(session.peer)
        let lane: StreamLane = try session.lane(request)
        let before: Int = lane.rowCount
        let chunk: [UInt8]
        do {
            chunk = try await lane.chunk(
                request, byteCount: (isInterDatacenter ? remoteThrottle : localThrottle).limit(settings.chunkByteCount))
        } catch let error as StorageError {
            // The position of the lane's cursors is now undefined.
            session.forget(request.lane)
            throw error
        }
        session.progress.rowCount += max(0, lane.rowCount - before)
        let offset = Int(request.offset)
        guard offset <= chunk.count, chunk.count <= StreamMessages.chunkByteCountLimit else {
            throw Refusal(code: StreamRefusal.malformed, reason: "an offset past the end of a chunk")
        }
        // A large row is sent in pieces of a second, so that the throttle never outlasts the request.
        let limit: Int = StreamMessages.responseByteCountLimit
        let count: Int = min(
            chunk.count - offset, 4 * (isInterDatacenter ? remoteThrottle : localThrottle).limit(limit / 4))
        try await throttle(count, isInterDatacenter: isInterDatacenter)
        session.progress.byteCount += count
        var writer = ByteWriter(capacity: 4 + count)
        writer.write(UInt32(truncatingIfNeeded: chunk.count))
        chunk.withUnsafeBytes { writer.write(UnsafeRawBufferPointer(rebasing: $0[offset..<(offset + count)])) }
        return writer.array()
    }

    private func throttle(_ byteCount: Int, isInterDatacenter: Bool) async throws {
        let wait: Duration = try reserve(byteCount, isInterDatacenter: isInterDatacenter)
        if wait > .zero { try await host.time.sleep(for: wait) }
    }

    private func reserve(_ byteCount: Int, isInterDatacenter: Bool) throws(Refusal) -> Duration {
        guard let wait = (isInterDatacenter ? remoteThrottle : localThrottle).reserve(byteCount) else {
            throw Refusal(code: StreamRefusal.busy, reason: "the stream throughput limit is reached")
        }
        if !isInterDatacenter { noteSent(byteCount) }
        return wait
    }

    // MARK: Pacing

    /// Sets the source of the latencies of all client requests that this node has coordinated, in nanoseconds.
    package func watchClients(_ body: @escaping @Sendable () async -> LogHistogram) { latencies.set(body) }

    private func noteSent(_ byteCount: Int) {
        sentByteCount += byteCount
        // Less than this hardly waits at the least rate.
        guard !isPacing, let least = leastRate, sentByteCount > least / 16, let read = latencies.function else {
            return
        }
        isPacing = true
        host.background.run("pace streams", on: host.loops[0]) { [self] in
            var (pacer, idle): (StreamPacer, Duration) = (StreamPacer(leastRate: least, latencies: await read()), .zero)
            while idle < .seconds(5), await host.time.tick(StreamPacer.interval), !isStopped,
                case let present = await read(), leastRate == least
            {
                idle = sentByteCount == 0 ? idle + StreamPacer.interval : .zero
                localThrottle.bytesPerSecond = pacer.nextRate(
                    latencies: present, sentByteCount: exchange(&sentByteCount, with: 0),
                    wallMilliseconds: host.time.wallMicroseconds / 1_000)
            }
            if let leastRate { localThrottle.bytesPerSecond = leastRate }
            isPacing = false
        }
    }

    // MARK: Comparisons

    private func size(_ message: IncomingMessage) async throws -> [UInt8] {
        let session: StreamSession = try session(sessionID(in: message), of: message.sender)
        if let size = session.size { return StreamMessages.encode(size) }
        let size: CaptureSize = try await session.scanning(nil) { try await session.capture.size() }
        session.size = size
        return StreamMessages.encode(size)
    }

    private func leaves(_ message: IncomingMessage) async throws -> [UInt8] {
        let request: StreamMessages.Leaves = try StreamMessages.Leaves(message.body)
        let session: StreamSession = try session(request.session, of: message.sender)
        session.progress.byteCount += message.body.count + request.spans.count
        return await session.capture.matches(request.spans) { session.watermarks.smallest(in: $0) }.map { $0 ? 1 : 0 }
    }

    private func hashes(_ message: IncomingMessage) async throws -> [UInt8] {
        let request: StreamMessages.Hashes = try StreamMessages.Hashes(message.body)
        let session: StreamSession = try session(request.session, of: message.sender)
        let isInterDatacenter: Bool = isRemote(session.peer)
        let page: UnitPage = try await session.scanning(request.lane) {
            try await session.page(request, unitLimit: settings.pageUnitCount)
        }
        let response: [UInt8] = StreamMessages.encode(page, as: request.form)
        // At a low rate, waiting for all of it would outlast the request. Later requests wait for the rest.
        let byteCount: Int = response.count + session.unthrottledByteCount / StreamSource.hashedBytesPerByte
        let wait: Duration = try reserve(byteCount, isInterDatacenter: isInterDatacenter)
        session.unthrottledByteCount = 0
        if wait > .zero { try await host.time.sleep(for: min(wait, settings.requestTimeout / 2)) }
        session.progress.byteCount += message.body.count + response.count
        return response
    }

    // MARK: Leases

    private func startSweeping() {
        guard !isSweeping else { return }
        isSweeping = true
        _ = host.loops[0].schedule(after: StreamSource.sweepInterval) { [weak self] in self?.sweep() }
    }

    private func sweep() {
        isSweeping = false
        endSessions(idleFor: settings.lease)
        if !sessions.isEmpty { startSweeping() }
    }

    private func endSessions(idleFor limit: Duration) {
        let now: UInt64 = host.time.monotonicNanoseconds
        sessions = sessions.filter { .nanoseconds(now - $0.value.usedAtNanoseconds) < limit }
    }

    func endSessions(of table: UUID) {
        sessions = sessions.filter { $0.value.request.table != table }
    }

    private func noteFetcher(_ peer: NodeID, of table: UUID) {
        fetchers[table, default: [:]][peer] = host.time.monotonicNanoseconds
        forgetFetchers()
    }
}
