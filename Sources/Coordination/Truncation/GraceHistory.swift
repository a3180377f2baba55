import Cluster
import DataModel
import Environment
import Primitives
import Synchronization

/// Remembers that a table had a shorter `gc_grace_seconds` before. Raising it does not bring purged tombstones back, so
/// it must not make old hints, batches or Paxos decisions acceptable again.
///
///     payload of the record := (table (16) · grace seconds i32 · floor i64)*
///
/// Tables that have always had the default grace period are not listed.
final class GraceHistory: Sendable {
    private struct Entry: Equatable {
        var graceSeconds: Int32 = TableOptions().gcGraceSeconds
        var floorMicroseconds: Int64 = .min
    }

    private struct State {
        var entries: [UUID: Entry]
        var stored: [UUID: Entry]
    }

    private let record: DurableRecord
    private let state: Mutex<State>
    private let gate = SerialGate()

    /// `MLGH`.
    private static let magic: UInt32 = 0x4D4C_4748

    /// Reads what former processes have recorded. On loop 0.
    init(directory: String, disk: any Disk) async throws(MetadataError) {
        let record = DurableRecord(disk: disk, directory: directory, name: "graces", magic: GraceHistory.magic)
        let payload: [UInt8] = try await record.load() ?? []
        let entries: [UUID: Entry]
        do throws(DecodingError) {
            entries = try GraceHistory.entries(payload)
        } catch { throw .damaged(path: record.path, reason: "\(error)") }
        self.record = record
        self.state = Mutex(State(entries: entries, stored: entries))
    }

    private static func entries(_ payload: [UInt8]) throws(DecodingError) -> [UUID: Entry] {
        var entries: [UUID: Entry] = [:]
        var reader = ByteReader(payload.span.bytes)
        while !reader.isAtEnd {
            let high: UInt64 = try reader.readUInt64()
            let table = UUID(high: high, low: try reader.readUInt64())
            entries[table] = Entry(graceSeconds: try reader.readInt32(), floorMicroseconds: try reader.readInt64())
        }
        return entries
    }

    /// Tombstones from before this time outlived a former, shorter grace period; `.min` if there was none.
    func floor(of table: UUID) -> Int64 { state.withLock { $0.entries[table]?.floorMicroseconds ?? .min } }

    /// Takes the present grace periods of all tables. On loop 0.
    func follow(_ tables: [TableDefinition], atMicroseconds now: Int64) async {
        await gate.enter()
        defer { gate.leave() }
        let usual = Entry()
        let changed: [UUID: Entry]? = state.withLock { state in
            var next: [UUID: Entry] = [:]
            for table in tables {
                var entry: Entry = state.entries[table.id] ?? usual
                if table.options.gcGraceSeconds > entry.graceSeconds {
                    entry.floorMicroseconds = max(entry.floorMicroseconds, now - Int64(entry.graceSeconds) * 1_000_000)
                }
                entry.graceSeconds = table.options.gcGraceSeconds
                if entry != usual { next[table.id] = entry }
            }
            state.entries = next
            return next == state.stored ? nil : next
        }
        guard let changed else { return }
        do throws(MetadataError) {
            try await record.store(GraceHistory.payload(changed))
            state.withLock { $0.stored = changed }
        } catch {
            // A full disk must not hold up a schema change. The history stays in memory, and the next call stores it.
        }
    }

    private static func payload(_ entries: [UUID: Entry]) -> [UInt8] {
        var writer = ByteWriter(capacity: 16 + 28 * entries.count)
        for (table, entry) in entries.sorted(by: { ($0.key.high, $0.key.low) < ($1.key.high, $1.key.low) }) {
            writer.write(table.high)
            writer.write(table.low)
            writer.write(entry.graceSeconds)
            writer.write(entry.floorMicroseconds)
        }
        return writer.array()
    }
}
