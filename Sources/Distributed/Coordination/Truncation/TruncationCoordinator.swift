package import Cluster
package import Environment
package import Primitives
package import Storage
import Synchronization

/// Why a table was not truncated on all nodes. Nodes that did truncate it stay truncated; a retry is harmless.
package enum TruncationFailure: Error, Sendable, Equatable, CustomStringConvertible {
    /// Nothing was done: every member must be up.
    case unavailable(required: Int, alive: Int)
    case timedOut(received: Int)
    case failed(at: SocketAddress, reason: String)
    /// This node's own storage failed.
    case storage(StorageError)

    /// Starts with Cassandra's message.
    package var description: String {
        switch self {
        case .unavailable: "Cannot achieve consistency level ALL"
        case .timedOut(let received): "Truncate timed out - received only \(received) responses"
        case .failed(let address, let reason): "Truncate failed on replica \(address): \(reason)"
        case .storage(let failure): "\(failure)"
        }
    }
}

/// Truncates a table on all nodes.
///
///     all members up? ─▶ each: record time and stamp durably ─▶ empty the table ─▶ respond ─▶ all have responded
///
/// The time is recorded first. If a node crashes in between, it still has its rows and the operator gets an error, but
/// an older hint can never resurrect rows on a node that is already empty.
///
/// The stamp must be newer than that of every earlier truncation of the table. A node that knows an equal or newer one
/// returns it, and the coordinator retries with a higher stamp. Replicas use the stamp to distinguish rows read before
/// the truncation from rows read after it.
///
/// No shard removes rows after the deadline, because the client may then have written new ones.
///
///     request := table (16) · stamp i64        response := nothing | stamp i64, the known stamp that is not older
package final class TruncationCoordinator: Sendable {
    /// Ends the open transactions of a table, and keeps new ones out until `lift` is called. `failures` has the members that may
    /// still have some.
    package typealias TransactionFence =
        @Sendable (UUID, _ timeout: Duration) async -> (
            failures: [(member: Member, error: any Error)], lift: @Sendable () -> Void
        )?

    /// Pauses the writes to a table if they must not overlap its truncation, and returns a closure that resumes them
    /// before the deadline. Throws if the writes in progress have not finished by then.
    package typealias WritePause =
        @Sendable (UUID, _ deadlineNanoseconds: UInt64) async throws -> (@Sendable () async -> Void)?

    package static let malformedCode: UInt16 = 1
    package static let failureCode: UInt16 = 2
    /// How many times to retry when a concurrent truncation has a newer stamp.
    private static let attemptLimit = 16

    private let local: NodeID
    private let engine: StorageEngine
    private let times: TruncationTimes
    private let clock: HybridClock
    private let messenger: any Messenger
    private let deadlines: TruncationDeadlines
    private let liveness: Liveness
    private let host: Host
    private let emptied = Hook<@Sendable (UUID) async throws -> Void>()
    private let willEmpty: Hook<@Sendable (UUID) async -> Void> = Hook()
    package let fencing: Hook<TransactionFence> = Hook()
    private let pausing: Hook<WritePause> = Hook()
    /// For each table that is being truncated here, its gate and how many truncations hold or await it.
    private let gates: Mutex<[UUID: (gate: SerialGate, count: Int)]> = Mutex([:])
    /// For each table, how many truncations this node is coordinating.
    private let coordinated: Mutex<[UUID: Int]> = Mutex([:])

    package init(
        local: NodeID, engine: StorageEngine, times: TruncationTimes, clock: HybridClock, messenger: MessageService,
        liveness: Liveness, host: Host
    ) {
        self.local = local
        self.engine = engine
        self.times = times
        self.clock = clock
        self.messenger = messenger
        self.deadlines = TruncationDeadlines(messages: messenger, time: host.time)
        self.liveness = liveness
        self.host = host
    }

    /// Registers the handler for truncation requests. Call once, before any message arrives.
    package func register() {
        deadlines.register()
        messenger.handle(.truncate) { [self] incoming in
            let request = try TruncationRequest(decoding: incoming.body)
            if let skewReason = clock.futureSkewReason {
                throw Refusal(code: TruncationCoordinator.failureCode, reason: skewReason)
            }
            let deadline: Deadline = try await deadlines.deadline(of: request, from: incoming.sender)
            do throws(LocalFailure) {
                guard let known = try await truncateLocally(request, by: deadline) else { return [] }
                var writer = ByteWriter(capacity: 8)
                writer.write(known)
                return writer.array()
            } catch { throw Refusal(code: TruncationCoordinator.failureCode, reason: error.reason) }
        }
    }

    /// Sets the callback that runs after a table is emptied here and before that is acknowledged. It notifies the nodes
    /// that have streamed the table's rows from this one. Called once, at start.
    package func whenEmptied(_ body: @escaping @Sendable (UUID) async throws -> Void) {
        emptied.set(body)
    }

    /// Sets what runs before this node's part of each truncation. Called once, at start.
    package func beforeEmptying(_ body: @escaping @Sendable (UUID) async -> Void) { willEmpty.set(body) }

    /// Sets what runs before each truncation that this node coordinates. Called once, at start.
    package func pauseWrites(with body: @escaping WritePause) { pausing.set(body) }

    /// Empties a table on this node only, because a node that streamed rows to this one has truncated it. Does nothing
    /// if the table does not exist here.
    package func truncateForSource(_ table: UUID, source: NodeID? = nil) async throws {
        var deadline: Deadline?
        if let source {
            let request = TruncationRequest(table: table, stamp: TruncationDeadlines.anyStamp)
            deadline = try await deadlines.deadline(of: request, from: source)
        }
        do throws(LocalFailure) {
            _ = try await emptyLocalTable(table, nil, by: deadline)
        } catch .unknownTable {
            return
        } catch { throw Refusal(code: TruncationCoordinator.failureCode, reason: error.reason) }
    }

    /// Whether this node is coordinating a truncation of a table, or doing its part of one.
    package func isTruncating(_ table: UUID) -> Bool {
        coordinated.withLock { $0[table] != nil } || gates.withLock { $0[table] != nil }
    }

    private func countCoordinated(_ table: UUID, by change: Int) {
        coordinated.withLock { counts in
            let count: Int = (counts[table] ?? 0) + change
            counts[table] = count > 0 ? count : nil
        }
    }

    /// Empties a table, and then its views, on all members that have not left.
    package func truncate(_ table: UUID, views: [UUID] = [], members: [Member], timeout: Duration)
        async throws(TruncationFailure)
    {
        let deadline = Deadline(timeout, host.time)
        let members: [Member] = members.filter { $0.state != .left }
        let aliveCount: Int = members.count { liveness.isAlive($0.id) }
        guard aliveCount == members.count else { throw .unavailable(required: members.count, alive: aliveCount) }
        // Hints and Paxos values up to the stamp are discarded, so a stamp in the future would discard later ones too.
        if members.count > 1, let skewReason = clock.futureSkewReason,
            let localMember = members.first(where: { $0.id == local })
        {
            throw .failed(at: localMember.internode, reason: skewReason)
        }
        let resume: (@Sendable () async -> Void)?
        do {
            resume = try await pausing.function?(table, deadline.nanoseconds)
        } catch {
            throw error as? TruncationFailure ?? .timedOut(received: 0)
        }
        let fence: (failures: [(member: Member, error: any Error)], lift: @Sendable () -> Void)? =
            await fencing.function?(table, deadline.remaining(host.time))
        var failure: TruncationFailure?
        do throws(TruncationFailure) {
            if let failures = fence?.failures, !failures.isEmpty {
                for case (let member, MessageFailure.refused(_, _, let reason)) in failures {
                    throw .failed(at: member.internode, reason: reason)
                }
                throw .timedOut(received: members.count - failures.count)
            }
            for id in [table] + views { try await truncate(id, on: members, by: deadline) }
        } catch { failure = error }
        fence?.lift()
        await resume?()
        if let failure { throw failure }
    }

    private func truncate(_ table: UUID, on members: [Member], by deadline: Deadline)
        async throws(TruncationFailure)
    {
        countCoordinated(table, by: 1)
        defer { countCoordinated(table, by: -1) }
        // The stamp must exceed those of all tables, because a write carries only the newest stamp that its coordinator
        // knows.
        var newest: Int64 = times.newest
        for _ in 0..<TruncationCoordinator.attemptLimit {
            if deadline.forbidsStart(host.time) { break }
            let (next, overflows) = newest.addingReportingOverflow(1)
            let stamp: Int64 = max(clock.next(), overflows ? newest : next)
            newest = try await send(TruncationRequest(table: table, stamp: stamp), to: members, by: deadline)
            if newest < stamp { return }
        }
        throw .timedOut(received: 0)
    }

    /// The stamp for a `CREATE TABLE … WITH ID`, which must be newer than the truncations of the dropped table.
    ///
    /// - Returns: Nil if this node's clock cannot follow that of any other live member. It may then be behind stamps
    ///   that this node has forgotten.
    package func recreationStamp(members: [Member]) -> Int64? {
        let others: [Member] = members.filter { $0.state != .left && $0.id != local && liveness.isAlive($0.id) }
        if !others.isEmpty, others.allSatisfy({ clock.cannotFollow($0.id) }) { return nil }
        let now: Int64 = clock.futureSkewReason == nil ? clock.current : host.time.wallMicroseconds
        return min(max(now, times.newest), .max - 1) + 1
    }

    /// Sends one round of requests. Returns the newest conflicting stamp, or 0 if all members truncated the table.
    private func send(
        _ request: TruncationRequest, to members: [Member], by deadline: Deadline
    ) async throws(TruncationFailure) -> Int64 {
        deadlines.offer(deadline, for: request)
        defer { deadlines.withdraw(request) }
        let requests = RequestFanOut<Member, Int64?>("truncate", to: members, of: host) { [self] member in
            try await truncate(request, at: member, by: deadline)
        }
        var receivedCount = 0
        var newest: Int64 = 0
        var failure: TruncationFailure?
        var hasTimedOut = false
        for result in await requests.results() {
            // A request that did not complete counts as timed out.
            switch result.mapError({ $0 as? TruncationFailure ?? .timedOut(received: 0) }) {
            case .success(let known):
                receivedCount += 1
                newest = max(newest, known ?? 0)
            case .failure(.timedOut): hasTimedOut = true
            case .failure(let known): failure = failure ?? known
            }
        }
        if let failure { throw failure }
        if hasTimedOut { throw .timedOut(received: receivedCount) }
        return newest
    }

    /// Truncates the table on one member. Returns the member's stamp instead if that is not older. On loop 0.
    private func truncate(
        _ request: TruncationRequest, at member: Member, by deadline: Deadline
    ) async throws(TruncationFailure) -> Int64? {
        if member.id == local {
            do throws(LocalFailure) {
                return try await truncateLocally(request, by: deadline)
            } catch {
                if case .expired = error { throw .timedOut(received: 0) }
                if case .storage(let failure) = error { throw .storage(failure) }
                throw .failed(at: member.internode, reason: error.reason)
            }
        }
        let response: [UInt8]
        do throws(MessageFailure) {
            response = try await messenger.request(
                .truncate, request.bytes, to: member.id, timeout: deadline.remaining(host.time))
        } catch {
            guard case .refused(_, _, let reason) = error else { throw .timedOut(received: 0) }
            throw .failed(at: member.internode, reason: reason)
        }
        if response.isEmpty { return nil }
        // Only an empty response means that the member truncated the table.
        do throws(DecodingError) {
            var reader = ByteReader(response.span.bytes)
            let known: Int64 = try reader.readInt64()
            guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "trailing bytes") }
            return known
        } catch { throw .failed(at: member.internode, reason: "Its response cannot be decoded: \(error)") }
    }

    private enum LocalFailure: Error {
        case unknownTable(UUID)
        case expired
        case recordFailed(MetadataError)
        case storage(StorageError)
        case notificationFailed(String)

        var reason: String {
            switch self {
            case .unknownTable(let table): "this node has no table with id \(table)"
            case .expired: "it timed out before the rows were removed; repeat it, if necessary with USING TIMEOUT"
            case .recordFailed(let failure): "\(failure)"
            case .storage(let failure): "\(failure)"
            case .notificationFailed(let reason): "data streamed from this node could not be truncated: \(reason)"
            }
        }
    }

    /// Performs this node's part of a truncation. On loop 0.
    private func truncateLocally(_ request: TruncationRequest, by deadline: Deadline) async throws(LocalFailure)
        -> Int64?
    {
        await willEmpty.function?(request.table)
        if let known = try await emptyLocalTable(request.table, request.stamp, by: deadline) { return known }
        guard let notify = emptied.function else { return nil }
        deadlines.offer(deadline, for: request)
        defer { deadlines.withdraw(request) }
        do {
            try await notify(request.table)
        } catch { throw .notificationFailed("\(error)") }
        return nil
    }

    /// - Parameter stamp: nil unless this is part of a cluster-wide truncation.
    /// - Returns: This node's stamp if it is not older than `stamp`, in which case nothing was done.
    private func emptyLocalTable(_ table: UUID, _ stamp: Int64?, by deadline: Deadline?) async throws(LocalFailure)
        -> Int64?
    {
        // A truncation that timed out may still be taking its snapshot, and must not end after its retry is acknowledged.
        await enterGate(of: table)
        defer { leaveGate(of: table) }
        guard engine.shards[0].table(table) != nil else { throw .unknownTable(table) }
        // A slow source would otherwise remove the writes that this node has acknowledged since its own part.
        if stamp == nil, !times.mayHaveStreamedRows(table) { return nil }
        if deadline?.forbidsStart(host.time) == true { throw .expired }
        // Truncation is a way to free space on a full disk, so it must work without any.
        await engine.reserve.release()
        do throws(MetadataError) {
            if let stamp {
                if let known = try await times.begin(table, stamp: stamp, clock: clock) { return known }
            } else {
                try await times.recordLocalTruncation(table, at: clock.nextCutoff())
            }
        } catch { throw .recordFailed(error) }
        do throws(StorageError) {
            try await engine.truncate(id: table, by: deadline)
        } catch .cancelled {
            // As after a crash at this point, the rows that remain count as written after the truncation.
            if let stamp { times.finish(table, stamp: stamp) }
            throw .expired
        } catch { throw .storage(error) }
        if let stamp {
            times.finish(table, stamp: stamp)
            times.noteEmptied(table, stamp: stamp)
        }
        return nil
    }

    private func enterGate(of table: UUID) async {
        let gate: SerialGate = gates.withLock { gates in
            let (gate, count): (SerialGate, Int) = gates[table] ?? (SerialGate(), 0)
            gates[table] = (gate, count + 1)
            return gate
        }
        await gate.enter()
    }

    private func leaveGate(of table: UUID) {
        let gate: SerialGate? = gates.withLock { gates in
            guard let (gate, count) = gates[table] else { return nil }
            gates[table] = count > 1 ? (gate, count - 1) : nil
            return gate
        }
        gate?.leave()
    }
}
