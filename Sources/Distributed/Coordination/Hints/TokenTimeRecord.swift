package import Cluster
package import DataModel
package import Environment
package import Primitives
import Synchronization

/// Persists a `TokenTimeMap` for each of several tables in one durable record.
///
/// It can be read and changed on any loop. Changes become durable later, when the owner calls `save`.
///
///     payload := (table (16) · seconds (`TokenTimeMap`))*, ascending by table
package final class TokenTimeRecord: Sendable {
    private struct State {
        var tables: [UUID: TokenTimeMap]
        var isChanged = false
        /// How much of the last payload the periodic saves must still make up for. An urgent change resets it.
        var owedByteCount: Int = 0
    }

    /// What the periodic saves write in each period, on average.
    private static let periodByteCount: Int = 512 << 10

    private let record: DurableRecord
    private let state: Mutex<State>
    private let gate = SerialGate()

    private init(_ record: DurableRecord, _ tables: [UUID: TokenTimeMap]) {
        self.record = record
        self.state = Mutex(State(tables: tables))
    }

    /// Loads the record. A corrupt record is treated as missing. On loop 0.
    package static func open(name: String, magic: UInt32, directory: String, disk: any Disk) async -> TokenTimeRecord {
        let record = DurableRecord(disk: disk, directory: directory, name: name, magic: magic)
        do {
            guard let payload = try await record.load() else { return TokenTimeRecord(record, [:]) }
            return TokenTimeRecord(record, try TokenTimeRecord.read(payload))
        } catch {
            return TokenTimeRecord(record, [:])
        }
    }

    package var isEmpty: Bool { state.withLock { $0.tables.isEmpty } }

    /// The map of a table, or nil if it is empty. Hot while a compaction runs: once per partition.
    package subscript(table: UUID) -> TokenTimeMap? { state.withLock { $0.tables[table] } }

    /// Updates the map of a table, and removes it if it becomes empty.
    ///
    /// - Parameter isUrgent: false if losing the change in a crash costs only time.
    package func change(_ table: UUID, isUrgent: Bool = true, _ body: (inout TokenTimeMap) -> Void) {
        state.withLock { state in
            let before: TokenTimeMap = state.tables[table] ?? TokenTimeMap()
            var after: TokenTimeMap = before
            body(&after)
            guard after != before else { return }
            state.tables[table] = after.isEmpty ? nil : after
            state.isChanged = true
            if isUrgent { state.owedByteCount = 0 }
        }
    }

    package func keep(only tables: Set<UUID>) {
        state.withLock { state in
            let count: Int = state.tables.count
            state.tables = state.tables.filter { tables.contains($0.key) }
            if state.tables.count != count { state.isChanged = true }
        }
    }

    /// Whether a save would write far less than one period may.
    package var isCheapToSave: Bool { state.withLock { $0.owedByteCount < TokenTimeRecord.periodByteCount / 8 } }

    /// Counts one period, and returns whether a periodic save should write. A large record is rewritten less often.
    package func isDueAfterPeriod() -> Bool {
        state.withLock { state in
            state.owedByteCount = max(0, state.owedByteCount - TokenTimeRecord.periodByteCount)
            return state.owedByteCount == 0
        }
    }

    /// Stores the record durably if it has changed. On loop 0.
    ///
    /// - Parameter omitted: returns the token ranges to save as unknown, by table. The value 0 is a mark, not a time,
    ///   and is kept. Called with the record locked.
    package func save(omitting omitted: @Sendable () -> [UUID: [ClosedRange<Token>]] = { [:] })
        async throws(MetadataError)
    {
        await gate.enter()
        defer { gate.leave() }
        let payload: [UInt8]? = state.withLock { state in
            guard state.isChanged else { return nil }
            state.isChanged = false
            var saved: [UUID: TokenTimeMap] = state.tables
            for (table, runs) in omitted() {
                for tokens in runs { saved[table]?.change(tokens) { $0 > 0 ? TokenTimeMap.never : $0 } }
            }
            let payload: [UInt8] = TokenTimeRecord.payload(saved.filter { !$0.value.isEmpty })
            state.owedByteCount = payload.count
            return payload
        }
        guard let payload else { return }
        do throws(MetadataError) {
            try await record.store(payload)
        } catch {
            state.withLock { ($0.isChanged, $0.owedByteCount) = (true, 0) }
            throw error
        }
    }

    private static func payload(_ tables: [UUID: TokenTimeMap]) -> [UInt8] {
        var writer = ByteWriter()
        for (table, seconds) in tables.sorted(by: { ($0.key.high, $0.key.low) < ($1.key.high, $1.key.low) }) {
            writer.writeIdentifier(table)
            seconds.write(to: &writer)
        }
        return writer.array()
    }

    private static func read(_ payload: [UInt8]) throws(DecodingError) -> [UUID: TokenTimeMap] {
        var tables: [UUID: TokenTimeMap] = [:]
        var reader = ByteReader(payload.span.bytes)
        while !reader.isAtEnd {
            let table: UUID = try reader.readIdentifier()
            tables[table] = try TokenTimeMap(from: &reader)
        }
        return tables
    }
}
