import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// The suspects of a node. Each is kept by the shard of its token.
struct SuspectLogs: Sendable {
    let shards: [SuspectLog]
    private let slices: ShardSlices

    init(_ table: TableDefinition, _ replica: NodeReplica) {
        (shards, slices) = (replica.shards.map { SuspectLog(table, $0) }, replica.slices)
    }

    /// Called on any loop.
    func add(_ suspect: Suspect) {
        let log: SuspectLog = shards[slices.shard(of: suspect.key.token)]
        guard log.loop.isCurrent else { return log.loop.execute { add(suspect) } }
        if log.isFull, suspect.extent != .table { add(Suspect(wholeOf: suspect.table)) } else { log.add(suspect) }
    }
}

/// Keeps one shard's suspects in `system.view_suspects`. Confined to its loop; `Sendable` is unchecked for that reason.
final class SuspectLog: @unchecked Sendable {
    /// A suspect that is added again gets a greater timestamp, so the end of an earlier check does not remove it.
    typealias Entry = (suspect: Suspect, timestamp: Int64)
    /// All suspects up to the timestamp were stored at that monotonic time.
    typealias Cut = (timestamp: Int64, time: Duration)

    /// The tables that have suspects: since when, and the timestamp of the newest.
    private(set) var tables: [UUID: (since: Duration, newest: Int64)] = [:]
    private let replica: ReplicaShard
    let definition: TableDefinition
    private let layout: KeyLayout
    private var queue: ArraySlice<Entry> = []
    private var queued: Set<Suspect> = []
    private lazy var tasks = TaskSet(replica.host)
    private var (lastTimestamp, storedTimestamp): (Int64, Int64) = (0, 0)
    /// Repeated suspects count each time, until a scan corrects the number.
    private var byteCount: Int = 0
    private var queuedByteCount: Int = 0
    var isStopped: Bool = false

    /// The limits for all shards together, on disk and in memory.
    private static let byteLimit: Int = 512 << 20
    private static let queuedByteLimit: Int = 16 << 20
    private static let pageByteLimit: Int = 32 << 10

    init(_ definition: TableDefinition, _ replica: ReplicaShard) {
        (self.definition, self.replica, layout) = (definition, replica, KeyLayout(definition))
    }

    var loop: any Loop { replica.store.loop }
    var cut: Cut { (storedTimestamp, .nanoseconds(replica.host.time.monotonicNanoseconds)) }

    var isFull: Bool {
        let count: Int = replica.store.slices.count
        return byteCount > SuspectLog.byteLimit / count
            || queuedByteCount > max(1 << 20, SuspectLog.queuedByteLimit / count)
    }

    /// Finds the suspects from before the restart. Called before `add`.
    func load() async throws {
        lastTimestamp = max(0, replica.store.table(definition.id)?.newestTimestamp ?? 0)
        storedTimestamp = lastTimestamp
        var mark: ReadMark?
        repeat {
            for entry in try await page(after: &mark) { note(entry) }
        } while mark != nil
    }

    func add(_ suspect: Suspect) {
        guard queued.insert(suspect).inserted else { return }
        lastTimestamp = max(lastTimestamp + 1, replica.host.time.wallMicroseconds)
        note((suspect, lastTimestamp))
        queue.append((suspect, lastTimestamp))
        queuedByteCount += suspect.key.byteCount
        tasks.start("store suspect rows", on: loop) { await self.write() }
    }

    private func note(_ entry: Entry) {
        let known: (since: Duration, newest: Int64) = tables[entry.suspect.table] ?? (cut.time, 0)
        tables[entry.suspect.table] = (known.since, max(known.newest, entry.timestamp))
        byteCount += entry.suspect.key.byteCount
    }

    private func write() async {
        while let entry = queue.first {
            var row: DecodedRow = DecodedRow()
            row.marker = RowMarker(timestamp: entry.timestamp)
            do { try await store(row, for: entry.suspect) } catch {
                // Storage itself reports why it rejects writes.
                guard !isStopped, await replica.host.time.tick(.milliseconds(200)) else { return }
                continue
            }
            queued.remove(queue.removeFirst().suspect)
            (storedTimestamp, queuedByteCount) = (entry.timestamp, queuedByteCount - entry.suspect.key.byteCount)
            if queue.count % 64 == 63 { await Task.yield() }
        }
        queue = []
    }

    func remove(_ entries: [Entry]) async throws {
        for entry in entries {
            var row: DecodedRow = DecodedRow()
            row.deletion = Deletion(timestamp: entry.timestamp, localSeconds: replica.host.time.wallSeconds)
            try await store(row, for: entry.suspect)
        }
    }

    /// Ends a scan that has removed all suspects up to `cut`, except some of the `deferred` tables.
    func finish(_ cut: Cut, deferred: Set<UUID>, remainingByteCount: Int) {
        for (table, state) in tables where !deferred.contains(table) {
            tables[table] = state.newest > cut.timestamp ? (max(state.since, cut.time), state.newest) : nil
        }
        byteCount = remainingByteCount
    }

    /// Returns the next suspects in token order, and sets `mark` to nil at the end. Corrupt SSTables are skipped.
    func page(after mark: inout ReadMark?) async throws -> [Entry] {
        guard let table = replica.store.table(definition.id) else { throw ViewFailure.stopping }
        let all: ReadCommand = ReadCommand(partitions: .all)
        let scan: RowScan = RowScan(table.cursor(mark.take().map(all.after) ?? all, where: { _ in true }))
        var (entries, size): ([Entry], Int) = ([], 0)
        while mark == nil, let stored = try await scan.next() {
            size += stored.key.byteCount
            if size > SuspectLog.pageByteLimit {
                mark = ReadMark(token: stored.key.token, key: stored.key.partition, clustering: stored.key.clustering)
            }
            let row: DecodedRow = try DecodedRow(stored.body)
            guard let marker = row.marker, let values = try layout.values(of: stored.key, row), case let id = values[1],
                let table = UUID(id.span.bytes), let extent = values[2].first.flatMap(Suspect.Extent.init)
            else { continue }
            entries.append(
                (Suspect(table: table, RowKey(partition: values[0], clustering: values[3]), extent), marker.timestamp))
        }
        return entries
    }

    private func store(_ row: DecodedRow, for suspect: Suspect) async throws {
        let values: [[UInt8]] = [
            suspect.key.partition, suspect.table.bytes, [suspect.extent.rawValue], suspect.key.clustering,
        ]
        guard let table = replica.store.table(definition.id), let key = layout.key(of: values) else {
            throw ViewFailure.stopping
        }
        _ = try await replica.applyWhenAdmitted(
            ViewRow(table: definition.id, key: key, row: row).mutation, to: table, WriteTicket(.client))
    }
}
