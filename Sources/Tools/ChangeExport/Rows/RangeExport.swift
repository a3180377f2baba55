import CQL
import DataModel
import Driver
import Environment

/// Exports the rows of one token range. A change only names keys; their rows are read from the table.
///
///     changes ─▶ keys ─▶ read the rows ─▶ store their keys ─▶ send ─▶ remove deleted keys ─▶ store the position
///
/// Confined to loop 0; `Sendable` is unchecked for that reason.
final class RangeExport: @unchecked Sendable {
    typealias Sinks = (rows: any MessageSink, deadLetters: (any MessageSink)?)

    private let range: HeldRange
    private let session: ExportSession
    private let keys: ExportedKeys
    private let envelope: RowEnvelope
    private let sinks: Sinks
    private var table: ExportedTable
    private var pending: [(key: ExportKey, cause: FeedRow?)] = []
    /// How many rows are read at once. It follows their size.
    private var readCount: Int = 8
    /// The rows that changes of partitions in this page have sent.
    private var expanded: Set<ExportKey> = []

    private static let batchByteLimit: Int = 2 << 20
    private static let expandedLimit: Int = 50_000

    init(_ range: HeldRange, _ session: ExportSession, _ envelope: RowEnvelope, to sinks: Sinks) async throws {
        (self.range, self.session, self.envelope, self.sinks) = (range, session, envelope, sinks)
        keys = ExportedKeys(session: session)
        table = try await ExportedTable(session)
    }

    /// Returns when an export that does not follow has caught up.
    func run(from start: ChangePosition) async throws {
        var options: ChangeFeedOptions = session.options.feed
        options.tokens = range.tokens
        var cursor: FeedCursor = FeedCursor(
            try FeedSource(session.name(), session: session.session, options: options), from: start)
        // A snapshot does not show what was deleted since an earlier run.
        var needsAllKeys: Bool = start == .snapshot
        while let page = try await cursor.next() {
            if exchange(&needsAllKeys, with: false) { try await add(.tokens(range.tokens), cause: nil) }
            if !page.changes.isEmpty { try await session.requireUnmaskedKeys() }
            try await export(page.changes)
            try await range.renew(storing: page.progress.position)
            if range.isStopping || range.successor != nil { throw HeldRange.Interruption() }
        }
    }

    private func export(_ changes: [FeedRow]) async throws {
        // All reads follow the whole page, so one is enough for each key. But consumers count the changes of a transaction.
        var seen: Set<ExportKey> = []
        defer { expanded = [] }
        for change in changes {
            guard let text = change.key else {
                if change.operation == .schema { table = try await ExportedTable(session) }
                if RangeExport.affectsAllRows(change) { try await add(.tokens(range.tokens), cause: change) }
                continue
            }
            let key: ExportKey = try table.key(JSONValue(parsing: text).parts)
            let isRow: Bool = key.values.count == table.key.count
            let isDeletion: Bool = change.operation == .rangeDelete || change.operation == .partitionDelete
            // The page can have a write to a new static column before its schema change.
            if !isRow, !isDeletion, change.isFromSnapshot || !table.hasStatics && session.options.columns != nil {
                continue
            }
            guard change.operation == .rangeDelete || seen.insert(key).inserted || isRow && change.transaction != nil
            else {
                continue
            }
            #if PLANTS
            if InjectedBug.isEnabled(.exportIgnoresRangeDeletion), change.operation == .rangeDelete { continue }
            #endif
            if isRow {
                try await add(key, cause: change)
            } else {
                try await add(.partition(key.partition, table.bounds(of: change, in: key)), cause: change)
            }
        }
        try await flush()
    }

    /// A false positive only repeats the rows.
    private static func affectsAllRows(_ change: FeedRow) -> Bool {
        let words: Set<Substring> = Set((change.details ?? "").split { !$0.isLetter && $0 != "_" })
        return change.operation == .truncate || !words.isDisjoint(with: ["DROP", "MASKED"])
            || words.isSuperset(of: ["TYPE", "RENAME"])
    }

    private func add(_ scope: ExportedKeys.Scope, cause: FeedRow?) async throws {
        try await keys.forEach(in: scope) { values in
            let key: ExportKey = try table.key(values)
            if case .partition = scope {
                if expanded.contains(key) { return }
                if expanded.count < RangeExport.expandedLimit { expanded.insert(key) }
            }
            try await add(key, cause: cause)
        }
    }

    private func add(_ key: ExportKey, cause: FeedRow?) async throws {
        pending.append((key, cause))
        if pending.count >= ExportedKeys.pageSize { try await flush() }
    }

    private func flush() async throws {
        while !pending.isEmpty { try await sendBatch() }
    }

    private func sendBatch() async throws {
        try await range.requireOwnership()
        var (states, distinct, count, byteCount): ([RowState], Set<ExportKey>, Int, Int) = ([], [], 0, 0)
        while count < pending.count, byteCount < RangeExport.batchByteLimit {
            let wanted: [ExportKey] = pending[count...].prefix(readCount).map(\.key)
            let found: [RowState] = try await read(wanted.filter { distinct.insert($0).inserted })
            let sizes: [Int] = found.compactMap { $0.values?.reduce(1) { $0 + ($1?.count ?? 0) } }
            readCount = max(1, min(2 * readCount, 32, RangeExport.batchByteLimit / (sizes.max() ?? 1)))
            states += found
            (count, byteCount) = (count + wanted.count, sizes.reduce(byteCount, +))
        }
        let batch: [(key: ExportKey, cause: FeedRow?)] = Array(pending.prefix(count))
        pending.removeFirst(count)
        try await send(states, for: batch)
        if range.isValid {
            let timestamp: Int64 = range.nextTimestamp()
            try await session.map(states.filter { $0.values == nil && $0.wasExported }) { [keys] in
                try await keys.remove($0.key, at: timestamp)
            }
            return
        }
        // After a long pause, these messages may have followed newer ones of the range's next owner.
        while !states.isEmpty {
            states = zip(states, try await read(states.map(\.key))).filter { $0.values != $1.values }.map(\.1)
            try await send(states, for: states.map { ($0.key, nil) })
        }
    }

    private func read(_ wanted: [ExportKey]) async throws -> [RowState] {
        let (selection, timestamp): (String, Int64) = (table.selection, range.nextTimestamp())
        do {
            return try await session.map(wanted) { [session, keys] key in
                let rows: ResultRows = try await session.send(selection, key.values.map(SerializedValue.init)).rows
                let values: [[UInt8]?]? = Array(rows).first.map { (0..<$0.count).map($0.bytes(at:)) }
                let wasExported: Bool = try await keys.contains(key)
                // Also if it exists, because a former owner's removal may be in flight.
                if values != nil { try await keys.insert(key, at: timestamp) }
                return RowState(key: key, columns: rows.columns, values: values, wasExported: wasExported)
            }
        } catch CQLError.invalid(let message) {
            // A key column may have been renamed.
            table = try await ExportedTable(session)
            guard table.selection != selection else { throw CQLError.invalid(message: message) }
            return try await read(wanted)
        }
    }

    private func send(_ states: [RowState], for batch: [(key: ExportKey, cause: FeedRow?)]) async throws {
        var byKey: [ExportKey: RowState] = states.reduce(into: [:]) { $0[$1.key] = $1 }
        var (accepted, refused): ([DebeziumEnvelope.Message], [DebeziumEnvelope.Message]) = ([], [])
        let now: Int64 = session.host.time.wallMicroseconds / 1_000
        for (key, cause) in batch {
            guard let state = byKey[key] else { continue }
            byKey[key]?.wasExported = true
            for message in try envelope.messages(for: state, cause: cause, nowMilliseconds: now) {
                let byteCount: Int = message.key.utf8.count + (message.value?.utf8.count ?? 0)
                if byteCount <= session.options.messageByteLimit {
                    accepted.append(message)
                } else if sinks.deadLetters != nil {
                    let notice: String = jsonObject([
                        "error": "\"too large\"", "bytes": "\(byteCount)", "source": envelope.source(cause, now),
                    ])
                    refused.append((message.key, notice, message.routingByteCount))
                } else {
                    throw ExportFailure(
                        "the row \(JSONValue.array(key.json).compactText) needs a message of \(byteCount) bytes; use --columns or "
                            + "--dead-letter-topic, or raise -X message.max.bytes and the topic's max.message.bytes")
                }
            }
        }
        if !accepted.isEmpty { try await sinks.rows.send(accepted) }
        if !refused.isEmpty { try await sinks.deadLetters?.send(refused) }
    }
}
