package import Cluster
package import Environment
package import Primitives
import Storage

/// Delivers hints to replicas that are up, oldest file first. While this node is leaving, it also hands the hints for
/// replicas that are down to its successor.
///
/// Each replica has at most one session, which keeps a window of bytes in flight and obeys the throttle. Delivery is at
/// least once: a file is deleted when all of it is acknowledged, and an interrupted session later resumes after the
/// last acknowledged batch. Missing sessions start after each flush of the store and whenever a replica comes up.
///
/// Methods may be called from anywhere and hop to loop 0. `Sendable` is unchecked because all state changes on loop 0.
package final class HintDelivery: @unchecked Sendable {
    /// Totals since startup.
    package struct Counters: Hashable, Sendable {
        package var delivered = 0
        package var failedBatches = 0
        package var timedOutBatches = 0
        package var expired = 0
        package var droppedTableHints = 0
        /// Hints created before their table was truncated.
        package var truncatedTableHints = 0
        /// Hints that the replica rejected as invalid mutations.
        package var malformed = 0
        package var corrupt = 0

        package init() {}
    }

    private static let windowByteCount = 256 << 10
    /// The number of delivered bytes between two updates of the progress file.
    private static let progressIntervalByteCount = 1 << 20

    private let store: HintStore
    private let messenger: any Messenger
    private let liveness: Liveness
    private let time: any TimeSource
    private let background: any Background
    private let loop: any Loop
    private let tableExists: @Sendable (UUID) -> Bool
    private let truncatedAt: @Sendable (UUID) -> Int64?
    private let ticket: @Sendable (UUID) -> WriteTicket?
    private let missed: MissedWrites?
    private let clock: DataClock?

    /// By the ID of the replica.
    private let sessions: TaskSet
    private var isRunning = false
    private var isPaused = false
    /// The node that takes over the hints for replicas that are down.
    private var successor: NodeID?
    /// The members, and the node that gets the hints of all other nodes.
    private var redirection: (members: Set<NodeID>, local: NodeID)?
    private let throttle: ByteThrottle
    private var otherNodeCount = 1
    private var counters = Counters()

    /// - Parameters:
    ///   - tableExists: whether a table still exists; called on loop 0.
    ///   - truncatedAt: when a table was last truncated, by the clock that dates hints.
    ///   - ticket: the current ticket of a table, which the replica checks hints against; called on loop 0.
    ///   - missed: notified of expired hints.
    package init(
        store: HintStore, host: Host, messenger: any Messenger, liveness: Liveness,
        tableExists: @escaping @Sendable (UUID) -> Bool,
        truncatedAt: @escaping @Sendable (UUID) -> Int64? = { _ in nil },
        ticket: @escaping @Sendable (UUID) -> WriteTicket? = { _ in nil }, missed: MissedWrites? = nil,
        clock: DataClock? = nil
    ) {
        self.clock = clock
        self.store = store
        self.missed = missed
        self.messenger = messenger
        self.liveness = liveness
        self.time = host.time
        (self.background, self.sessions) = (host.background, TaskSet(host))
        self.loop = host.loops[0]
        self.tableExists = tableExists
        self.truncatedAt = truncatedAt
        self.ticket = ticket
        self.throttle = ByteThrottle(
            bytesPerSecond: store.options.throttleBytesPerSecond, pacing: .sendFirst, time: host.time)
    }

    /// Starts delivering to replicas that are up now or come up later. Call once.
    package func start() async {
        await loop.value { [self] in
            isRunning = true
            liveness.listen { [weak self] id, isUp in self?.livenessChanged(id, isUp) }
            store.flushed = { [weak self] in self?.startSessions() }
            startSessions()
        }
    }

    /// Stops all sessions. Each waits for its batches in flight.
    package func stop() async {
        await loop.value { [self] in isRunning = false }
        await sessions.stop()
    }

    // MARK: Settings and statistics

    /// Implements `nodetool pausehandoff`.
    package func pause() async {
        await loop.value { [self] in isPaused = true }
    }

    /// Implements `nodetool resumehandoff`.
    package func resume() async {
        await loop.value { [self] in
            isPaused = false
            startSessions()
        }
    }

    package func isDeliveryPaused() async -> Bool {
        await loop.value { [self] in isPaused }
    }

    /// Sets the node that takes over the hints for replicas that are down, because this node is about to leave. The
    /// successor stores them for those replicas (`HintTransfer`).
    package func leave(to successor: NodeID?) async {
        await loop.value { [self] in
            self.successor = successor
            startSessions()
        }
    }

    /// Delivers the hints for all nodes but `members` to this one, which forwards them to the present replicas.
    package func redirect(allExcept members: Set<NodeID>, to local: NodeID) async {
        await loop.value { [self] in redirection = (members, local) }
        await store.flush()
    }

    private func redirect(of id: NodeID) -> NodeID? {
        redirection?.members.contains(id) == false ? redirection?.local : nil
    }

    /// Implements `nodetool sethintedhandoffthrottlekb`; 0 means no limit.
    package func setThrottle(bytesPerSecond: Int) async {
        await loop.value { [self] in throttle.bytesPerSecond = bytesPerSecond }
    }

    /// Sets how many nodes may be delivering to the same replica. The throttle is divided among them.
    package func setOtherNodeCount(_ count: Int) async {
        await loop.value { [self] in otherNodeCount = max(1, count) }
    }

    package func currentCounters() async -> Counters {
        await loop.value { [self] in counters }
    }

    // MARK: Sessions

    private func livenessChanged(_ id: NodeID, _ isUp: Bool) {
        store.note(id, isUp: isUp)
        if isUp { startSessions() }
    }

    /// Starts a session for each replica that is up, has hint files and has no session yet.
    private func startSessions() {
        for replicaFiles in store.sortedReplicaFiles where !replicaFiles.files.isEmpty {
            let id: NodeID = replicaFiles.target.id
            guard sessions.job("\(id)") == nil, mayDeliver(to: id) else { continue }
            sessions.startJob("hint delivery", of: "\(id)", key: "\(id)") { [self] job in
                let total: Int = replicaFiles.files.reduce(0) { $0 + $1.byteCount - $1.deliveredOffset }
                job.measure { [self] in
                    await loop.value {
                        (max(0, total - replicaFiles.files.reduce(0) { $0 + $1.byteCount - $1.deliveredOffset }), total)
                    }
                }
                await deliverAll(replicaFiles)
            }
        }
    }

    private func mayDeliver(to id: NodeID) -> Bool { receiver(of: id) != nil }

    /// Returns the node to which a replica's hints should be sent now, or nil if there is none.
    private func receiver(of id: NodeID) -> NodeID? {
        guard isRunning else { return nil }
        if let redirected = redirect(of: id) { return redirected }
        if !isPaused, liveness.isAlive(id) { return id }
        // A pause does not hold back a leaving node's hints, not even those for the successor itself.
        guard let successor, liveness.isAlive(successor) else { return nil }
        return successor
    }

    private func deliverAll(_ replicaFiles: ReplicaHintFiles) async {
        var former: HintFileName?
        var windowByteCount: Int = HintSendWindow.smallestByteCount
        while mayDeliver(to: replicaFiles.target.id) {
            await store.gate.enter()
            let next: HintFile? = await replicaFiles.nextFile(after: former)
            store.gate.leave()
            guard let file = next else { return }
            former = file.name
            switch await deliver(file, of: replicaFiles, &windowByteCount) {
            case .delivered:
                await store.gate.enter()
                await replicaFiles.remove(file.name)
                store.gate.leave()
            case .unreadable: continue  // retried by a later session
            case .interrupted: return
            }
        }
    }

    private enum Outcome {
        case delivered
        case interrupted
        case unreadable
    }

    /// Delivers one file, resuming where the last session stopped.
    private func deliver(_ file: HintFile, of replicaFiles: ReplicaHintFiles, _ windowByteCount: inout Int) async
        -> Outcome
    {
        let path: String = replicaFiles.path(file.name.name)
        do throws(DiskError) {
            let opened = try await store.disk.open(path, .read)
            let outcome: Outcome
            do throws(DiskError) {
                outcome = try await deliver(file, from: opened, of: replicaFiles, &windowByteCount)
            } catch {
                await opened.close()
                throw error
            }
            await opened.close()
            return outcome
        } catch {
            if case .notFound = error {
                // `truncatehints` removes files too.
                if replicaFiles.has(file.name) {
                    store.report(.missing(path: path, byteCount: 0, expected: file.byteCount))
                }
                return .delivered
            }
            store.report(.failed(path: path, reason: "\(error)"))
            return .unreadable
        }
    }

    private func deliver(
        _ file: HintFile, from opened: any DiskFile, of replicaFiles: ReplicaHintFiles, _ windowByteCount: inout Int
    ) async throws(DiskError) -> Outcome {
        var reader = HintFileReader(salt: file.head.salt, offset: file.deliveredOffset)
        if let key = file.head.key {
            guard store.keys?.has(key) == true else {
                throw MissingKey(key).failure(of: replicaFiles.path(file.name.name))
            }
            reader.opener = RecordOpener(store.keys, for: HintRecord.keyPurpose)
        }
        var sendWindow = HintSendWindow(
            replicaFiles: replicaFiles, file: file.name,
            progressIntervalByteCount: HintDelivery.progressIntervalByteCount, windowByteCount: windowByteCount)
        defer { windowByteCount = sendWindow.windowByteCount }
        var shouldContinue = true
        while shouldContinue, reader.offset < file.byteCount {
            let start: Int = reader.offset
            let readByteCount: Int = min(
                max(reader.neededByteCount, HintDelivery.windowByteCount), file.byteCount - start)
            let window: [UInt8]
            do throws(DiskError) {
                window = try await HintDelivery.read(readByteCount, at: start, of: opened)
            } catch {
                _ = await sendWindow.awaitResponses(all: true)
                throw error
            }
            // A short read means that the file has been truncated.
            let isEnd: Bool = window.count < readByteCount || start + readByteCount >= file.byteCount
            let entries: [HintFileReader.Entry] = reader.read(window, isEnd: isEnd)
            shouldContinue = await send(entries, file.name, replicaFiles, &sendWindow)
            if window.count < readByteCount {
                store.report(
                    .missing(
                        path: replicaFiles.path(file.name.name), byteCount: start + window.count,
                        expected: file.byteCount))
                break
            }
        }
        let areAllAcknowledged: Bool = await sendWindow.awaitResponses(all: true)
        if reader.corruptCount > 0, shouldContinue, areAllAcknowledged {
            counters.corrupt += reader.corruptCount
            store.counters.corrupt += reader.corruptCount
            store.report(.corrupt(path: replicaFiles.path(file.name.name), recordCount: reader.corruptCount))
        }
        return shouldContinue && areAllAcknowledged ? .delivered : .interrupted
    }

    /// Reads a window. Unreadable sectors are skipped like corrupt records.
    private static func read(_ count: Int, at offset: Int, of file: any DiskFile) async throws(DiskError) -> [UInt8] {
        do throws(DiskError) {
            return try await file.read(count, at: offset)
        } catch {
            guard error.isUnreadable else { throw error }
            return try await file.readZeroingUnreadable(count, at: offset)
        }
    }

    /// Sends the entries in batches. Returns false if the session must stop.
    private func send(
        _ entries: [HintFileReader.Entry], _ file: HintFileName, _ replicaFiles: ReplicaHintFiles,
        _ sendWindow: inout HintSendWindow
    ) async -> Bool {
        let id: NodeID = replicaFiles.target.id
        var index = 0
        while index < entries.count {
            guard mayDeliver(to: id), replicaFiles.has(file) else { return false }
            let (hints, byteCount, next) = batch(entries, from: index)
            let end: Int = entries[next - 1].end
            index = next
            guard await waitForThrottle(byteCount) else { return false }
            let limit: Int = store.options.inFlightByteCount / max(1, sessions.count)
            while sendWindow.hasResponse || !sendWindow.hasRoom(for: byteCount, limit: limit) {
                guard await sendWindow.awaitResponses(all: false) else { return false }
            }
            sendWindow.add(end: end, byteCount: byteCount, send(hints, to: id))
        }
        return true
    }

    /// Returns the next batch of deliverable hints, its size, and the index of the first remaining entry.
    private func batch(_ entries: [HintFileReader.Entry], from start: Int) -> (hints: [Hint], byteCount: Int, next: Int)
    {
        var hints: [Hint] = []
        var byteCount = 0
        var index: Int = start
        let now: Int64 = clock?.replacement ?? time.wallMicroseconds
        while index < entries.count, hints.count < HintBatch.maximumCount {
            let hint: Hint = entries[index].hint
            if byteCount > 0, byteCount + hint.mutation.count > store.options.batchByteCount { break }
            index += 1
            if hint.isExpired(atMicroseconds: now) {
                counters.expired += 1
                missed?.note(hint.mutation.span.bytes)
            } else if let table = hint.table, tableExists(table) {
                if isFromBeforeTruncation(hint) {
                    counters.truncatedTableHints += 1
                    continue
                }
                hints.append(hint)
                byteCount += hint.mutation.count + HintRecord.bodyHeadByteCount
            } else {
                counters.droppedTableHints += 1
            }
        }
        return (hints, byteCount, index)
    }

    private func isFromBeforeTruncation(_ hint: Hint) -> Bool {
        guard let table = hint.table, let time = truncatedAt(table) else { return false }
        return hint.createdMicroseconds <= time && hint.exemptCutoff != time
    }

    private func send(_ chosen: [Hint], to id: NodeID) -> InFlightHintBatch {
        let inFlight = InFlightHintBatch()
        // The throttle may have delayed the hints for long enough that their table was truncated meanwhile.
        let hints: [Hint] = chosen.filter { !isFromBeforeTruncation($0) }.map { stored in
            var hint: Hint = stored
            hint.sent = stored.table.flatMap(ticket)
            return hint
        }
        counters.truncatedTableHints += chosen.count - hints.count
        guard !hints.isEmpty else {
            (inFlight.isAcknowledged, inFlight.duration) = (true, .zero)
            return inFlight
        }
        let bytes: [UInt8] = HintBatch(target: redirect(of: id) ?? id, hints: hints).bytes
        let timeout: Duration = store.options.batchTimeout
        let receiver: NodeID = receiver(of: id) ?? id
        inFlight.work = background.run("hint batch", on: loop) { [self] in
            let start: UInt64 = time.monotonicNanoseconds
            defer { inFlight.duration = .nanoseconds(time.monotonicNanoseconds &- start) }
            do throws(MessageFailure) {
                let response: [UInt8] = try await messenger.request(.hint, bytes, to: receiver, timeout: timeout)
                inFlight.isAcknowledged = true
                let malformedCount: Int = min(hints.count, HintDelivery.malformedCount(response))
                counters.malformed += malformedCount
                counters.delivered += hints.count - malformedCount
            } catch {
                if error == .timedOut(receiver) { counters.timedOutBatches += 1 } else { counters.failedBatches += 1 }
                sessions.job("\(id)")?.note(error: "\(error)")
            }
        }
        return inFlight
    }

    private static func malformedCount(_ response: [UInt8]) -> Int {
        do throws(DecodingError) {
            var reader = ByteReader(response.span.bytes)
            try reader.skip(4)
            return Int(try reader.readUInt32())
        } catch {
            return 0  // only used for statistics
        }
    }

    /// Waits until the throttle allows `byteCount` bytes. Returns false if the session was canceled meanwhile.
    private func waitForThrottle(_ byteCount: Int) async -> Bool {
        do throws(CancellationError) {
            try await throttle.acquire(byteCount, sharedBy: otherNodeCount)
            return true
        } catch {
            return false
        }
    }
}
