import Cluster
package import Coordination
package import DataModel
import Environment
import Primitives
import Storage

/// The parameters for reading one page of a change feed.
package struct FeedRequest: Sendable {
    package enum Start: Sendable {
        case oldest, now
        case snapshot(hasTombstones: Bool)
        case time(Int64)
        case after(FeedPosition)
    }

    package var start: Start = .oldest
    /// Nil for the position's token range, or for all tokens if there is no position.
    package var tokens: ClosedRange<Token>?
    package var limit: Int = 5_000
    /// How long to wait if there is no event.
    package var wait: Duration = .zero
    package var level: Consistency = .quorum
    /// The timeout of each request to replicas.
    package var timeout: Duration = .seconds(5)

    package init() {}
}

/// Reads one page of a change feed, as its coordinator. Used on the shard's loop.
///
///     all nodes: which time is settled? ─▶ replicas: close it and return the changes up to it ─▶ FeedPage
package struct FeedReader {
    let request: FeedRequest
    let quorum: FeedQuorum
    let base: TableDefinition
    private let log: UUID
    private let checkCancellation: () throws -> Void
    /// The members that did not respond to the last status request.
    private(set) var silent: Set<NodeID> = []
    /// When the last status was requested, on the monotonic clock.
    private var polledAt: Duration = .zero
    /// The last status that all members have answered.
    private var fullStatus: FeedStatus?
    private var latestTime: Int64 = 0
    private var latestTruncation: Int64 = 0
    /// False if a node has joined without learning of the last truncation, so that its changes seem to precede it.
    private var isTruncationKnownToAll: Bool = true

    /// A node that takes longer counts as failed, and the changes that it is sending may be repeated.
    private static let statusTimeout: Duration = .seconds(2)
    /// How long a read waits for writes in flight. A replica that hangs holds them for the write timeout.
    private static let settleTimeout: Duration = .seconds(3)
    private static let maximumPollInterval: Duration = .milliseconds(100)

    package init(
        _ request: FeedRequest, of base: TableDefinition, replication: TableReplication, _ node: NodeCoordination,
        _ shard: ShardCoordination, checkCancellation: @escaping () throws -> Void
    ) throws(FeedFailure) {
        guard let log = shard.replica.changes?.log(of: base.id) else { throw .otherFeed }
        (self.request, self.base, self.log, self.checkCancellation) = (request, base, log, checkCancellation)
        quorum = FeedQuorum(
            node: node, shard: shard, replication: replication, level: request.level, timeout: request.timeout)
    }

    var time: any TimeSource { quorum.node.services.host.time }
    private var now: Duration { .nanoseconds(time.monotonicNanoseconds) }

    /// - Parameter stopsWaiting: whether to return as if `request.wait` had elapsed.
    /// - Throws: `FeedFailure` and `CoordinationFailure`.
    package mutating func read(
        stopsWaiting: () -> Bool = { false }, willWait: () -> Void = {}, willRead: () async throws -> Void = {}
    ) async throws -> FeedPage {
        var deadline: Duration = now + request.wait
        var eventCount: UInt32 = try feed().eventCount
        var status: FeedStatus = try await fetchStatus()
        var page: FeedPage = FeedPage(after: try await start(&status), limit: request.limit)
        if page.isFull { return page }
        if page.position.snapshot != nil {
            try await willRead()
            return try await readSnapshot(into: page)
        }
        var backoff = Backoff(from: .milliseconds(5), to: FeedReader.maximumPollInterval)
        while true {
            if stopsWaiting() { deadline = now }
            let (seen, next): (ChangeRecord.History, Int64) = (page.position.history, page.position.nextTime)
            // Nodes that have yet to truncate still add old hints to the feed, and these belong before the truncation.
            if status.truncation > seen.truncation, try await !waitForTruncation(&status) { return page }
            let history: ChangeRecord.History = ChangeRecord.History(
                truncation: status.truncation, eventCount: eventCount)
            if max(status.newest, status.horizon) >= next || seen.merged(with: history) != seen || now >= deadline {
                try await fill(&page, status, history, willRead)
                if !page.events.isEmpty || !page.isCaughtUp || now >= deadline { return page }
            }
            willWait()
            var polled: FeedStatus?
            while polled == nil {
                let pollInterval: Duration = backoff.next()
                try await time.sleep(for: max(.zero, min(pollInterval, deadline - now)))
                let hasEvent: Bool = exchange(&eventCount, with: try feed().eventCount) != eventCount
                polled =
                    hasEvent || now >= deadline || stopsWaiting()
                    ? try await fetchStatus() : try await poll(interval: pollInterval)
            }
            status = polled ?? status
        }
    }

    /// Returns a newer status, if possible one that another reader has fetched; nil if that reader has yet to get it.
    private mutating func poll(interval: Duration) async throws -> FeedStatus? {
        try checkCancellation()
        guard let polls = quorum.shard.replica.changes?.polls else { throw FeedFailure.otherFeed }
        if polls.claim(log, at: now, interval: interval) { return try await fetchStatus() }
        guard let shared = polls.latest(of: log), shared.start > polledAt else { return nil }
        let known: Int64 = latestTruncation
        let status: FeedStatus = try merge(shared)
        return status.truncation <= known ? status : try await fetchStatus()
    }

    private mutating func fill(
        _ page: inout FeedPage, _ status: FeedStatus, _ history: ChangeRecord.History,
        _ willRead: () async throws -> Void
    )
        async throws
    {
        // A reader with a backlog need not wait for the writes in flight.
        let hasBacklog: Bool = .microseconds(status.settled - page.position.time) > FeedReader.settleTimeout
        var through: Int64 = hasBacklog ? status.settled : try await waitUntilSettled(status)
        try await willRead()
        guard try await add(to: &page, through: through) else { return }
        if hasBacklog, through < status.newest {
            through = try await waitUntilSettled(status)
            guard try await add(to: &page, through: through) else { return }
        }
        if through >= status.newest { page.isCaughtUp = try page.addEvents(upTo: history, of: feed()) }
    }

    /// Returns whether the page now has all changes up to `through`.
    private func add(to page: inout FeedPage, through: Int64) async throws -> Bool {
        try verify(&page.position)
        let outcome: FeedQuorum.Outcome = try await quorum.read(
            after: page.position, through: through, limit: max(1, request.limit - page.events.count), silent: silent)
        try await waitForSchema(outcome.schemaEpoch)
        return try page.add(records(of: outcome), through: outcome.through, of: feed()) && outcome.through == through
    }

    private func verify(_ position: inout FeedPosition) throws(FeedFailure) {
        guard let status = fullStatus, quorum.shard.view.messages.formats >= .changeGaps else { return }
        if position.hasLostChanges(in: status.gaps) { throw .gap }
        position.verify(through: status.settled, status.gaps)
    }

    /// A node that took over ranges without their data can store changes before it has learned of earlier truncations.
    private func records(of outcome: FeedQuorum.Outcome) throws -> [ChangeRecord] {
        var records: [ChangeRecord] = outcome.records
        let lostAt: Int64 = try feed().lostAt
        guard latestTruncation < lostAt else { return records }
        for index in 0..<records.count where records[index].history.truncation == 0 {
            if records[index].stamp.time > lostAt { records[index].history.truncation = latestTruncation }
        }
        return records
    }

    /// Waits for a schema epoch, because changes can have columns that this node does not know yet.
    func waitForSchema(_ epoch: UInt64) async throws(CoordinationFailure) {
        do { try await quorum.shard.replica.waitForSchema(epoch) } catch {
            throw .readTimedOut(request.level, received: 0, required: 1, hasData: false)
        }
    }

    /// Waits until the newest change of a status is settled, and returns the settled time.
    private mutating func waitUntilSettled(_ status: FeedStatus) async throws -> Int64 {
        let deadline: Duration = now + min(FeedReader.settleTimeout, request.timeout)
        var (settled, backoff): (Int64, Backoff) = (
            status.settled, Backoff(from: .milliseconds(1), to: FeedReader.maximumPollInterval)
        )
        while settled < status.newest, now < deadline {
            try await backoff.sleep(time)
            settled = try await fetchStatus().settled
        }
        return settled
    }

    /// Waits for a status from after the end of its truncation. Returns false if that takes too long.
    private mutating func waitForTruncation(_ status: inout FeedStatus) async throws -> Bool {
        let deadline: Duration = now + min(FeedReader.settleTimeout, request.timeout)
        repeat {
            let earlier: FeedStatus = status
            if earlier.isTruncating { try await time.sleep(for: FeedReader.maximumPollInterval) }
            status = try await fetchStatus()
            if !earlier.isTruncating, status.truncation <= earlier.truncation { return true }
        } while now < deadline
        return false
    }

    /// Returns a settled time at which the status's truncation had ended everywhere and no other had begun. A new reader
    /// could otherwise copy rows that are about to be removed, with a position that has passed their truncation.
    private mutating func settleBetweenTruncations(_ status: inout FeedStatus) async throws -> Int64 {
        let deadline: Duration = now + request.timeout
        while true {
            let settled: Int64 = try await waitUntilSettled(status)
            let later: FeedStatus = try await fetchStatus()
            // An old write in flight can hold the time back before changes that the truncation has removed.
            let isPast: Bool = status.truncation == 0 || settled >= status.newest
            if isPast, !status.isTruncating, !later.isTruncating, later.truncation <= status.truncation {
                return settled
            }
            guard now < deadline else {
                throw CoordinationFailure.readTimedOut(request.level, received: 0, required: 1, hasData: false)
            }
            if later.isTruncating { try await time.sleep(for: FeedReader.maximumPollInterval) }
            status = later
        }
    }

    /// Returns a status whose `newest` covers all changes from before its truncation.
    ///
    /// Nodes respond at different moments. If one reports a new truncation, the others may have responded before a
    /// write that preceded it, so all are queried again.
    private mutating func fetchStatus() async throws -> FeedStatus {
        while true {
            var known: Int64 = latestTruncation
            if case .after(let position) = request.start { known = max(known, position.history.truncation) }
            let status: FeedStatus = try await queryMembers()
            if status.truncation <= known { return status }
        }
    }

    /// Queries all nodes, because any of them can be coordinating a write.
    private mutating func queryMembers() async throws -> FeedStatus {
        try checkCancellation()
        let view: ClusterView = quorum.shard.view
        let start: Duration = now
        let body: [UInt8] = StatusRequest(log: log, base: base.id, time: max(latestTime, view.clock.data.agreed)).bytes
        let responses: [NodeID: [UInt8]] = await FeedResponseCollector.send(
            .changeStatus, membersToQuery(view).map { ($0, body) },
            timeout: min(FeedReader.statusTimeout, request.timeout), quorum.node, on: quorum.shard.replica.store.loop
        ).compactMapValues { try? $0.get() }
        quorum.shard.replica.changes?.polls.share((start, responses), of: log)
        return try merge((start, responses))
    }

    /// Silence is only an estimate, which outlasts a restart or a pause. A silent node is asked if the level needs it.
    private func membersToQuery(_ view: ClusterView) -> [NodeID] {
        let skipped: Set<NodeID> = Set(members.filter { !view.isResponsive($0) })
        if skipped.isEmpty { return members }
        do {
            try quorum.requireQuorums(of: request.tokens ?? startTokens, without: skipped)
            return members.filter(view.isResponsive)
        } catch {
            return members.filter(view.isAlive)
        }
    }

    private var members: [NodeID] { quorum.shard.view.topology.members.filter { $0.state != .left }.map(\.id) }

    private mutating func merge(_ poll: FeedPolls.Poll) throws -> FeedStatus {
        let responses: [NodeID: [UInt8]] = poll.responses
        polledAt = poll.start
        silent = Set(members).subtracting(responses.keys)
        // The newest change is known for certain only if a quorum of each range has responded.
        if !silent.isEmpty { try quorum.requireQuorums(of: request.tokens ?? startTokens, without: silent) }
        let statuses: [FeedStatus] = try responses.values.map { try FeedStatus($0) }
        guard let first = statuses.first else {
            throw CoordinationFailure.unavailable(request.level, required: 1, alive: 0)
        }
        let status: FeedStatus = statuses.dropFirst().reduce(first) { $0.merged(with: $1) }
        if silent.isEmpty { fullStatus = status }
        latestTime = max(latestTime, status.now)
        latestTruncation = max(latestTruncation, status.truncation)
        isTruncationKnownToAll = status.isTruncating || statuses.allSatisfy { $0.truncation == status.truncation }
        return status
    }

    private var startTokens: ClosedRange<Token> {
        if case .after(let position) = request.start { position.tokens } else { Token.minimum...Token.maximum }
    }

    private func feed() throws(FeedFailure) -> ChangeFeed {
        guard let feed = quorum.shard.replica.store.table(log)?.definition.changeFeed else { throw .otherFeed }
        return feed
    }

    private mutating func start(_ status: inout FeedStatus) async throws -> FeedPosition {
        let feed: ChangeFeed = try feed()
        var position: FeedPosition
        switch request.start {
        case .after(let resumePosition): position = resumePosition
        case .oldest: position = self.position(at: status.horizon, in: feed, status)
        case .time(let time):
            if feed.lostAt > 0, time <= feed.lostAt { throw FeedFailure.expired }
            // Adding a schema event removes the events that are older by more than the retention period.
            let retention: Int64 = Int64(base.options.changes.retentionSeconds) * 1_000_000
            if feed.expiredEventCount > 0, let last = feed.events.last, time < last.time - retention {
                throw FeedFailure.expired
            }
            position = self.position(at: max(0, time - 1), in: feed, status)
        case .now, .snapshot:
            let settled: Int64 = try await settleBetweenTruncations(&status)
            position = self.position(at: settled, in: feed, status)
            position.history = ChangeRecord.History(truncation: status.truncation, eventCount: feed.eventCount)
            status.settled = position.time
        }
        guard position.log == log else { throw FeedFailure.otherFeed }
        guard position.history.eventCount >= feed.expiredEventCount else { throw FeedFailure.expired }
        // Clients must not be able to move the clock of all feeds.
        guard position.time <= latestTime else { throw FeedFailure.future }
        if let tokens = request.tokens {
            guard TokenRanges([position.tokens]).contains(tokens) else { throw FeedFailure.widerRange }
            position.tokens = tokens
        }
        if case .snapshot(let hasTombstones) = request.start {
            (position.snapshot, position.hasTombstones) = (.from(position.tokens.lowerBound), hasTombstones)
        }
        try await bind(&position, status)
        switch request.start {
        case .after, .snapshot: break
        case .oldest, .time: position.history.truncation = try await lastTruncation(before: position, status)
        case .now:
            // Close the time, so that a later write from a node with a slow clock cannot precede the new position.
            _ = try await quorum.read(after: position, through: position.time, limit: 1, silent: silent)
        }
        return position
    }

    /// Ties a position to the replicas of this read. Another datacenter's replicas may have changes that the reader has passed without
    /// seeing them, and will never see if its former datacenter is gone. It then goes back to its verified time.
    private mutating func bind(_ position: inout FeedPosition, _ status: FeedStatus) async throws {
        let datacenter: String? = try quorum.soleDatacenter(of: position.tokens)
        guard case .after = request.start else {
            position.datacenter = datacenter
            if quorum.shard.view.messages.formats >= .changeGaps {
                // A snapshot lacks the rows of a pending gap. Other readers do not want changes from before their start.
                if position.snapshot == nil { position.verified = position.time }
                position.verify(through: position.time, status.gaps)
            }
            return
        }
        if position.hasLostChanges(in: status.gaps) { throw FeedFailure.gap }
        if position.datacenter != datacenter {
            // What is verified but unread may be missing from the new replicas.
            var moved: FeedPosition = position
            (moved.datacenter, moved.verified) = (datacenter, position.verified.map { min($0, position.completeTime) })
            if moved.hasLostChanges(in: status.gaps) { throw FeedFailure.gap }
            position.verified = moved.verified
        }
        guard let former = exchange(&position.datacenter, with: datacenter), former != datacenter,
            try !quorum.hasAllReplicas(in: former, position.tokens),
            case let time = max(position.verified ?? 0, status.horizon), time < position.completeTime
        else { return }
        let truncation: Int64 = try await lastTruncation(
            before: self.position(at: time, in: feed(), status, position.tokens), status)
        (position.time, position.event) = (time, nil)
        position.history.truncation = min(position.history.truncation, truncation)
    }

    /// Returns the last truncation before a position. Truncation stamps use a different clock and only suggest the
    /// order, so the history of the next change decides.
    private mutating func lastTruncation(before position: FeedPosition, _ status: FeedStatus) async throws -> Int64 {
        let assumed: Int64 = position.history.truncation
        guard assumed > 0, assumed == status.truncation, isTruncationKnownToAll else { return assumed }
        let through: Int64 = try await waitUntilSettled(status)
        let outcome: FeedQuorum.Outcome = try await quorum.read(
            after: position, through: through, limit: 1, silent: silent)
        return try FeedPage.merged(records(of: outcome)).reduce(assumed) { min($0, $1.history.truncation) }
    }

    private func position(
        at time: Int64, in feed: ChangeFeed, _ status: FeedStatus, _ tokens: ClosedRange<Token> = .minimum ... .maximum
    ) -> FeedPosition {
        let eventCount: UInt32 = feed.expiredEventCount + UInt32(feed.events.prefix { $0.time <= time }.count)
        // Truncations use a different clock, so a future one can have a stamp before these times.
        let history: ChangeRecord.History = ChangeRecord.History(
            truncation: min(status.truncation, max(time, feed.createdAt)), eventCount: eventCount)
        return FeedPosition(log: log, time: time, history: history, tokens: tokens)
    }
}
