package import Cluster
package import DataModel
package import Environment
package import Primitives
import Synchronization

/// The token ranges in which replicas have permanently missed writes because this node dropped their hints. Repair
/// handles these ranges first.
///
/// The ring is divided into `cellCount` equal cells, which bounds the state no matter how many writes are missed.
package final class MissedWrites: Sendable {
    private let marks: TokenTimeRecord
    /// When hints of unknown tables were last dropped.
    private let unknownLossAtSeconds = Mutex<Int64>(TokenTimeMap.never)
    private let time: any TimeSource

    private static let cellBits: UInt64 = 10
    package static let cellCount = 1 << 10
    /// A cell is marked this far into the future, so that each write in a stream of missed writes costs only a lookup.
    package static let aheadSeconds: Int64 = 8

    private static let magic: UInt32 = 0x4D4C_524D

    private init(_ marks: TokenTimeRecord, _ time: any TimeSource) {
        self.marks = marks
        self.time = time
    }

    /// Loads the stored marks. If they are lost, the regular repair cycle still verifies every range. On loop 0.
    package static func open(directory: String, host: Host) async -> MissedWrites {
        MissedWrites(
            await TokenTimeRecord.open(name: "missed", magic: magic, directory: directory, disk: host.disk),
            host.time)
    }

    /// Records that a replica will never receive a mutation. May be called on any loop.
    package func note(_ mutation: RawSpan) {
        guard let table = UUID(mutation), let token = Token(ofMutation: mutation) else { return }
        note(table, token)
    }

    package func note(_ table: UUID, _ token: Token) {
        let width: UInt64 = .max >> MissedWrites.cellBits
        let first: UInt64 = token.ordinal & ~width
        note(table, tokens: Token(ordinal: first)...Token(ordinal: first | width))
    }

    package func note(_ table: UUID, tokens: ClosedRange<Token>) {
        let now: Int64 = time.wallSeconds
        marks.change(table) { times in
            if times.smallest(in: tokens) < now { times.raise(tokens, to: now + MissedWrites.aheadSeconds) }
        }
    }

    /// Records that a process which has just ended may have lost writes in some ranges.
    package func noteCrash(_ table: UUID, in ranges: TokenRanges) {
        adopt(table, TokenTimeMap(ranges, at: time.wallSeconds))
    }

    package func adopt(_ table: UUID, _ reported: TokenTimeMap) {
        marks.change(table) { $0 = $0.combined(with: reported, max) }
    }

    /// Clears the marks that are no later than those of `verified`.
    package func clear(_ table: UUID, through verified: TokenTimeMap) {
        clear(table) { $0 = $0.combined(with: verified) { $0 <= $1 ? TokenTimeMap.never : $0 } }
    }

    /// No range of the ring contains the minimum token, so its mark goes with that of the next token.
    private func clear(_ table: UUID, _ change: (inout TokenTimeMap) -> Void) {
        marks.change(table) { times in
            change(&times)
            let next: Int64 = times.seconds(of: Token(ordinal: 1))
            if times.seconds(of: .minimum) > next { times.set(.minimum ... .minimum, to: next) }
        }
    }

    /// Returns nil if the table has none.
    package func marks(of table: UUID) -> TokenTimeMap? { marks[table] }

    /// Records that hints were dropped without their tables and tokens being known.
    package func noteUnknownLoss() {
        let now: Int64 = time.wallSeconds
        unknownLossAtSeconds.withLock { $0 = max($0, now) }
    }

    /// Marks all ranges of `tables` if hints of unknown tables were dropped.
    package func spread(over tables: [UUID]) {
        let seconds: Int64 = unknownLossAtSeconds.withLock { $0 }
        guard seconds > TokenTimeMap.never else { return }
        for table in tables {
            marks.change(table) { $0.raise(.minimum ... .maximum, to: seconds) }
        }
        unknownLossAtSeconds.withLock { if $0 == seconds { $0 = TokenTimeMap.never } }
    }

    package var isEmpty: Bool { marks.isEmpty && unknownLossAtSeconds.withLock { $0 == TokenTimeMap.never } }

    /// Returns the token ranges of a table with missed writes, sorted, with adjacent ranges merged.
    package func tokens(of table: UUID) -> [ClosedRange<Token>] {
        guard let times = marks[table] else { return [] }
        var found: [ClosedRange<Token>] = []
        for (index, run) in times.runs.enumerated() where run.seconds > TokenTimeMap.never {
            let next: Token? = index + 1 < times.runs.count ? times.runs[index + 1].first : nil
            let last: Token = next.map { Token(ordinal: $0.ordinal - 1) } ?? .maximum
            if let before = found.last, before.upperBound.ordinal &+ 1 == run.first.ordinal {
                found[found.count - 1] = before.lowerBound...last
            } else {
                found.append(run.first...last)
            }
        }
        return found
    }

    /// Gives a change log the marks of its table, and returns whether it may have missed writes.
    package func copy(from table: UUID, to log: UUID) -> Bool {
        for run in marks[table]?.seconds(in: .minimum ... .maximum) ?? [] {
            marks.change(log) { if $0.smallest(in: run.tokens) < run.seconds { $0.raise(run.tokens, to: run.seconds) } }
        }
        return marks[log] != nil || unknownLossAtSeconds.withLock { $0 > TokenTimeMap.never }
    }

    /// Whether any part of a range is marked.
    package func contains(_ table: UUID, _ tokens: ClosedRange<Token>) -> Bool {
        marks[table].map { $0.largest(in: tokens) > TokenTimeMap.never } ?? false
    }

    /// Clears the marks older than `cutAtSeconds`, the time as of which a repair made all replicas equal.
    package func clear(_ table: UUID, _ tokens: ClosedRange<Token>, cutAtSeconds: Int64) {
        // Marks are dated ahead of their writes, so writes from the last seconds before the cut are repaired again.
        clear(table) { times in
            times.change(tokens) { $0 < cutAtSeconds ? TokenTimeMap.never : $0 }
        }
    }

    package func keep(only tables: Set<UUID>) { marks.keep(only: tables) }

    /// Makes the marks durable. On loop 0.
    package func save() async throws(MetadataError) { try await marks.save() }
}
