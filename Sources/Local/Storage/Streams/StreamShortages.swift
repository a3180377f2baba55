import DataModel
import Environment
import Primitives
import Synchronization

/// Remembers the ingests that have run out of disk space, so that their retries do not fill the disk again.
package final class StreamShortages: Sendable {
    private struct Shortage {
        let table: UUID
        let tokens: TokenRanges
        let byteCount: Int
        let endNanoseconds: UInt64
    }

    /// After this time the source's data may have shrunk.
    private static let lifetimeNanoseconds: UInt64 = 600_000_000_000

    private let shortages: Mutex<[Shortage]> = Mutex([])

    /// Records that an ingest needs more than it has written.
    package func note(_ ingest: TableIngest) {
        let written: Int = ingest.reservation.writtenByteCount
        let shortage: Shortage = Shortage(
            table: ingest.tableID, tokens: ingest.tokens, byteCount: written + written / 8,
            endNanoseconds: ingest.host.time.monotonicNanoseconds + StreamShortages.lifetimeNanoseconds)
        shortages.withLock { $0.append(shortage) }
    }

    /// Returns the bytes that earlier attempts have shown an ingest to need.
    package func provenNeed(of ingest: TableIngest) -> Int {
        shortages.withLock { shortages in
            shortages.removeAll { $0.endNanoseconds < ingest.host.time.monotonicNanoseconds }
            return shortages.last { $0.table == ingest.tableID && $0.tokens == ingest.tokens }?.byteCount ?? 0
        }
    }

    /// Called when an ingest has succeeded. Further sources of its tokens need far less.
    package func forget(_ ingest: TableIngest) {
        shortages.withLock { $0.removeAll { $0.table == ingest.tableID && $0.tokens == ingest.tokens } }
    }
}
