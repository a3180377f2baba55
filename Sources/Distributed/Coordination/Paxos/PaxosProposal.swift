import Environment
package import Primitives

/// A value proposed for a partition (a possibly empty mutation), with the ballot of its latest proposal.
///
/// An unfinished value is proposed again with a higher ballot but the same bytes, so that applying it is idempotent.
/// `origin` identifies the value. `ancestors` lists the values decided before it, which lets a proposer determine the
/// outcome of a proposal whose responses it missed.
package struct PaxosProposal: Hashable, Sendable {
    package var ballot: Ballot
    /// The ballot with which the value was proposed first.
    package let origin: Ballot
    /// The origins of the previously decided values, newest first. `.none` marks the start of the history.
    package let ancestors: [Ballot]
    /// Empty if nothing is written, as for reads and failed conditions. Those are never committed, so an empty mutation
    /// in a committed decision means that a quorum has its rows.
    package private(set) var mutation: [UInt8]
    /// Makes the value an intent, which is recorded as a decision only if its transaction commits. Nil in a decision once
    /// all participants have recorded theirs.
    package var transaction: TransactionRecord?
    /// The result of a transaction that has an ID, in the partition of that ID.
    package let outcome: [UInt8]?
    var repeatable: RepeatableWrite.Record?

    package static let ancestorLimit = 16
    /// The ancestors of a partition's first value.
    package static let noAncestors: [Ballot] = [.none]

    package init(
        ballot: Ballot, origin: Ballot? = nil, ancestors: [Ballot] = PaxosProposal.noAncestors, mutation: [UInt8],
        transaction: TransactionRecord? = nil, outcome: [UInt8]? = nil
    ) {
        (self.transaction, self.outcome) = (transaction, outcome)
        self.ballot = ballot
        self.origin = origin ?? ballot
        self.ancestors =
            ancestors.count > PaxosProposal.ancestorLimit
            ? Array(ancestors.prefix(PaxosProposal.ancestorLimit)) : ancestors
        self.mutation = mutation
    }

    package var isEmpty: Bool { mutation.isEmpty && transaction == nil && outcome == nil }

    package func proposed(with ballot: Ballot) -> PaxosProposal {
        var reproposal: PaxosProposal = self
        reproposal.ballot = ballot
        return reproposal
    }

    /// The same decision, for replicas to record once a quorum has its rows.
    package var withoutMutation: PaxosProposal {
        var rest: PaxosProposal = self
        rest.mutation = []
        return rest
    }

    /// The ancestors of the value that follows this one.
    package var lineage: [Ballot] {
        let count: Int = min(ancestors.count + 1, internalLimit(PaxosProposal.ancestorLimit, small: 3))
        var lineage: [Ballot] = []
        lineage.reserveCapacity(count)
        lineage.append(origin)
        lineage.append(contentsOf: ancestors.prefix(count - 1))
        return lineage
    }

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
            (transaction == nil ? 0 : PaxosProposal.hasTransaction) | (outcome == nil ? 0 : PaxosProposal.hasOutcome)
            | (repeatable == nil ? 0 : PaxosProposal.isRepeatable)
        writer.write(UInt8(truncatingIfNeeded: ancestors.count) | flags)
        for ancestor in ancestors { ancestor.write(to: &writer) }
        writer.write(UInt32(truncatingIfNeeded: mutation.count))
        writer.write(mutation)
        transaction?.write(to: &writer)
        if let outcome {
            writer.write(UInt32(truncatingIfNeeded: outcome.count))
            writer.write(outcome)
        }
        guard let repeatable else { return }
        writer.writeIdentifier(repeatable.id)
        writer.write(repeatable.timestamp)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.ballot = try Ballot(from: &reader)
        self.origin = try Ballot(from: &reader)
        let flags: UInt8 = try reader.readUInt8()
        let count = Int(flags & ~(PaxosProposal.hasTransaction | PaxosProposal.hasOutcome | PaxosProposal.isRepeatable))
        guard count <= PaxosProposal.ancestorLimit, origin <= ballot else {
            throw .invalid(offset: reader.offset, what: "an invalid proposal")
        }
        var ancestors: [Ballot] = []
        ancestors.reserveCapacity(count)
        for _ in 0..<count { ancestors.append(try Ballot(from: &reader)) }
        self.ancestors = ancestors
        self.mutation = try reader.readArray(Int(try reader.readUInt32()))
        self.transaction = flags & PaxosProposal.hasTransaction == 0 ? nil : try TransactionRecord(from: &reader)
        self.outcome = flags & PaxosProposal.hasOutcome == 0 ? nil : try reader.readArray(Int(try reader.readUInt32()))
        if flags & PaxosProposal.isRepeatable == 0 { return }
        self.repeatable = RepeatableWrite.Record(id: try reader.readIdentifier(), timestamp: try reader.readInt64())
    }

    package var encodedByteCount: Int {
        37 + Ballot.byteCount * ancestors.count + mutation.count + (transaction?.encodedByteCount ?? 0)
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
