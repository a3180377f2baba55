import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Repeats the changes that a repair is about to store behind readers who never saw them. Used on the shard's loop.
///
/// A reader can have missed a change only if all replicas of a read quorum lack it. The first of them to be repaired finds that.
struct ChangeRecovery: Sendable {
    let node: NodeCoordination
    let shard: ShardCoordination
    let log: UUID

    private struct Row {
        let key: IndexedRowKey
        let record: ChangeRecord
    }

    private static let timeoutMilliseconds: UInt32 = 5_000
    private static let concurrentCount: Int = 64
    /// How many rows of a partition are searched for a later copy of a change. Beyond them, it is repeated once more.
    private static let searchLimit: Int = 20_000

    func recover(_ mutations: [[UInt8]]) async throws {
        #if PLANTS
        if InjectedBug.isEnabled(.repairChangeSilently) { return }
        #endif
        guard shard.view.messages.formats >= .changeGaps, let changes = shard.replica.changes,
            let table = shard.replica.store.table(log),
            let base = table.definition.changeFeed?.baseID, let replication = node.tables.find(log)
        else { return }
        let (horizon, truncation): (Int64, Int64) = (changes.horizon(of: log), node.services.truncations.started(base))
        // A truncation has made the changes before it irrelevant.
        let rows: [Row] = try mutations.flatMap(ChangeRecovery.rows).filter {
            $0.record.stamp.time > horizon && $0.record.history.truncation >= truncation
        }
        let missed: [Row] = try await withoutRepeated(lackedByQuorum(rows, replication), in: table)
        let ticket: WriteTicket = WriteTicket(.repair, truncation: truncation)
        for start in stride(from: 0, to: missed.count, by: ChangeRecovery.concurrentCount) {
            let group: [ChangeRecord] = missed[start...].prefix(ChangeRecovery.concurrentCount).map(\.record)
            reached(.changeRecovered)
            try await concurrently(group, base) { try await repairRows(of: $0, in: $1.definition, replication) }
            try await concurrently(group, base) { try await changes.record($0.change, of: $1, ticket) }
        }
    }

    private static func rows(of mutation: [UInt8]) throws -> [Row] {
        try StoredPartition(mutation.span.bytes).sortedRows.map { clustering, row in
            let record: ChangeRecord = try record(in: row)
            return Row(
                key: IndexedRowKey(
                    token: record.token, key: [UInt8](record.change[record.layout.key]), clustering: clustering),
                record: record
            )
        }
    }

    private static func record(in row: [UInt8]) throws -> ChangeRecord {
        let bytes: [UInt8] = try ChangeRecord.bytes(inRow: row.span.bytes)
        return try ChangeRecord(bytes.span.bytes)
    }

    /// A replica that does not answer counts as lacking the rows.
    private func lackedByQuorum(_ rows: [Row], _ replication: TableReplication) async throws -> [Row] {
        let plans: [ReplicaPlan] = try rows.map { try shard.view.plan(for: replication, $0.key.token) }
        let body: [UInt8] = LookupRequest(log: log, rows: rows.map(\.key)).bytes
        let targets: [NodeID] = Set(plans.flatMap(\.set.natural)).sorted().filter { shard.view.isResponsive($0) }
        let answers: [NodeID: Result<[UInt8], MessageFailure>] = await FeedResponseCollector.send(
            .changeLookup, targets.map { ($0, body) }, timeout: .milliseconds(ChangeRecovery.timeoutMilliseconds), node,
            on: shard.replica.store.loop)
        var lacked: [Row] = []
        for (index, plan) in plans.enumerated() {
            let lacking: UInt64 = plan.positions { (node: NodeID) in
                (try? answers[node]?.get())?.dropFirst(index).first != 1
            }
            guard lacking & plan.localBit != 0 else { continue }
            if plan.readRule(.quorum).isMet(by: lacking) || plan.readRule(.localQuorum).isMet(by: lacking) {
                lacked.append(rows[index])
            }
        }
        return lacked
    }

    /// Leaves out the changes that a hint or another replica has already given a later time.
    private func withoutRepeated(_ rows: [Row], in table: TableStore) async throws -> [Row] {
        var (missing, searched): (Set<UUID>, Set<[UInt8]>) = (Set(rows.map(\.record.stamp.id)), [])
        for first in rows.map(\.key) where searched.insert(first.key).inserted {
            let later: ClusteringSlice = ClusteringSlice(start: first.clustering, end: ClusteringBound.afterEverything)
            let cursor: ReadCursor = table.unmeteredCursor(
                ReadCommand(partitions: .one(token: first.token, key: first.key), slices: [later]))
            search: for step in 0..<ChangeRecovery.searchLimit {
                if step % 128 == 0 { await Task.yield() }
                switch try cursor.step() {
                case .end: break search
                case .blocked: try await cursor.load()
                case .partition: break
                case .row: missing.remove(try ChangeRecovery.record(in: [UInt8](cursor.row)).stamp.id)
                }
            }
        }
        return rows.filter { missing.remove($0.record.stamp.id) != nil }
    }

    /// A consumer may read the rows that a change names, and the repair of the table itself may come later.
    private func repairRows(
        of record: ChangeRecord, in base: TableDefinition, _ replication: TableReplication
    )
        async throws
    {
        let set: ReplicaSet = try shard.view.plan(for: replication, record.token).set
        let plan: ReplicaPlan = shard.view.plan(
            forAll: set.natural.filter(shard.view.isResponsive), strategy: set.strategy)
        let (change, now): ([UInt8], Int64) = (record.change, shard.replica.trustedSeconds)
        let rows: ReadCommand = try base.imageCommand(for: change)
        let ranges: [ReadCommand] = try StoredPartition(change.span.bytes).ranges.map {
            ReadCommand(partitions: rows.partitions, slices: [ClusteringSlice(start: $0.start, end: $0.end)])
        }
        for var command in [rows] + ranges {
            repeat {
                let request: PageRequest = PageRequest(
                    table: base.id, command: command, nowSeconds: now, graceStart: base.options.graceStart(at: now),
                    rowLimit: 1_000, byteLimit: 64 << 10)
                let page: MergedPage = try await shard.reads.page(
                    request, plan, .all, ReadPolicy(speculation: .never, repairs: true),
                    timeoutMilliseconds: ChangeRecovery.timeoutMilliseconds)
                guard let covered = page.covered else { break }
                command = command.after(covered)
            } while !command.slices.isEmpty
        }
    }

    /// The records start in order, so that repeated changes keep theirs.
    private func concurrently(
        _ records: [ChangeRecord], _ base: UUID,
        _ body: @escaping @Sendable (ChangeRecord, TableStore) async throws -> Void
    ) async throws {
        let tasks: [LoopWork<Void, any Error>] = records.map { record in
            LoopWork("recover a change", on: shard.replica.store.loop, of: node.services.host) {
                if let table = shard.replica.store.table(base) { try await body(record, table) }
            }
        }
        for work in tasks { try await work.value() }
    }
}
