package import Cluster
package import DataModel
package import Environment
package import Primitives
import Synchronization

/// Records the last truncation of each table on this node. Its local time prevents older hints and batches from
/// resurrecting rows. Its stamp, which is the same on all nodes, prevents rows read before the truncation on one node
/// from being written after it on another.
///
///     payload of the record := format u8 (1) · (table (16) · microseconds i64 · stamp i64)*
///
/// A node compares its times only with hints and batches that it stored itself, so clock skew is harmless. Stamps
/// increase with each truncation of a table, whichever node coordinates it. A node has *begun* a truncation before it
/// removes anything, and has *finished* it once all data is gone. A record without the format byte predates stamps.
package final class TruncationTimes: Sendable {
    private struct Entry {
        /// `.min` if this node has not truncated the table itself.
        var microseconds: Int64 = .min
        var started: Int64 = 0
        var finished: Int64 = 0
        /// The last stamp that `adoptUnlessStarted` took over; not stored.
        var adopted: Int64 = 0
    }

    private struct State {
        var entries: [UUID: Entry]
        /// Truncations that peers have finished and this node has not, with the time at which it learned of them.
        var finishedByPeers: [UUID: (stamp: Int64, sinceNanoseconds: UInt64)] = [:]
        /// The newest stamp of any table, whether this node took part in the truncation or only learned of it.
        var newest: Int64 = 0
        /// The truncations that this node is recording right now.
        var announced: [(table: UUID, stamp: Int64, microseconds: Int64)] = []
        var fences: [ShardFence] = []
        /// For each table, the last stamp whose adoption failed.
        var unrecorded: [UUID: Int64] = [:]
        /// For each table, the last truncation that this process has performed as a member.
        var emptied: [UUID: Int64] = [:]
        /// For each table, the last truncation that had begun when a stream of it was opened.
        var streamed: [UUID: Int64] = [:]
    }

    private let record: DurableRecord
    private let state: Mutex<State>
    private let gate = SerialGate()
    private let adoptionFailed = Hook<@Sendable (UUID, String) -> Void>()

    private static let magic: UInt32 = 0x4D4C_5452
    private static let format: UInt8 = 1
    /// After this time a truncation has finished on all nodes or failed: far longer than any
    /// `truncate_request_timeout`.
    private static let longestTruncation: Duration = .seconds(600)

    private init(_ record: DurableRecord, _ entries: [UUID: Entry]) {
        self.record = record
        self.state = Mutex(State(entries: entries, newest: entries.values.map(\.started).max() ?? 0))
    }

    /// Loads the stored record. On loop 0.
    package static func open(directory: String, disk: any Disk) async throws(MetadataError) -> TruncationTimes {
        let record = DurableRecord(disk: disk, directory: directory, name: "truncations", magic: magic)
        guard let payload = try await record.load() else { return TruncationTimes(record, [:]) }
        do throws(DecodingError) {
            return TruncationTimes(record, try entries(payload))
        } catch { throw .corrupt(path: record.path, reason: "\(error)") }
    }

    private static func entries(_ payload: [UInt8]) throws(DecodingError) -> [UUID: Entry] {
        var entries: [UUID: Entry] = [:]
        var reader = ByteReader(payload.span.bytes)
        let hasStamps: Bool = payload.count % 8 == 1
        if hasStamps, try reader.readUInt8() != format { throw .invalid(offset: 0, what: "an unknown format") }
        while !reader.isAtEnd {
            let table: UUID = try reader.readIdentifier()
            var entry = Entry(microseconds: try reader.readInt64())
            if hasStamps { entry.started = try reader.readInt64() }
            // A node that crashed midway never acknowledged the truncation, so it is safe to treat as finished.
            entry.finished = entry.started
            entries[table] = entry
        }
        return entries
    }

    /// When a table was last truncated here, in microseconds since 1970.
    package func time(of table: UUID) -> Int64? {
        state.withLock { state in state.entries[table].flatMap { $0.microseconds == .min ? nil : $0.microseconds } }
    }

    /// The local truncation times of all tables.
    package var all: [UUID: Int64] {
        state.withLock { state in
            state.entries.compactMapValues { $0.microseconds == .min ? nil : $0.microseconds }
        }
    }

    /// Returns the time up to which a table's Paxos values are discarded, by their first proposal; nil if never
    /// truncated.
    ///
    /// A node that joined after a truncation knows only its stamp. The local time of a recreation is ignored: a node
    /// that was down learns of it late, after values have been decided for the new table.
    package func paxosCutoff(of table: TableDefinition) -> Int64? {
        guard let entry = state.withLock({ $0.entries[table.id] }) else { return nil }
        return entry.started == table.recreatedAtMicroseconds ? entry.started : max(entry.microseconds, entry.started)
    }

    /// Treats each `CREATE TABLE … WITH ID` that is new to this node as a truncation, stamped with its time. Called once
    /// storage has removed the rows of the former table, and before statements see the new one. On loop 0.
    func noteRecreations(_ tables: [TableDefinition], clock: HybridClock) async throws(MetadataError) {
        for table in tables where table.incarnation > 0 && started(table.id) < table.recreatedAtMicroseconds {
            _ = try await begin(table.id, stamp: table.recreatedAtMicroseconds, at: clock.nextCutoff())
            finish(table.id, stamp: table.recreatedAtMicroseconds)
            noteEmptied(table.id, stamp: table.recreatedAtMicroseconds)
        }
    }

    // MARK: Stamps

    /// The newest known stamp of any table. A write that starts now is ordered after the start of that truncation.
    package var newest: Int64 { state.withLock { $0.newest } }

    /// Records that a truncation has begun on some node.
    func observe(_ stamp: Int64) {
        state.withLock { TruncationTimes.raise(&$0, to: stamp) }
    }

    /// Returns the truncation stamp for a counter total that is read from now on.
    ///
    /// A truncation that this node has known of for a minute without finishing it has failed or was missed, and must
    /// not block its counters permanently.
    func stampOfTotals(in table: UUID, at nanoseconds: UInt64) -> Int64 {
        state.withLock { state in
            let entry: Entry = state.entries[table] ?? Entry()
            let pending: Int64 = max(entry.started, state.finishedByPeers[table]?.stamp ?? 0)
            guard pending > entry.finished else { return entry.finished }
            guard let known = state.finishedByPeers[table], known.stamp == pending else {
                state.finishedByPeers[table] = (pending, nanoseconds)
                return entry.finished
            }
            return nanoseconds > known.sinceNanoseconds &+ 60_000_000_000 ? pending : entry.finished
        }
    }

    /// Keeps a shard's copy of `newest` up to date.
    func publish(to fence: ShardFence) {
        state.withLock { state in
            state.fences.append(fence)
            fence.truncation.store(state.newest, ordering: .relaxed)
        }
    }

    private static func raise(_ state: inout State, to stamp: Int64) {
        guard stamp > state.newest else { return }
        state.newest = stamp
        for fence in state.fences { fence.truncation.store(stamp, ordering: .relaxed) }
    }

    /// Returns the table's last truncation finished here, or 0. Rows read after this call are newer than it.
    package func finished(_ table: UUID) -> Int64 { state.withLock { $0.entries[table]?.finished ?? 0 } }

    /// The last finished truncation of each table, oldest first.
    package var finishedStamps: [(table: UUID, stamp: Int64)] {
        let stamps: [(table: UUID, stamp: Int64)] = state.withLock { $0.entries.map { ($0.key, $0.value.finished) } }
        return stamps.sorted { ($0.stamp, $0.table.high, $0.table.low) < ($1.stamp, $1.table.high, $1.table.low) }
    }

    /// The last truncation of a table that this node knows of; 0 for none.
    package func started(_ table: UUID) -> Int64 { state.withLock { $0.entries[table]?.started ?? 0 } }

    /// As `started`, but including a truncation whose time has been taken and that is still being recorded.
    package func announced(_ table: UUID) -> Int64 {
        state.withLock { state in
            state.announced.reduce(state.entries[table]?.started ?? 0) { $1.table == table ? max($0, $1.stamp) : $0 }
        }
    }

    /// Returns the creation time for a mutation built from the table's current rows. While a truncation is being
    /// recorded, those rows predate it.
    ///
    /// - Parameter now: must be read before the call.
    func hintTimeForStoredRows(in table: UUID, now: Int64) -> Int64 {
        state.withLock { state in state.announced.reduce(now) { $1.table == table ? min($0, $1.microseconds) : $0 } }
    }

    /// Whether rows read when `known` was the last finished truncation may have been truncated here. This holds for
    /// only a minute, so that a replica that has missed a truncation does not block its peers permanently.
    func isOvertaken(_ known: Int64, in table: UUID, now: Int64) -> Bool {
        state.withLock { state in
            if state.announced.contains(where: { $0.table == table && $0.stamp > known }) { return true }
            guard let entry = state.entries[table], entry.started > known else { return false }
            return entry.microseconds > now &- 60_000_000
        }
    }

    /// Begins a truncation at the current time. It takes effect immediately, before it is durable. On loop 0.
    func begin(_ table: UUID, stamp: Int64, clock: HybridClock) async throws(MetadataError) -> Int64? {
        let microseconds: Int64 = state.withLock { state in
            let now: Int64 = clock.nextCutoff()
            state.announced.append((table, stamp, now))
            return now
        }
        defer { state.withLock { $0.announced.removeAll { $0 == (table, stamp, microseconds) } } }
        return try await begin(table, stamp: stamp, at: microseconds)
    }

    /// Records durably that a table is about to be truncated. On loop 0.
    ///
    /// - Returns: Nil on success, or the stamp of another truncation that is not older, in which case nothing is
    ///   recorded.
    package func begin(
        _ table: UUID, stamp: Int64, at microseconds: Int64
    ) async throws(MetadataError) -> Int64? {
        try await change { entries in
            var entry: Entry = entries[table] ?? Entry()
            guard entry.started < stamp else { return entry.started }
            entry.started = stamp
            entry.microseconds = max(microseconds, entry.microseconds)
            entries[table] = entry
            return nil
        }
    }

    /// Call once all data from before a truncation is gone.
    package func finish(_ table: UUID, stamp: Int64) {
        state.withLock { state in
            guard var entry = state.entries[table], entry.started >= stamp else { return }
            entry.finished = max(entry.finished, stamp)
            state.entries[table] = entry
        }
    }

    /// Records durably that a table is emptied on this node only, outside any cluster-wide truncation. On loop 0.
    package func recordLocalTruncation(_ table: UUID, at microseconds: Int64) async throws(MetadataError) {
        _ = try await change { entries in
            var entry: Entry = entries[table] ?? Entry()
            entry.microseconds = max(microseconds, entry.microseconds)
            entries[table] = entry
            return nil
        }
    }

    // MARK: Streamed rows

    /// Notes that this node has removed all rows of a table, which also invalidates the streams that it is receiving.
    func noteEmptied(_ table: UUID, stamp: Int64) {
        state.withLock { $0.emptied[table] = stamp }
    }

    /// Notes that this node is about to receive a stream of a table. Called after the ingest has begun.
    package func noteStream(of table: UUID) {
        state.withLock { state in state.streamed[table] = state.entries[table]?.started }
    }

    /// False only if this process has truncated the table after the last stream of it was opened.
    func mayHaveStreamedRows(_ table: UUID) -> Bool {
        state.withLock { ($0.streamed[table] ?? 0) >= ($0.emptied[table] ?? 0) }
    }

    // MARK: Missed truncations

    /// Whether this node has missed a truncation that its peers have finished: it was not a member then, or its part
    /// failed and the client got an error. True only after the stamp has been known for so long that no coordinator
    /// still waits.
    package func hasMissed(_ stamp: Int64, of table: UUID, at nanoseconds: UInt64) -> Bool {
        state.withLock { state in
            guard stamp > state.entries[table]?.finished ?? 0 else {
                state.finishedByPeers[table] = nil
                return false
            }
            guard let known = state.finishedByPeers[table], known.stamp == stamp else {
                state.finishedByPeers[table] = (stamp, nanoseconds)
                return false
            }
            return nanoseconds &- known.sinceNanoseconds
                > UInt64(max(0, TruncationTimes.longestTruncation / .nanoseconds(1)))
        }
    }

    /// Records a missed truncation as finished without removing any data, so that this node can again exchange rows
    /// with the peers that performed it. On loop 0.
    package func adopt(_ stamp: Int64, of table: UUID) async throws(MetadataError) {
        _ = try await change { entries in
            var entry: Entry = entries[table] ?? Entry()
            // A new node records a recreated table when it joins, which is later than the stamped event.
            if stamp > entry.started { entry.microseconds = min(entry.microseconds, stamp) }
            entry.started = max(entry.started, stamp)
            entries[table] = entry
            return nil
        }
        finish(table, stamp: stamp)
        state.withLock { $0.finishedByPeers[table] = nil }
    }

    /// Adopts a truncation that another replica has begun, but that was not requested from this node. On loop 0.
    ///
    /// If it is still in progress, this node responds to its coordinator with the stamp, and the coordinator retries
    /// with a newer one.
    ///
    /// - Returns: Whether the stamp is an adopted one; false if this node takes part in that truncation.
    func adoptUnlessStarted(_ stamp: Int64, of table: UUID) async throws(MetadataError) -> Bool {
        let known: Int64? = try await change { entries in
            var entry: Entry = entries[table] ?? Entry()
            guard entry.started < stamp, entry.finished == entry.started else { return entry.started }
            entry.microseconds = min(entry.microseconds, stamp)
            (entry.started, entry.finished, entry.adopted) = (stamp, stamp, stamp)
            entries[table] = entry
            return nil
        }
        return known == nil
            || state.withLock { $0.entries[table].map { $0.adopted == stamp && $0.started == stamp } } == true
    }

    /// Sets the callback for a counter write that cannot adopt a truncation. It runs once per truncation.
    package func whenAdoptionFails(_ body: @escaping @Sendable (UUID, String) -> Void) {
        adoptionFailed.set(body)
    }

    func noteFailedAdoption(_ stamp: Int64, of table: UUID, _ error: any Error) {
        let isNew: Bool = state.withLock { $0.unrecorded.updateValue(stamp, forKey: table) != stamp }
        if isNew { adoptionFailed.function?(table, "\(error)") }
    }

    /// Removes the entries of dropped tables. On loop 0.
    package func forget(_ tables: [UUID]) async throws(MetadataError) {
        let isKnown: Bool = state.withLock { state in
            for table in tables { (state.finishedByPeers[table], state.unrecorded[table]) = (nil, nil) }
            for table in tables { (state.emptied[table], state.streamed[table]) = (nil, nil) }
            return tables.contains { state.entries[$0] != nil }
        }
        guard isKnown else { return }
        _ = try await change { entries in
            for table in tables { entries[table] = nil }
            return nil
        }
    }

    /// Changes and stores the entries. Changes are serialized, because each rewrites the whole record.
    ///
    /// - Parameter body: returns a non-nil value if it has changed nothing.
    private func change(_ body: (inout [UUID: Entry]) -> Int64?) async throws(MetadataError) -> Int64? {
        await gate.enter()
        defer { gate.leave() }
        var changed: [UUID: Entry] = state.withLock { $0.entries }
        if let reason = body(&changed) { return reason }
        var writer = ByteWriter(capacity: 1 + 32 * changed.count)
        writer.write(TruncationTimes.format)
        for (table, entry) in changed.sorted(by: { ($0.key.high, $0.key.low) < ($1.key.high, $1.key.low) }) {
            writer.writeIdentifier(table)
            writer.write(entry.microseconds)
            writer.write(entry.started)
        }
        try await record.store(writer.array())
        state.withLock { [changed] state in
            var next: [UUID: Entry] = changed
            // Preserve the truncations that finished during the write.
            for (table, entry) in state.entries {
                if let known = next[table]?.finished { next[table]?.finished = max(known, entry.finished) }
            }
            state.entries = next
            for fence in state.fences { fence.truncationVersion.add(1, ordering: .relaxed) }
            TruncationTimes.raise(&state, to: next.values.map(\.started).max() ?? 0)
        }
        return nil
    }
}
