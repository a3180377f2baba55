package import Cluster
import DataModel
import Environment
package import Primitives
import Storage

/// The oldest and newest truncation stamps that replicas had finished before they were read. It dates the rows that a
/// repair sends to one of them.
///
///     span := oldest i64 · newest i64
package struct TruncationSpan: Sendable, Hashable {
    package var oldest: Int64
    package var newest: Int64

    package init(oldest: Int64, newest: Int64) {
        self.oldest = oldest
        self.newest = newest
    }

    /// An empty `stamps` means that nothing was read yet, or that the table was never truncated.
    package init(_ stamps: [Int64] = []) {
        self.init(oldest: stamps.min() ?? 0, newest: stamps.max() ?? 0)
    }

    /// Whether the rows read may include some from before a truncation and some from after it.
    package var isMixed: Bool { oldest < newest }

    package func write(to writer: inout ByteWriter) {
        writer.write(oldest)
        writer.write(newest)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.oldest = try reader.readInt64()
        self.newest = try reader.readInt64()
    }
}

/// A read repair message to a replica.
///
///     readRepair := span · (mutation | table (16))
///
/// A message with only a table ID tells the replica which truncation its peers have finished.
package struct ReadRepair: Sendable, Hashable {
    package var span: TruncationSpan
    /// A mutation or a bare table ID. Every mutation starts with its table ID.
    package var mutation: [UInt8]

    /// How long after the timeout of their read its rows may still be sent as a repair.
    package static var slackSeconds: Int64 { 30 }

    private static let tableByteCount = 16

    package init(_ span: TruncationSpan, _ mutation: [UInt8]) {
        self.span = span
        self.mutation = mutation
    }

    package func write(to writer: inout ByteWriter) {
        span.write(to: &writer)
        writer.write(mutation)
    }

    package init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        self.span = try TruncationSpan(from: &reader)
        try reader.need(ReadRepair.tableByteCount)
        self.mutation = try reader.readArray(reader.remaining)
    }

    var hasRows: Bool { mutation.count > ReadRepair.tableByteCount }
}

/// Applies rows from other replicas without resurrecting data that was truncated here.
extension NodeReplica {
    /// Applies a read repair, unless the table was truncated here after the rows were read, which leaves nothing to
    /// repair.
    ///
    /// - Throws: `ReplicaError`.
    package func repair(_ repair: ReadRepair, _ trace: RequestTrace? = nil) async throws {
        guard let table = UUID(repair.mutation.span.bytes) else { return }
        await observeTruncation(repair.span, of: table)
        if repair.hasRows { _ = try await applyRepair(repair.mutation, of: table, repair.span, trace) }
    }

    /// Applies a mutation built from other replicas' rows. Returns false, and applies nothing, if the table was
    /// truncated here after one of them was read.
    ///
    /// - Throws: `ReplicaError`.
    package func applyRepair(
        _ mutation: [UInt8], of table: UUID, _ span: TruncationSpan, _ trace: RequestTrace? = nil
    ) async throws -> Bool {
        let bytes: [UInt8] = mutation
        guard let token = Token(ofMutation: bytes.span.bytes) else {
            throw ReplicaError.storage(.decoding(.truncated(offset: bytes.count, missing: 1)))
        }
        let index: Int = slices.shard(of: token)
        return try await run(on: index) { [self] shard in
            let madeAt: Int64? = shard.hintTimeForStoredRows(in: table)
            do throws(ReplicaError) {
                try await shard.apply(bytes, WriteTicket(.readRepair, truncation: span.oldest), trace)
            } catch {
                guard case .truncated = error else { throw error }
                return false
            }
            forwardToPendingOwners(bytes, on: index, madeAt: madeAt)
            return true
        }
    }

    /// Records the truncation that other replicas have finished, and adopts it if this node has missed it.
    package func observeTruncation(_ span: TruncationSpan, of table: UUID) async {
        guard let truncations, span.newest > truncations.finished(table),
            truncations.hasMissed(span.newest, of: table, at: host.time.monotonicNanoseconds)
        else { return }
        let work = LoopWork("note a truncation", on: host.loops[0], of: host) {
            try await truncations.adopt(span.newest, of: table)
        }
        do {
            try await work.value()
        } catch {
            // A later message will report the truncation again. Until then, only repairs are affected.
        }
    }
}
