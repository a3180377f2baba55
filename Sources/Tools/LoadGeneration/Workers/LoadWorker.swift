import CQL
import DataModel
import Driver
package import Environment
import Primitives

/// Keeps the connections of one event loop busy.
///
///     response ─▶ completed: record its latency, send what is due ─▶ … ─▶ one send for each read
///
/// Hot: everything between `completed` and the next request runs synchronously on the loop. A request needs no task,
/// closure or allocation, except for a timer when the load is paced and nothing is due.
///
/// `Sendable` is unchecked because it is accessed only on its event loop.
package final class LoadWorker: @unchecked Sendable {
    package let loop: any Loop
    package let time: any TimeSource
    private(set) var lanes: [LoadLane] = []
    private var counts = LoadCounts(operationCount: 1)
    private var load: WorkerLoad?
    /// Incremented for each load, so that responses to an earlier load can be ignored.
    private var loadNumber = 0
    private var isStopping = false
    private var isWakeupScheduled = false
    private var onEnd: (@Sendable (_ backlog: Int) -> Void)?
    private var backlog = 0
    /// The round-robin index that breaks ties between connections.
    private var nextLaneIndex = 0
    private var rotation: LaneRotation
    /// The number of rows that earlier loads inserted.
    private var newRowCount: UInt64 = 0
    private var scratch = ByteWriter()
    /// The targets that responded with UNPREPARED.
    private var unpreparedTargets: Set<Int> = []

    package init(_ loop: any Loop, time: any TimeSource, targetCount: Int) {
        self.rotation = LaneRotation(targetCount: targetCount)
        self.loop = loop
        self.time = time
    }

    package func add(_ lane: LoadLane) {
        lane.worker = self
        lanes.append(lane)
    }

    /// Starts sending. `onEnd` is called once, after the last response or when the load is abandoned.
    package func start(_ load: WorkerLoad, onEnd: @escaping @Sendable (_ backlog: Int) -> Void) {
        self.load = load
        load.sequence.resume(afterNewRows: newRowCount)
        self.onEnd = onEnd
        loadNumber += 1
        counts = LoadCounts(operationCount: load.operations.count)
        isStopping = false
        isWakeupScheduled = false
        backlog = 0
        if isStranded { counts.noteError(.connection, "no connection is open") }
        proceed()
    }

    /// Sends due requests on all connections, for example after a reconnection.
    package func proceed() {
        guard load != nil else { return }
        let now: UInt64 = time.monotonicNanoseconds
        for lane in lanes where !lane.isBroken { advance(now, lane) }
        flush(besides: nil)
        endIfDone()
    }

    /// Stops sending. The load finishes with the last response.
    package func stop() {
        guard load != nil, !isStopping else { return }
        isStopping = true
        backlog = min(load?.remainingCount ?? 0, load?.schedule?.backlog(at: time.monotonicNanoseconds) ?? 0)
        endIfDone()
    }

    package func abandon() {
        guard load != nil else { return }
        if inFlightCount > 0 { counts.noteError(.noResponse, "no response", count: inFlightCount) }
        end()
        // The next load would wait for these requests, and count them again.
        for lane in lanes where lane.inFlightCount > 0 { lane.pipeline.close() }
    }

    /// Returns and resets the counters.
    package func takeCounts() -> LoadCounts {
        defer { counts = LoadCounts(operationCount: counts.latencies.count) }
        return counts
    }

    package func noteError(_ kind: FailureKind, _ message: String) { counts.noteError(kind, message) }

    /// Returns and clears the targets that have responded with UNPREPARED.
    package func takeUnpreparedTargets() -> Set<Int> {
        defer { unpreparedTargets = [] }
        return unpreparedTargets
    }

    package var isStranded: Bool { lanes.allSatisfy(\.isBroken) }

    private var inFlightCount: Int { lanes.reduce(0) { $0 + $1.inFlightCount } }

    // MARK: Responses

    func completed(_ slot: LoadLane.Slot, _ stream: Int16, _ response: Envelope, on lane: LoadLane) {
        guard let load, slot.loadNumber == loadNumber else { return }
        let envelope: Envelope = response.header.flags.isEmpty ? response : response.withoutPrefix()
        let now: UInt64 = time.monotonicNanoseconds
        let operation: LoadOperation = load.operations[slot.operation]
        if operation.insertsRows { load.sequence.settle(slot.seed.row) }
        if envelope.header.opcode != .result {
            failed(slot, envelope, on: lane, load)
        } else if !operation.isValidated || validate(envelope.body, operation.expected, slot.seed) {
            guard !handleResult(slot, stream, envelope, on: lane, load) else { return }
            let latency: UInt64 = now > slot.sinceNanoseconds ? now &- slot.sinceNanoseconds : 0
            var rows: Int = slot.rows
            if operation.resultKind.isRows, let found = RowsBody.rowCount(envelope.body) {
                if case .allPages = operation.form { rows += found } else { rows = found }
            }
            load.lookback?.succeeded(slot.operation, row: slot.seed.row)
            counts.record(latency, operation: slot.initialOperation, rows: rows, partitions: min(rows, slot.partitions))
        }
        advance(now, lane)
        endIfDone()
    }

    /// Cold: counts a response that is not a result.
    private func failed(_ slot: LoadLane.Slot, _ envelope: Envelope, on lane: LoadLane, _ load: WorkerLoad) {
        guard case .error(let error)? = try? Response.decode(envelope.header, envelope.body.bytes).response else {
            return counts.noteError(.other, "unexpected response: \(envelope.header.opcode.name)")
        }
        let kind: FailureKind = FailureKind(error)
        if kind == .unprepared { unpreparedTargets.insert(lane.target) }
        if load.isPreload {
            if kind.isTransient, load.retry(slot.seed) { return }
            isStopping = true
        }
        counts.noteError(kind, kind == .unavailable ? "Unavailable: \(error.message)" : error.message)
    }

    /// Compares the row of a result with the generated values, and counts an error if it is missing or differs.
    private func validate(_ body: UnsafeRawBufferPointer, _ expected: [MarkerValue], _ seed: RequestSeed) -> Bool {
        if RowsBody.rowCount(body) == 0 {
            counts.missingCount &+= 1
            counts.noteError(.validation, "Data returned was not validated: the row is missing")
            return false
        }
        scratch.removeAll()
        for index in expected.indices { expected[index].write(seed, now: { 0 }, to: &scratch) }
        if scratch.withUnsafeBytes({ RowsBody.ends(body, with: $0) }) { return true }
        counts.noteError(
            .validation, "Data returned was not validated: the values differ from those that -col describes")
        return false
    }

    /// - Returns: whether the request continues with another statement.
    private func handleResult(
        _ slot: LoadLane.Slot, _ stream: Int16, _ envelope: Envelope, on lane: LoadLane, _ load: WorkerLoad
    ) -> Bool {
        let operation: LoadOperation = load.operations[slot.operation]
        var next: RequestSeed = slot.seed
        switch operation.resultKind {
        case .done:
            if let checker = load.checker {
                checker.confirm(
                    slot.seed.row, operation.statements[slot.statement].verified, version: slot.seed.carried)
            }
        case .rows:
            if RowsBody.rowCount(envelope.body) == 0 { counts.missingCount &+= 1 }
            if let checker = load.checker {
                let start: Int = Int(stream) * checker.columnCount
                checker.check(
                    envelope.body, row: slot.seed.row, lane.minimumVersions[start..<(start + checker.columnCount)],
                    &counts.findings)
            }
            if operation.following != nil {
                var offset: Int = RowsBody.firstValue
                let value: UnsafeRawBufferPointer? = RowsBody.value(envelope.body, at: &offset)
                next.carried = value?.count == 8 ? value?.loadUnaligned(as: Int64.self).bigEndian ?? 0 : 0
            }
        case .page:
            guard case .allPages = operation.form, let state = RowsBody.pagingState(envelope.body) else { break }
            return send(
                slot.operation, slot.seed, since: slot.sinceNanoseconds, initialOperation: slot.initialOperation,
                on: lane, load,
                after: LoadOperation.WrittenBatch(rows: slot.rows + (RowsBody.rowCount(envelope.body) ?? 0)),
                pagingState: state)
        case .applied: if !LoadWorker.wasApplied(envelope) { counts.notAppliedCount &+= 1 }
        }
        if let rest = slot.rest {
            counts.batchPartCount &+= 1
            return send(
                slot.operation, slot.seed, since: slot.sinceNanoseconds, initialOperation: slot.initialOperation,
                on: lane, load,
                after: LoadOperation.WrittenBatch(rows: slot.rows, partitions: slot.partitions, next: rest))
        }
        guard let following = operation.following else { return false }
        return send(
            following, next, since: slot.sinceNanoseconds, initialOperation: slot.initialOperation, on: lane, load)
    }

    /// Cold: reads `[applied]`, the first column of a conditional statement's result.
    private static func wasApplied(_ envelope: Envelope) -> Bool {
        guard case .rows(let rows)? = try? Response.decode(envelope.header, envelope.body.bytes).response,
            let value = rows.rows(in: envelope.body.bytes).first?.first
        else { return true }
        return value != [0]
    }

    func lost(_ lane: LoadLane, _ error: ClientError, requestCount: Int) {
        guard load != nil else { return }
        counts.noteError(.connection, error.description, count: max(1, requestCount))
        load?.sequence.settleAll()
        endIfDone()
    }

    // MARK: Sending

    /// Sends due requests, preferring the connection that has just received a response.
    private func advance(_ now: UInt64, _ lane: LoadLane) {
        guard !isStopping else { return }
        var lane: LoadLane = lane
        while let load, !load.isDone {
            if let limit = load.concurrency, inFlightCount >= limit { return }
            if load.routes != nil {
                // Requests go to replicas, so only the total number in flight is limited.
                guard inFlightCount < load.inFlight * lanes.count else { return }
            } else if load.schedule == nil, lane.isBroken || lane.inFlightCount >= load.inFlight {
                return
            }
            var since: UInt64 = now
            if let due = load.schedule?.nextNanoseconds {
                guard due <= now else { return scheduleWakeup(now) }
                if load.routes == nil {
                    guard let next = rotation.next(of: lanes, limit: load.inFlight) else { return }
                    lane = next
                }
                since = load.schedule?.take(at: now) ?? due
            }
            let next: (operation: Int, seed: RequestSeed) = load.next()
            guard send(next.operation, next.seed, since: since, initialOperation: next.operation, on: lane, load) else {
                return load.putBack(next.operation, next.seed)
            }
        }
    }

    private func freeLane(_ limit: Int) -> LoadLane? {
        for _ in lanes.indices {
            nextLaneIndex = nextLaneIndex + 1 < lanes.count ? nextLaneIndex + 1 : 0
            if !lanes[nextLaneIndex].isBroken, lanes[nextLaneIndex].inFlightCount < limit {
                return lanes[nextLaneIndex]
            }
        }
        return nil
    }

    private func send(
        _ index: Int, _ initialSeed: RequestSeed, since: UInt64, initialOperation: Int, on lane: LoadLane,
        _ load: WorkerLoad,
        after earlier: LoadOperation.WrittenBatch = LoadOperation.WrittenBatch(), pagingState: [UInt8]? = nil
    ) -> Bool {
        let start: Int = earlier.next ?? 0
        let operation: LoadOperation = load.operations[index]
        var seed: RequestSeed = initialSeed
        let statement: Int = operation.statement(seed)
        let bound: BoundStatement = operation.statements[statement]
        if let checker = load.checker, !bound.verified.isEmpty {
            seed.carried = checker.nextVersion(time.wallMicroseconds)
        }
        let time: any TimeSource = self.time
        let now: () -> Int64 = { time.wallMicroseconds / 1_000 }
        var lane: LoadLane = lane
        if let routes = load.routes { lane = route(bound.token(seed, now: now, scratch: &scratch), routes, lane) }
        let stream: Int16?
        var written = LoadOperation.WrittenBatch(rows: 1, partitions: 1)
        if case .batch(let plan) = operation.form, start > 0 || operation.onlyRow(plan, seed) == nil {
            stream = lane.pipeline.send(.batch) { writer, _ in
                written = operation.writeBatch(plan, seed, from: start, in: load.sequence, now: now, to: &writer)
            }
        } else if case .allPages = operation.form {
            written.rows = 0
            let template: ExecuteTemplate = pagingState.map(bound.pageTemplate) ?? bound.template
            stream = lane.pipeline.execute(template) { writer in bound.write(seed, now: now, to: &writer) }
        } else {
            if case .batch(let plan) = operation.form, let only = operation.onlyRow(plan, seed) { seed = only }
            stream = lane.pipeline.execute(bound.template) { writer in bound.write(seed, now: now, to: &writer) }
        }
        guard let stream else { return false }
        counts.noteSent(to: lane.target)
        lane.note(
            LoadLane.Slot(
                sinceNanoseconds: since, seed: seed, operation: index, statement: statement,
                initialOperation: initialOperation,
                loadNumber: loadNumber, rows: earlier.rows + written.rows,
                partitions: earlier.partitions + written.partitions,
                rest: written.next),
            on: stream)
        if let checker = load.checker, case .rows = operation.resultKind {
            lane.noteExpectations(checker, of: seed.row, on: stream)
        }
        return true
    }

    /// Returns the least busy connection to a replica, preferring the row's shard. Falls back to any connection.
    private func route(_ token: Token?, _ routes: RouteTable, _ lane: LoadLane) -> LoadLane {
        let replicas: [Int] = token.map { routes.targets(of: $0) } ?? []
        var (best, lowestCost): (LoadLane?, Int) = (nil, .max)
        // The search starts at another connection each time, or the first replica would win every tie.
        nextLaneIndex = nextLaneIndex + 1 < lanes.count ? nextLaneIndex + 1 : 0
        for step in nextLaneIndex..<(nextLaneIndex + lanes.count) {
            let other: LoadLane = lanes[step < lanes.count ? step : step - lanes.count]
            guard !other.isBroken, other.pipeline.inFlightCount < other.pipeline.inFlightLimit else { continue }
            guard replicas.isEmpty || replicas.contains(other.target) else { continue }
            // A node without shards is as good as the right shard.
            let isWrongShard: Bool = token.flatMap { other.shard?.owns($0) } == false
            let cost: Int = other.inFlightCount + (isWrongShard ? other.pipeline.inFlightLimit : 0)
            if cost < lowestCost { (best, lowestCost) = (other, cost) }
        }
        return best ?? freeLane(lane.pipeline.inFlightLimit) ?? lane
    }

    /// Flushes all connections except `lane`, which is receiving responses and flushes automatically.
    func flush(besides lane: LoadLane?) {
        guard lane == nil || load?.routes != nil || load?.schedule != nil else { return }
        for other in lanes where other !== lane && !other.isBroken { other.pipeline.flush() }
        rotation.flushed()
    }

    private func scheduleWakeup(_ now: UInt64) {
        guard !isWakeupScheduled, let due = load?.schedule?.nextNanoseconds else { return }
        isWakeupScheduled = true
        let number: Int = loadNumber
        let delay: UInt64 = due > now ? due &- now : 0
        // No weak reference: an object that has ever had one is permanently slower to retain and release.
        _ = loop.schedule(after: .nanoseconds(Int64(clamping: delay))) { [self] in
            guard number == loadNumber else { return }
            isWakeupScheduled = false
            proceed()
        }
    }

    private func endIfDone() {
        guard let load, isStopping || load.isDone, inFlightCount == 0 else { return }
        end()
    }

    private func end() {
        guard load != nil else { return }
        newRowCount = load?.sequence.newRowCount ?? 0
        load = nil
        let notify: (@Sendable (Int) -> Void)? = onEnd
        onEnd = nil
        notify?(backlog)
    }
}
