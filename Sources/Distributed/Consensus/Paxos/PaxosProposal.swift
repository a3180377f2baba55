import Coordination
import Environment
package import Primitives

/// A value proposed for a partition (a possibly empty mutation), with the ballot of its latest proposal.
///
/// An unfinished value is proposed again with a higher ballot but the same bytes, so that applying it is idempotent.
/// `origin` identifies the value. `ancestors` lists the values decided before it, which lets a proposer determine the
/// outcome of a proposal whose responses it missed.
///
/// Hot: each phase copies and compares several proposals, so all that is constant is behind one reference.
package struct PaxosProposal: Hashable, Sendable {
    private final class Value: Sendable {
        let origin: Ballot
        let ancestors: Lineage
        let mutation: [UInt8]
        let transaction: TransactionRecord?
        let outcome: [UInt8]?
        let repeatable: RepeatableWrite.Record?

        init(
            _ origin: Ballot, _ ancestors: Lineage, _ mutation: [UInt8], _ transaction: TransactionRecord?,
            _ outcome: [UInt8]?, _ repeatable: RepeatableWrite.Record?
        ) {
            (self.origin, self.ancestors, self.mutation) = (origin, ancestors, mutation)
            (self.transaction, self.outcome, self.repeatable) = (transaction, outcome, repeatable)
        }
    }

    package private(set) var ballot: Ballot
    private let value: Value
    /// Whether it has a `transaction`.
    package private(set) var isIntent: Bool
    /// Whether `mutation` is not empty.
    package private(set) var hasMutation: Bool

    package init(
        ballot: Ballot, origin: Ballot? = nil, ancestors: Lineage = .start, mutation: [UInt8],
        transaction: TransactionRecord? = nil, outcome: [UInt8]? = nil, repeatable: RepeatableWrite.Record? = nil
    ) {
        (self.ballot, isIntent, hasMutation) = (ballot, transaction != nil, !mutation.isEmpty)
        value = Value(origin ?? ballot, ancestors, mutation, transaction, outcome, repeatable)
    }

    /// The ballot with which the value was proposed first.
    package var origin: Ballot { value.origin }
    package var ancestors: Lineage { value.ancestors }
    /// Empty if nothing is written, as for reads and failed conditions. Those are never committed, so an empty mutation
    /// in a committed decision means that a quorum has its rows.
    package var mutation: [UInt8] { hasMutation ? value.mutation : [] }
    /// Makes the value an intent, which is recorded as a decision only if its transaction commits. Nil in a decision once
    /// all participants have recorded theirs.
    package var transaction: TransactionRecord? { isIntent ? value.transaction : nil }
    /// The result of a transaction that has an ID, in the partition of that ID.
    package var outcome: [UInt8]? { value.outcome }
    var repeatable: RepeatableWrite.Record? { value.repeatable }

    package var isEmpty: Bool { !hasMutation && !isIntent && value.outcome == nil }

    package func proposed(with ballot: Ballot) -> PaxosProposal {
        var reproposal: PaxosProposal = self
        reproposal.ballot = ballot
        return reproposal
    }

    /// The same decision, for replicas to record once a quorum has its rows.
    package var withoutMutation: PaxosProposal {
        // Each serial read in flight would keep a copy of a large mutation.
        guard value.mutation.count <= 1 << 10 else {
            return PaxosProposal(
                ballot: ballot, origin: origin, ancestors: ancestors, mutation: [], transaction: transaction,
                outcome: outcome, repeatable: repeatable)
        }
        var rest: PaxosProposal = self
        rest.hasMutation = false
        return rest
    }

    /// Removes the transaction from a decision, once all participants have recorded theirs.
    package mutating func settle() { isIntent = false }

    /// The ancestors of the value that follows this one.
    package var lineage: Lineage { Lineage(value.origin, after: value.ancestors) }

    package static func == (left: PaxosProposal, right: PaxosProposal) -> Bool {
        guard left.ballot == right.ballot, left.isIntent == right.isIntent, left.hasMutation == right.hasMutation else {
            return false
        }
        return left.value === right.value
            || left.origin == right.origin && left.ancestors == right.ancestors && left.mutation == right.mutation
                && left.transaction == right.transaction && left.outcome == right.outcome
                && left.repeatable == right.repeatable
    }

    package func hash(into hasher: inout Hasher) { hasher.combine(ballot) }

    //     proposal := ballot (16) · origin (16) · u8 count · ancestor (16) * · u32 length · mutation
    //                 · [transaction] · [u32 length · outcome] · [write ID (16) · timestamp i64]
    //
    // The three high bits of `count` flag the optional parts (formats 12 and 15).

    private static let hasTransaction: UInt8 = 0x80
    private static let hasOutcome: UInt8 = 0x40
    private static let isRepeatable: UInt8 = 0x20

    package func write(to writer: inout ByteWriter) {
        ballot.write(to: &writer)
        origin.write(to: &writer)
        let flags: UInt8 =
            (isIntent ? PaxosProposal.hasTransaction : 0) | (outcome == nil ? 0 : PaxosProposal.hasOutcome)
            | (repeatable == nil ? 0 : PaxosProposal.isRepeatable)
        writer.write(UInt8(truncatingIfNeeded: value.ancestors.count) | flags)
        for index in 0..<value.ancestors.count { value.ancestors[index].write(to: &writer) }
        writer.write(UInt32(truncatingIfNeeded: mutation.count))
        writer.write(mutation)
        if isIntent { value.transaction?.write(to: &writer) }
        if let outcome {
            writer.write(UInt32(truncatingIfNeeded: outcome.count))
            writer.write(outcome)
        }
        guard let repeatable else { return }
        writer.writeIdentifier(repeatable.id)
        writer.write(repeatable.timestamp)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let (ballot, origin): (Ballot, Ballot) = (try Ballot(from: &reader), try Ballot(from: &reader))
        let flags: UInt8 = try reader.readUInt8()
        let count = Int(flags & ~(PaxosProposal.hasTransaction | PaxosProposal.hasOutcome | PaxosProposal.isRepeatable))
        guard count <= Lineage.limit, origin <= ballot else {
            throw .invalid(offset: reader.offset, what: "an invalid proposal")
        }
        var ancestors: Lineage = []
        for _ in 0..<count { ancestors.append(try Ballot(from: &reader)) }
        self.init(
            ballot: ballot, origin: origin, ancestors: ancestors,
            mutation: try reader.readArray(Int(try reader.readUInt32())),
            transaction: flags & PaxosProposal.hasTransaction == 0 ? nil : try TransactionRecord(from: &reader),
            outcome: flags & PaxosProposal.hasOutcome == 0 ? nil : try reader.readArray(Int(try reader.readUInt32())),
            repeatable: flags & PaxosProposal.isRepeatable == 0
                ? nil : RepeatableWrite.Record(id: try reader.readIdentifier(), timestamp: try reader.readInt64()))
    }

    package var encodedByteCount: Int {
        37 + Ballot.byteCount * value.ancestors.count + mutation.count + (transaction?.encodedByteCount ?? 0)
            + (outcome.map { 4 + $0.count } ?? 0) + (repeatable == nil ? 0 : 24)
    }

    package var encoded: [UInt8] {
        var writer = ByteWriter(capacity: encodedByteCount)
        write(to: &writer)
        invariant(writer.count == encodedByteCount, "a proposal knows its size")
        return writer.array()
    }

    package init(decoding bytes: [UInt8]) throws(DecodingError) {
        try self.init(decoding: bytes.span.bytes)
    }

    init(decoding bytes: RawSpan, _ cache: ProposalCache? = nil) throws(DecodingError) {
        var reader = ByteReader(bytes)
        try self.init(from: &reader, cache)
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "bytes after a proposal") }
    }
}

/// The outcome of a proposal whose acceptance the proposer did not observe.
package enum ProposalOutcome: Sendable, Equatable {
    case decided
    /// The proposal was not decided before the current ballot, and never will be once that ballot decides another
    /// value.
    case undecided
    /// So many values have been decided since that the history no longer covers it.
    case unknown
}

extension PaxosProposal? {
    /// Returns the outcome of the value first proposed with `origin`, given that `self` is the last known decision.
    ///
    /// Values are decided in the order of their origins, so one that is missing between two ancestors was skipped.
    package func proposalOutcome(of origin: Ballot) -> ProposalOutcome {
        guard let last = self, last.origin >= origin else { return .undecided }
        if last.origin == origin || last.ancestors.contains(origin) { return .decided }
        return last.ancestors.contains { $0 < origin } ? .undecided : .unknown
    }
}
