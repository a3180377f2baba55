package import Cluster
internal import DataModel
package import Primitives

/// A mutation that a replica missed. The coordinator stores it until the replica is back.
package struct Hint: Hashable, Sendable {
    /// The time of the write, in microseconds since 1970.
    package let createdMicroseconds: Int64
    /// The table's `gc_grace_seconds` at that time. An older hint is not delivered, because it could resurrect data
    /// whose tombstone has been purged.
    package let graceSeconds: UInt32
    package let mutation: [UInt8]
    /// The sender's schema epoch and truncation stamp at delivery; nil on disk and before `FormatVersion.checkedWrites`.
    package var sent: WriteTicket?
    /// A local truncation time that does not apply to this hint (`CutoffExemption`).
    var exemptCutoff: Int64?

    /// The size limit of a hinted mutation. The commit log accepts nothing larger.
    package static let maximumMutationByteCount = 16 << 20

    /// In place of `graceSeconds`, marks rows that were repaired during a ring change. No table's grace period is that long.
    ///
    /// A replica that took no part in the repair may have a tombstone of any age for these rows, which can be purged as soon
    /// as the change has ended. The hint is therefore valid only during the change.
    static let repairedRows: UInt32 = 1 << 31
    /// The lifetime of such a hint, so that it is not delivered during a later ring change. A ring change waits this
    /// long for hints.
    private static let repairedRowsSeconds: UInt32 = 30

    package init(createdMicroseconds: Int64, graceSeconds: UInt32, mutation: [UInt8]) {
        self.createdMicroseconds = createdMicroseconds
        self.graceSeconds = graceSeconds
        self.mutation = mutation
    }

    /// The table ID of the mutation; nil if the mutation is too short to contain one.
    package var table: UUID? { UUID(mutation.span.bytes) }

    /// The ticket that the replica checks before applying the hint.
    var ticket: WriteTicket {
        WriteTicket(.hint, schemaEpoch: sent?.schemaEpoch, truncation: sent?.truncation, madeAt: createdMicroseconds)
    }

    var hasRepairedRows: Bool { graceSeconds == Hint.repairedRows }

    package func isExpired(atMicroseconds now: Int64) -> Bool {
        now &- createdMicroseconds > Int64(hasRepairedRows ? Hint.repairedRowsSeconds : graceSeconds) &* 1_000_000
    }
}

/// A message that carries hints to their target replica.
///
///     batch    := format u8 (1, 2) · target (16) · count u16 · hint*
///     hint     := created i64 · grace u32 · length u32 · mutation · ticket (format 2 only)
///     response := applied u32 · malformed u32
package struct HintBatch: Hashable, Sendable {
    package let target: NodeID
    package let hints: [Hint]

    private static let format: UInt8 = 1
    private static let formatWithTickets: UInt8 = 2
    package static let maximumCount = 4_096

    package init(target: NodeID, hints: [Hint]) {
        self.target = target
        self.hints = hints
    }

    package var bytes: [UInt8] {
        var writer = ByteWriter(capacity: hints.reduce(32) { $0 + 16 + $1.mutation.count })
        let hasTickets: Bool = !hints.isEmpty && hints.allSatisfy { $0.sent != nil }
        writer.write(hasTickets ? HintBatch.formatWithTickets : HintBatch.format)
        writer.writeIdentifier(target.uuid)
        writer.write(UInt16(truncatingIfNeeded: hints.count))
        for hint in hints {
            writer.write(hint.createdMicroseconds)
            writer.write(hint.graceSeconds)
            writer.write(UInt32(truncatingIfNeeded: hint.mutation.count))
            writer.write(hint.mutation)
            if hasTickets { hint.sent?.write(to: &writer) }
        }
        return writer.array()
    }

    /// Decodes a batch from untrusted bytes. The mutations themselves are not validated.
    package init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(bytes.span.bytes)
        let format: UInt8 = try reader.readUInt8()
        guard format == HintBatch.format || format == HintBatch.formatWithTickets else {
            throw .invalid(offset: 0, what: "unknown format version")
        }
        self.target = NodeID(try reader.readIdentifier())
        let count = Int(try reader.readUInt16())
        guard count <= HintBatch.maximumCount else {
            throw .invalid(offset: reader.offset, what: "a count that is out of range")
        }
        var hints: [Hint] = []
        for _ in 0..<count {
            let created: Int64 = try reader.readInt64()
            let grace: UInt32 = try reader.readUInt32()
            let byteCount = Int(try reader.readUInt32())
            guard byteCount <= Hint.maximumMutationByteCount else {
                throw .invalid(offset: reader.offset, what: "a mutation that is too large")
            }
            let mutation: [UInt8] = try reader.readArray(byteCount)
            var hint = Hint(createdMicroseconds: created, graceSeconds: grace, mutation: mutation)
            if format == HintBatch.formatWithTickets {
                let ticket: [UInt8] = try reader.readArray(WriteTicket.byteCount)
                hint.sent = WriteTicket(ticket.span.bytes)
                guard hint.sent != nil else { throw .invalid(offset: reader.offset, what: "an unknown origin") }
            }
            hints.append(hint)
        }
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "trailing bytes") }
        self.hints = hints
    }
}

/// The replica's side of hinted handoff: receives batches of hints and passes them on to be applied.
package enum HintReceiver {
    package static let wrongTargetCode: UInt16 = 1
    package static let malformedCode: UInt16 = 2
    package static let retryLaterCode: UInt16 = 3

    /// Registers the handler for hint messages.
    ///
    /// - Parameter apply: applies one hint and returns once it is as durable as a write. If it throws, the whole batch
    ///   is resent later, so it must not throw for a hint that can never be applied, such as one for a dropped table.
    /// - Parameter transfer: stores hints addressed to other nodes. If nil, such hints are rejected.
    package static func register(
        on messenger: any Messenger, local: NodeID, transfer: HintTransfer? = nil,
        apply: @escaping @Sendable (NodeID, Hint) async throws -> Void
    ) {
        messenger.handle(.hint) { incoming in
            let batch: HintBatch
            do throws(DecodingError) {
                batch = try HintBatch(incoming.body)
            } catch {
                throw Refusal(code: malformedCode, reason: "\(error)")
            }
            guard batch.target == local || transfer != nil else {
                throw Refusal(code: wrongTargetCode, reason: "the hints are for \(batch.target)")
            }
            let wellFormed: [Hint] = batch.hints.filter(isWellFormed)
            do {
                if batch.target == local {
                    if let transfer {
                        try await transfer.apply(wellFormed) { try await apply(incoming.sender, $0) }
                    } else {
                        for hint in wellFormed { try await apply(incoming.sender, hint) }
                    }
                } else {
                    try await transfer?.accept(wellFormed, for: batch.target)
                }
            } catch {
                throw Refusal(code: retryLaterCode, reason: "\(error)")
            }
            var writer = ByteWriter(capacity: 8)
            writer.write(UInt32(truncatingIfNeeded: wellFormed.count))
            writer.write(UInt32(truncatingIfNeeded: batch.hints.count - wellFormed.count))
            return writer.array()
        }
    }

    /// Rejects corruption that the checksum missed and unknown mutation versions. Resending would not help.
    private static func isWellFormed(_ hint: Hint) -> Bool {
        do throws(DecodingError) {
            try MutationReader.validate(hint.mutation.span.bytes)
            return true
        } catch {
            return false
        }
    }
}
